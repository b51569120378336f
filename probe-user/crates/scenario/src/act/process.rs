//! `kill`, `pause`, `resume`, `stop` and `start`: actions on one server.

use serde_json::{Value as Json, json};

use super::{
    ClusterAction, StepContext,
    spec::{ActionSpec, NodeField},
};
use crate::Needs;
use netsplit_protocol::{
    agent::{Operation, Signal},
    events::StepEffect,
};
use netsplit_spec::{
    cluster::{Inventory, Server},
    document::{Reported, Table, Value, nearest},
    policy::Role,
    schema::{Key, one_of},
    system::Word,
};

/// The word for PostgreSQL's first process. Only `pause` tells it from the whole server.
const POSTMASTER: &str = "postmaster";

const SIGNALS: [(&str, Signal); 6] = [
    ("TERM", Signal::Term),
    ("INT", Signal::Int),
    ("QUIT", Signal::Quit),
    ("HUP", Signal::Hup),
    ("ABRT", Signal::Abrt),
    ("KILL", Signal::Kill),
];

const fn spec(key: &'static str, example: &'static str, timeout: &'static str) -> ActionSpec {
    ActionSpec { key, example, node: NodeField::OfServer, timeout, read: read_kill, keys: kill_keys }
}

pub(super) const KILL: ActionSpec = spec("kill", "kill = \"postgres\"", "10s");

pub(super) const PAUSE: ActionSpec = ActionSpec {
    read: read_pause,
    keys: || {
        vec![key_or_all(
            "pause",
            "The server that netsplit pauses, with its child processes (SIGSTOP). `postmaster` is only the first process of PostgreSQL, and `*` is every server of the node.",
        )]
    },
    ..spec("pause", "pause = \"postgres\"", "10s")
};

pub(super) const RESUME: ActionSpec = ActionSpec {
    read: |table| {
        all(table, "resume", Operation::Resume).map_or_else(|| simple(table, "resume", Operation::Resume), Ok)
    },
    keys: || {
        vec![key_or_all(
            "resume",
            "The paused server that netsplit resumes (SIGCONT), or `*` for every server of the node.",
        )]
    },
    ..spec("resume", "resume = \"postgres\"", "10s")
};

pub(super) const STOP: ActionSpec = ActionSpec {
    read: |table| simple(table, "stop", Operation::Stop),
    keys: || vec![key("stop", "The server that netsplit shuts down cleanly.")],
    ..spec("stop", "stop = \"patroni\"", "60s")
};

pub(super) const START: ActionSpec = ActionSpec {
    read: |table| simple(table, "start", Operation::Start),
    keys: || {
        vec![key("start", "The server that netsplit starts. Under Patroni, only Patroni starts PostgreSQL.")]
    },
    ..spec("start", "start = \"patroni\"", "30s")
};

/// A step that names one server.
#[derive(Debug)]
struct ToServer {
    verb: &'static str,
    server: Server,
    operation: Operation,
    /// The name of the signal, for `kill`.
    signal: Option<&'static str>,
}

fn server(table: &Table<'_>, key: &'static str) -> Result<Server, Reported> {
    let help = format!(
        "name the server: {key} = \"postgres\", \"patroni\", \"etcd\", \"haproxy\", \"pgbouncer\", \"keepalived\", or a name of [system.server]"
    );
    read_server(&table.required(key, &help)?)
}

/// Reads the name of a server. One that is nearly a known name is a typing error.
pub(crate) fn read_server(value: &Value<'_>) -> Result<Server, Reported> {
    let is_own = |text: &&str| nearest(text, Server::WORDS.map(|(word, _)| word)).is_none();
    let own = value.as_text().filter(is_own).and_then(|text| text.parse().ok());
    own.map_or_else(|| value.keyword(&Server::WORDS), |name| Ok(Server::Named(name)))
}

/// Returns the schema of what [`read_server`] reads.
pub(crate) fn server_schema(description: &str) -> Json {
    let own = json!({"type": "string", "pattern": Word::PATTERN, "description": "`pgbouncer`, `keepalived`, or a name of `[system.server]`."});
    json!({"anyOf": [one_of("A server that needs no description.", &Server::WORDS), own], "description": description})
}

/// Returns the key that [`server`] reads.
fn key(key: &'static str, description: &str) -> Key {
    Key::required(key, server_schema(description))
}

fn key_or_all(key: &'static str, description: &str) -> Key {
    Key::required(
        key,
        json!({"anyOf": [server_schema("One server."), {"const": "*"}], "description": description}),
    )
}

/// A step for every server of a node.
#[derive(Debug)]
struct ToAllServers {
    verb: &'static str,
    operation: fn(Server) -> Operation,
}

fn all(
    table: &Table<'_>,
    verb: &'static str,
    operation: fn(Server) -> Operation,
) -> Option<Box<dyn ClusterAction>> {
    table.optional(verb)?.says("*").then(|| Box::new(ToAllServers { verb, operation }) as _)
}

