use std::{net::Ipv4Addr, time::Duration};

use rustix::time::{ClockId, clock_gettime};

use super::{ResolveError, Targets, resolve};
use crate::{
    cluster::{Inventory, Node, Store, Target, Timings},
    policy::{
        tests::{plan_of, policy},
        *,
    },
    tables::Tables,
};
use netsplit_fakes::drawn;

fn node(name: &str, address: &str) -> Node {
    Node::new(name, Target::Netns(format!("lab-{name}")), address.parse().expect("an address"))
}

/// Returns a cluster whose nodes are not sorted by name: the plan keeps their order, but `@any` chooses by name.
fn cluster() -> Inventory {
    let nodes = vec![node("pg2", "10.88.0.12"), node("pg1", "10.88.0.11"), node("pg3", "fd00::13")];
    Inventory::new("demo", Timings::DEFAULT, nodes)
}

fn roles() -> Roles {
    Roles { leader: Some("pg1".into()), sync: ["pg3".to_owned()].into(), ..Roles::default() }
}

fn in_cluster(rules: &str) -> Result<Plan, ResolveError> {
    let cluster = cluster();
    let place = Targets { cluster: Some(&cluster), local: Target::Netns("elsewhere".into()) };
    resolve(&policy(rules), &place, &roles())
}

#[test]
fn the_store_s_ports_depend_on_the_store() {
    let text =
        "[[rule]]\nnode = 'pg1'\naction = 'drop'\nports = ['patroni', 8008]\npeer_ports = ['store', 2379]";
    let etcd = Some(Store::Etcd3);
    let urls = ["https://10.88.0.11:2389", "https://[fd00::13]:2379/", "http://a"];
    for (store, endpoints, ports, expected) in [
        (None, &[][..], &[][..], "2379-2380 2379"),
        (etcd, &urls, &[12380], "2379-2380 2379 2389 12380"),
        (etcd, &["http://a:2390/v3"], &[], "2379-2380 2379 2390"),
        (Some(Store::Consul), &[], &[8500], "8300-8302 8500-8503 2379"),
        (Some(Store::Zookeeper), &[], &[2181, 2182], "2181 2888 3888 2379 2182"),
        (Some(Store::Kubernetes), &[], &[], "443 6443 2379"),
    ] {
        let mut cluster = cluster();
        cluster.patroni.store = store;
        cluster.patroni.store_ports = ports.iter().copied().collect();
        cluster.etcd.endpoints = endpoints.iter().map(|url| (*url).to_owned()).collect();
        let plan = plan_of(&policy(text), Some(&cluster)).expect("a plan");
        let rule = &plan.nodes[0].rules[0];
        let numbers: Vec<_> = rule.peer_ports.iter().map(ToString::to_string).collect();
        assert_eq!((numbers.join(" ").as_str(), rule.ports.len()), (expected, 1), "{store:?}");
    }
}

#[test]
fn an_exception_of_port_22_spares_each_port_of_ssh() {
    let mut cluster = cluster();
    cluster.nodes[0].transport = "ssh:db2:2200".parse().expect("a target");
    for (keys, expected) in [
        (
            "ports = ['1-21', '23-65535']\npeer_ports = ['1-21', '23-65535']",
            "1-21,23-2199,2201-65535,1-21,23-2199,2201-65535",
        ),
        ("except = { ports = [22] }", "1-21,23-2199,2201-65535"),
        ("except = { protocol = 'tcp', peer_ports = [22, 2200] }", "1-21,23-2199,2201-65535"),
        ("except = { ports = [23] }", "1-22,24-65535"),
    ] {
        let text = format!("[[rule]]\nnode = 'pg1'\naction = 'drop'\n{keys}");
        let plan = plan_of(&policy(&text), Some(&cluster)).expect("a plan");
        let rule = &plan.nodes[0].rules[0];
        let ports = rule.ports.iter().chain(&rule.peer_ports).map(ToString::to_string);
        assert_eq!(ports.collect::<Vec<_>>().join(","), expected, "{keys}");
    }
}

