//! An action within a step.

use std::sync::Arc;

use serde_json::json;

use super::{
    ClusterAction, StepContext, patroni, process, reboot, run,
    spec::{ActionSpec, NodeField},
};
use crate::scenario::Expression;
use netsplit_model::{
    agent::Operation,
    cluster::Server,
    document::{Reported, Table},
    policy::{Namer, Role},
    schema::{Key, TableKind, has, says},
};

/// Every action.
const ACTIONS: [ActionSpec; 13] = [
    run::RUN,
    process::KILL,
    process::PAUSE,
    process::RESUME,
    process::STOP,
    process::START,
    patroni::SWITCHOVER,
    patroni::FAILOVER,
    patroni::RESTART,
    patroni::REINITIALISE,
    patroni::MAINTENANCE,
    reboot::CLEAN,
    reboot::POWER,
];

/// A step that does something to the cluster.
#[derive(Clone, Debug)]
pub struct ActionStep {
    node: Option<Role>,
    timeout: Expression,
    action: Arc<dyn ClusterAction>,
}

impl ActionStep {
    /// Counts the actions that a table asks for.
    pub(in crate::scenario) fn count_in(table: &Table<'_>) -> usize {
        ACTIONS.iter().filter(|spec| table.has(spec.key)).count()
    }

    /// Lists an example of every action for help texts.
    pub(in crate::scenario) fn examples() -> String {
        ACTIONS.map(|spec| spec.example).join(", ")
    }

    /// Lists the fields that select an action.
    pub(in crate::scenario) fn keys() -> impl Iterator<Item = &'static str> {
        ACTIONS.iter().map(|spec| spec.key)
    }

    /// Lists the fields that [`Self::read`] reads, for each action.
    pub(in crate::scenario) fn kinds() -> Vec<TableKind> {
        ACTIONS.iter().flat_map(kinds).collect()
    }

    pub(in crate::scenario) fn read(table: &Table<'_>) -> Result<Self, Reported> {
        let spec = ACTIONS.iter().find(|spec| table.has(spec.key)).unwrap_or(&ACTIONS[0]);
        let required = || {
            let help = "say where: \"@leader\", \"@old-leader\", \"@any-replica\" or a node's name";
            Some(table.required("node", help).and_then(|value| Role::read(&value, Namer::Action)))
        };
        let optional = || table.optional("node").map(|value| Role::read(&value, Namer::Action));
        let node = match spec.node {
            NodeField::Required => required(),
            NodeField::Optional => optional(),
            NodeField::OfServer => match process::own_machine(table, spec.key) {
                Some(machine) => optional().or(Some(Ok(machine))),
                None => required(),
            },
            NodeField::Absent => None,
        };
        let node = node.transpose();
        let timeout = table.optional("timeout").map(Expression::read).transpose();
        let action = (spec.read)(table);
        let timeout = timeout?.unwrap_or_else(|| Expression::built_in(spec.timeout));
        Ok(Self { node: node?, timeout, action: Arc::from(action?) })
    }

    /// Describes the action.
    pub fn in_words(&self) -> String {
        let place = self.node.as_ref().map(|node| format!(" on {node}")).unwrap_or_default();
        self.action.in_words(&place)
    }

    /// Returns the longest time that the action may take.
    pub fn timeout(&self) -> &Expression {
        &self.timeout
    }

    /// Returns the node that the action is for.
    pub fn node(&self) -> Option<&Role> {
        self.node.as_ref()
    }

    /// Returns all roles that the step names.
    pub(in crate::scenario) fn roles(&self) -> Vec<&Role> {
        self.node.iter().chain(self.action.roles()).collect()
    }

    /// Returns the server that the action is about, if there is one.
    pub(in crate::scenario) fn server(&self) -> Option<Server> {
        self.action.server()
    }

    /// Returns whether the step only lets a server run again.
    pub(in crate::scenario) fn restores(&self) -> bool {
        self.action.restores()
    }

    /// Returns the operation for the agent, or why there is none.
    pub fn operation(&self, context: &StepContext<'_>) -> Result<Operation, String> {
        self.action.operation(context)
    }
}

fn kinds(spec: &ActionSpec) -> Vec<TableKind> {
    let about = "The node of the action: a name, or a role such as `@leader`.";
    let required = Key::required("node", Role::schema(about, Namer::Action));
    let optional = Key::optional("node", Role::schema(about, Namer::Action));
    let kind = |when, node: Option<&Key>| {
        let timeout = netsplit_model::schema::expression(&format!(
            "The longest time that the action may take. The default is {}.",
            spec.timeout
        ));
        let rest = node.cloned().into_iter().chain([Key::optional("timeout", timeout)]);
        TableKind { when, keys: (spec.keys)().into_iter().chain(rest).collect() }
    };
    match spec.node {
        NodeField::Required => vec![kind(has(spec.key), Some(&required))],
        NodeField::Optional => vec![kind(has(spec.key), Some(&optional))],
        NodeField::Absent => vec![kind(has(spec.key), None)],
        NodeField::OfServer => {
            let own = says(spec.key, &process::with_own_machine());
            let shared = json!({"allOf": [has(spec.key), {"not": own}]});
            vec![kind(own, Some(&optional)), kind(shared, Some(&required))]
        }
    }
}

/// Compares descriptions, because an action's description is complete.
impl PartialEq for ActionStep {
    fn eq(&self, other: &Self) -> bool {
        self.in_words() == other.in_words() && self.timeout == other.timeout
    }
}
