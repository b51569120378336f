//! One row in the table of a run's numbers, and the forms of its value.

use std::collections::BTreeSet;

use netsplit_base::clock::in_seconds;
use netsplit_check::verdict::RunResult;
use netsplit_history::TransitionKind;
use netsplit_protocol::events::{Acted, EventKind, WriteOutcome};

/// A number's name, its value with the unit, and the events that it is calculated from.
pub(crate) type Row = (&'static str, String, Behind);

/// The events from which a number is calculated.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Behind {
    /// The event at this second of the run.
    Moment(Option<f64>),
    /// The last revert, and the event at this second.
    AfterRevert(Option<f64>),
    /// All events of this kind.
    Events(EventKind),
    /// The writes of `app` with this outcome.
    Writes(WriteOutcome),
    /// The writes of all other clients.
    OtherWrites,
    /// The events that caused the changes of these kinds.
    Changes(&'static [TransitionKind]),
    /// The writes at the ends of the longest outage.
    LongestOutage,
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

/// A service, and how long its clients met timeouts, refusals and resets.
pub(crate) type Met = (&'static str, [Option<f64>; 3]);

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
    if met.is_empty() { "none".to_owned() } else { met.join(", ") }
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

/// Returns the anchor of a number on the page, by the name of its row.
pub(crate) fn anchor(name: &str) -> String {
    format!("number-{}", name.to_lowercase().replace(' ', "-").replace(['\'', ','], ""))
}
