//! Finds the nodes and hosts that a topology's members mean now.

use std::fmt;

use ipnet::IpNet;

use super::{
    super::{Peer, Role, Roles, Targets, resolve::Why},
    Member,
};
use crate::{cluster::Node, system::Word};

/// A host that a member of a topology means.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ResolvedMember {
    /// A node or another machine of the inventory, by name and address: rules can be enforced there.
    Node(String, IpNet),
    /// A host outside the inventory.
    Outside(IpNet),
    /// The API server of Kubernetes, by its first address. It is one member, however many addresses it has.
    ApiServer(IpNet),
    /// The host of a site's client. As for a host outside, its peers enforce the rules.
    ClientOf(Word),
}

impl ResolvedMember {
    fn node(node: &Node) -> Self {
        Self::Node(node.name.clone(), node.address.into())
    }

    fn prefix(&self) -> Option<&IpNet> {
        match self {
            Self::Node(_, prefix) | Self::Outside(prefix) | Self::ApiServer(prefix) => Some(prefix),
            Self::ClientOf(_) => None,
        }
    }

    pub(super) fn node_name(&self) -> Option<&str> {
        if let Self::Node(name, _) = self { Some(name) } else { None }
    }

    pub(super) fn overlaps(&self, other: &Self) -> bool {
        // Nodes on one host can have the same address.
        if let Some((own, other)) = self.node_name().zip(other.node_name()) {
            return own == other;
        }
        match self.prefix().zip(other.prefix()) {
            Some((own, other)) => own.contains(other) || other.contains(own),
            None => self == other,
        }
    }

    /// Returns it as a rule's peer.
    pub(super) fn peer(&self) -> Peer {
        match self {
            Self::Node(name, _) => Peer::Node(Role::Name(name.clone())),
            Self::Outside(prefix) => Peer::Prefix(*prefix),
            Self::ApiServer(_) => Peer::Node(Role::Dcs),
            Self::ClientOf(site) => Peer::Node(Role::ClientOf(*site)),
        }
    }
}

impl fmt::Display for ResolvedMember {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.peer().fmt(f)
    }
}

/// Finds the hosts that members mean, by the targets and roles that a topology can name.
#[derive(Clone, Copy, Debug)]
pub(super) struct MemberResolver<'a> {
    pub(super) targets: &'a Targets<'a>,
    pub(super) roles: &'a Roles,
}

impl MemberResolver<'_> {
    /// Returns every node of the inventory, in its order.
    pub(super) fn everyone(&self) -> Result<Vec<ResolvedMember>, Why> {
        self.nodes(&Role::All)
    }

    /// Returns all machines of the cluster, and the hosts of all sites' clients.
    pub(super) fn all_hosts(&self, site: &Role) -> Result<Vec<ResolvedMember>, Why> {
        let cluster = self.targets.cluster_for(site)?;
        let sites = cluster.sites.iter().filter(|(_, site)| site.client_host(cluster).is_some());
        let clients = sites.map(|(name, _)| ResolvedMember::ClientOf(*name));
        Ok(cluster.machines().into_iter().map(ResolvedMember::node).chain(clients).collect())
    }

    /// Returns the members of all sites.
    pub(super) fn in_sites(&self) -> Result<Vec<ResolvedMember>, Why> {
        let names = self.targets.cluster.iter().flat_map(|cluster| cluster.sites.keys());
        self.members(&names.map(|name| Member::Node(Role::Site(*name))).collect::<Vec<_>>())
    }

    /// Returns the nodes that a role means, at least one.
    fn nodes(&self, role: &Role) -> Result<Vec<ResolvedMember>, Why> {
        Ok(self.targets.meant(role, self.roles)?.into_iter().map(ResolvedMember::node).collect())
    }

    pub(super) fn members(&self, members: &[Member]) -> Result<Vec<ResolvedMember>, Why> {
        let mut found: Vec<ResolvedMember> = Vec::new();
        for member in members {
            for host in self.member(member)? {
                if !found.contains(&host) {
                    found.push(host);
                }
            }
        }
        Ok(found)
    }

    fn member(&self, member: &Member) -> Result<Vec<ResolvedMember>, Why> {
        let cluster = self.targets.cluster_for(member)?;
        let machine_at = |address: IpNet| {
            let has_it = |machine: &&Node| machine.addresses().any(|own| IpNet::from(own) == address);
            cluster.machines().into_iter().find(has_it).map(ResolvedMember::node)
        };
        let host = |prefix: IpNet| machine_at(prefix).unwrap_or(ResolvedMember::Outside(prefix));
        let outside = |role| -> Result<Vec<_>, Why> {
            Ok(self.targets.outside(&role)?.into_iter().map(|address| host(address.into())).collect())
        };
        match member {
            Member::Node(role) if role.is_site() => {
                let (name, site) = self.roles.site_of(role, cluster)?;
                let client = site.client_host(cluster).map(|_| ResolvedMember::ClientOf(name));
                Ok(self.nodes(role)?.into_iter().chain(client).collect())
            }
            Member::Node(Role::Dns) => Ok(vec![host(self.targets.dns_of_lab()?.1.into())]),
            Member::Node(role) => self.nodes(role),
            Member::Prefix(prefix) => Ok(vec![host(*prefix)]),
            Member::Haproxy => outside(Role::Haproxy),
            Member::Source => outside(Role::Source),
            Member::Dcs if let Some([first, ..]) = cluster.api_server() => {
                Ok(vec![ResolvedMember::ApiServer((*first).into())])
            }
            Member::Dcs => outside(Role::Dcs),
        }
    }
}
