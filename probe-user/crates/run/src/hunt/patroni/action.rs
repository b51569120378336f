//! The actions of a hunt on Patroni, PostgreSQL and the configuration store.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::hunt::NodeRole;
use netsplit_scenario::draft::{DraftAction, DraftStep};
use netsplit_spec::{cluster::Server, policy::Role};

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

    pub(in crate::hunt) fn step(self) -> DraftStep {
        let action = match self.what {
            ActionKind::PausePatroni => DraftAction::Pause(Server::Patroni),
            ActionKind::KillPatroni => DraftAction::Kill(Server::Patroni),
            ActionKind::PausePostgres => DraftAction::Pause(Server::Postgres),
            ActionKind::KillPostgres => DraftAction::Kill(Server::Postgres),
            ActionKind::PowerFailure => DraftAction::PowerFailure,
            ActionKind::Restart => DraftAction::TryRestart,
            ActionKind::Switchover => DraftAction::TrySwitchover,
            ActionKind::PauseStore => DraftAction::Pause(Server::Etcd),
        };
        let (_, node) = self.node.words();
        DraftStep::act(action, self.what.has_node().then_some(node))
    }

    pub(in crate::hunt) fn undo(self) -> Option<DraftStep> {
        let action = match self.what {
            ActionKind::PausePatroni => DraftAction::Resume(Server::Patroni),
            ActionKind::KillPatroni => DraftAction::Start(Server::Patroni),
            ActionKind::PausePostgres => DraftAction::Resume(Server::Postgres),
            ActionKind::PauseStore => DraftAction::Resume(Server::Etcd),
            _ => return None,
        };
        let node = if self.node == NodeRole::Standby { Role::AnyReplica } else { Role::OldLeader };
        Some(DraftStep::act(action, self.what.has_node().then_some(node)))
    }
}
