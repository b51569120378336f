//! What a run checks and notes at its start.

use std::collections::BTreeMap;

use netsplit_history::View;
use netsplit_spec::cluster::Inventory;

/// Refuses a cluster in maintenance mode, because Patroni would not repair there what the scenario breaks.
pub fn refusal(cluster: &Inventory, view: &View) -> Option<String> {
    view.list.as_ref().filter(|list| list.paused)?;
    let in_lab = cluster.lab.as_ref().map(|lab| {
        format!(" (in this lab: `netsplit lab exec --name {} mon -- patronictl resume`)", lab.name)
    });
    Some(format!(
        "Patroni is in maintenance mode, so the run did not start. In this mode, Patroni neither starts PostgreSQL again nor \
         promotes a standby. `patronictl resume` ends it{}",
        in_lab.unwrap_or_default()
    ))
}

/// Returns the versions of the cluster's programs. `installed` are those that its hosts have.
pub fn versions(cluster: &Inventory, installed: BTreeMap<String, String>) -> BTreeMap<String, String> {
    let setup = cluster.setup();
    let mut versions = BTreeMap::from_iter(setup.version.map(|version| ("patroni".to_owned(), version)));
    versions.extend(installed);
    // A host can have an etcd that the cluster does not use.
    if setup.store.is_some_and(|store| !store.is_etcd()) {
        versions.remove("etcd");
    }
    versions
}
