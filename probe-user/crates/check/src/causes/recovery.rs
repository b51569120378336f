//! The evidence for a node that did not come back, in every system.

use crate::causes::{Cause, Quote, Run, Subject, Witness, news::News, slow_stream};
use netsplit_history::put_back;
use netsplit_protocol::events::NodeRole;

/// Adds a node's new lines to the system's own cause, or else makes a cause of them.
pub(crate) fn add_evidence(run: &Run<'_>, news: &mut News<'_>, causes: &mut Vec<Cause>) {
    let known =
        causes.iter_mut().find(|cause| cause.about == Subject::Recovery && cause.name != slow_stream::NAME);
    let explanation = known.as_ref().map_or("", |cause| cause.because.as_str());
    let Some(not_back) = NotBack::find(run, news, explanation) else { return };
    match known {
        Some(cause) => cause.evidence = not_back.lines,
        None => causes.push(not_back.describe()),
    }
}

/// A step that fails, such as the start of a server, ends the run before its recovery is judged.
pub(crate) fn ends_with_a_node_down(run: &Run<'_>) -> bool {
    run.has_failed && run.evidence.nodes.iter().any(|node| is_down_at_the_end(run, node))
}

/// A node that did not serve when the run ended, and that had new lines.
struct NotBack<'r> {
    node: &'r str,
    /// Whether its server was up at the end.
    is_up: bool,
    /// Its new lines, the most telling first. There is at least one.
    lines: Vec<Quote>,
}

impl<'r> NotBack<'r> {
    /// Returns the first such node. The lines that `explanation` quotes already do not count.
    fn find(run: &Run<'r>, news: &mut News<'_>, explanation: &str) -> Option<Self> {
        let faults_removed = put_back(&run.evidence.events)?;
        for node in absent_nodes(run) {
            let is_up = run.evidence.last.roles.of(node).is_some_and(NodeRole::is_up);
            let mut lines = news.of_node(node, faults_removed, explanation);
            // A server can have ended with its error before the last step.
            if lines.is_empty() && !is_up {
                lines = news.of_node(node, run.zero.at, explanation);
            }
            if !lines.is_empty() {
                return Some(Self { node, is_up, lines });
            }
        }
        None
    }
}

/// Returns the nodes with data that did not serve when the run ended.
fn absent_nodes<'r>(run: &Run<'r>) -> Vec<&'r String> {
    let last = &run.evidence.last;
    let mut absent: Vec<_> = run.evidence.nodes.iter().filter(|node| !last.serves(node)).collect();
    // One node that is down can keep all others from being ready.
    if absent.iter().any(|node| is_down_at_the_end(run, node)) {
        absent.retain(|node| is_down_at_the_end(run, node));
    }
    absent.retain(|node| last.roles.of(node) != Some(&NodeRole::WithoutData));
    absent
}

fn is_down_at_the_end(run: &Run<'_>, node: &str) -> bool {
    matches!(run.evidence.last.roles.of(node), Some(NodeRole::Down(_)))
}

impl NotBack<'_> {
    fn describe(self) -> Cause {
        let Self { node, is_up, lines } = self;
        let state = if is_up { "was not ready" } else { "did not serve" };
        let what = format!("{node} {state} when the run ended.");
        let because = "Its new messages may show why.".to_owned();
        let shows = format!("{node} has a new kind of line");
        let events = vec![Witness { line: lines[0].line, at_s: lines[0].at_s, shows }];
        Cause { evidence: lines, ..Cause::new("not-back", Subject::Recovery, what, because, events) }
    }
}
