//! Ranks the new kinds of line of a phase, as a reader of logs would.

use std::collections::BTreeSet;

use super::{Quote, Window, lines::CLIENT};
use crate::{Run, earlier, later};
use netsplit_model::events::Event;

/// A line with less weight is not shown.
pub(super) const LEAST: f64 = 2.0;

/// Parts of words, with `|` between them, and the weight of a line that has one.
const WORDS: [(&str, f64); 6] = [
    ("panic|critical|corrupt", 3.0),
    ("fatal", 1.0),
    ("fatal|error|exception|warn|fail|cannot|can't|could not|unable|wrong| not |timed out|timeout", 1.0),
    // They name a reason.
    (
        "exceed|no space|out of memory|too many|denied|not allowed|not enough|quota|expired|waits for|pause|read-only|by signal|been removed",
        2.0,
    ),
    // They only say that a peer is away, or that a server stops or starts. The phase says that, too.
    (
        "connection refused|connection reset|no route|max retries|connect to|connection to |closed|closing|aborted connection|broken pipe|no response|terminating|shutting down|starting up",
        -3.0,
    ),
    // It is no reason here.
    ("max retries exceeded", -2.0),
];

/// `then` has the events of the kind in the window, and `all` those of the whole run.
pub(super) fn weight(
    quote: &Quote,
    then: &[&Event],
    all: &[&Event],
    window: Window<'_>,
    run: &Run<'_>,
) -> f64 {
    let text = quote.in_short().to_lowercase();
    let of_words: f64 =
        WORDS.iter().filter(|(words, _)| words.split('|').any(|it| text.contains(it))).map(|it| it.1).sum();
    let (first, last) = (then[0].boot_ns.max(window.from), then[then.len() - 1].boot_ns);
    let length = window.to.seconds_after(window.from).max(1.0);
    let share = last.since(first).as_secs_f64() / length;
    let lateness = first.seconds_after(window.from) / length;
    let is_of_node = window.node.is_some_and(|node| quote.nodes.iter().any(|it| it == node));
    // What is still said when clients write again did not keep them from writing.
    let end = run.phases.last().map_or(window.to, |phase| phase.to.max(window.to));
    let goes_on = all.iter().filter(|event| event.boot_ns > later(end, 2)).count() > 1;
    let is_at_the_end = first > earlier(window.to, 1).max(later(window.from, 1));
    let is_at_the_start = run.phases.first().is_some_and(|phase| first < later(phase.from, 1));
    let signs = [
        (is_of_node, 1.0),
        (is_at_the_start, 1.25),
        (goes_on, -1.0),
        (is_at_the_end, -2.0),
        (quote.source == CLIENT, -0.5),
    ];
    1.0 + of_words + 2.0 * share - lateness
        + signs.iter().filter(|(holds, _)| *holds).map(|it| it.1).sum::<f64>()
}

/// Returns whether most words of one kind are also in the other.
pub(super) fn are_alike(one: &str, other: &str) -> bool {
    let [one, other] = [one, other].map(|kind| kind.split(' ').collect::<BTreeSet<_>>());
    3 * one.intersection(&other).count() > 2 * one.len().min(other.len())
}
