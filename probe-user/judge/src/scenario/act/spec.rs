//! What every action has: its keys in scenario files, its words, and its operation.

use std::fmt;

use super::StepContext;
use netsplit_model::{
    agent::Operation,
    cluster::Server,
    document::{Reported, Table},
    policy::Role,
    schema::Key,
};

/// An action on the cluster.
pub trait ClusterAction: fmt::Debug + Send + Sync {
    /// Describes the action completely; `place` is empty, or a text such as ` on @leader`.
    fn in_words(&self, place: &str) -> String;

    /// Returns the operation for the agent, or why there is none.
    fn operation(&self, context: &StepContext<'_>) -> Result<Operation, String>;

    /// Returns the server that the action is about, if there is one.
    fn server(&self) -> Option<Server> {
        None
    }

    /// Returns whether the action only lets a server run again.
    fn restores(&self) -> bool {
        false
    }

    /// Returns the roles that the action names, except that of the step's `node`.
    fn roles(&self) -> Vec<&Role> {
        Vec::new()
    }
}

/// An action as it is written in scenario files.
#[derive(Clone, Copy, Debug)]
pub(super) struct ActionSpec {
    /// The field that selects it.
    pub(super) key: &'static str,
    /// An example for help texts.
    pub(super) example: &'static str,
    /// Whether the action needs a node.
    pub(super) node: NodeField,
    /// The default timeout.
    pub(super) timeout: &'static str,
    /// Reads the fields that only this action has.
    pub(super) read: Reader,
    /// The keys that [`Self::read`] reads, with their allowed values.
    pub(super) keys: fn() -> Vec<Key>,
}

/// Reads an action's own fields.
pub(super) type Reader = fn(&Table<'_>) -> Result<Box<dyn ClusterAction>, Reported>;

/// Whether a step has the field `node`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum NodeField {
    /// The field is required.
    Required,
    /// The field is optional; without it, the action runs where the observer is.
    Optional,
    /// The field is required, unless the server has a machine of its own.
    OfServer,
    /// The field is not allowed.
    Absent,
}
