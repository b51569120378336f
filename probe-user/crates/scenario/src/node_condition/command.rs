//! The condition `command`: how a command of the scenario ends on a node.

use std::time::Duration;

use serde_json::json;

use netsplit_protocol::events::CommandResult;
use netsplit_spec::{
    document::{Reported, Table, Value},
    schema::{Key, some_text},
    secrets::outline,
};

/// The default time limit.
const TIMEOUT: Duration = Duration::from_secs(5);

/// A command, and how it must end.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExpectedCommand {
    /// The script for `sh`.
    pub text: String,
    /// The exit code. `None` means every one except 0.
    pub exit: Option<i32>,
    /// What the output must contain.
    pub prints: Option<String>,
    pub timeout: Duration,
}

impl ExpectedCommand {
    pub(super) fn read(table: &Table<'_>) -> Result<Self, Reported> {
        let help = "write a script for sh, as in command = \"curl -fsm 1 localhost/health\"";
        let text = table.required("command", help).and_then(|value| match value.text()?.trim() {
            "" => Err(value.refuse("there is nothing to run", "empty", help)),
            text => Ok(text.to_owned()),
        });
        let exit = |value: Value<'_>| match value.as_word() {
            Some(_) => value.keyword(&[("fails", None)]),
            None => value.integer(0..=255).map(Some),
        };
        let exit = table.optional("exit").map_or(Ok(Some(0)), exit);
        let prints =
            table.optional("prints").map(|value| value.text_or_number().map(String::from)).transpose();
        let timeout = table.optional("timeout").map_or(Ok(TIMEOUT), |value| match value.duration()? {
            Duration::ZERO => Err(value.refuse(
                "`timeout` cannot be 0",
                "no command is that fast",
                "write one such as \"5s\"",
            )),
            span => Ok(span),
        });
        Ok(Self { text: text?, exit: exit?, prints: prints?, timeout: timeout? })
    }

    pub(super) fn keys() -> Vec<Key> {
        let exit = json!({
            "anyOf": [{"type": "integer", "minimum": 0, "maximum": 255}, {"enum": ["fails"]}],
            "description": "The command's exit code, or `fails` for every one except 0. The default is 0.",
        });
        let prints = json!({"type": ["string", "number"], "description": "A text that the command's output must contain."});
        vec![
            Key::required(
                "command",
                some_text("A script for `sh`. netsplit runs it on the node twice a second."),
            ),
            Key::optional("exit", exit),
            Key::optional("prints", prints),
            Key::optional(
                "timeout",
                netsplit_spec::schema::span(
                    "The command's time limit. After it, the result is unknown. The default is `5s`.",
                ),
            ),
        ]
    }

    /// Returns whether the command has ended as it must. `None` if it has no result.
    pub(super) fn is(&self, result: &CommandResult) -> Option<bool> {
        let code = result.exit?;
        let prints = self.prints.as_ref().is_none_or(|text| result.output.contains(text));
        Some(prints && self.exit.map_or(code != 0, |wanted| wanted == code))
    }

    pub(super) fn in_words(&self, nodes: &str) -> String {
        let ends = match self.exit {
            Some(0) => "succeeds".to_owned(),
            Some(code) => format!("exits with {code}"),
            None => "fails".to_owned(),
        };
        let prints = self.prints.as_ref().map_or_default(|text| format!(" and prints `{text}`"));
        format!("`{}` on {nodes} {ends}{prints}", outline(&self.text))
    }
}
