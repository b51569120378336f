//! Tests how probes from the peers prove a cut. Every fault is recognised as what it is, and nothing else is taken for a cut.

use netsplit_cut::{
    cut::{Guard, parts_of},
    probe::{ProbeHosts, ThisMachine, probe_edges},
};
use netsplit_protocol::cut::{BackendChoice, Cut, CutRequest, DEFAULT_LEASE};
use netsplit_spec::{
    cluster::Inventory,
    policy::{Action, Direction, Flows, NodePlan, Plan, PlannedRule, Protocol, RejectWith},
    proof::{Edge, EdgeVerdict, PlannedEdge, ProbeMet, edges as judged, planned_edges},
};
use serde_json::Value;

use crate::{
    command::{Files, inventory, revert, status_json, status_table},
    cut::{firewalls::load, traffic::Met},
    harness::{Pair, at_once, cut, port, request_by, rule, run},
};

/// Returns an inventory in which the pair is a cluster of two nodes.
pub(super) fn cluster(pair: &Pair, v6: bool) -> String {
    let (node, peer) = if v6 { ("fd99::1", "fd99::2") } else { ("10.99.0.1", "10.99.0.2") };
    inventory(&[("pg1", pair.node_target(), node), ("pg2", pair.peer_target(), peer)])
}

/// Returns a plan with these rules on pg1, and the edges of the plan.
fn planned(pair: &Pair, v6: bool, rules: Vec<PlannedRule>) -> (Plan, Vec<PlannedEdge>) {
    let cluster = Inventory::parse(&cluster(pair, v6), "x.toml").unwrap();
    let node = NodePlan { node: "pg1".to_owned(), target: pair.node_target(), rules };
    let plan = Plan { description: String::new(), nodes: vec![node] };
    let edges = planned_edges(&plan, Some(&cluster), &[]);
    (plan, edges)
}

/// Applies rules on pg1 and probes the edges. Returns the cut, and the verdict on each edge.
fn proven(pair: &Pair, v6: bool, choice: BackendChoice, rules: Vec<PlannedRule>) -> (Guard, Vec<Edge>) {
    let (plan, edges) = planned(pair, v6, rules);
    // The lease is long enough for a busy machine.
    let asked = CutRequest {
        plan,
        edges: edges.clone(),
        lease: DEFAULT_LEASE,
        ..request_by(choice, pair.node_target(), Vec::new())
    };
    let guard = cut(&asked);
    let Cut { id, .. } = guard.cut().unwrap();
    ThisMachine.note(id, probe_edges(&ThisMachine, id, &edges));
    let cuts = parts_of(id).unwrap().into_iter();
    let known = cuts.flat_map(|cut| cut.edges).collect();
    (guard, known)
}

/// Adds an interface to the node that no packet uses.
fn another_interface(pair: &Pair) {
    run("ip", &["-n", &pair.node, "link", "add", "eth7", "type", "veth", "peer", "name", "eth8"]);
    for name in ["eth7", "eth8"] {
        run("ip", &["-n", &pair.node, "link", "set", name, "up"]);
    }
}

fn verdicts(edges: &[Edge]) -> Vec<(&str, EdgeVerdict)> {
    edges.iter().map(|edge| (edge.peer.as_str(), edge.verdict)).collect()
}

