//! The state of PostgreSQL: as clients see it, as it sees itself, its standbys, and its process.

use std::{collections::BTreeMap, fmt};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{LaneState, Payload, State, kind::NOTHING};
use netsplit_base::clock::BootInstant;
use netsplit_spec::cluster::Server;

/// What a client gets when it connects to a TCP port.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum PortState {
    /// The service accepts the client.
    Accepts,
    /// The connection is refused (ECONNREFUSED).
    Refused,
    /// The connection is reset (ECONNRESET).
    Reset,
    /// No answer comes in time, either to the connection attempt or to the request.
    TimesOut,
    /// The host or its network is unreachable (EHOSTUNREACH, ENETUNREACH).
    Unreachable,
    /// The service answers, but refuses the client. The value is its message.
    Answers(String),
}

impl fmt::Display for PortState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Accepts => "accepts",
            Self::Refused => "refused",
            Self::Reset => "reset",
            Self::TimesOut => "times out",
            Self::Unreachable => "unreachable",
            Self::Answers(words) => return f.pad(&format!("answers: {words}")),
        })
    }
}

impl Payload for PortState {
    const LANE: Option<&'static str> = Some("PostgreSQL, outside");

    fn shown(&self) -> Option<LaneState> {
        let state = match self {
            Self::Accepts => State::Well,
            Self::Answers(_) => State::Odd,
            _ => State::Bad,
        };
        Some(LaneState::new(state, self.to_string()))
    }

    fn in_words(&self) -> String {
        self.to_string()
    }
}

/// What a node gets when it connects to a port of another node.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct PeerPort {
    /// The node that connects.
    pub by: String,
    /// The program behind the port: `postgres`, or `patroni` for its REST API.
    pub server: Server,
    /// What the connecting node gets.
    pub state: PortState,
}

impl Payload for PeerPort {
    fn in_words(&self) -> String {
        format!("{} from {}: {}", self.server, self.by, self.state)
    }
}

/// The state of a session with PostgreSQL that netsplit opened earlier. netsplit keeps it as long as it lives.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum OpenSession {
    /// PostgreSQL answers in the session within a second.
    Answers,
    /// PostgreSQL does not answer in the session within a second, but the session has not ended.
    Hangs {
        /// When netsplit sent the query that has no answer, in nanoseconds since boot.
        since: BootInstant,
    },
    /// The session has ended, or netsplit cannot open one. The value says what netsplit got.
    Ended(PortState),
}

impl Payload for OpenSession {
    const LANE: Option<&'static str> = Some("Open session");

    fn shown(&self) -> Option<LaneState> {
        Some(match self {
            Self::Answers => LaneState::new(State::Well, "answers"),
            Self::Hangs { since } => LaneState {
                since: Some(*since),
                ..LaneState::new(State::Bad, "hangs: neither an answer nor an end")
            },
            Self::Ended(why) => LaneState::new(State::Gone, format!("no session: {why}")),
        })
    }
}

/// What PostgreSQL answers over its Unix socket.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(untagged)]
pub enum InsideState {
    /// PostgreSQL answers.
    Answers(Inside),
    /// PostgreSQL runs, but refuses netsplit's session. The value is its message.
    Refuses(String),
    /// netsplit no longer sees the node.
    Unseen {
        /// Why netsplit no longer sees the node.
        unseen: String,
    },
    /// PostgreSQL does not answer.
    Silent,
}

/// What PostgreSQL reports about itself.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct Inside {
    /// Whether PostgreSQL is in recovery, as a replica is: the result of `pg_is_in_recovery()`.
    pub in_recovery: bool,
    /// Whether a new transaction is read-only: the setting `transaction_read_only`.
    pub read_only: bool,
    /// The timeline of the WAL that PostgreSQL writes. In recovery, the latest timeline that it has received or has in its control file.
    pub timeline: u32,
}

impl Inside {
    pub fn writable(&self) -> bool {
        !self.in_recovery && !self.read_only
    }
}

impl Payload for InsideState {
    const LANE: Option<&'static str> = Some("PostgreSQL, inside");

    fn shown(&self) -> Option<LaneState> {
        match self {
            Self::Answers(inside) => {
                let state = if inside.writable() { State::Lead } else { State::Well };
                Some(LaneState::new(state, inside_in_words(Some(inside))))
            }
            Self::Silent => Some(LaneState::new(State::Bad, inside_in_words(None))),
            // It is unknown whether PostgreSQL is writable, so the lane keeps its last state.
            Self::Refuses(_) => None,
            Self::Unseen { .. } => Some(LaneState::nothing()),
        }
    }

