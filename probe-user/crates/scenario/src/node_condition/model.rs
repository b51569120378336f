//! The list of all node conditions: what they are, how they are read from a table's fields, and the JSON schema of these fields.

use std::fmt;

use serde_json::json;

use super::{ExpectedCommand, Listed, patroni::listed};
use crate::{
    Needs,
    act::{read_server, server_schema},
};
use netsplit_protocol::events::PortState;
use netsplit_spec::{
    cluster::{PatroniSetup, Server},
    document::{Reported, Table, Value},
    policy::{Namer, Role},
    schema::{Key, flag, one_of, one_or_more, text},
};

/// A condition on all selected nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeCondition {
    pub node: Role,
    pub state: ExpectedState,
}

/// A condition on a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ExpectedState {
    /// `server`: `HAProxy`'s state of the node in a proxy.
    Server { proxy: String, up: bool },
    /// `rest`: the answer of its REST API, or its silence.
    Rest(Rest),
    /// `port`: a client of its PostgreSQL port meets one of these.
    Port(Vec<Meets>),
    /// `member-key`: whether its member key exists.
    MemberKey { present: bool },
    /// `listed`: its row in `patronictl list`, or that it has none.
    Listed(Listed),
    /// `replication`: whether it streams from the node that holds the leader key, as both of them report.
    Replication { streaming: bool },
    /// `inside`: whether its own PostgreSQL, seen over its Unix socket, would accept a write.
    Inside { writable: bool },
    /// `process`: the first process of a server, compared with the run's zero.
    Process { server: Server, state: ProcessState },
    /// `role`: what it says of itself.
    Role(ExpectedRole),
    /// `command`: how a command ends on it.
    Command(ExpectedCommand),
}

/// A role that a node can be expected to have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExpectedRole {
    Leader,
    Follower,
    Down,
    Peer,
    WithoutData,
}

const ROLES: [(&str, ExpectedRole); 5] = [
    ("leader", ExpectedRole::Leader),
    ("follower", ExpectedRole::Follower),
    ("peer", ExpectedRole::Peer),
    ("none", ExpectedRole::WithoutData),
    ("down", ExpectedRole::Down),
];

/// The behaviour of a REST API.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rest {
    /// It answers with this HTTP status.
    Status(u16),
    /// It answers with any HTTP status.
    Any,
    /// It does not answer.
    Silent,
}

/// What a client of a port meets. Unlike a [`PortState`], it has no message, because a scenario cannot know PostgreSQL's words.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Meets {
    /// PostgreSQL answers, and begins to authenticate.
    Accepts,
    Refused,
    Reset,
    /// No answer comes back.
    TimesOut,
    /// There is no route to the host.
    Unreachable,
    /// PostgreSQL answers and rejects the client: it is starting up, or has no connection left.
    SaysNo,
}

/// The state of the process that ran at the run's zero.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProcessState {
    /// The same process runs.
    Same,
    /// Another one runs in its place.
    Another,
    /// No process runs.
    Gone,
}

impl Meets {
    pub(super) const WORDS: [(&'static str, Self); 6] = [
        ("accepts", Self::Accepts),
        ("refused", Self::Refused),
        ("reset", Self::Reset),
        ("times-out", Self::TimesOut),
        ("unreachable", Self::Unreachable),
        ("says-no", Self::SaysNo),
    ];

    /// Returns whether the client met this.
    pub(super) fn is(self, state: &PortState) -> bool {
        self == match state {
            PortState::Accepts => Self::Accepts,
            PortState::Refused => Self::Refused,
            PortState::Reset => Self::Reset,
            PortState::TimesOut => Self::TimesOut,
            PortState::Unreachable => Self::Unreachable,
            PortState::Answers(_) => Self::SaysNo,
        }
    }
}

impl fmt::Display for Meets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(Self::WORDS.iter().find(|(_, meets)| meets == self).map_or("", |(word, _)| word))
    }
}

impl NodeCondition {
    /// Describes the condition for these nodes.
    pub fn in_words(&self, nodes: &str) -> String {
        match &self.state {
            ExpectedState::Server { proxy, up } => {
                format!("HAProxy has {nodes} {} in {proxy}", if *up { "UP" } else { "DOWN" })
            }
            ExpectedState::Rest(Rest::Status(status)) => format!("the REST API of {nodes} answers {status}"),
            ExpectedState::Rest(Rest::Any) => format!("the REST API of {nodes} answers"),
            ExpectedState::Rest(Rest::Silent) => format!("the REST API of {nodes} is silent"),
            ExpectedState::Port(meets) => {
                let meets: Vec<_> = meets.iter().map(ToString::to_string).collect();
                format!("a client of {nodes}'s PostgreSQL port meets {}", meets.join(" or "))
            }
            ExpectedState::MemberKey { present } => {
                format!("the member key of {nodes} is {}", if *present { "there" } else { "gone" })
            }
            ExpectedState::Listed(listed) => listed.in_words(nodes),
            ExpectedState::Command(command) => command.in_words(nodes),
            ExpectedState::Role(ExpectedRole::Leader) => format!("{nodes} says that it leads"),
            ExpectedState::Role(ExpectedRole::Follower) => format!("{nodes} says that it follows"),
            ExpectedState::Role(ExpectedRole::Peer) => format!("{nodes} says that it is a peer"),
            ExpectedState::Role(ExpectedRole::WithoutData) => format!("{nodes} says that it has no data"),
            ExpectedState::Role(ExpectedRole::Down) => format!("{nodes} is down"),
            ExpectedState::Replication { streaming: true } => format!("{nodes} streams from the leader"),
            ExpectedState::Replication { streaming: false } => {
                format!("{nodes} does not stream from the leader")
            }
            ExpectedState::Inside { writable } => {
                format!("{nodes} is {} from inside", if *writable { "writable" } else { "not writable" })
            }
            ExpectedState::Process { server, state } => match state {
                ProcessState::Same => format!("{server} on {nodes} is still the same process"),
                ProcessState::Another => format!("{server} on {nodes} is another process"),
                ProcessState::Gone => format!("{server} on {nodes} does not run"),
            },
        }
    }

