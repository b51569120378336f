//! The times of a cut's run, and the steps that wait for them.

use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::limits::default_outage;
use netsplit_scenario::{
    Condition,
    draft::{DraftSpan, DraftStep},
};
use netsplit_spec::{
    accept::{Accept, Limit, TimeLimit},
    cluster::Inventory,
};

/// A cut is never shorter. A stranded place shows only after some seconds.
const SHORTEST_HOLD_S: u64 = 12;

/// The times of a run, in seconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct RunTimes {
    /// The longest outage that is no harm.
    pub outage_s: u64,
    /// How long the cut lasts. If clients cannot write then, it lasts up to a quarter longer.
    pub hold_s: u64,
    /// How long the run watches after the cut, at least.
    pub after_s: u64,
    /// How long the cluster may need to be healthy after that.
    pub recovery_s: u64,
}

impl RunTimes {
    /// Returns the times for a cluster. A cut lasts as long as `hold`, if that is longer than the longest outage that is no harm.
    pub fn of(cluster: &Inventory, hold: Option<Duration>) -> Self {
        let whole = |span: Duration| span.as_secs() + u64::from(span.subsec_nanos() > 0);
        let outage_s = whole(match cluster.accept.outage {
            Some(TimeLimit::AtMost(most)) => most,
            Some(TimeLimit::Any) | None => default_outage(cluster),
        });
        let hold_s = outage_s.max(hold.map_or(SHORTEST_HOLD_S, whole));
        let recovery_s = match cluster.accept.recovery {
            Some(TimeLimit::AtMost(most)) => whole(most),
            // TCP finds a path again after as long as it was cut. Then a failover may follow.
            _ => hold_s + hold_s / 4 + whole(cluster.failover()) + 10,
        };
        Self { outage_s, hold_s, after_s: (whole(cluster.failover()) / 4).max(4), recovery_s }
    }

    /// Returns the times for a cut that is longer by the longest outage that is no harm.
    pub(crate) fn longer(self) -> Self {
        Self { hold_s: self.hold_s + self.outage_s, recovery_s: self.recovery_s + self.outage_s, ..self }
    }

    /// Returns the longest time for which a place may be stranded, unless the inventory has a limit.
    pub(super) fn stranded_s(self) -> u64 {
        self.outage_s.min(self.hold_s * 3 / 4)
    }

    /// Returns all steps of a run, from those that make its cuts and hold them.
    pub(crate) fn steps_around(self, faults: Vec<DraftStep>) -> Vec<DraftStep> {
        let mut steps = vec![DraftStep::normal_operation(DraftSpan::Seconds(1.0))];
        steps.extend(faults);
        steps.push(DraftStep::revert());
        steps.push(watch_the_return(DraftSpan::whole_seconds(self.after_s)));
        steps
    }
}

/// Returns the steps that hold a cut for these seconds, and for a quarter more if clients cannot write then. The
/// inventory's `own` limits for a split brain and a stranded place can need longer.
pub(crate) fn holding(seconds: u64, own: &Accept) -> Vec<DraftStep> {
    let [length, overtime] = [seconds, (seconds / 4).max(1)].map(DraftSpan::whole_seconds);
    let mut steps = Vec::from(await_a_failover(length, overtime));
    let is_set = |limit: &Limit| limit.set_in(own).is_some_and(|most| most > 0.0 && most.is_finite());
    if [Limit::SPLIT_BRAIN, Limit::STRANDED].iter().any(is_set) {
        steps.push(DraftStep::until_limits_are_decided());
    }
    steps
}

/// Returns the steps that hold a fault for `length`, and for up to `overtime` more if clients cannot write then.
pub(crate) fn await_a_failover(length: DraftSpan, overtime: DraftSpan) -> [DraftStep; 2] {
    [
        DraftStep::wait(length).explained("Time for a failover, and for writes on both sides."),
        DraftStep::until(Condition::Writing, overtime),
    ]
}

/// Returns the step that follows the end of all faults.
pub(crate) fn watch_the_return(length: DraftSpan) -> DraftStep {
    DraftStep::wait(length).explained("A node that comes back can do harm, too.")
}
