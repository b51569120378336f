//! `exec`: runs a script on a machine, and its `undo` at the end of the run.

use super::{
    ClusterAction, StepContext,
    spec::{ActionSpec, NodeField},
};
use netsplit_protocol::{
    agent::{Operation, Scripts},
    events::StepEffect,
};
use netsplit_spec::{
    document::{Reported, Table, Value},
    schema::{Key, some_text},
    secrets::outline,
};

pub(super) const EXEC: ActionSpec = ActionSpec {
    key: "exec",
    example: "exec = \"SCRIPT\"",
    node: NodeField::Required,
    timeout: "30s",
    read,
    keys,
};

const HELP: &str = "write a script for sh as one text, such as \"chmod 0 /etc/app.conf\"";

#[derive(Debug)]
struct Exec(Scripts);

fn read(table: &Table<'_>) -> Result<Box<dyn ClusterAction>, Reported> {
    let exec = table.required("exec", HELP).and_then(|value| script(&value));
    let undo = table.optional("undo").map(|value| script(&value)).transpose();
    Ok(Box::new(Exec(Scripts { exec: exec?, undo: undo? })))
}

fn script(value: &Value<'_>) -> Result<String, Reported> {
    match value.text()?.trim() {
        "" => Err(value.refuse("there is nothing to run", "empty", HELP)),
        text => Ok(text.to_owned()),
    }
}

fn keys() -> Vec<Key> {
    let undo = "A script that netsplit runs on the same nodes at the end of the run, also if `exec` has failed or was interrupted. It has the same `timeout`.";
    vec![
        Key::required("exec", some_text("A script for `sh` that runs on the node. It must succeed.")),
        Key::optional("undo", some_text(undo)),
    ]
}

impl ClusterAction for Exec {
    fn effect(&self, _: bool) -> StepEffect {
        StepEffect::Program
    }

    fn in_words(&self, place: &str) -> String {
        let undo = self.0.undo.as_ref().map(|undo| format!(", with the undo `{}`", outline(undo)));
        format!("exec `{}`{place}{}", outline(&self.0.exec), undo.unwrap_or_default())
    }

    fn operation(&self, _: &StepContext<'_>) -> Result<Operation, String> {
        Ok(Operation::Exec(self.0.clone()))
    }

    fn rehearsal(&self) -> Option<Operation> {
        Some(Operation::RehearseExec(self.0.clone()))
    }
}
