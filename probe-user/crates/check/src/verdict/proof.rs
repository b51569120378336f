//! Describes the proof of the cuts for reports.

use std::{cmp::Reverse, collections::BTreeSet, fmt};

use super::{RuleResult, RunResult};
use netsplit_history::Warning;
use netsplit_spec::proof::{Edge, EdgeVerdict};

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
#[derive(Clone, Copy)]
struct Part<'run> {
    rule: &'run RuleResult,
    edge: &'run Edge,
}

impl Part<'_> {
    /// Returns whether both belong to the same cut and the same two hosts, in either direction.
    fn has_same_hosts(self, other: Part<'_>) -> bool {
        let hosts = (&self.edge.node, &self.edge.peer);
        self.rule.cut == other.rule.cut
            && (hosts == (&other.edge.node, &other.edge.peer)
                || hosts == (&other.edge.peer, &other.edge.node))
    }

    /// Returns the reason for the edge's verdict, after the address of its probe if it has one.
    fn why_with_address(self) -> String {
        match self.edge.to {
            Some(address) => format!("{address}: {}", self.edge.why),
            None => self.edge.why.clone(),
        }
    }

    /// Returns the port of the edge, if it met no real traffic. A probe then shows only that a port is closed which the cluster may not use.
    fn unused_port(self, warnings: &[Warning]) -> Option<u16> {
        let port = self.edge.to?.port();
        for warning in warnings {
            if let Warning::UnusedEntries { rule, entries, .. } = warning
                && rule.index == self.edge.rule
                && rule.cut.as_ref().is_none_or(|cut| *cut == self.rule.name)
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
}

/// Returns one line for each pair of hosts that a cut separates.
pub fn lines(result: &RunResult) -> Vec<ProofLine> {
    let mut pairs: Vec<Vec<Part<'_>>> = Vec::new();
    for rule in &result.cuts {
        for edge in &rule.edges {
            let part = Part { rule, edge };
            match pairs.iter_mut().find(|pair| pair[0].has_same_hosts(part)) {
                Some(pair) => pair.push(part),
                None => pairs.push(vec![part]),
            }
        }
    }
    let has_several_cuts = result.cuts.iter().any(|rule| rule.cut != result.cuts[0].cut);
    pairs.iter().map(|parts| line(parts, has_several_cuts, &result.figures.warnings)).collect()
}

/// Sums up the parts of one pair of hosts; there is at least one.
fn line(parts: &[Part<'_>], names_its_cut: bool, warnings: &[Warning]) -> ProofLine {
    let Part { rule, edge } = parts[0];
    let cut = if names_its_cut { format!(" in `{}`", rule.name) } else { String::new() };
    let (proven, why) = what_is_proven(parts, warnings);
    ProofLine {
        proven,
        edge: format!("{} ↔ {}{cut}{}", edge.peer, edge.node, where_probed(parts)),
        rules: distinct(parts.iter().map(|part| part.rule.rule.as_str())),
        why,
    }
}

/// Returns what the parts prove together, and why.
fn what_is_proven(parts: &[Part<'_>], warnings: &[Warning]) -> (Proven, String) {
    if let Some(leaked) = with_verdict(parts, EdgeVerdict::Leaked).next() {
        return (Proven::Leaked, leaked.why_with_address());
    }
    let confirmed = distinct(with_verdict(parts, EdgeVerdict::Confirmed).map(|part| part.edge.why.as_str()));
    // The reason of a rule that was hit says more, so this takes the first part with the most hits.
    let unproven = with_verdict(parts, EdgeVerdict::NoTraffic).min_by_key(|part| Reverse(part.rule.packets));
    match unproven {
        Some(part) if !confirmed.is_empty() => {
            (Proven::Partly, format!("{confirmed}; not proven: {}", part.why_with_address()))
        }
        Some(part) if part.rule.packets > 0 => (Proven::Unproven, part.edge.why.clone()),
        Some(part) => (Proven::NoTraffic, part.edge.why.clone()),
        None => match parts.iter().find_map(|part| part.unused_port(warnings)) {
            Some(port) => (Proven::Partly, format!("{confirmed}; but no real traffic used port {port}")),
            None => (Proven::Confirmed, confirmed),
        },
    }
}

fn with_verdict<'run>(parts: &[Part<'run>], verdict: EdgeVerdict) -> impl Iterator<Item = Part<'run>> {
    parts.iter().copied().filter(move |part| part.edge.verdict == verdict)
}

/// Returns a text such as ` (probed at ports 5432, 8008)`. It is empty if no part has a probe.
fn where_probed(parts: &[Part<'_>]) -> String {
    let probed: BTreeSet<u16> = parts.iter().filter_map(|part| Some(part.edge.to?.port())).collect();
    let listed = probed.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
    match probed.len() {
        0 => String::new(),
        1 => format!(" (probed at port {listed})"),
        _ => format!(" (probed at ports {listed})"),
    }
}

/// Joins texts, and leaves out repetitions.
fn distinct<'t>(texts: impl Iterator<Item = &'t str>) -> String {
    let mut seen = BTreeSet::new();
    texts.filter(|text| seen.insert(*text)).collect::<Vec<_>>().join("; ")
}