/// Returns `node: peers` for each rule of the plan, `*` for everyone.
fn outline(plan: &Plan) -> Vec<String> {
    let line = |node: &NodePlan, rule: &PlannedRule| {
        let peers: Vec<_> = rule.peers.iter().map(|peer| Peer::Prefix(*peer).to_string()).collect();
        format!("{}: {}", node.node, if peers.is_empty() { "*".to_owned() } else { peers.join(" ") })
    };
    plan.nodes.iter().flat_map(|node| node.rules.iter().map(move |rule| line(node, rule))).collect()
}

#[test]
fn roles_mean_nodes_and_their_addresses() {
    let table: &[(&str, &str, &[&str])] = &[
        ("@leader", "", &["pg1: *"]),
        ("@replica", "", &["pg2: *", "pg3: *"]),
        ("@any-replica", "", &["pg2: *"]),
        ("@other-replica", "", &["pg3: *"]),
        ("@sync", "", &["pg3: *"]),
        ("@any", "", &["pg1: *"]),
        ("*", "", &["pg2: *", "pg1: *", "pg3: *"]),
        ("pg3", "", &["pg3: *"]),
        ("local", "", &["netns:elsewhere: *"]),
        ("@leader", "peers = [\"*\"]", &["pg1: *"]),
        ("@leader", "peers = [\"@replica\"]", &["pg1: 10.88.0.12 fd00::13"]),
        ("@leader", "peers = [\"@sync\", \"10.0.0.0/8\", \"pg3\"]", &["pg1: fd00::13 10.0.0.0/8"]),
        ("local", "peers = [\"@leader\"]", &["netns:elsewhere: 10.88.0.11"]),
        // never the node itself
        ("@replica", "peers = [\"@replica\"]", &["pg2: fd00::13", "pg3: 10.88.0.12"]),
        ("*", "peers = [\"@leader\"]", &["pg2: 10.88.0.11", "pg3: 10.88.0.11"]),
        // `@any` as a peer is another node
        ("@any", "peers = [\"@any\"]", &["pg1: 10.88.0.12"]),
        ("*", "peers = [\"@any-replica\"]", &["pg2: fd00::13", "pg1: 10.88.0.12", "pg3: 10.88.0.12"]),
        // the two roles mean two different nodes
        ("@any-replica", "peers = [\"@other-replica\"]", &["pg2: fd00::13"]),
        ("@other-replica", "peers = [\"@any-replica\"]", &["pg3: 10.88.0.12"]),
        ("*", "peers = [\"@other-replica\"]", &["pg2: fd00::13", "pg1: fd00::13"]),
        // except on lo
        ("@leader", "peers = [\"@leader\"]\nloopback = true", &["pg1: 10.88.0.11 127.0.0.0/8 ::1"]),
        (
            "@leader",
            "peers = [\"@leader\", \"@any\"]\nloopback = true",
            &["pg1: 10.88.0.11 127.0.0.0/8 ::1 10.88.0.12"],
        ),
        ("@leader", "peers = [\"10.0.0.0/8\"]\nloopback = true", &["pg1: 10.0.0.0/8"]),
    ];
    for (node, more, expected) in table {
        let plan = in_cluster(&format!("[[rule]]\nnode = \"{node}\"\naction = \"drop\"\n{more}"));
        assert_eq!(outline(&plan.expect("a plan")), *expected, "{node} {more}");
    }
}

#[test]
fn a_node_with_a_rest_address_is_cut_off_at_both_addresses() {
    let mut cluster = cluster();
    cluster.nodes[1].rest_address = Some([10, 99, 0, 11].into());
    for (text, expected) in [
        ("[[rule]]\nnode = 'pg2'\npeers = ['pg1']", &["pg2: 10.88.0.11 10.99.0.11"][..]),
        (
            "[[rule]]\nnode = 'pg1'\npeers = ['pg1']\nloopback = true",
            &["pg1: 10.88.0.11 10.99.0.11 127.0.0.0/8 ::1"],
        ),
        // An address of a node means the node.
        (
            "[[topology]]\nkind = 'edge'\nbetween = ['pg2', '10.99.0.11']",
            &["pg2: 10.88.0.11 10.99.0.11", "pg1: 10.88.0.12"],
        ),
    ] {
        let policy = policy(&format!("{text}\naction = 'drop'"));
        assert_eq!(outline(&plan_of(&policy, Some(&cluster)).expect("a plan")), expected);
    }
}

