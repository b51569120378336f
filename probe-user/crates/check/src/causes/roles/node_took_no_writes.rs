//! Something has failed, and a node took no writes of the client on its own host, while the applications could write.

use super::witness_at;
use crate::causes::{Cause, Run, Subject, fatal::quoted, lasted};
use netsplit_base::clock::BootInstant;
use netsplit_history::{ClientHistory, Outage, WRITE_PAUSE};
use netsplit_protocol::events::{Applied, NodeRole};

pub(super) fn cause(run: &Run<'_>) -> Option<Cause> {
    Some(NodeWithoutWrites::find(run)?.describe(run))
}

/// A node whose own client waited clearly longer than the RTO.
struct NodeWithoutWrites<'r> {
    node: &'r str,
    wait: Outage,
    /// The node's state in the middle of the wait.
    state: NodeState,
    /// The error with which most writes of the client ended.
    error: Option<&'r str>,
}

enum NodeState {
    Down,
    /// It was not down, and a cut was in force on it.
    Cut,
    Other,
}

impl<'r> NodeWithoutWrites<'r> {
    fn find(run: &Run<'r>) -> Option<Self> {
        if !run.has_failed {
            return None;
        }
        let (client, wait) = longest_wait_beside_a_node(run)?;
        let rto = run.wait.map_or_default(|wait| wait.outage.length());
        if wait.length() <= rto + WRITE_PAUSE {
            return None;
        }
        let node = client.plan.as_ref()?.machine.as_deref()?;
        Some(Self {
            node,
            wait,
            state: NodeState::at(run, node, wait.begin + wait.length() / 2),
            error: run.usual_error(client, wait.begin, wait.seen_until),
        })
    }
}

/// Returns the longest wait after the start of the fault, among the clients that run on a node's own host.
fn longest_wait_beside_a_node<'r>(run: &Run<'r>) -> Option<(&'r ClientHistory, Outage)> {
    let mut waits = Vec::new();
    for client in &run.history.clients {
        if !client.is_beside() || !run.history.has_outages(client, run.zero.at) {
            continue;
        }
        for (_, wait) in client.waits() {
            if wait.seen_until > run.history.start(run.zero) {
                waits.push((client, wait));
            }
        }
    }
    waits.into_iter().max_by_key(|(_, wait)| wait.length())
}

impl NodeState {
    fn at(run: &Run<'_>, node: &str, at: BootInstant) -> Self {
        if matches!(run.view(at).roles.of(node), Some(NodeRole::Down(_))) {
            return Self::Down;
        }
        let is_applied = run.of::<Applied>(node).any(|(event, _)| event.boot_ns <= at);
        let is_reverted = run.evidence.revert.is_some_and(|revert| revert <= at);
        if is_applied && !is_reverted { Self::Cut } else { Self::Other }
    }
}

impl NodeWithoutWrites<'_> {
    fn describe(&self, run: &Run<'_>) -> Cause {
        let Self { node, wait, .. } = *self;
        let state = match self.state {
            NodeState::Down => " while it was down",
            NodeState::Cut => " while it was cut",
            NodeState::Other => "",
        };
        let error = match self.error {
            Some(error) => format!(" The client got {}.", quoted(error)),
            None => String::new(),
        };
        let what = format!("{node} took no writes for {}.", lasted(wait.begin, wait.seen_until));
        let because = format!("{node} took no writes on its own host{state}.{error}");
        let events =
            vec![witness_at(run, wait.begin, format!("a write on {node} is not acknowledged in time"))];
        Cause::new("node-took-no-writes", Subject::Client, what, because, events)
            .holding(&[node], wait.begin..wait.seen_until)
    }
}
