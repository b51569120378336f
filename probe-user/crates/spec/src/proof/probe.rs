//! The results of netsplit's own probes of a cut.

use std::net::SocketAddr;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use netsplit_base::clock::BootInstant;

/// A rule of a cut, and the node that it is enforced on.
#[derive(Clone, Debug, PartialEq, Eq, Hash, JsonSchema, Serialize, Deserialize)]
pub struct RuleId {
    /// The node that the rule is enforced on.
    pub node: String,
    /// The rule's place in the policy, from 0.
    pub rule: usize,
}

/// The result of a probe that netsplit sent to test an edge of a cut.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct EdgeProbe {
    /// The cut's id.
    pub cut: String,
    /// The node that the rule is enforced on.
    pub node: String,
    /// The rule's place in the policy, from 0.
    pub rule: usize,
    /// The other end of the edge: a node's name, or `lo` for the node itself.
    pub peer: String,
    /// The address and port that the probe went to.
    pub to: SocketAddr,
    /// When the probe began, in nanoseconds since boot.
    pub began: BootInstant,
    /// The result of the probe.
    pub met: ProbeMet,
    /// The number of packets that the first rule on the probe's way hit while this probe and the probes at the same time ran.
    pub hits: u64,
    /// The number of probes at the same time that this first rule could hit.
    pub probes: u64,
    /// The largest number of hits that this probe can cause. Some of them can come after its end.
    pub own_hits: u64,
}

impl EdgeProbe {
    /// Returns the rule whose edge was probed.
    pub fn rule_id(&self) -> RuleId {
        RuleId { node: self.node.clone(), rule: self.rule }
    }
}

/// The result of a probe.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ProbeMet {
    /// The probe got through: the peer accepted a connection, acknowledged its end, or answered a datagram.
    Passes,
    /// No answer came before the timeout.
    Silence,
    /// An answer came, but only after a delay.
    Late {
        /// The shortest possible delay of the answer, in nanoseconds.
        least_ns: u64,
    },
    /// The answer was a TCP RST.
    Reset,
    /// The answer was the ICMP or `ICMPv6` error "port unreachable", or another "destination unreachable" from the probed address.
    Rejected,
    /// No server listens on the port. So there was no connection that the rule could cut.
    NobodyListens,
    /// The network could not deliver the probe. There was another ICMP error, the sending host had no route, or the receiving
    /// host had no link that was up.
    NoWay,
    /// netsplit could not make the probe, or could not read the rule's counters. The value is the reason.
    Failed(String),
}

impl ProbeMet {
    /// Returns whether the rule could hit a packet of the probe: one was sent and could arrive. Otherwise the probe proves
    /// nothing.
    pub fn could_be_hit(&self) -> bool {
        !matches!(self, Self::NobodyListens | Self::NoWay | Self::Failed(_))
    }
}