impl ClusterAction for ToAllServers {
    fn in_words(&self, place: &str) -> String {
        format!("{} all servers{place}", self.verb)
    }

    fn operation(&self, context: &StepContext<'_>) -> Result<Operation, String> {
        Ok(self.operations(context)?.remove(0))
    }

    fn operations(&self, context: &StepContext<'_>) -> Result<Vec<Operation>, String> {
        let node = context.node.unwrap_or_default();
        let all: Vec<_> =
            context.inventory.with_lab_machines().servers_on(node).into_iter().map(self.operation).collect();
        if all.is_empty() { Err(format!("the inventory names no server on {node}")) } else { Ok(all) }
    }

    fn restores(&self) -> bool {
        self.verb == "resume"
    }
}

fn simple(
    table: &Table<'_>,
    verb: &'static str,
    operation: fn(Server) -> Operation,
) -> Result<Box<dyn ClusterAction>, Reported> {
    let server = server(table, verb)?;
    Ok(Box::new(ToServer { verb, server, operation: operation(server), signal: None }))
}

fn read_pause(table: &Table<'_>) -> Result<Box<dyn ClusterAction>, Reported> {
    if let Some(all) = all(table, "pause", Operation::Pause) {
        return Ok(all);
    }
    let server = server(table, "pause")?;
    let alone = table.optional("pause").is_some_and(|value| value.says(POSTMASTER));
    let operation = if alone { Operation::PausePostmaster } else { Operation::Pause(server) };
    Ok(Box::new(ToServer { verb: "pause", server, operation, signal: None }))
}

fn read_kill(table: &Table<'_>) -> Result<Box<dyn ClusterAction>, Reported> {
    let server = server(table, "kill");
    let words = SIGNALS.map(|(word, signal)| (word, (word, signal)));
    let signal = table.optional("signal").map(|value| value.keyword(&words)).transpose();
    let (server, (word, signal)) = (server?, signal?.unwrap_or(("TERM", Signal::Term)));
    let operation = Operation::Kill { server, signal };
    Ok(Box::new(ToServer { verb: "kill", server, operation, signal: Some(word) }))
}

fn kill_keys() -> Vec<Key> {
    let signal = one_of("The signal that netsplit sends. The default is `TERM`.", &SIGNALS);
    vec![key("kill", "The server whose first process gets the signal."), Key::optional("signal", signal)]
}

/// Lists the servers that have their own machine in a lab with one etcd. Their steps need no `node`.
pub(super) fn with_own_machine() -> Vec<&'static str> {
    Server::WORDS.iter().filter(|(_, server)| server.own_machine().is_some()).map(|(word, _)| *word).collect()
}

/// Returns the lab's machine that belongs only to this step's server.
pub(super) fn own_machine(table: &Table<'_>, key: &'static str) -> Option<Role> {
    let value = table.optional(key)?;
    let (_, server) = Server::WORDS.iter().find(|(known, _)| value.says(known))?;
    server.own_machine().map(|name| Role::Name(name.to_owned()))
}

impl ClusterAction for ToServer {
    fn in_words(&self, place: &str) -> String {
        if self.operation == Operation::PausePostmaster {
            return format!("pause only the postmaster{place}");
        }
        let with = self.signal.map_or_default(|signal| format!(" with SIG{signal}"));
        format!("{} {}{place}{with}", self.verb, self.server)
    }

    fn effect(&self, _: bool) -> StepEffect {
        match self.operation {
            Operation::Stop(_) => StepEffect::Stop,
            Operation::Kill { signal: Signal::Kill | Signal::Term, .. } => StepEffect::Kill,
            _ => StepEffect::Other,
        }
    }

    fn operation(&self, _: &StepContext<'_>) -> Result<Operation, String> {
        Ok(self.operation.clone())
    }

    fn server(&self) -> Option<Server> {
        Some(self.server)
    }

    fn needs(&self) -> Needs {
        match self.operation {
            Operation::Start(Server::Postgres) => Needs::OwnStart,
            _ => Needs::Server(self.server),
        }
    }

    fn not_in_pod(&self, cluster: &Inventory, machine: &str) -> Option<String> {
        let server = self.server;
        if server.own_machine().is_some() && !cluster.servers_on(machine).contains(&server) {
            return Some(format!("the inventory has no {server} in the pod of {machine}"));
        }
        match self.operation {
            Operation::Stop(Server::Postgres) if cluster.profile().knows(Server::Patroni) => None,
            Operation::Stop(_) | Operation::Start(_) => Some(format!(
                "in a pod, netsplit can neither keep {server} stopped nor start it, because the pod restarts it; use `kill`, `pause` or \
                 `delete_pod = true`"
            )),
            _ => None,
        }
    }

    fn restores(&self) -> bool {
        matches!(self.operation, Operation::Start(_) | Operation::Resume(_))
    }
}
