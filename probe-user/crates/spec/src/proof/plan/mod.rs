//! The edges of a plan, and the probes that can be made on them.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use ipnet::IpNet;

use super::{
    PlannedEdge, PlannedProbe, ProbeKind, ProbeMet,
    outside::{OutsidePeer, outside_peers},
    path::{ExpectedResult, Path, ProbeEnd, Rules},
};
use crate::{
    cluster::{Inventory, Node, Server},
    policy::{CLIENT_PORTS, NodePlan, Plan, PlannedRule, PortRange, Protocol, part_of},
};

/// The port to probe for a rule without ports, if no inventory gives a better one: discard (RFC 863).
const ANY_PORT: u16 = 9;

/// The port to probe for a rule without ports, if an earlier cut decides the packets for the usual one: echo (RFC 862).
const SPARE_PORT: u16 = 7;

/// How often `apply --prove` tries a connection through a rule that hits only some. A loss of 5 % misses all of them once in 28,000 times.
pub(super) const MANY_TRIES: u32 = 200;

/// The name of the peer of a rule without `peers`, if no inventory has nodes for it.
pub const EVERYONE: &str = "everyone";

/// Why a run sends no probe to or from a machine of etcd or `HAProxy`.
const ONLY_NODES: &str = "netsplit probes only between nodes";

/// What the probes of a plan are for.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Purpose {
    /// They stay between the nodes, because a run counts its seconds from the first hit. Real traffic proves the other edges.
    Run,
    /// They are all that proves the cut, so they go wherever netsplit can send one.
    Proof,
}

/// Returns the edges of a plan: for each rule, its node with each peer that it is cut from, port by port. For a range of ports,
/// only the first port is probed.
///
/// `earlier` has an entry for each cut in force on each node. A packet meets these first. Without an inventory, no probe can start from a
/// peer, and each prefix is an edge without a probe.
pub fn planned_edges(plan: &Plan, cluster: Option<&Inventory>, earlier: &[NodePlan]) -> Vec<PlannedEdge> {
    edges_for(Purpose::Run, plan, cluster, earlier)
}

/// Does the same for `apply --prove`. Probes also go to and from the other machines of the inventory, and from a node to the hosts
/// outside it.
pub fn edges_to_prove(plan: &Plan, cluster: Option<&Inventory>, earlier: &[NodePlan]) -> Vec<PlannedEdge> {
    let cluster = cluster.map(Inventory::with_lab_machines);
    edges_for(Purpose::Proof, plan, cluster.as_deref(), earlier)
}

fn edges_for(
    purpose: Purpose,
    plan: &Plan,
    cluster: Option<&Inventory>,
    earlier: &[NodePlan],
) -> Vec<PlannedEdge> {
    let rules = Rules::of(plan, earlier);
    let port = cluster.and_then(port_of_system);
    let mut edges = Vec::new();
    for node in &plan.nodes {
        let own = cluster.and_then(|cluster| match purpose {
            Purpose::Run => cluster.node(&node.node),
            Purpose::Proof => cluster.machine(&node.node),
        });
        let origins: Vec<_> = node.rules.iter().map(|rule| rule.origin).collect();
        for (index, rule) in node.rules.iter().enumerate() {
            if is_covered_by_part_with_ports(rule, node) {
                continue;
            }
            let rule = RuleOnNode {
                purpose,
                cluster,
                node,
                rule,
                part: part_of(&origins, index),
                own,
                port,
                rules: &rules,
            };
            edges.extend(rule.own_edges());
            edges.extend(rule.peer_edges());
        }
    }
    let mut all_rules = plan.nodes.iter().chain(earlier).flat_map(|node| &node.rules);
    if all_rules.any(|rule| rule.narrowing.pulls_cable()) {
        for edge in &mut edges {
            edge.lacks_neighbours = true;
        }
    }
    edges
}

/// Returns the port to probe for a rule without ports: the lowest one in `[system]`. Returns `None` for PostgreSQL, where each
/// node has its own.
fn port_of_system(cluster: &Inventory) -> Option<u16> {
    if cluster.profile().knows(Server::Postgres) {
        return None;
    }
    let lowest = cluster.system.as_ref().and_then(|system| system.ports.values().min());
    Some(lowest.copied().unwrap_or(ANY_PORT))
}

