//! The causes that are Patroni's, or those of the PostgreSQL that it manages.

pub(super) mod command;
mod demotion;
mod election;
mod old_primary;
mod recovery;
mod replication;
mod route;

use super::{Finder, Run, Witness};
use crate::record::patroni::{Decision, decision};
use netsplit_model::{
    events::{Event, LogEntry},
    visible::in_short,
};

pub(super) use replication::lost;

/// The order is that of the sentences in a phase.
pub(super) const CAUSES: [Finder; 9] = [
    demotion::without_the_store,
    election::key_was_kept,
    election::key_had_to_expire,
    election::refusals,
    replication::wait_for_a_standby,
    old_primary::stayed_writable,
    recovery::not_back,
    route::proxy_keeps_sessions,
    route::no_connect_timeout,
];

/// The longest part of an entry that is quoted, in characters.
const LONGEST: usize = 110;

/// An entry of a node's log.
#[derive(Clone, Copy)]
struct Said<'r> {
    event: &'r Event,
    node: &'r str,
    text: &'r str,
}

/// Returns the entries of all nodes from the zero on.
fn log<'r>(run: &Run<'r>) -> impl DoubleEndedIterator<Item = Said<'r>> + use<'r> {
    let zero = run.zero.at;
    let entries = run.all::<LogEntry>().filter(move |(event, _)| event.boot_ns >= zero);
    entries.filter_map(|(event, entry)| Some(Said { event, node: event.node.as_deref()?, text: &entry.text }))
}

impl Said<'_> {
    fn decision(self) -> Option<Decision> {
        decision(self.event.after()?)
    }

    fn witness(self, run: &Run<'_>) -> Witness {
        let line = self.text.lines().next().unwrap_or_default().trim();
        run.witness(self.event, format!("{} logs: {}", self.node, in_short(line, LONGEST)))
    }
}
