use std::{collections::BTreeSet, fmt::Write, net::Ipv4Addr, path::Path};

use proptest::prelude::*;

use super::*;
use crate::{
    cluster::{EtcdEndpoints, HaproxyEndpoints, Inventory, Node, Target},
    policy::{
        tests::{DCS, cluster, plan_of, policy},
        *,
    },
};
use netsplit_fakes::drawn;

/// Resolves a topology that drops packets.
fn plan(topology: &str, cluster: &Inventory) -> Result<Plan, ResolveError> {
    plan_of(&policy(&format!("[[topology]]\n{topology}\naction = \"drop\"\n")), Some(cluster))
}

/// Prints a plan. `pg1 < pg2 dcs`: pg1 does not hear pg2 and the DCS. `pg1 > dcs`: pg1 does not send to the DCS.
fn outline(plan: &Plan) -> String {
    let name = |prefix: &ipnet::IpNet| match Peer::Prefix(*prefix).to_string().as_str() {
        DCS => "dcs".to_owned(),
        "10.88.0.30" => "ha".to_owned(),
        "10.99.0.1" => "source".to_owned(),
        "127.0.0.0/8" => "lo4".to_owned(),
        "::1" => "lo6".to_owned(),
        other => other.replace("10.88.0.1", "pg"),
    };
    let line = |node: &NodePlan, rule: &PlannedRule| {
        let peers: Vec<_> = rule.peers.iter().map(name).collect();
        let way = if rule.direction == Direction::In { '<' } else { '>' };
        format!("{} {way} {}", node.node, peers.join(" "))
    };
    let lines = plan.nodes.iter().flat_map(|node| node.rules.iter().map(move |rule| line(node, rule)));
    lines.collect::<Vec<_>>().join("; ")
}

#[test]
fn shapes_decide_who_no_longer_hears_whom() {
    for (topology, nodes, expected) in [
        (
            "kind = \"split\"\ngroups = [[\"pg1\"], [\"pg2\", \"pg3\"]]",
            3,
            "pg1 < pg2 pg3; pg2 < pg1; pg3 < pg1",
        ),
        (
            "kind = \"split\"\ngroups = [\"@leader\", \"@any-replica\", \"@other-replica\"]",
            3,
            "pg1 < pg2 pg3; pg2 < pg1 pg3; pg3 < pg1 pg2",
        ),
        (
            "kind = \"split\"\ngroups = [[\"@leader\", \"@haproxy\"], [\"@replica\"]]",
            3,
            "pg1 < pg2 pg3; pg2 < pg1 ha; pg2 > ha; pg3 < pg1 ha; pg3 > ha",
        ),
        (
            "kind = \"split\"\ngroups = [\"*\", \"@source\"]",
            2,
            "pg1 < source; pg1 > source; pg2 < source; pg2 > source",
        ),
        ("kind = \"isolate\"\nnode = \"@leader\"", 3, "pg1 < pg2 pg3; pg2 < pg1; pg3 < pg1"),
        (
            "kind = \"isolate\"\nnode = \"@leader\"\nloopback = true",
            3,
            "pg1 < pg2 pg3 pg1 lo4 lo6; pg2 < pg1 pg2 lo4 lo6; pg3 < pg1 pg3 lo4 lo6",
        ),
        ("kind = \"isolate\"\nnode = \"pg2\"\nfrom = \"@dcs\"", 3, "pg2 < dcs; pg2 > dcs"),
        (
            "kind = \"isolate\"\nnode = \"pg2\"\nfrom = [\"*\", \"@dcs\"]",
            3,
            "pg1 < pg2; pg2 < pg1 pg3 dcs; pg2 > dcs; pg3 < pg2",
        ),
        ("kind = \"majority\"\nminority = \"@leader\"", 3, "pg1 < pg2 pg3; pg2 < pg1; pg3 < pg1"),
        ("kind = \"majority\"\nkeep = \"@leader\"", 3, "pg1 < pg2; pg2 < pg1 pg3; pg3 < pg2"),
        (
            "kind = \"majority\"\nkeep = [\"@leader\", \"pg2\"]",
            5,
            "pg1 < pg3 pg4; pg2 < pg3 pg4; pg3 < pg1 pg2 pg5; pg4 < pg1 pg2 pg5; pg5 < pg3 pg4",
        ),
        (
            "kind = \"majority\"\nminority = [\"pg1\"]\nkeep = \"@dcs\"",
            3,
            "pg1 < pg2 pg3 dcs; pg1 > dcs; pg2 < pg1; pg3 < pg1",
        ),
        (
            "kind = \"bridge\"\nnode = \"pg3\"\ngroups = [[\"pg1\", \"pg2\"], [\"pg4\", \"pg5\"]]",
            5,
            "pg1 < pg4 pg5; pg2 < pg4 pg5; pg4 < pg1 pg2; pg5 < pg1 pg2",
        ),
        ("kind = \"ring\"", 4, "pg1 < pg3; pg2 < pg4; pg3 < pg1; pg4 < pg2"),
        (
            "kind = \"ring\"\nnodes = [\"pg1\", \"pg3\", \"pg2\", \"@dcs\"]",
            3,
            "pg1 < pg2; pg2 < pg1; pg3 < dcs; pg3 > dcs",
        ),
        ("kind = \"one-way\"\nfrom = \"@leader\"\nto = \"@replica\"", 3, "pg2 < pg1; pg3 < pg1"),
        ("kind = \"one-way\"\nfrom = \"@leader\"\nto = \"@dcs\"", 3, "pg1 > dcs"),
        ("kind = \"one-way\"\nfrom = \"192.0.2.0/24\"\nto = \"@leader\"", 3, "pg1 < 192.0.2.0/24"),
        ("kind = \"edge\"\nbetween = [\"pg1\", \"10.88.0.12\"]", 3, "pg1 < pg2; pg2 < pg1"),
    ] {
        let plan = plan(topology, &cluster(nodes)).unwrap_or_else(|error| panic!("{topology}: {error}"));
        assert_eq!(outline(&plan), expected, "{topology}");
    }
}

