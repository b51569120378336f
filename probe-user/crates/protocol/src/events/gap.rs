//! The times in which netsplit did not see something, and the moments at which a run has checked what it rests on.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Payload;
use netsplit_base::clock::BootInstant;

/// Something that netsplit watches.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Watched {
    /// A machine from inside: the state and the role of its server, its processes, its commands and its addresses.
    Node(String),
    /// What the PostgreSQL of a node says of itself.
    State(String),
    /// The role of a node.
    Role(String),
    /// Whether a node of a system that commands describe is writable.
    Writable(String),
    /// The virtual addresses of a machine.
    Addresses(String),
    /// The log on a node.
    Log(String),
    /// What the observer's host sees over the network: ports, REST APIs and the configuration store.
    Outside,
    /// The configuration store alone.
    Store,
    /// The load balancer's view of its servers.
    Proxy,
    /// What the API server of Kubernetes says of the pod of a node.
    Pod(String),
    /// What the API server says of the Service for writes.
    Service,
    /// The operations of the client with this name.
    Client(String),
    /// The time for the next step. The controller watches it.
    Steps,
}

impl Watched {
    /// Returns whether the other thing is this one, or a part of it.
    pub fn covers(&self, other: &Self) -> bool {
        match (self, other) {
            (
                Self::Node(node),
                Self::State(of) | Self::Role(of) | Self::Writable(of) | Self::Addresses(of),
            ) => node == of,
            (Self::Outside, Self::Store) => true,
            _ => self == other,
        }
    }
}

impl fmt::Display for Watched {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Node(node) => f.write_str(node),
            Self::State(node) => write!(f, "the state of {node}"),
            Self::Role(node) => write!(f, "the role of {node}"),
            Self::Writable(node) => write!(f, "whether {node} is writable"),
            Self::Addresses(node) => write!(f, "the addresses of {node}"),
            Self::Log(node) => write!(f, "the log of {node}"),
            Self::Outside => f.write_str("the cluster from outside"),
            Self::Store => f.write_str("the DCS"),
            Self::Proxy => f.write_str("the load balancer"),
            Self::Pod(node) => write!(f, "the pod of {node}"),
            Self::Service => f.write_str("the Service for writes"),
            Self::Steps => f.write_str("the time for the next step"),
            Self::Client(name) => write!(f, "the client {name}"),
        }
    }
}

/// Why netsplit did not see something.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum GapCause {
    /// The agent did not run, because its machine was too busy or was suspended, or because its process was stopped.
    Stall,
    /// The connection to the agent was lost, and what the agent saw meanwhile.
    Connection,
    /// An observer got no answer that shows the state.
    NoAnswer,
    /// A client had a problem of its own, which says nothing about the cluster.
    Client,
}

/// A time in which netsplit did not see something. It begins at the time of its event.
///
/// What the sources report of that time stays in the record. It can be late, and a state that was taken back can be missing.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct Gap {
    /// What netsplit did not see.
    pub of: Vec<Watched>,
    /// The kind of the reason.
    pub cause: GapCause,
    /// The reason in words, such as `the connection to db2 was lost`.
    pub why: String,
    /// The end of the gap, in nanoseconds since boot. `null` if it is not over: then a `seen-again` event ends it.
    pub until: Option<BootInstant>,
}

impl Payload for Gap {
    fn in_words(&self) -> String {
        format!("not seen: {}; {}", listed(&self.of), self.why)
    }
}

/// The end of each gap of these things that has no `until`. Their observers have reported the present state.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct SeenAgain {
    /// What netsplit sees again.
    pub of: Vec<Watched>,
}

impl Payload for SeenAgain {
    fn in_words(&self) -> String {
        format!("seen again: {}", listed(&self.of))
    }
}

/// An agent was lost before the run had undone its actions. An agent that ends undoes them, and one that is killed does not.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct OrphanedActions {
    /// The host, as in its target.
    pub host: String,
}

impl Payload for OrphanedActions {
    fn in_words(&self) -> String {
        format!(
            "{} has lost its agent, which may have undone the run's actions there before their time",
            self.host
        )
    }
}

fn listed(all: &[Watched]) -> String {
    all.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}

/// A moment at which a run has checked what it rests on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Checkpoint {
    /// The cluster is healthy, every node has what the clients need, and each client that counts writes steadily. The first fault follows.
    /// A recording begins here, in any state of the cluster.
    Baseline,
    /// An expectation or a limit with `abort` can no longer be met. The other steps are left out.
    Aborted,
    /// All cuts are reverted, and all actions are undone. The run waits for a healthy cluster, unless `[accept]` has `recovery = "any"`.
    PutBack,
    /// The cluster has recovered, as far as the run knew a moment later.
    Healthy,
    /// The run has stopped waiting for a healthy cluster. The clients end next.
    End,
}

impl Payload for Checkpoint {}
