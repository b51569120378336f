//! The connections that an agent sees on the machines of a cluster.

use std::net::{IpAddr, SocketAddr};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A connection as one machine saw it. Connections that differ only in their source port are one.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Connection {
    pub machine: String,
    pub transport: Transport,
    /// The address that opened the connection, or that sent the first datagram.
    pub from: IpAddr,
    pub to: SocketAddr,
    pub side: Side,
}

/// The protocol of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Transport {
    Tcp,
    Udp,
    /// The advertisements of keepalived. They have no ports, so the port is 0.
    Vrrp,
}

/// The end of a connection that a machine has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Side {
    Client,
    Server,
    /// The machine connects to itself, through `lo`.
    Both,
}

impl Transport {
    pub fn name(self) -> &'static str {
        match self {
            Self::Tcp => "tcp",
            Self::Udp => "udp",
            Self::Vrrp => "vrrp",
        }
    }
}
