//! Whether the next primary would accept the password that each node's Patroni has.

use super::*;

const USER: PatroniUser = PatroniUser::Replication;
const BETWEEN_NODES: [&str; 6] =
    ["db1 db2:5432", "db1 db3:5432", "db2 db1:5432", "db2 db3:5432", "db3 db1:5432", "db3 db2:5432"];

fn on_each_node(change: fn(&mut World, &str)) -> World {
    let mut world = World::plain();
    for node in ["db1", "db2", "db3"] {
        change(&mut world, node);
    }
    world
}

fn make_stale(world: &mut World, node: &str) {
    world.postgres_on(node).passwords.insert(USER, PasswordMatch::Wrong);
}

#[test]
fn a_password_counts_only_where_the_server_asks_for_it() {
    type Change = fn(&mut World, &str);
    let cases: [(Change, PathState, &str); 5] = [
        (make_stale, PathState::Denied, "is not that of the role"),
        (
            |world, node| world.postgres_on(node).expired.push("replicator".to_owned()),
            PathState::Denied,
            "has expired",
        ),
        (
            |world, node| world.postgres_on(node).without_password.push("replicator".to_owned()),
            PathState::Denied,
            "has no password",
        ),
        (|world, node| world.patroni_on(node).passwords.clear(), PathState::Unknown, "configuration lacks"),
        (|world, node| world.postgres_on(node).passwords.clear(), PathState::Unknown, "cannot compare"),
    ];
    for (change, state, words) in cases {
        let world = on_each_node(change);
        assert_eq!((world.findings().len(), world.first().state), (6, state), "{words}");
        assert!(world.first().seen.unwrap().contains(words), "{words}");
        assert_eq!(world.meets(&BETWEEN_NODES, &Outcome::Open).consequence(), Consequence::Note, "{words}");
    }
}

#[test]
fn only_a_line_that_certainly_applies_excuses_a_stale_password() {
    for (kind, method, expected) in [
        ("hostssl", "cert", Consequence::Harm),
        ("hostgssenc", "gss", Consequence::Harm),
        ("hostssl", "ldap", Consequence::Unknown),
        ("host", "ldap", Consequence::Note),
    ] {
        let mut world = on_each_node(make_stale);
        for node in ["db1", "db2", "db3"] {
            let lines = &mut world.postgres_on(node).lines;
            let first = HbaLine { kind: kind.to_owned(), auth_method: method.to_owned(), ..lines[1].clone() };
            lines.insert(0, first);
        }
        assert_eq!(world.consequence(), expected, "{kind} {method}");
    }
    let mut behind_nat = on_each_node(make_stale);
    behind_nat.postgres_on("db1").lines.clear();
    assert_eq!(behind_nat.findings().len(), 6);
}

#[test]
fn only_the_node_with_the_wrong_password_is_denied() {
    let mut world = World::plain();
    make_stale(&mut world, "db2");
    assert_eq!(world.findings(), ["db2 db1:5432 denied", "db2 db3:5432 denied"]);
}

#[test]
fn the_verifier_of_the_server_counts_while_a_standby_has_an_older_one() {
    let mut world = World::plain().tag("db3", &json!({"nofailover": true}));
    world.postgres_on("db3").role_versions.insert("replicator".to_owned(), "0".to_owned());
    make_stale(&mut world, "db3");
    assert_eq!(world.findings(), [""; 0], "its Patroni has the same password as the others");

    world.postgres_on("db3").passwords.insert(USER, PasswordMatch::Right);
    world.patroni_on("db3").passwords.insert(USER, Fingerprint(2));
    assert_eq!(world.findings(), ["db3 db1:5432 denied", "db3 db2:5432 denied"]);
}
