//! Runs the procedure's rows that depend on the store, on clusters with Consul, `ZooKeeper` and Raft.

use std::{fs, path::Path};

use netsplit_check::verdict::RunVerdict;
use netsplit_protocol::events::{Event, LeaderKey, LogEntry};
use netsplit_scenario::ExpectationVerdict;
use netsplit_spec::cluster::{Inventory, Store};

use crate::{
    by_hand::{HandMade, Member, target, wait_for_standbys},
    fixture::{shipped, write},
    second_try,
};

const PATRONI: &str = "/var/lib/netsplit/patroni-stores/bin/patroni";
const NODES: [&str; 3] = ["pg1", "pg2", "pg3"];

/// The nodes have the addresses from 10.213.8.1 on, and the store's machine follows them.
fn network() -> HandMade {
    let hosts = ["pg1", "pg2", "pg3", "store", "app"];
    let mut cluster = HandMade::new(&hosts);
    cluster.connect(&hosts, "10.213.8");
    cluster
}

/// Starts each Patroni with these further lines of its configuration, and returns what `discover` finds.
fn discovered(cluster: &mut HandMade, lines: impl Fn(u8) -> String) -> Inventory {
    for (number, name) in (1..).zip(NODES) {
        let member =
            Member { name, address: &format!("10.213.8.{number}"), offset: 0, store: &lines(number) };
        cluster.start_patroni(name, Path::new(PATRONI), &member);
    }
    wait_for_standbys("app", "10.213.8.1");
    let targets = NODES.map(|node| target(node).to_string()).join(" ");
    cluster.netsplit(&format!("discover {targets}")).assert_ends(0, "");
    let file = cluster.path("inventory.toml");
    let text = fs::read_to_string(&file).unwrap();
    fs::write(&file, format!("{text}\n[observer]\ntransport = '{}'\n", target("app"))).unwrap();
    Inventory::load(&file).unwrap()
}

/// Each row must pass, and must see the new leader when its Patroni logs the promotion.
fn run_the_rows(cluster: &HandMade) {
    let refused = cluster.run(&shipped("patroni-ha/standby-isolation-2B.toml"), "by-patronictl");
    second_try::if_spoiled(&refused, RunVerdict::Pass);
    assert_eq!(refused.verdict, RunVerdict::Pass, "{:?}", refused.reason);
    for row in ["store", "complete"] {
        let run = cluster.run(&shipped(&format!("patroni-ha/primary-isolation-{row}.toml")), row);
        second_try::if_spoiled(&run, RunVerdict::Pass);
        assert_eq!(run.verdict, RunVerdict::Pass, "{row}: {:?}", run.reason);

        let text = fs::read_to_string(cluster.path(row).join("events.jsonl")).unwrap();
        let events: Vec<Event> = text.lines().filter_map(|line| serde_json::from_str(line).ok()).collect();
        let is_promotion = |event: &&Event| {
            event.after::<LogEntry>().is_some_and(|entry| entry.text.starts_with("promoted self"))
        };
        let logged = events.iter().find(is_promotion).unwrap();
        let holder = |event: &Event| Some(event.after::<Option<LeaderKey>>()?.clone()?.holder);
        let seen = events.iter().find(|event| holder(event) == logged.node).unwrap();
        assert!(seen.boot_ns.since(logged.boot_ns).as_secs() < 5, "{logged:?}\n{seen:?}");
        let mut later = events.iter().filter(|event| event.boot_ns > seen.boot_ns).filter_map(holder);
        assert!(later.all(|node| Some(node) == logged.node), "{row}: the key went back");
    }
}

