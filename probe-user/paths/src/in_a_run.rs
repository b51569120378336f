//! The paths of a cluster, as the record of a run has them.

use std::net::SocketAddr;

use crate::{KnownCluster, Need, Purpose, needs};
use netsplit_model::{
    cluster::{Inventory, Server, endpoint_address},
    events::{NeededPath, PathUse},
};

const ETCD_PORT: u16 = 2379;
const PGBOUNCER_PORT: u16 = 6432;

/// Returns the paths that follow from the inventory alone, each as open.
pub fn of_inventory(inventory: &Inventory) -> Vec<NeededPath> {
    let mut inventory = inventory.clone();
    // Advice has to know whether `failsafe_mode` would have worked.
    inventory.patroni.failsafe = Some(true);
    // Patroni uses each member of etcd, and the inventory may name the endpoint of only one.
    let whole = inventory.with_lab_machines().into_owned();
    for machine in whole.machines() {
        let is_named = |endpoint: &String| {
            endpoint_address(endpoint).is_none_or(|address| machine.addresses().any(|own| own == address))
        };
        if whole.all_servers_on(&machine.name).contains(&Server::Etcd)
            && !whole.etcd.endpoints.iter().any(is_named)
        {
            inventory.etcd.endpoints.push(format!("http://{}", SocketAddr::new(machine.address, ETCD_PORT)));
        }
    }
    let mut all = Vec::new();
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
            && inventory.node(&to).is_some_and(|node| node.pgbouncer.is_some())
        {
            port = PGBOUNCER_PORT;
        }
        let path = NeededPath::new(&from, &to, port, used_for);
        if !all.contains(&path) {
            all.push(path);
        }
    }
    all
}
