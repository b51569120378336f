//! The names behind a rule's addresses. A node looks them up again while the cut is in force.

use std::net::IpAddr;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A peer that a policy has by its name.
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
