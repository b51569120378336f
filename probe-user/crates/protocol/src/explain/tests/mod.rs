mod plans;

use std::{collections::BTreeMap, net::IpAddr};

use probe_ebpf::abi::Way;
use proptest::prelude::*;

use super::{
    matrix::{classes, matrix},
    *,
};
use netsplit_spec::{
    cluster::{Inventory, Target},
    packet,
    policy::{NodePlan, Plan, PlannedRule, Policy},
};
use plans::{cluster, plan_of, policy};

fn plan(text: &str, cluster: Option<&Inventory>) -> Plan {
    plan_of(&policy(text), cluster).expect("a plan")
}

/// The result for a caller at port 5432 of `pg1`, with the rules of `pg1`.
#[test]
fn cells_say_how_and_what_is_cut() {
    for (terms, cell) in [
        ("action = \"drop\"", "drop"),
        ("action = \"reject\"", "reject"),
        ("action = \"reset\"", "reset"),
        ("action = \"drop\"\nports = [5432]", "drop"),
        ("action = \"drop\"\nports = [8008]", "ok"),
        ("action = \"drop\"\nflows = \"new\"", "drop (new only)"),
        ("action = \"reset\"\nflows = \"established\"", "reset (established only)"),
        ("action = \"drop\"\ndirection = \"out\"", "answers dropped"),
        ("action = \"reject\"\ndirection = \"out\"\nports = [5432]", "answers rejected"),
        ("action = \"drop\"\ndirection = \"out\"\npeer_ports = [5432]", "ok"),
        ("action = \"drop\"\ndirection = \"out\"\nflows = \"new\"", "ok"),
        ("action = \"drop\"\npeers = [\"pg3\"]", "ok"),
        ("action = \"drop\"\nprotocol = \"udp\"", "ok"),
        ("action = \"drop\"\nprotocol = \"any\"", "drop"),
        ("action = \"drop\"\nlonger_than = 1400", "drop (packets longer than 1400 bytes)"),
        (
            "action = \"drop\"\nflows = \"new\"\nlonger_than = 1400",
            "drop (new only, packets longer than 1400 bytes)",
        ),
        (
            "action = \"drop\"\nlonger_than = 1400\n[[rule]]\nnode = \"pg1\"\naction = \"reset\"",
            "drop (packets longer than 1400 bytes), else reset",
        ),
        (
            "action = \"drop\"\nflows = \"new\"\n[[rule]]\nnode = \"pg1\"\naction = \"reset\"",
            "drop (new), reset (established)",
        ),
    ] {
        let cluster = cluster(3);
        let plan = plan(&format!("[[rule]]\nnode = \"pg1\"\n{terms}"), Some(&cluster));
        let parties = parties(&plan, Some(&cluster));
        let rules = plan.nodes.iter().map(|node| (node.target.clone(), node.rules.clone())).collect();
        let postgres: PlannedRule = PlannedRule::sample();
        let class = classes([&postgres].into_iter())[0];
        let matrix = matrix(&rules, &parties, class).expect("it fits");
        assert_eq!(matrix[1][0].to_string(), cell, "{terms}");
        assert_eq!(matrix[0][0].to_string(), "ok", "not on lo: {terms}");
    }
}

#[test]
fn cuts_add_up() {
    let cluster = cluster(2);
    let cut = |action: &str| plan(&format!("[[rule]]\nnode = 'pg1'\naction = {action}"), Some(&cluster));
    let (delay, throttle) = ("'delay'\ndelay = '1s'", "'throttle'\nrate = '1Mbit'");
    let loss = "'drop'\nprobability = 0.1\nforwarded = false";
    for (earlier, later, cell) in [
        (&[delay][..], "'drop'", "drop"),
        (&[delay], "'drop'\ndirection = 'out'", "answers dropped"),
        (&[delay, "'reset'"], "'drop'", "reset"),
        (&[delay, throttle], loss, "drop (with probability 0.1), else delay (then throttle)"),
        (&[delay, throttle, loss], "'drop'", "drop"),
    ] {
        let (plan, in_force) = (cut(later), earlier.iter().flat_map(|it| cut(it).nodes).collect::<Vec<_>>());
        let reached = reach_after_cuts(&plan, &parties(&plan, Some(&cluster)), &in_force).expect("it fits");
        assert_eq!(reached[0].after[1][0].to_string(), cell, "{earlier:?}, {later}");
    }
}

