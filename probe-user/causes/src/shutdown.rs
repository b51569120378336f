//! Why a leader took long to stop: its smart shutdown waited for open sessions.

use crate::{
    Run, later,
    phases::{Stretch, Wait},
};
use netsplit_model::{
    document::in_a_row,
    events::{InsideState, SmartShutdown},
};

/// Returns a sentence about the sessions, if this phase has the middle of the time in which they held a leader during the outage.
pub(crate) fn held_by_sessions(run: &Run<'_>, wait: Wait<'_>, stretch: &Stretch) -> Option<String> {
    run.all::<SmartShutdown>().find_map(|(event, sessions)| {
        let (node, at) = (event.node.as_deref()?, event.boot_ns);
        let (_, InsideState::Answers(inside)) = run.last(node, at)? else { return None };
        let (from, end) = (at.max(wait.outage.begin), run.phases.last()?.to);
        let to = run
            .of::<InsideState>(node)
            .map(|(it, _)| it.boot_ns)
            .find(|it| *it > at)
            .map_or(end, |it| it.min(end));
        if inside.in_recovery
            || to < later(from, 1)
            || !(stretch.from..stretch.to).contains(&(from + to.since(from) / 2))
        {
            return None;
        }
        let all = [
            (sessions.of_clients, "netsplit's clients, which stay as applications do"),
            (sessions.of_others, "other programs"),
        ];
        let all: Vec<_> = all
            .iter()
            .filter(|(count, _)| *count > 0)
            .map(|(count, whose)| format!("{count} of {whose}"))
            .collect();
        (!all.is_empty()).then(|| {
            format!(" The smart shutdown of {node} waited for open sessions: {}.", all.join(", and "))
        })
    })
}

/// Does the same for a record without that event. It names the clients which still wrote to a node that said these words. PostgreSQL lets
/// them only in smart mode.
pub(crate) fn held_by_clients(run: &Run<'_>, node: &str, words: &str, stretch: &Stretch) -> String {
    let holders = run.history.clients.iter().filter(|client| {
        client.acknowledged().any(|it| {
            it.node.as_deref() == Some(node) && later(stretch.from, 1) < it.begin && it.end < stretch.to
        })
    });
    let holders: Vec<_> = holders.map(|client| client.name.as_str()).collect();
    if holders.is_empty()
        || !words.contains("shutting down")
        || run.of::<SmartShutdown>(node).next().is_some()
    {
        return String::new();
    }
    format!(
        " Its smart shutdown waited for open sessions: {} held it, as applications with a pool do.",
        in_a_row(holders, "and")
    )
}
