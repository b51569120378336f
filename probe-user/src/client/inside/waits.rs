//! Follows each socket that the fault cuts: since when it waits, and when the program gives it up.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use super::sockets::Open;
use crate::client::give_up::State;

/// A program can write one request in several parts within this time.
const ONE_REQUEST: Duration = Duration::from_millis(100);

#[derive(Default)]
pub(super) struct Waits {
    /// By the program's port.
    open: BTreeMap<u16, Followed>,
    /// The ports of the sockets that the fault met first.
    pub(super) met: Vec<u16>,
    /// When the last of those ended that had waited, or else the first.
    pub(super) gave_up: Option<Instant>,
    pub(super) gave_up_connecting: bool,
}

pub(super) struct Followed {
    pub(super) socket: Open,
    /// `None` while the program does not use it.
    waits_since: Option<Instant>,
    pub(super) went_on_sending: bool,
}

impl Waits {
    /// `unanswered` has the ports on which the relay owes the program something.
    pub(super) fn look(&mut self, now: Instant, sockets: Vec<Open>, unanswered: &[u16]) {
        let mut earlier = std::mem::take(&mut self.open);
        for socket in sockets {
            let mut followed = Followed { socket, waits_since: None, went_on_sending: false };
            let Open { port, state, unacknowledged, .. } = followed.socket;
            if let Some(Followed { socket, waits_since: Some(since), went_on_sending }) =
                earlier.remove(&port)
            {
                followed.waits_since = Some(since);
                followed.went_on_sending =
                    went_on_sending || unacknowledged > socket.unacknowledged && now > since + ONE_REQUEST;
            } else if state != State::Idle || unanswered.contains(&port) {
                followed.waits_since = Some(now);
            }
            self.open.insert(port, followed);
        }
        for (port, ended) in earlier {
            self.gave_up_connecting |= ended.socket.state == State::Connecting;
            if self.met.contains(&port) && (ended.waits_since.is_some() || self.gave_up.is_none()) {
                self.gave_up = Some(now);
            }
        }
    }

    pub(super) fn ports(&self) -> Vec<u16> {
        self.open.keys().copied().collect()
    }

    pub(super) fn connecting(&self) -> Vec<u16> {
        self.ports().into_iter().filter(|port| self.open[port].socket.state == State::Connecting).collect()
    }

    /// Returns since when each socket waits.
    pub(super) fn waiting(&self) -> impl Iterator<Item = Instant> {
        self.open.values().filter_map(|followed| followed.waits_since)
    }

    pub(super) fn idle(&self) -> usize {
        self.open.len() - self.waiting().count()
    }

    /// Returns the socket that shows best what the program waits for.
    pub(super) fn longest(&self) -> Option<&Followed> {
        self.open.values().min_by_key(|followed| {
            (followed.waits_since.is_none(), !self.met.contains(&followed.socket.port), followed.waits_since)
        })
    }
}
