//! PostgreSQL and Patroni on the judge's side: the settings in force, the answers to steps, and the causes of an outage, of lost writes and of
//! a split brain, with the settings that would change them.
//!
//! A cause has three parts. Its facts are a type, whose `find` reads the record and builds no sentence. Its choice of advice is a function
//! of those facts. Its words decide only the wording. The finder in `CAUSES` joins the three.

mod answers;
mod candidates;
mod closed;
mod command;
mod demotion;
mod deposed;
mod early_key;
mod election;
mod facts;
mod in_force;
mod leader_key;
mod maintenance;
mod old_primary;
mod recovery;
mod replication;
mod route;
mod similar_lab;
mod standbys;
mod start;
mod store_election;

pub use answers::is_as_expected;
pub(crate) use answers::judge_answer;
pub use facts::facts;
pub use in_force::in_force;
pub use start::{refusal, versions};

use crate::causes::{Cause, Explained, Finder, Lost, Run, Witness};
use netsplit_base::{clock::BootInstant, visible::in_short};
use netsplit_history::patroni::{Decision, decision};
use netsplit_protocol::events::{Event, LogEntry};

/// The account of a cluster under Patroni.
pub(crate) const PATRONI: &dyn Explained = &Patroni;

struct Patroni;

impl Explained for Patroni {
    fn causes(&self) -> &'static [Finder] {
        &CAUSES
    }

    fn lost(&self, run: &Run<'_>, lost: &Lost<'_>) -> Option<Cause> {
        replication::lost(run, lost)
    }

    /// A node keeps the leader key for a while without doing anything.
    fn led(&self, node: &str) -> String {
        format!("{node} had the leader key")
    }
}

const CAUSES: [Finder; 19] = [
    deposed::by_a_returning_member,
    replication::wait_for_a_standby,
    demotion::without_the_store,
    early_key::vanished,
    maintenance::kept_the_primary,
    election::key_was_kept,
    election::key_had_to_expire,
    store_election::restarted_the_lease,
    election::refusals,
    candidates::not_elected,
    election::reverted_during_the_promotion,
    closed::switchover_refused,
    closed::cannot_follow,
    old_primary::stayed_writable,
    standbys::unreplicated,
    recovery::not_back,
    standbys::slow_stream,
    route::proxy_keeps_sessions,
    route::no_connect_timeout,
];

/// The longest part of an entry that is quoted, in characters.
const LONGEST: usize = 110;

/// An entry of a node's log.
#[derive(Clone, Copy)]
struct LogLine<'r> {
    event: &'r Event,
    node: &'r str,
    text: &'r str,
}

/// Returns the entries of all nodes from the zero on.
fn log<'r>(run: &Run<'r>) -> impl DoubleEndedIterator<Item = LogLine<'r>> + use<'r> {
    let zero = run.zero.at;
    let entries = run.all::<LogEntry>().filter(move |(event, _)| event.boot_ns >= zero);
    entries
        .filter_map(|(event, entry)| Some(LogLine { event, node: event.node.as_deref()?, text: &entry.text }))
}

impl LogLine<'_> {
    fn at(self) -> BootInstant {
        self.event.boot_ns
    }

    fn decision(self) -> Option<Decision> {
        decision(self.event.after()?)
    }

    fn witness(self, run: &Run<'_>) -> Witness {
        let line = self.text.lines().next().unwrap_or_default().trim();
        run.witness(self.event, format!("{} logs: {}", self.node, in_short(line, LONGEST)))
    }
}
