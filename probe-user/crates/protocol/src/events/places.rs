//! Where the machines and the clients of a run stand, and which links between them a cut hits.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Payload;
use netsplit_spec::{cluster::Host, policy::Action};

/// The hosts of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct Hosts {
    /// The nodes, the other machines of the cluster, and the hosts on which only clients run.
    pub hosts: Vec<Host>,
}

impl Payload for Hosts {
    fn in_words(&self) -> String {
        let each = self.hosts.iter().map(|host| match host.site {
            Some(site) => format!("{} in site {site}", host.name),
            None => host.name.clone(),
        });
        each.collect::<Vec<_>>().join(", ")
    }
}

/// The links between the hosts of a run that one cut hits.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct CutLinks {
    /// The cut's id.
    pub cut: String,
    /// An entry for each direction of each link.
    pub links: Vec<CutLink>,
    /// The connections that the cluster needs under any leader, and what the cut does to each. Missing in an older record.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub paths: Option<Vec<NeededPath>>,
}

/// A connection that the cluster needs.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct NeededPath {
    /// The host that opens it.
    pub from: String,
    /// The host that has the port.
    pub to: String,
    /// The port of TCP.
    pub port: u16,
    /// What the cluster needs it for.
    pub used_for: PathUse,
    /// How the cut stops it. Missing if the cut lets some or all of its packets pass.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub closed_by: Option<Action>,
    /// Whether the cut stops only new connections.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub spares_open: bool,
    /// Whether the cut stops it only at times, by `flap`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub flaps: bool,
    /// The action that hinders it severely without closing it, such as a drop of long packets. Missing for light loss and short delays.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hindered_by: Option<Action>,
}

impl NeededPath {
    /// Returns whether the cut closes or hinders it.
    pub fn is_hit(&self) -> bool {
        self.closed_by.or(self.hindered_by).is_some()
    }

    pub fn new(from: &str, to: &str, port: u16, used_for: PathUse) -> Self {
        Self {
            from: from.to_owned(),
            to: to.to_owned(),
            port,
            used_for,
            closed_by: None,
            spares_open: false,
            flaps: false,
            hindered_by: None,
        }
    }
}

/// What a cluster needs a connection for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum PathUse {
    /// Clients connect to a proxy or to a node.
    Clients,
    /// A proxy passes writes on.
    ProxyWrites,
    /// A proxy checks which node is the primary.
    ProxyChecks,
    /// Patroni connects to the DCS.
    Store,
    /// The members of the DCS connect to each other.
    StorePeer,
    /// Patroni connects to the PostgreSQL of its own node.
    OwnPostgres,
    /// A standby streams WAL.
    Replication,
    /// Patroni asks another member: in the leader race, before a switchover, and in failsafe mode.
    RestApi,
    /// A node connects to one of the `ports` of `[system]` on another node.
    Peer,
}

/// One direction of a link that a cut hits.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct CutLink {
    /// The host that sends the packets.
    pub from: String,
    /// The host that they are for.
    pub to: String,
    /// What happens to them.
    pub action: Action,
    /// The traffic that is hit, such as `tcp 5432`. Missing if that is all ports, or nearly all.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub traffic: Option<String>,
    /// Whether only some of these packets are hit, such as a share of them or those of new connections.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub partly: bool,
}

impl Payload for CutLinks {
    fn in_words(&self) -> String {
        let each: Vec<_> = self.links.iter().map(|link| format!("{} to {}", link.from, link.to)).collect();
        format!(
            "cut {} hits {}",
            self.cut,
            if each.is_empty() { "no link between hosts".to_owned() } else { each.join(", ") }
        )
    }
}
