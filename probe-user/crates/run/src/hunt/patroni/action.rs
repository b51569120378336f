//! The actions of a hunt on Patroni, PostgreSQL and the configuration store.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::hunt::NodeRole;
use netsplit_spec::policy::Role;

/// An action on a process, a machine or the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, JsonSchema, Serialize, Deserialize)]
pub struct RecipeAction {
    /// The kind of action.
    pub what: ActionKind,
    /// The node that the action is done to. `switchover` and `pause-store` do not use it.
    pub node: NodeRole,
}

/// The kind of action on a process, a machine or the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ActionKind {
    PausePatroni,
    KillPatroni,
    PausePostgres,
    KillPostgres,
    PowerFailure,
    Restart,
    Switchover,
    PauseStore,
}

impl ActionKind {
    pub const ALL: [Self; 8] = [
        Self::PausePatroni,
        Self::KillPatroni,
        Self::PausePostgres,
        Self::KillPostgres,
        Self::PowerFailure,
        Self::Restart,
        Self::Switchover,
        Self::PauseStore,
    ];

    /// Returns whether it lasts until the run undoes it.
    pub(in crate::hunt) fn lasts(self) -> bool {
        matches!(self, Self::PausePatroni | Self::KillPatroni | Self::PausePostgres | Self::PauseStore)
    }

    /// Returns whether it happens to one member.
    pub(super) fn has_node(self) -> bool {
        !matches!(self, Self::Switchover | Self::PauseStore)
    }

    /// Returns a milder action on the same server.
    pub(in crate::hunt) fn milder(self) -> Option<Self> {
        match self {
            Self::PowerFailure => Some(Self::KillPostgres),
            Self::KillPostgres => Some(Self::Restart),
            Self::KillPatroni => Some(Self::PausePatroni),
            _ => None,
        }
    }
}

impl RecipeAction {
    /// Returns whether the leader can no longer renew its key, so that a failover begins when the key expires.
    pub(in crate::hunt) fn ousts_the_leader(self) -> bool {
        match self.what {
            ActionKind::PauseStore => true,
            ActionKind::KillPostgres | ActionKind::Restart | ActionKind::Switchover => false,
            _ => self.node != NodeRole::Standby,
        }
    }

    pub(in crate::hunt) fn names_the_leader(self) -> bool {
        self.node == NodeRole::Leader && self.what != ActionKind::PauseStore
    }

    pub(in crate::hunt) fn in_words(self) -> String {
        let (node, _) = self.node.words();
        match self.what {
            ActionKind::PausePatroni => format!("Patroni on {node} hangs"),
            ActionKind::KillPatroni => format!("Patroni on {node} is killed"),
            ActionKind::PausePostgres => format!("PostgreSQL on {node} hangs"),
            ActionKind::KillPostgres => format!("PostgreSQL on {node} is killed"),
            ActionKind::PowerFailure => format!("{node} loses its power"),
            ActionKind::Restart => format!("PostgreSQL on {node} restarts"),
            ActionKind::Switchover => "an operator asks for a switchover".to_owned(),
            ActionKind::PauseStore => "the store hangs".to_owned(),
        }
    }

    pub(in crate::hunt) fn step(self) -> String {
        let action = match self.what {
            ActionKind::PausePatroni => "pause = \"patroni\"",
            ActionKind::KillPatroni => "kill = \"patroni\"\nsignal = \"KILL\"",
            ActionKind::PausePostgres => "pause = \"postgres\"",
            ActionKind::KillPostgres => "kill = \"postgres\"\nsignal = \"KILL\"",
            ActionKind::PowerFailure => "power_failure = true",
            ActionKind::Restart => "restart = true\nstatus = \"any\"\ntimeout = \"15s\"",
            ActionKind::Switchover => {
                return "switchover = true\nstatus = \"any\"\ntimeout = \"15s\"".to_owned();
            }
            ActionKind::PauseStore => return "pause = \"etcd\"".to_owned(),
        };
        let (_, node) = self.node.words();
        format!("{action}\nnode = \"{node}\"")
    }

    pub(super) fn undo(self) -> Option<String> {
        let node = if self.node == NodeRole::Standby { Role::AnyReplica } else { Role::OldLeader };
        match self.what {
            ActionKind::PausePatroni => Some(format!("resume = \"patroni\"\nnode = \"{node}\"")),
            ActionKind::KillPatroni => Some(format!("start = \"patroni\"\nnode = \"{node}\"")),
            ActionKind::PausePostgres => Some(format!("resume = \"postgres\"\nnode = \"{node}\"")),
            ActionKind::PauseStore => Some("resume = \"etcd\"".to_owned()),
            _ => None,
        }
    }
}
