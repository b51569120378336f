//! Resolves each port and peer of a policy by itself, so that a run can say which of them met no traffic.

use std::{
    collections::HashMap,
    net::{IpAddr, Ipv4Addr, Ipv6Addr},
};

use ipnet::IpNet;

use super::{RuleTarget, Targets, port_numbers, prefixes_of};
use crate::{
    cluster::{Inventory, Node},
    policy::{
        CLIENT_PORTS, EntryKey, Member, Peer, Plan, Policy, Port, PortRange, Role, Roles, Rule, Terms,
        Topology, WrittenEntry, WrittenRule, names_ports,
    },
};

impl Policy {
    /// Returns its rules and topologies with their ports and peers. `plan` is what it was resolved to, with the same targets and roles.
    pub fn as_written(&self, plan: &Plan, targets: &Targets<'_>, roles: &Roles) -> Vec<WrittenRule> {
        let with_lab = targets.cluster.map(Inventory::with_lab_machines);
        let targets = &Targets { cluster: with_lab.as_deref(), local: targets.local.clone() };
        let nodes: Vec<_> = targets.cluster.iter().flat_map(|cluster| &cluster.nodes).collect();
        let resolver = Resolver { targets, roles, nodes: &nodes };
        let mut written = Vec::new();
        // A table with lines of iptables has a rule for each line.
        let tables: Vec<_> =
            self.rules.chunk_by(|one, other| one.terms.origin == other.terms.origin).collect();
        for &lines in &tables {
            let mut entries = Entries::default();
            for line in lines {
                resolver.add_rule(line, &mut entries);
            }
            if let [only] = lines {
                entries.mark_single(&only.terms);
            }
            let alike = tables.iter().filter(|others| are_alike(lines, others));
            written.push(WrittenRule {
                may_be_idle: lines[0].may_be_idle,
                alike: alike.map(|others| others[0].terms.origin).collect(),
                ..self.written_rule(lines[0].terms.origin, plan, entries)
            });
        }
        for topology in &self.topologies {
            let mut entries = Entries::default();
            resolver.add_topology(topology, &mut entries);
            entries.mark_single(&topology.terms);
            let alike = self.topologies.iter().filter(|other| {
                other.shape == topology.shape && differ_only_in_ends(&other.terms, &topology.terms)
            });
            written.push(WrittenRule {
                is_topology: true,
                may_be_idle: topology.may_be_idle,
                alike: alike.map(|other| other.terms.origin).collect(),
                ..self.written_rule(topology.terms.origin, plan, entries)
            });
        }
        written
    }

    fn written_rule(&self, origin: usize, plan: &Plan, entries: Entries) -> WrittenRule {
        let enforcing = plan.nodes.iter().filter(|node| node.rules.iter().any(|rule| rule.origin == origin));
        WrittenRule {
            rule: origin,
            name: self.part(origin),
            is_topology: false,
            may_be_idle: false,
            nodes: enforcing.map(|node| node.node.clone()).collect(),
            alike: Vec::new(),
            entries: entries.all,
        }
    }
}

fn are_alike(lines: &[Rule], others: &[Rule]) -> bool {
    lines.iter().all(|line| {
        others.iter().any(|other| other.node == line.node && differ_only_in_ends(&other.terms, &line.terms))
    })
}

/// Returns whether two rules differ at most in their ports and their direction.
fn differ_only_in_ends(one: &Terms<Peer, Port>, other: &Terms<Peer, Port>) -> bool {
    let is_same_traffic = one.protocol == other.protocol
        && one.peers == other.peers
        && one.addresses == other.addresses
        && one.flows == other.flows
        && one.narrowing == other.narrowing;
    is_same_traffic && one.interfaces == other.interfaces && one.loopback == other.loopback
}

struct Resolver<'r> {
    targets: &'r Targets<'r>,
    roles: &'r Roles,
    /// The nodes of the inventory.
    nodes: &'r [&'r Node],
}

