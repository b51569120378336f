//! The numbers of ports that a policy names by their servers.

use std::net::IpAddr;

use super::targets::{RuleTarget, Targets};
use crate::{
    cluster::{Inventory, Node, Target},
    policy::{Port, PortRange},
};

/// Returns the ports on the node itself.
pub(super) fn own(ports: &[Port], target: &RuleTarget<'_>, targets: &Targets<'_>) -> Vec<PortRange> {
    numbers(ports, target.node.as_slice(), targets)
}

/// Returns the ports on all peers. They are most often the same on every node.
pub(super) fn of_peers(ports: &[Port], targets: &Targets<'_>) -> Vec<PortRange> {
    let nodes = targets.cluster.map_or(&[][..], |cluster| &cluster.nodes);
    numbers(ports, &nodes.iter().collect::<Vec<_>>(), targets)
}

/// Returns the ports on these nodes, or the usual ones if there is none.
fn numbers(ports: &[Port], nodes: &[&Node], targets: &Targets<'_>) -> Vec<PortRange> {
    let usual = Node::new("", Target::Local, IpAddr::from([0; 4]));
    let nodes: &[&Node] = if nodes.is_empty() { &[&usual] } else { nodes };
    let store = targets.cluster.and_then(|cluster| cluster.setup().store);
    let mut all = Vec::new();
    for range in ports.iter().flat_map(|port| nodes.iter().flat_map(|node| port.on(node, store))) {
        // `postgres` can be a number that the rule has, too.
        if !all.contains(&range) {
            all.push(range);
        }
    }
    if ports.contains(&Port::Store) {
        for range in targets.cluster.iter().flat_map(|cluster| of_store(cluster)) {
            if !all.iter().any(|known| known.contains(range)) {
                all.push(range);
            }
        }
    }
    all
}

/// Returns the ports that the inventory has for the configuration store. They may not be the usual ones.
fn of_store(cluster: &Inventory) -> impl Iterator<Item = PortRange> {
    let port = |url: &String| url.trim_end_matches('/').rsplit_once(':')?.1.parse().ok();
    let ports = cluster.etcd.endpoints.iter().filter_map(port);
    ports.chain(cluster.patroni.store_ports.iter().copied()).map(|port| PortRange { first: port, last: port })
}
