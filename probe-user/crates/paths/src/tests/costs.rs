//! The cost of one path under different settings.

use super::*;

fn cost(world: World, dropped: &[&str]) -> String {
    world.drops(dropped).first().cost.unwrap()
}

#[test]
fn replication_costs_more_in_synchronous_mode() {
    let strict = || World::patroni("", &json!({"synchronous_mode": true, "synchronous_mode_strict": true}));
    let cascade = || World::plain().tag("db3", &json!({"replicatefrom": "db2"}));
    let costs = [
        cost(World::plain(), &["db2 db3:5432"]),
        cost(World::patroni("", &json!({"synchronous_mode": true})), &["db2 db3:5432"]),
        cost(strict(), &["db2 db3:5432"]),
        cost(strict(), &["db1 db3:5432"]),
        cost(strict(), &["db2 db1:5432"]),
        cost(strict().tag("db3", &json!({"nosync": true})), &["db2 db1:5432"]),
        cost(cascade(), &["db2 db1:5432"]),
        cost(cascade(), &["db3 db2:5432"]),
        cost(cascade(), &["db3 db1:5432"]),
    ];
    insta::assert_snapshot!(costs.join("\n"));
}

#[test]
fn the_rest_api_costs_votes_only_with_quorum_commit() {
    let with = |dynamic: Value, dropped: &[&str]| cost(World::patroni("", &dynamic), dropped);
    let costs = [
        with(json!({}), &["db2 db3:8008"]),
        with(json!({}), &["db2 db1:8008"]),
        with(json!({"synchronous_mode": true}), &["db2 db3:8008"]),
        with(json!({"synchronous_mode": "quorum"}), &["db2 db3:8008"]),
        with(json!({"synchronous_mode": "quorum"}), &["db2 db3:8008", "db3 db2:8008"]),
        with(json!({"synchronous_mode": "quorum", "synchronous_node_count": "2"}), &["db2 db3:8008"]),
        with(json!({"failsafe_mode": true}), &["db1 db3:8008"]),
    ];
    insta::assert_snapshot!(costs.join("\n"));
}

#[test]
fn the_store_has_other_members() {
    let costs = [
        &["db2 db3:2380"][..],
        &["db2 db3:2380", "db3 db2:2380"],
        &["db2 db3:2380", "db3 db2:2380", "db1 db3:2380", "db3 db1:2380"],
        &["db2 db3:2379"],
        &["db1 db1:2379", "db1 db2:2379", "db1 db3:2379"],
    ];
    insta::assert_snapshot!(costs.map(|dropped| cost(World::plain(), dropped)).join("\n"));
}

#[test]
fn a_dead_host_is_no_part_of_the_quorum() {
    let mut world = World::plain();
    world.facts.remove("db2");
    assert!(
        cost(world, &["db1 db2:2380", "db3 db2:2380"])
            .starts_with("If db1 or db3 fails, etcd loses its quorum")
    );
}
