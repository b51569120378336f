//! Where the logins of applications are tried, and what their outcomes mean.

use super::*;
use netsplit_fakes::haproxy_config;
use netsplit_protocol::paths::Handshake;

const APP: &str = "client = { from = 'ssh:app', connect = 'host=10.0.0.4 port=5000 user=app dbname=shop' }";

/// `HAProxy` leads to this port of each node.
pub(super) fn behind_proxy(port: u16) -> World {
    let mut world = World::patroni(&format!("{PROXY}{APP}"), &json!({}));
    let config = format!("{HAPROXY_CFG}server three 10.0.0.3:5432").replace("5432", &port.to_string());
    world.on("ha").haproxies = vec![haproxy_config(&config)];
    world
}

pub(super) fn pooled() -> World {
    let mut world = behind_proxy(6432);
    for node in ["db1", "db2", "db3"] {
        world.pool(node, &[("shop", &["/run"])]);
    }
    world
}

fn logins_without_password(world: &World) -> Vec<String> {
    let mut all = Vec::new();
    for Need { from, to, attempt, .. } in needs(&world.known()) {
        if let Some(Handshake::ClientLogin(login)) = attempt.map(|attempt| attempt.handshake) {
            all.push(format!("{from}>{to} {}@{}", login.user, login.database));
        }
    }
    all
}

#[test]
fn a_login_is_tried_from_the_machine_that_connects_to_postgres() {
    let mut direct = logins_without_password(&behind_proxy(5432));
    direct.sort();
    assert_eq!(direct, ["ha>db1 app@shop", "ha>db2 app@shop", "ha>db3 app@shop"]);

    let mut world = pooled();
    world.pool("db3", &[("other", &["/run"]), ("*", &["/run"])]);
    let entry = &mut world.on("db2").poolers[0].databases[0];
    (entry.user, entry.database) = (Some("pool".to_owned()), Some("real".to_owned()));
    let mut behind_poolers = logins_without_password(&world);
    behind_poolers.sort();
    assert_eq!(behind_poolers, ["db1>db1 app@shop", "db2>db2 pool@real", "db3>db3 app@shop"]);
}

#[test]
fn a_pooler_gets_the_tls_of_a_client_that_requires_it() {
    let handshakes = |sslmode: &str| {
        let hosts = "host=10.0.0.1,10.0.0.2,10.0.0.3 port=6432";
        let mut world = World::with_client(&format!("{hosts} user=app dbname=shop sslmode={sslmode}"));
        for node in ["db1", "db2", "db3"] {
            world.pool(node, &[("shop", &["/run"])]);
        }
        let attempts = needs(&world.known()).into_iter().filter_map(|need| need.attempt);
        attempts.filter(|attempt| matches!(attempt.handshake, Handshake::ClientTls(_))).count()
    };
    assert_eq!((handshakes("require"), handshakes("prefer")), (3, 0));
}

#[test]
fn the_server_decides_and_its_file_warns_of_the_next_reload() {
    let mut world = behind_proxy(5432);
    world.hba("db3", &["shop other 10.0.0.0/24", "replication all 10.0.0.0/24"]);
    assert_eq!(world.findings(), [""; 0], "the server has admitted the login");
    world.postgres_on("db3").is_hba_changed = true;
    assert_eq!(world.findings(), ["ha db3:5432 denied"]);
    let refused = behind_proxy(5432).meets(&["ha db2:5432"], &Outcome::Denied("no".to_owned()));
    assert_eq!(refused.findings(), ["ha db2:5432 denied"]);
}

#[test]
fn a_login_that_was_not_tried_is_named() {
    let said = |world: &World| world.not_checked().join("\n");
    assert!(said(&pooled()).contains("`--login` tries them"));
    assert!(!said(&pooled().with_login()).contains("login") && !said(&behind_proxy(5432)).contains("login"));
    let without_user = || World::with_client("host=10.0.0.1,10.0.0.2,10.0.0.3");
    assert!(said(&without_user()).contains("the login of the client on ssh:app"));
    assert_eq!(without_user().with_login().findings()[0], "ssh:app db1:5432 unknown");
}

