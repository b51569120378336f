//! Proves the cuts from the record, and describes the proof for reports.

use std::{collections::BTreeSet, fmt, slice, time::Duration};

use super::{RuleResult, RunResult, reason::Reason};
use netsplit_model::{
    cut::Backend,
    events::{Applied, EdgeProbe, Event, ProbeMet, Reverted, Unenforced},
    policy::Protocol,
    proof::{Edge, EdgeVerdict, PlannedEdge, ProbeKind, RuleHits, RuleId, edges, edges_enforced},
};
use netsplit_record::{Warning, Zero};

/// How long a cut can be in force before the run records it.
const UNRECORDED: Duration = Duration::from_secs(1);

/// How long the packet of a probe, or the answer to it, can be under way after the probe has ended.
const IN_FLIGHT: Duration = Duration::from_secs(1);

/// The rule of a line in the report.
pub(super) struct RulePart {
    /// Its place in the policy.
    pub(super) rule: usize,
    /// `None` if the line has the whole rule.
    pub(super) part: Option<usize>,
    /// The protocol of the part.
    pub(super) protocol: Protocol,
}

impl RulePart {
    fn can_hit(&self, probe: ProbeKind) -> bool {
        let sent = if probe == ProbeKind::Datagram { Protocol::Udp } else { Protocol::Tcp };
        // A datagram to a closed port is answered by ICMP.
        let is_answer = (sent, self.protocol) == (Protocol::Udp, Protocol::Icmp);
        self.part.is_none() || [sent, Protocol::Any].contains(&self.protocol) || is_answer
    }
}

/// Adds to each record its edges, and how many of its hits may come from probes. `parts` are the rules of the records, and
/// `planned` the edges with the ids of their cuts.
pub(super) fn prove(
    records: &mut [RuleResult],
    parts: &[RulePart],
    planned: &[(&str, &PlannedEdge)],
    ordered: &[&Event],
    zero: Zero,
) {
    let probes = undisturbed_probes(planned, ordered);
    let unenforced: Vec<_> = ordered
        .iter()
        .filter_map(|event| Some((event.node.as_ref()?, event.after::<Unenforced>()?)))
        .collect();
    for (record, part) in records.iter_mut().zip(parts) {
        let id = RuleId { node: record.node.clone(), rule: part.rule };
        let of_cut: Vec<_> = probes.iter().filter(|probe| probe.cut == record.cut).cloned().collect();
        let here = planned.iter().filter(|(cut, edge)| *cut == record.cut && edge.rule_id() == id);
        let here: Vec<_> = here
            .map(|(_, edge)| (*edge).clone())
            .filter(|edge| part.part.is_none() || edge.part == part.part)
            .collect();
        let by = |probe: &EdgeProbe| {
            planned.iter().any(|(cut, edge)| {
                let is_same = edge.probe.as_ref().is_ok_and(|planned| {
                    planned.to == probe.to && planned.by == id && part.can_hit(planned.kind)
                });
                is_same && *cut == probe.cut && edge.rule_id() == probe.rule_id() && edge.peer == probe.peer
            })
        };
        let own: u64 = of_cut.iter().filter(|probe| by(probe)).map(|probe| probe.own_hits).sum();
        // `own` is an upper bound, which can exceed the few packets of a reset connection.
        let was_hit_earlier = record.of_probes == 0 && is_first_hit_real(record, ordered, zero);
        record.of_probes =
            (record.of_probes + own).min(record.packets.saturating_sub(was_hit_earlier.into()));
        let hits = [RuleHits { rule: id, packets: record.packets }];
        let mut shown = of_cut;
        shown.retain(|probe| part.can_hit(ProbeKind::Datagram) || !may_be_passed_datagram(probe, planned));
        record.edges = edges_enforced(&here, &shown, &hits, record.backend == Backend::Nft.to_string());
        for (_, place) in unenforced.iter().filter(|(node, it)| **node == record.node && it.cut == record.cut)
        {
            record.edges.iter_mut().for_each(|edge| place.withdraw_proof(edge));
        }
    }
}