/// Returns whether this part of a rule has a protocol without ports, while another part on the node has one with ports.
///
/// An exception splits a rule for all protocols. Its parts with ports stand for it, as TCP does for the whole rule.
fn is_covered_by_part_with_ports(rule: &PlannedRule, node: &NodePlan) -> bool {
    !has_ports(rule.protocol)
        && node.rules.iter().any(|part| part.origin == rule.origin && has_ports(part.protocol))
}

fn has_ports(protocol: Protocol) -> bool {
    !matches!(protocol, Protocol::Icmp | Protocol::Other)
}

/// A rule on its node.
struct RuleOnNode<'a> {
    purpose: Purpose,
    cluster: Option<&'a Inventory>,
    node: &'a NodePlan,
    rule: &'a PlannedRule,
    part: Option<usize>,
    /// The node in the inventory.
    own: Option<&'a Node>,
    /// The port to probe for a rule without ports, if `[system]` names one.
    port: Option<u16>,
    rules: &'a Rules<'a>,
}

impl RuleOnNode<'_> {
    /// Returns whether the rule cuts a service of the peer, whose client is the node.
    fn node_is_client(&self) -> bool {
        self.rule.ports.is_empty() && !self.rule.peer_ports.is_empty()
    }

    fn edge(&self, peer: &str, probe: Result<PlannedProbe, String>) -> PlannedEdge {
        PlannedEdge {
            node: self.node.node.clone(),
            rule: self.rule.origin,
            part: self.part,
            action: self.rule.action,
            interfaces: self.rule.interfaces.clone(),
            peer: peer.to_owned(),
            lacks_neighbours: false,
            may_be_filtered: false,
            way_around: None,
            probe,
            probe_source: None,
        }
    }

    /// Returns the edges between the node and itself, if the rule applies on `lo`.
    fn own_edges(&self) -> Vec<PlannedEdge> {
        let named = &self.rule.interfaces;
        let on_lo = if named.is_empty() { self.rule.loopback } else { named.iter().any(|name| name == "lo") };
        if !on_lo {
            return Vec::new();
        }
        let own = self.own.map(|node| node.address);
        let addresses = [Some(IpAddr::from(Ipv4Addr::LOCALHOST)), own];
        let limits = &self.rule.addresses;
        let is_own =
            |address: &IpAddr| limits.is_empty() || limits.iter().any(|prefix| prefix.contains(address));
        let of_loopback = limits
            .iter()
            .filter(|it| it.prefix_len() == it.max_prefix_len())
            .map(IpNet::addr)
            .filter(IpAddr::is_loopback);
        let here = addresses
            .into_iter()
            .flatten()
            .chain(of_loopback)
            .filter(|address| self.names(*address))
            .min_by_key(|address| !is_own(address));
        let Some(address) = here else { return Vec::new() };
        let end = ProbeEnd { target: self.node.target.clone(), address };
        self.probed_edges("lo", |_| [end.clone(), end.clone()], self.own)
    }

    fn names(&self, address: IpAddr) -> bool {
        self.rule.peers.is_empty() || self.rule.peers.iter().any(|prefix| prefix.contains(&address))
    }

    /// Returns the edges between the node and its peers.
    fn peer_edges(&self) -> Vec<PlannedEdge> {
        if !self.rule.interfaces.is_empty() && self.rule.interfaces.iter().all(|name| name == "lo") {
            return Vec::new();
        }
        let hosts_all_nodes =
            self.cluster.is_some_and(|cluster| cluster.nodes.iter().all(|node| self.shares_host(node)));
        if self.rule.peers.is_empty() && self.own.is_none() && !hosts_all_nodes {
            return self.outside_edges(&OutsidePeer::everyone());
        }

        let nodes = self.cluster.map_or_default(|cluster| cluster.nodes.as_slice());
        let mut edges = Vec::new();
        for other in nodes {
            // The edge on `lo` stands for the other nodes of the same host.
            let is_remote = other.name != self.node.node && !self.shares_host(other);
            if is_remote && other.addresses().any(|address| self.names(address)) {
                edges.extend(self.peer(other));
            }
        }
        // The nodes stand for everyone, and so they do for what exceptions leave of everyone.
        let is_for_everyone = self.rule.peers.iter().any(|prefix| prefix.prefix_len() <= 2);
        if self.purpose == Purpose::Proof && is_for_everyone && !edges.is_empty() {
            return edges;
        }
        for peer in outside_peers(&self.rule.peers, nodes, self.purpose == Purpose::Proof) {
            edges.extend(self.outside_edges(&peer));
        }
        edges
    }

    fn shares_host(&self, node: &Node) -> bool {
        node.transport == self.node.target
    }

    fn is_node(&self, machine: &Node) -> bool {
        self.cluster.is_some_and(|cluster| cluster.node(&machine.name).is_some())
    }

    /// Returns the edges to a peer that is no node.
    fn outside_edges(&self, peer: &OutsidePeer) -> Vec<PlannedEdge> {
        if self.purpose == Purpose::Proof
            && let Some(edges) = self.machine_edges(peer).or_else(|| self.outgoing_edges(peer))
        {
            return edges;
        }
        let why = match (self.cluster, self.own) {
            (None, _) => "no inventory says how to enter it",
            (Some(_), None) if self.purpose == Purpose::Run => ONLY_NODES,
            (Some(_), None) => "the inventory lacks the rule's host",
            (Some(_), Some(_)) => "it is not a node of the inventory",
        };
        vec![self.edge(&peer.name, Err(why.to_owned()))]
    }

    /// Returns the edges to a peer that is a machine of the inventory, such as one of etcd.
    fn machine_edges(&self, peer: &OutsidePeer) -> Option<Vec<PlannedEdge>> {
        if self.own.is_none() || !peer.is_host {
            return None;
        }
        let machine = self.cluster?.machines().into_iter().find(|machine| machine.address == peer.address)?;
        // The edge on `lo` stands for the rule's own host.
        Some(if self.shares_host(machine) { Vec::new() } else { self.peer(machine) })
    }

    /// Returns edges whose probes start on the node, if the rule hits the connections that the node opens to the peer.
    fn outgoing_edges(&self, peer: &OutsidePeer) -> Option<Vec<PlannedEdge>> {
        if source_port(&self.rule.ports).is_some() {
            return None;
        }
        let unspecified: IpAddr =
            if peer.address.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
        let own = self.own.map(|node| node.address).filter(|own| own.is_ipv4() == peer.address.is_ipv4());
        let client = ProbeEnd { target: self.node.target.clone(), address: own.unwrap_or(unspecified) };
        let mut edges = Vec::new();
        for port in probed_ports(&self.rule.peer_ports, self.port.unwrap_or(ANY_PORT)) {
            let to = SocketAddr::new(peer.address, port);
            let path = Path { client: &client, to, from_port: None, server: None };
            // The policy does not name this address, so the probe must not get there.
            let expected = self.rules.expected_result(&path, self.rule.probe_kind());
            if !peer.is_host && expected.is_ok_and(|expected| expected.leaves_client) {
                return None;
            }
            let probe = self.probe(&path);
            let probe_source = own.filter(|_| probe.is_ok());
            edges.push(PlannedEdge { probe_source, may_be_filtered: true, ..self.edge(&peer.name, probe) });
        }
        edges.iter().any(|edge| edge.probe.is_ok()).then_some(edges)
    }

    fn peer(&self, other: &Node) -> Vec<PlannedEdge> {
        let Some(own) = self.own else {
            if self.purpose == Purpose::Proof {
                return self.outside_edges(&OutsidePeer::host(other.name.clone(), other.address));
            }
            return vec![self.edge(&other.name, Err(ONLY_NODES.to_owned()))];
        };
        if own.address.is_ipv4() != other.address.is_ipv4() {
            let why = format!("{} and {} have addresses of different families", own.name, other.name);
            return vec![self.edge(&other.name, Err(why))];
        }
        let (client, server) = if self.node_is_client() { (own, other) } else { (other, own) };
        let ends = |port| {
            // Patroni's REST API may have a network of its own.
            let is_rest = port == server.rest_port && server.rest_address.is_some();
            [client, server].map(|node| ProbeEnd {
                target: node.transport.clone(),
                address: node.rest_address.filter(|_| is_rest).unwrap_or(node.address),
            })
        };
        let mut edges = self.probed_edges(&other.name, ends, Some(server));
        // A firewall may keep the nodes from the other machines.
        if !self.is_node(own) || !self.is_node(other) {
            for edge in &mut edges {
                edge.may_be_filtered = true;
            }
        }
        edges
    }

    /// Returns an edge with its probe for each range of the service's ports. `ends` returns the client and the server for a port.
    fn probed_edges(
        &self,
        peer: &str,
        ends: impl Fn(u16) -> [ProbeEnd; 2],
        service: Option<&Node>,
    ) -> Vec<PlannedEdge> {
        let rule = self.rule;
        let (at_server, at_client) = if self.node_is_client() {
            (&rule.peer_ports, &rule.ports)
        } else {
            (&rule.ports, &rule.peer_ports)
        };
        let edge = |port| {
            let [client, server] = ends(port);
            let to = SocketAddr::new(server.address, port);
            let from_port = source_port(at_client);
            let probe = self.probe(&Path { client: &client, to, from_port, server: Some(&server.target) });
            PlannedEdge { probe_source: probe.is_ok().then_some(client.address), ..self.edge(peer, probe) }
        };
        let usual = self.port.or(service.map(|node| node.postgres_port)).unwrap_or(ANY_PORT);
        let edges: Vec<_> = probed_ports(at_server, usual).into_iter().map(edge).collect();
        if self.purpose == Purpose::Proof && at_server.is_empty() && edges[0].probe.is_err() {
            let spare = edge(SPARE_PORT);
            if spare.probe.is_ok() {
                return vec![PlannedEdge { may_be_filtered: true, ..spare }];
            }
        }
        edges
    }

    fn probe(&self, path: &Path<'_>) -> Result<PlannedProbe, String> {
        if let Some(why) = self.rule.spares_probes() {
            return Err(why.to_owned());
        }
        let kind = self.rule.probe_kind();
        let ExpectedResult { met, by, own_hits, mut tries, .. } = self.rules.expected_result(path, kind)?;
        if met == ProbeMet::Passes {
            return Err(format!("rule {} of {} lets these packets pass", by.rule + 1, by.node));
        }
        // More tries at once do not outlast the period of a flap.
        let is_by_chance = tries > 1 && self.rule.narrowing.flap.is_none();
        if self.purpose == Purpose::Proof && is_by_chance && kind == ProbeKind::Connect {
            tries = MANY_TRIES;
        }
        Ok(PlannedProbe {
            from: path.client.target.clone(),
            to: path.to,
            server: path.server.cloned(),
            from_port: path.from_port,
            kind,
            expect: met,
            by,
            tries,
            own_hits,
        })
    }
}

/// Returns a port of each range of a server's ports. `usual` stands for all ports.
fn probed_ports(ranges: &[PortRange], usual: u16) -> Vec<u16> {
    if ranges.is_empty() {
        return vec![usual];
    }
    let port = |range: &PortRange| {
        // What an exception leaves of all ports is probed at the service's port, if it has that.
        let is_rest = range.first == 1 || range.last == u16::MAX;
        if is_rest && (range.first..=range.last).contains(&usual) { usual } else { range.first }
    };
    ranges.iter().map(port).collect()
}

/// Returns the port from which a client must connect to be in these ranges; `None` if the kernel's choice is in them.
fn source_port(ranges: &[PortRange]) -> Option<u16> {
    if ranges.iter().any(|range| range.contains(CLIENT_PORTS)) {
        return None;
    }
    ranges.first().map(|range| range.first)
}

#[cfg(test)]
mod tests;
