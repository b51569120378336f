//! `process = { user = "postgres" }`: only the packets of one program's sockets.

use probe_ebpf::narrow::{Owner, Sieve};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::Narrow;
use crate::{
    document::{Reported, Value},
    schema::{Key, flag, some_text, table},
};
use netsplit_base::visible::is_hidden;

/// The programs whose packets a rule matches.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct Process {
    /// How the programs are named.
    pub by: ProcessBy,
    /// The user, the unit, or the path of the cgroup.
    pub name: String,
    /// Whether the rule matches the packets of all others instead.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub others: bool,
    /// The kernel's id of the user or of the cgroup. Missing until the node was asked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<u64>,
    /// The cgroup's folder below `/sys/fs/cgroup`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub folder: Option<String>,
}

/// A way to name programs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ProcessBy {
    /// By the user who owns the socket.
    User,
    /// By a unit of systemd.
    Unit,
    /// By a cgroup of version 2, with those below it.
    Cgroup,
}

impl ProcessBy {
    pub const fn key(self) -> &'static str {
        match self {
            Self::User => "user",
            Self::Unit => "unit",
            Self::Cgroup => "cgroup",
        }
    }
}

impl Process {
    /// Returns `None` for a name that a program would take for an option, or that leads out of the cgroups.
    pub fn new(by: ProcessBy, name: &str) -> Option<Self> {
        let is_plain = !name.starts_with('-') && !name.contains(|it| it == '"' || is_hidden(it));
        let is_named = !name.trim_matches('/').is_empty() && name.split('/').all(|part| part != "..");
        (is_plain && is_named).then(|| Self {
            by,
            name: name.to_owned(),
            others: false,
            id: None,
            folder: None,
        })
    }
}

const HELP: &str = "write process = { user = \"postgres\" }, { unit = \"patroni\" } or { cgroup = \"/system.slice/patroni.service\" }";

impl Narrow for Process {
    const KEY: &'static str = "process";

    fn read(value: &Value<'_>) -> Result<Self, Reported> {
        if !value.is_table() {
            return Err(value.refuse("`process` is not a table", "says not what it names", HELP));
        }
        let table = value.table("`process`")?;
        let given = [ProcessBy::User, ProcessBy::Unit, ProcessBy::Cgroup]
            .map(|by| Some((by, table.optional(by.key())?)));
        let others = table.optional("others").map_or(Ok(false), |value| value.boolean());
        table.finish();
        let mut given = given.into_iter().flatten();
        let (Some((by, name)), None) = (given.next(), given.next()) else {
            return Err(value.refuse(
                "`process` needs one of `user`, `unit` and `cgroup`",
                "not exactly one",
                HELP,
            ));
        };
        let named = Self::new(by, &name.text_or_number()?);
        Ok(Self {
            others: others?,
            ..named.ok_or_else(|| name.refuse(format!("this is not a {}", by.key()), "not a name", HELP))?
        })
    }

    fn schema() -> serde_json::Value {
        let user = json!({"type": ["string", "integer"], "description": "The user who owns the socket, by name or by number."});
        let keys = [
            Key::optional("user", user),
            Key::optional("unit", some_text("A unit of systemd that runs.")),
            Key::optional(
                "cgroup",
                some_text("The path of a cgroup of version 2. Those below it count, too."),
            ),
            Key::optional(
                "others",
                flag("Whether the rule matches the packets of all other programs instead."),
            ),
        ];
        let mut schema = table("The programs whose packets match: by `user`, `unit` or `cgroup`.", &keys);
        schema["oneOf"] = json!(["user", "unit", "cgroup"].map(|key| json!({"required": [key]})));
        schema
    }

    fn phrase(&self) -> String {
        format!("{} of the {} {}", if self.others { "not" } else { "only" }, self.by.key(), self.name)
    }

    fn fill(&self, sieve: &mut Sieve) {
        let kind = if self.by == ProcessBy::User { Owner::USER } else { Owner::CGROUP };
        sieve.owner = Owner { id: self.id.unwrap_or(u64::MAX - 1), kind, others: self.others.into() };
    }
}
