//! `delete_pod`: Kubernetes ends a node's pod, and its controller makes a new one.

use super::{
    ClusterAction, StepContext,
    spec::{ActionSpec, NodeField, wanted},
};
use crate::{Expression, Needs, Scope};
use netsplit_protocol::agent::Operation;
use netsplit_spec::{
    document::{Reported, Table},
    schema::{Key, expression, only_true},
};

const DELETE_POD: &str = "delete_pod";

pub(super) const DELETE: ActionSpec = ActionSpec {
    key: DELETE_POD,
    example: "delete_pod = true",
    node: NodeField::Required,
    timeout: "6m",
    read,
    keys: || {
        let grace = "How long the pod's containers may take to end. With 0s, the pod is deleted by force. The default is the pod's own \
             `terminationGracePeriodSeconds`.";
        vec![
            Key::required(
                DELETE_POD,
                only_true("Deletes the node's pod. The step ends when this pod is gone."),
            ),
            Key::optional("grace", expression(grace)),
        ]
    },
};

#[derive(Debug)]
struct DeletePod {
    grace: Option<Expression>,
}

fn read(table: &Table<'_>) -> Result<Box<dyn ClusterAction>, Reported> {
    let wanted = wanted(table, DELETE_POD);
    let grace = table.optional("grace").map(Expression::read).transpose();
    wanted?;
    Ok(Box::new(DeletePod { grace: grace? }))
}

impl ClusterAction for DeletePod {
    fn in_words(&self, place: &str) -> String {
        let grace = self.grace.as_ref().map_or_default(|grace| format!(", with a grace of {grace}"));
        format!("delete the pod{}{grace}", place.replacen(" on ", " of ", 1))
    }

    fn operation(&self, context: &StepContext<'_>) -> Result<Operation, String> {
        let grace = self.grace.as_ref().map(|grace| grace.evaluate(&Scope::of(context.inventory)));
        Ok(Operation::DeletePod { grace: grace.transpose().map_err(|error| error.to_string())? })
    }

    fn needs(&self) -> Needs {
        Needs::Pod
    }

    fn rehearsal(&self) -> Option<Operation> {
        Some(Operation::RehearseDeletePod)
    }

    fn span(&self) -> Option<&Expression> {
        self.grace.as_ref()
    }
}