#[test]
fn a_replica_that_was_settled_stays_the_same_when_the_leader_changes() {
    let roles = Roles { leader: Some("pg2".into()), old_leader: Some("pg1".into()), ..Roles::default() };
    let cluster = cluster();
    let place = Targets { cluster: Some(&cluster), local: Target::Local };
    for (node, expected) in [
        ("@any-replica", vec!["pg2: *"]),
        ("@other-replica", vec!["pg3: *"]),
        ("@leader", vec!["pg2: *"]),
        ("@replica", vec!["pg1: *", "pg3: *"]),
    ] {
        let policy = policy(&format!("[[rule]]\nnode = \"{node}\"\naction = \"drop\""));
        let plan = resolve(&policy, &place, &roles).expect("a plan");
        assert_eq!(outline(&plan), expected, "{node}");
    }
}

#[test]
fn standbys_that_can_take_over_come_last() {
    let names = |names: &[&str]| names.iter().map(|&name| name.to_owned()).collect();
    for (sync, nofailover, expected) in [
        (&[][..], &[][..], ["pg2", "pg3"]),
        (&["pg2"], &[], ["pg3", "pg2"]),
        (&["pg2", "pg3"], &[], ["pg2", "pg3"]),
        (&[], &["pg3"], ["pg3", "pg2"]),
        (&["pg2", "pg3"], &["pg3"], ["pg3", "pg2"]),
    ] {
        let roles = Roles {
            leader: Some("pg1".into()),
            sync: names(sync),
            nofailover: names(nofailover),
            ..Roles::default()
        };
        let chosen = [Role::AnyReplica, Role::OtherReplica]
            .map(|role| roles.nodes(&role, &["pg1", "pg2", "pg3"]).concat());
        assert_eq!(chosen, expected, "{sync:?} {nofailover:?}");
        let numbered = ["@replica:1", "@standby:2"].map(|word| Role::known(word, Namer::Policy).unwrap());
        assert_eq!(numbered.map(|role| roles.nodes(&role, &["pg1", "pg2", "pg3"]).concat()), expected);
    }
}

#[test]
fn rules_of_one_node_stand_together_in_the_policys_order() {
    let plan = in_cluster(
        r#"
        [[rule]]
        node = "@leader"
        ports = [1]
        action = "drop"
        [[rule]]
        node = "@replica"
        ports = [2]
        action = "drop"
        [[rule]]
        node = "*"
        ports = [3]
        action = "drop"
        "#,
    )
    .expect("a plan");
    let origins = plan.nodes.iter().map(|node| {
        let origins: Vec<_> = node.rules.iter().map(|rule| rule.origin).collect();
        (node.node.as_str(), origins)
    });
    let expected = [("pg2", vec![1, 2]), ("pg1", vec![0, 2]), ("pg3", vec![1, 2])];
    assert_eq!(origins.collect::<Vec<_>>(), expected);
}

#[test]
fn a_local_place_that_is_a_node_is_that_node() {
    let text = "[[rule]]\nnode = \"local\"\naction = \"drop\"\npeers = [\"@leader\", \"pg2\"]\nports = [1]\n\
                [[rule]]\nnode = \"pg1\"\naction = \"drop\"\nports = [2]";
    let policy = policy(text);
    let cluster = cluster();
    let place = Targets { cluster: Some(&cluster), local: Target::Netns("lab-pg1".into()) };
    let plan = resolve(&policy, &place, &roles()).expect("a plan");
    assert_eq!(outline(&plan), ["pg1: 10.88.0.12", "pg1: *"]);
    assert_eq!(plan.nodes[0].target, place.local);
}

