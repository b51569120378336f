//! Why a topology cannot be built from the cluster's nodes and their current roles.

use super::ShapeKind;

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(in crate::policy) enum TopologyError {
    #[error("`{who}` is on two sides: in {first} and in {second}")]
    TwoSides { who: String, first: String, second: String },
    #[error("no node is in {side}")]
    Empty { side: String },
    #[error("`{named}` is {found}, but the shape takes only one there")]
    NotOne { named: String, found: String },
    #[error("`{who}` is in no group")]
    LeftOut { who: String, kind: ShapeKind },
    #[error("{minority} of {nodes} nodes are not a minority")]
    NoMinority { minority: usize, nodes: usize },
    #[error("the ring has {found}, but a ring needs at least three")]
    SmallRing { found: usize },
    #[error(
        "neither `{one}` nor `{other}` is a node of the inventory, so nothing can be enforced between them"
    )]
    BothOutside { one: String, other: String },
    #[error("it cuts no node off")]
    CutsNoNode { kind: ShapeKind },
}

impl TopologyError {
    pub(in crate::policy) fn fix(&self) -> String {
        match self {
            Self::TwoSides { .. } => {
                "a node can have several roles: name the nodes, or roles that exclude each other, such as \
                 @leader and @replica"
            }
            Self::Empty { .. } => {
                "name a node there that the cluster has now; `@dcs` and `@haproxy` never mean nodes, so if etcd runs on \
                 the nodes, cut one off from it by a rule with peer_ports = [\"store\"] and loopback = true"
            }
            Self::NotOne { .. } => "name one node, or a role that means one, such as @leader or @any-replica",
            Self::LeftOut { kind: ShapeKind::Bridge, .. } => {
                "put every node but the bridge into one of the two groups, and cut single pairs with kind = \"edge\""
            }
            Self::LeftOut { .. } => {
                "put every node into a group; if one node must hear both sides, write kind = \"bridge\""
            }
            Self::NoMinority { .. } => {
                "name fewer than half of the nodes; for halves, write kind = \"split\" with their groups"
            }
            Self::SmallRing { .. } => "name three or more, the inventory's nodes or others, such as \"@dcs\"",
            Self::BothOutside { .. } => {
                "put the two on the same side, or name the machine of one in the inventory, as a [[node]], in [[etcd.on]] or in \
                 [[haproxy.on]]"
            }
            Self::CutsNoNode { kind: ShapeKind::Ring } => {
                "in a ring of three, each node is a neighbour of all others: name a fourth member, such as \"@dcs\" if etcd runs on \
                 a host of its own"
            }
            Self::CutsNoNode { .. } => "name a node to be cut from",
        }
        .to_owned()
    }
}
