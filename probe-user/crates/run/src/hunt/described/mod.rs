//! Hunts on a system that the table `[system]` describes. They know only its ports, its servers and its `failover`.

mod action;
mod scenario;
mod space;
#[cfg(test)]
mod tests;

use std::time::Duration;

pub use action::{ServerAction, ServerVerb};

use super::{
    Recipe,
    scenario::FindFacts,
    system::{Faults, Hunted},
};
use netsplit_history::View;
use netsplit_spec::{
    accept::{Accept, TimeLimit},
    cluster::Inventory,
    system::{System, SystemFacts},
};
use space::SystemSpace;

pub(super) struct Described {
    failover: Duration,
}

impl Described {
    pub(super) fn of(system: &SystemFacts) -> Self {
        Self { failover: system.failover.map_or_default(|span| span.0) }
    }
}

impl Hunted for Described {
    fn faults(&self, cluster: &Inventory) -> Box<dyn Faults> {
        Box::new(SystemSpace::of(cluster))
    }

    /// The writes of all clients count, because a system can do all its harm on the side that was cut off. An outage may be longer than a
    /// failover: a client can begin a write to the old leader at the last moment.
    fn tolerable(&self, cluster: &Inventory) -> Accept {
        let write = cluster.system.as_ref().map_or_default(System::timeout);
        let mut limits = cluster.accept.clone();
        limits.outage.get_or_insert(TimeLimit::AtMost(self.failover + write.max(self.failover / 2)));
        // The last step of a hunt's scenario waits for a healthy cluster.
        limits.recovery.get_or_insert(TimeLimit::Any);
        limits
    }

    fn scenario(&self, recipe: &Recipe, facts: Option<&FindFacts<'_>>) -> String {
        scenario::text(recipe, self.failover, facts)
    }

    /// Some managers leave an old leader to the operator. It still has its writes then.
    fn never_rejoined(&self) -> Option<&'static str> {
        Some("Two nodes stayed writable to the end, and the leader lacks what the other one acknowledged")
    }

    fn lacked_writes(&self) -> &'static str {
        "A new leader lacked the last acknowledged writes"
    }

    fn stayed_writable(&self, _: &View, _: Option<&str>) -> &'static str {
        "The old leader stayed writable beside the new one"
    }
}
