//! What the judge has to know of a kind of system. Hunts have a trait of their own, `Hunted`.

use std::collections::BTreeMap;

use crate::{
    compare::{Factor, Measure, VariantError, check_described_factor},
    patroni::{Patroni, Postgres},
};
use netsplit_history::View;
use netsplit_spec::{
    cluster::{Inventory, PatroniSetup},
    system::SystemKind,
};

/// The versions of programs, by their names.
pub(crate) type Versions = BTreeMap<String, String>;

/// What a kind of system adds to runs and comparisons. The defaults are those of a system that commands describe.
pub(crate) trait Judged {
    /// Returns whether the record has the first look at all that health depends on. A cluster of which nothing is known lacks nothing.
    fn is_seen(&self, cluster: &Inventory, view: &View) -> bool {
        let has_ready = cluster.system.as_ref().is_some_and(|system| system.ready.is_some());
        (cluster.why_no_roles().is_some() || view.roles.iter().count() == cluster.nodes.len())
            && (!has_ready || view.commands.len() == cluster.nodes.len())
    }

    /// Returns why the cluster would not react to a fault.
    fn refusal(&self, _cluster: &Inventory, _view: &View) -> Option<String> {
        None
    }

    /// Returns the versions of the cluster's programs. `installed` are those that its hosts have.
    fn versions(&self, cluster: &Inventory, mut installed: Versions) -> Versions {
        installed.retain(|name, _| name == "postgresql" || name == "haproxy" && cluster.haproxy.is_some());
        installed
    }

    /// Returns the settings that a record keeps.
    fn setup(&self, cluster: &Inventory) -> PatroniSetup {
        PatroniSetup { haproxy: cluster.haproxy.as_ref().map(|_| true), ..PatroniSetup::default() }
    }

    /// Returns the numbers that comparisons have only for this kind.
    fn measures(&self) -> &'static [Measure] {
        &[]
    }

    /// Refuses a factor that this cluster does not have.
    fn check_factor(&self, factor: &Factor, cluster: &Inventory) -> Result<(), VariantError> {
        check_described_factor(factor, cluster)
    }
}

struct Described;

impl Judged for Described {}

pub(crate) fn judged(kind: SystemKind) -> &'static dyn Judged {
    match kind {
        SystemKind::Patroni => &Patroni,
        SystemKind::Postgres => &Postgres,
        SystemKind::Commands | SystemKind::Nodes => &Described,
    }
}
