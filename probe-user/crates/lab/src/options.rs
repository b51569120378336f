//! The options of a lab, and the progress that it reports.

use std::{fmt, time::Duration};

use super::{
    LabError, LabName, Settings, SystemOptions,
    patroni::{Shape, servers::Servers},
};
use netsplit_spec::cluster::{HaproxyChecks, LocalConnection, Timings};

/// How many members etcd has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum EtcdMembers {
    /// One, on a machine of its own.
    #[value(name = "1")]
    One,
    /// Three, one beside each PostgreSQL: losing two nodes loses the quorum.
    #[value(name = "3")]
    Three,
}

impl EtcdMembers {
    pub fn count(self) -> u8 {
        match self {
            Self::One => 1,
            Self::Three => 3,
        }
    }
}

#[derive(Clone, Debug)]
pub struct Options {
    /// Its name. Labs with different names do not affect each other.
    pub name: LabName,
    pub timings: Timings,
    pub local: LocalConnection,
    pub etcd: EtcdMembers,
    /// Whether a watchdog resets a machine whose leading Patroni hangs.
    pub watchdog: bool,
    /// What else Patroni's configuration says.
    pub settings: Settings,
    /// Patroni's version. A virtual environment with that name must exist.
    pub patroni: String,
    /// Another system than Patroni. With one, only `name` and `patience` of the other options count.
    pub system: Option<SystemOptions>,
    /// How long the cluster may take to become healthy.
    pub patience: Duration,
}

impl Options {
    /// Returns the same options with a name of their own, for one of several labs side by side.
    #[must_use]
    pub fn numbered(&self, number: u32) -> Self {
        Self { name: self.name.with(&number.to_string()), ..self.clone() }
    }

    /// The Patroni that a lab runs by default.
    pub const PATRONI: &'static str = netsplit_setup::patroni::DEFAULT;

    /// Changes Patroni's timings and nothing else. A lab would otherwise choose `HAProxy`'s checks by them.
    pub fn set_timings(&mut self, timings: Timings) {
        let kept = HaproxyChecks::keep(&self.settings.texts(), self.timings, timings);
        self.settings.dynamic.extend(kept.iter().filter_map(|setting| setting.parse().ok()));
        self.timings = timings;
    }

    /// Adds settings and tags. Another layout also brings its own `local` and `etcd`.
    pub fn add_settings(&mut self, more: Settings) {
        let was_pooled = self.settings.is_pooled();
        self.settings.dynamic.extend(more.dynamic);
        self.settings.tags.extend(more.tags);
        match (was_pooled, self.settings.is_pooled()) {
            (false, true) => (self.local, self.etcd) = (LocalConnection::Socket, EtcdMembers::Three),
            (true, false) => (self.local, self.etcd) = (LocalConnection::Tcp, EtcdMembers::One),
            _ => {}
        }
    }

    /// Refuses settings and tags of machines that the lab would not have.
    pub fn check(&self) -> Result<(), LabError> {
        match &self.system {
            Some(system) => system.check(),
            None => Shape::of(self).check(&self.settings).map_err(LabError::Setting),
        }
    }

    /// Fails if this machine lacks a program of Patroni's lab. Only its start shows what the lab of another system lacks.
    pub fn check_installed(&self) -> Result<(), LabError> {
        match self.system {
            Some(_) => Ok(()),
            None => Servers::of_lab(self).map(drop),
        }
    }
}

impl Default for Options {
    fn default() -> Self {
        Self {
            name: LabName::default(),
            timings: Timings::DEFAULT,
            local: LocalConnection::Tcp,
            etcd: EtcdMembers::One,
            watchdog: false,
            settings: Settings::default(),
            patroni: Self::PATRONI.to_owned(),
            system: None,
            patience: Duration::from_secs(90),
        }
    }
}

/// The stage for which a new lab is waiting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StartupStage {
    /// Namespaces, links and addresses.
    Network,
    /// etcd answers.
    Etcd,
    /// A Patroni has initialised PostgreSQL and holds the leader key.
    Leader,
    /// The others stream from it.
    Replicas,
    /// `HAProxy` has found the primary and the replicas.
    Haproxy,
    /// Another system's servers are initialised and started.
    Servers,
    /// One of its nodes leads, the others follow, and all are ready. In a lab with keepalived, one node holds the virtual address.
    Health,
}

impl fmt::Display for StartupStage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Network => "network namespaces",
            Self::Etcd => "etcd",
            Self::Leader => "a leader",
            Self::Replicas => "streaming replicas",
            Self::Haproxy => "HAProxy",
            Self::Servers => "the servers",
            Self::Health => "a healthy cluster",
        })
    }
}

/// The progress of a lab, reported at every stage and, while waiting, several times a second.
#[derive(Clone, Copy, Debug)]
pub struct LabProgress {
    pub stage: StartupStage,
    pub elapsed: Duration,
}
