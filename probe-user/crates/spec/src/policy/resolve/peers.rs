//! Resolves the peers of a rule to prefixes.

use std::collections::HashSet;

use ipnet::IpNet;

use super::{Lookup, RuleTarget, Targets, Why, further};
use crate::{
    cluster::Node,
    policy::{LOOPBACK, Peer, Port, Role, Roles, Terms},
};

/// Returns the rule's peers as prefixes, in its order and without repetition: empty for everyone, `None` if the only peer is the
/// node itself.
pub(super) fn prefixes_of(
    rule: &Terms<Peer, Port>,
    target: &RuleTarget<'_>,
    targets: &Targets<'_>,
    roles: &Roles,
) -> Result<Option<Vec<IpNet>>, Why> {
    if rule.peers.is_empty() {
        return Ok(Some(Vec::new()));
    }
    let mut peers = Peers { rule, target, targets, roles, prefixes: Vec::new(), node_names: Vec::new() };
    for peer in &rule.peers {
        peers.add(peer)?;
    }
    peers.add_ways_to_nodes()?;
    if rule.has_all_addresses() {
        peers.add_further_addresses()?;
    }

    let mut prefixes = peers.prefixes;
    let mut seen = HashSet::new();
    prefixes.retain(|prefix| seen.insert(*prefix));
    if prefixes.is_empty() {
        return Ok(None);
    }
    if rule.loopback
        && let Some(node) = target.node
        && !prefixes.iter().any(|prefix| can_send_on_loopback(prefix, node))
    {
        return Err(Why::NothingOnLoopback { node: node.name.clone(), address: node.address });
    }
    Ok(Some(prefixes))
}

/// The peers of a rule that are resolved so far, as one target sees them.
struct Peers<'a> {
    rule: &'a Terms<Peer, Port>,
    target: &'a RuleTarget<'a>,
    targets: &'a Targets<'a>,
    roles: &'a Roles,
    prefixes: Vec<IpNet>,
    /// The nodes that the rule names as peers, except the target itself.
    node_names: Vec<&'a String>,
}

impl Peers<'_> {
    fn add(&mut self, peer: &Peer) -> Result<(), Why> {
        match peer {
            Peer::Prefix(prefix) => self.prefixes.push(*prefix),
            // `add_further_addresses` needs all other peers first.
            Peer::Node(Role::FurtherAddresses) => {}
            Peer::Node(role @ Role::ClientOf(_)) => self.add_client_of(role)?,
            Peer::Node(role) if self.targets.looks_up(role) => self.add_looked_up(role)?,
            Peer::Node(Role::Dns) => {
                let (_, address) = self.targets.dns_of_lab()?;
                self.prefixes.push(address.into());
            }
            Peer::Node(role) if role.is_outside() => self.add_outside_hosts(role)?,
            Peer::Node(role) => {
                self.add_nodes(role)?;
                if role.is_site() {
                    self.add_client_of(role)?;
                }
            }
        }
        Ok(())
    }

    /// Adds the addresses that the target has found for a name.
    fn add_looked_up(&mut self, role: &Role) -> Result<(), Why> {
        let addresses =
            self.roles.addresses_of(role, &self.target.target).map_err(|why| self.targets.mistyped(why))?;
        self.prefixes.extend(addresses.into_iter().map(IpNet::from));
        Ok(())
    }

    /// Adds the hosts of a role such as `@dcs`. The target itself counts only if the rule includes `lo`.
    fn add_outside_hosts(&mut self, role: &Role) -> Result<(), Why> {
        for host in self.targets.outside(role)? {
            match self.target.node {
                Some(node) if node.addresses().any(|address| address == host) => {
                    if self.rule.loopback {
                        self.prefixes.extend(own_prefixes(node));
                    }
                }
                _ => self.prefixes.push(host.into()),
            }
        }
        Ok(())
    }

    /// Adds the nodes that a name or a role means.
    fn add_nodes(&mut self, role: &Role) -> Result<(), Why> {
        for node in self.targets.peers(role, self.target, self.roles, self.rule.loopback)? {
            if self.target.is(node) {
                self.prefixes.extend(own_prefixes(node));
            } else {
                self.prefixes.extend(node.addresses().map(IpNet::from));
                self.node_names.push(&node.name);
            }
        }
        Ok(())
    }

    /// Adds the addresses of the host of a site's client. There are none if that is a machine of the cluster, or without look-ups.
    fn add_client_of(&mut self, site: &Role) -> Result<(), Why> {
        let cluster = self.targets.cluster_for(site)?;
        let (name, site) = self.roles.site_of(site, cluster)?;
        let Some(host) = site.client_host(cluster) else { return Ok(()) };
        if *host == *self.target.target || self.roles.answers.is_none() {
            return Ok(());
        }
        // Without an answer, the cut would leave this host out silently.
        self.roles.found(host, Lookup::Addresses, &Role::ClientOf(name))?;
        for address in self.roles.further_addresses(host, &self.target.target, cluster)? {
            if self.rule.has_all_addresses() || !further::is_link_local(address) {
                self.prefixes.push(address.into());
            }
        }
        Ok(())
    }

    /// Adds the addresses that lead only to nodes among the peers, such as that of a Service in front of a pod.
    fn add_ways_to_nodes(&mut self) -> Result<(), Why> {
        let Some(cluster) = self.targets.cluster else { return Ok(()) };
        if self.node_names.is_empty() {
            return Ok(());
        }
        for way in self.roles.ways(cluster)? {
            if way.nodes.iter().all(|node| self.node_names.contains(&node)) {
                self.prefixes.extend(way.addresses.into_iter().map(IpNet::from));
            }
        }
        Ok(())
    }

    /// Adds the further addresses of each other machine that is among the peers.
    fn add_further_addresses(&mut self) -> Result<(), Why> {
        let Some(cluster) = self.targets.cluster else { return Ok(()) };
        for machine in cluster.machines() {
            let address = IpNet::from(machine.address);
            // A rule that writes an address means that address.
            let is_written = self.rule.peers.contains(&Peer::Prefix(address));
            if self.prefixes.contains(&address) && !is_written && !self.target.is(machine) {
                let further =
                    self.roles.further_addresses(&machine.transport, &self.target.target, cluster)?;
                self.prefixes.extend(further.into_iter().map(IpNet::from));
            }
        }
        Ok(())
    }
}

/// Returns whether a prefix overlaps with the addresses that a node has on `lo`.
fn can_send_on_loopback(prefix: &IpNet, node: &Node) -> bool {
    own_prefixes(node).any(|on_loopback| prefix.contains(&on_loopback) || on_loopback.contains(prefix))
}

/// Returns the addresses that a node has for itself on `lo`.
fn own_prefixes(node: &Node) -> impl Iterator<Item = IpNet> {
    node.addresses().map(IpNet::from).chain(LOOPBACK)
}