    /// Returns whether this cluster has what must be watched to see this. `HAProxy` may have no port for replicas.
    pub(crate) fn is_there(&self, setup: &PatroniSetup) -> bool {
        let ExpectedState::Server { proxy, .. } = &self.state else { return true };
        setup.haproxy != Some(false) && (setup.proxies.is_empty() || setup.proxies.contains(proxy))
    }

    /// Returns what must be watched to see this, for the message that it was never seen.
    pub(crate) fn watched(&self) -> &'static str {
        match self.state {
            ExpectedState::Server { .. } => "HAProxy",
            ExpectedState::Rest(_) => "the REST API",
            ExpectedState::Port(_) => "the PostgreSQL port",
            ExpectedState::MemberKey { .. } => "the member key",
            ExpectedState::Listed(_) => "the row in `patronictl list`",
            ExpectedState::Replication { .. } => "the replication",
            ExpectedState::Inside { .. } => "PostgreSQL",
            ExpectedState::Process { .. } => "the process",
            ExpectedState::Role(_) => "the role",
            ExpectedState::Command(_) => "the command's result",
        }
    }

    /// Returns what a cluster must have for the condition. One about a load balancer is left out where there is none.
    pub(crate) fn needs(&self) -> Needs {
        match self.state {
            ExpectedState::Rest(_) | ExpectedState::MemberKey { .. } | ExpectedState::Listed(_) => {
                Needs::Patroni
            }
            ExpectedState::Port(_) | ExpectedState::Replication { .. } | ExpectedState::Inside { .. } => {
                Needs::Postgres
            }
            ExpectedState::Process { server, .. } => Needs::Process(server),
            ExpectedState::Role(_) => Needs::Roles,
            ExpectedState::Server { .. } | ExpectedState::Command(_) => Needs::Nothing,
        }
    }
}

impl fmt::Display for NodeCondition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.in_words(&self.node.to_string()))
    }
}

/// `HAProxy`'s states of a server, and whether each is UP.
const SERVERS: [(&str, bool); 2] = [("UP", true), ("DOWN", false)];

const MEMBER_KEY: [(&str, bool); 2] = [("present", true), ("absent", false)];

/// The states of a process.
const STATES: [(&str, ProcessState); 3] =
    [("same", ProcessState::Same), ("another", ProcessState::Another), ("gone", ProcessState::Gone)];

