//! Begins the fault at one instant. nft needs a while to apply a cut, so the relay's sockets stand in for it until then.

use std::{
    io,
    time::{Duration, Instant},
};

use tokio::net::TcpListener;

use super::{Beginning, Relay, Stage, connection::Connection, settle::wait_while};
use crate::client::{
    inside::options::{Discard, discard, drops, has_unacknowledged, refuse},
    job::{Action, Fault, Moment, Scope},
};

/// A server's kernel delays an acknowledgement for 40 ms, to send it with the answer. The rest is for the relay's own delay.
const QUICK_ANSWER: Duration = Duration::from_millis(60);

/// A little more than `TCP_DELACK_MAX`.
const LATEST_ACKNOWLEDGEMENT: Duration = Duration::from_millis(250);

impl Relay {
    /// Returns the fault, if it has yet to begin at this moment.
    pub(super) fn due(&self, moment: Moment) -> Option<&Fault> {
        if self.is_for(moment) && self.is_armed.get() && self.beginning.get().is_none() {
            self.job.fault.as_ref()
        } else {
            None
        }
    }

    /// Lets the fault of a service begin, now or in its next turn that fits.
    pub(in crate::client::inside) async fn arm(&self) {
        self.is_armed.set(true);
        if self.is_for(Moment::Send) {
            self.note(self.for_listeners(|listener| discard(listener, Discard::Data)));
            self.cut_connections().iter().for_each(Connection::catch_next_request);
        } else if self.is_for(Moment::Running) {
            // The relay acknowledges each request at once, and a quick server does not. Behind a router, a busy program is left with a
            // request that it has to send again. So it gets its answer here, and loses its next request.
            self.stop_listening();
            self.stage.send_replace(Stage::Deaf);
            // The listener can have connections that the relay has not accepted yet.
            tokio::task::yield_now().await;
            let expects_answer = || self.cut_connections().iter().any(|it| it.was_just_asked(QUICK_ANSWER));
            wait_while(2 * QUICK_ANSWER, expects_answer).await;
            self.begin(None);
        }
    }

    /// Lets the fault begin if a SYN was lost: in the cut, or in the listener's filter.
    pub(in crate::client::inside) fn notice_connect(&self, is_cut_hit: bool) {
        let has_discarded = |(listener, _): &(TcpListener, _)| drops(listener).is_ok_and(|count| count > 0);
        if self.due(Moment::Connect).is_some() && (is_cut_hit || self.listeners.iter().any(has_discarded)) {
            self.begin(None);
        }
    }

    /// Lets the fault begin, unless it has begun. `reached` is the connection that has reached the moment.
    pub(super) fn begin(&self, reached: Option<&Connection>) {
        if self.beginning.get().is_some() {
            return;
        }
        let traffic = self.traffic.borrow();
        let current = reached.map(|connection| traffic.turns.index_of_current(connection.id));
        self.beginning.set(Some(Beginning {
            at: Instant::now(),
            port: reached.map(|connection| connection.port),
            lost: if self.is_for(Moment::Send) { None } else { current },
            turns: traffic.turns.all().len(),
        }));
        drop(traffic);
        self.stop_listening();
        self.stage.send_replace(Stage::Begun);
    }

    fn stop_listening(&self) {
        let Some(fault) = self.job.fault.as_ref().filter(|fault| !fault.ends_connection()) else { return };
        self.note(self.for_listeners(|listener| match (self.job.scope(), fault.action) {
            (Scope::All, Action::Drop) => discard(listener, Discard::Everything),
            (Scope::All, _) => refuse(listener, true),
            (Scope::Open | Scope::One, _) => discard(listener, Discard::Nothing),
        }));
        for connection in self.cut_connections() {
            connection.stand_in_for_cut();
        }
    }

    /// Waits until the program has acknowledged the last answers. Otherwise chance would decide whether a reset reaches an idle socket.
    pub(in crate::client::inside) async fn await_acknowledgements(&self) {
        let is_pending =
            || self.cut_connections().iter().any(|it| has_unacknowledged(&it.program) && !it.has_discarded());
        wait_while(LATEST_ACKNOWLEDGEMENT, is_pending).await;
    }

    /// Leaves the fault to the cut, which is now in force.
    pub(in crate::client::inside) fn hand_over(&self) {
        self.stage.send_replace(Stage::InForce);
        for connection in self.cut_connections() {
            connection.reset_if_hit();
            self.note(discard(&connection.program, Discard::Nothing));
        }
        self.note(
            self.for_listeners(|listener| discard(listener, Discard::Nothing).and(refuse(listener, false))),
        );
    }

    /// Lets the listener wait for the moment, if that comes with the connection of this number.
    ///
    /// A first request can arrive before its connection is accepted, so the listener has to discard it. A program that opens several
    /// connections at once is too quick for that. Then the listener discards from the start, which delays the earlier requests.
    pub(super) fn prepare_for(&self, next: usize) -> io::Result<()> {
        if let Some(Fault { turn: Some(turn), .. }) = self.due(Moment::Connect)
            && next == turn.place.connection
        {
            return self.for_listeners(|listener| discard(listener, Discard::Everything));
        }
        let Some(Fault { turn: Some(turn), is_repeated, .. }) = self.due(Moment::Send) else { return Ok(()) };
        if turn.place.request != 1 {
            return Ok(());
        }
        let discards = next == turn.place.connection || *is_repeated && next < turn.place.connection;
        self.for_listeners(|listener| {
            discard(listener, if discards { Discard::Data } else { Discard::Nothing })
        })
    }

    fn for_listeners(&self, change: impl Fn(&TcpListener) -> io::Result<()>) -> io::Result<()> {
        let mut own = self.listeners.iter().filter(|(_, further)| further.is_none());
        own.try_for_each(|(listener, _)| change(listener))
    }
}