impl Resolver<'_> {
    fn add_rule(&self, rule: &Rule, entries: &mut Entries) {
        self.add_ports(EntryKey::PeerPorts, &rule.terms.peer_ports, self.nodes, entries);
        let without_peers = Terms { peers: Vec::new(), ..rule.terms.clone() };
        let targets = self.targets.of_rule(&rule.node, self.roles).unwrap_or_default();
        self.add_addresses(&rule.terms.addresses, &targets, entries);
        for target in targets {
            self.add_ports(EntryKey::Ports, &rule.terms.ports, target.node.as_slice(), entries);
            for peer in &rule.terms.peers {
                let prefixes = match peer {
                    Peer::Prefix(prefix) => vec![*prefix],
                    Peer::Node(Role::FurtherAddresses | Role::ClientOf(_)) => continue,
                    Peer::Node(_) => {
                        let mut alone = Terms { peers: vec![peer.clone()], ..without_peers.clone() };
                        if rule.terms.has_all_addresses() {
                            alone.add_all_addresses();
                        }
                        self.prefixes(alone, &target)
                    }
                };
                entries.add_peer(peer.to_string(), &prefixes);
            }
        }
    }

    fn prefixes(&self, mut alone: Terms<Peer, Port>, target: &RuleTarget<'_>) -> Vec<IpNet> {
        let mut prefixes = prefixes_of(&alone, target, self.targets, self.roles);
        // Only another peer of the rule may be on `lo`.
        if prefixes.is_err() {
            alone.loopback = false;
            prefixes = prefixes_of(&alone, target, self.targets, self.roles);
        }
        prefixes.unwrap_or_default().unwrap_or_default()
    }

    /// Many members of a topology never talk to each other. An address outside the inventory can be mistyped, so it must talk to one.
    fn add_topology(&self, topology: &Topology, entries: &mut Entries) {
        self.add_ports(EntryKey::Ports, &topology.terms.ports, self.nodes, entries);
        self.add_ports(EntryKey::PeerPorts, &topology.terms.peer_ports, self.nodes, entries);
        let known = self.known_addresses();
        for member in topology.shape.members() {
            if let Member::Prefix(prefix) = member
                && !known.contains(prefix)
            {
                entries.add_peer(member.to_string(), &[*prefix]);
            }
        }
    }

    fn known_addresses(&self) -> Vec<IpNet> {
        let Some(cluster) = self.targets.cluster else { return Vec::new() };
        let of_machines = cluster.machines().into_iter().flat_map(Node::addresses);
        of_machines.chain(cluster.virtual_address).map(IpNet::from).collect()
    }

    /// An address that one of the rule's nodes is known to have is no typo.
    fn add_addresses(&self, addresses: &[IpNet], on: &[RuleTarget<'_>], entries: &mut Entries) {
        if addresses.len() < 2 {
            return;
        }
        let mut known: Vec<IpAddr> = vec![Ipv4Addr::LOCALHOST.into(), Ipv6Addr::LOCALHOST.into()];
        known.extend(on.iter().filter_map(|target| target.node).flat_map(Node::addresses));
        known.extend(self.targets.cluster.and_then(|cluster| cluster.virtual_address));
        for prefix in addresses.iter().filter(|prefix| !known.iter().any(|own| prefix.contains(own))) {
            entries.entry(EntryKey::Addresses, Peer::Prefix(*prefix).to_string());
        }
    }

    fn add_ports(&self, key: EntryKey, ports: &[Port], on: &[&Node], entries: &mut Entries) {
        let numbers = |ports: &[Port]| port_numbers(ports, on, self.targets).unwrap_or_default();
        if !names_ports(&numbers(ports)) {
            return;
        }
        // A policy for any cluster names the pooler, which many clusters lack.
        let has_pooler = on.iter().any(|node| node.pgbouncer.is_some());
        let is_of_system = self.targets.cluster.is_some_and(|cluster| cluster.system.is_some());
        for port in ports.iter().filter(|port| **port != Port::PGBOUNCER || has_pooler || is_of_system) {
            entries.add_port(key, &port.to_string(), &numbers(&[*port]));
        }
    }
}

/// The entries of one rule, in the order of the file. An entry has what it means on all nodes.
#[derive(Default)]
struct Entries {
    all: Vec<WrittenEntry>,
    indexes: HashMap<(EntryKey, String), usize>,
}

impl Entries {
    fn entry(&mut self, key: EntryKey, written: String) -> &mut WrittenEntry {
        let index = *self.indexes.entry((key, written.clone())).or_insert(self.all.len());
        if index == self.all.len() {
            self.all.push(WrittenEntry::new(key, written));
        }
        &mut self.all[index]
    }

    fn add_port(&mut self, key: EntryKey, written: &str, ranges: &[PortRange]) {
        for range in ranges.iter().filter(|range| !range.contains(CLIENT_PORTS)) {
            let entry = self.entry(key, written.to_owned());
            if !entry.ports.contains(range) {
                entry.ports.push(*range);
            }
        }
    }

    fn add_peer(&mut self, written: String, prefixes: &[IpNet]) {
        if prefixes.iter().all(|prefix| prefix.prefix_len() == 0) {
            return;
        }
        let entry = self.entry(EntryKey::Peers, written);
        entry.peers.extend(prefixes);
        entry.peers = IpNet::aggregate(&entry.peers);
    }

    /// Marks the entries that are alone in their list.
    fn mark_single(&mut self, terms: &Terms<Peer, Port>) {
        let peers = terms.peers.iter().filter(|peer| **peer != Peer::Node(Role::FurtherAddresses)).count();
        for entry in &mut self.all {
            let length = match entry.key {
                EntryKey::Ports => terms.ports.len(),
                EntryKey::PeerPorts => terms.peer_ports.len(),
                EntryKey::Peers => peers,
                EntryKey::Addresses => terms.addresses.len(),
            };
            entry.is_single = length == 1;
        }
    }
}
