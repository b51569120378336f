//! Tests which edges a plan has, and what a probe on each edge must meet.

use std::fmt::Write;

use super::*;
use crate::{
    cluster::Target,
    policy::{Roles, Targets, resolve, tests::policy},
    proof::RuleId,
};

const INVENTORY: &str = include_str!("../../cluster/two-nodes.toml");

fn cluster() -> Inventory {
    let mut cluster = Inventory::parse(INVENTORY, "inventory.toml").unwrap();
    for node in &mut cluster.nodes {
        node.transport = Target::Netns(node.name.clone());
    }
    cluster
}

fn plan(rules: &str, cluster: Option<&Inventory>) -> Plan {
    let leader = Roles { leader: Some("pg1".to_owned()), ..Roles::default() };
    resolve(&policy(rules), &Targets { cluster, local: Target::Netns("db1".to_owned()) }, &leader).unwrap()
}

/// Returns a line for each edge: its ends, and its probe or why there is none.
fn in_words(edges: &[PlannedEdge]) -> Vec<String> {
    let line = |edge: &PlannedEdge| {
        let mut line = format!("{} {} ", edge.peer, edge.node);
        let _ = match &edge.probe {
            Err(why) => write!(line, "- {why}"),
            Ok(PlannedProbe { from, to, server: _, from_port, kind, expect, by, own_hits, tries }) => {
                let port = from_port.map_or_default(|port| format!(":{port}"));
                let RuleId { node, rule } = by;
                write!(
                    line,
                    "{from}{port} > {to} {kind:?} {expect:?} by {node}/{rule} {own_hits}{}",
                    if *tries > 1 { " tried" } else { "" }
                )
            }
        };
        line
    };
    edges.iter().map(line).collect()
}

fn planned(rules: &str, cluster: &Inventory) -> Vec<String> {
    in_words(&planned_edges(&plan(rules, Some(cluster)), Some(cluster), &[]))
}

