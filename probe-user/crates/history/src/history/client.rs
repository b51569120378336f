//! What one client did and met. `app` is a client like any other.

use std::collections::BTreeMap;

use super::History;
use crate::{Outage, Read, Unseen, Write, Zero, writes::whole_waits};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{RowsFound, WriteOutcome};
use netsplit_spec::clients::{ClientPlan, Counts, Session};

/// The operations of one client.
#[derive(Clone, Debug, Default)]
pub struct ClientHistory {
    pub name: String,
    /// Where it ran, and how it behaved. A record of a single client may not say that.
    pub plan: Option<ClientPlan>,
    /// The store that it used, such as a database. Clients see each other's rows only in the same store.
    pub store: Option<String>,
    /// Its writes, by their ends.
    pub writes: Vec<Write>,
    /// Its reads, by their ends.
    pub reads: Vec<Read>,
    /// What became of its rows, with the moment at which they were read back. `None` if they were not.
    pub rows: Option<(BootInstant, RowsFound)>,
    /// Why netsplit did not see the client all the time, if it did not.
    pub unseen: Option<String>,
    /// The times in which it did not work, or was not seen.
    pub gaps: Vec<Unseen>,
    /// The times in which a client beside a node paused because the node followed. They are no gaps of the run.
    pub pauses: Vec<Unseen>,
    /// Whether a write has gone through a pooler on its node.
    pub is_pooled: bool,
    /// The errors of its writes, by their ends and their rows.
    pub(crate) errors: BTreeMap<(BootInstant, u64), String>,
}

impl ClientHistory {
    /// Returns a client that has done nothing.
    pub fn named(name: &str) -> Self {
        Self { name: name.to_owned(), ..Self::default() }
    }

    pub fn counts(&self) -> Counts {
        self.plan.as_ref().map_or(Counts::Always, |plan| plan.counts)
    }

    /// Returns whether it wrote to one node alone, on a way that no cut touches.
    pub fn is_beside(&self) -> bool {
        self.counts() == Counts::WithLostWritesAnywhere
    }

    pub fn acknowledged(&self) -> impl Iterator<Item = &Write> {
        self.writes.iter().filter(|write| write.outcome == WriteOutcome::Acknowledged)
    }

    /// Returns its acknowledged rows that were lost. `None` if that is unknown.
    pub fn lost(&self) -> Option<&[u64]> {
        self.rows.as_ref().map(|(_, rows)| &rows.lost[..])
    }

    /// Returns the writes of one of its sessions.
    pub fn writes_of(&self, session: Session) -> impl Iterator<Item = &Write> {
        self.writes.iter().filter(move |write| write.session == session)
    }

    /// Returns every time that a session of the client waited for an acknowledgement, however short. A gap of the client is no wait.
    pub fn waits(&self) -> Vec<(Session, Outage)> {
        let waits_of = |session| {
            let seen =
                whole_waits(self.writes_of(session)).into_iter().flat_map(|wait| wait.without(&self.gaps));
            seen.map(move |wait| (session, wait))
        };
        waits_of(Session::Kept).chain(waits_of(Session::New)).collect()
    }

    /// Returns whether an outage is the rest of one that the client already had before a gap.
    pub fn had_before_a_gap(&self, outage: Outage) -> bool {
        let waits = [Session::Kept, Session::New]
            .into_iter()
            .flat_map(|session| whole_waits(self.writes_of(session)));
        waits.map(|wait| wait.without(&self.gaps)).any(|parts| {
            parts.iter().take_while(|part| **part != outage).any(Outage::is_stop) && parts.contains(&outage)
        })
    }

    /// Returns the waits that were long enough to be outages.
    pub fn stops(&self) -> Vec<Outage> {
        self.waits().into_iter().map(|(_, wait)| wait).filter(Outage::is_stop).collect()
    }

    pub fn longest_waiting_session(&self) -> Option<Session> {
        self.waits().into_iter().max_by_key(|(_, wait)| wait.length()).map(|(session, _)| session)
    }

    pub fn error_of(&self, write: &Write) -> Option<&str> {
        self.errors.get(&(write.end, write.id)).map(String::as_str)
    }

    pub(crate) fn last_error(&self) -> Option<&str> {
        self.errors.values().next_back().map(String::as_str)
    }
}

/// The outages of a client that the course of a run and its expectations are about.
#[derive(Clone, Copy, Debug, Default)]
pub struct Stops {
    /// The first one that lasted beyond the zero.
    pub first: Option<Outage>,
    /// The longest one from the first fault on.
    pub longest: Option<Outage>,
}

impl Stops {
    pub fn find(client: &ClientHistory, history: &History, zero: Zero) -> Self {
        let mut all = client.stops();
        all.retain(|stop| stop.seen_until > history.start(zero));
        let first = all.iter().find(|stop| stop.seen_until > zero.at).copied();
        Self { first, longest: all.into_iter().max_by_key(Outage::length) }
    }
}
