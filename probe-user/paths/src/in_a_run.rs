//! The paths of a cluster, as the record of a run has them.

use std::collections::BTreeSet;

use crate::{KnownCluster, Need, Purpose, needs};
use netsplit_model::{
    cluster::Inventory,
    events::{NeededPath, PathUse},
};

/// Returns the paths that follow from the inventory alone, each as open.
pub fn of_inventory(inventory: &Inventory) -> Vec<NeededPath> {
    let mut inventory = inventory.clone();
    // Advice has to know whether `failsafe_mode` would have worked.
    inventory.patroni.failsafe = Some(true);
    let mut all = BTreeSet::new();
    for Need { from, to, mut port, purpose, .. } in needs(&KnownCluster::new(&inventory)) {
        let used_for = match purpose {
            Purpose::Entry
            | Purpose::ListedNode
            | Purpose::VirtualAddress(_)
            | Purpose::FollowedPrimary
            | Purpose::SystemClient(_) => PathUse::Clients,
            Purpose::ProxyWrites => PathUse::ProxyWrites,
            Purpose::ProxyChecksPrimary => PathUse::ProxyChecks,
            Purpose::StoreClient => PathUse::Store,
            Purpose::StorePeer if from != to => PathUse::StorePeer,
            Purpose::OwnPostgres => PathUse::OwnPostgres,
            Purpose::Replication => PathUse::Replication,
            Purpose::LeaderRace | Purpose::Failsafe => PathUse::RestApi,
            Purpose::SystemPort(_) => PathUse::Peer,
            _ => continue,
        };
        if used_for == PathUse::ProxyWrites
            && let Some(node) = inventory.node(&to).filter(|node| node.pgbouncer.is_some())
        {
            port = node.pgbouncer_port();
        }
        all.insert((used_for, from, to, port));
    }
    all.into_iter().map(|(used_for, from, to, port)| NeededPath::new(&from, &to, port, used_for)).collect()
}
