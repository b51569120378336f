//! `kill`, `pause`, `resume`, `stop` and `start`: actions on one server.

use super::{
    ClusterAction, StepContext,
    spec::{ActionSpec, NodeField},
};
use netsplit_model::{
    agent::{Operation, Signal},
    cluster::Server,
    document::{Reported, Table},
    policy::Role,
    schema::{Key, one_of},
};

/// The word for PostgreSQL's first process. Only `pause` tells it from the whole server.
const POSTMASTER: &str = "postmaster";

/// The servers. Those after the first two can be started.
const SERVERS: [(&str, Server); 5] = [
    ("postgres", Server::Postgres),
    (POSTMASTER, Server::Postgres),
    ("patroni", Server::Patroni),
    ("etcd", Server::Etcd),
    ("haproxy", Server::Haproxy),
];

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
        vec![key(
            "pause",
            "The server that netsplit pauses, with its child processes (SIGSTOP). `postmaster` is only the first process of PostgreSQL.",
        )]
    },
    ..spec("pause", "pause = \"postgres\"", "10s")
};

pub(super) const RESUME: ActionSpec = ActionSpec {
    read: |table| simple(table, "resume", Operation::Resume),
    keys: || vec![key("resume", "The paused server that netsplit resumes (SIGCONT).")],
    ..spec("resume", "resume = \"postgres\"", "10s")
};

pub(super) const STOP: ActionSpec = ActionSpec {
    read: |table| simple(table, "stop", Operation::Stop),
    keys: || vec![key("stop", "The server that netsplit shuts down cleanly.")],
    ..spec("stop", "stop = \"patroni\"", "60s")
};

pub(super) const START: ActionSpec = ActionSpec {
    read: read_start,
    keys: || vec![Key::required("start", one_of("The server that netsplit starts.", &SERVERS[2..]))],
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
    let help = format!("name the server: {key} = \"postgres\", \"patroni\", \"etcd\" or \"haproxy\"");
    table.required(key, &help)?.keyword(&SERVERS)
}

/// Returns the key that [`server`] reads.
fn key(key: &'static str, description: &str) -> Key {
    Key::required(key, one_of(description, &SERVERS))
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
    let words = SERVERS.map(|(word, server)| (word, (server, word == POSTMASTER)));
    let (server, alone) = table.required("pause", "name the server")?.keyword(&words)?;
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

fn read_start(table: &Table<'_>) -> Result<Box<dyn ClusterAction>, Reported> {
    let value = table.required("start", "name the server: start = \"patroni\", \"etcd\" or \"haproxy\"")?;
    if value
        .as_text()
        .is_some_and(|text| SERVERS[..2].iter().any(|(word, _)| word.eq_ignore_ascii_case(text)))
    {
        return Err(value.refuse(
            "PostgreSQL is started by Patroni",
            "not by a scenario",
            "leave the step out, or write start = \"patroni\" if Patroni was stopped",
        ));
    }
    let server = value.keyword(&SERVERS[2..])?;
    Ok(Box::new(ToServer { verb: "start", server, operation: Operation::Start(server), signal: None }))
}

/// Lists the servers that have their own machine in a lab with one etcd. Their steps need no `node`.
pub(super) fn with_own_machine() -> Vec<&'static str> {
    SERVERS.iter().filter(|(_, server)| server.own_machine().is_some()).map(|(word, _)| *word).collect()
}

/// Returns the lab's machine that belongs only to this step's server.
pub(super) fn own_machine(table: &Table<'_>, key: &'static str) -> Option<Role> {
    let value = table.optional(key)?;
    let (_, server) = SERVERS.iter().find(|(known, _)| value.says(known))?;
    server.own_machine().map(|name| Role::Name(name.to_owned()))
}

impl ClusterAction for ToServer {
    fn in_words(&self, place: &str) -> String {
        if self.operation == Operation::PausePostmaster {
            return format!("pause only the postmaster{place}");
        }
        let with = self.signal.map(|signal| format!(" with SIG{signal}")).unwrap_or_default();
        format!("{} {}{place}{with}", self.verb, self.server)
    }

    fn operation(&self, _: &StepContext<'_>) -> Result<Operation, String> {
        Ok(self.operation.clone())
    }

    fn server(&self) -> Option<Server> {
        Some(self.server)
    }

    fn restores(&self) -> bool {
        matches!(self.operation, Operation::Start(_) | Operation::Resume(_))
    }
}
