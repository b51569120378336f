//! What `netsplit lab status` shows.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Serialize;

use super::{Lab, LabError, ProxyServer};

/// The state of a lab at one moment.
#[derive(Clone, Debug, Default, JsonSchema, Serialize)]
pub struct LabStatus {
    /// The version of this format.
    pub schema: u32,
    /// The lab's name.
    pub name: String,
    /// The path of the lab's inventory.
    pub inventory: String,
    /// The member that holds the leader key. `null` if there is none, or if no Patroni answers. In another system, the only node that says
    /// that it leads.
    pub leader: Option<String>,
    /// The version of Patroni with which the lab was made. Missing in the lab of another system.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub patroni: String,
    /// The name of the system in a lab that `--system` has made. Missing in Patroni's lab.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub system: Option<String>,
    /// Whether Patroni is in maintenance mode. Then it promotes no node, and does not start a stopped PostgreSQL again.
    pub paused: bool,
    /// Whether the cluster is healthy: it has a leader, and all other nodes stream from the leader on its timeline. Another system is healthy
    /// if it has no `problems`.
    pub healthy: bool,
    /// Why another system than Patroni is not healthy, or what is wrong with the virtual address, in words.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub problems: Vec<String>,
    /// The machines of the lab.
    pub hosts: Vec<HostStatus>,
    /// The state of the nodes in `HAProxy`. Empty if `HAProxy` does not answer.
    pub haproxy: Vec<ProxyServer>,
}

/// The state of one machine of the lab at one moment.
#[derive(Clone, Debug, Default, JsonSchema, Serialize)]
pub struct HostStatus {
    /// The machine's name.
    pub name: String,
    /// The machine's IP address.
    pub address: String,
    /// The machine's network namespace, such as `netns:netsplit-pg1`. `ip netns` shows the name without `netns:`.
    pub namespace: String,
    /// The node's role in Patroni's list of members. `null` if the list does not contain this machine. In another system: `leader`,
    /// `follower`, `down` or `unknown`.
    pub role: Option<String>,
    /// The node's state in Patroni's list of members. `null` if the list does not contain this machine.
    pub state: Option<String>,
    /// PostgreSQL's timeline in Patroni's list of members. `null` if the list does not contain it.
    pub timeline: Option<u64>,
    /// The process id of Patroni. `null` if it does not run on this machine.
    pub patroni_pid: Option<u32>,
    /// The process id of PostgreSQL's first process. `null` if it does not run on this machine.
    pub postgres_pid: Option<u32>,
    /// The process id of etcd. `null` if it does not run on this machine.
    pub etcd_pid: Option<u32>,
    /// The process id of `HAProxy`. `null` if it does not run on this machine.
    pub haproxy_pid: Option<u32>,
    /// In another system than Patroni, the process id of each server of `[system.server]`, or `null` if it does not run. The four other
    /// process ids are always `null` there.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub servers: BTreeMap<String, Option<u32>>,
}

impl Lab {
    /// Reads the state of every machine, and of the cluster.
    pub fn status(&self) -> Result<LabStatus, LabError> {
        match self.of_system() {
            Some(system) => Ok(system.status()),
            None => self.patroni_status(),
        }
    }
}
