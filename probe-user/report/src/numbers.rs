//! The metrics of a run as rows of a name and a value.

use std::collections::BTreeSet;

use crate::system;
use netsplit_judge::{record::TransitionKind, verdict::RunResult};
use netsplit_model::{
    clock::in_seconds,
    events::{Acted, EventKind},
    system::SystemFacts,
};

/// A number's name, and its value with the unit.
pub(crate) type Row = (&'static str, String);

/// The events from which a number is calculated.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Behind {
    /// The event at this second of the run.
    Moment(Option<f64>),
    /// All events of this kind.
    Events(EventKind),
    /// The events that caused the changes of this kind.
    Changes(TransitionKind),
}

/// The rows that lead to the events behind the three figures.
pub(crate) const OF_FIGURES: [&str; 3] =
    ["longest without writes", "acknowledged writes lost", "two writable primaries"];

/// The value of what did not happen, or was not seen.
pub(crate) const NOTHING: &str = "–";

pub(crate) fn seconds(value: Option<f64>) -> String {
    value.map_or(NOTHING.to_owned(), in_seconds)
}

pub(crate) fn count(value: Option<u64>) -> String {
    value.map_or(NOTHING.to_owned(), |value| value.to_string())
}

/// Returns the rows. Of those that netsplit has no way to measure on this cluster, only the figures' rows stay, and say why.
pub(crate) fn rows(result: &RunResult) -> Vec<Row> {
    let metrics = &result.metrics;
    let all = metrics.all_clients.clone().unwrap_or_default();
    let facts = result.environment.as_ref().and_then(|on| on.system.as_ref());
    let why = |lacks: fn(&SystemFacts) -> Option<&'static str>| facts.and_then(lacks);
    let (roles, client) = (why(SystemFacts::why_no_roles), why(SystemFacts::why_no_client));
    let (unread, writable) = (why(SystemFacts::why_unread), why(SystemFacts::why_not_seen_writable));
    let [outage, lost, split_brain] = OF_FIGURES;
    let of_nodes = [
        ("cluster reacted", seconds(metrics.detection_s), roles),
        ("leader lost", seconds(metrics.leader_lost_s), roles),
        ("new leader", seconds(metrics.new_leader_s), roles),
        ("writes stopped", seconds(metrics.writes_stopped_s), client),
        ("first write back", seconds(metrics.writes_back_s), client),
        (outage, seconds(metrics.longest_outage_s()), client),
        ("node out of service", seconds(metrics.member_lost_s), roles),
        ("node back in service", seconds(metrics.member_back_s), roles),
        ("node back after revert", seconds(metrics.member_back_after_revert_s), roles),
    ];
    let of_writes = [
        (split_brain, seconds(metrics.two_writable_primaries_s), writable),
        ("writes acknowledged", count(metrics.writes_acknowledged), client),
        ("write attempts failed", count(metrics.writes_failed), client),
        ("writes with an unknown result", count(metrics.writes_unknown), client),
        (lost, metrics.lost_writes().map_or(NOTHING.to_owned(), |lost| lost.to_string()), unread),
        ("writes duplicated", count(metrics.writes_duplicated), unread),
        ("lost by all clients", count(all.lost_writes_anywhere), unread),
        ("longest wait of any client", seconds(all.outage_anywhere_s), client),
        ("stalest read", seconds(all.stalest_read_s), unread),
    ];
    let shown = |(name, value, why): (&'static str, String, Option<&str>)| match why {
        None => Some((name, value)),
        Some(why) => OF_FIGURES.contains(&name).then(|| (name, format!("unknown: {why}"))),
    };
    let (of_servers, at_the_end) = system::numbers(result);
    of_nodes
        .into_iter()
        .filter_map(shown)
        .chain(of_servers)
        .chain(of_writes.into_iter().filter_map(shown))
        .chain(at_the_end)
        .collect()
}

/// Describes how long new clients met each failure, such as `timeouts 38.1 s, resets 0.4 s`.
pub(crate) fn met(seconds: [Option<f64>; 3]) -> String {
    if seconds.iter().all(Option::is_none) {
        return NOTHING.to_owned();
    }
    let named = ["timeouts", "refusals", "resets"].into_iter().zip(seconds);
    let met: Vec<_> = named
        .filter_map(|(what, seconds)| Some((what, seconds.filter(|seconds| *seconds > 0.0)?)))
        .map(|(what, seconds)| format!("{what} {seconds:.1} s"))
        .collect();
    if met.is_empty() { "answers".to_owned() } else { met.join(", ") }
}

/// Adds the nodes to a value that is a sum over the nodes that had a cut or an action. Such a time can be longer than the run.
pub(crate) fn summed(result: &RunResult, value: String) -> String {
    let acted_on = result.steps.iter().filter_map(|step| step.action.as_ref()).flat_map(Acted::names);
    let mut nodes: BTreeSet<&str> = result.cuts.iter().map(|cut| cut.node.as_str()).chain(acted_on).collect();
    // Other machines add nothing.
    nodes.retain(|node| result.environment.as_ref().is_none_or(|on| on.nodes.iter().any(|own| own == node)));
    if nodes.len() > 1 && value.contains(|letter| ('1'..='9').contains(&letter)) {
        return format!("{value} (sum over {})", Vec::from_iter(nodes).join(", "));
    }
    value
}
