//! Every verdict, with its reason.

use super::*;
use crate::{
    cluster::Target,
    policy::Action,
    proof::{PlannedProbe, ProbeKind, RuleId},
};
use netsplit_base::clock::BootInstant;

fn by() -> RuleId {
    RuleId { node: "pg1".to_owned(), rule: 0 }
}

/// Returns an edge whose probe must meet this.
fn edge(expect: ProbeMet) -> PlannedEdge {
    let to = "10.0.0.1:5432".parse().unwrap();
    let planned = PlannedProbe {
        from: Target::Local,
        to,
        server: None,
        from_port: None,
        kind: ProbeKind::Connect,
        expect,
        by: by(),
        tries: 1,
        own_hits: 1,
    };
    PlannedEdge {
        lacks_neighbours: false,
        may_be_filtered: false,
        way_around: None,
        probe_source: None,
        node: "pg1".to_owned(),
        rule: 0,
        part: None,
        action: Action::Drop,
        interfaces: Vec::new(),
        peer: "pg2".to_owned(),
        probe: Ok(planned),
    }
}

fn probe(met: ProbeMet, hits: u64, probes: u64) -> EdgeProbe {
    EdgeProbe {
        cut: "c0ffee".to_owned(),
        node: "pg1".to_owned(),
        rule: 0,
        peer: "pg2".to_owned(),
        to: "10.0.0.1:5432".parse().unwrap(),
        began: BootInstant::default(),
        met,
        hits,
        probes,
        own_hits: 1,
    }
}

fn one(planned: &PlannedEdge, probes: &[EdgeProbe], packets: u64) -> (EdgeVerdict, String) {
    let counters = [RuleHits { rule: by(), packets }];
    let mut edges = edges(std::slice::from_ref(planned), probes, &counters);
    assert_eq!(edges.len(), 1);
    let edge = edges.remove(0);
    (edge.verdict, edge.why)
}

const LATE: ProbeMet = ProbeMet::Late { least_ns: 100_000_000 };

#[test]
fn the_result_of_a_probe_decides_the_verdict() {
    use EdgeVerdict::{Confirmed, Leaked, NoTraffic};
    use ProbeMet::{Failed, NoWay, NobodyListens, Passes, Rejected, Reset, Silence};
    for (expect, met, hits, verdict, words) in [
        (Silence, Silence, 1, Confirmed, "met silence, and was hit"),
        (Reset, Reset, 4, Confirmed, "met a RST"),
        (Rejected, Rejected, 1, Confirmed, "met an ICMP rejection"),
        (LATE, LATE, 1, Confirmed, "an answer as late as the rule says, and was hit"),
        (LATE, LATE, 0, Leaked, "something else is slow"),
        (LATE, Passes, 1, Leaked, "without delay; the rule was hit 1 times"),
        (LATE, Silence, 1, Leaked, "silence instead of an answer as late"),
        // The same fault, but not caused by the rule.
        (Silence, Silence, 0, Leaked, "packets vanish elsewhere"),
        (Reset, Reset, 0, Leaked, "something else answers"),
        // Another fault.
        (Silence, Passes, 0, Leaked, "got through; the rule was not hit"),
        (Silence, Passes, 3, Leaked, "got through; the rule was hit 3 times"),
        (Silence, Reset, 0, Leaked, "a RST instead of silence"),
        (Rejected, Reset, 1, Leaked, "a RST instead of an ICMP rejection"),
        (Reset, Silence, 1, Leaked, "silence instead of a RST"),
        // Results that prove nothing.
        (Silence, NoWay, 0, NoTraffic, "the network has no route there"),
        (Reset, NobodyListens, 0, NoTraffic, "no server listens"),
        (Silence, Failed("no sockets".to_owned()), 0, NoTraffic, "no sockets"),
    ] {
        let (met_verdict, why) = one(&edge(expect.clone()), &[probe(met.clone(), hits, 1)], hits);
        assert_eq!(met_verdict, verdict, "{expect:?} {met:?}: {why}");
        assert!(why.contains(words), "{why}");
    }
}

#[test]
fn a_probe_that_passes_a_random_rule_proves_nothing() {
    let mut chance = edge(ProbeMet::Silence);
    chance.probe.as_mut().unwrap().tries = 8;
    for (met, hits, verdict) in [
        (ProbeMet::Silence, 1, EdgeVerdict::Confirmed),
        (ProbeMet::Silence, 0, EdgeVerdict::Leaked),
        (ProbeMet::Passes, 0, EdgeVerdict::NoTraffic),
        (ProbeMet::Reset, 0, EdgeVerdict::NoTraffic),
    ] {
        assert_eq!(one(&chance, &[probe(met.clone(), hits, 1)], hits).0, verdict, "{met:?}");
    }
}

#[test]
fn probes_of_a_rule_must_all_have_hit_it() {
    let silence = |hits| one(&edge(ProbeMet::Silence), &[probe(ProbeMet::Silence, hits, 3)], hits).0;
    assert_eq!([silence(2), silence(3)], [EdgeVerdict::Leaked, EdgeVerdict::Confirmed]);
}

#[test]
fn a_wrong_interface_and_a_rule_behind_another_are_reported_with_a_fix() {
    let named = PlannedEdge { interfaces: vec!["eth1".to_owned()], ..edge(ProbeMet::Silence) };
    let (_, why) = one(&named, &[probe(ProbeMet::Passes, 0, 1)], 0);
    assert!(why.contains("enforced only on eth1") && why.contains("leave `interfaces` out"), "{why}");
    let (_, why) = one(&edge(ProbeMet::Silence), &[probe(ProbeMet::Passes, 0, 1)], 0);
    assert!(why.contains("`all_addresses = true`") && !why.contains("--backend"), "{why}");
    let by_nft = edges_enforced(&[edge(ProbeMet::Silence)], &[probe(ProbeMet::Passes, 0, 1)], &[], true);
    assert!(by_nft[0].why.contains("ESTABLISHED") && by_nft[0].why.contains("--backend xdp"), "{by_nft:?}");
}

