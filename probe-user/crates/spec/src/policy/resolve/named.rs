//! Tests lists of nodes, synonyms of roles, hosts that are not nodes, and the room in the tables.

use super::{Targets, resolve, too_large};
use crate::{
    cluster::{
        EtcdEndpoints, HaproxyEndpoints, Inventory, Kubernetes, LabFacts, LocalConnection, Node, Store,
        Target, Timings,
    },
    policy::{Policy, Roles, parse},
};

fn lab() -> Inventory {
    let node = |n: u8| Node::new(&format!("pg{n}"), Target::Netns(format!("x-pg{n}")), [10, 0, 0, n].into());
    Inventory {
        etcd: EtcdEndpoints::at(vec!["http://10.0.0.20:2379".to_owned()]),
        haproxy: Some(HaproxyEndpoints::at(([10, 0, 0, 30], 5000).into())),
        lab: Some(LabFacts {
            name: "x".to_owned(),
            local: Some(LocalConnection::Tcp),
            patroni: Some("4.1.5".to_owned()),
            etcd_members: Some(1),
            set: Vec::new(),
            tags: Vec::new(),
        }),
        ..Inventory::new("main", Timings::DEFAULT, (1..=3).map(node).collect())
    }
}

/// Returns each target with its peers, or why there is no plan.
fn planned(rule: &str, cluster: &Inventory) -> String {
    let policy = parse("p.toml", &format!("[[rule]]\naction = 'drop'\n{rule}")).expect(rule);
    let roles = Roles { leader: Some("pg2".to_owned()), ..Roles::default() };
    match resolve(&policy, &Targets { cluster: Some(cluster), local: Target::Local }, &roles) {
        Ok(plan) => {
            let nodes = plan.nodes.iter().map(|node| format!("{} {:?}", node.target, node.rules[0].peers));
            nodes.collect::<Vec<_>>().join("; ")
        }
        Err(error) => error.why(),
    }
}

#[test]
fn rules_name_several_nodes_and_other_hosts() {
    let mut cluster = lab();
    for (rule, expected) in [
        ("node = ['pg3', 'pg1']", "netns:x-pg1 []; netns:x-pg3 []"),
        ("node = ['@PRIMARY', 'pg2', '@master']", "netns:x-pg2 []"),
        ("node = '@Standby'\npeers = ['@primary']", "netns:x-pg1 [10.0.0.2/32]; netns:x-pg3 [10.0.0.2/32]"),
        ("node = ['pg1', 'pg9']", "the inventory has no node `pg9`"),
        ("node = 'ha'", "netns:x-ha []"),
        ("node = '@haproxy'\npeers = ['@leader', '@haproxy']", "netns:x-ha [10.0.0.2/32]"),
        ("node = ['@dcs', 'pg1']\npeers = ['ha']", "netns:x-pg1 [10.0.0.30/32]; netns:x-dcs [10.0.0.30/32]"),
        ("node = 'pg1'\npeers = ['@DCS', '@haproxy']", "netns:x-pg1 [10.0.0.20/32, 10.0.0.30/32]"),
    ] {
        assert_eq!(planned(rule, &cluster), expected, "{rule}");
    }
    cluster.lab = None;
    assert_eq!(planned("node = 'pg1'\npeers = ['@dcs']", &cluster), "netns:x-pg1 [10.0.0.20/32]");
    assert!(planned("node = '@dcs'", &cluster).ends_with("does not say how to enter this host"));
    cluster.etcd = EtcdEndpoints::at(vec!["http://10.0.0.3:2379".to_owned()]);
    for rule in ["node = '@dcs'", "node = 'pg1'\npeers = ['@dcs']"] {
        assert_eq!(planned(rule, &cluster), "the inventory has no host for `@dcs` that is not a node");
    }
}

