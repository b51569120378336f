//! The paths of a cluster, as the record of a run has them.

use std::collections::BTreeSet;

use crate::{KnownCluster, Need, Purpose, needs};
use netsplit_protocol::events::{NeededPath, PathUse};
use netsplit_spec::cluster::Inventory;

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
            Purpose::Replication | Purpose::StandbySource => PathUse::Replication,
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
    let all = all.into_iter().map(|(used_for, from, to, port)| NeededPath::new(&from, &to, port, used_for));
    behind_their_address(all.collect(), &inventory)
}

/// Clients know one address for several `HAProxy`s, but each of those connects from its machine's own.
fn behind_their_address(paths: Vec<NeededPath>, inventory: &Inventory) -> Vec<NeededPath> {
    let inventory = inventory.with_lab_machines();
    let Some(haproxy) = &inventory.haproxy else { return paths };
    // `netsplit discover` names no machines if each node has an `HAProxy`.
    let is_on_each_node = haproxy.on.is_empty() && inventory.virtual_address == Some(haproxy.primary.ip());
    let proxies = if is_on_each_node { &inventory.nodes } else { &haproxy.on };
    if proxies.is_empty() {
        return paths;
    }
    let is_entry = |name: &str| inventory.machine(name).is_none();
    let mut all = Vec::new();
    for path in paths {
        match path.used_for {
            PathUse::ProxyWrites | PathUse::ProxyChecks if is_entry(&path.from) => {
                all.extend(
                    proxies.iter().map(|proxy| NeededPath { from: proxy.name.clone(), ..path.clone() }),
                );
            }
            PathUse::Clients if is_entry(&path.to) && path.port == haproxy.primary.port() => {
                all.extend(proxies.iter().map(|proxy| NeededPath { to: proxy.name.clone(), ..path.clone() }));
            }
            _ => all.push(path),
        }
    }
    all.sort_by_key(|path| (path.used_for, path.from.clone(), path.to.clone(), path.port));
    all.dedup();
    all
}

#[test]
fn each_haproxy_behind_a_virtual_address_connects_from_its_own_node() {
    use netsplit_spec::cluster::{Client, HaproxyEndpoints, Node, Timings};
    let node = |last: u8| {
        Node::new(&format!("db{last}"), format!("ssh:db{last}").parse().unwrap(), [10, 0, 0, last].into())
    };
    let inventory = Inventory {
        virtual_address: Some([10, 0, 0, 50].into()),
        haproxy: Some(HaproxyEndpoints::at(([10, 0, 0, 50], 5000).into())),
        client: Some(Client {
            connect: "host=vip port=5000".to_owned(),
            from: Some("ssh:app".parse().unwrap()),
        }),
        ..Inventory::new("main", Timings::DEFAULT, vec![node(1), node(2)])
    };
    let paths = of_inventory(&inventory);
    let ends = |used_for| {
        let used = paths.iter().filter(|path| path.used_for == used_for);
        used.map(|path| format!("{}>{}", path.from, path.to)).collect::<Vec<_>>().join(" ")
    };
    assert_eq!(ends(PathUse::ProxyWrites), "db1>db1 db1>db2 db2>db1 db2>db2");
    assert_eq!(ends(PathUse::Clients), "ssh:app>db1 ssh:app>db2");
}
