//! Why a leader took long to stop: what its shutdown waited for.

use std::{collections::BTreeMap, time::Duration};

use crate::causes::{
    Run, later,
    phases::{Stretch, Wait},
};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{
    InsideState, OfKind, PortState, ServerProcess, ShutdownWait, SmartShutdown, Stopping, Watched,
};
use netsplit_spec::{cluster::Server, document::in_a_row};

/// Says that the PostgreSQL of a node was still shutting down, and what it waited for, if that was so for most of this time.
pub(crate) fn still_stopping(
    run: &Run<'_>,
    node: &str,
    from: BootInstant,
    to: BootInstant,
) -> Option<String> {
    let half = to.since(from) / 2;
    let mut stopping = Duration::ZERO;
    let mut waits = BTreeMap::<&ShutdownWait, Duration>::new();
    for span in spans::<Option<Stopping>>(run, node, &Watched::Node(node.to_owned())) {
        let Some(state) = span.state else { continue };
        // An observer that ends with its host does not report the end of the shutdown.
        let length = span.length_between(from, next_process(run, node, span.reported).unwrap_or(to).min(to));
        stopping += length;
        for wait in &state.waits_for {
            *waits.entry(wait).or_default() += length;
        }
    }
    if stopping <= half && said_by_port(run, node, from, to) <= half {
        return None;
    }
    let state = format!("PostgreSQL on {node} was still shutting down.");
    // Each shutdown passes through several short waits.
    waits.retain(|_, length| *length > half / 2);
    if waits.is_empty() || stays_without_the_store(run, node, to) {
        return Some(state);
    }
    let waits: Vec<_> = waits.into_keys().map(in_words).collect();
    Some(format!("{state} It waited for {}.", waits.join(", and for ")))
}

/// A primary that a lasting cut keeps from the store can neither release its key nor lead again. So its shutdown costs nothing.
fn stays_without_the_store(run: &Run<'_>, node: &str, until: BootInstant) -> bool {
    let Some(demoted) = run.demoted_without_the_store(node, until) else { return false };
    run.history.cuts.iter().any(|(begin, end)| *begin <= demoted && until <= *end)
}

fn in_words(wait: &ShutdownWait) -> String {
    const LIMIT: &str = "which `wal_sender_timeout` limits";
    match wait {
        ShutdownWait::Sessions => "sessions to end".to_owned(),
        ShutdownWait::Replay => "the startup process, which replays WAL".to_owned(),
        ShutdownWait::LogicalSender(host) => {
            format!("the WAL sender of a logical consumer on {host}, {LIMIT}")
        }
        ShutdownWait::Checkpoint => "its last checkpoint".to_owned(),
        ShutdownWait::Sender(host) => format!("the WAL sender to {host}, {LIMIT}"),
        ShutdownWait::Archiver => "the archiver, which runs `archive_command`".to_owned(),
    }
}

/// Returns for how long the port said that the server is shutting down.
fn said_by_port(run: &Run<'_>, node: &str, from: BootInstant, to: BootInstant) -> Duration {
    spans::<PortState>(run, node, &Watched::Outside)
        .iter()
        .filter(|span| matches!(span.state, PortState::Answers(words) if words.contains("is shutting down")))
        .map(|span| span.length_between(from, to))
        .sum()
}

/// Returns when the postmaster of this moment was first seen to be gone.
fn next_process(run: &Run<'_>, node: &str, after: BootInstant) -> Option<BootInstant> {
    let changes = run.of::<ServerProcess>(node).filter(|(_, process)| process.server == Server::Postgres);
    changes.map(|(event, _)| event.boot_ns).find(|at| *at > after)
}

/// A state, and the time in which it was seen.
struct Span<'r, T> {
    state: &'r T,
    reported: BootInstant,
    from: BootInstant,
    to: BootInstant,
}

impl<T> Span<'_, T> {
    fn length_between(&self, from: BootInstant, to: BootInstant) -> Duration {
        self.to.min(to).since(self.from.max(from))
    }
}

/// Returns the states of a node. Each lasts until the next one, except in the gaps of its source.
fn spans<'r, T: OfKind + 'r>(run: &Run<'r>, node: &str, source: &Watched) -> Vec<Span<'r, T>> {
    let mut spans = Vec::new();
    let mut next = run.evidence.end;
    for (event, state) in run.of::<T>(node).rev() {
        let mut from = event.boot_ns;
        while let Some(gap) = run.evidence.coverage.hiding(std::slice::from_ref(source), from, next) {
            spans.push(Span { state, reported: event.boot_ns, from, to: gap.since });
            from = gap.end();
        }
        spans.push(Span { state, reported: event.boot_ns, from, to: next });
        next = event.boot_ns;
    }
    spans
}

/// Returns a sentence about the sessions, if this phase has the middle of the time in which they held a leader during the outage.
pub(crate) fn held_by_sessions(run: &Run<'_>, wait: Wait<'_>, stretch: &Stretch) -> Option<String> {
    for (event, sessions) in run.all::<SmartShutdown>() {
        if let Some(node) = event.node.as_deref()
            && (sessions.of_clients > 0 || sessions.of_others > 0)
            && let Some(middle) = middle_of_smart_shutdown(run, wait, node, event.boot_ns)
            && (stretch.from..stretch.to).contains(&middle)
        {
            let sessions = sessions_in_words(sessions);
            return Some(format!("The smart shutdown of {node} waited for open sessions: {sessions}."));
        }
    }
    None
}

/// Returns the middle of the time in which a smart shutdown held a primary during the outage, if that was a second or more. The time ends
/// with the node's next state.
fn middle_of_smart_shutdown(
    run: &Run<'_>,
    wait: Wait<'_>,
    node: &str,
    began: BootInstant,
) -> Option<BootInstant> {
    let (_, InsideState::Answers(inside)) = run.last(node, began)? else { return None };
    if inside.in_recovery {
        return None;
    }
    let from = began.max(wait.outage.begin);
    let mut to = run.phases.last()?.to;
    if let Some((next_state, _)) = run.of::<InsideState>(node).find(|(event, _)| event.boot_ns > began) {
        to = to.min(next_state.boot_ns);
    }
    if to < later(from, 1) {
        return None;
    }
    Some(from + to.since(from) / 2)
}

fn sessions_in_words(sessions: &SmartShutdown) -> String {
    let mut parts = Vec::new();
    if sessions.of_clients > 0 {
        parts.push(format!("{} of netsplit's clients, which stay as applications do", sessions.of_clients));
    }
    if sessions.of_others > 0 {
        parts.push(format!("{} of other programs", sessions.of_others));
    }
    parts.join(", and ")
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
