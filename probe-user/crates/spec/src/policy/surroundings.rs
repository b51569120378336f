//! What netsplit has found out about the hosts and the interfaces around a rule. It matches no packets.

use std::net::IpAddr;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// What the resolver and the backends have noted for a rule of a plan. A rule of a policy has nothing here.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct RuleSurroundings {
    /// The peers whose addresses netsplit has looked up. They limit nothing.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub named_peers: Vec<NamedPeer>,
    /// The interfaces of the host's containers and virtual machines, which a pulled cable spares.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub guests: Vec<String>,
    /// Whether a pulled cable names a host outside the inventory, which can be a router.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub may_name_router: bool,
}

/// A peer that a policy has by its name.
// A node looks the name up again while the cut is in force.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct NamedPeer {
    /// The name of a host or of a container.
    pub name: String,
    /// Whether it is a container.
    pub is_container: bool,
    /// Whether the rule spares it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_exception: bool,
    /// Its addresses when the cut began.
    pub addresses: Vec<IpAddr>,
}