#[test]
fn an_edge_without_probes_is_known_by_its_counter_or_not_at_all() {
    use EdgeVerdict::{Confirmed, NoTraffic};
    let alone = PlannedEdge { probe: Err("no inventory".to_owned()), ..edge(ProbeMet::Silence) };
    let answers = PlannedEdge { action: Action::Reset, ..alone.clone() };
    for (edge, packets, verdict, words) in [
        (&alone, 0, NoTraffic, "nothing was hit, and no probe can be made: no inventory"),
        (&alone, 7, Confirmed, "the rule hit 7 packets"),
        (&answers, 7, NoTraffic, "its effect on the sender is unknown"),
    ] {
        let (met, why) = one(edge, &[], packets);
        assert_eq!(met, verdict, "{why}");
        assert!(why.contains(words), "{why}");
    }
    // One counter cannot show which of two edges was hit.
    let other = PlannedEdge { peer: "pg3".to_owned(), ..alone.clone() };
    let both = edges(&[alone, other], &[], &[RuleHits { rule: by(), packets: 7 }]);
    assert!(
        both.iter().all(|edge| edge.verdict == NoTraffic && edge.why.contains("cuts several pairs of hosts")),
        "{both:?}"
    );
}

#[test]
fn one_leak_decides_before_all_confirmations() {
    use EdgeVerdict::{Confirmed, Leaked};
    let (good, bad) = (probe(ProbeMet::Silence, 1, 1), probe(ProbeMet::Passes, 0, 1));
    let (nothing, elsewhere) =
        (probe(ProbeMet::NoWay, 0, 1), EdgeProbe { peer: "pg3".to_owned(), ..bad.clone() });
    for (probes, verdict) in [
        (vec![good.clone(), bad.clone(), good.clone()], Leaked),
        (vec![nothing.clone(), good.clone(), nothing], Confirmed),
        (vec![good, elsewhere], Confirmed),
    ] {
        assert_eq!(one(&edge(ProbeMet::Silence), &probes, 1).0, verdict, "{probes:?}");
    }
}

#[test]
fn a_rejection_that_the_kernel_holds_back_is_no_leak() {
    use EdgeVerdict::{Confirmed, Leaked, NoTraffic};
    use ProbeMet::{Passes, Rejected, Silence};
    for (probes, by_nft, verdict) in [
        (vec![probe(Silence, 1, 1)], true, NoTraffic),
        (vec![probe(Rejected, 1, 1), probe(Silence, 1, 1)], true, Confirmed),
        (vec![probe(Silence, 1, 1)], false, Leaked),
        (vec![probe(Silence, 0, 1)], true, Leaked),
        (vec![probe(Passes, 1, 1)], true, Leaked),
    ] {
        assert_eq!(edges_enforced(&[edge(Rejected)], &probes, &[], by_nft)[0].verdict, verdict, "{probes:?}");
    }
}

#[test]
fn a_silent_datagram_is_no_leak_of_a_rule_that_flaps() {
    let verdict = |kind, tries| {
        let mut planned = edge(ProbeMet::Silence);
        planned.probe = planned.probe.map(|probe| PlannedProbe { kind, tries, ..probe });
        one(&planned, &[probe(ProbeMet::Silence, 0, 1)], 0).0
    };
    assert_eq!(verdict(ProbeKind::Datagram, 8), EdgeVerdict::NoTraffic);
    assert_eq!(verdict(ProbeKind::Datagram, 1), EdgeVerdict::Leaked);
    assert_eq!(verdict(ProbeKind::Connect, 8), EdgeVerdict::Leaked);
}

#[test]
fn a_probe_that_a_firewall_may_have_stopped_shows_no_leak() {
    use EdgeVerdict::{Confirmed, Leaked, NoTraffic};
    use ProbeMet::{Passes, Rejected, Reset, Silence};
    let outside = PlannedEdge { may_be_filtered: true, ..edge(Silence) };
    for (met, hits, packets, verdict) in [
        (Silence, 1, 1, Confirmed),
        (Silence, 0, 0, NoTraffic),
        (Rejected, 0, 0, NoTraffic),
        // Other traffic still proves a drop.
        (Silence, 0, 7, Confirmed),
        (Passes, 0, 7, Leaked),
        (Reset, 0, 0, Leaked),
    ] {
        assert_eq!(one(&outside, &[probe(met.clone(), hits, 1)], packets).0, verdict, "{met:?} {hits}");
    }
}

#[test]
fn nothing_confirms_an_edge_with_a_way_around_it() {
    let mut open = edge(ProbeMet::Silence);
    crate::proof::DoubtKind::OpenAddresses.saying("pg2 also has fd00::2").note_in([&mut open]);
    for probes in [vec![probe(ProbeMet::Silence, 1, 1)], Vec::new()] {
        let (verdict, why) = one(&open, &probes, 1);
        assert_eq!(verdict, EdgeVerdict::NoTraffic, "{why}");
        assert!(why.ends_with(", but pg2 also has fd00::2"), "{why}");
    }
    assert_eq!(one(&open, &[probe(ProbeMet::Passes, 0, 1)], 0).0, EdgeVerdict::Leaked);
}