#[test]
fn the_sender_refuses_a_packet_if_its_own_rule_would_stop_the_answer() {
    const EDGE: &str = "kind = 'edge'; between = ['pg1', 'pg2']";
    let (by_sender, by_receiver) = ("pg1 > pg2; pg2 > pg1", "pg1 < pg2; pg2 < pg1");
    for (shape, terms, expected) in [
        (EDGE, "action = 'reset'", by_sender),
        (EDGE, "action = 'reject'; protocol = 'any'", by_sender),
        (EDGE, "action = 'reject'; reject_with = 'tcp-reset'", by_sender),
        (EDGE, "action = 'reject'", by_sender),
        (EDGE, "action = 'reject'; protocol = 'tcp'", by_receiver),
        (EDGE, "action = 'reset'; except = { peers = ['10.9.9.9'] }", by_receiver),
        (EDGE, "action = 'reset'; ports = [5432]", by_receiver),
        (EDGE, "action = 'reset'; flows = 'new'", by_receiver),
        ("kind = 'one-way'; from = 'pg1'; to = 'pg2'", "action = 'reset'", "pg2 < pg1"),
        ("kind = 'edge'; between = ['pg1', '@dcs']", "action = 'reset'", "pg1 < dcs; pg1 > dcs"),
    ] {
        let text = format!("[[topology]]; {shape}; {terms}").replace("; ", "\n");
        assert_eq!(outline(&plan_of(&policy(&text), Some(&cluster(3))).unwrap()), expected, "{text}");
    }
}

#[test]
fn a_topology_cuts_every_protocol_unless_a_term_means_tcp() {
    for (terms, protocol) in [
        ("action = 'drop'", Protocol::Any),
        ("action = 'reject'", Protocol::Any),
        ("action = 'delay'; delay = '10ms'", Protocol::Any),
        ("action = 'drop'; probability = 0.5; except = { ports = [22] }", Protocol::Any),
        ("action = 'drop'; protocol = 'udp'", Protocol::Udp),
        ("action = 'drop'; ports = [5432]", Protocol::Tcp),
        ("action = 'drop'; peer_ports = [5432]", Protocol::Tcp),
        ("action = 'drop'; flows = 'new'", Protocol::Tcp),
        ("action = 'drop'; only_open = true", Protocol::Tcp),
        ("action = 'reset'", Protocol::Tcp),
        ("action = 'corrupt'", Protocol::Tcp),
        ("action = 'reject'; reject_with = 'tcp-reset'", Protocol::Tcp),
    ] {
        let text = format!("[[topology]]; kind = 'ring'; {terms}").replace("; ", "\n");
        assert_eq!(policy(&text).topologies[0].terms.protocol, protocol, "{terms}");
    }
}

