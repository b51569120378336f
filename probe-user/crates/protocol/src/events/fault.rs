//! The faults of actions that last, as their hosts saw them.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Payload;
use netsplit_base::clock::BootInstant;
use netsplit_spec::cluster::Server;

/// The effect of an action that is meant to last.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LastingFault {
    /// This server is stopped.
    Stop(Server),
    /// This server is paused.
    Pause(Server),
    /// This interface is down.
    Link(String),
    /// The machine has no power.
    Power,
}

impl fmt::Display for LastingFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Stop(server) => write!(f, "the stop of {server}"),
            Self::Pause(server) => write!(f, "the pause of {server}"),
            Self::Link(name) => write!(f, "the loss of the link {name}"),
            Self::Power => f.write_str("the loss of power"),
        }
    }
}

/// What has ended the effect of an action.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum EndedBy {
    /// A step, or the run's clean-up. The event has the moment at which the host began that.
    Netsplit,
    /// The agent, because it ended or lost its controller.
    AgentGone,
    /// The paused process has ended.
    Exit,
    /// Anything else, such as another program, or the end of a link's time.
    Other,
}

/// The end of an action's effect.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct FaultEnded {
    /// The effect.
    pub fault: LastingFault,
    /// When it began, in nanoseconds since boot.
    pub since: BootInstant,
    /// When it was to end without a further step, in nanoseconds since boot. `null` if it had no such time.
    pub deadline: Option<BootInstant>,
    /// What has ended it.
    pub by: EndedBy,
}

impl FaultEnded {
    pub fn new(fault: LastingFault, since: BootInstant, by: EndedBy) -> Self {
        Self { fault, since, deadline: None, by }
    }
}

impl Payload for FaultEnded {
    fn in_words(&self) -> String {
        format!("{} is over: {}", self.fault, super::as_recorded(&self.by))
    }
}