#[test]
fn a_server_of_consul_is_a_peer_that_netsplit_does_not_enter() {
    let mut cluster = network();
    let installed = Path::new(env!("CARGO_MANIFEST_DIR")).join("../target/tools-consul/conda/bin/consul");
    // The user `postgres` may be unable to enter the program's folder.
    let consul = cluster.path("consul");
    fs::copy(netsplit_setup::find::program("consul").unwrap_or(installed), &consul).unwrap();
    for (number, host) in (1..).zip(["pg1", "pg2", "pg3", "store"]) {
        let role =
            if host == "store" { "-server -bootstrap" } else { "-retry-join 10.213.8.4 -retry-interval 1s" };
        let options = format!(
            "-node {host} -bind 10.213.8.{number} -data-dir consul-{host} -hcl disable_update_check=true"
        );
        cluster.start(host, &format!("{} agent {role} {options}", consul.display()));
    }
    let found = discovered(&mut cluster, |_| "consul: {host: '127.0.0.1:8500'}".to_owned());
    assert_eq!((found.patroni.store, found.machines().len()), (Some(Store::Consul), 3));
    assert_eq!(found.etcd.endpoints, ["10.213.8.4:8300"]);
    let map = cluster.netsplit("map --cluster inventory.toml --list");
    assert!(map.out.contains("leader ✂ store"), "{map:?}");
    run_the_rows(&cluster);
}

#[test]
fn a_zookeeper_is_entered_if_the_operator_names_it() {
    let mut cluster = network();
    cluster.start(
        "store",
        "java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -XX:-UsePerfData -Dzookeeper.admin.enableServer=false \
         -cp /usr/share/java/zookeeper.jar org.apache.zookeeper.server.ZooKeeperServerMain 2181 zookeeper",
    );
    let found = discovered(&mut cluster, |_| "zookeeper: {hosts: ['10.213.8.4:2181']}".to_owned());
    assert_eq!(found.etcd.endpoints, ["10.213.8.4:2181"]);
    run_the_rows(&cluster);

    let mistyped = cluster.netsplit(&format!("discover --force {} {}x", target("pg1"), target("store")));
    assert_ne!(mistyped.code, Some(0), "{mistyped:?}");

    // The second time, the old inventory names the machine.
    for hosts in [&["pg1", "pg2", "pg3", "store"][..], &NODES] {
        let targets: Vec<_> = hosts.iter().map(|host| target(host).to_string()).collect();
        cluster.netsplit(&format!("discover --force {}", targets.join(" "))).assert_ends(0, "");
        let found = Inventory::load(&cluster.path("inventory.toml")).unwrap();
        assert_eq!(found.machine("dcs").unwrap().transport, target("store"));
    }
}

#[test]
fn the_old_copy_of_an_isolated_member_of_raft_hides_no_failover() {
    let mut cluster = network();
    let folder = cluster.path("").display().to_string();
    let found = discovered(&mut cluster, |own| {
        let partners: Vec<_> =
            (1..=3).filter(|other| *other != own).map(|other| format!("10.213.8.{other}:2222")).collect();
        format!(
            "raft: {{data_dir: {folder}raft{own}, self_addr: '10.213.8.{own}:2222', partner_addrs: {partners:?}}}\n\
             log: {{dir: {folder}pg{own}, deduplicate_heartbeat_logs: true}}"
        )
    });
    assert_eq!(found.etcd.endpoints.len(), 3);
    run_the_rows(&cluster);

    let scenario = "title = 'Renewed'\nexpect = [{ that = 'leader-is', node = '*' }]\n\
        step = [{ wait = '5s' }, { until = 'leader-renewed', within = '2 * loop_wait + 10s', required = true }]";
    let run = cluster.run(&write(&cluster.path(""), "renewed", scenario), "renewed");
    second_try::if_spoiled(&run, RunVerdict::Pass);
    assert_eq!(run.verdict, RunVerdict::Pass, "{:?}", run.reason);

    let scenario = "title = 'No quorum'\nexpect = [{ that = 'leader-unchanged', for = '2 * ttl + 5s' }]\n\
        step = [{ rule = [{ node = '*', ports = [2222], action = 'drop' }] }, { wait = '2 * ttl + 10s' }]";
    let run = cluster.run(&write(&cluster.path(""), "no-quorum", scenario), "no-quorum");
    assert_eq!(run.expectations[0].verdict, ExpectationVerdict::Error, "{:?}", run.expectations);
}