#[test]
fn each_rule_has_edges_and_each_probe_an_expected_result() {
    let cluster = cluster();
    for (rules, edges) in [
        // Probes from the peers and from the node itself.
        (
            "[[rule]]\nnode = '@leader'\nports = [5432]\naction = 'drop'\nloopback = true",
            &[
                "lo pg1 netns:pg1 > 127.0.0.1:5432 Connect Silence by pg1/0 1",
                "pg2 pg1 netns:pg2 > 10.0.0.1:5432 Connect Silence by pg1/0 1",
            ][..],
        ),
        (
            "[[rule]]\nnode = '@leader'\nports = [8008, '9000-9005']\npeers = ['pg2']\naction = 'reject'",
            &[
                "pg2 pg1 netns:pg2 > 10.0.0.1:8008 Connect Rejected by pg1/0 1",
                "pg2 pg1 netns:pg2 > 10.0.0.1:9000 Connect Rejected by pg1/0 1",
            ],
        ),
        // The rule hits the node's answer: only the node gets the RST, and the client gets nothing.
        (
            "[[rule]]\nnode = '@leader'\ndirection = 'out'\nports = [5432]\naction = 'reset'",
            &["pg2 pg1 netns:pg2 > 10.0.0.1:5432 Connect Silence by pg1/0 6"],
        ),
        // The peer has the service, and the node is its client.
        (
            "[[rule]]\nnode = '@leader'\ndirection = 'out'\npeer_ports = [2379]\naction = 'reset'",
            &["pg2 pg1 netns:pg1 > 10.0.0.2:2379 Connect Reset by pg1/0 1"],
        ),
        (
            "[[rule]]\nnode = '@leader'\npeer_ports = [2379]\naction = 'reset'",
            &["pg2 pg1 netns:pg1 > 10.0.0.2:2379 Connect Silence by pg1/0 6"],
        ),
        // For arriving packets, the rule hits only the end of a connection. For leaving packets, it hits the handshake.
        (
            "[[rule]]\nnode = '@leader'\nports = [5432]\nflows = 'established'\naction = 'reset'",
            &["pg2 pg1 netns:pg2 > 10.0.0.1:5432 Farewell Reset by pg1/0 16"],
        ),
        (
            "[[rule]]\nnode = '@leader'\ndirection = 'both'\nports = [5432]\nflows = 'established'\naction = 'reset'",
            &["pg2 pg1 netns:pg2 > 10.0.0.1:5432 Farewell Silence by pg1/0 6"],
        ),
        // The answer to a new connection is not `new`.
        (
            "[[rule]]\nnode = '@leader'\ndirection = 'out'\nports = [5432]\nflows = 'new'\naction = 'drop'",
            &["pg2 pg1 - a probe cannot send any packet that the rule matches"],
        ),
        (
            "[[rule]]\nnode = '@leader'\nports = [5432]\nprotocol = 'udp'\naction = 'reject'",
            &["pg2 pg1 netns:pg2 > 10.0.0.1:5432 Datagram Rejected by pg1/0 1"],
        ),
        // Every protocol on every port, and only some clients' ports.
        (
            "[[rule]]\nnode = '@leader'\nprotocol = 'any'\naction = 'drop'",
            &["pg2 pg1 netns:pg2 > 10.0.0.1:5432 Connect Silence by pg1/0 1"],
        ),
        (
            "[[rule]]\nnode = '@leader'\nports = [5432]\npeer_ports = [700]\naction = 'drop'",
            &["pg2 pg1 netns:pg2:700 > 10.0.0.1:5432 Connect Silence by pg1/0 1"],
        ),
        // The earlier rule decides, or the first one on the packet's way.
        (
            "[[rule]]\nnode = '@leader'\nports = [5432]\naction = 'reset'\n\
             [[rule]]\nnode = '@leader'\naction = 'drop'\nprotocol = 'any'",
            &[
                "pg2 pg1 netns:pg2 > 10.0.0.1:5432 Connect Reset by pg1/0 1",
                "pg2 pg1 netns:pg2 > 10.0.0.1:5432 Connect Reset by pg1/0 1",
            ],
        ),
        (
            "[[rule]]\nnode = '*'\ndirection = 'both'\nprotocol = 'any'\naction = 'drop'\npeers = ['*']",
            &[
                "pg2 pg1 netns:pg2 > 10.0.0.1:5432 Connect Silence by pg2/0 1",
                "pg1 pg2 netns:pg1 > 10.0.0.2:5432 Connect Silence by pg1/0 1",
            ],
        ),
        // Gray failures: random hits, hits at the end of a connection only, and rules that hit no probe.
        (
            "[[rule]]\nnode = '@leader'\nports = [5432]\naction = 'drop'\nprobability = 0.5",
            &["pg2 pg1 netns:pg2 > 10.0.0.1:5432 Connect Silence by pg1/0 1 tried"],
        ),
        (
            "[[rule]]\nnode = '@leader'\nports = [5432]\naction = 'drop'\ntcp_flags = ['fin']",
            &["pg2 pg1 netns:pg2 > 10.0.0.1:5432 Farewell Silence by pg1/0 16"],
        ),
        (
            "[[rule]]\nnode = '@leader'\nports = [5432]\naction = 'drop'\ntcp_flags = ['urg']",
            &["pg2 pg1 - a probe cannot send any packet that the rule matches"],
        ),
        (
            "[[rule]]\nnode = '@leader'\nports = [5432]\naction = 'drop'\nlonger_than = 1400\n\
             [[rule]]\nnode = '@leader'\nports = [5432]\naction = 'reset'",
            &[
                "pg2 pg1 - the rule matches only long packets, and a probe is short",
                "pg2 pg1 netns:pg2 > 10.0.0.1:5432 Connect Reset by pg1/1 1",
            ],
        ),
        (
            "[[rule]]\nnode = '@leader'\nports = [5432]\naction = 'duplicate'\n\
             [[rule]]\nnode = '@leader'\nports = [5432, 8008]\naction = 'reset'",
            &[
                "pg2 pg1 - a probe cannot see what the rule does to a packet",
                "pg2 pg1 - rule 1 of pg1 lets these packets pass",
                "pg2 pg1 netns:pg2 > 10.0.0.1:8008 Connect Reset by pg1/1 1",
            ],
        ),
    ] {
        assert_eq!(planned(rules, &cluster), edges, "{rules}");
    }
}

#[test]
fn only_what_a_rule_names_and_a_probe_can_reach_is_probed() {
    let cluster = cluster();
    for (rules, edges) in [
        // Prefixes that no node has.
        (
            "[[rule]]\nnode = '@leader'\nports = [5432]\npeers = ['pg2', '192.0.2.0/24']\naction = 'drop'",
            &[
                "pg2 pg1 netns:pg2 > 10.0.0.1:5432 Connect Silence by pg1/0 1",
                "192.0.2.0/24 pg1 - it is not a node of the inventory",
            ][..],
        ),
        (
            "[[rule]]\nnode = '@leader'\nports = [5432]\ninterfaces = ['lo']\nloopback = true\naction = 'drop'",
            &["lo pg1 netns:pg1 > 127.0.0.1:5432 Connect Silence by pg1/0 1"],
        ),
    ] {
        assert_eq!(planned(rules, &cluster), edges, "{rules}");
    }
}

