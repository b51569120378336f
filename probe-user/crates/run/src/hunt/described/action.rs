//! The actions of a hunt on the servers of `[system.server]`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::hunt::NodeRole;
use netsplit_scenario::draft::{DraftAction, DraftStep};
use netsplit_spec::{cluster::Server, policy::Role, system::Word};

/// An action on a server of one node. It lasts until the run undoes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, JsonSchema, Serialize, Deserialize)]
pub struct ServerAction {
    /// What the run does to the server.
    pub verb: ServerVerb,
    /// The server's name in `[system.server]`.
    pub server: Word,
    /// The node that the action is done to.
    pub node: NodeRole,
}

/// What a run does to a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ServerVerb {
    /// The server gets SIGSTOP.
    Pause,
    /// The server gets SIGKILL.
    Kill,
    /// The server shuts down cleanly.
    Stop,
}

impl ServerAction {
    pub(in crate::hunt) fn in_words(self) -> String {
        let happens = match self.verb {
            ServerVerb::Pause => "hangs",
            ServerVerb::Kill => "is killed",
            ServerVerb::Stop => "is stopped",
        };
        format!("the server {} on {} {happens}", self.server, self.node.words().0)
    }

    pub(in crate::hunt) fn step(self) -> DraftStep {
        let server = Server::Named(self.server);
        let action = match self.verb {
            ServerVerb::Pause => DraftAction::Pause(server),
            ServerVerb::Kill => DraftAction::Kill(server),
            ServerVerb::Stop => DraftAction::Stop(server),
        };
        DraftStep::act(action, Some(self.node.words().1))
    }

    pub(in crate::hunt) fn undo(self) -> DraftStep {
        let server = Server::Named(self.server);
        let action = match self.verb {
            ServerVerb::Pause => DraftAction::Resume(server),
            ServerVerb::Kill | ServerVerb::Stop => DraftAction::Start(server),
        };
        DraftStep::act(action, Some(self.lasting_role()))
    }

    /// Returns the role that names its node in the whole run.
    pub(super) fn lasting_role(self) -> Role {
        if self.node == NodeRole::Follower { Role::AnyReplica } else { Role::OldLeader }
    }
}
