//! An action within a step.

use std::sync::Arc;

use serde_json::json;

use super::{
    ClusterAction, exec, link, patroni, pod, process, reboot, run, site,
    spec::{ActionSpec, NodeField},
};
use crate::Expression;
use netsplit_spec::{
    document::{Reported, Table},
    policy::{Namer, Role},
    schema::{Key, TableKind, has, says},
};

/// Every action.
const ACTIONS: [ActionSpec; 21] = [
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
    patroni::REINITIALIZE,
    patroni::MAINTENANCE,
    site::PROMOTE,
    site::DEMOTE,
    reboot::CLEAN,
    reboot::POWER,
    reboot::POWER_OFF,
    reboot::POWER_ON,
    link::LINK,
    pod::DELETE,
    exec::EXEC,
];

/// A step that does something to the cluster.
#[derive(Clone, Debug)]
pub struct ActionStep {
    /// The nodes that the action is for.
    pub node: Option<Role>,
    /// The longest time that the action may take.
    pub timeout: Expression,
    pub action: Arc<dyn ClusterAction>,
}

impl ActionStep {
    /// Lists an example of every action for help texts.
    pub(crate) fn examples() -> String {
        ACTIONS.iter().map(|spec| spec.example).filter(|it| !it.is_empty()).collect::<Vec<_>>().join(", ")
    }

    /// Lists the fields that select an action.
    pub(crate) fn keys() -> impl Iterator<Item = &'static str> {
        ACTIONS.iter().map(|spec| spec.key)
    }

    /// Lists the fields that [`Self::read`] reads, for each action.
    pub(crate) fn kinds() -> Vec<TableKind> {
        ACTIONS.iter().flat_map(kinds).collect()
    }

    pub(crate) fn read(table: &Table<'_>) -> Result<Self, Reported> {
        let spec = ACTIONS.iter().find(|spec| table.has(spec.key)).unwrap_or(&ACTIONS[0]);
        let node = read_node(table, spec);
        let timeout = table.optional("timeout").map(Expression::read).transpose();
        let action = (spec.read)(table);
        let (node, timeout, action) = (node?, timeout?, action?);
        let mut default_timeout = Expression::built_in(spec.timeout);
        if table.has("after")
            && let Some(after) = action.lasts()
        {
            default_timeout = after.plus(&default_timeout);
        }
        Ok(Self { node, timeout: timeout.unwrap_or(default_timeout), action: Arc::from(action) })
    }

    pub fn in_words(&self) -> String {
        let place = self.node.as_ref().map_or_default(|node| format!(" on {node}"));
        self.action.in_words(&place)
    }

    /// Returns all roles that the step names.
    pub(crate) fn roles(&self) -> Vec<&Role> {
        self.node.iter().flat_map(Role::entries).chain(self.action.roles()).collect()
    }
}

/// Reads the field `node`. For a server that has a machine of its own, the default is that machine.
fn read_node(table: &Table<'_>, spec: &ActionSpec) -> Result<Option<Role>, Reported> {
    match spec.node {
        NodeField::Required => required_node(table).map(Some),
        NodeField::Optional => optional_node(table),
        NodeField::OfServer => match process::own_machine(table, spec.key) {
            Some(machine) => Ok(Some(optional_node(table)?.unwrap_or(machine))),
            None => required_node(table).map(Some),
        },
        NodeField::Absent => Ok(None),
    }
}

fn required_node(table: &Table<'_>) -> Result<Role, Reported> {
    let help = "say where: \"@leader\", \"@old-leader\", \"@any-replica\" or a node's name";
    Role::read(&table.required("node", help)?, Namer::Step)
}

fn optional_node(table: &Table<'_>) -> Result<Option<Role>, Reported> {
    table.optional("node").map(|value| Role::read(&value, Namer::Step)).transpose()
}

fn kinds(spec: &ActionSpec) -> Vec<TableKind> {
    let about = "The nodes of the action: a name, a role such as `@leader`, `*` for every node, or a list. The action begins on all of them at one moment.";
    let required = Key::required("node", Role::schema(about, Namer::Step));
    let optional = Key::optional("node", Role::schema(about, Namer::Step));
    let kind = |when, node: Option<&Key>| {
        let timeout = netsplit_spec::schema::expression(&format!(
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