#[test]
fn a_rule_or_a_topology_can_say_that_it_may_be_idle() {
    let parts = [
        "[[rule]]; node = 'pg1'; ports = [1]; action = 'drop'",
        "[[rule]]; node = 'pg1'; iptables = '-A INPUT -p tcp --dport 2 -j DROP'",
        "[[topology]]; kind = 'isolate'; node = 'pg1'; action = 'drop'",
    ];
    let cluster = cluster(3);
    let targets = Targets { cluster: Some(&cluster), local: Target::Local };
    for (key, may_be_idle) in [("", false), ("must_hit = true", false), ("must_hit = false", true)] {
        let policy = policy(&parts.map(|part| format!("{part}; {key}")).join("; ").replace("; ", "\n"));
        let plan = plan_of(&policy, Some(&cluster)).expect("a plan");
        let written = policy.as_written(&plan, &targets, &Roles::default());
        assert_eq!(
            written.iter().map(|rule| rule.may_be_idle).collect::<Vec<_>>(),
            [may_be_idle; 3],
            "{key}"
        );
    }
}

#[test]
fn a_topology_is_cut_as_its_terms_say() {
    let text = r#"
        [[rule]]
        node = "pg1"
        ports = [22]
        action = "reset"
        [[topology]]
        kind = "edge"
        between = ["pg1", "@dcs"]
        ports = ["2379-2380"]
        peer_ports = [7]
        flows = "new"
        interfaces = ["eth0"]
        action = "reset"
    "#;
    let plan = plan_of(&policy(text), Some(&cluster(3))).expect("a plan");
    let lines: Vec<_> = plan.nodes[0].rules.iter().map(|rule| format!("{} {rule}", rule.origin)).collect();
    insta::assert_snapshot!(lines.join("\n"), @"
    0 in tcp 22 from everyone: reset
    1 in tcp 2379-2380 from 10.88.0.20 port 7, new connections: reset, only on eth0
    1 out tcp 7 to 10.88.0.20 port 2379-2380, new connections: reset, only on eth0
    ");
    assert!(plan.nodes[0].rules[1..].iter().all(|rule| rule.interfaces == ["eth0"]));
    assert_eq!(plan.nodes.len(), 1);
}

#[test]
fn topologies_that_do_not_fit_are_reported_with_a_fix() {
    let mut messages = String::new();
    let mut report = |topology: &str, cluster: &Inventory| {
        let error = plan(topology, cluster).expect_err(topology);
        let _ = write!(messages, "{error}\n    {}\n", error.fix());
    };
    for (topology, nodes) in [
        ("kind = \"split\"\ngroups = [\"@leader\", [\"pg1\", \"@replica\"]]", 3),
        ("kind = \"split\"\ngroups = [\"@leader\", \"pg2\"]", 3),
        ("kind = \"split\"\ngroups = [\"@leader\", \"@sync\"]", 3),
        ("kind = \"split\"\ngroups = [\"*\", \"10.88.0.0/16\"]", 3),
        ("kind = \"split\"\ngroups = [[\"*\", \"@dcs\"], \"@haproxy\"]", 3),
        ("kind = \"isolate\"\nnode = \"@replica\"", 3),
        ("kind = \"isolate\"\nnode = \"pg1\"", 1),
        ("kind = \"majority\"\nminority = [\"pg1\"]", 2),
        ("kind = \"majority\"\nkeep = \"*\"", 3),
        ("kind = \"bridge\"\nnode = \"pg1\"\ngroups = [\"@leader\", \"@replica\"]", 3),
        ("kind = \"bridge\"\nnode = \"pg1\"\ngroups = [\"pg2\", \"pg3\"]", 4),
        ("kind = \"ring\"", 2),
        ("kind = \"ring\"", 3),
        ("kind = \"edge\"\nbetween = [\"pg1\", \"@replica\"]", 3),
        ("kind = \"one-way\"\nfrom = \"pg9\"\nto = \"pg1\"", 3),
    ] {
        report(topology, &cluster(nodes));
    }
    let from_dcs = "kind = \"edge\"\nbetween = [\"pg1\", \"@dcs\"]";
    let mut cluster = cluster(3);
    cluster.etcd.endpoints = vec!["http://etcd:2379".into()];
    report(from_dcs, &cluster);
    // A store such as Consul.
    cluster.etcd.endpoints.clear();
    report(from_dcs, &cluster);
    cluster.patroni.standby_cluster = Some(Vec::new());
    report("kind = \"edge\"\nbetween = [\"pg1\", \"@source\"]", &cluster);
    insta::assert_snapshot!(messages);
}

#[test]
fn etcd_on_the_nodes_is_the_nodes() {
    let mut cluster = cluster(3);
    cluster.etcd.endpoints = (11..14).map(|last| format!("http://10.88.0.{last}:2379")).collect();
    let plan = plan("kind = \"majority\"\nkeep = [\"pg1\", \"@dcs\"]", &cluster).expect("a plan");
    assert_eq!(outline(&plan), "pg1 < pg2; pg2 < pg1 pg3; pg3 < pg2");
}

/// If the inventory says how to enter the machines of etcd and of `HAProxy`, packets to them are cut there, too.
#[test]
fn machines_without_postgresql_are_cut_as_nodes_are() {
    let machine =
        |name: &str, last| Node::new(name, Target::Netns(name.to_owned()), [10, 88, 0, last].into());
    let mut cluster = cluster(3);
    cluster.etcd.on = vec![machine("etcd1", 20)];
    let virtual_address = (Ipv4Addr::new(10, 88, 0, 100), 5000).into();
    let on = vec![machine("ha1", 30), machine("ha2", 31)];
    cluster.haproxy = Some(HaproxyEndpoints { on, ..HaproxyEndpoints::at(virtual_address) });
    for (topology, expected) in [
        ("kind = \"isolate\"\nnode = \"pg2\"\nfrom = \"@dcs\"", "pg2 < dcs; etcd1 < pg2"),
        ("kind = \"edge\"\nbetween = [\"etcd1\", \"@leader\"]", "pg1 < dcs; etcd1 < pg1"),
        ("kind = \"one-way\"\nfrom = \"@haproxy\"\nto = \"@leader\"", "pg1 < ha 10.88.0.31"),
        ("kind = \"one-way\"\nfrom = \"@dcs\"\nto = \"10.88.0.31\"", "ha2 < dcs"),
        (
            "kind = \"majority\"\nminority = [\"pg1\", \"@dcs\"]",
            "pg1 < pg2 pg3; pg2 < dcs pg1; pg3 < dcs pg1; etcd1 < pg2 pg3",
        ),
    ] {
        let plan = plan(topology, &cluster).expect(topology);
        assert_eq!(outline(&plan), expected, "{topology}");
    }
    // netsplit may know etcd's machines without watching etcd.
    cluster.etcd.endpoints.clear();
    let plan = plan("kind = \"edge\"\nbetween = [\"pg2\", \"@dcs\"]", &cluster).expect("a plan");
    assert_eq!(outline(&plan), "pg2 < dcs; etcd1 < pg2");
}

#[test]
fn roles_that_no_node_can_have_are_reported_before_a_run() {
    let mut cluster = cluster(2);
    cluster.etcd.endpoints.clear();
    for (rules, why) in [
        ("[[rule]]\nnode = \"@leader\"\npeers = [\"@replica\", \"10.0.0.1\"]", None),
        ("[[rule]]\nnode = \"local\"", None),
        (
            "[[rule]]\nnode = \"@leader\"\npeers = [\"pg9\"]",
            Some("the inventory has no node `pg9`; did you mean"),
        ),
        ("[[topology]]\nkind = \"isolate\"\nnode = \"pg3\"", Some("the inventory has no node `pg3`")),
        (
            "[[topology]]\nkind = \"isolate\"\nnode = \"@sync\"\nfrom = [\"*\", \"@haproxy\", \"@source\"]",
            None,
        ),
        ("[[topology]]\nkind = \"isolate\"\nnode = \"@sync\"\nfrom = \"@dcs\"", Some("it names `@dcs`")),
        // Either node can lead.
        ("[[topology]]\nkind = \"edge\"\nbetween = [\"pg2\", \"@any-replica\"]", None),
        (
            "[[topology]]\nkind = \"edge\"\nbetween = [\"@leader\", \"@other-replica\"]",
            Some("no node is `@other-replica`"),
        ),
        ("[[topology]]\nkind = \"ring\"", Some("the ring has 2")),
    ] {
        let found = policy(&format!("{rules}\naction = \"drop\"")).impossible_on(&cluster);
        assert_eq!(found.is_some(), why.is_some(), "{rules}: {found:?}");
        assert!(found.is_none_or(|found| found.starts_with(why.unwrap_or_default())), "{rules}");
    }
    cluster.etcd = EtcdEndpoints::at(vec!["http://10.88.0.11:2379".to_owned()]);
    let text = "[[topology]]\nkind = \"edge\"\nbetween = [\"@leader\", \"@dcs\"]\naction = \"drop\"";
    let why = policy(text).impossible_on(&cluster);
    assert!(why.is_some_and(|why| why.starts_with("no node is in `@dcs`")), "etcd runs on the nodes");
}

#[test]
fn mistakes_are_reported_at_their_place() {
    let text = r#"
[[topology]]
kind = "spilt"
groups = [["pg1"], ["pg2"]]
action = "drop"

[[topology]]
kind = "split"
groups = [["pg1", "local"], ["pg2", "pg1"], []]
direction = "in"
action = "drop"

[[topology]]
kind = "split"
groups = [["pg1"]]

[[topology]]
kind = "isolate"
node = "*"
action = "reset"
protocol = "udp"

[[topology]]
kind = "isolate"
node = "pg1"
from = ["@leader", "pg1"]
action = "drop"

[[topology]]
kind = "majority"
action = "drop"

[[topology]]
kind = "bridge"
groups = [["pg1"], ["pg2"], ["pg3"]]
action = "drop"

[[topology]]
kind = "ring"
nodes = ["pg1", "pg2"]
action = "drop"

[[topology]]
kind = "one-way"
from = ["@primary"]
action = "drop"

[[topology]]
kind = "edge"
between = ["pg1", "pg2", "pg3"]
action = "drop"
"#;
    insta::assert_snapshot!(drawn(&parse("topologies.toml", text).expect_err("mistakes")));
}

/// The policies that netsplit ships, in a lab of three nodes with its leader first.
#[test]
fn the_shipped_topologies_do_what_they_say() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../policies/topologies");
    let expected = [
        ("bridge", "pg1 < pg3; pg3 < pg1"),
        ("edge", "pg1 < dcs; pg1 > dcs"),
        ("edge-5432", "pg1 < pg2; pg2 < pg1"),
        ("isolate-replica", "pg1 < pg2; pg2 < pg1 pg3 dcs; pg2 > dcs; pg3 < pg2"),
        ("majority-with-leader", "pg1 < pg2; pg2 < pg1 pg3 dcs; pg2 > dcs; pg3 < pg2"),
        ("one-way", "pg2 < pg1; pg3 < pg1"),
        ("ring", "pg1 < pg3; pg2 < dcs; pg2 > dcs; pg3 < pg1"),
        ("split", "pg1 < pg2 pg3 dcs; pg1 > dcs; pg2 < pg1; pg3 < pg1"),
    ];
    let shipped: BTreeSet<_> = std::fs::read_dir(&folder)
        .expect("the folder is there")
        .map(|entry| entry.expect("a file").path().file_stem().expect("a name").to_owned())
        .collect();
    assert_eq!(shipped, expected.iter().map(|(name, _)| (*name).into()).collect());
    for (name, edges) in expected {
        let policy = Policy::load(&folder.join(name).with_extension("toml")).expect("a good policy");
        assert!(policy.needs_cluster() && policy.needs_roles(), "{name}");
        assert!(policy.rules.iter().all(|rule| rule.node != Role::Local), "{name}");
        let plan = plan_of(&policy, Some(&cluster(3))).unwrap_or_else(|error| panic!("{name}: {error}"));
        assert_eq!(outline(&plan), edges, "{name}");
    }
}

