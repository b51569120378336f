//! What `netsplit lab status` shows.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Serialize;

use super::{Lab, LabError, ProxyServer};
use netsplit_history::Checkup;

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
    /// Whether the lab was seen to be healthy: it has no `problems`, and nothing is `unseen`.
    pub healthy: bool,
    /// What is wrong with the cluster, with a server or with the virtual address, in words. Missing if nothing is.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub problems: Vec<String>,
    /// What netsplit could not see of the cluster, in words. Missing if it saw all.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unseen: Vec<String>,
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

impl LabStatus {
    /// Adds what the observers have found of the cluster, and decides whether the lab is healthy.
    #[must_use]
    pub fn with_checkup(self, checkup: Checkup) -> Self {
        let healthy = checkup.is_healthy() && self.problems.is_empty();
        Self {
            healthy,
            problems: [checkup.lacks, checkup.failed_servers, self.problems].concat(),
            unseen: checkup.unseen,
            ..self
        }
    }
}

impl Lab {
    /// Reads the state of every machine. It is not `healthy` before [`LabStatus::with_checkup`] has added the cluster's health.
    pub fn status(&self) -> Result<LabStatus, LabError> {
        match self.of_system() {
            Some(system) => Ok(system.status()),
            None => self.patroni_status(),
        }
    }
}
