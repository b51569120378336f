//! `run`: runs a program of this machine in a node's network namespace.

use super::{
    ClusterAction, StepContext,
    spec::{ActionSpec, NodeField},
};
use netsplit_protocol::{agent::Operation, events::StepEffect};
use netsplit_spec::{
    application::leaves_in_background,
    document::{Reported, Table},
    schema::{Key, some_of, text},
    secrets::outline_of_arguments,
};

pub(super) const RUN: ActionSpec = ActionSpec {
    key: "run",
    example: "run = [\"COMMAND\", …]",
    node: NodeField::Optional,
    timeout: "30s",
    read,
    keys,
};

/// A program and its arguments.
#[derive(Debug)]
struct RunProgram(Vec<String>);

fn read(table: &Table<'_>) -> Result<Box<dyn ClusterAction>, Reported> {
    let help = "name a program and its arguments, as in run = [\"patronictl\", \"list\"]";
    let run = table.required("run", help)?;
    let command: Result<Vec<_>, _> =
        run.command()?.iter().map(|word| word.text().map(str::to_owned)).collect();
    let command = command?;
    if command.is_empty() {
        return Err(run.refuse("there is nothing to run", "an empty list", help));
    }
    Ok(Box::new(RunProgram(command)))
}

fn keys() -> Vec<Key> {
    let words = some_of(
        "A program on the machine where netsplit runs, and its arguments.",
        &text("The program or an argument."),
    );
    vec![Key::required("run", words)]
}

impl ClusterAction for RunProgram {
    fn effect(&self, _: bool) -> StepEffect {
        StepEffect::Program
    }

    fn in_words(&self, place: &str) -> String {
        format!("run {}{place}", outline_of_arguments(&self.0))
    }

    fn warning(&self) -> Option<&'static str> {
        leaves_in_background(&self.0).then_some(
            "`&` leaves a command in the background. netsplit neither watches nor ends it, and this step can become the start of the fault. \
             For a load, write the command as `load` in a file for `--app`",
        )
    }

    fn operation(&self, _: &StepContext<'_>) -> Result<Operation, String> {
        Ok(Operation::Run(self.0.clone()))
    }
}
