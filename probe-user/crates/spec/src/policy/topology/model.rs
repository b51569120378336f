//! A topology as its author wrote it: a shape and its members, not resolved yet.

use std::fmt;

use ipnet::IpNet;

use super::super::{Peer, Policy, Port, Role, Terms};
use crate::document::in_a_row;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Topology {
    pub shape: Shape,
    /// The terms for the packets that are cut. `direction` and `peers` have no meaning here, because each edge has its own.
    /// `ports` are the ports of the receiver, `peer_ports` those of the sender.
    pub terms: Terms<Peer, Port>,
    /// Whether it says `must_hit = false`: a run is valid although the topology, or one of its ports, meets no traffic.
    pub may_be_idle: bool,
}

/// A shape with its members.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Shape {
    /// Groups that do not hear each other. Every node of the inventory is in one.
    Split {
        /// Two or more.
        groups: Vec<Vec<Member>>,
    },
    Isolate {
        node: Role,
        /// The members that it is cut from; empty means every other node.
        from: Vec<Member>,
    },
    Majority {
        /// The members of the minority; empty means as many nodes as possible, the first by name of those that `keep` does not
        /// name.
        minority: Vec<Member>,
        /// The members that must be on the majority's side.
        keep: Vec<Member>,
    },
    /// Two groups that do not hear each other, and one node that hears both.
    Bridge {
        node: Role,
        /// The two groups. Every other node of the inventory is in one.
        groups: Vec<Vec<Member>>,
    },
    Ring {
        /// The members in their order; empty means the inventory's nodes, in the inventory's order.
        nodes: Vec<Member>,
    },
    /// Packets from one side to the other are cut, and those the other way pass.
    OneWay {
        /// The members that are not heard.
        from: Vec<Member>,
        /// The members that do not hear.
        to: Vec<Member>,
    },
    /// Two members that do not hear each other.
    Edge { between: [Member; 2] },
}

/// A member of a topology.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Member {
    /// Nodes of the inventory, by role or by name; never `local`.
    Node(Role),
    /// `@dcs`: the hosts of etcd that the inventory names, except those that are nodes; or the API server of Kubernetes.
    Dcs,
    /// `@haproxy`: the hosts of `HAProxy` that the inventory names, except those that are nodes.
    Haproxy,
    /// `@source`: the servers that a standby cluster replays.
    Source,
    /// An address or a prefix.
    Prefix(IpNet),
}

impl From<Role> for Member {
    fn from(role: Role) -> Self {
        match role {
            Role::Dcs => Self::Dcs,
            Role::Haproxy => Self::Haproxy,
            Role::Source => Self::Source,
            role => Self::Node(role),
        }
    }
}

impl fmt::Display for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Node(role) => role.fmt(f),
            Self::Dcs => f.write_str("@dcs"),
            Self::Haproxy => f.write_str("@haproxy"),
            Self::Source => f.write_str("@source"),
            Self::Prefix(prefix) => Peer::Prefix(*prefix).fmt(f),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ShapeKind {
    Split,
    Isolate,
    Majority,
    Bridge,
    Ring,
    OneWay,
    Edge,
}

impl Policy {
    /// Returns whether a topology is meant for all nodes, however many there are.
    pub fn covers_all_nodes(&self) -> bool {
        self.topologies.iter().any(|topology| topology.shape.covers_all_nodes())
    }
}

impl Shape {
    fn covers_all_nodes(&self) -> bool {
        match self {
            Self::Split { .. } | Self::Majority { .. } | Self::Bridge { .. } => true,
            Self::Isolate { from: members, .. } | Self::Ring { nodes: members } if members.is_empty() => true,
            _ => self.roles().any(|role| *role == Role::All),
        }
    }

    pub fn kind(&self) -> ShapeKind {
        match self {
            Self::Split { .. } => ShapeKind::Split,
            Self::Isolate { .. } => ShapeKind::Isolate,
            Self::Majority { .. } => ShapeKind::Majority,
            Self::Bridge { .. } => ShapeKind::Bridge,
            Self::Ring { .. } => ShapeKind::Ring,
            Self::OneWay { .. } => ShapeKind::OneWay,
            Self::Edge { .. } => ShapeKind::Edge,
        }
    }

    /// Returns the node of `isolate`, and the members that it is cut from in words, unless those are all addresses.
    pub(in crate::policy) fn still_reached(&self) -> Option<(&Role, String)> {
        let Self::Isolate { node, from } = self else { return None };
        if node.is_site() {
            return None;
        }
        let word = |member: &Member| match member {
            Member::Node(Role::All) => "the other nodes".to_owned(),
            member => member.to_string(),
        };
        let mut words: Vec<_> = from.iter().map(word).collect();
        words.extend(from.is_empty().then(|| word(&Member::Node(Role::All))));
        let has_all = from.iter().any(|it| matches!(it, Member::Prefix(prefix) if prefix.prefix_len() == 0));
        (!has_all).then(|| (node, in_a_row(words, "and")))
    }

    /// Returns the roles and the nodes' names among its members.
    pub(in crate::policy) fn roles(&self) -> impl Iterator<Item = &Role> {
        let node = match self {
            Self::Bridge { node, .. } | Self::Isolate { node, .. } => Some(node),
            _ => None,
        };
        let members = self.members().filter_map(|member| match member {
            Member::Node(role) => Some(role),
            Member::Dcs | Member::Haproxy | Member::Source | Member::Prefix(_) => None,
        });
        node.into_iter().chain(members)
    }

    /// Returns the members in its lists.
    pub(in crate::policy) fn members(&self) -> impl Iterator<Item = &Member> {
        let lists: Vec<&[Member]> = match self {
            Self::Split { groups } | Self::Bridge { groups, .. } => {
                groups.iter().map(Vec::as_slice).collect()
            }
            Self::Isolate { from, .. } => vec![from],
            Self::Majority { minority, keep } => vec![minority, keep],
            Self::Ring { nodes } => vec![nodes],
            Self::OneWay { from, to } => vec![from, to],
            Self::Edge { between } => vec![between],
        };
        lists.into_iter().flatten()
    }
}