#[test]
fn the_store_of_pods_is_the_api_server() {
    let pod =
        |n: u8| Node::new(&format!("pg{n}"), format!("pod:pg{n}").parse().unwrap(), [10, 0, 0, n].into());
    let mut cluster = Inventory::new("main", Timings::DEFAULT, (1..=3).map(pod).collect());
    cluster.patroni.store = Some(Store::Kubernetes);
    let by_port = "node = 'pg1'\npeer_ports = ['store']\nloopback = true";
    for rule in [by_port, "node = 'pg1'\npeers = ['@dcs']"] {
        assert!(planned(rule, &cluster).ends_with("does not have its addresses"), "{rule}");
    }
    let api = vec![[10, 96, 0, 1].into(), [10, 87, 0, 1].into()];
    cluster.kubernetes = Some(Kubernetes { api, ..Kubernetes::default() });
    for (rule, expected) in [
        (by_port, "pod:pg1 [10.96.0.1/32, 10.87.0.1/32]"),
        ("node = 'pg1'\npeers = ['@dcs']", "pod:pg1 [10.96.0.1/32, 10.87.0.1/32]"),
        ("node = 'pg1'\npeers = ['pg2']\npeer_ports = ['store']", "pod:pg1 [10.0.0.2/32]"),
        ("node = 'pg1'\npeer_ports = ['store', 'postgres']", "pod:pg1 []"),
        ("node = '@dcs'", "`@dcs` is the API server of Kubernetes, and netsplit changes nothing there"),
    ] {
        assert_eq!(planned(rule, &cluster), expected, "{rule}");
    }
    // Both addresses are one end of an edge.
    let edge = "[[topology]]\nkind = 'edge'\nbetween = ['pg1', '@dcs']\naction = 'drop'";
    let targets = Targets { cluster: Some(&cluster), local: Target::Local };
    let plan = resolve(&parse("p.toml", edge).unwrap(), &targets, &Roles::default()).unwrap();
    assert_eq!(plan.nodes[0].rules.iter().map(|rule| rule.peers.len()).collect::<Vec<_>>(), [2, 2]);
}

fn rules(count: usize, node: &str, more: &str) -> Policy {
    let rule = |port| format!("[[rule]]\nnode = '{node}'\nports = [{port}]\naction = 'drop'\n{more}\n");
    parse("p.toml", &(1..=count).map(rule).collect::<String>()).expect("a good policy")
}

#[test]
fn rules_that_meet_on_a_node_must_fit_there() {
    let lab = lab();
    let why = |policies: &[&Policy], cluster| too_large(policies, cluster).map(|(why, _)| why);
    let full = |node: &str, count: usize| {
        Some(format!("`{node}` would have {count} rules, but a node has room for 256"))
    };
    assert_eq!(why(&[&rules(256, "pg1", "")], None), None);
    assert_eq!(why(&[&rules(257, "local", "")], None), full("local", 257));
    assert_eq!(why(&[&rules(129, "pg1", "direction = 'both'")], Some(&lab)), full("pg1", 258));
    assert_eq!(why(&[&rules(32, "*", "probability = 0.5")], Some(&lab)), None);
    assert!(
        why(&[&rules(33, "*", "probability = 0.5")], None).is_some_and(|why| why.contains("33 rules with"))
    );
    let [one, two, leader, all] = ["pg1", "pg2", "@leader", "*"].map(|node| rules(130, node, ""));
    assert_eq!(why(&[&one, &two], Some(&lab)), None);
    assert_eq!(why(&[&one, &all], None), full("pg1", 260));
    assert_eq!(why(&[&two, &leader], None), None);
    assert_eq!(why(&[&two, &leader], Some(&lab)), full("pg2", 260));
    let mut many = rules(1, "pg1", "");
    let peer = |n: u32| crate::policy::Peer::Prefix(std::net::IpAddr::V4(n.into()).into());
    many.rules[0].terms.peers = (0..=131_072).map(peer).collect();
    assert!(why(&[&many], None).is_some_and(|why| why.contains("131073 peers")));
}
