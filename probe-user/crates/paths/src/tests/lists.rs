//! Which paths a cluster has.

use super::*;

const ALL_PAIRS: &str = "db1>db2 db1>db3 db2>db1 db2>db3 db3>db1 db3>db2";

#[test]
fn a_healthy_cluster_has_only_open_paths() {
    let world = World::with_proxy("server three 10.0.0.3:5432");
    assert_eq!(world.findings(), [""; 0]);
    assert_eq!(world.listed(2380), ALL_PAIRS);
    assert_eq!(world.listed(2379).split(' ').count(), 9, "Patroni uses each member that etcd advertises");
    for port in [5432, 8008] {
        assert_eq!(world.listed(port), format!("{ALL_PAIRS} ha>db1 ha>db2 ha>db3"));
    }
}

#[test]
fn tags_and_failsafe_mode_decide_what_a_node_needs() {
    let barred = json!({"nofailover": true});
    let world = World::plain().tag("db3", &barred);
    assert_eq!(world.listed(8008), "db1>db2 db2>db1");
    assert_eq!(world.listed(5432), "db1>db2 db2>db1 db3>db1 db3>db2");
    let cascade = world.tag("db2", &json!({"replicatefrom": "db3"}));
    assert!(cascade.listed(5432).contains("db2>db1 db2>db3"));
    let failsafe = World::patroni("", &json!({"failsafe_mode": "on"})).tag("db3", &barred);
    assert_eq!(failsafe.listed(8008), "db1>db2 db1>db3 db2>db1 db2>db3");
    let archive = World::plain().tag("db3", &json!({"nostream": true, "failover_priority": 0}));
    assert_eq!(archive.listed(5432), "db1>db2 db2>db1");
}

#[test]
fn each_node_of_a_standby_cluster_needs_the_source() {
    let world = World::patroni("", &json!({"standby_cluster": {"host": "10.1.0.1", "port": 5433}}));
    assert_eq!(world.listed(5433), "db1>10.1.0.1 db2>10.1.0.1 db3>10.1.0.1");
}

#[test]
fn haproxy_connects_as_its_configuration_says() {
    let mut world = World::with_proxy("server three 10.1.0.3:6432 addr 10.0.0.3 source 10.1.0.4");
    world.on("db3").addresses.push([10, 1, 0, 3].into());
    let to_db3 = needs(&world.known()).into_iter().filter(|need| need.from == "ha" && need.to == "db3");
    let attempts: Vec<_> = to_db3
        .map(|need| need.attempt.map(|it| format!("{} {}", it.source.unwrap(), it.to)).unwrap())
        .collect();
    assert_eq!(attempts, ["10.1.0.4 10.1.0.3:6432", "10.1.0.4 10.0.0.3:8008"]);
}

#[test]
fn a_pooler_that_names_the_primary_needs_each_node() {
    let mut world = World::with_client("host=127.0.0.1 port=6432");
    world.pool("ssh:app", &[("shop", &["10.0.0.1"]), ("other", &["10.0.0.77"])]);
    assert_eq!(world.listed(5432), format!("{ALL_PAIRS} ssh:app>db1 ssh:app>db2 ssh:app>db3"));
}

#[test]
fn a_stopped_haproxy_keeps_its_paths() {
    let mut world = World::with_proxy_on_each_node("host=10.0.0.50 port=5000");
    let healthy = world.paths().len();
    assert_eq!(world.listed(5000), "ssh:app>db1 ssh:app>db2 ssh:app>db3");
    world.on("db3").listening.retain(|socket| socket.port() != 5000);
    world.on("db3").stopped.push(netsplit_spec::cluster::Server::Haproxy);
    let world = world.meets(&["ssh:app db3:5000"], &Outcome::Reset);
    let (open, closed): (Vec<_>, Vec<_>) =
        world.paths().into_iter().partition(|path| path.state == PathState::Open);
    assert_eq!((open.len(), closed.len()), (healthy - 7, 7));
    assert!(closed.iter().all(|path| path.fix.as_deref() == Some("start HAProxy on db3")), "{closed:#?}");
}

#[test]
fn another_node_tries_the_path_to_the_node_that_plays_the_client() {
    let client = "observer = { transport = 'ssh:db1' }\nclient = { connect = 'host=10.0.0.1,10.0.0.2,10.0.0.3 port=6432' }";
    assert_eq!(World::patroni(client, &json!({})).listed(6432), "db1>db1 db1>db2 db1>db3 db2>db1");
}

#[test]
fn a_standby_needs_the_login_for_logical_slots() {
    let mut world = World::plain();
    let login = HbaLogin { user: "gone".to_owned(), database: Some("postgres".to_owned()) };
    world.patroni_on("db2").for_slots = Some(login);
    assert_eq!(world.findings(), ["db2 db1:5432 denied", "db2 db3:5432 denied"]);
    assert!(world.first().cost.unwrap().contains("db2 cannot copy its logical slots"));
}
