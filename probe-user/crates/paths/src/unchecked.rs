//! The entries of "Not checked", with their consequences.

use serde::Serialize;

use netsplit_base::consequence::Consequence;

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(transparent)]
pub struct Unchecked {
    #[serde(skip)]
    pub kind: UncheckedKind,
    pub text: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UncheckedKind {
    /// netsplit cannot try a login that the inventory names, and that the command asks about.
    ClientLogin,
    /// What a running `HAProxy` does. That can differ from its file.
    RunningProxy,
    /// Whether Patroni has members that the inventory lacks.
    Members,

    /// The inventory names no host of the applications.
    ApplicationHosts,
    /// The inventory names no user of the applications.
    UnnamedLogin,
    /// The inventory does not say whether clients use a port.
    PortOfClients,
    /// The inventory lacks the cluster that a standby cluster replays, or the other groups of Citus.
    OtherCluster,
    /// The inventory does not describe a cluster manager, or an agent of Consul.
    OtherProgram,

    /// A client's password or certificate, and what a pooler does with them. Only `--login` asks about that.
    Credentials,
    /// Whether an address, a name or a pooler follows a failover. Only a failover shows that.
    Following,
    /// Whether a site without a slot will fall behind the WAL that the other one keeps.
    KeptWal,
    /// The roles in a system that the inventory describes without `role`.
    DescribedHealth,
    /// What `paths` checks on no cluster.
    Limits,
}

impl Unchecked {
    pub fn new(kind: UncheckedKind, text: impl Into<String>) -> Self {
        Self { kind, text: text.into() }
    }
}

impl UncheckedKind {
    pub fn consequence(self) -> Consequence {
        match self {
            Self::ClientLogin | Self::RunningProxy | Self::Members => Consequence::Unknown,
            Self::ApplicationHosts
            | Self::UnnamedLogin
            | Self::PortOfClients
            | Self::OtherCluster
            | Self::OtherProgram
            | Self::Credentials
            | Self::Following
            | Self::KeptWal
            | Self::DescribedHealth
            | Self::Limits => Consequence::Note,
        }
    }
}
