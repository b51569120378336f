//! What the controller and the process of one case tell each other.

use std::{ffi::OsString, io, net::SocketAddr, time::Duration};

use clap::ValueEnum;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{give_up::Socket, servers::Server, turns::Turn};

/// One run of the command.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Job {
    pub(crate) command: Vec<OsString>,
    pub(crate) to: Server,
    pub(crate) also: Vec<Server>,
    pub(crate) only_open: bool,
    /// How long the command may run without a fault. The fault of a service begins then.
    pub(crate) patience: Duration,
    pub(crate) within: Duration,
    pub(crate) fault: Option<Fault>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Fault {
    pub(super) moment: Moment,
    pub(super) action: Action,
    /// The turn of the moments `send` and `wait`.
    pub(super) turn: Option<Turn>,
    /// Whether an earlier run has missed the moment.
    pub(super) is_repeated: bool,
}

/// When the fault begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Moment {
    /// Before the first SYN.
    Connect,
    /// On the open connection, before the request leaves.
    Send,
    /// After the request was acknowledged, and before its answer.
    Wait,
    /// At the time of `--after`.
    #[value(skip)]
    Running,
}

/// What happens to the program's packets.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Action {
    /// They vanish.
    Drop,
    /// An ICMP error answers them: port unreachable.
    Reject,
    /// A TCP reset answers them.
    Reset,
}

impl Action {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Drop => "drop",
            Self::Reject => "reject",
            Self::Reset => "reset",
        }
    }
}

/// A line from the process of a case.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Message {
    /// Asks for a new socket of the controller's network, of this address's family.
    Socket {
        to: SocketAddr,
        is_udp: bool,
    },
    Done(Box<Result<Seen, Trouble>>),
}

/// What happened in one run. Times count from the start of the command.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Seen {
    pub(crate) took: Duration,
    /// `None` if the command still ran. A signal gives 128 plus its number, as in a shell.
    pub(crate) exit_code: Option<i32>,
    pub(crate) last_words: Option<String>,
    /// The number of connections to `--to`.
    pub(crate) connections: usize,
    /// Why the relay did not reach a server.
    pub(crate) unreachable: Option<String>,
    pub(super) turns: Vec<Turn>,
    /// `None` if no fault began.
    pub(super) under_fault: Option<UnderFault>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct UnderFault {
    pub(super) began: Duration,
    pub(super) packets_hit: u64,
    /// The number of the program's sockets that the fault met first.
    pub(super) sockets: usize,
    /// When the first of them ended.
    pub(super) gave_up: Option<Duration>,
    /// The socket on which the program still waited at the end.
    pub(super) waiting: Option<Socket>,
    /// The first of the further servers that answered on a new connection.
    pub(super) moved: Option<(String, Duration)>,
    /// The time from the end of the fault to the next exchange of data.
    pub(super) recovered_after: Option<Duration>,
}

/// Why a run has no result.
#[derive(Debug, thiserror::Error, Serialize, Deserialize)]
pub(crate) enum Trouble {
    #[error("this machine forbids user namespaces, so the command cannot get a network of its own: {0}")]
    Forbidden(String),
    #[error("the command cannot be started: {0}")]
    Command(String),
    #[error("{0}")]
    Host(String),
    #[error("interrupted")]
    Interrupted,
}

impl Trouble {
    /// Returns a function that adds what netsplit tried to do.
    pub(super) fn cannot<E: Into<io::Error>>(what: &str) -> impl Fn(E) -> Self {
        move |error| Self::Host(format!("netsplit cannot {what}: {}", error.into()))
    }
}