    fn in_words(&self) -> String {
        match self {
            Self::Answers(inside) => {
                format!("{}, WAL timeline {}", inside_in_words(Some(inside)), inside.timeline)
            }
            Self::Refuses(words) | Self::Unseen { unseen: words } => words.clone(),
            Self::Silent => NOTHING.to_owned(),
        }
    }
}

/// Returns in a word whether PostgreSQL is writable; `None` means that it does not answer.
pub fn inside_in_words(inside: Option<&Inside>) -> &'static str {
    match inside {
        None => "stopped",
        Some(inside) if inside.writable() => "writable",
        Some(_) => "read-only",
    }
}

/// The sessions for which a smart shutdown waited when netsplit's observers left.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct SmartShutdown {
    /// The number of sessions of netsplit's clients.
    pub of_clients: usize,
    /// The number of all others that netsplit's login may see.
    pub of_others: usize,
}

impl SmartShutdown {
    pub fn new(of_clients: usize, of_others: usize) -> Self {
        Self { of_clients, of_others }
    }
}

impl Payload for SmartShutdown {}

/// The names of a server's logical replication slots, without temporary ones.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(transparent)]
pub struct LogicalSlots(pub std::collections::BTreeSet<String>);

impl Payload for LogicalSlots {}

/// A position in the WAL, such as `0/3000148`.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(transparent)]
pub struct WalPosition(pub String);

impl WalPosition {
    /// Returns the number of bytes before the position.
    pub fn bytes(&self) -> Option<u64> {
        let (high, low) = self.0.split_once('/')?;
        Some(
            u64::from(u32::from_str_radix(high, 16).ok()?) << 32
                | u64::from(u32::from_str_radix(low, 16).ok()?),
        )
    }
}

impl Payload for WalPosition {}

/// How far a standby has replayed its WAL.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct WalReplay {
    /// The end of the last record that it has replayed.
    pub position: WalPosition,
    /// Whether it has a `recovery_min_apply_delay`. Missing if not.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_delayed: bool,
    /// Whether `pg_wal_replay_pause()` holds it. Missing if not.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_paused: bool,
}

impl Payload for WalReplay {}

/// The ancestors of a server's WAL timeline, as its history file lists them.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct TimelineHistory {
    /// The server's timeline.
    pub timeline: u32,
    /// The timelines from which it descends, the oldest first.
    pub ancestors: Vec<TimelineEnd>,
}

/// The position at which a promotion left a timeline.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct TimelineEnd {
    /// The timeline that ended.
    pub timeline: u32,
    /// The position at which the next timeline begins.
    pub at: WalPosition,
}

impl Payload for TimelineHistory {}

/// Whether a standby has replayed more WAL than the server from which it streams has. It then gets no new row.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(transparent)]
pub struct AheadOfSource(pub bool);

impl Payload for AheadOfSource {}

/// The standbys that stream from a server, by name.
pub type Standbys = BTreeMap<String, Streaming>;

impl Payload for Option<Standbys> {}

/// A standby, as `pg_stat_replication` shows it on the server that it streams from.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct Streaming {
    /// The state of the replication: `streaming`, `catchup`, `startup`, …. It is `unknown` if netsplit's login has no right to see it
    /// (`pg_read_all_stats`).
    pub state: String,
    /// Whether the standby is synchronous: `async`, `sync`, `potential` or `quorum`.
    pub sync_state: String,
}

impl Streaming {
    /// Returns whether commits wait for this standby.
    pub fn is_synchronous(&self) -> bool {
        ["sync", "quorum"].contains(&self.sync_state.as_str())
    }
}

impl Streaming {
    /// The state that a login without the right to see it gets.
    pub const HIDDEN: &'static str = "unknown";
}

/// What a server says about the WAL that it receives.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum WalReceiver {
    /// The server streams from another one.
    Streaming,
    /// The server does not stream. It is a primary, or a standby without a working connection.
    NotStreaming,
    /// The server has a process that receives WAL. netsplit's login has no right to see its state (`pg_read_all_stats`).
    Hidden,
}

impl Payload for Option<WalReceiver> {}

/// The first process of PostgreSQL or of Patroni on a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct ServerProcess {
    /// The program: `postgres` or `patroni`.
    pub server: Server,
    /// The id of the program's first process. `null` while the program does not run.
    pub pid: Option<u32>,
}

impl Payload for ServerProcess {}
