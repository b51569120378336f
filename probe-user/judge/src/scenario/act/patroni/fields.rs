//! How a step sends its request to Patroni, and which answer it expects.

use std::{fmt, ops::RangeInclusive};

use serde_json::{Value, json};

use super::super::StepContext;
use netsplit_model::{
    agent::{Operation, PatroniChange, PatroniRequest, Via},
    document::{Reported, Table, Value as TomlValue},
    policy::{Namer, Role},
    schema::{Key, integer, one_of, text},
};

const VIAS: [(&str, Via); 2] = [("rest", Via::Rest), ("patronictl", Via::Patronictl)];
const STATUS: RangeInclusive<i64> = 100..=599;
const EXIT: RangeInclusive<i64> = 0..=255;

/// The fields that every request has: `via`, `status`, `body`, `exit`.
#[derive(Debug)]
pub(super) struct RequestFields {
    pub(super) via: Via,
    status: Option<u16>,
    /// `status = "any"`: every answer is accepted, and a missing answer, too.
    any: bool,
    body: Option<String>,
    exit: Option<i32>,
}

/// The request of one kind of step, for both the REST API and `patronictl`.
#[derive(Debug)]
pub(super) struct StepRequest {
    pub(super) method: &'static str,
    /// Such as `/switchover`.
    pub(super) path: &'static str,
    pub(super) body: Value,
    /// The members to ask, in this order; the first that can be reached decides.
    pub(super) members: Vec<String>,
    /// The arguments of `patronictl`, which make it run without questions.
    pub(super) arguments: Vec<String>,
    /// The change that the request should cause.
    pub(super) change: Option<PatroniChange>,
}

impl RequestFields {
    /// Returns the step's own keys, and those that every request has.
    pub(super) fn keys(own: impl IntoIterator<Item = Key>) -> Vec<Key> {
        let mut keys: Vec<_> = own.into_iter().collect();
        keys.extend([
            Key::optional(
                "via",
                one_of(
                    "How netsplit sends the request: `rest` (the REST API, the default) or `patronictl`.",
                    &VIAS,
                ),
            ),
            Key::optional(
                "status",
                json!({
                    "anyOf": [
                        integer("Patroni must answer with this HTTP status.", &STATUS),
                        {"const": "any", "description": "Every answer is accepted, and also no answer."},
                    ],
                    "description": "The HTTP status that Patroni must return. The default is 200 or 202.",
                }),
            ),
            Key::optional("body", text("A text that the body of Patroni's answer must contain.")),
            Key::optional("exit", integer("The exit code that `patronictl` must return.", &EXIT)),
        ]);
        keys
    }

    pub(super) fn read(table: &Table<'_>) -> Result<Self, Reported> {
        let via = table.optional("via").map_or(Ok(Via::Rest), |value| value.keyword(&VIAS));
        let status = table.optional("status");
        let any = status.is_some_and(|value| value.as_text() == Some("any"));
        let status = status.filter(|_| !any).map(|value| value.integer(STATUS)).transpose();
        let body = table.optional("body").map(|value| value.text().map(str::to_owned)).transpose();
        let exit = table.optional("exit");
        let fields = Self {
            via: via?,
            status: status?,
            any,
            body: body?,
            exit: exit.map(|value| value.integer(EXIT)).transpose()?,
        };
        match exit {
            Some(value) if fields.via == Via::Rest => Err(value.refuse(
                "a request to the REST API has no exit code",
                "only programs have one",
                "write via = \"patronictl\", too, or expect a `status`",
            )),
            _ => Ok(fields),
        }
    }

    /// Returns the operation for a request, with the expected answer.
    pub(super) fn ask(&self, request: StepRequest) -> Operation {
        let StepRequest { method, path, body, members, arguments, change } = request;
        Operation::Patroni(Box::new(PatroniRequest {
            via: self.via,
            method: method.to_owned(),
            path: path.to_owned(),
            body,
            members,
            arguments,
            change,
            status: self.status,
            any: self.any,
            answer: self.body.clone(),
            exit: self.exit,
        }))
    }
}

/// Prints the text that follows a request's description.
impl fmt::Display for RequestFields {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.via == Via::Patronictl {
            f.write_str(", by patronictl")?;
        }
        let expected = [
            self.status.map(|status| status.to_string()),
            self.any.then(|| "any answer".to_owned()),
            self.exit.map(|exit| format!("exit code {exit}")),
            self.body.as_ref().map(|body| format!("`{body}`")),
        ];
        let expected: Vec<_> = expected.into_iter().flatten().collect();
        if expected.is_empty() { Ok(()) } else { write!(f, ", expecting {}", expected.join(" and ")) }
    }
}

/// Reads the member that should become leader; `None` lets Patroni choose.
pub(super) fn candidate(value: &TomlValue<'_>, help: &str) -> Result<Option<Role>, Reported> {
    if value.as_text().is_some() {
        return Role::read(value, Namer::Action).map(Some);
    }
    if value.boolean()? {
        return Ok(None);
    }
    Err(value.refuse(format!("`{} = false` does nothing", value.key()), "false", help))
}

/// Returns the key that [`candidate`] reads.
pub(super) fn member(key: &'static str) -> Key {
    let anyone = json!({"const": true, "description": "Patroni chooses the new leader."});
    let about =
        "The new leader: a node's name, or a role such as `@any-replica`. With `true`, Patroni chooses it.";
    Key::required(key, json!({"anyOf": [Role::schema(about, Namer::Action), anyone], "description": about}))
}

/// Reads a field that can only be true: `KEY = true`.
pub(super) fn wanted(table: &Table<'_>, key: &'static str) -> Result<(), Reported> {
    let value = table.required(key, &format!("write {key} = true"))?;
    if value.boolean()? {
        return Ok(());
    }
    Err(value.refuse(format!("`{key} = false` does nothing"), "false", "write true, or leave the step out"))
}

/// Orders the members as `patronictl` does: this node first, then the others in case it does not answer.
pub(super) fn first(name: Option<&str>, context: &StepContext<'_>) -> Vec<String> {
    let mut members: Vec<_> = context.inventory.nodes.iter().map(|node| node.name.clone()).collect();
    members.sort_by_key(|member| Some(member.as_str()) != name);
    members
}

/// Returns the arguments of `patronictl`: the command, the cluster, and the rest.
pub(super) fn arguments(command: &str, context: &StepContext<'_>, rest: &[&str]) -> Vec<String> {
    let words = [command, &context.inventory.scope].into_iter().chain(rest.iter().copied());
    words.map(str::to_owned).collect()
}
