//! The environment of a run.

use std::{collections::BTreeMap, time::Duration};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Payload;
use netsplit_spec::{
    accept::Accept,
    cluster::{LabFacts, PatroniSetup, Timings},
    system::{SystemFacts, SystemKind, Word},
};

/// The environment of a run: its versions, timings, nodes and limits. `result.json` has it, too.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct Environment {
    /// The scenario's id: the name of the file that it was read from.
    pub scenario: String,
    /// The absolute path of the scenario's file on the controller. Missing if the scenario was not read from a file as it stands.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub file: Option<String>,
    /// The kernel's release, such as `6.1.0-42-cloud-amd64`. If the hosts have different ones, a list with commas.
    pub kernel: String,
    /// The known versions of the programs: `netsplit`, `patroni`, `postgresql`, `etcd`, `haproxy`.
    pub versions: BTreeMap<String, String>,
    /// The cluster's name. Under Patroni, it is Patroni's `scope`.
    pub cluster: String,
    /// The system. Missing if Patroni manages the cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub system: Option<SystemFacts>,
    /// Patroni's timings, in seconds. Missing for other systems.
    #[serde(default = "Timings::none", skip_serializing_if = "Timings::is_none")]
    pub timings: Timings,
    /// What netsplit knew about Patroni's configuration.
    #[serde(default, skip_serializing_if = "PatroniSetup::is_unknown")]
    pub patroni: PatroniSetup,
    /// The configuration store in words. If netsplit did not watch it itself, also how it saw who leads, and how exactly it knows when
    /// that changed.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub store: String,
    /// The options with which the lab was made. `null` if the cluster is not a lab.
    pub lab: Option<LabFacts>,
    /// The nodes' names, as in the inventory.
    pub nodes: Vec<String>,
    /// The hosts that netsplit reaches by SSH, by their targets, such as `ssh:db1`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub hosts: BTreeMap<String, HostSeen>,
    /// The acceptable limits when the run began. They combine those of the scenario, its suite and the inventory.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub accept: Option<Accept>,
}

impl Payload for Environment {}

impl Environment {
    /// Returns how long a failover may take.
    pub fn failover(&self) -> Duration {
        self.described_failover().unwrap_or_else(|| self.timings.failover())
    }

    /// Returns `failover` of `[system]`.
    pub fn described_failover(&self) -> Option<Duration> {
        Some(self.system.as_ref()?.failover?.0)
    }

    /// Returns how much longer than the usual second a client may pause between two writes.
    pub fn extra_pause(&self) -> Duration {
        let every = self.system.as_ref().and_then(|system| system.every);
        every.map_or_default(|every| every.0.saturating_sub(Duration::from_secs(1)))
    }

    /// Returns why netsplit cannot know whether this cluster is healthy, if it cannot.
    pub fn why_no_health(&self) -> Option<&'static str> {
        let system = self.system.as_ref()?;
        system.why_no_client().and(system.why_no_roles())
    }

    /// Returns how long the run waits for a healthy cluster after all is put back; `None` if it does not wait.
    pub fn recovery(&self) -> Option<Duration> {
        self.recovery_by(self.accept.as_ref()?).filter(|_| self.why_no_health().is_none())
    }

    /// Returns that time under other limits. Without a limit, a cluster that fences also gets the time for a boot.
    pub fn recovery_by(&self, accept: &Accept) -> Option<Duration> {
        const BOOT: Duration = Duration::from_mins(5);
        let limit = accept.recovery(self.failover())?;
        Some(if self.is_fencing() && accept.recovery.is_none() { limit + BOOT } else { limit })
    }

    /// Returns whether the cluster may reset its nodes, or switch them off.
    pub fn is_fencing(&self) -> bool {
        self.system.as_ref().is_some_and(|system| system.fencing)
    }

    /// Returns what was known of Patroni's configuration.
    pub fn setup(&self) -> PatroniSetup {
        let setup = self.patroni.clone().or_of(self.lab.as_ref());
        PatroniSetup { haproxy: setup.haproxy.or(self.system.as_ref().map(|_| false)), ..setup }
    }
}

/// A host that netsplit reaches by SSH.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct HostSeen {
    /// The kernel's release.
    pub kernel: String,
    /// How far the host's wall clock was ahead of the clock of the controller, in microseconds.
    pub clock: ClockOffset,
    /// The target of the jump host: another host of the cluster, through which netsplit reached this one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub through: Option<String>,
}

/// netsplit lost the connection to its agent on a host. It saw nothing from there until it connected again.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct LostAgent {
    /// The host, as in its `ssh:` target.
    pub host: String,
    /// Whether netsplit's client wrote from there.
    pub observer: bool,
}

impl Payload for LostAgent {
    fn in_words(&self) -> String {
        format!("the connection to {} was lost", self.host)
    }
}

/// How far a host's wall clock is ahead of the clock of the controller (the machine where the `netsplit` command runs), in microseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct ClockOffset {
    /// The difference between the clocks, in microseconds. It is negative if the host's clock is behind.
    pub ahead_us: i64,
    /// The largest possible error of the difference, in microseconds. Every time that the host reports can have this error.
    pub error_us: u64,
}

/// The policy, or the other scenario, from which netsplit made the run's scenario.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct MadeFrom {
    /// The absolute path of its file on the controller.
    pub file: String,
}

impl Payload for MadeFrom {}

impl Environment {
    pub fn kind(&self) -> SystemKind {
        self.system.as_ref().map_or(SystemKind::Patroni, |system| system.kind)
    }

    /// Returns the names of the groups.
    pub fn groups(&self) -> &[Word] {
        self.system.as_ref().map_or(&[], |system| &system.groups)
    }
}
