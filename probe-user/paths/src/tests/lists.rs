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
    world.on("ssh:app").pooled = vec![vec![Endpoint::new(ip(1), 5432)], vec![Endpoint::new(ip(77), 5432)]];
    assert_eq!(world.listed(5432), format!("{ALL_PAIRS} ssh:app>db1 ssh:app>db2 ssh:app>db3"));
}
