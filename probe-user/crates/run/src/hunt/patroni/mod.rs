//! Hunts on PostgreSQL under Patroni.

mod action;
mod scenario;
mod space;
#[cfg(test)]
mod tests;

pub use action::{ActionKind, RecipeAction};
pub use space::Space;

use super::{
    Recipe,
    refusal::Refusal,
    scenario::FindFacts,
    system::{Faults, Hunted},
};
use netsplit_history::View;
use netsplit_scenario::draft::ScenarioDraft;
use netsplit_spec::cluster::{Inventory, Server};

pub(super) struct Patroni;

impl Hunted for Patroni {
    fn faults(&self, cluster: &Inventory) -> Box<dyn Faults> {
        let space = Space::of(cluster);
        if cluster.pods().is_empty() { Box::new(space) } else { Box::new(space::InPods(space)) }
    }

    fn has_client_in_lab(&self) -> bool {
        true
    }

    fn refusal(&self, cluster: &Inventory) -> Option<Refusal> {
        cluster.api_server()?.is_empty().then(|| Refusal {
            why: format!(
                "a hunt on `{}` could not cut a pod off from the API server: its addresses are unknown",
                cluster.name()
            ),
            fix: "add `api` to [kubernetes], or run `netsplit discover` again".to_owned(),
        })
    }

    fn scenario(&self, recipe: &Recipe, facts: Option<&FindFacts<'_>>) -> ScenarioDraft {
        recipe.scenario(facts)
    }

    fn lacked_writes(&self) -> &'static str {
        "A standby was promoted that lacked the last acknowledged writes"
    }

    fn stayed_writable(&self, view: &View, old: Option<&str>) -> &'static str {
        match old.and_then(|node| view.processes.get(&(node.to_owned(), Server::Patroni))) {
            Some(None) => "The old primary stayed writable, because its Patroni no longer ran",
            _ => "The old primary stayed writable, although its Patroni ran",
        }
    }
}
