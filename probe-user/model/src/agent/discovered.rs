//! What an agent finds out about a cluster, for `netsplit discover`.

use std::{net::IpAddr, path::PathBuf};

use serde::{Deserialize, Serialize};

use crate::cluster::{HaproxyConfig, Inventory, Node, Protected, Target};

/// What an agent found out about a cluster. It has no password.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Discovered {
    /// The cluster. Its first node is the one that was asked. Of the others, and of etcd's own machines, only name, address and ports are
    /// known. It has no node if the target has no Patroni, but etcd or `HAProxy`.
    pub cluster: Inventory,
    /// The `HAProxy` of the target, if it has one.
    pub haproxy: Option<FoundHaproxy>,
    /// The operator's way to this host, by SSH.
    pub way_in: Vec<Protected>,
    /// Where other members may be.
    pub neighbours: Vec<Target>,
    /// The replication slots that the target's PostgreSQL has for members. Patroni 4 keeps a slot for some time after the member is gone.
    pub slots: Vec<String>,
    /// The addresses of the servers with which the target's PostgreSQL replicates. They are only looked for if there is a `refusal`.
    pub peers: Vec<IpAddr>,
    /// The names that the target's host has for the addresses of the cluster's other machines.
    pub names: Vec<(IpAddr, String)>,
    /// The target's pgbouncer, if other hosts can use it.
    pub pgbouncer: Option<FoundPgbouncer>,
    /// The virtual address that vip-manager or keepalived has given to the target.
    pub virtual_address: Option<IpAddr>,
    /// Why the target's Patroni did not give the cluster's members or settings by its REST API.
    pub refusal: Option<String>,
    /// What else could not be found out, and why.
    pub unknown: Vec<String>,
}

/// `HAProxy` on a machine, as its configuration describes it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FoundHaproxy {
    /// The machine. It may be a node of the cluster.
    pub machine: Node,
    /// The first file of the configuration.
    pub file: PathBuf,
    /// The configuration, with addresses instead of names.
    pub config: HaproxyConfig,
}

/// pgbouncer on a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FoundPgbouncer {
    /// The name of the node.
    pub node: String,
    /// The port at which pgbouncer listens.
    pub port: u16,
    /// The names of its databases. With a fallback for all databases (`*`), only those that clients have used are known.
    pub databases: Vec<String>,
}
