//! Accounts for lost writes: which node acknowledged them, from when to when, and which node led without them.

mod by_node;
mod words;

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::causes::{Advice, Cause, Run, Subject, name};
pub(crate) use by_node::by_node;
use netsplit_base::clock::BootInstant;
use netsplit_history::{Transition, Write};
use netsplit_protocol::events::{Event, EventKind, NodeRole, ServerProcess};
use netsplit_spec::cluster::Server;

/// The lost writes that one node had acknowledged.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct Loss {
    /// The node that acknowledged them. `null` if that is not known.
    pub node: Option<String>,
    /// Their number, for each client that lost some.
    pub clients: BTreeMap<String, u64>,
    /// When the first of them was acknowledged, in seconds from the start of the fault.
    pub from_s: f64,
    /// When the last of them was acknowledged, in seconds from the start of the fault.
    pub to_s: f64,
    /// The node that led without them. It can be the same node. `null` if that is not known.
    pub led_without: Option<String>,
    /// The same in words, and what the system knows of it.
    pub because: String,
    /// The settings that would have saved them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub changes: Vec<Advice>,
}

/// A [`Loss`] with its evidence.
pub(crate) struct Lost<'r> {
    pub node: Option<String>,
    /// The writes with their clients, by their ends. There is at least one.
    writes: Vec<(&'r str, &'r Write)>,
    /// The node that led without them.
    pub successor: Option<String>,
    /// When that one took the lead, if it did after the first of them.
    pub takeover: Option<&'r Transition>,
}

/// How a node came to lead without the lost writes.
enum LedWithout<'l> {
    /// The node that acknowledged them led again after its server had ended. The server is named if netsplit watched its process.
    AfterRestart(Option<Server>),
    /// Another node took over. `at` is `None` if netsplit saw that only after a gap.
    AfterTakeover { leader: &'l str, at: Option<BootInstant> },
    /// Another node led already when the first of them was acknowledged.
    AtThatTime { leader: &'l str, is_after_clean_up: bool },
    /// netsplit knows only that this node led later.
    Later { leader: &'l str },
}

impl<'r> Lost<'r> {
    /// Returns the cause that follows from roles and clients alone.
    pub(crate) fn cause(&self, run: &Run<'r>) -> Option<Cause> {
        let (node, successor) = self.node.as_ref().zip(self.successor.as_ref())?;
        let name = if node == successor { name::LEADER_FORGOT } else { name::OLD_LEADER_WROTE };
        Some(Cause::new(name, Subject::LostWrites, self.what(), self.because(run), self.witnesses(run)))
    }

    pub(crate) fn count(&self) -> usize {
        self.writes.len()
    }

    pub(crate) fn first(&self) -> &'r Write {
        self.writes[0].1
    }

    pub(crate) fn last(&self) -> &'r Write {
        self.writes[self.writes.len() - 1].1
    }

    /// Returns `None` if the node that led without the writes is not known.
    fn led_without(&self, run: &Run<'r>) -> Option<LedWithout<'_>> {
        let leader = self.successor.as_deref()?;
        if self.successor == self.node {
            let Some(end) = self.end_of_server(run) else { return Some(LedWithout::Later { leader }) };
            return Some(LedWithout::AfterRestart(
                end.after::<ServerProcess>().map(|process| process.server),
            ));
        }
        if let Some(takeover) = self.takeover {
            let at = if takeover.earliest_s.is_none() { Some(takeover.at) } else { None };
            return Some(LedWithout::AfterTakeover { leader, at });
        }
        let acknowledged = self.first().end;
        if run.view(acknowledged).holder() == Some(leader) {
            let is_after_clean_up = run.history.clean_up.is_some_and(|at| at < acknowledged);
            return Some(LedWithout::AtThatTime { leader, is_after_clean_up });
        }
        Some(LedWithout::Later { leader })
    }

    pub(crate) fn read(&self, run: &Run<'r>) -> Option<&'r Event> {
        let is_read = |event: &&&Event| matches!(event.kind(), EventKind::RowsFound | EventKind::RowsKept);
        run.evidence.events.iter().rfind(|event| is_read(event) && event.boot_ns > self.last().end).copied()
    }

    /// Returns the first sign that the node's server has ended after the last of the writes.
    fn end_of_server(&self, run: &Run<'r>) -> Option<&'r Event> {
        let node = self.node.as_deref()?;
        let ends = |event: &&&Event| {
            matches!(event.after(), Some(NodeRole::Down(_))) || event.after::<ServerProcess>().is_some()
        };
        let mut later = run
            .evidence
            .events
            .iter()
            .filter(|it| it.node.as_deref() == Some(node) && it.boot_ns >= self.last().begin);
        later.find(ends).copied()
    }
}
