//! Decides what probes and counters prove about an edge.

use super::{Edge, EdgeProbe, EdgeVerdict, PlannedEdge, ProbeKind, ProbeMet, RuleHits};
use crate::document::counted;

/// Returns the verdict on each edge.
///
/// If one probe leaked, the edge has leaked. Otherwise the best verdict counts, with the reason of the last such probe.
pub fn edges(planned: &[PlannedEdge], probes: &[EdgeProbe], counters: &[RuleHits]) -> Vec<Edge> {
    edges_enforced(planned, probes, counters, false)
}

/// Does the same, and knows whether nft enforces the rules. The kernel limits the rate of its ICMP errors.
pub fn edges_enforced(
    planned: &[PlannedEdge],
    probes: &[EdgeProbe],
    counters: &[RuleHits],
    by_nft: bool,
) -> Vec<Edge> {
    let mut edges = Vec::with_capacity(planned.len());
    for edge in planned {
        let (verdict, why) = match verdict_of_probes(edge, planned, probes, by_nft) {
            // If a probe has not reached the rule, other traffic can still prove it.
            Some((EdgeVerdict::NoTraffic, why)) if edge.may_be_filtered => {
                match verdict_of_counters(edge, planned, counters, &why) {
                    confirmed @ (EdgeVerdict::Confirmed, _) => confirmed,
                    _ => (EdgeVerdict::NoTraffic, why),
                }
            }
            Some(judged) => judged,
            None => verdict_of_counters(edge, planned, counters, &why_not_probed(edge)),
        };
        let mut judged = Edge {
            node: edge.node.clone(),
            rule: edge.rule,
            peer: edge.peer.clone(),
            to: edge.probe.as_ref().ok().map(|planned| planned.to),
            verdict,
            why,
        };
        if let Some(way_around) = &edge.way_around {
            way_around.withdraw_proof(&mut judged);
        }
        edges.push(judged);
    }
    edges
}

/// Returns the verdict of the last probe that leaked, or else of the last probe with the best verdict. Returns `None` if the
/// edge was not probed.
fn verdict_of_probes(
    edge: &PlannedEdge,
    planned: &[PlannedEdge],
    probes: &[EdgeProbe],
    by_nft: bool,
) -> Option<(EdgeVerdict, String)> {
    let mut latest_first = Vec::new();
    for probe in probes.iter().rev().filter(|probe| probe.is_on(edge)) {
        let (verdict, why) = passed_datagram(probe, planned).unwrap_or_else(|| judge(edge, probe, by_nft));
        if verdict == EdgeVerdict::Leaked {
            return Some((verdict, why));
        }
        latest_first.push((verdict, why));
    }
    latest_first.into_iter().min_by_key(|(verdict, _)| *verdict)
}

impl EdgeProbe {
    /// Returns whether it was made on this edge.
    pub fn is_on(&self, edge: &PlannedEdge) -> bool {
        let to = edge.probe.as_ref().ok().map(|planned| planned.to);
        (&self.node, self.rule, &self.peer, Some(self.to)) == (&edge.node, edge.rule, &edge.peer, to)
    }
}

/// A datagram gets no answer even if it passes. So its silence shows nothing about a rule that hits only some packets.
fn passed_datagram(probe: &EdgeProbe, planned: &[PlannedEdge]) -> Option<(EdgeVerdict, String)> {
    let mut sent =
        planned.iter().filter(|edge| probe.is_on(edge)).filter_map(|edge| edge.probe.as_ref().ok());
    let may_pass = sent.any(|it| it.kind == ProbeKind::Datagram && it.tries > 1);
    let why = "the rule did not hit a datagram: it matches only some packets, at random or at certain times";
    (may_pass && probe.met == ProbeMet::Silence && probe.hits < probe.probes)
        .then(|| (EdgeVerdict::NoTraffic, why.to_owned()))
}

fn why_not_probed(edge: &PlannedEdge) -> String {
    match &edge.probe {
        Err(why) => format!("no probe can be made: {why}"),
        Ok(_) => "no probe was made".to_owned(),
    }
}

/// Returns the verdict on an edge of which no probe proves anything. `why_not` is the reason for that.
fn verdict_of_counters(
    edge: &PlannedEdge,
    planned: &[PlannedEdge],
    counters: &[RuleHits],
    why_not: &str,
) -> (EdgeVerdict, String) {
    let rule = edge.rule_id();
    let packets: u64 = counters.iter().filter(|hits| hits.rule == rule).map(|hits| hits.packets).sum();
    // A counter belongs to a rule, so it says something about an edge only if the rule has no other.
    let alone =
        planned.iter().filter(|other| other.rule == edge.rule && other.node == edge.node).count() == 1;
    let hit = format!("the rule hit {}", counted(packets, "packet"));
    match packets {
        0 => (EdgeVerdict::NoTraffic, format!("nothing was hit, and {why_not}")),
        // A hit proves that the packet was dropped or went on. It does not prove that the sender got an answer.
        _ if alone && !edge.action.answers() => (EdgeVerdict::Confirmed, format!("{hit}; {why_not}")),
        _ if alone => {
            (EdgeVerdict::NoTraffic, format!("{hit}, but its effect on the sender is unknown: {why_not}"))
        }
        _ => (EdgeVerdict::NoTraffic, format!("the rule cuts several pairs of hosts, and {why_not}")),
    }
}

