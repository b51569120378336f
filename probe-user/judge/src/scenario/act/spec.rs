//! What every action has: its keys in scenario files, its words, and its operation.

use std::fmt;

use netsplit_model::{
    agent::Operation,
    cluster::{Inventory, Server},
    document::{Reported, Table},
    policy::{Role, Roles},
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
    pub(super) node: NodeField,
    /// The default timeout.
    pub(super) timeout: &'static str,
    /// Reads the fields that only this action has.
    pub(super) read: fn(&Table<'_>) -> Result<Box<dyn ClusterAction>, Reported>,
    /// The keys that [`Self::read`] reads, with their allowed values.
    pub(super) keys: fn() -> Vec<Key>,
}

/// Whether a step has the field `node`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum NodeField {
    Required,
    /// The field is optional; without it, the action runs where the observer is.
    Optional,
    /// The field is required, unless the server has a machine of its own.
    OfServer,
    /// The field is not allowed.
    Absent,
}

/// Reads a field that can only be true: `KEY = true`.
pub(super) fn wanted(table: &Table<'_>, key: &'static str) -> Result<(), Reported> {
    let value = table.required(key, &format!("write {key} = true"))?;
    if value.boolean()? {
        return Ok(());
    }
    Err(value.refuse(format!("`{key} = false` does nothing"), "false", "write true, or leave the step out"))
}

/// The cluster and its roles when an action begins.
#[derive(Clone, Copy, Debug)]
pub struct StepContext<'a> {
    pub inventory: &'a Inventory,
    pub roles: &'a Roles,
    /// The node that the step names.
    pub node: Option<&'a str>,
}

impl StepContext<'_> {
    /// Returns the name of the node with this role, or why there is none. A literal name is returned even if it is not in the
    /// inventory, because a lab has machines that only its agent knows.
    pub fn name_of(&self, role: &Role) -> Result<String, String> {
        if let Role::Name(name) = role {
            return Ok(self.inventory.machine(name).map_or(name, |machine| &machine.name).clone());
        }
        let nodes = self.roles.nodes(role, &self.inventory.names());
        nodes.first().map(|name| (*name).to_owned()).ok_or_else(|| {
            let why = match role {
                Role::Leader => "the leader key is not held",
                Role::OldLeader => "no node held the leader key before",
                Role::NewLeader => "no other node has held the leader key since",
                Role::OtherReplica => "there is only one other node than the leader",
                _ => "there is no other node than the leader",
            };
            format!("{role} means no node: {why}")
        })
    }
}
