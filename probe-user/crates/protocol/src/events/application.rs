//! Events of the applications that `--app` adds to a run.

use std::{fmt, net::SocketAddr, time::Duration};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Payload, kind::as_recorded};
use netsplit_spec::cluster::Target;

/// An application of the run.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct AppPlan {
    /// The application's name.
    pub application: String,
    /// The host of its commands and of its probe.
    pub from: Target,
    /// Its `url`, or the first program of its `probe`. `null` if it has only a load.
    pub probe: Option<String>,
    /// The time limit of one probe, in milliseconds.
    pub timeout_ms: u64,
    /// The value of `--app` that names it: the path of its file, or its URL.
    #[serde(default)]
    pub argument: String,
    /// Its `within`, in milliseconds. Older records lack it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub within_ms: Option<u64>,
}

impl Payload for AppPlan {}

/// One probe of an application, from its beginning to its end.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct AppProbe {
    /// The application's name.
    pub application: String,
    /// The time from the beginning of the probe to its end, in milliseconds.
    pub took_ms: u64,
    /// Why the probe failed, in one line. Missing if it succeeded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

impl Payload for AppProbe {
    fn in_words(&self) -> String {
        let outcome = self.error.as_deref().unwrap_or("works");
        format!("{}, after {} ms: {outcome}", self.application, self.took_ms)
    }
}

/// A probe has succeeded after its time limit.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct AppLateAnswer {
    /// The application's name.
    pub application: String,
    /// The time from the beginning of the probe to its answer, in milliseconds.
    pub took_ms: u64,
}

impl Payload for AppLateAnswer {}

/// The last of some rounds of concurrent requests to an application's `url`.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct AppRounds {
    /// The application's name.
    pub application: String,
    /// The number of requests in a round.
    pub requests: usize,
    /// How many of them failed.
    pub failed: usize,
    /// Why one of them failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

impl Payload for AppRounds {}

/// A command of an application that runs for the whole run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AppCommand {
    /// The application itself.
    Start,
    /// Its load.
    Load,
}

/// A line that a command of an application has printed.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct AppLine {
    /// The application's name.
    pub application: String,
    /// The command that has printed it.
    pub command: AppCommand,
    /// The line, or its beginning if it is very long. Empty if the line is `unquoted`.
    pub text: String,
    /// The number of earlier lines of the same kind that the record has left out since it kept one.
    pub left_out: u32,
    /// What the record keeps in place of the text, without `--logs`. Missing if it has the text.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unquoted: Option<UnquotedLine>,
}

/// What netsplit has recognized in a line of an application.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct UnquotedLine {
    /// A number that is the same for lines that differ only in numbers and ids.
    pub number: usize,
    /// Whether the line reads like an error.
    pub is_an_error: bool,
    /// Whether it says that a thread, a task or a child has died.
    pub ends_a_worker: bool,
}

impl Payload for AppLine {
    fn in_words(&self) -> String {
        format!("{}, {}: {}", self.application, as_recorded(&self.command), self.text)
    }
}

/// A command of an application has ended before the run ended it.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct AppEnded {
    /// The application's name.
    pub application: String,
    /// The command that has ended.
    pub command: AppCommand,
    /// How it has ended.
    pub exit: AppExit,
    /// The last lines that it has printed.
    pub last_lines: Vec<String>,
}

impl Payload for AppEnded {}

/// How a command has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AppExit {
    /// It has exited with this code.
    Code(i32),
    /// The signal with this number has killed it.
    Signal(i32),
}

impl AppExit {
    /// Returns the last of a command's lines if the command has failed by itself. Any other line is no error, and can be data.
    pub fn error_line(self, lines: &[String]) -> &[String] {
        match self {
            Self::Code(0) | Self::Signal(_) => &[],
            Self::Code(_) => &lines[lines.len().saturating_sub(1)..],
        }
    }
}

impl fmt::Display for AppExit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Code(code) => write!(f, "exit code {code}"),
            Self::Signal(number) => write!(f, "signal {number}"),
        }
    }
}

/// The TCP connections from the processes of `start` to the cluster.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct AppSockets {
    /// The application's name.
    pub application: String,
    /// All its connections at this moment.
    pub sockets: Vec<AppSocket>,
    /// The number of these processes that have run for 2 s. Older records lack it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub processes: Option<usize>,
}

impl AppSockets {
    /// Returns the connections that wait for their server.
    pub fn waiting(&self) -> impl Iterator<Item = &AppSocket> {
        self.sockets
            .iter()
            .filter(|socket| matches!(socket.state, SocketState::Retransmitting | SocketState::Unanswered))
    }
}

impl Payload for AppSockets {}

/// A TCP connection of an application.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct AppSocket {
    /// The application's own port.
    pub port: u16,
    /// The address of the other end.
    pub server: SocketAddr,
    /// What has that address.
    pub peer: AppPeer,
    /// What the connection does.
    pub state: SocketState,
    /// When the kernel gives the connection up if the other end stays silent.
    pub gives_up: SocketEnd,
}

/// The other end of an application's connection.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AppPeer {
    /// The node with this name.
    Node(String),
    /// The address for writes of the load balancer that netsplit watches.
    Proxy,
    /// Another address of the applications' route, such as a virtual one.
    Route,
}

/// What a TCP connection does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SocketState {
    /// It is open, and the kernel repeats nothing.
    Open,
    /// The kernel repeats its SYN.
    Connecting,
    /// The kernel repeats data that the other end has not acknowledged.
    Retransmitting,
    /// The other end has closed it, and the application has not.
    ClosedByPeer,
    /// The other end has acknowledged a request, and has sent no data for 2 s or more.
    Unanswered,
}

impl SocketState {
    pub const UNANSWERED_AFTER: Duration = Duration::from_secs(2);
}

/// When the kernel gives a connection up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SocketEnd {
    /// This many seconds after the event.
    After(u64),
    /// The socket has no timer.
    Never,
    /// netsplit cannot read the socket's options.
    Unknown,
}
