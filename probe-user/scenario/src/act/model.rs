//! An action within a step.

use std::sync::Arc;

use serde_json::json;

use super::{
    ClusterAction, exec, link, patroni, pod, process, reboot, run,
    spec::{ActionSpec, NodeField},
};
use crate::Expression;
use netsplit_model::{
    document::{Reported, Table},
    policy::{Namer, Role},
    schema::{Key, TableKind, has, says},
};

/// Every action.
const ACTIONS: [ActionSpec; 19] = [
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
        let required = || {
            let help = "say where: \"@leader\", \"@old-leader\", \"@any-replica\" or a node's name";
            Some(table.required("node", help).and_then(|value| Role::read(&value, Namer::Step)))
        };
        let optional = || table.optional("node").map(|value| Role::read(&value, Namer::Step));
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
        let (timeout, action) = (timeout?, action?);
        let usual = Expression::built_in(spec.timeout);
        let usual =
            action.lasts().filter(|_| table.has("after")).map_or(usual.clone(), |after| after.plus(&usual));
        Ok(Self { node: node?, timeout: timeout.unwrap_or(usual), action: Arc::from(action) })
    }

    pub fn in_words(&self) -> String {
        let place = self.node.as_ref().map(|node| format!(" on {node}")).unwrap_or_default();
        self.action.in_words(&place)
    }

    /// Returns all roles that the step names.
    pub(crate) fn roles(&self) -> Vec<&Role> {
        self.node.iter().flat_map(Role::entries).chain(self.action.roles()).collect()
    }
}

fn kinds(spec: &ActionSpec) -> Vec<TableKind> {
    let about = "The nodes of the action: a name, a role such as `@leader`, `*` for every node, or a list. The action begins on all of them at one moment.";
    let required = Key::required("node", Role::schema(about, Namer::Step));
    let optional = Key::optional("node", Role::schema(about, Namer::Step));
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
