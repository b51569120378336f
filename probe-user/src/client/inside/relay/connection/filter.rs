//! Discards the requests of a connection before TCP acknowledges them.

use std::{rc::Rc, time::Duration};

use rustix::net::{connect_unspec, sockopt::set_tcp_quickack};
use tokio::{task::spawn_local, time::sleep};

use super::Connection;
use crate::client::{
    give_up::State,
    inside::{
        options::{Discard, discard, drops},
        relay::Stage,
    },
    job::Action,
};

/// The pause between two looks at a socket's filter.
const GLANCE: Duration = Duration::from_millis(5);

impl Connection {
    /// Does what the cut will do, until that is in force.
    pub(in crate::client::inside::relay) fn stand_in_for_cut(self: &Rc<Self>) {
        self.discard_requests();
        let connection = Rc::clone(self);
        spawn_local(async move {
            while *connection.relay.stage.borrow() < Stage::InForce {
                connection.reset_if_hit();
                sleep(GLANCE).await;
            }
        });
    }

    pub(in crate::client::inside::relay) fn reset_if_hit(&self) {
        let resets = self.relay.job.fault.as_ref().is_some_and(|fault| fault.action == Action::Reset);
        if resets && self.has_discarded() && self.is_established() && connect_unspec(&self.program).is_ok() {
            self.relay.traffic.borrow_mut().reset.push(self.port);
        }
    }

    /// Acknowledges what has arrived, and no later data.
    fn discard_requests(&self) {
        if self.earlier_drops.get().is_none() {
            self.earlier_drops.set(drops(&self.program).ok());
        }
        self.relay.note(discard(&self.program, Discard::Data));
        self.relay.note(set_tcp_quickack(&self.program, true).map_err(Into::into));
    }

    pub(in crate::client::inside::relay) fn has_discarded(&self) -> bool {
        drops(&self.program).ok() > self.earlier_drops.get().or(Some(0))
    }

    pub(in crate::client::inside::relay) fn catch_next_request(self: &Rc<Self>) {
        if self.earlier_drops.get().is_none() {
            self.discard_requests();
            spawn_local(Rc::clone(self).catch_request());
        }
    }

    /// Begins the fault when the socket has discarded a request. The program's kernel sends that again, and then meets the cut.
    pub(super) async fn catch_request(self: Rc<Self>) {
        // The connection has ended if only this task has it.
        while self.relay.beginning.get().is_none() && Rc::strong_count(&self) > 1 {
            let now = drops(&self.program).ok();
            // The kernel also counts the program's keepalive probes as discarded.
            if now != self.earlier_drops.get()
                && self.of_program().is_none_or(|socket| socket.state != State::Idle)
            {
                return self.relay.begin(Some(&self));
            }
            self.earlier_drops.set(now);
            sleep(GLANCE).await;
        }
    }
}
