//! A table `[[clients]]` of an inventory or a scenario.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{APP, BESIDE, NEW_CONNECTIONS, PATIENT, READER};
use crate::{
    cluster::{Inventory, Target},
    document::{Patience, Reported, Table, Value},
    policy::{Namer, Role, Roles},
};

/// A client that behaves as one of your applications. It counts for the verdict.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DeclaredClient {
    /// The client's name in reports and expectations: letters, digits, `-`, `_` and `.`.
    #[schemars(regex(pattern = "^[A-Za-z0-9_.-]+$"))]
    pub name: String,
    /// Where the client runs: a target such as `ssh:app1`, the name of a machine, or `@leader`, `@any-replica` or `@other-replica` when the
    /// run begins. The default is the host of the client `app`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1))]
    pub from: Option<String>,
    /// The connection string in libpq's format. The default is that of the client `app`, or for reads that of the client `reader`.
    /// Under a system of commands, `first-node=n2` or `first-node=@leader` lets the client begin with that node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1))]
    pub connect: Option<String>,
    /// Whether the client writes or reads. The default is `write`.
    #[serde(default)]
    pub does: Does,
    /// Whether the client keeps its session. The default is `kept`.
    #[serde(default)]
    pub session: Session,
    /// How long the client waits for an answer, such as `2s`, or `never`. The default is `2s`.
    #[serde(default)]
    pub timeout: Patience,
    /// What the client does when an answer takes too long. The default is `close`.
    #[serde(default)]
    pub on_timeout: OnTimeout,
}

/// What a client does.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Does {
    /// The client writes numbered rows.
    #[default]
    Write,
    /// The client reads the newest rows that other clients wrote.
    Read,
}

/// How a client uses sessions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Session {
    /// The client keeps its session as long as it works.
    #[default]
    Kept,
    /// The client opens a new connection for each operation.
    New,
}

/// What a client does when an answer takes too long.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum OnTimeout {
    /// The client closes its connection.
    #[default]
    Close,
    /// The client asks the server to cancel the statement, as drivers with a query timeout do.
    Cancel,
}

/// The roles that name one node when a run begins.
const ROLES: [Role; 3] = [Role::Leader, Role::AnyReplica, Role::OtherReplica];

const PLACES: &str = "write a target such as \"ssh:app1\", the name of a machine, \"@leader\", \"@any-replica\" or \"@other-replica\"";

/// What is wrong with a client: the key, its value, the reason and the fix.
pub(crate) struct Mistake<'c> {
    pub(crate) key: &'static str,
    pub(crate) value: &'c str,
    pub(crate) message: String,
    pub(crate) help: &'static str,
}

impl DeclaredClient {
    /// Reads the tables `[[clients]]` of a scenario.
    pub fn read_all(value: &Value<'_>) -> Result<Vec<Self>, Reported> {
        let mut all: Vec<Self> = Vec::new();
        let mut failed = None;
        for table in value.tables("a client")? {
            match Self::read(table, &all) {
                Ok(client) => all.push(client),
                Err(reported) => failed = Some(reported),
            }
        }
        failed.map_or(Ok(all), Err)
    }

