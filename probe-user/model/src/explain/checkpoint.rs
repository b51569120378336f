//! Finds where a packet is checked: when it leaves one node, when it arrives at another, or both. Pure.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use ipnet::IpNet;
use probe_ebpf::abi::Way;

use netsplit_core::{
    cluster::{Inventory, Node, Target, endpoint_address},
    policy::{NodePlan, Peer, Plan, PlannedRule},
};
use netsplit_text::packet::Packet;

/// One node and direction in which a packet is checked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Checkpoint<'p> {
    pub node: &'p NodePlan,
    pub way: Way,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NoCheckpoint {
    /// The node that was named has no rules in this plan.
    #[error("the plan has no rule for the node `{node}`; it has rules for {known}")]
    NoSuchNode {
        node: String,
        /// The nodes that have rules.
        known: String,
    },
    #[error(
        "neither `{source_address}` nor `{destination}` is the address of a node that the plan has rules for ({known}); \
         name the node that handles the packet with --node"
    )]
    ForeignPacket {
        source_address: IpAddr,
        destination: IpAddr,
        /// The nodes that have rules.
        known: String,
    },
}

/// Returns where a packet is checked, in order. If `node` is given, only that node counts.
pub fn checkpoints<'p>(
    plan: &'p Plan,
    cluster: Option<&Inventory>,
    packet: &Packet,
    node: Option<&str>,
) -> Result<Vec<Checkpoint<'p>>, NoCheckpoint> {
    let known = || plan.nodes.iter().map(|node| node.node.as_str()).collect::<Vec<_>>().join(", ");
    let at = |address: IpAddr| {
        let has_it = |node: &&Node| node.addresses().any(|own| own == address);
        let node = cluster?.machines().into_iter().find(has_it)?;
        plan.nodes.iter().find(|planned| planned.node == node.name)
    };
    let (sender, receiver) = (at(packet.source), at(packet.destination));
    let the_only = match (node, plan.nodes.as_slice()) {
        (Some(name), nodes) => {
            let named = nodes.iter().find(|planned| planned.node == name);
            Some(named.ok_or_else(|| NoCheckpoint::NoSuchNode { node: name.to_owned(), known: known() })?)
        }
        (None, [only]) if sender.is_none() && receiver.is_none() => Some(only),
        (None, _) => None,
    };
    let checkpoint = |node, way| Checkpoint { node, way };
    if let Some(node) = the_only {
        if packet.way.is_none() && over_loopback(packet) {
            return Ok(vec![checkpoint(node, Way::Egress), checkpoint(node, Way::Ingress)]);
        }
        let sends = sender == Some(node) && receiver != Some(node);
        let natural = if sends { Way::Egress } else { Way::Ingress };
        return Ok(vec![checkpoint(node, packet.way.unwrap_or(natural))]);
    }
    let leaving =
        sender.filter(|_| packet.way != Some(Way::Ingress)).map(|node| checkpoint(node, Way::Egress));
    let arriving =
        receiver.filter(|_| packet.way != Some(Way::Egress)).map(|node| checkpoint(node, Way::Ingress));
    let checkpoints: Vec<_> = leaving.into_iter().chain(arriving).collect();
    if checkpoints.is_empty() {
        let (source_address, destination) = (packet.source, packet.destination);
        return Err(NoCheckpoint::ForeignPacket { source_address, destination, known: known() });
    }
    Ok(checkpoints)
}

/// Returns whether the node sends the packet to itself. It then uses `lo`, unless another interface is named.
pub fn over_loopback(packet: &Packet) -> bool {
    match packet.interface.as_deref() {
        Some(name) => name == "lo",
        None => packet.source == packet.destination || packet.source.is_loopback(),
    }
}

/// A row and a column of the matrix.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Party {
    /// The name in the table.
    pub name: String,
    /// The address of its packets.
    pub address: IpAddr,
    /// Where rules can be enforced for it; `None` for a host outside the plan and the inventory.
    pub target: Option<Target>,
}

/// How many prefixes in rules get a row of their own.
const MOST_PREFIXES: usize = 8;

/// Addresses for documentation (RFC 5737), which no host uses.
const STRANGERS: [Ipv4Addr; 3] =
    [Ipv4Addr::new(192, 0, 2, 1), Ipv4Addr::new(198, 51, 100, 1), Ipv4Addr::new(203, 0, 113, 1)];

