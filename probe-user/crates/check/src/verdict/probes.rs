//! Proves the cuts from the probes of a record.

use std::{slice, time::Duration};

use super::{
    RuleResult,
    rules::{RuleLine, RulePart},
};
use netsplit_base::clock::BootInstant;
use netsplit_history::Zero;
use netsplit_protocol::{
    cut::Backend,
    events::{Applied, DoubtedCut, Event, Reverted, Unenforced},
};
use netsplit_spec::{
    policy::Protocol,
    proof::{
        Edge, EdgeProbe, EdgeVerdict, PlannedEdge, ProbeKind, ProbeMet, RuleHits, edges, edges_enforced,
    },
};

/// How long a cut can be in force before the run records it.
const UNRECORDED: Duration = Duration::from_secs(1);

/// How long the packet of a probe, or the answer to it, can be under way after the probe has ended.
const IN_FLIGHT: Duration = Duration::from_secs(1);

/// A planned edge, with the id of its cut.
#[derive(Clone, Copy)]
pub(super) struct CutEdge<'r> {
    pub(super) cut: &'r str,
    pub(super) edge: &'r PlannedEdge,
}

/// Adds to each line its edges, and how many of its hits may come from probes.
pub(super) fn prove(lines: &mut [RuleLine], planned: &[CutEdge<'_>], ordered: &[&Event], zero: Zero) {
    let all_probes = undisturbed_probes(planned, ordered);
    let unenforced: Vec<_> = ordered
        .iter()
        .filter_map(|event| Some((event.node.as_ref()?, event.after::<Unenforced>()?)))
        .collect();
    let doubted: Vec<_> = ordered.iter().filter_map(|event| event.after::<DoubtedCut>()).collect();
    for line in lines {
        let probes: Vec<_> =
            all_probes.iter().filter(|probe| probe.cut == line.result.cut).cloned().collect();
        line.result.of_probes = hits_of_probes(line, &probes, planned, ordered, zero);
        line.result.edges = judge_edges(line, probes, planned);
        // A probe confirms nothing if the cut was not in force on every interface of the node.
        for (node, interface) in &unenforced {
            if **node == line.result.node && interface.cut == line.result.cut {
                for edge in &mut line.result.edges {
                    interface.withdraw_proof(edge);
                }
            }
        }
        for DoubtedCut { doubt, .. } in doubted.iter().filter(|doubted| doubted.cut == line.result.cut) {
            for edge in &mut line.result.edges {
                doubt.withdraw_proof(edge);
            }
        }
    }
}

/// Returns the highest number of a line's hits that can come from netsplit itself. `probes` are those of the line's cut.
fn hits_of_probes(
    line: &RuleLine,
    probes: &[EdgeProbe],
    planned: &[CutEdge<'_>],
    ordered: &[&Event],
    zero: Zero,
) -> u64 {
    let rule = &line.result;
    let stopped = stopped_by(line, planned);
    let hitting = probes.iter().filter(|probe| may_have_hit(line, probe, &stopped));
    let upper_bound = rule.of_probes + hitting.map(|probe| probe.own_hits).sum::<u64>();
    // The upper bound can exceed the few packets of a reset connection. So a hit that no probe can have caused stays a real one.
    let has_real_hit = rule.of_probes == 0 && is_first_hit_real(rule, ordered, zero);
    upper_bound.min(rule.packets.saturating_sub(u64::from(has_real_hit)))
}

/// Returns the edges whose probes this line's rule was to stop.
fn stopped_by<'p>(line: &RuleLine, planned: &[CutEdge<'p>]) -> Vec<CutEdge<'p>> {
    let rule = line.rule_id();
    let is_stopped = |planned: &&CutEdge<'p>| planned.edge.probe.as_ref().is_ok_and(|plan| plan.by == rule);
    planned.iter().filter(is_stopped).copied().collect()
}

/// Returns whether a probe was made on one of these edges, and the line's part of the rule can hit it.
fn may_have_hit(line: &RuleLine, probe: &EdgeProbe, stopped: &[CutEdge<'_>]) -> bool {
    let mut plans = probed_edges(probe, stopped).filter_map(|edge| edge.probe.as_ref().ok());
    plans.any(|plan| plan.to == probe.to && can_hit(&line.origin, plan.kind))
}

/// Returns the edges that have the probe's cut, rule and peer.
fn probed_edges<'p>(probe: &EdgeProbe, planned: &[CutEdge<'p>]) -> impl Iterator<Item = &'p PlannedEdge> {
    let of_cut = planned.iter().filter(|planned| planned.cut == probe.cut).map(|planned| planned.edge);
    of_cut.filter(|edge| edge.rule == probe.rule && edge.node == probe.node && edge.peer == probe.peer)
}

/// Returns whether the protocol of a rule's part fits this kind of probe.
fn can_hit(rule: &RulePart, probe: ProbeKind) -> bool {
    let sent = if probe == ProbeKind::Datagram { Protocol::Udp } else { Protocol::Tcp };
    // A datagram to a closed port is answered by ICMP.
    let is_answer = sent == Protocol::Udp && rule.protocol == Protocol::Icmp;
    rule.part.is_none() || [sent, Protocol::Any].contains(&rule.protocol) || is_answer
}