/// Returns whether no probe can have caused the first hit of a rule.
fn is_first_hit_real(record: &RuleResult, ordered: &[&Event], zero: Zero) -> bool {
    let Some(hit_s) = record.first_hit_s else { return false };
    let mut probes = ordered.iter().filter_map(|event| Some((event.boot_ns, event.after::<EdgeProbe>()?)));
    probes.all(|(ended, probe)| {
        // If a rule stops the first packet of a probe, no socket is left to send another. Other probes can cause late hits.
        let was_stopped = probe.own_hits == 1
            && probe.hits >= probe.probes
            && matches!(probe.met, ProbeMet::Silence | ProbeMet::Rejected | ProbeMet::Reset);
        let was_over = probe.cut != record.cut && was_stopped && zero.seconds(ended + IN_FLIGHT) < hit_s;
        hit_s < zero.seconds(probe.began) || was_over
    })
}

/// Returns whether a probe may be a datagram that a rule for only some packets has let through. The record does not say the kind of a probe,
/// and a connection to the same port has an edge of its own.
fn may_be_passed_datagram(probe: &EdgeProbe, planned: &[(&str, &PlannedEdge)]) -> bool {
    let of_cut = planned.iter().filter(|(cut, edge)| {
        *cut == probe.cut && edge.rule_id() == probe.rule_id() && edge.peer == probe.peer
    });
    let mut sent = of_cut.filter_map(|(_, edge)| edge.probe.as_ref().ok());
    probe.met == ProbeMet::Silence
        && probe.hits < probe.probes
        && sent.any(|it| it.to == probe.to && it.kind == ProbeKind::Datagram && it.tries > 1)
}

/// Returns the probes of a record. A probe was planned without the later cuts, so a fault that it met during one of them shows no leak.
fn undisturbed_probes(planned: &[(&str, &PlannedEdge)], ordered: &[&Event]) -> Vec<EdgeProbe> {
    let cuts: Vec<_> = ordered
        .iter()
        .filter_map(|event| {
            let applied = event.after::<Applied>()?;
            let end =
                ordered.iter().rfind(|it| it.after::<Reverted>().is_some_and(|end| end.cut == applied.cut));
            Some((&applied.cut, event.boot_ns, end.map_or(applied.deadline, |end| end.boot_ns)))
        })
        .collect();
    let probes =
        ordered.iter().filter_map(|event| Some((event.boot_ns, event.after::<EdgeProbe>()?.clone())));
    probes
        .map(|(ended, mut probe)| {
            let mut later = cuts.iter().skip_while(|(cut, ..)| **cut != probe.cut);
            let mut of_cut = planned.iter().filter(|(cut, _)| *cut == probe.cut);
            let leaks = |edge| {
                edges(slice::from_ref(edge), slice::from_ref(&probe), &[])[0].verdict == EdgeVerdict::Leaked
            };
            if probe.met != ProbeMet::Passes
                && later.any(|&(cut, from, to)| {
                    *cut != probe.cut && from < ended + UNRECORDED && probe.began < to
                })
                && of_cut.any(|&(_, edge)| leaks(edge))
            {
                probe.met = ProbeMet::Failed("a later cut may have hit it".to_owned());
            }
            probe
        })
        .collect()
}

/// Returns why the cut with this name has failed, if an edge of it leaked.
pub(super) fn leak<'a>(records: &'a [RuleResult], name: &'a str) -> Option<Reason<'a>> {
    let edges = records.iter().filter(|record| record.name == name).flat_map(|record| &record.edges);
    let leaked: Vec<_> = edges.filter(|edge| edge.verdict == EdgeVerdict::Leaked).collect();
    let first = leaked.first()?;
    Some(Reason::Leaked { cut: name, first, more: leaked.len() - 1 })
}

/// Returns the edges of all rules of a run, each with the description of its rule.
pub fn rows(result: &RunResult) -> impl Iterator<Item = (&str, &Edge)> {
    result.cuts.iter().flat_map(|cut| cut.edges.iter().map(|edge| (cut.rule.as_str(), edge)))
}

/// The proof for two hosts that a cut separates, over all its rules, ports and directions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProofLine {
    pub proven: Proven,
    /// The two hosts, and the ports of the probes, such as `pg2 ↔ pg1 (probed at port 5432)`.
    pub edge: String,
    /// The rules in words.
    pub rules: String,
    pub why: String,
}

/// What is proven of an edge.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Proven {
    Confirmed,
    /// Some of its rules or ports are confirmed, and nothing is known of the others.
    Partly,
    /// Its rules were hit, but nothing shows their effect on this edge.
    Unproven,
    /// Its rules were not hit, and no probe proves anything.
    NoTraffic,
    Leaked,
}

