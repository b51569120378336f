//! The seam between a hunt and the system that it hunts on.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub use super::patroni::{ActionKind, RecipeAction, Space};

use super::{
    Disruption, Recipe, RecipeCut, described::Described, patroni::Patroni, refusal::Refusal,
    scenario::FindFacts,
};
use crate::policy_run::limits::default_outage;
use netsplit_history::View;
use netsplit_scenario::draft::{DraftPorts, ScenarioDraft};
use netsplit_spec::{
    accept::{Accept, TimeLimit},
    cluster::Inventory,
    policy::Port,
    system::{SystemFacts, Word},
};

/// What a hunt has to know of a kind of system.
pub(crate) trait Hunted {
    fn faults(&self, cluster: &Inventory) -> Box<dyn Faults>;

    /// Returns whether each of its labs has a client, whatever the inventory says.
    fn has_client_in_lab(&self) -> bool {
        false
    }

    /// Returns why a hunt could not do to this cluster what it has to.
    fn refusal(&self, _cluster: &Inventory) -> Option<Refusal> {
        None
    }

    /// Returns a scenario that does what the recipe says. With `facts`, it is the file of a find.
    fn scenario(&self, recipe: &Recipe, facts: Option<&FindFacts<'_>>) -> ScenarioDraft;

    /// Returns the system's own story of writes that were missing while two nodes were still writable.
    fn never_rejoined(&self) -> Option<&'static str> {
        None
    }

    /// Returns the story of writes that a new leader did not have.
    fn lacked_writes(&self) -> &'static str;

    /// Returns the story of a split brain. `view` is that of its beginning, and `old` is the node that no longer led.
    fn stayed_writable(&self, view: &View, old: Option<&str>) -> &'static str;
}

/// What a hunt can do to one cluster.
pub(crate) trait Faults: Send + Sync {
    /// Returns everything that can be the first step, or a later one. The cuts come first.
    fn disruptions(&self, first: bool) -> Vec<Disruption>;

    /// Returns the recipes to begin with: first those with one step.
    fn likely(&self) -> Vec<Recipe>;

    /// Returns the cuts that do less, in the order in which a hunt tries them.
    fn simpler(&self, cut: RecipeCut) -> Vec<RecipeCut>;

    /// Returns whether a run of the recipe can work, and can teach something.
    fn allows(&self, recipe: &Recipe) -> bool {
        recipe.makes_sense()
    }

    /// Returns whether a hunt shrinks a find before it looks for others. If not, it takes turns.
    fn shrinks_first(&self) -> bool {
        false
    }
}

/// Returns what hunts know of a system. `system` is missing under Patroni.
pub(crate) fn hunted(system: Option<&SystemFacts>) -> Box<dyn Hunted> {
    match system {
        None => Box::new(Patroni),
        Some(system) => Box::new(Described::of(system)),
    }
}

/// Names a system in a message.
pub(super) fn named(system: Option<&SystemFacts>) -> String {
    let Some(system) = system else { return "Patroni".to_owned() };
    system
        .name
        .as_ref()
        .map_or_else(|| "a system without a name".to_owned(), |name| format!("the system `{name}`"))
}

/// The destination ports of the packets. `all` means all ports except those of SSH.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Ports {
    All,
    Postgres,
    Patroni,
    /// A port of `[system]`, by its name there.
    Named(Word),
}

impl Ports {
    /// Returns the name of the ports in a table.
    pub fn name(&self) -> &str {
        match self {
            Self::All => "all",
            Self::Postgres => "PostgreSQL",
            Self::Patroni => "REST API",
            Self::Named(name) => name.as_str(),
        }
    }

    /// Returns the packets to these ports in words.
    pub(super) fn packets(self) -> String {
        match self {
            Self::All => "packets".to_owned(),
            Self::Postgres => "packets to PostgreSQL".to_owned(),
            Self::Patroni => "packets to the REST API".to_owned(),
            Self::Named(name) => format!("packets to the {name} port"),
        }
    }

    pub(super) fn in_a_rule(self) -> DraftPorts {
        match self {
            Self::All => DraftPorts::AllButSsh,
            Self::Postgres => DraftPorts::Own(Port::Postgres),
            Self::Patroni => DraftPorts::Own(Port::Patroni),
            Self::Named(name) => DraftPorts::Own(Port::Named(name)),
        }
    }

    /// Returns whether a leader needs them to stay the leader. Patroni reaches its own PostgreSQL over `lo`, and waits for it.
    pub(super) fn are_vital(self) -> bool {
        self != Self::Patroni
    }
}

/// Returns the limits beyond which a run is a find: those of the inventory, and a default for an outage.
pub(crate) fn tolerable(cluster: &Inventory) -> Accept {
    let mut limits = cluster.accept.clone();
    limits.outage.get_or_insert(TimeLimit::AtMost(default_outage(cluster)));
    // The last step of a hunt's scenario waits for a healthy cluster.
    limits.recovery.get_or_insert(TimeLimit::Any);
    limits
}
