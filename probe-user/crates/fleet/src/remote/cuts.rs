//! The cuts on a host, and how they have ended if their agent cannot say so.

use std::time::Duration;

use super::Connection;
use crate::session::Session;
use netsplit_base::{clock::BootInstant, threads::lock};
use netsplit_protocol::{
    agent::{CutNodes, RefusalReason, Refused, Request},
    cut::{Cut, CutId, CutStatus},
    events::{Event, Reverted, Source},
};

/// How long a host may be silent before a run gives up reverting a cut there.
const LONGEST_INTERRUPTION: Duration = Duration::from_secs(45);

/// A cut that was put in force on the host.
pub(super) struct HostCut {
    /// When its lease ends.
    deadline: BootInstant,
    /// The nodes for which the record has no end.
    nodes: Vec<String>,
    /// The last moment at which it was known to be in force, apart from the present agent's signs of life.
    in_force: BootInstant,
    /// Whether the present agent has made it or has found it. Only then do its signs of life say that the cut is in force.
    is_kept: bool,
}

impl HostCut {
    pub(super) fn of(cut: &Cut) -> Self {
        let nodes = cut.nodes.iter().map(|status| status.node.clone()).collect();
        Self { deadline: cut.deadline, nodes, in_force: BootInstant::now(), is_kept: true }
    }
}

impl Connection {
    /// Notes that the record has the beginning of a cut, so that its end cannot come before that.
    pub(super) fn is_in_force(&self, id: &CutId) {
        if let Some(cut) = lock(&self.cuts).get_mut(id) {
            cut.in_force = BootInstant::now();
        }
    }

    /// Records that all cuts of a session have ended at this moment, such as with a reset.
    pub(super) fn end_cuts(&self, old: &Session, why: &str, at: BootInstant) {
        self.leave_cuts(old);
        for (id, cut) in std::mem::take(&mut *lock(&self.cuts)) {
            self.tell_end(&id, &cut, why, at);
        }
    }

    /// Keeps what a session that has ended knew of its cuts.
    fn leave_cuts(&self, old: &Session) {
        for (id, cut) in lock(&self.cuts).iter_mut() {
            cut.nodes.retain(|node| !old.has_reported_end(id, node));
            if std::mem::take(&mut cut.is_kept) {
                cut.in_force = cut.in_force.max(old.last_alive());
            }
        }
    }

    /// Lets the new agent follow the cuts that the kernel still has, because their agent was killed. The old agent has reverted the others.
    pub(super) fn take_over_cuts(&self, old: &Session) {
        self.leave_cuts(old);
        let ids: Vec<_> = lock(&self.cuts).keys().cloned().collect();
        if ids.is_empty() {
            return;
        }
        let asked = BootInstant::now();
        // Otherwise the next agent finds out, or the revert does.
        let Ok(left) = self.call::<Vec<CutStatus>>(Request::Status) else { return };
        for id in ids {
            if left.iter().all(|cut| cut.id != id) {
                self.forget(&id);
                continue;
            }
            let is_kept = self.call::<()>(Request::Follow { cut: id.clone(), edges: Vec::new() }).is_ok();
            if let Some(cut) = lock(&self.cuts).get_mut(&id) {
                (cut.in_force, cut.is_kept) = (asked, is_kept);
            }
        }
    }

    /// Forgets a cut that the host no longer has. If the present agent never had it, it has gone with an earlier one.
    fn forget(&self, id: &CutId) {
        let cut = lock(&self.cuts).remove(id);
        if let Some(cut) = cut.filter(|cut| !cut.is_kept) {
            self.tell_end(id, &cut, Reverted::AGENT_GONE, cut.in_force);
        }
    }

    /// Records the end of a cut. The runner records the ends of leases.
    fn tell_end(&self, id: &CutId, cut: &HostCut, why: &str, at: BootInstant) {
        for node in cut.nodes.iter().filter(|_| at < cut.deadline) {
            let reverted = Reverted { cut: id.to_string(), why: why.to_owned(), rules: Vec::new() };
            self.order.events.send(Event::now(Some(node), Source::Cut, None, reverted).seen_at(at));
        }
    }

    /// Ends a cut on the host.
    pub(super) fn revert(&self, id: &CutId) -> Result<Vec<CutStatus>, Refused> {
        let ended = self.insist(&Request::Revert(id.clone(), CutNodes::All)).map_err(|refused| {
            let is_gone = lock(&self.absence).is_gone;
            let has_ended = (is_gone || self.is_fenced()) && !lock(&self.cuts).contains_key(id);
            let session = self.session();
            let may_return =
                self.order.runs && !session.answers() && session.silence() < LONGEST_INTERRUPTION;
            match refused.reason {
                _ if has_ended => Refused { reason: RefusalReason::NoSuchCut, ..refused },
                // With this reason, the runner asks again.
                RefusalReason::Host if may_return => Refused { reason: RefusalReason::Reset, ..refused },
                _ => refused,
            }
        });
        match &ended {
            Ok(_) => drop(lock(&self.cuts).remove(id)),
            Err(refused) if refused.reason == RefusalReason::NoSuchCut => self.forget(id),
            Err(_) => {}
        }
        ended
    }
}