#[test]
fn the_configuration_of_a_pooler_must_serve_the_client() {
    assert_eq!(pooled().findings(), [""; 0]);
    let mut world = pooled();
    world.pool("db2", &[("other", &["/run"])]);
    world.pool("db3", &[("shop", &["10.0.0.1", "10.0.0.3"])]);
    assert_eq!(world.findings(), ["ha db2:6432 denied", "ha db3:6432 unreachable"]);

    let mut world = pooled();
    world.pool("db2", &[("shop", &["/run"]), ("reports", &["10.0.0.2", "10.0.0.3"])]);
    assert_eq!(world.findings(), [""; 0], "a list of standbys needs no primary");
    world.on("db3").poolers[0].databases[0].database = Some("postgres".to_owned());
    assert_eq!(world.findings(), ["ha db3:6432 unreachable"]);
}

#[test]
fn a_whole_login_must_arrive_at_its_node() {
    let arrives = |node: &str| {
        let mut world = pooled().with_login();
        world.logins.insert("ha db2:6432".to_owned(), Outcome::Arrived(arrival(node)));
        world.findings().join(", ")
    };
    let wrong = "ha db2:6432 unreachable";
    assert_eq!(["db2", "db1", "db3", "elsewhere"].map(arrives), ["", "", wrong, wrong]);
}

#[test]
fn each_host_of_a_list_has_its_own_name_for_tls() {
    let world = World::with_client("host=a,b,c hostaddr=10.0.0.1,10.0.0.2,10.0.0.3 user=app dbname=shop");
    let all = needs(&world.known());
    let names =
        all.iter().filter_map(|need| Some(format!("{} {}", need.to, need.client_login()?.settings["host"])));
    assert_eq!(names.collect::<Vec<_>>(), ["db1 a", "db2 b", "db3 c"]);
}

#[test]
fn a_standby_that_refuses_a_client_keeps_it_from_a_later_primary() {
    for (hosts, outcome, hurts_now) in [
        ("10.0.0.2,10.0.0.1,10.0.0.3", Outcome::Denied("no".to_owned()), true),
        ("10.0.0.2,10.0.0.1,10.0.0.3", Outcome::Reset, false),
        ("10.0.0.1,10.0.0.2,10.0.0.3", Outcome::Denied("no".to_owned()), false),
    ] {
        let world = World::with_client(&format!("host={hosts} user=app dbname=shop"))
            .meets(&["ssh:app db2:5432"], &outcome);
        assert_eq!(world.result().hurts_now(&world.first()), hurts_now, "{hosts} {outcome:?}");
    }
}

#[test]
fn whole_logins_begin_at_the_primary_and_need_an_open_port() {
    let world = pooled().with_login().drops(&["ha db2:6432"]);
    let cluster = world.known();
    let logins = whole_logins(&cluster, &needs(&cluster), &|need| world.outcomes_of(&cluster, need));
    let ends: Vec<_> = logins.iter().map(|need| format!("{}>{}", need.from, need.to)).collect();
    assert_eq!(ends, ["ssh:app>ha", "ha>db1", "ha>db3"]);
}

#[test]
fn a_writer_needs_a_session_that_can_write() {
    let mut world = pooled().with_login();
    let read_only = Outcome::Arrived(Arrival { is_read_only: true, ..arrival("db2") });
    world.logins.insert("ha db2:6432".to_owned(), read_only);
    assert_eq!(world.findings(), ["ha db2:6432 denied"]);
    world.postgres_on("db3").is_read_only = true;
    assert!(world.result().warnings[0].text.starts_with("db3 has `default_transaction_read_only`"));
}

#[test]
fn a_whole_login_without_an_answer_is_unknown() {
    let mut world = pooled().with_login();
    world.logins.insert("ha db2:6432".to_owned(), Outcome::Stalled);
    assert_eq!(world.findings(), ["ha db2:6432 unknown"]);
}

#[test]
fn behind_a_proxy_the_file_judges_a_login_with_a_certificate() {
    let mut world = behind_proxy(5432);
    world.hba("db3", &["shop other 10.0.0.0/24", "replication all 10.0.0.0/24"]);
    let mut cluster = world.known();
    let mut facts = cluster.facts("ssh:app").unwrap().clone();
    for host in facts.routes.iter_mut().flatten().flat_map(|route| &mut route.logins).flatten() {
        host.login.certificate_of = Some(Password(String::new()));
    }
    cluster.learn("ssh:app", Ok(facts));
    let result = judge(&cluster, needs(&cluster), &|need| world.outcomes_of(&cluster, need));
    let seen: Vec<_> = result.closed().iter().filter_map(|path| path.seen.as_deref()).collect();
    assert_eq!(seen, ["pg_hba.conf on db3 does not admit `app` to `shop` from 10.0.0.4"]);
}