#[test]
fn patroni_s_rest_api_is_probed_at_its_own_address() {
    let mut cluster = cluster();
    cluster.nodes[0].rest_address = Some([10, 1, 0, 1].into());
    cluster.nodes[1].rest_address = Some([10, 1, 0, 2].into());
    for (peer, edges) in [
        (
            "pg2",
            [
                "pg2 pg1 netns:pg2 > 10.0.0.1:5432 Connect Silence by pg1/0 1",
                "pg2 pg1 netns:pg2 > 10.1.0.1:8008 Connect Silence by pg1/0 1",
            ],
        ),
        (
            "10.1.0.2",
            [
                "pg2 pg1 - a probe cannot send any packet that the rule matches",
                "pg2 pg1 netns:pg2 > 10.1.0.1:8008 Connect Silence by pg1/0 1",
            ],
        ),
    ] {
        let rule =
            format!("[[rule]]\nnode = 'pg1'\nports = [5432, 8008]\npeers = ['{peer}']\naction = 'drop'");
        assert_eq!(planned(&rule, &cluster), edges, "{rule}");
    }
}

#[test]
fn machines_without_postgresql_are_not_probed() {
    let mut cluster = cluster();
    cluster.etcd.on = vec![Node::new("etcd1", Target::Netns("etcd1".to_owned()), [10, 0, 0, 9].into())];
    for (terms, edges) in [
        ("node = 'etcd1'", &["everyone etcd1 - netsplit probes only between nodes"][..]),
        ("node = 'etcd1'\npeers = ['pg1']", &["pg1 etcd1 - netsplit probes only between nodes"]),
        ("node = 'pg1'\npeers = ['etcd1']", &["10.0.0.9 pg1 - it is not a node of the inventory"]),
    ] {
        let rules = format!("[[rule]]\n{terms}\nports = [2379]\naction = 'drop'");
        assert_eq!(planned(&rules, &cluster), edges, "{rules}");
    }
}

#[test]
fn without_an_inventory_only_the_node_itself_can_be_asked() {
    let rule = "[[rule]]\nnode = 'local'\nports = [5432]\naction = 'drop'\n";
    for (more, edges) in [
        ("", &["everyone netns:db1 - no inventory says how to enter it"][..]),
        (
            "loopback = true",
            &[
                "lo netns:db1 netns:db1 > 127.0.0.1:5432 Connect Silence by netns:db1/0 1",
                "everyone netns:db1 - no inventory says how to enter it",
            ],
        ),
        (
            "peers = ['192.0.2.7', 'fd00::/64']",
            &[
                "192.0.2.7 netns:db1 - no inventory says how to enter it",
                "fd00::/64 netns:db1 - no inventory says how to enter it",
            ],
        ),
    ] {
        assert_eq!(
            in_words(&planned_edges(&plan(&format!("{rule}{more}"), None), None, &[])),
            edges,
            "{more}"
        );
    }
}

#[test]
fn a_cut_that_was_there_before_decides_first() {
    let cluster = cluster();
    let drop = plan("[[rule]]\nnode = '@leader'\nports = [5432]\naction = 'drop'", Some(&cluster));
    let reset = plan("[[rule]]\nnode = '@leader'\nports = [5432, 8008]\naction = 'reset'", Some(&cluster));
    assert_eq!(
        in_words(&planned_edges(&reset, Some(&cluster), &drop.nodes)),
        [
            "pg2 pg1 - an earlier cut already decided these packets when this one began",
            "pg2 pg1 netns:pg2 > 10.0.0.1:8008 Connect Reset by pg1/0 1"
        ]
    );
}

#[test]
fn a_probe_passes_earlier_cuts_only_if_it_surely_comes_through_in_time() {
    let cluster = cluster();
    let cut = |action: &str| {
        plan(&format!("[[rule]]\nnode = 'pg1'\nports = [5432]\naction = {action}"), Some(&cluster))
    };
    let (delay, drop) = ("'delay'\ndelay = '200ms'", "'drop'");
    for (earlier, later, expected) in [
        (&[delay][..], drop, "Silence by pg1/0 1"),
        (&["'duplicate'", "'corrupt'"], drop, "Silence by pg1/0 2"),
        (&[delay], delay, "Late"),
        (&[delay, delay], drop, "longer than a probe waits"),
        (&["'throttle'\nrate = '1Mbit'"], drop, "longer than a probe waits"),
        (&[delay, drop], delay, "already decided"),
        (&["'drop'\nprobability = 0.1"], delay, "stops some"),
        (&[drop], "'delay'\ndelay = '1s'\nloopback = true", "127.0.0.1:5432 Connect Late"),
    ] {
        let nodes: Vec<_> = earlier.iter().flat_map(|action| cut(action).nodes).collect();
        let edges = in_words(&planned_edges(&cut(later), Some(&cluster), &nodes));
        assert!(edges[0].contains(expected), "{earlier:?}, {later}: {edges:?}");
    }
}

