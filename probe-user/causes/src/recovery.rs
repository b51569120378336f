//! The evidence for a node that did not come back, in every system.

use crate::{Cause, Run, Subject, Witness, news::News, slow_stream};
use netsplit_model::events::NodeRole;
use netsplit_record::put_back;

/// A step that fails, such as the start of a server, ends the run before its recovery is judged.
pub(crate) fn ends_with_a_node_down(run: &Run<'_>) -> bool {
    run.has_failed
        && run
            .evidence
            .nodes
            .iter()
            .any(|node| matches!(run.evidence.last.roles.of(node), Some(NodeRole::Down(_))))
}

/// Adds a node's new lines to the system's own cause, or else makes a cause of them.
pub(crate) fn add_evidence(run: &Run<'_>, news: &mut News<'_>, causes: &mut Vec<Cause>) -> Option<()> {
    let since = put_back(&run.evidence.events)?;
    let own =
        causes.iter_mut().find(|cause| cause.about == Subject::Recovery && cause.name != slow_stream::NAME);
    let said = own.as_ref().map(|cause| cause.because.clone()).unwrap_or_default();
    let last = &run.evidence.last;
    let mut absent: Vec<_> = run.evidence.nodes.iter().filter(|node| !last.serves(node)).collect();
    // One node that is down can keep all others from being ready.
    let is_down = |node: &&String| matches!(last.roles.of(node), Some(NodeRole::Down(_)));
    if absent.iter().any(is_down) {
        absent.retain(is_down);
    }
    absent.retain(|node| last.roles.of(node) != Some(&NodeRole::WithoutData));
    let is_up = |node: &str| last.roles.of(node).is_some_and(NodeRole::is_up);
    let (node, evidence) = absent.into_iter().find_map(|node| {
        // A server can have ended with its error before the last step.
        let starts = if is_up(node) { vec![since] } else { vec![since, run.zero.at] };
        let mut found = starts.into_iter().map(|from| news.of_node(node, from, &said));
        Some((node, found.find(|quotes| !quotes.is_empty())?))
    })?;
    if let Some(own) = own {
        own.evidence = evidence;
        return Some(());
    }
    let seen = Witness {
        line: evidence[0].line,
        at_s: evidence[0].at_s,
        shows: format!("{node} has a new kind of line"),
    };
    let state = if is_up(node) { "was not ready" } else { "did not serve" };
    let (what, because) =
        (format!("{node} {state} when the run ended."), "netsplit knows no cause.".to_owned());
    causes.push(Cause { evidence, ..Cause::new("not-back", Subject::Recovery, what, because, vec![seen]) });
    Some(())
}
