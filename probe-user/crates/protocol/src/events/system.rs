//! Events of a system that Patroni does not manage: roles, writable nodes, and the results of commands.

use std::{collections::BTreeMap, fmt};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{LaneState, Payload, State};
use netsplit_spec::policy::Roles;

/// The first words for rows that were not read back. In older records, a trouble begins with them.
pub(crate) const NOT_READ_BACK: &str = "whether acknowledged rows were lost is unknown: ";

/// What a node says of its own role.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum NodeRole {
    /// The node says that it leads.
    Leader,
    /// The node says that it follows.
    Follower,
    /// The node says that it takes writes as an equal of the others.
    Peer,
    /// The node has no data of the cluster, or of this group: it is a witness, a monitor, or a node of another shard.
    #[serde(rename = "none")]
    WithoutData,
    /// The node is down, with what showed that.
    Down(String),
    /// netsplit does not know the node's role, with the reason.
    Unknown(String),
}

impl NodeRole {
    /// Returns whether the node has said a role. Otherwise it is down, or unknown.
    pub fn is_up(&self) -> bool {
        !matches!(self, Self::Down(_) | Self::Unknown(_))
    }

    /// Returns whether the node says that it takes writes.
    pub fn takes_writes(&self) -> bool {
        matches!(self, Self::Leader | Self::Peer)
    }

    /// Returns its name, without a reason.
    pub fn word(&self) -> &'static str {
        match self {
            Self::Leader => "leader",
            Self::Follower => "follower",
            Self::Peer => "peer",
            Self::WithoutData => "none",
            Self::Down(_) => "down",
            Self::Unknown(_) => "unknown",
        }
    }
}

impl fmt::Display for NodeRole {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Down(why) | Self::Unknown(why) => f.pad(&format!("{}: {why}", self.word())),
            _ => f.pad(self.word()),
        }
    }
}

impl Payload for NodeRole {
    const LANE: Option<&'static str> = Some("role");

    fn shown(&self) -> Option<LaneState> {
        let state = match self {
            Self::Leader | Self::Peer => State::Lead,
            Self::Follower | Self::WithoutData => State::Well,
            Self::Down(_) => State::Bad,
            Self::Unknown(_) => State::Gone,
        };
        Some(LaneState::new(state, self.to_string()))
    }

    fn in_words(&self) -> String {
        self.to_string()
    }
}

/// The client `app` writes to this node from now on. Among peers, that is the leader.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(transparent)]
pub struct WritesTo(pub String);

impl Payload for WritesTo {}

/// Whether a node says that it leads or is a peer, and the client beside it gets acknowledgements. Two such leaders are a split brain.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Writable {
    /// The node does both.
    Yes,
    /// The node does not lead, or acknowledges no write.
    No,
    /// netsplit does not know that, with the reason.
    Unknown(String),
}

impl Payload for Writable {
    const LANE: Option<&'static str> = Some("writable");

    fn shown(&self) -> Option<LaneState> {
        Some(match self {
            Self::Yes => LaneState::new(State::Lead, self.in_words()),
            Self::No => LaneState::nothing(),
            Self::Unknown(_) => LaneState::new(State::Gone, self.in_words()),
        })
    }

    fn in_words(&self) -> String {
        match self {
            Self::Yes => "writable".to_owned(),
            Self::No => "not writable".to_owned(),
            Self::Unknown(why) => format!("unknown: {why}"),
        }
    }
}

/// How a command of a scenario, or `ready` of the system, has ended on a node.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct CommandResult {
    /// The command's text in the scenario. It is empty for `ready`.
    pub command: String,
    /// The exit code. `null` if the result is unknown: the command hung, or could not run.
    pub exit: Option<i32>,
    /// The end of what the command printed to stdout.
    pub output: String,
    /// The last line that it printed to stderr, or why the result is unknown.
    pub said: String,
}

impl CommandResult {
    /// What stands for the text of `ready`, which can contain a password.
    pub const READY: &'static str = "";

    /// Describes the result without the command.
    pub fn outcome(&self) -> String {
        let Some(exit) = self.exit else { return format!("unknown: {}", self.said) };
        let said = self.output.lines().last().or(self.said.lines().last());
        said.map_or_else(|| format!("exit code {exit}"), |said| format!("exit code {exit}, `{said}`"))
    }
}

impl Payload for CommandResult {
    fn in_words(&self) -> String {
        let name = if self.command == Self::READY {
            "ready".to_owned()
        } else {
            netsplit_spec::secrets::outline(&self.command)
        };
        format!("`{name}`: {}", self.outcome())
    }
}

/// Returns the roles that follow from what each node says at one moment. If several nodes say that they lead, no node is the leader.
/// Among peers, it is the first by name.
pub fn roles_said_by(nodes: &BTreeMap<String, NodeRole>) -> Roles {
    let with = |role: NodeRole| nodes.iter().filter(move |(_, own)| **own == role).map(|(name, _)| name);
    let leader = match with(NodeRole::Leader).collect::<Vec<_>>()[..] {
        [] => with(NodeRole::Peer).next(),
        [only] => Some(only),
        _ => None,
    };
    let mut roles = Roles::led_by(leader);
    roles.without_data = with(NodeRole::WithoutData).cloned().collect();
    roles
}
