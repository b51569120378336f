//! Which nodes a role means.

use std::{borrow::Cow, net::IpAddr};

use std::fmt::Display;

use super::{
    super::{Peer, Policy, Role, Roles},
    error::Why,
};
use crate::cluster::{Inventory, Node, Target};

/// The targets that a policy can name.
#[derive(Clone, Debug)]
pub struct Targets<'a> {
    /// The cluster, if one is given. Without it, a policy can name only `local` and addresses.
    pub cluster: Option<&'a Inventory>,
    pub local: Target,
}

/// A target on which rules are enforced.
#[derive(Clone, Debug)]
pub(super) struct RuleTarget<'a> {
    /// The node of the inventory, if it is one.
    pub(super) node: Option<&'a Node>,
    pub(super) target: Cow<'a, Target>,
    /// Its place in the inventory; a target outside of it comes last.
    pub(super) rank: usize,
}

impl RuleTarget<'_> {
    pub(super) fn name(&self) -> String {
        self.node.map_or_else(|| self.target.to_string(), |node| node.name.clone())
    }

    /// Returns whether the node is this target.
    pub(super) fn is(&self, node: &Node) -> bool {
        self.node.is_some_and(|own| own.name == node.name)
    }
}

impl<'a> Targets<'a> {
    /// Returns the targets of a rule's `node`, at least one.
    pub(super) fn of_rule(&'a self, role: &Role, roles: &'a Roles) -> Result<Vec<RuleTarget<'a>>, Why> {
        if *role == Role::Local {
            return Ok(vec![self.local_target()]);
        }
        let mut nodes = Vec::new();
        for entry in role.entries().iter().filter(|entry| **entry != Role::Dns) {
            nodes.extend(self.meant(entry, roles)?);
        }
        let cluster = self.cluster_for(role)?;
        let machines = cluster.machines();
        let chosen = machines
            .iter()
            .enumerate()
            .filter(|(_, node)| nodes.iter().any(|chosen| chosen.name == node.name));
        let mut targets: Vec<_> = chosen
            .map(|(rank, node)| RuleTarget { node: Some(node), target: Cow::Borrowed(&node.transport), rank })
            .collect();
        let sites = role
            .entries()
            .iter()
            .filter(|entry| entry.is_site())
            .map(|entry| Ok(roles.site_of(entry, cluster)?.0));
        let sites = sites.collect::<Result<Vec<_>, Why>>()?;
        for (rank, (name, site)) in (machines.len()..).zip(&cluster.sites) {
            let host = site.client_host(cluster).filter(|_| sites.contains(name));
            targets.extend(host.map(|target| RuleTarget { node: None, target: Cow::Borrowed(target), rank }));
        }
        if role.entries().contains(&Role::Dns) {
            let (target, _) = self.dns_of_lab()?;
            targets.push(RuleTarget { node: None, target: Cow::Owned(target), rank: usize::MAX });
        }
        Ok(targets)
    }

    /// Returns the nodes that a rule's peer means, seen from a target; none if the only one is the target itself.
    pub(super) fn peers(
        &self,
        role: &Role,
        own: &RuleTarget<'_>,
        roles: &Roles,
        loopback: bool,
    ) -> Result<Vec<&'a Node>, Why> {
        let mut nodes = self.group(role, roles)?;
        // `@any` and `@any-replica` never mean the node itself.
        nodes.retain(|node| !own.is(node) || (loopback && !role.is_any()));
        Ok(roles.chosen(role, nodes, |node| &node.name))
    }

    pub(in crate::policy) fn dns_of_lab(&self) -> Result<(Target, IpAddr), Why> {
        self.cluster.and_then(Inventory::dns_of_lab).ok_or(Why::NoHost { role: Role::Dns })
    }

    /// Returns whether only the world knows the addresses of a peer. A node's name wins over a host name.
    pub(super) fn looks_up(&self, peer: &Role) -> bool {
        match peer {
            Role::Name(name) => self.cluster.is_none_or(|cluster| cluster.machine(name).is_none()),
            Role::Dns => self.cluster.is_none_or(|cluster| cluster.lab.is_none()),
            other => other.is_only_a_peer(),
        }
    }

    /// Takes a host name without a dot and without an address for the name of a node.
    pub(super) fn mistyped(&self, why: Why) -> Why {
        match (why, self.cluster) {
            (Why::NotFound { peer: Role::Name(name), .. }, Some(cluster)) if !name.contains('.') => {
                Why::UnknownNode {
                    name,
                    known: cluster.machines().into_iter().map(|node| node.name.clone()).collect(),
                }
            }
            (why, _) => why,
        }
    }

    /// Returns the nodes that a role means or chooses from, at least one.
    fn group(&self, role: &Role, roles: &Roles) -> Result<Vec<&'a Node>, Why> {
        let cluster = self.cluster_for(role)?;
        if role.is_outside() {
            return self.outside_machines(role);
        }
        if role.is_site() {
            let (_, site) = roles.site_of(role, cluster)?;
            return Ok(cluster.machines().into_iter().filter(|machine| site.has(&machine.name)).collect());
        }
        if let Role::Name(name) = role
            && let Some(machine) = cluster.machine(name)
        {
            return Ok(vec![machine]);
        }
        let needs_current_leader = match role {
            Role::Leader | Role::Replica => true,
            Role::AnyReplica | Role::OtherReplica | Role::NthReplica(_) => roles.old_leader.is_none(),
            _ => false,
        };
        if needs_current_leader {
            let leader = roles.leader.as_ref().ok_or_else(|| Why::NoLeader { role: role.clone() })?;
            if cluster.node(leader).is_none() {
                return Err(Why::ForeignLeader { leader: leader.clone() });
            }
        }
        let names = roles.group(role, &cluster.names());
        let mut nodes = cluster.machines();
        if *role == Role::Local {
            nodes.retain(|node| node.transport == self.local);
            nodes.truncate(1);
        } else {
            nodes.retain(|node| names.contains(&node.name.as_str()));
        }
        if !nodes.is_empty() {
            return Ok(nodes);
        }
        match role {
            Role::Name(name) => Err(Why::UnknownNode {
                name: name.clone(),
                known: cluster.machines().into_iter().map(|node| node.name.clone()).collect(),
            }),
            _ => Err(Why::NoNode { role: role.clone() }),
        }
    }

    /// Returns the nodes that a role means, at least one.
    pub(in crate::policy) fn meant(&self, role: &Role, roles: &Roles) -> Result<Vec<&'a Node>, Why> {
        Ok(roles.chosen(role, self.group(role, roles)?, |node| &node.name))
    }

    /// Returns the inventory, or an error if none is given for a name that needs it.
    pub(in crate::policy) fn cluster_for(&self, named: impl Display) -> Result<&'a Inventory, Why> {
        self.cluster.ok_or_else(|| Why::NoCluster { named: named.to_string() })
    }

    fn local_target(&self) -> RuleTarget<'_> {
        let nodes = self.cluster.map_or_default(Inventory::machines);
        let node = nodes.into_iter().enumerate().find(|(_, node)| node.transport == self.local);
        RuleTarget {
            node: node.map(|(_, node)| node),
            target: Cow::Borrowed(&self.local),
            rank: node.map_or(usize::MAX, |(rank, _)| rank),
        }
    }
}

