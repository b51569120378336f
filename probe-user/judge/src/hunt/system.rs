//! The seam between a hunt and the system that it hunts on.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

#[cfg(any(test, feature = "made-up"))]
pub use super::patroni::made_up::sample;
pub use super::patroni::{ActionKind, RecipeAction, Space, tolerable};

use super::{Disruption, Recipe, RecipeCut, patroni::Patroni, scenario::FindFacts};
use crate::record::View;
use netsplit_model::{accept::Accept, cluster::Inventory};

/// What a hunt has to know of a kind of system.
pub(super) trait Hunted {
    fn faults(&self, cluster: &Inventory) -> Box<dyn Faults>;

    /// Returns the limits beyond which a run is a find.
    fn tolerable(&self, cluster: &Inventory) -> Accept;

    /// Returns the text of a scenario that does what the recipe says. With `facts`, it is the file of a find.
    fn scenario(&self, recipe: &Recipe, facts: Option<&FindFacts<'_>>) -> String;

    /// Returns the story of a split brain. `view` is that of its beginning, and `old` is the node that no longer led.
    fn stayed_writable(&self, view: &View, old: Option<&str>) -> &'static str;
}

/// What a hunt can do to one cluster.
pub(super) trait Faults: Send + Sync {
    /// Returns everything that can be the first step, or a later one. The cuts come first.
    fn disruptions(&self, first: bool) -> Vec<Disruption>;

    /// Returns the recipes to begin with: first those with one step.
    fn likely(&self) -> Vec<Recipe>;

    /// Returns the cuts that do less, in the order in which a hunt tries them.
    fn simpler(&self, cut: RecipeCut) -> Vec<RecipeCut>;
}

pub(super) fn hunted() -> Box<dyn Hunted> {
    Box::new(Patroni)
}

/// The destination ports of the packets. `all` means all ports except 22 (SSH).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Ports {
    All,
    Postgres,
    Patroni,
}

impl Ports {
    /// Returns the name of the ports in a table.
    pub fn name(&self) -> &str {
        match self {
            Self::All => "all",
            Self::Postgres => "PostgreSQL",
            Self::Patroni => "REST API",
        }
    }

    /// Returns the packets to these ports in words.
    pub(super) fn packets(self) -> String {
        match self {
            Self::All => "packets".to_owned(),
            Self::Postgres => "packets to PostgreSQL".to_owned(),
            Self::Patroni => "packets to the REST API".to_owned(),
        }
    }

    /// Returns whether a leader needs them to stay the leader. Patroni reaches its own PostgreSQL over `lo`, and waits for it.
    pub(super) fn are_vital(self) -> bool {
        self != Self::Patroni
    }
}