#[test]
fn every_kind_of_fault_is_confirmed() {
    use EdgeVerdict::Confirmed;
    let all: Vec<_> = [BackendChoice::Xdp, BackendChoice::Tc, BackendChoice::Nft]
        .into_iter()
        .flat_map(|choice| [false, true].map(|v6| (choice, v6)))
        .flat_map(|(choice, v6)| {
            [Action::Drop, Action::Reject, Action::Reset].map(|action| (choice, v6, action))
        })
        .collect();
    at_once(&all, |&(choice, v6, action)| {
        let pair = Pair::new();
        // The result is the same with and without a server that listens, because the cut answers.
        for listens in [true, false] {
            let _server = listens.then(|| pair.serve());
            let (_guard, edges) = proven(&pair, v6, choice, vec![PlannedRule { action, ..rule() }]);
            let expected = [("lo", Confirmed), ("pg2", Confirmed)];
            assert_eq!(verdicts(&edges), expected, "{choice:?} {action:?} {v6} {edges:?}");
        }
        for kind in [RejectWith::HostUnreachable, RejectWith::AdminProhibited]
            .into_iter()
            .filter(|_| action == Action::Reject)
        {
            let (_guard, edges) =
                proven(&pair, v6, choice, vec![PlannedRule { action, reject_with: Some(kind), ..rule() }]);
            assert_eq!(
                verdicts(&edges),
                [("lo", Confirmed), ("pg2", Confirmed)],
                "{choice:?} {kind} {v6} {edges:?}"
            );
        }
    });
}

#[test]
fn the_end_of_a_connection_proves_a_cut_of_established_ones() {
    at_once(&[Action::Drop, Action::Reject, Action::Reset], |&action| {
        let pair = Pair::new();
        let established = PlannedRule { action, flows: Flows::Established, loopback: false, ..rule() };
        let server = pair.serve();
        let (guard, edges) = proven(&pair, false, BackendChoice::Tc, vec![established.clone()]);
        assert_eq!(verdicts(&edges), [("pg2", EdgeVerdict::Confirmed)], "{action:?} {edges:?}");
        drop((guard, server));
        let (_guard, edges) = proven(&pair, false, BackendChoice::Tc, vec![established]);
        assert_eq!(verdicts(&edges), [("pg2", EdgeVerdict::NoTraffic)], "{action:?} {edges:?}");
        assert!(edges[0].why.contains("no server listens"), "{edges:?}");
    });
}

#[test]
fn departures_datagrams_and_the_nodes_own_connections_are_confirmed() {
    let base = PlannedRule { loopback: false, ..rule() };
    let out = PlannedRule { direction: Direction::Out, action: Action::Reset, ..base.clone() };
    let theirs = PlannedRule { ports: vec![], peer_ports: port(5432), ..out.clone() };
    let new = PlannedRule { flows: Flows::New, action: Action::Reset, ..base.clone() };
    let udp = PlannedRule { protocol: Protocol::Udp, ..base.clone() };
    let refused = PlannedRule { action: Action::Reject, ..udp.clone() };
    let everything = PlannedRule { protocol: Protocol::Any, ports: vec![], ..base };
    at_once(&[out, theirs, new, udp, refused, everything], |rule| {
        let pair = Pair::new();
        let (_guard, edges) = proven(&pair, false, BackendChoice::Auto, vec![rule.clone()]);
        assert_eq!(verdicts(&edges), [("pg2", EdgeVerdict::Confirmed)], "{rule}: {edges:?}");
    });
}

#[test]
fn a_cut_on_the_wrong_interface_leaks_whatever_its_action() {
    at_once(&[Action::Drop, Action::Reject, Action::Reset], |&action| {
        let pair = Pair::new();
        another_interface(&pair);
        let wrong = PlannedRule { interfaces: vec!["eth7".into()], action, loopback: false, ..rule() };
        // A closed port answers with a RST of its own, and an open port accepts the connection.
        for listens in [false, true] {
            let _server = listens.then(|| pair.serve());
            let (_guard, edges) = proven(&pair, false, BackendChoice::Tc, vec![wrong.clone()]);
            assert_eq!(verdicts(&edges), [("pg2", EdgeVerdict::Leaked)], "{action:?} {edges:?}");
            assert!(edges[0].why.contains("enforced only on eth7"), "{edges:?}");
        }
    });
}

#[test]
fn packets_that_are_lost_elsewhere_do_not_confirm_a_cut() {
    let pair = Pair::new();
    let foreign = "add table inet foreign; add chain inet foreign out { type filter hook output priority 0; }; \
                   add rule inet foreign out tcp dport 5432 drop";
    run("ip", &["netns", "exec", &pair.peer, "nft", foreign]);
    let (_guard, edges) =
        proven(&pair, false, BackendChoice::Auto, vec![PlannedRule { loopback: false, ..rule() }]);
    assert_eq!(verdicts(&edges), [("pg2", EdgeVerdict::Leaked)], "{edges:?}");
    assert!(edges[0].why.contains("packets vanish elsewhere"), "{edges:?}");
}

