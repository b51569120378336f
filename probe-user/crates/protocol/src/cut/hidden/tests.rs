//! Tests which cuts hide which.

use super::*;
use crate::cut::HookKind;
use netsplit_spec::{
    cluster::Target,
    policy::{Roles, Targets, parse, resolve},
};

/// Returns the cut with the id `00000N` on a host with `lo` and `eth0`. `rules` has the keys of each rule, with `|` between the rules.
fn cut(number: usize, backend: Backend, rules: &str) -> CutStatus {
    let tables: Vec<_> = rules.split('|').map(|keys| format!("{{ node = 'local', {keys} }}")).collect();
    let policy = parse("cut.toml", &format!("rule = [{}]", tables.join(", "))).expect(rules);
    let plan = resolve(&policy, &Targets { cluster: None, local: Target::Local }, &Roles::default()).unwrap();
    let kinds = match backend {
        Backend::Nft => [HookKind::NftIngress, HookKind::NftEgress],
        _ => [HookKind::TcIngress, HookKind::TcEgress],
    };
    let mut hooks = Vec::new();
    for interface in ["lo", "eth0"] {
        for hook in kinds {
            hooks.push(HookStatus { interface: interface.into(), hook, mode: "tcx".into(), detached: false });
        }
    }
    let sample = CutStatus::sample();
    let status = |rule: &PlannedRule| RuleStatus {
        rule: rule.clone(),
        backend,
        packets: 0,
        ..sample.rules[0].clone()
    };
    let rules = plan.nodes[0].rules.iter().map(status).collect();
    CutStatus { id: format!("{number:06}").parse().unwrap(), hooks, rules, ..sample }
}

/// Returns the numbers of the cuts that hide each cut, such as `1+2`.
fn hiding(places: &mut [CutPlace]) -> Vec<String> {
    mark_hidden(places);
    let numbers = |cut: &CutStatus| {
        let ids: Vec<_> = hiding_all(&cut.rules).iter().map(|id| id.to_string().replace('0', "")).collect();
        ids.join("+")
    };
    places.iter().flat_map(|place| &place.cuts).map(numbers).collect()
}

fn hiding_last(earlier: &[&str], last: &str) -> String {
    let all = earlier.iter().chain([&last]);
    let cuts = (1..).zip(all).map(|(number, rules)| cut(number, Backend::Tc, rules)).collect();
    hiding(&mut [CutPlace::with(cuts)]).pop().unwrap()
}

const DROP: &str = "ports = [5432], action = 'drop'";
const REJECT: &str = "ports = [5432], action = 'reject'";

#[test]
fn a_cut_is_hidden_only_if_earlier_ones_stop_all_its_packets() {
    for (earlier, last, expected) in [
        (&[DROP][..], REJECT, "1"),
        (&[DROP], DROP, "1"),
        (&[DROP, REJECT], "ports = [5432], action = 'delay', delay = '1s'", "1"),
        (&["protocol = 'any', direction = 'both', action = 'drop'"], REJECT, "1"),
        (&[DROP], "ports = [5432], action = 'drop', probability = 0.5", "1"),
        // Together.
        (
            &[DROP, "ports = [22], action = 'drop'", "ports = [8008], action = 'reset'"],
            "ports = [5432, 8008], action = 'reject'",
            "1+3",
        ),
        (&["flows = 'new', action = 'drop'", "flows = 'established', action = 'reset'"], REJECT, "1+2"),
        (
            &[DROP, "ports = [5432], direction = 'out', action = 'drop'"],
            "ports = [5432], direction = 'both', action = 'reset'",
            "1+2",
        ),
        (
            &["peers = ['10.0.0.0/25'], action = 'drop'", "peers = ['10.0.0.128/25'], action = 'drop'"],
            "peers = ['10.0.0.0/24'], action = 'reset'",
            "1+2",
        ),
        // The host has no other interface.
        (&["interfaces = ['eth0'], action = 'drop'"], REJECT, "1"),
        (&["longer_than = 1000, action = 'drop'"], "longer_than = 1400, action = 'reset'", "1"),
        // A packet on `lo` leaves before it arrives.
        (
            &[DROP, "peer_ports = [5432], direction = 'out', loopback = true, action = 'drop'"],
            "ports = [5432], loopback = true, action = 'reset'",
            "2+1",
        ),
        // Some packets remain.
        (&[DROP], "ports = [5432, 8008], action = 'reject'", ""),
        (&[DROP], "ports = [5432], loopback = true, action = 'reject'", ""),
        (&[DROP], "ports = [5432], protocol = 'any', action = 'reject'", ""),
        (&[DROP], "ports = [5432], direction = 'both', action = 'reject'", ""),
        (&["except = { peers = ['10.0.0.2'] }, action = 'drop'"], REJECT, ""),
        (&["except = { interfaces = ['eth0'] }, action = 'drop'"], REJECT, ""),
        (
            &["protocol = 'any', direction = 'both', action = 'drop'"],
            "pull_cable = true, action = 'drop'",
            "",
        ),
        // An extra condition, or an action that lets packets go on.
        (&["probability = 0.99, action = 'drop'"], REJECT, ""),
        (&["longer_than = 1400, action = 'drop'"], REJECT, ""),
        (&["only_open = true, action = 'drop'"], REJECT, ""),
        (&["action = 'delay', delay = '1s'"], REJECT, ""),
        (&["ports = [5432], action = 'duplicate' | action = 'drop'"], REJECT, ""),
        (&["ports = [5432], probability = 0.5, action = 'reset' | action = 'drop'"], REJECT, "1"),
    ] {
        assert_eq!(hiding_last(earlier, last), expected, "{earlier:?}, then {last}");
    }
}