/// Returns whether no probe can have caused the first hit of a rule.
fn is_first_hit_real(rule: &RuleResult, ordered: &[&Event], zero: Zero) -> bool {
    let Some(hit_s) = rule.first_hit_s else { return false };
    let mut probes = ordered.iter().filter_map(|event| Some((event.boot_ns, event.after::<EdgeProbe>()?)));
    probes.all(|(ended, probe)| {
        // If a rule stops the first packet of a probe, no socket is left to send another. Other probes can cause late hits.
        let was_stopped = probe.own_hits == 1
            && probe.hits >= probe.probes
            && matches!(probe.met, ProbeMet::Silence | ProbeMet::Rejected | ProbeMet::Reset);
        let was_over = probe.cut != rule.cut && was_stopped && zero.seconds(ended + IN_FLIGHT) < hit_s;
        hit_s < zero.seconds(probe.began) || was_over
    })
}

/// Returns the edges of a line with their verdicts. `probes` are those of the line's cut.
fn judge_edges(line: &RuleLine, mut probes: Vec<EdgeProbe>, planned: &[CutEdge<'_>]) -> Vec<Edge> {
    let rule = line.rule_id();
    let mut edges_of_line = Vec::new();
    for &CutEdge { cut, edge } in planned {
        let is_of_part = line.origin.part.is_none() || edge.part == line.origin.part;
        if cut == line.result.cut && edge.rule_id() == rule && is_of_part {
            edges_of_line.push(edge.clone());
        }
    }
    if !can_hit(&line.origin, ProbeKind::Datagram) {
        probes.retain(|probe| !may_be_passed_datagram(probe, planned));
    }
    let hits = [RuleHits { rule, packets: line.result.packets }];
    let is_by_nft = line.result.backend == Backend::Nft.to_string();
    edges_enforced(&edges_of_line, &probes, &hits, is_by_nft)
}

/// Returns whether a probe may be a datagram that a rule for only some packets has let through. The record does not say the kind of a probe,
/// and a connection to the same port has an edge of its own.
fn may_be_passed_datagram(probe: &EdgeProbe, planned: &[CutEdge<'_>]) -> bool {
    let mut plans = probed_edges(probe, planned).filter_map(|edge| edge.probe.as_ref().ok());
    probe.met == ProbeMet::Silence
        && probe.hits < probe.probes
        && plans.any(|plan| plan.to == probe.to && plan.kind == ProbeKind::Datagram && plan.tries > 1)
}

/// Returns the probes of a record. A probe was planned without the later cuts, so a fault that it met during one of them shows no leak.
/// Such a probe counts as failed.
fn undisturbed_probes(planned: &[CutEdge<'_>], ordered: &[&Event]) -> Vec<EdgeProbe> {
    let cuts = cut_spans(ordered);
    let mut probes = Vec::new();
    for event in ordered {
        let Some(probe) = event.after::<EdgeProbe>() else { continue };
        let mut probe = probe.clone();
        if probe.met != ProbeMet::Passes
            && ran_during_later_cut(&probe, event.boot_ns, &cuts)
            && shows_leak(&probe, planned)
        {
            probe.met = ProbeMet::Failed("a later cut may have hit it".to_owned());
        }
        probes.push(probe);
    }
    probes
}

/// The time in which a cut was in force.
struct CutSpan<'r> {
    cut: &'r str,
    from: BootInstant,
    to: BootInstant,
}

/// Returns a span for each cut on each node, in order. A span ends with the cut's last revert on any node, or else at its deadline.
fn cut_spans<'r>(ordered: &[&'r Event]) -> Vec<CutSpan<'r>> {
    let mut spans = Vec::new();
    for event in ordered {
        let Some(applied) = event.after::<Applied>() else { continue };
        let last_revert = ordered
            .iter()
            .rfind(|event| event.after::<Reverted>().is_some_and(|reverted| reverted.cut == applied.cut));
        let to = last_revert.map_or(applied.deadline, |event| event.boot_ns);
        spans.push(CutSpan { cut: &applied.cut, from: event.boot_ns, to });
    }
    spans
}

/// Returns whether a cut that began after the probe's own cut was in force while the probe ran.
fn ran_during_later_cut(probe: &EdgeProbe, ended: BootInstant, cuts: &[CutSpan<'_>]) -> bool {
    let mut later = cuts.iter().skip_while(|span| span.cut != probe.cut).filter(|span| span.cut != probe.cut);
    later.any(|span| span.from < ended + UNRECORDED && probe.began < span.to)
}

/// Returns whether this probe alone would make an edge of its cut count as leaked.
fn shows_leak(probe: &EdgeProbe, planned: &[CutEdge<'_>]) -> bool {
    let mut of_cut = planned.iter().filter(|planned| planned.cut == probe.cut);
    of_cut.any(|planned| {
        let judged = edges(slice::from_ref(planned.edge), slice::from_ref(probe), &[]);
        judged[0].verdict == EdgeVerdict::Leaked
    })
}