#[test]
fn a_probe_to_a_host_without_power_proves_nothing() {
    let pair = Pair::new();
    let (guard, edges) =
        proven(&pair, false, BackendChoice::Auto, vec![PlannedRule { loopback: false, ..rule() }]);
    assert_eq!(verdicts(&edges), [("pg2", EdgeVerdict::Confirmed)], "{edges:?}");
    let id = &guard.cut().unwrap().id;
    run("ip", &["-n", &pair.node, "link", "set", "eth0", "down"]);
    let planned = planned(&pair, false, vec![PlannedRule { loopback: false, ..rule() }]).1;
    let probes = probe_edges(&ThisMachine, id, &planned);
    assert_eq!(probes[0].met, ProbeMet::NoWay, "{probes:?}");
    let verdicts = judged(&planned, &probes, &[]);
    assert_eq!(verdicts[0].verdict, EdgeVerdict::NoTraffic, "{verdicts:?}");
}

/// Returns the verdict on a cut's first edge, as `netsplit status` gives it.
fn first_verdict(id: &str) -> Value {
    let status = status_json();
    let cut = status["cuts"].as_array().unwrap().iter().find(|cut| cut["id"] == *id).unwrap();
    cut["edges"][0]["verdict"].clone()
}

#[test]
fn apply_and_status_tell_what_was_proven() {
    let (pair, folder) = (Pair::new(), tempfile::tempdir().unwrap());
    let inventory = folder.path().join("x.toml");
    std::fs::write(&inventory, cluster(&pair, false)).unwrap();
    let known = format!("--cluster {}", inventory.display());
    let apply = |more: &str, code| {
        let output = pair.apply(&format!("--ports 5432 --for 10m {more}"));
        assert_eq!(output.code, Some(code), "{output:?}");
        (output.out.trim().to_owned(), output.err)
    };
    // Without an inventory there is no peer to probe from, and no traffic to be hit.
    let (id, _) = apply("--action drop --prove", 3);
    assert_eq!(first_verdict(&id), "no-traffic");
    // For a drop, a packet of other traffic is as good as a probe.
    assert_eq!(pair.connect(), Met::Silence);
    assert_eq!(first_verdict(&id), "confirmed");
    revert(&id);

    // Without `--prove`, no probes are sent.
    let (id, said) = apply(&format!("--action reset {known}"), 0);
    assert!(!said.contains("CONFIRMED"), "{said}");
    assert_eq!(first_verdict(&id), "no-traffic");
    revert(&id);

    let (id, said) = apply(&format!("--action reset {known} --prove"), 0);
    assert!(said.contains("CONFIRMED pg2 ↔ pg1 (10.99.0.1:5432): a probe met a RST"), "{said}");
    let status = status_table();
    assert!(status.contains("1 CONFIRMED"), "{status}");
    revert(&id);

    // Every answer is late, with and without a server that listens.
    for (listens, delay) in [(true, r#"delay="300ms""#), (false, r#"delay={time="300ms",jitter="50ms"}"#)] {
        let _server = listens.then(|| pair.serve());
        let (id, said) = apply(&format!("--action delay --with {delay} {known} --prove"), 0);
        assert!(
            said.contains("CONFIRMED pg2") && said.contains("an answer as late as the rule says"),
            "{said}"
        );
        revert(&id);
    }

    another_interface(&pair);
    let (id, said) = apply(&format!("--action drop {known} --interfaces eth7 --prove"), 4);
    assert!(said.contains("LEAKED pg2 ↔ pg1") && said.contains("enforced only on eth7"), "{said}");
    let output = status_table();
    assert!(output.contains("1 LEAKED") && output.contains("leave `interfaces` out"), "{output}");
    revert(&id);
    assert_eq!(pair.traces(), Vec::<String>::new());
}

#[test]
fn a_probe_confirms_a_share_and_is_no_leak_of_a_rule_for_forgotten_connections() {
    for (condition, code, said) in [
        ("share = 0.5", 0, "CONFIRMED"),
        ("probability = 0.1", 0, "CONFIRMED"),
        ("only_open = true", 3, "a new one"),
        ("idle = '1s'", 3, "a new one"),
    ] {
        let pair = Pair::new();
        let nodes = [("one", pair.node_target(), "10.99.0.1"), ("two", pair.peer_target(), "10.99.0.2")];
        let policy = format!("rule = [{{ node = 'one', ports = [5432], action = 'drop', {condition} }}]");
        Files::new(&inventory(&nodes), &policy).run("apply", &["--prove"]).assert_ends(code, said);
    }
}

#[test]
fn without_an_inventory_the_node_probes_its_own_connections() {
    let cases = [
        ("--direction out --peers 10.99.0.2 --peer-ports 6379 --action reset", 0, "CONFIRMED 10.99.0.2"),
        ("--direction both --peers 10.99.0.2 --protocol all --action drop --backend nft", 0, "CONFIRMED"),
        ("--peers 10.99.0.2 --action drop", 0, "CONFIRMED"),
        ("--direction both --peers 10.99.0.2 --delay 50ms", 0, "CONFIRMED"),
        // No host has this address, so the probe never leaves.
        ("--direction out --peers 10.99.0.77 --action drop --backend tc", 3, "NO-TRAFFIC"),
        ("--ports 5432 --loopback --action drop", 3, "NO-TRAFFIC everyone"),
    ];
    at_once(cases, |(options, code, said)| {
        Pair::new().apply(&format!("{options} --prove")).assert_ends(code, said);
    });
}

#[test]
fn on_a_host_with_only_lo_the_probe_there_proves_a_cut() {
    let pair = Pair::new();
    pair.exec("ip link del eth0");
    pair.apply("--ports 5432 --loopback --action drop --prove").assert_ends(0, "CONFIRMED lo");
}

#[test]
fn a_cut_with_a_known_way_around_it_is_not_confirmed() {
    const REDIRECT: &str = "table ip nat { chain pre { type nat hook prerouting priority -100; tcp dport 80 redirect to 5432; }; }";
    // The peer also has an address of IPv6.
    let cases = [
        ("peers = ['pg2']", false, 3, "pg2 also has fd99::2"),
        ("peers = ['pg2'], all_addresses = true", false, 0, "CONFIRMED"),
        ("peers = ['pg2'], all_addresses = false", false, 0, "CONFIRMED"),
        ("peers = ['10.99.0.2']", false, 0, "CONFIRMED"),
        ("ports = [5432]", true, 3, "misses the connections that NAT leads from port 80"),
        ("ports = [5432], except = { peers = ['10.99.0.77'] }", true, 3, "that NAT leads from port 80"),
        ("except = { ports = [80] }", true, 0, "CONFIRMED"),
        ("ports = [80, 5432]", true, 0, "CONFIRMED"),
    ];
    at_once(cases, |(keys, has_nat, code, said)| {
        let pair = Pair::new();
        if has_nat {
            load(&pair, REDIRECT);
        }
        let policy = format!("rule = [{{ node = 'pg1', action = 'drop', {keys} }}]");
        let applied = Files::new(&cluster(&pair, false), &policy).run("apply", &["--prove"]);
        applied.assert_ends(code, said);
        assert_eq!(first_verdict(applied.out.trim()) == "confirmed", code == 0, "{keys}");
    });
}

#[test]
fn a_loss_in_both_directions_is_no_leak() {
    at_once(0..4, |_| {
        let pair = Pair::new();
        let policy =
            "topology = [{ kind = 'edge', between = ['pg1', 'pg2'], action = 'drop', probability = 0.2 }]";
        Files::new(&cluster(&pair, false), policy).run("apply", &["--prove"]).assert_ends(0, "CONFIRMED");
    });
}