#[test]
fn a_rule_without_ports_is_probed_at_a_port_of_the_system() {
    let text = "[system]\nkind = 'commands'\nfailover = '5s'\nports = { data = 7000, admin = 7100 }\n\
                [[node]]\nname = 'a'\ntransport = 'netns:a'\naddress = '10.0.0.1'\n\
                [[node]]\nname = 'b'\ntransport = 'netns:b'\naddress = '10.0.0.2'";
    let cluster = Inventory::parse(text, "i.toml").expect("an inventory");
    let policy = crate::policy::parse("p.toml", "[[rule]]\nnode = 'a'\naction = 'drop'").expect("a policy");
    let targets = Targets { cluster: Some(&cluster), local: Target::Local };
    let plan = resolve(&policy, &targets, &Roles::default()).expect("a plan");
    let probes = planned_edges(&plan, Some(&cluster), &[]).into_iter().filter_map(|edge| edge.probe.ok());
    assert_eq!(probes.map(|probe| probe.to.port()).collect::<Vec<_>>(), [7000]);
}

#[test]
fn a_rule_for_all_protocols_has_a_probe_on_each_edge_also_with_an_exception() {
    let rule = "[[rule]]\nnode = 'pg1'\npeers = ['pg2']\nprotocol = 'any'\nexcept = { protocol = 'tcp', ports = [22] }\naction = 'drop'";
    let cluster = cluster();
    let edges = planned_edges(&plan(rule, Some(&cluster)), Some(&cluster), &[]);
    assert!(!edges.is_empty() && edges.iter().all(|edge| edge.probe.is_ok()), "{:#?}", in_words(&edges));
}

#[test]
fn a_proof_without_an_inventory_probes_from_the_node() {
    for (keys, edges) in [
        (
            "direction = 'out'\npeer_ports = [6379]",
            &["everyone netns:db1 netns:db1 > 192.0.2.1:6379 Connect Silence by netns:db1/0 1"][..],
        ),
        (
            "direction = 'both'\npeers = ['10.1.0.7', '10.2.0.0/24']",
            &[
                "10.1.0.7 netns:db1 netns:db1 > 10.1.0.7:9 Connect Silence by netns:db1/0 1",
                "10.2.0.0/24 netns:db1 netns:db1 > 10.2.0.1:9 Connect Silence by netns:db1/0 1",
            ],
        ),
        // The rule hits the answer. Only a host that the policy names may get a probe.
        (
            "peers = ['10.1.0.7', '10.2.0.0/24']",
            &[
                "10.1.0.7 netns:db1 netns:db1 > 10.1.0.7:9 Connect Silence by netns:db1/0 6",
                "10.2.0.0/24 netns:db1 - no inventory says how to enter it",
            ],
        ),
        // The peer would have to connect.
        ("ports = [5432]\npeers = ['10.1.0.7']", &["10.1.0.7 netns:db1 - no inventory says how to enter it"]),
    ] {
        let plan = plan(&format!("[[rule]]\nnode = 'local'\naction = 'drop'\n{keys}"), None);
        assert_eq!(in_words(&edges_to_prove(&plan, None, &[])), edges, "{keys}");
    }
}

#[test]
fn a_proof_probes_the_other_machines_of_an_inventory() {
    let mut cluster = cluster();
    cluster.etcd.on = vec![Node::new("etcd1", Target::Netns("etcd1".to_owned()), [10, 0, 0, 9].into())];
    for (terms, expected) in [
        (
            "node = 'etcd1'\npeers = ['pg1']",
            "pg1 etcd1 netns:pg1 > 10.0.0.9:2379 Connect Silence by etcd1/0 1",
        ),
        (
            "node = 'pg1'\npeers = ['etcd1']",
            "etcd1 pg1 netns:etcd1 > 10.0.0.1:2379 Connect Silence by pg1/0 1",
        ),
    ] {
        let plan = plan(&format!("[[rule]]\n{terms}\nports = [2379]\naction = 'drop'"), Some(&cluster));
        let edges = edges_to_prove(&plan, Some(&cluster), &[]);
        assert_eq!((in_words(&edges), edges[0].may_be_filtered), (vec![expected.to_owned()], true));
    }
}

#[test]
fn a_proof_takes_a_port_that_an_earlier_cut_leaves() {
    let cluster = cluster();
    let earlier = plan("[[rule]]\nnode = 'pg1'\nports = [5432]\naction = 'drop'", Some(&cluster));
    let later =
        plan("[[rule]]\nnode = 'pg1'\nexcept = { peers = ['10.9.9.9'] }\naction = 'reset'", Some(&cluster));
    assert_eq!(
        in_words(&edges_to_prove(&later, Some(&cluster), &earlier.nodes)),
        ["pg2 pg1 netns:pg2 > 10.0.0.1:7 Connect Reset by pg1/0 1"]
    );
}