impl fmt::Display for Proven {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Confirmed => EdgeVerdict::Confirmed.fmt(f),
            Self::Partly => f.pad("PARTLY"),
            Self::Unproven => f.pad("UNPROVEN"),
            Self::NoTraffic => EdgeVerdict::NoTraffic.fmt(f),
            Self::Leaked => EdgeVerdict::Leaked.fmt(f),
        }
    }
}

/// An edge of one rule and port, with its rule.
type Part<'run> = (&'run RuleResult, &'run Edge);

/// Returns one line for each pair of hosts that a cut separates.
pub fn lines(result: &RunResult) -> Vec<ProofLine> {
    let is_same = |(one_rule, one): Part<'_>, (other_rule, other): Part<'_>| {
        let ends = (&one.node, &one.peer);
        one_rule.cut == other_rule.cut
            && (ends == (&other.node, &other.peer) || ends == (&other.peer, &other.node))
    };
    let mut pairs: Vec<Vec<Part<'_>>> = Vec::new();
    for part in result.cuts.iter().flat_map(|rule| rule.edges.iter().map(move |edge| (rule, edge))) {
        match pairs.iter_mut().find(|pair| is_same(pair[0], part)) {
            Some(pair) => pair.push(part),
            None => pairs.push(vec![part]),
        }
    }
    let has_several_cuts = result.cuts.iter().any(|rule| rule.cut != result.cuts[0].cut);
    pairs.iter().map(|parts| line(parts, has_several_cuts, &result.figures.warnings)).collect()
}

/// Returns the port of an edge, if it met no real traffic. A probe then shows only that a port is closed which the cluster may not use.
fn unused_port((line, edge): Part<'_>, warnings: &[Warning]) -> Option<u16> {
    let port = edge.to?.port();
    for warning in warnings {
        if let Warning::UnusedEntries { rule, entries, .. } = warning
            && rule.index == edge.rule
            && rule.cut.as_ref().is_none_or(|cut| *cut == line.name)
            && entries
                .iter()
                .flat_map(|entry| &entry.ports)
                .any(|range| (range.first..=range.last).contains(&port))
        {
            return Some(port);
        }
    }
    None
}

/// Sums up the parts of one edge; there is at least one.
fn line(parts: &[Part<'_>], names_its_cut: bool, warnings: &[Warning]) -> ProofLine {
    let with = |verdict| parts.iter().filter(move |(_, edge)| edge.verdict == verdict);
    let at =
        |(_, edge): &Part<'_>| edge.to.map_or_else(|| edge.why.clone(), |to| format!("{to}: {}", edge.why));
    let confirmed = distinct(with(EdgeVerdict::Confirmed).map(|(_, edge)| edge.why.as_str()));
    // The reason of a rule that was hit says more.
    let open = with(EdgeVerdict::NoTraffic).rev().max_by_key(|(rule, _)| rule.packets);
    let unused = parts.iter().find_map(|part| unused_port(*part, warnings));
    let (proven, why) = match (with(EdgeVerdict::Leaked).next(), open) {
        (Some(leaked), _) => (Proven::Leaked, at(leaked)),
        (None, None) if let Some(port) = unused => {
            (Proven::Partly, format!("{confirmed}; but no real traffic used port {port}"))
        }
        (None, None) => (Proven::Confirmed, confirmed),
        (None, Some(open)) if !confirmed.is_empty() => {
            (Proven::Partly, format!("{confirmed}; not proven: {}", at(open)))
        }
        (None, Some((rule, edge))) if rule.packets > 0 => (Proven::Unproven, edge.why.clone()),
        (None, Some((_, edge))) => (Proven::NoTraffic, edge.why.clone()),
    };
    let (first_rule, first) = parts[0];
    let probed: BTreeSet<u16> = parts.iter().filter_map(|(_, edge)| Some(edge.to?.port())).collect();
    let listed = probed.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
    let where_probed = match probed.len() {
        0 => String::new(),
        1 => format!(" (probed at port {listed})"),
        _ => format!(" (probed at ports {listed})"),
    };
    let cut = if names_its_cut { format!(" in `{}`", first_rule.name) } else { String::new() };
    let rules = distinct(parts.iter().map(|(rule, _)| rule.rule.as_str()));
    ProofLine { proven, edge: format!("{} ↔ {}{cut}{where_probed}", first.peer, first.node), rules, why }
}

/// Joins texts, and leaves out repetitions.
fn distinct<'t>(texts: impl Iterator<Item = &'t str>) -> String {
    let mut seen = BTreeSet::new();
    texts.filter(|text| seen.insert(*text)).collect::<Vec<_>>().join("; ")
}
