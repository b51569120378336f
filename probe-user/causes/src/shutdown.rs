//! Why a leader refused new connections for long: its shutdown waited for open sessions.

use crate::{Run, later};
use netsplit_model::{clock::BootInstant, document::in_a_row};

/// Returns a sentence that names the clients which still wrote to a node that said these words. PostgreSQL lets them only in smart mode.
pub(crate) fn held_by_sessions(
    run: &Run<'_>,
    node: &str,
    words: &str,
    from: BootInstant,
    to: BootInstant,
) -> String {
    let holders = run.history.clients.iter().filter(|client| {
        client
            .acknowledged()
            .any(|it| it.node.as_deref() == Some(node) && later(from, 1) < it.begin && it.end <= to)
    });
    let holders: Vec<_> = holders.map(|client| client.name.as_str()).collect();
    if holders.is_empty() || !words.contains("shutting down") {
        return String::new();
    }
    format!(
        " Its smart shutdown waited for open sessions: {} held it, as applications with a pool do.",
        in_a_row(holders, "and")
    )
}
