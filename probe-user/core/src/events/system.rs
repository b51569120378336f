//! Events of a system that Patroni does not manage: roles, writable nodes, and the results of commands.

use std::{collections::BTreeMap, fmt};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{LaneState, Payload, State};
use crate::policy::Roles;

/// The first words for rows that were not read back. In older records, a trouble begins with them.
pub const NOT_READ_BACK: &str = "whether acknowledged rows were lost is unknown: ";

/// What a node says of its own role.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum NodeRole {
    /// The node says that it leads.
    Leader,
    /// The node says that it follows.
    Follower,
    /// The node is down, with what showed that.
    Down(String),
    /// netsplit does not know the node's role, with the reason.
    Unknown(String),
}

impl fmt::Display for NodeRole {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Leader => f.pad("leader"),
            Self::Follower => f.pad("follower"),
            Self::Down(why) => f.pad(&format!("down: {why}")),
            Self::Unknown(why) => f.pad(&format!("unknown: {why}")),
        }
    }
}

impl Payload for NodeRole {
    const LANE: Option<&'static str> = Some("role");

    fn shown(&self) -> Option<LaneState> {
        let state = match self {
            Self::Leader => State::Lead,
            Self::Follower => State::Well,
            Self::Down(_) => State::Bad,
            Self::Unknown(_) => State::Gone,
        };
        Some(LaneState::new(state, self.to_string()))
    }

    fn in_words(&self) -> String {
        self.to_string()
    }
}

impl Roles {
    /// Returns the roles that follow from what each node says at one moment. If several nodes say that they lead, no node is the leader.
    pub fn said_by(nodes: &BTreeMap<String, NodeRole>) -> Self {
        let mut leaders = nodes.iter().filter(|(_, role)| **role == NodeRole::Leader).map(|(name, _)| name);
        Self { leader: leaders.next().filter(|_| leaders.next().is_none()).cloned(), ..Self::default() }
    }
}

/// Whether a node says that it leads, and the client beside it gets acknowledgements. Two such nodes are a split brain.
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
        format!("`{}`: {}", if self.command == Self::READY { "ready" } else { &self.command }, self.outcome())
    }
}