/// Returns all parties that a plan may affect: the inventory's nodes, the plan's own targets, the peers that its rules
/// name, and an outside host if a rule applies to all peers. Other machines of the inventory count only if the plan concerns them.
pub fn parties(plan: &Plan, cluster: Option<&Inventory>) -> Vec<Party> {
    let concerns = |machine: &Node| {
        let names_it = |rule: &PlannedRule| names(rule, machine.address);
        plan.nodes.iter().any(|found| found.node == machine.name || found.rules.iter().any(names_it))
    };
    let mut nodes = cluster.map(Inventory::machines).unwrap_or_default();
    nodes.retain(|node| cluster.is_some_and(|cluster| cluster.node(&node.name).is_some()) || concerns(node));
    let node = |name: &str, address, target: &Target| Party {
        name: name.to_owned(),
        address,
        target: Some(target.clone()),
    };
    let mut parties: Vec<Party> =
        nodes.iter().map(|found| node(&found.name, found.address, &found.transport)).collect();
    for found in &plan.nodes {
        if !parties.iter().any(|party| party.target.as_ref() == Some(&found.target)) {
            parties.push(node(&found.node, Ipv4Addr::LOCALHOST.into(), &found.target));
        }
    }
    let outside = |name: String, address| Party { name, address, target: None };
    let rules = || plan.nodes.iter().flat_map(|node| &node.rules);
    let mut named: Vec<IpNet> = Vec::new();
    for prefix in rules().flat_map(|rule| &rule.peers).filter(|prefix| !prefix.addr().is_loopback()) {
        let is_party = parties.iter().any(|party| IpNet::from(party.address) == *prefix);
        // A rule that names a node has both of its addresses.
        let is_second = nodes.iter().any(|node| {
            let mut with_it = rules().filter(|rule| rule.peers.contains(prefix));
            node.rest_address.map(IpNet::from) == Some(*prefix)
                && with_it.all(|rule| names(rule, node.address))
        });
        if !is_party && !is_second && !named.contains(prefix) && named.len() < MOST_PREFIXES {
            named.push(*prefix);
        }
    }
    let known = known(cluster);
    parties.extend(named.into_iter().map(|prefix| {
        let address = an_address(prefix);
        let name = known.iter().find(|(_, known)| *known == address).map(|(name, _)| (*name).to_owned());
        outside(name.unwrap_or_else(|| Peer::Prefix(prefix).to_string()), address)
    }));
    if rules().any(|rule| rule.peers.is_empty()) {
        let foreign = |address: &&Ipv4Addr| !rules().any(|rule| names(rule, IpAddr::V4(**address)));
        let address = STRANGERS.iter().find(foreign).unwrap_or(&STRANGERS[0]);
        parties.push(outside("anyone else".to_owned(), IpAddr::V4(*address)));
    }
    parties
}

fn names(rule: &PlannedRule, address: IpAddr) -> bool {
    rule.peers.iter().any(|prefix| prefix.contains(&address))
}

/// Returns hosts in the inventory that are not nodes.
fn known(cluster: Option<&Inventory>) -> Vec<(&'static str, IpAddr)> {
    let Some(cluster) = cluster else { return Vec::new() };
    let endpoints = cluster.etcd.endpoints.iter();
    let dcs = endpoints.filter_map(|endpoint| Some(("dcs", endpoint_address(endpoint)?)));
    let haproxy = cluster.haproxy.iter().map(|haproxy| ("haproxy", haproxy.primary.ip()));
    let sources = cluster.patroni.standby_cluster.iter().flatten().map(|address| ("source", *address));
    dcs.chain(haproxy).chain(sources).collect()
}

/// Returns an address of the prefix: the address itself if the prefix has only one, otherwise that of the first host.
fn an_address(prefix: IpNet) -> IpAddr {
    match (prefix.prefix_len() == prefix.max_prefix_len(), prefix.addr()) {
        (true, address) => address,
        (false, IpAddr::V4(network)) => Ipv4Addr::from(u32::from(network) + 1).into(),
        (false, IpAddr::V6(network)) => Ipv6Addr::from(u128::from(network) + 1).into(),
    }
}