#[test]
fn rules_that_cannot_be_resolved_are_reported_with_a_fix() {
    let alone = Targets { cluster: None, local: Target::Local };
    let cluster = cluster();
    let whole = Targets { cluster: Some(&cluster), local: Target::Local };
    let no_roles = Roles::default();
    let foreign = Roles { leader: Some("pg9".into()), ..Roles::default() };
    let known = roles();
    let table = [
        (&alone, &known, "node = \"@leader\""),
        (&alone, &known, "node = \"local\"\npeers = [\"10.0.0.0/8\", \"pg1\"]"),
        (&whole, &no_roles, "node = \"@leader\""),
        (&whole, &no_roles, "node = \"@replica\""),
        (&whole, &no_roles, "node = \"local\"\npeers = [\"@sync\"]"),
        (&whole, &foreign, "node = \"@leader\""),
        (&whole, &known, "node = \"pg11\""),
        (&whole, &known, "node = \"database\""),
        (&whole, &known, "node = \"@sync\"\npeers = [\"pg3\"]"),
        (&whole, &known, "node = \"pg1\"\npeers = [\"@replica\", \"10.1.0.0/16\"]\nloopback = true"),
    ];
    let messages = table.map(|(place, roles, lines)| {
        let policy = policy(&format!("[[rule]]\naction = \"drop\"\n{lines}"));
        match resolve(&policy, place, roles) {
            Ok(plan) => panic!("{lines} should not be resolved: {plan:?}"),
            Err(error) => drawn(&error),
        }
    });
    insta::assert_snapshot!(messages.join("\n"));
}

#[test]
fn a_policy_says_what_it_needs() {
    for (lines, cluster, roles) in [
        ("node = \"local\"\npeers = [\"10.0.0.0/8\"]", false, false),
        ("node = \"local\"\npeers = [\"pg1\"]", true, false),
        ("node = \"local\"\npeers = [\"@sync\"]", true, true),
        ("node = \"*\"", true, false),
        ("node = \"@any\"", true, false),
        ("node = \"@any-replica\"", true, true),
        ("node = \"@other-replica\"", true, true),
    ] {
        let policy = policy(&format!("[[rule]]\naction = \"drop\"\n{lines}"));
        assert_eq!((policy.needs_cluster(), policy.needs_roles()), (cluster, roles), "{lines}");
    }
}

/// Returns the processor time of this thread, which other processes do not affect.
fn worked() -> Duration {
    let time = clock_gettime(ClockId::ThreadCPUTime);
    Duration::try_from(time).expect("it only grows")
}

#[test]
fn a_hundred_thousand_peers_take_moments_all_the_way() {
    // In two rules, because rules are compared with each other. Only its last address keeps the second from being covered.
    let peers = |from: u32| {
        let addresses =
            (from..from + 100_000).map(|at| format!("\"{}\"", Ipv4Addr::from(0x0b00_0000 + 2 * at)));
        addresses.collect::<Vec<_>>().join(", ")
    };
    let rule = |from| format!("[[rule]]\nnode = \"local\"\naction = \"drop\"\npeers = [{}]\n", peers(from));
    let text = rule(0) + &rule(1);
    let began = worked();
    let policy = parse("many.toml", &text).unwrap_or_else(|_| panic!("a good policy"));
    let plan = resolve(&policy, &Targets { cluster: None, local: Target::Local }, &Roles::default()).unwrap();
    let tables = Tables::in_force(&plan.nodes[0].rules).unwrap();
    assert_eq!(tables.peers.len(), 100_001);
    assert!(
        plan.nodes[0].rules[0].to_string().contains(" more: drop")
            && plan.to_json().unwrap().len() > 2_000_000
    );
    // Some seconds without optimisation. Comparing each peer with each took minutes.
    let took = worked().saturating_sub(began);
    assert!(took < Duration::from_secs(30), "{took:?}");
}

#[test]
fn a_mistake_among_very_many_peers_is_reported_in_moments() {
    let peers = (0..20_000).map(|at| format!("\"{}\"", Ipv4Addr::from(0x0b00_0000 + at)));
    let peers = peers.collect::<Vec<_>>().join(", ");
    let rule = |peers: &str| format!("[[rule]]\nnode = \"local\"\naction = \"drop\"\npeers = [{peers}]\n");
    let began = worked();
    for (text, words) in [
        (rule(&format!("{peers}, \"11.0.0.7\"")), "one problem"),
        (rule(&format!("{peers}, {peers}")), "20000 problems"),
        (rule(&peers) + &rule(&peers), "a rule that can never match"),
        (rule(&peers.replace('"', "")), "this is not TOML"),
    ] {
        let messages = drawn(&parse("many.toml", &text).expect_err(words));
        assert!(messages.contains(words), "{}", &messages[..messages.len().min(1000)]);
        assert!(messages.len() < 100_000, "{words}: {} bytes are too many to read", messages.len());
    }
    let took = worked().saturating_sub(began);
    assert!(took < Duration::from_secs(20), "{took:?}");
}
