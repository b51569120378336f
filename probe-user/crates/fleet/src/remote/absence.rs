//! What it means that no new agent can be started on a host or in a pod.

use std::time::{Duration, Instant};

use super::Connection;
use crate::{
    kubernetes::{Duty, is_same_pod},
    session::Session,
};
use netsplit_base::{clock::BootInstant, threads::lock};
use netsplit_protocol::{
    agent::{RefusalReason, Refused},
    events::Reverted,
};

/// How long a pod or its container may take to start again. The kubelet waits up to five minutes before it restarts a container.
const LONGEST_START: Duration = Duration::from_mins(6);

/// What the attempts to reach a pod again have shown.
#[derive(Default)]
pub(super) struct Absence {
    since: Option<Instant>,
    /// When the API server last said that the pod or its container does not run.
    last_down: Option<BootInstant>,
    /// Whether the API server has not answered.
    pub(super) was_unreachable: bool,
    /// Whether the pod is deleted, and its cuts with it.
    pub(super) is_gone: bool,
}

/// How much later the API server may learn that a container runs.
const LAG: Duration = Duration::from_secs(2);

impl Absence {
    /// Returns until when a container that ended at this moment has not run.
    pub(super) fn down_until(&self, ended: BootInstant) -> BootInstant {
        let down = self.last_down.map_or_default(|last| last.since(ended).saturating_sub(LAG));
        ended + down.max(Duration::from_millis(1))
    }
}

impl Connection {
    /// Adds to the reason why no agent can take the place of the old one whether the host is expected back.
    pub(super) fn why_absent(&self, old: &Session, refused: Refused) -> Refused {
        let Some(pod) = self.order.host.pod() else { return self.perhaps_reset(old, refused) };
        let has_cuts = self.order.duty == Some(Duty::Cut) && !lock(&self.cuts).is_empty();
        if has_cuts && old.has_ended() && is_same_pod(pod, &old.hello.boot) == Some(false) {
            self.end_cuts(old, Reverted::POD_GONE, old.lost_since().unwrap_or_else(BootInstant::now));
            lock(&self.absence).is_gone = true;
        }
        let mut absence = lock(&self.absence);
        if refused.reason == RefusalReason::Reset {
            absence.last_down = Some(BootInstant::now());
        } else {
            absence.was_unreachable = true;
        }
        if absence.since.get_or_insert_with(Instant::now).elapsed() < LONGEST_START {
            return refused;
        }
        let said = format!("{} is not back after {} minutes", self.order.host, LONGEST_START.as_secs() / 60);
        Refused { reason: RefusalReason::Host, said, cause: Some(Box::new(refused)) }
    }

    /// If the host takes part in a run, the refusal also says that its watchdog or the cluster may have reset it.
    fn perhaps_reset(&self, old: &Session, refused: Refused) -> Refused {
        let has_watchdog =
            self.order.cluster.as_ref().is_some_and(|cluster| cluster.setup().watchdog == Some(true));
        // A started agent refuses for other reasons, such as an address that is not there.
        if !self.order.runs
            || !(has_watchdog || self.may_be_fenced())
            || refused.reason != RefusalReason::Host
        {
            return refused;
        }
        self.accept_fencing(old);
        let why = match (has_watchdog, self.is_fenced()) {
            (true, _) => "its watchdog may have reset it",
            (false, true) => "the cluster has fenced it",
            (false, false) => "the cluster may have fenced it",
        };
        let said = format!("{} does not answer, and {why}", self.order.host.host_name());
        Refused { reason: RefusalReason::Reset, said, cause: Some(Box::new(refused)) }
    }

    /// Returns why the cuts have ended if a new agent has another `boot` than the old one. In a pod, `boot` begins with the pod's `uid`.
    pub(super) fn why_cuts_ended(&self, old: &Session, new: &Session) -> &'static str {
        let [old, new] = [old, new].map(|session| session.hello.boot.split('/').next());
        if self.order.duty.is_some() && old != new { Reverted::POD_GONE } else { Reverted::RESET }
    }

    /// Returns what has happened to the host, by that reason.
    pub(super) fn reset_in_words(&self, why: &str) -> &'static str {
        match (why, self.order.duty) {
            (Reverted::POD_GONE, _) => "was replaced by a new pod",
            (_, Some(_)) => "has restarted its container",
            (_, None) => "was reset",
        }
    }
}