/// Each node's group, by number.
fn groups() -> impl Strategy<Value = Vec<usize>> {
    prop::collection::vec(0..4_usize, 2..8)
}

fn members(groups: &[usize], group: usize) -> Vec<Member> {
    let name = |place: usize| Member::Node(Role::Name(format!("pg{}", place + 1)));
    groups.iter().enumerate().filter(|(_, of)| **of == group).map(|(place, _)| name(place)).collect()
}

fn with(shape: Shape, loopback: bool) -> Policy {
    let text = format!("[[rule]]\nnode = \"*\"\naction = \"drop\"\nloopback = {loopback}");
    let terms = policy(&text).rules.remove(0).terms;
    Policy { topologies: vec![Topology { shape, terms, may_be_idle: false }], ..Policy::default() }
}

/// Returns whether the first node's plan keeps it from hearing the second.
fn deaf(plan: &Plan, cluster: &Inventory, hearer: usize, other: usize) -> bool {
    let address = cluster.nodes[other].address;
    let node = plan.nodes.iter().find(|node| node.node == cluster.nodes[hearer].name);
    node.is_some_and(|node| {
        node.rules.iter().any(|rule| rule.peers.iter().any(|peer| peer.contains(&address)))
    })
}

proptest! {
    #[test]
    fn a_split_is_complete_symmetric_and_leaves_everyone_to_themselves(
        groups in groups(),
        loopback in any::<bool>(),
    ) {
        let sides: Vec<_> = (0..4).map(|group| members(&groups, group)).filter(|side| !side.is_empty()).collect();
        prop_assume!(sides.len() > 1);
        let cluster = cluster(u8::try_from(groups.len()).expect("a few"));
        let policy = with(Shape::Split { groups: sides }, loopback);
        let plan = plan_of(&policy, Some(&cluster)).expect("a plan");
        for a in 0..groups.len() {
            for b in 0..groups.len() {
                let cut = if a == b { loopback } else { groups[a] != groups[b] };
                prop_assert_eq!(deaf(&plan, &cluster, a, b), cut, "pg{} hears pg{}", a + 1, b + 1);
            }
        }
        prop_assert!(plan.nodes.iter().flat_map(|node| &node.rules).all(|rule| rule.direction == Direction::In));
    }

    #[test]
    fn a_majority_has_more_than_half_of_the_nodes(nodes in 2..8_usize, kept in 0..8_usize) {
        let cluster = cluster(u8::try_from(nodes).expect("a few"));
        let kept = kept % nodes;
        let keep = vec![Member::Node(Role::Name(cluster.nodes[kept].name.clone()))];
        let plan = plan_of(&with(Shape::Majority { minority: vec![], keep }, false), Some(&cluster));
        let Ok(plan) = plan else {
            prop_assert_eq!(nodes, 2, "of two nodes, none is a minority");
            return Ok(());
        };
        let on_its_side = (0..nodes).filter(|other| !deaf(&plan, &cluster, kept, *other)).count();
        prop_assert!(2 * on_its_side > nodes && 2 * (on_its_side - 1) <= nodes, "{} of {}", on_its_side, nodes);
    }

    #[test]
    fn a_bridge_hears_both_and_is_heard(groups in prop::collection::vec(0..2_usize, 2..7)) {
        let bridge = groups.len();
        let sides = vec![members(&groups, 0), members(&groups, 1)];
        prop_assume!(sides.iter().all(|side| !side.is_empty()));
        let cluster = cluster(u8::try_from(bridge + 1).expect("a few"));
        let node = Role::Name(cluster.nodes[bridge].name.clone());
        let plan = plan_of(&with(Shape::Bridge { node, groups: sides }, false), Some(&cluster)).expect("a plan");
        for a in 0..bridge {
            prop_assert!(!deaf(&plan, &cluster, bridge, a) && !deaf(&plan, &cluster, a, bridge));
            for b in 0..bridge {
                prop_assert_eq!(deaf(&plan, &cluster, a, b), groups[a] != groups[b]);
            }
        }
    }
}
