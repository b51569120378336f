//! Which observers a cluster of PostgreSQL has.

use std::future;

use super::{
    patroni::{etcd, rest, rounds::Rounds},
    postgres::{
        haproxy, inside::PostgresInside, open_session::KeptSession, peers::PeerObserver, pgbouncer::Pooler,
        port::PortObserver, stopping::ShutdownObserver,
    },
};
use crate::{access::Access, examine::configured, store_timeouts, system::has_patroni};
use netsplit_host::{is_here, is_own};
use netsplit_node::observe::{InsideObservers, ObserveError, Observers, Reporter};
use netsplit_protocol::events::{EtcdTimeout, Source, Watched};
use netsplit_spec::cluster::{Inventory, Node};

/// Returns the observers of one site's Patroni and store, which use the network.
pub(crate) fn outside_of_site(reporter: &Reporter, site: &Inventory) -> Result<Observers, ObserveError> {
    let (mut observers, access) = (Observers::default(), Access::of(site));
    of_patroni(&mut observers, reporter, site, &access, false)?;
    observers.add((reporter.clone(), site.clone(), access), async |(reporter, site, access)| {
        if let Some(configured) = configured(&site, &access).await {
            reporter.send(None, Source::Patroni, configured);
        }
        future::pending::<()>().await;
    });
    Ok(observers)
}

/// Returns the observers that use the network, with or without that of the leader key's lease.
pub(crate) fn outside_of(
    reporter: &Reporter,
    inventory: &Inventory,
    access: &Access,
    with_lease: bool,
) -> Result<Observers, ObserveError> {
    let mut observers = Observers::default();
    for node in &inventory.nodes {
        let port = PortObserver::new(reporter, node, access);
        let kept = KeptSession::new(reporter, node, access, port.takes_none());
        observers.add(port, PortObserver::run);
        observers.add(kept, KeptSession::run);
    }
    if has_patroni(inventory) {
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
    if !inventory.etcd_urls().is_empty() {
        let gateways = etcd::gateways(inventory, access)?;
        if with_lease {
            observers.add(etcd::Lease::new(reporter, inventory, gateways.clone()), etcd::Lease::run);
        }
        observers.add(etcd::Terms::new(reporter, inventory, gateways.clone()), etcd::Terms::run);
        observers.add(etcd::Members::new(reporter, inventory, gateways.clone()), etcd::Members::run);
        observers.add(etcd::Keys::new(reporter, inventory, access, gateways), etcd::Keys::run);
    }
    Ok(())
}

/// Returns the observers of the nodes that this process can enter, and of the load balancers.
pub(crate) fn inside(reporter: &Reporter, inventory: &Inventory, access: &Access) -> InsideObservers {
    let mut inside = InsideObservers::default();
    for node in inventory.nodes.iter().filter(|node| is_here(&node.transport)) {
        of_postgres(&mut inside.observers, reporter, inventory, node, access);
    }
    if let Some(servers) = haproxy::Servers::new(reporter, inventory) {
        inside.watched.push(Watched::Proxy);
        inside.observers.add(servers, haproxy::Servers::run);
    }
    for proxy in haproxy::FurtherProxy::all(reporter, inventory) {
        inside.observers.add(proxy, haproxy::FurtherProxy::run);
    }
    if has_patroni(inventory) && !inventory.etcd_urls().is_empty() {
        report_etcd_timeouts(reporter, inventory);
    }
    for (name, site) in inventory.paired_sites().filter(|(_, site)| site.haproxy.is_some()) {
        let cluster = inventory.cluster_of(&site.machines[0]);
        if let Some(servers) = haproxy::Servers::new(&reporter.of_site(name), &cluster) {
            inside.observers.add(servers, haproxy::Servers::run);
        }
    }
    inside
}

fn report_etcd_timeouts(reporter: &Reporter, inventory: &Inventory) {
    for machine in inventory.with_lab_machines().machines() {
        if is_here(&machine.transport)
            && let Some(timeouts) = store_timeouts::of_member(machine)
        {
            let timeout = EtcdTimeout { election_ms: timeouts.election_ms.into() };
            reporter.send(Some(&machine.name), Source::Etcd, timeout);
        }
    }
}

fn of_postgres(
    observers: &mut Observers,
    reporter: &Reporter,
    inventory: &Inventory,
    node: &Node,
    access: &Access,
) {
    let has_patroni = has_patroni(inventory);
    if node.socket_dir.is_some() {
        let inside = PostgresInside::new(reporter, node, access);
        observers
            .add(if has_patroni { inside } else { inside.with_role(reporter, node) }, PostgresInside::run);
    }
    if has_patroni && let Some(rounds) = Rounds::new(reporter, node, access) {
        observers.add(rounds, Rounds::run);
    }
    observers.add(ShutdownObserver::new(reporter, node), ShutdownObserver::run);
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