/// Returns what one probe proves.
fn judge(edge: &PlannedEdge, probe: &EdgeProbe, by_nft: bool) -> (EdgeVerdict, String) {
    let Ok(planned) = &edge.probe else { return (EdgeVerdict::NoTraffic, "it is not for probes".to_owned()) };
    let met = in_words(&probe.met);
    match &probe.met {
        ProbeMet::Failed(why) => (EdgeVerdict::NoTraffic, format!("the probe could not be made: {why}")),
        ProbeMet::NoWay | ProbeMet::Silence | ProbeMet::Rejected
            if edge.lacks_neighbours && (probe.met != planned.expect || probe.hits < probe.probes) =>
        {
            (EdgeVerdict::NoTraffic, "a cable is pulled, so a probe may not have reached the rule".to_owned())
        }
        ProbeMet::NoWay => {
            (EdgeVerdict::NoTraffic, "the network has no route there, with or without the cut".to_owned())
        }
        ProbeMet::Silence | ProbeMet::Rejected if edge.may_be_filtered && probe.hits < probe.probes => (
            EdgeVerdict::NoTraffic,
            "a probe did not reach the rule: the peer may be down, or a firewall may be in between".to_owned(),
        ),
        ProbeMet::NobodyListens => (
            EdgeVerdict::NoTraffic,
            "no server listens there, so there is no connection whose packets could be hit".to_owned(),
        ),
        ProbeMet::Silence if by_nft && planned.expect == ProbeMet::Rejected && probe.hits >= probe.probes => (
            EdgeVerdict::NoTraffic,
            "a probe was hit, and got no ICMP error: with nft, the kernel limits their rate, as it does with iptables; eBPF refuses every \
             attempt"
                .to_owned(),
        ),
        _ if probe.met != planned.expect && planned.tries > 1 => {
            let why = format!(
                "the rule hit none of {} probes: it matches only some packets or connections",
                planned.tries
            );
            (EdgeVerdict::NoTraffic, why)
        }
        _ if probe.met == planned.expect && probe.hits >= probe.probes => {
            let elsewhere = (planned.by != edge.rule_id())
                .then(|| format!(" by rule {} of {}", planned.by.rule + 1, planned.by.node));
            let by = elsewhere.unwrap_or_default();
            (EdgeVerdict::Confirmed, format!("a probe met {met}, and was hit{by}"))
        }
        _ if probe.met == planned.expect => {
            let why = match probe.met {
                ProbeMet::Silence => "packets vanish elsewhere, as in a firewall, or in another rule of this cut",
                ProbeMet::Late { .. } => "something else is slow",
                _ => "something else answers",
            };
            (
                EdgeVerdict::Leaked,
                format!("a probe met {met}, but {}: {why}{}", unhit(probe), fix(edge, probe, by_nft)),
            )
        }
        ProbeMet::Passes => {
            let soon = if matches!(planned.expect, ProbeMet::Late { .. }) { " without delay" } else { "" };
            (EdgeVerdict::Leaked, format!("a probe got through{soon}; {}{}", unhit(probe), fix(edge, probe, by_nft)))
        }
        _ => {
            let expected = in_words(&planned.expect);
            let why =
                format!("a probe met {met} instead of {expected}; {}{}", unhit(probe), fix(edge, probe, by_nft));
            (EdgeVerdict::Leaked, why)
        }
    }
}

fn unhit(probe: &EdgeProbe) -> String {
    match (probe.hits, probe.probes) {
        (0, _) => "the rule was not hit".to_owned(),
        (hits, probes) if hits < probes => format!("the rule was hit {hits} times by {probes} probes"),
        (hits, _) => format!("the rule was hit {hits} times"),
    }
}

/// Returns the usual reasons why a rule misses a probe, each with its fix.
fn fix(edge: &PlannedEdge, probe: &EdgeProbe, by_nft: bool) -> String {
    if probe.hits >= probe.probes {
        return String::new();
    }
    if !edge.interfaces.is_empty() {
        let named = edge.interfaces.join(", ");
        return format!(
            ". The rule is enforced only on {named}, but these packets take another interface: leave \
             `interfaces` out, or name theirs (`ip route get {}`)",
            probe.to.ip()
        );
    }
    let mut fix = ". If the peer sends from another address, set `all_addresses = true`. If an interface came up later, apply again".to_owned();
    if by_nft {
        fix.push_str(". If an earlier rule of netfilter takes these packets (one for ESTABLISHED, often), use `--backend xdp` or `tc`");
    }
    fix
}

/// Returns in words what a probe met.
fn in_words(met: &ProbeMet) -> &'static str {
    match met {
        ProbeMet::Passes => "no fault",
        ProbeMet::Late { .. } => "an answer as late as the rule says",
        ProbeMet::Silence => "silence",
        ProbeMet::Reset => "a RST",
        ProbeMet::Rejected => "an ICMP rejection",
        ProbeMet::NobodyListens => "no server",
        ProbeMet::NoWay => "no way there",
        ProbeMet::Failed(_) => "an error",
    }
}

#[cfg(test)]
mod tests;