#[test]
fn a_rule_that_is_only_on_lo_cuts_no_other_node() {
    let cluster = cluster(2);
    for (interfaces, from_itself, from_pg2) in [("'lo'", "drop", "ok"), ("'lo', 'eth0'", "drop", "drop")] {
        let rule =
            format!("[[rule]]\nnode = 'pg1'\naction = 'drop'\nloopback = true\ninterfaces = [{interfaces}]");
        let plan = plan(&rule, Some(&cluster));
        let reached = reach(&plan, &parties(&plan, Some(&cluster)), &BTreeMap::new()).expect("it fits");
        let cells = [0, 1].map(|caller| reached[0].after[caller][0].to_string());
        assert_eq!(cells, [from_itself, from_pg2], "{interfaces}");
    }
}

#[test]
fn traffic_is_divided_into_classes_where_rules_differ() {
    for (terms, expected) in [
        ("", "tcp"),
        ("ports = [5432, 8008]", "tcp 5432, tcp 8008"),
        ("ports = [5432]\npeer_ports = [\"5000-6000\"]", "tcp 5000-5431, tcp 5432, tcp 5433-6000"),
        ("protocol = \"udp\"\nports = [65535]", "udp 65535"),
        ("protocol = \"any\"", "tcp, udp, every other protocol"),
        ("protocol = \"any\"\nports = [53]", "tcp 53, udp 53"),
        ("ports = [22]\n[[rule]]\nnode = \"local\"\naction = \"drop\"", "tcp 22, tcp every other port"),
    ] {
        let plan = plan(&format!("[[rule]]\nnode = \"local\"\naction = \"reject\"\n{terms}"), None);
        let found: Vec<_> =
            classes(plan.nodes.iter().flat_map(|node| &node.rules)).iter().map(ToString::to_string).collect();
        assert_eq!(found.join(", "), expected, "{terms}");
    }
}

#[test]
fn a_packet_is_judged_where_it_leaves_and_where_it_arrives() {
    let cluster = cluster(3);
    let two = plan(
        "[[rule]]\nnode = \"pg1\"\naction = \"drop\"\n[[rule]]\nnode = \"pg2\"\naction = \"drop\"",
        Some(&cluster),
    );
    let alone = plan("[[rule]]\nnode = \"local\"\naction = \"drop\"", None);
    for (plan, cluster, packet, node, expected) in [
        (&two, Some(&cluster), "tcp 10.88.0.12:1 > 10.88.0.11:2", None, "pg2 out, pg1 in"),
        (&two, Some(&cluster), "tcp 10.88.0.12:1 > 10.88.0.11:2 in", None, "pg1 in"),
        (&two, Some(&cluster), "tcp 10.88.0.12:1 > 10.88.0.11:2 out", None, "pg2 out"),
        (&two, Some(&cluster), "tcp 10.88.0.13:1 > 10.88.0.11:2", None, "pg1 in"),
        (&two, Some(&cluster), "tcp 10.88.0.12:1 > 192.0.2.1:2", None, "pg2 out"),
        (&two, Some(&cluster), "tcp 10.88.0.11:1 > 10.88.0.11:2", None, "pg1 out, pg1 in"),
        (&two, Some(&cluster), "tcp 10.88.0.12:1 > 10.88.0.11:2", Some("pg1"), "pg1 in"),
        (&two, Some(&cluster), "tcp 127.0.0.1:1 > 127.0.0.1:2", Some("pg1"), "pg1 out, pg1 in"),
        (&two, Some(&cluster), "tcp 192.0.2.1:1 > 192.0.2.2:2", None, "--node"),
        (&two, Some(&cluster), "tcp 10.88.0.12:1 > 10.88.0.11:2", Some("pg3"), "pg1, pg2"),
        (&alone, None, "tcp 192.0.2.1:1 > 192.0.2.2:2", None, "local in"),
        (&alone, None, "tcp 192.0.2.1:1 > 192.0.2.2:2 out", None, "local out"),
    ] {
        let packet = packet::parse(packet).expect("a packet");
        let word = |way| if way == Way::Ingress { "in" } else { "out" };
        match checkpoints(plan, cluster, &packet, node) {
            Ok(checkpoints) => {
                let places: Vec<_> = checkpoints
                    .iter()
                    .map(|checkpoint| format!("{} {}", checkpoint.node.node, word(checkpoint.way)))
                    .collect();
                assert_eq!(places.join(", "), expected, "{packet}");
            }
            Err(error) => assert!(error.to_string().contains(expected), "{packet}: {error}"),
        }
    }
}

