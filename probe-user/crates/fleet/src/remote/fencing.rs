//! A silent host of which the cluster says that it has fenced it. Such a host need not come back.

use super::Connection;
use crate::session::Session;
use netsplit_base::{clock::BootInstant, threads::lock};
use netsplit_protocol::{
    agent::{Agent, CutNodes, Request, TO_THE_END},
    cut::CutId,
    events::{Reverted, TO_SWITCH_OFF},
};
use netsplit_spec::cluster::Inventory;

/// What the controller knows of the fencing of a host.
#[derive(Default)]
pub(super) enum Fence {
    #[default]
    None,
    /// The cluster has reported one at this moment.
    Reported(BootInstant),
    /// The record says that the host is down, and that these cuts have ended with it.
    Down(Vec<CutId>),
}

impl Connection {
    pub(super) fn may_be_fenced(&self) -> bool {
        self.order.runs && self.order.cluster.as_ref().is_some_and(Inventory::is_fencing)
    }

    pub(super) fn is_fenced(&self) -> bool {
        matches!(*lock(&self.fence), Fence::Down(_))
    }

    pub(super) fn note_fencing(&self, at: BootInstant) {
        let mut fence = lock(&self.fence);
        if !matches!(*fence, Fence::Down(_)) {
            *fence = Fence::Reported(at);
        }
    }

    /// Records that a host which takes no new connection is down, if it has been silent since its fencing was reported.
    pub(super) fn accept_fencing(&self, old: &Session) {
        let mut fence = lock(&self.fence);
        let Fence::Reported(at) = *fence else { return };
        let last_message = BootInstant::now() - old.silence();
        if last_message > at + TO_SWITCH_OFF {
            return;
        }
        *fence = Fence::Down(lock(&self.cuts).keys().cloned().collect());
        old.give_up();
        let lost = old.lost_since().unwrap_or_else(BootInstant::now);
        old.was_reset();
        self.end_cuts(old, Reverted::RESET, lost);
    }

    /// Forgets the fencing, because a new agent runs. If the host has not booted, it corrects the record, and ends the cuts there.
    pub(super) fn end_fencing(&self, old: &Session, new: &Session) {
        let Fence::Down(cuts) = std::mem::take(&mut *lock(&self.fence)) else { return };
        if new.hello.boot == old.hello.boot {
            old.ran_on();
            for cut in cuts {
                // The old agent may have reverted it, and its lease ends it in any case.
                let _ = new.ask(Request::Revert(cut, CutNodes::All), TO_THE_END);
            }
        }
    }
}