#[test]
fn ebpf_decides_arrivals_first_and_nft_departures() {
    use Backend::{Nft, Tc};
    for (direction, backends, expected) in [
        ("in", [Nft, Nft], ["", "1"]),
        ("in", [Tc, Nft], ["", "1"]),
        ("in", [Nft, Tc], ["2", ""]),
        ("out", [Tc, Nft], ["2", ""]),
        ("out", [Nft, Tc], ["", "1"]),
        ("both", [Nft, Tc], ["", ""]),
    ] {
        let rule = format!("{DROP}, direction = '{direction}'");
        let cuts = vec![cut(1, backends[0], &rule), cut(2, backends[1], &rule)];
        assert_eq!(hiding(&mut [CutPlace::with(cuts)]), expected, "{direction} {backends:?}");
    }
}

#[test]
fn a_cut_that_has_ended_or_is_broken_hides_nothing() {
    let expired = CutStatus { expired: true, ..cut(1, Backend::Tc, DROP) };
    let mut detached = cut(1, Backend::Tc, DROP);
    for hook in &mut detached.hooks {
        hook.add_lapse(Lapse::Detached);
    }
    for first in [expired, detached] {
        assert_eq!(hiding(&mut [CutPlace::with(vec![first, cut(2, Backend::Tc, REJECT)])]), ["", ""]);
    }
}

#[test]
fn a_rule_that_spares_forwarded_packets_hides_a_plain_one_only_on_a_host_that_forwards_none() {
    for (may_forward, expected) in [(false, "1"), (true, "")] {
        let cuts =
            vec![cut(1, Backend::Tc, &format!("{DROP}, forwarded = false")), cut(2, Backend::Tc, REJECT)];
        assert_eq!(hiding(&mut [CutPlace { may_forward, ..CutPlace::with(cuts) }])[1], expected);
    }
}

#[test]
fn a_cut_on_the_sender_hides_one_on_the_receiver() {
    let place = |cut, addresses: &[&str], is_of_cluster| CutPlace {
        addresses: addresses.iter().map(|address| address.parse().unwrap()).collect(),
        is_of_cluster,
        ..CutPlace::with(vec![cut])
    };
    for (keys, receiver, is_of_cluster, expected) in [
        ("peer_ports = [5432]", &["10.0.0.2/32", "fd00::2/128"][..], true, "1"),
        ("ports = [5432]", &["10.0.0.2/32"], true, ""),
        ("interfaces = ['eth0']", &["10.0.0.2/32"], true, ""),
        // The receiver has a second address.
        ("peer_ports = [5432]", &["10.0.0.2/32", "10.0.0.3/32"], true, ""),
        // It can be another lab with the same addresses.
        ("peer_ports = [5432]", &["10.0.0.2/32"], false, ""),
    ] {
        let leaving =
            cut(1, Backend::Tc, &format!("direction = 'out', peers = ['10.0.0.2'], action = 'drop', {keys}"));
        let arriving = cut(2, Backend::Tc, &format!("{REJECT}, peers = ['10.0.0.1']"));
        let mut places = [place(leaving, &["10.0.0.1/32"], true), place(arriving, receiver, is_of_cluster)];
        assert_eq!(hiding(&mut places), ["", expected], "{keys} {receiver:?}");
    }
}

#[test]
fn a_cut_that_stops_some_packets_first_overrides_only_with_another_action() {
    for (first, second, is_overridden) in [
        (DROP, "ports = ['5431-5432'], action = 'reject'", true),
        (DROP, "action = 'delay', delay = '50ms'", true),
        (DROP, "ports = ['5431-5432'], action = 'drop'", false),
        (DROP, "ports = [5431], action = 'reject'", false),
        ("probability = 0.1, action = 'drop'", "action = 'delay', delay = '50ms'", false),
    ] {
        let places = [CutPlace::with(vec![cut(1, Backend::Tc, first), cut(2, Backend::Tc, second)])];
        let overriding = overriding_cuts(&places, &places[0].cuts[1].id);
        assert_eq!(overriding.contains(&places[0].cuts[0].id), is_overridden, "{first}, then {second}");
    }
}