/// A condition as it is written in scenario files.
pub(crate) struct ConditionSpec {
    /// The word that selects it.
    pub(crate) word: &'static str,
    /// Reads the fields that only this condition has.
    read: fn(&Table<'_>) -> Result<ExpectedState, Reported>,
    /// The keys that [`Self::read`] reads.
    keys: fn() -> Vec<Key>,
}

static CONDITIONS: [ConditionSpec; 10] = [
    ConditionSpec {
        word: "server",
        read: |table| {
            let proxy = table
                .required("proxy", "say in which proxy: proxy = \"primary\" or \"replica\"")
                .and_then(|value| value.text());
            let up = table
                .required("status", "say status = \"UP\" or \"DOWN\"")
                .and_then(|value| value.keyword(&SERVERS));
            Ok(ExpectedState::Server { proxy: proxy?.to_owned(), up: up? })
        },
        keys: || {
            let proxy = "The HAProxy proxy that has the node as a server: `primary` or `replica`.";
            let status = "HAProxy's state of the node. HAProxy sends clients only to a node that is `UP`.";
            vec![Key::required("proxy", text(proxy)), Key::required("status", one_of(status, &SERVERS))]
        },
    },
    ConditionSpec {
        word: "rest",
        read: |table| {
            let help = "say answers = 200, another status, \"any\" or \"silent\"";
            Ok(ExpectedState::Rest(rest(&table.required("answers", help)?)?))
        },
        keys: || {
            let answers = json!({
                "anyOf": [{"type": "integer", "minimum": 100, "maximum": 599}, {"enum": ["any", "silent"]}],
                "description": "The HTTP status of the node's REST API, `any`, or `silent` for no answer.",
            });
            vec![Key::required("answers", answers)]
        },
    },
    ConditionSpec {
        word: "port",
        read: |table| {
            let help =
                "say meets = \"accepts\", \"refused\", \"reset\", \"times-out\", \"unreachable\", or a list";
            let meets = table.required("meets", help)?;
            Ok(ExpectedState::Port(listed::one_or_more(&meets, |value| value.keyword(&Meets::WORDS))?))
        },
        keys: || {
            let about = "The result of a connection to the node's PostgreSQL port, or a list of results.";
            let words = json!({"enum": Meets::WORDS.map(|(word, _)| word)});
            vec![Key::required("meets", one_or_more(about, &words))]
        },
    },
    ConditionSpec {
        word: "member-key",
        read: |table| {
            let present = table.required("state", "say state = \"present\" or \"absent\"")?;
            Ok(ExpectedState::MemberKey { present: present.keyword(&MEMBER_KEY)? })
        },
        keys: || {
            let about = "Whether the node's member key exists in the DCS.";
            vec![Key::required("state", one_of(about, &MEMBER_KEY))]
        },
    },
    ConditionSpec {
        word: "listed",
        read: |table| Ok(ExpectedState::Listed(Listed::read(table)?)),
        keys: Listed::keys,
    },
    ConditionSpec {
        word: "replication",
        read: |table| {
            let streaming = table.required("streaming", "say streaming = true or false")?;
            Ok(ExpectedState::Replication { streaming: streaming.boolean()? })
        },
        keys: || vec![Key::required("streaming", flag("Whether the node streams from the leader."))],
    },
    ConditionSpec {
        word: "inside",
        read: |table| {
            let writable = table.required("writable", "say writable = true or false")?;
            Ok(ExpectedState::Inside { writable: writable.boolean()? })
        },
        keys: || {
            vec![Key::required("writable", flag("Whether the node's own PostgreSQL would accept a write."))]
        },
    },
    ConditionSpec {
        word: "process",
        read: |table| {
            let server = table
                .required(
                    "server",
                    "name which: server = \"postgres\" or \"patroni\", or a name of [system.server]",
                )
                .and_then(|value| read_server(&value));
            let state =
                table.optional("state").map_or(Ok(ProcessState::Same), |value| value.keyword(&STATES));
            Ok(ExpectedState::Process { server: server?, state: state? })
        },
        keys: || {
            let server = server_schema("The server whose first process is meant.");
            let state = "What happened to the process since the first cut or action. The default is `same`.";
            vec![Key::required("server", server), Key::optional("state", one_of(state, &STATES))]
        },
    },
    ConditionSpec {
        word: "role",
        read: |table| {
            let role = table.required("is", "say is = \"leader\", \"follower\" or \"down\"")?;
            Ok(ExpectedState::Role(role.keyword(&ROLES)?))
        },
        keys: || vec![Key::required("is", one_of("What the node says of its own role.", &ROLES))],
    },
    ConditionSpec {
        word: "command",
        read: |table| Ok(ExpectedState::Command(ExpectedCommand::read(table)?)),
        keys: ExpectedCommand::keys,
    },
];

/// Reads the field `node`.
pub(crate) fn node(table: &Table<'_>) -> Result<Role, Reported> {
    role(&table.required("node", Role::HELP)?)
}

/// Reads the field `node`. Without it, the expectation is for every node.
pub(crate) fn node_or_every(table: &Table<'_>) -> Result<Role, Reported> {
    table.optional("node").map_or(Ok(Role::All), |value| role(&value))
}

fn role(value: &Value<'_>) -> Result<Role, Reported> {
    let role = Role::read(value, Namer::Expectation)?;
    // At the zero, the old leader is still the leader.
    Ok(if role == Role::OldLeader { Role::Leader } else { role })
}

fn rest(value: &Value<'_>) -> Result<Rest, Reported> {
    match value.as_word() {
        Some(_) => value.keyword(&[("any", Rest::Any), ("silent", Rest::Silent)]),
        None => value.integer(100..=599).map(Rest::Status),
    }
}

/// Lists a file's words: `others`, and the word of every condition, converted by `condition`.
pub(crate) fn words<T: Clone>(
    others: &[(&'static str, T)],
    condition: impl Fn(&'static ConditionSpec) -> T,
) -> Vec<(&'static str, T)> {
    others.iter().cloned().chain(CONDITIONS.iter().map(|spec| (spec.word, condition(spec)))).collect()
}

impl NodeCondition {
    pub(crate) fn read(spec: &ConditionSpec, table: &Table<'_>) -> Result<Self, Reported> {
        let node = node(table);
        let state = (spec.read)(table);
        Ok(Self { node: node?, state: state? })
    }

    /// Returns the word of each condition, and the keys that [`Self::read`] reads.
    pub(crate) fn words() -> impl Iterator<Item = (&'static str, Vec<Key>)> {
        let about = "The nodes to check, by name or by their role when the first cut or action began.";
        let node = Key::required("node", Role::schema(about, Namer::Expectation));
        CONDITIONS.iter().map(move |spec| (spec.word, [vec![node.clone()], (spec.keys)()].concat()))
    }
}