impl Policy {
    pub fn needs_cluster(&self) -> bool {
        !self.topologies.is_empty() || self.roles().any(|role| *role != Role::Local && !role.is_only_a_peer())
    }

    /// Returns whether the policy needs a cluster only if the names of its peers are those of nodes.
    pub fn may_name_only_hosts(&self) -> bool {
        let is_plain = |role: &Role| matches!(role, Role::Local | Role::Name(_)) || role.is_only_a_peer();
        self.topologies.is_empty()
            && self.rules.iter().all(|rule| rule.node == Role::Local)
            && self.roles().all(is_plain)
    }

    /// Returns whether resolving the policy needs the cluster's current roles.
    pub fn needs_roles(&self) -> bool {
        let is_fixed =
            |role: &Role| matches!(role, Role::Local | Role::Any | Role::All | Role::Name(_) | Role::Site(_));
        self.roles().any(|role| !is_fixed(role) && !role.is_outside() && !role.is_only_a_peer())
    }

    /// Returns the names of nodes and machines that the policy has. That of a peer can also be a host name.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.roles().filter_map(|role| if let Role::Name(name) = role { Some(name.as_str()) } else { None })
    }

    /// Returns all roles and names that the policy has.
    pub fn roles(&self) -> impl Iterator<Item = &Role> {
        let shapes = self.topologies.iter().flat_map(|topology| topology.shape.roles());
        let rules = self.rules.iter().flat_map(|rule| {
            let excepted = rule.terms.except.all().into_iter().flat_map(|one| &one.peers);
            let peers = rule.terms.peers.iter().chain(excepted).filter_map(|peer| match peer {
                Peer::Node(Role::FurtherAddresses) | Peer::Prefix(_) => None,
                Peer::Node(role) => Some(role),
            });
            rule.node.entries().iter().chain(peers)
        });
        let excepted = self
            .topologies
            .iter()
            .flat_map(|topology| topology.terms.except.all())
            .flat_map(|one| &one.peers);
        rules
            .chain(shapes)
            .chain(excepted.filter_map(|peer| if let Peer::Node(role) = peer { Some(role) } else { None }))
    }
}
