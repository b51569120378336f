//! What Patroni says: its REST API, `patronictl list`, and its log.

mod line;

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use jiff::civil::DateTime;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{LaneState, Payload, PortState, State};
use netsplit_spec::secrets::UNREAD_LOG;

/// What Patroni's key `sync` says.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct SynchronousStandbys {
    /// Whether synchronous mode is in force.
    pub is_on: bool,
    /// The synchronous standbys. Unless netsplit reads etcd itself, it sees only those that have a member key.
    pub standbys: BTreeSet<String>,
    /// With quorum commit, the number of other votes that one of them needs to take over. `null` unless netsplit has read that.
    pub quorum: Option<usize>,
}

impl SynchronousStandbys {
    /// Patroni ignores the case of these names, as PostgreSQL does.
    pub fn has(&self, member: &str) -> bool {
        self.standbys.iter().any(|standby| standby.eq_ignore_ascii_case(member))
    }

    /// Returns those that `patronictl list` shows.
    pub fn listed(list: &ClusterView) -> Self {
        let members = list
            .members
            .iter()
            .filter(|(_, member)| ["sync_standby", "quorum_standby"].contains(&&*member.role));
        Self { is_on: true, standbys: members.map(|(name, _)| name.clone()).collect(), quorum: None }
    }
}

impl Payload for SynchronousStandbys {
    const LANE: Option<&'static str> = Some("Synchronous standbys");

    fn shown(&self) -> Option<LaneState> {
        Some(LaneState::new(if self.standbys.is_empty() { State::Odd } else { State::Well }, self.in_words()))
    }

    fn in_words(&self) -> String {
        if self.standbys.is_empty() {
            "none".to_owned()
        } else {
            self.standbys.iter().cloned().collect::<Vec<_>>().join(" and ")
        }
    }
}

/// What Patroni's REST API on a node answers.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RestState {
    /// Patroni's REST API answered.
    Answers {
        /// The HTTP status of the answer to `GET /patroni`.
        status: u16,
        /// The node's role: `primary`, `replica`, …. For `master`, the word of Patroni before version 4, netsplit writes `primary`.
        role: String,
        /// The state of the node's PostgreSQL: `running`, `stopped`, ….
        state: String,
        /// PostgreSQL's timeline. `null` if the answer does not contain it.
        timeline: Option<u32>,
    },
    /// Patroni's REST API did not answer. The value says what netsplit got instead.
    Silent(PortState),
}

impl RestState {
    pub fn status(&self) -> Option<u16> {
        match self {
            Self::Answers { status, .. } => Some(*status),
            Self::Silent(_) => None,
        }
    }
}

/// Such as `200 primary running`.
impl fmt::Display for RestState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Answers { status, role, state, .. } => f.pad(&format!("{status} {role} {state}")),
            Self::Silent(port) => port.fmt(f),
        }
    }
}

impl Payload for RestState {
    const LANE: Option<&'static str> = Some("REST API");

    fn shown(&self) -> Option<LaneState> {
        let state = match self {
            Self::Answers { status: 200, role, .. } if role == "primary" => State::Lead,
            Self::Answers { status: 200, .. } => State::Well,
            Self::Answers { .. } => State::Odd,
            Self::Silent(_) => State::Bad,
        };
        Some(LaneState::new(state, self.to_string()))
    }

    fn in_words(&self) -> String {
        self.to_string()
    }
}

/// The members of the cluster, as Patroni or `patronictl` lists them.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct ClusterView {
    /// The members by name.
    pub members: BTreeMap<String, ClusterMember>,
    /// Whether Patroni is in maintenance mode.
    #[serde(default)]
    pub paused: bool,
}

impl Payload for ClusterView {
    fn in_words(&self) -> String {
        let member =
            |(name, member): (&String, &ClusterMember)| format!("{name} {} {}", member.role, member.state);
        self.members.iter().map(member).collect::<Vec<_>>().join(", ")
    }
}

/// A member of the cluster, as in a row of `patronictl list`.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct ClusterMember {
    /// The member's role: `leader`, `replica`, `sync_standby`, ….
    pub role: String,
    /// The member's state: `running`, `streaming`, `stopped`, ….
    pub state: String,
    /// PostgreSQL's timeline. `null` if it is unknown.
    pub timeline: Option<u32>,
}

/// The members of the cluster, as `patronictl list` prints them.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(transparent)]
pub struct MemberList(pub ClusterView);

impl Payload for MemberList {
    const LANE: Option<&'static str> = Some("Maintenance mode");

    fn shown(&self) -> Option<LaneState> {
        Some(if self.0.paused { LaneState::new(State::Odd, "on") } else { LaneState::nothing() })
    }

    fn in_words(&self) -> String {
        self.0.in_words()
    }
}

/// The beginning of a time in which a log is not read. An empty [`LogEntry`] ends it, and says that no entry was lost.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct LogUnread {
    /// The reason.
    pub why: String,
}

impl LogUnread {
    pub fn new(why: &str) -> Self {
        Self { why: why.to_owned() }
    }
}

impl Payload for LogUnread {
    fn in_words(&self) -> String {
        format!("{UNREAD_LOG}{}", self.why)
    }
}

/// An entry of Patroni's log.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct LogEntry {
    /// The level: `INFO`, `WARNING`, `ERROR`, …. Empty for a line that Patroni's logger did not write, or whose format netsplit
    /// does not understand.
    pub level: String,
    /// The text of the entry, without its time and level. A traceback keeps its line breaks.
    pub text: String,
    /// The time that Patroni wrote in the entry, with milliseconds. It is in the time zone of Patroni's logger. The log does not
    /// name this zone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>", extend("format" = "partial-date-time"))]
    pub written: Option<DateTime>,
}

impl Payload for LogEntry {
    fn in_words(&self) -> String {
        if *self == Self::default() {
            return "netsplit can read the log".to_owned();
        }
        format!("{} {}", self.level, self.text)
    }
}

/// A round of Patroni's loop.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct PatroniRound {}

impl Payload for PatroniRound {
    fn in_words(&self) -> String {
        "Patroni queries PostgreSQL".to_owned()
    }
}