proptest! {
    /// No node reaches another across a split, and every node reaches those on its side.
    #[test]
    fn the_matrix_of_a_split_is_its_sides(sides in prop::collection::vec(0..3_usize, 2..6)) {
        let names = |side| {
            let of = sides.iter().enumerate().filter(move |(_, of)| **of == side);
            of.map(|(place, _)| format!("\"pg{}\"", place + 1)).collect::<Vec<_>>().join(", ")
        };
        let groups: Vec<String> =
            (0..3).map(names).filter(|group| !group.is_empty()).map(|group| format!("[{group}]")).collect();
        prop_assume!(groups.len() > 1);
        let cluster = cluster(u8::try_from(sides.len()).expect("a few"));
        let policy =
            format!("[[topology]]\nkind = \"split\"\ngroups = [{}]\naction = \"reset\"", groups.join(", "));
        let plan = plan(&policy, Some(&cluster));
        let parties = parties(&plan, Some(&cluster));
        let reached = reach(&plan, &parties, &BTreeMap::new()).expect("it fits");
        prop_assert_eq!(reached.len(), 1);
        for (a, row) in reached[0].after.iter().enumerate() {
            for (b, cell) in row.iter().enumerate() {
                let expected = if sides[a] == sides[b] { "ok" } else { "reset" };
                prop_assert_eq!(cell.to_string(), expected, "pg{} calls pg{}", a + 1, b + 1);
            }
        }
    }
}

#[test]
fn programs_get_the_same_matrix() {
    let cluster = cluster(2);
    let plan = plan(
        "[[topology]]\nkind = \"edge\"\nbetween = [\"pg1\", \"pg2\"]\nprotocol = \"tcp\"\naction = \"drop\"",
        Some(&cluster),
    );
    let parties = parties(&plan, Some(&cluster));
    let reached = reach(&plan, &parties, &BTreeMap::new()).expect("it fits");
    let all_ok = serde_json::json!({"pg1": {"pg1": "ok", "pg2": "ok"}, "pg2": {"pg1": "ok", "pg2": "ok"}});
    let cut = serde_json::json!({"pg1": {"pg1": "ok", "pg2": "drop"}, "pg2": {"pg1": "drop", "pg2": "ok"}});
    assert_eq!(
        serde_json::json!(reach_tables(&reached, &parties)),
        serde_json::json!([{"classes": ["tcp"], "before": all_ok, "after": cut}])
    );
}

#[test]
fn a_plan_of_many_prefixes_has_few_rows() {
    let peers = (0..100).map(|n| format!("10.{n}.0.0/16").parse().expect("a prefix")).collect();
    let rules = vec![PlannedRule { peers, ..PlannedRule::sample() }];
    let node = NodePlan { node: "local".into(), target: Target::Local, rules };
    let plan = Plan { description: String::new(), nodes: vec![node] };
    let parties = parties(&plan, None);
    assert_eq!(parties.len(), 9);
    assert_eq!(parties[1].address, "10.0.0.1".parse::<IpAddr>().expect("an address"));
    assert_eq!(Policy::default().part(0), "topology 1");
}

#[test]
fn a_path_is_closed_or_hindered_or_open() {
    use crate::events::{NeededPath, PathUse};
    use netsplit_spec::policy::{
        Action::{Delay, Drop},
        Roles,
    };
    let cluster = cluster(3);
    for (terms, expected) in [
        ("action = 'drop'", (Some(Drop), false, None)),
        ("action = 'drop'\nflap = { period = '9s', on = '3s' }", (Some(Drop), true, None)),
        ("action = 'drop'\nlonger_than = 1000", (None, false, Some(Drop))),
        ("action = 'drop'\nprobability = 0.8", (None, false, Some(Drop))),
        ("action = 'drop'\nprobability = 0.01", (None, false, None)),
        ("action = 'delay'\ndelay = '3s'", (None, false, Some(Delay))),
        ("action = 'delay'\ndelay = '20ms'", (None, false, None)),
    ] {
        let plan = plan(&format!("[[rule]]\nnode = 'pg1'\n{terms}"), Some(&cluster));
        let parties = parties_of(&cluster.hosts(), &cluster, &plan, &Roles::default());
        let mut paths = [NeededPath::new("pg2", "pg1", 5432, PathUse::Replication)];
        close_paths(&plan, &parties, &mut paths).unwrap();
        assert_eq!((paths[0].closed_by, paths[0].flaps, paths[0].hindered_by), expected, "{terms}");
    }
}
