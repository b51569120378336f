//! Finds where a packet is checked: when it leaves one node, when it arrives at another, or both. Pure.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use ipnet::IpNet;
use probe_ebpf::abi::Way;

use netsplit_spec::{
    cluster::{Inventory, Node, Target, endpoint_address},
    packet::Packet,
    policy::{NodePlan, Peer, Plan, PlannedRule},
};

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
    let sender = node_with_address(plan, cluster, packet.source);
    let receiver = node_with_address(plan, cluster, packet.destination);
    if let Some(name) = node {
        let Some(named) = plan.nodes.iter().find(|planned| planned.node == name) else {
            return Err(NoCheckpoint::NoSuchNode { node: name.to_owned(), known: node_names(plan) });
        };
        let sends = sender == Some(named) && receiver != Some(named);
        return Ok(checkpoints_on(named, packet, if sends { Way::Egress } else { Way::Ingress }));
    }
    if let ([only], None, None) = (plan.nodes.as_slice(), sender, receiver) {
        return Ok(checkpoints_on(only, packet, Way::Ingress));
    }

    let mut checkpoints = Vec::new();
    if let Some(node) = sender
        && packet.way != Some(Way::Ingress)
    {
        checkpoints.push(Checkpoint { node, way: Way::Egress });
    }
    if let Some(node) = receiver
        && packet.way != Some(Way::Egress)
    {
        checkpoints.push(Checkpoint { node, way: Way::Ingress });
    }
    if checkpoints.is_empty() {
        return Err(NoCheckpoint::ForeignPacket {
            source_address: packet.source,
            destination: packet.destination,
            known: node_names(plan),
        });
    }
    Ok(checkpoints)
}

/// Returns where one node checks a packet. `default_way` applies if the packet names no direction and does not use `lo`.
fn checkpoints_on<'p>(node: &'p NodePlan, packet: &Packet, default_way: Way) -> Vec<Checkpoint<'p>> {
    match packet.way {
        Some(way) => vec![Checkpoint { node, way }],
        None if over_loopback(packet) => {
            vec![Checkpoint { node, way: Way::Egress }, Checkpoint { node, way: Way::Ingress }]
        }
        None => vec![Checkpoint { node, way: default_way }],
    }
}

/// Returns the plan's entry for the first machine of the inventory that has this address.
fn node_with_address<'p>(
    plan: &'p Plan,
    cluster: Option<&Inventory>,
    address: IpAddr,
) -> Option<&'p NodePlan> {
    let machines = cluster?.machines();
    let machine = machines.iter().find(|machine| machine.addresses().any(|other| other == address))?;
    plan.nodes.iter().find(|planned| planned.node == machine.name)
}

fn node_names(plan: &Plan) -> String {
    plan.nodes.iter().map(|node| node.node.as_str()).collect::<Vec<_>>().join(", ")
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
    let machines = concerned_machines(plan, cluster);
    let mut parties = Vec::new();
    for machine in &machines {
        let target = Some(machine.transport.clone());
        parties.push(Party { name: machine.name.clone(), address: machine.address, target });
    }
    for node in &plan.nodes {
        if !parties.iter().any(|party| party.target.as_ref() == Some(&node.target)) {
            let target = Some(node.target.clone());
            parties.push(Party { name: node.node.clone(), address: Ipv4Addr::LOCALHOST.into(), target });
        }
    }
    for prefix in outside_prefixes(plan, &parties, &machines) {
        parties.push(party_of_prefix(prefix, cluster));
    }
    if all_rules(plan).any(|rule| rule.peers.is_empty()) {
        parties.push(Party { name: "anyone else".to_owned(), address: unnamed_address(plan), target: None });
    }
    parties
}

/// Returns all nodes of the inventory, and those of its other machines that the plan concerns.
fn concerned_machines<'c>(plan: &Plan, cluster: Option<&'c Inventory>) -> Vec<&'c Node> {
    let Some(cluster) = cluster else { return Vec::new() };
    let mut machines = cluster.machines();
    machines.retain(|machine| {
        let is_node = cluster.node(&machine.name).is_some();
        let has_rules = plan.nodes.iter().any(|planned| planned.node == machine.name);
        is_node || has_rules || is_named(plan, machine.address)
    });
    machines
}

/// Returns the first prefixes in the rules that stand for none of these parties.
fn outside_prefixes(plan: &Plan, parties: &[Party], machines: &[&Node]) -> Vec<IpNet> {
    let mut prefixes = Vec::new();
    for &prefix in all_rules(plan).flat_map(|rule| &rule.peers) {
        if prefixes.len() == MOST_PREFIXES {
            break;
        }
        let is_party = parties.iter().any(|party| IpNet::from(party.address) == prefix)
            || machines.iter().any(|machine| is_second_address(plan, machine, prefix));
        if !is_party && !prefix.addr().is_loopback() && !prefixes.contains(&prefix) {
            prefixes.push(prefix);
        }
    }
    prefixes
}

/// Returns whether the prefix is the machine's REST address, and each rule with it also has the machine's main address.
/// A rule that names a node has both of its addresses.
fn is_second_address(plan: &Plan, machine: &Node, prefix: IpNet) -> bool {
    let mut rules_with_prefix = all_rules(plan).filter(|rule| rule.peers.contains(&prefix));
    machine.rest_address.map(IpNet::from) == Some(prefix)
        && rules_with_prefix.all(|rule| names(rule, machine.address))
}

/// Returns the party for a prefix. It has a name such as `dcs` if the inventory knows its address.
fn party_of_prefix(prefix: IpNet, cluster: Option<&Inventory>) -> Party {
    let address = an_address(prefix);
    let name = match known(cluster).into_iter().find(|(_, known)| *known == address) {
        Some((name, _)) => name.to_owned(),
        None => Peer::Prefix(prefix).to_string(),
    };
    Party { name, address, target: None }
}

/// Returns an address that no host uses, if possible one that no rule names.
fn unnamed_address(plan: &Plan) -> IpAddr {
    let addresses = STRANGERS.map(IpAddr::V4);
    addresses.into_iter().find(|address| !is_named(plan, *address)).unwrap_or(addresses[0])
}

fn all_rules(plan: &Plan) -> impl Iterator<Item = &PlannedRule> {
    plan.nodes.iter().flat_map(|node| &node.rules)
}

/// Returns whether any rule has the address among its peers.
fn is_named(plan: &Plan, address: IpAddr) -> bool {
    all_rules(plan).any(|rule| names(rule, address))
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
