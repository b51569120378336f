//! What only a run under Patroni has.

use std::collections::BTreeMap;

use super::attempt::{Attempt, EarlyEnd};
use netsplit_model::cluster::Inventory;
use netsplit_record::{View, in_order};

impl Attempt<'_> {
    /// Refuses a cluster in maintenance mode, because Patroni would not repair there what the scenario breaks.
    pub(super) fn check_maintenance(&mut self) -> Result<(), EarlyEnd> {
        self.wait_for_arrival(|events| View::after(in_order(events)).list.is_some());
        if View::after(in_order(&self.live.events)).list.is_none_or(|list| !list.paused) {
            return Ok(());
        }
        let in_lab = self.inventory.lab.as_ref().map(|lab| {
            format!(" (in this lab: `netsplit lab exec --name {} mon -- patronictl resume`)", lab.name)
        });
        Err(EarlyEnd::Failed(format!(
            "Patroni is in maintenance mode, so the run did not start. In this mode, Patroni neither starts PostgreSQL again nor \
             promotes a standby. `patronictl resume` ends it{}",
            in_lab.unwrap_or_default()
        )))
    }
}

/// Returns the versions of the cluster's programs. `installed` are those that its hosts have.
pub(super) fn versions(
    inventory: &Inventory,
    installed: BTreeMap<String, String>,
) -> BTreeMap<String, String> {
    let mut versions: BTreeMap<_, _> =
        inventory.setup().version.map(|version| ("patroni".to_owned(), version)).into_iter().collect();
    versions.extend(installed);
    // A host can have an etcd that the cluster does not use.
    if inventory.setup().store.is_some_and(|store| !store.is_etcd()) {
        versions.remove("etcd");
    }
    versions
}
