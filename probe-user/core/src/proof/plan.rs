//! The edges of a plan, and the probes that can be made on them.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use ipnet::IpNet;

use super::{
    PlannedEdge, PlannedProbe, ProbeMet,
    path::{ExpectedResult, Path, ProbeEnd, Rules},
};
use crate::cluster::Server;
use crate::{
    cluster::{Inventory, Node},
    policy::{NodePlan, Peer, Plan, PlannedRule, PortRange, Protocol, part_of},
    traffic::CLIENT_PORTS,
};

/// The port to probe for a rule without ports, if no inventory gives a better one.
const ANY_PORT: u16 = 5432;

/// The most prefixes of a rule that are edges of their own. If there are more, all together are one edge.
const MOST_PREFIXES: usize = 16;

/// Why there is no probe to or from a machine of etcd or `HAProxy`: a firewall may keep the nodes from it, which would look like a cut.
const ONLY_NODES: &str = "netsplit probes only between nodes";

/// Returns the edges of a plan: for each rule, its node with each peer that it is cut from, port by port. For a range of ports,
/// only the first port is probed.
///
/// `earlier` has an entry for each cut in force on each node. A packet meets these first. Without an inventory, no probe can start from a
/// peer, and each prefix is an edge without a probe.
pub fn planned_edges(plan: &Plan, cluster: Option<&Inventory>, earlier: &[NodePlan]) -> Vec<PlannedEdge> {
    let rules = Rules::of(plan, earlier);
    let port = cluster.and_then(port_of_system);
    let mut edges = Vec::new();
    for node in &plan.nodes {
        let own = cluster.and_then(|cluster| cluster.node(&node.node));
        let origins: Vec<_> = node.rules.iter().map(|rule| rule.origin).collect();
        for (index, rule) in node.rules.iter().enumerate() {
            if is_covered_by_part_with_ports(rule, node) {
                continue;
            }
            let rule = RuleOnNode { node, rule, part: part_of(&origins, index), own, port, rules: &rules };
            edges.extend(rule.own_edges());
            edges.extend(rule.peer_edges(cluster));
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
    fn peer_edges(&self, cluster: Option<&Inventory>) -> Vec<PlannedEdge> {
        if !self.rule.interfaces.is_empty() && self.rule.interfaces.iter().all(|name| name == "lo") {
            return Vec::new();
        }
        let why_no_probe = match (cluster, self.own) {
            (None, _) => "no inventory says how to enter it",
            (Some(_), None) => ONLY_NODES,
            (Some(_), Some(_)) => "it is not a node of the inventory",
        };
        let hosts_all_nodes =
            cluster.is_some_and(|cluster| cluster.nodes.iter().all(|node| self.shares_host(node)));
        if self.rule.peers.is_empty() && self.own.is_none() && !hosts_all_nodes {
            return vec![self.edge("everyone", Err(why_no_probe.to_owned()))];
        }

        let nodes = cluster.map_or_default(|cluster| cluster.nodes.as_slice());
        let mut edges = Vec::new();
        for other in nodes {
            // The edge on `lo` stands for the other nodes of the same host.
            let is_remote = other.name != self.node.node && !self.shares_host(other);
            if is_remote && other.addresses().any(|address| self.names(address)) {
                edges.extend(self.peer(other));
            }
        }
        for peer in self.outside_peers(nodes) {
            edges.push(self.edge(&peer, Err(why_no_probe.to_owned())));
        }
        edges
    }

    fn shares_host(&self, node: &Node) -> bool {
        node.transport == self.node.target
    }

    /// Returns the names of the rule's prefixes that contain none of these nodes and are not loopback. Too many of them get
    /// one name, such as `20 prefixes`.
    fn outside_peers(&self, nodes: &[Node]) -> Vec<String> {
        let mut outside = Vec::new();
        for &prefix in &self.rule.peers {
            let has_node = nodes.iter().flat_map(Node::addresses).any(|address| prefix.contains(&address));
            if !has_node && !prefix.addr().is_loopback() {
                outside.push(Peer::Prefix(prefix));
            }
        }
        if outside.len() > MOST_PREFIXES {
            return vec![format!("{} prefixes", outside.len())];
        }
        outside.iter().map(Peer::to_string).collect()
    }

    fn peer(&self, other: &Node) -> Vec<PlannedEdge> {
        let Some(own) = self.own else {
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
        self.probed_edges(&other.name, ends, Some(server))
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
        let any = self.port.or(service.map(|node| node.postgres_port)).unwrap_or(ANY_PORT);
        let ports: Vec<u16> = if at_server.is_empty() {
            vec![any]
        } else {
            // What an exception leaves of all ports is probed at the service's port, if it has that.
            let is_rest = |range: &PortRange| range.first == 1 || range.last == u16::MAX;
            let port = |range: &PortRange| {
                if is_rest(range) && (range.first..=range.last).contains(&any) { any } else { range.first }
            };
            at_server.iter().map(port).collect()
        };
        let from_port = match at_client.as_slice() {
            [] => None,
            ranges if ranges.iter().any(|range| range.contains(CLIENT_PORTS)) => None,
            [range, ..] => Some(range.first),
        };
        let edge = |port| {
            let [client, server] = ends(port);
            let to = SocketAddr::new(server.address, port);
            let probe = self.probe(&Path { client: &client, to, from_port, server: &server.target });
            PlannedEdge { probe_source: probe.is_ok().then_some(client.address), ..self.edge(peer, probe) }
        };
        ports.into_iter().map(edge).collect()
    }

    fn probe(&self, path: &Path<'_>) -> Result<PlannedProbe, String> {
        if let Some(why) = self.rule.spares_probes() {
            return Err(why.to_owned());
        }
        let kind = self.rule.probe_kind();
        let ExpectedResult { met, by, own_hits, tries } = self.rules.expected_result(path, kind)?;
        if met == ProbeMet::Passes {
            return Err(format!("rule {} of {} lets these packets pass", by.rule + 1, by.node));
        }
        Ok(PlannedProbe {
            from: path.client.target.clone(),
            to: path.to,
            server: Some(path.server.clone()),
            from_port: path.from_port,
            kind,
            expect: met,
            by,
            tries,
            own_hits,
        })
    }
}

#[cfg(test)]
mod tests;