    fn read(table: Table<'_>, earlier: &[Self]) -> Result<Self, Reported> {
        fn word<T: Copy + Default>(
            table: &Table<'_>,
            key: &'static str,
            words: &[(&'static str, T)],
        ) -> Result<T, Reported> {
            table.optional(key).map_or(Ok(T::default()), |value| value.keyword(words))
        }
        let text = |key| table.optional(key).map(|value| value.text().map(str::to_owned)).transpose();
        let name = table.required("name", "name the client, as in name = \"shop\"").and_then(|it| it.text());
        let (from, connect) = (text("from"), text("connect"));
        let does = word(&table, "does", &[("write", Does::Write), ("read", Does::Read)]);
        let session = word(&table, "session", &[("kept", Session::Kept), ("new", Session::New)]);
        let timeout = table.optional("timeout").map_or(Ok(Patience::default()), |value| value.own());
        let on_timeout =
            word(&table, "on_timeout", &[("close", OnTimeout::Close), ("cancel", OnTimeout::Cancel)]);
        let read = || {
            let client = Self {
                name: name?.to_owned(),
                from: from?,
                connect: connect?,
                does: does?,
                session: session?,
                timeout: timeout?,
                on_timeout: on_timeout?,
            };
            if let Some(Mistake { key, message, help, .. }) = client.mistake(earlier) {
                return Err(table.required(key, help)?.refuse(message, "here", help));
            }
            Ok(client)
        };
        let client = read();
        table.finish();
        client
    }

    /// Returns what is wrong with the client on every cluster. `earlier` are the clients before it in the file.
    pub(crate) fn mistake(&self, earlier: &[Self]) -> Option<Mistake<'_>> {
        let name = self.name.as_str();
        let of_name = |message: String, help| Some(Mistake { key: "name", value: name, message, help });
        if name.is_empty() || !name.chars().all(|one| one.is_ascii_alphanumeric() || "-_.".contains(one)) {
            return of_name(
                format!("`{name}` cannot be a client's name"),
                "use letters, digits, `-`, `_` and `.`",
            );
        }
        if [APP, NEW_CONNECTIONS, PATIENT, READER].contains(&name) || name.starts_with(BESIDE) {
            let help = "choose another name; [client] in the inventory says where `app` writes";
            return of_name(format!("`{name}` is the name of a client that every run has"), help);
        }
        if earlier.iter().any(|other| other.name == name) {
            return of_name(format!("two clients are named `{name}`"), "give one of them another name");
        }
        if self.connect.as_deref().is_some_and(|connect| connect.trim().is_empty()) {
            let message = format!("the client `{name}` has an empty `connect`");
            let help = "leave `connect` out to use the applications' route";
            return Some(Mistake { key: "connect", value: name, message, help });
        }
        let from = self.from.as_deref()?;
        let message = match from.parse::<Target>() {
            Err(error) if from.contains(':') => error.to_string(),
            _ if from.is_empty() || from.starts_with('@') && role(from).is_none() => {
                format!("a client cannot run on `{from}`")
            }
            _ => return None,
        };
        Some(Mistake { key: "from", value: from, message, help: PLACES })
    }

    /// Returns the target that `from` names, if it is one.
    pub fn target(&self) -> Option<Target> {
        self.from.as_ref()?.parse().ok()
    }

    /// Returns why the client cannot run on this cluster, whichever node leads.
    pub fn unmet(&self, cluster: &Inventory) -> Option<String> {
        let any = Roles { leader: cluster.nodes.first().map(|node| node.name.clone()), ..Roles::default() };
        self.place(cluster, &any).and(self.resolved_connect(cluster, &any)).err()
    }

    /// The beginning of a `connect` that names the node which the client tries first.
    pub const FIRST_NODE: &str = "first-node=";

    /// Returns `connect`, with a name in the place of the role of its first node.
    pub(super) fn resolved_connect(
        &self,
        cluster: &Inventory,
        roles: &Roles,
    ) -> Result<Option<String>, String> {
        let Some(word) = self.connect.as_ref().and_then(|connect| connect.strip_prefix(Self::FIRST_NODE))
        else {
            return Ok(self.connect.clone());
        };
        let role = Role::known(word, Namer::Policy).unwrap_or_else(|| Role::Name(word.to_owned()));
        match roles.nodes(&role, &cluster.names()).first().and_then(|name| cluster.node(name)) {
            Some(node) => Ok(Some(format!("{}{}", Self::FIRST_NODE, node.name))),
            None => Err(format!("the client `{}` cannot begin with `{word}`, which is no node", self.name)),
        }
    }

    /// Returns where the client runs.
    pub(crate) fn place(&self, cluster: &Inventory, roles: &Roles) -> Result<Target, String> {
        self.place_as("client", cluster, roles)
    }

    /// Does the same. `what` is the word for the client in an error.
    pub(crate) fn place_as(&self, what: &str, cluster: &Inventory, roles: &Roles) -> Result<Target, String> {
        let Some(from) = &self.from else { return Ok(cluster.written_from().clone()) };
        if let Some(target) = self.target() {
            return Ok(target);
        }
        let nowhere = |why: String| format!("the {what} `{}` cannot run on `{from}`: {why}", self.name);
        let role = role(from).unwrap_or_else(|| Role::Name(from.clone()));
        let name = roles.nodes(&role, &cluster.names()).first().copied();
        let name = name.ok_or_else(|| nowhere("no node has this role".to_owned()))?;
        let machine = cluster.machine(name).ok_or_else(|| nowhere(cluster.unknown_machine(name)))?;
        Ok(machine.transport.clone())
    }
}

fn role(word: &str) -> Option<Role> {
    Role::known(word, Namer::Action).filter(|role| ROLES.contains(role))
}
