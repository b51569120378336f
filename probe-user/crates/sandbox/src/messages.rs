//! The requests to a sandbox, and its answers. `docs/reference/details/sandbox.md` describes them for other languages.

use std::{
    net::{Ipv4Addr, SocketAddr},
    path::PathBuf,
};

use serde::{Deserialize, Serialize};

use netsplit_protocol::{
    agent::{RefusalReason, Request},
    cut::CutId,
};

#[derive(Debug, Serialize, Deserialize)]
#[serde(tag = "request", rename_all = "kebab-case", deny_unknown_fields)]
pub enum SandboxRequest {
    /// Answer: [`Described`].
    Describe,
    /// Create a node unless it exists, and give it these ports of 127.0.0.1. Answer: [`Declared`].
    Node {
        name: String,
        #[serde(default)]
        ports: Vec<u16>,
    },
    /// Answer: [`Declared`], for a node that exists.
    Command { name: String },
    /// Send a signal to all processes of a node. With SIGKILL, which is the default, wait until they have ended.
    Kill { name: String, signal: Option<i32> },
    /// Kill a node's processes, and free its name and its ports.
    Remove { name: String },
    /// Replace the last partition. `topology` has the words after `--topology`. Answer: [`Applied`].
    Partition {
        topology: Vec<String>,
        #[serde(default)]
        options: Vec<String>,
    },
    /// Add a cut, by options of `netsplit apply` or by the text of a policy. Answer: [`Applied`].
    Apply {
        #[serde(default)]
        options: Vec<String>,
        policy: Option<String>,
    },
    /// Count the hits of one cut, or of all. Answer: [`HitsRead`].
    Hits { cut: Option<CutId> },
    /// End one cut, or all. Answer: [`HitsRead`].
    Heal { cut: Option<CutId> },
    /// A verb says that its cut is meant for all nodes. This request and the next can change with each release.
    CoversAllNodes { cut: CutId },
    /// What a verb asks of an agent.
    Agent { ask: Box<Request> },
}

/// The answer to a request that has failed.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct FailedRequest {
    /// What has failed, why, and the fix.
    pub(crate) error: String,
    /// Whether the request or the machine is at fault.
    pub(crate) reason: RefusalReason,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct Described {
    /// The file of the program `netsplit`.
    pub program: PathBuf,
    pub nodes: Vec<DescribedNode>,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct DescribedNode {
    pub name: String,
    pub address: Ipv4Addr,
    pub ports: Vec<u16>,
    /// Its servers that the other nodes do not reach at 127.0.0.1.
    pub unreachable: Vec<UnreachableServer>,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct UnreachableServer {
    /// `tcp` or `udp`.
    pub protocol: String,
    pub address: SocketAddr,
    pub why: WhyUnreachable,
    /// The same in words, with the fix.
    pub message: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum WhyUnreachable {
    /// The node has not declared the port.
    Undeclared,
    /// Another node has declared the port.
    OfOtherNode,
    /// It listens on a loopback address other than 127.0.0.1.
    OtherLoopback,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct Declared {
    pub address: Ipv4Addr,
    /// Whether this request has created the node.
    pub created: bool,
    /// The words before a command that run it in the node.
    pub command: Vec<String>,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct Applied {
    pub cut: CutId,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct HitsRead {
    /// The number of packets.
    pub hits: u64,
}
