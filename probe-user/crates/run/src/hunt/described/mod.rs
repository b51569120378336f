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
use netsplit_scenario::draft::ScenarioDraft;
use netsplit_spec::{cluster::Inventory, system::SystemFacts};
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

    fn scenario(&self, recipe: &Recipe, facts: Option<&FindFacts<'_>>) -> ScenarioDraft {
        scenario::draft(recipe, self.failover, facts)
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
