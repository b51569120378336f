//! The seam between the observers and the kinds of system: which observers a cluster has, and who knows its roles.

use super::{
    address::Addresses,
    commands::{Repeated, RoleObserver, SharedRoles, node_roles},
    observers::{ObserveError, Observers},
    patroni::{etcd, rest, roles},
    postgres::{
        haproxy, inside::PostgresInside, open_session::KeptSession, peers::PeerObserver, pgbouncer::Pooler,
        port::PortObserver, session::socket_of,
    },
    process::Processes,
    subject::Reporter,
};
use crate::{
    access::Access,
    host::{is_here, is_own},
};
use netsplit_model::{
    cluster::{Inventory, Node},
    events::Watched,
    policy::Roles,
    system::SystemKind,
};

/// Reads the roles once. A cluster without a leader is an answer, not an error.
pub(crate) fn roles_now(inventory: &Inventory) -> Result<Roles, ObserveError> {
    match inventory.kind() {
        SystemKind::Patroni | SystemKind::Postgres => roles::roles_now(inventory),
        SystemKind::Commands | SystemKind::Nodes => Ok(Roles::said_by(&node_roles(inventory))),
    }
}

/// Returns the observers that use the network, with or without that of the leader key's lease.
pub(super) fn outside_of(
    reporter: &Reporter,
    inventory: &Inventory,
    access: &Access,
    with_lease: bool,
) -> Result<Observers, ObserveError> {
    let mut observers = Observers::default();
    for node in inventory.nodes.iter().filter(|_| inventory.kind().has_sql()) {
        observers.add(PortObserver::new(reporter, node, access), PortObserver::run);
        observers.add(KeptSession::new(reporter, node, access), KeptSession::run);
    }
    if inventory.kind() == SystemKind::Patroni {
        of_patroni(&mut observers, reporter, inventory, access, with_lease)?;
    }
    Ok(observers)
}

fn of_patroni(
    observers: &mut Observers,
    reporter: &Reporter,
    inventory: &Inventory,
    access: &Access,
    with_lease: bool,
) -> Result<(), ObserveError> {
    for node in &inventory.nodes {
        observers.add(rest::RestObserver::new(reporter, node, access), rest::RestObserver::run);
    }
    observers.add(rest::Cluster::new(reporter, inventory, access), rest::Cluster::run);
    if !inventory.etcd.endpoints.is_empty() {
        let gateways = etcd::gateways(inventory, access)?;
        if with_lease {
            observers.add(etcd::Lease::new(reporter, inventory, gateways.clone()), etcd::Lease::run);
        }
        observers.add(etcd::Keys::new(reporter, inventory, access, gateways), etcd::Keys::run);
    }
    Ok(())
}

/// Returns the observers of the nodes that this process can enter, and what they watch. Cuts do not affect Unix sockets and processes.
pub(super) fn inside(
    reporter: &Reporter,
    inventory: &Inventory,
    access: &Access,
    roles: &SharedRoles,
) -> (Observers, Vec<Watched>) {
    let mut observers = Observers::default();
    let here = inventory.machines().into_iter().filter(|machine| is_here(&machine.transport));
    let mut watched: Vec<_> = here.map(|machine| Watched::Node(machine.name.clone())).collect();
    for node in inventory.nodes.iter().filter(|node| is_here(&node.transport)) {
        if inventory.kind().has_sql() {
            of_postgres(&mut observers, reporter, inventory, node, access);
        }
        if let Some(role) = RoleObserver::new(reporter, inventory, node, roles) {
            observers.add(role, RoleObserver::run);
        }
        if let Some(ready) = Repeated::ready(reporter, inventory, node) {
            observers.add(ready, Repeated::run);
        }
        for process in Processes::all(reporter, inventory, node) {
            observers.add(process, Processes::run);
        }
    }
    for addresses in Addresses::all(reporter, inventory) {
        observers.add(addresses, Addresses::run);
    }
    if let Some(servers) = haproxy::Servers::new(reporter, inventory) {
        watched.push(Watched::Proxy);
        observers.add(servers, haproxy::Servers::run);
    }
    (observers, watched)
}

fn of_postgres(
    observers: &mut Observers,
    reporter: &Reporter,
    inventory: &Inventory,
    node: &Node,
    access: &Access,
) {
    let has_patroni = inventory.kind() == SystemKind::Patroni;
    if let Some(socket) = socket_of(node) {
        let inside = PostgresInside::new(reporter, node, access, socket);
        observers
            .add(if has_patroni { inside } else { inside.with_role(reporter, node) }, PostgresInside::run);
    }
    if let Some(socket) = &node.pgbouncer {
        observers.add(Pooler::new(reporter, node, socket), Pooler::run);
    }
    // If the node is this host itself, the observers here also check how it reaches its peers on other hosts.
    for peer in inventory.nodes.iter().filter(|peer| is_own(&node.transport) && !is_here(&peer.transport)) {
        let [postgres, patroni] = PeerObserver::both(reporter, &node.name, peer, access);
        observers.add(postgres, PeerObserver::run);
        if has_patroni {
            observers.add(patroni, PeerObserver::run);
        }
    }
}
