//! An edge of a plan: its two ends, the probe for it, and the verdict on it.

use std::{
    fmt,
    net::{IpAddr, SocketAddr},
};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{ProbeMet, RuleId};
use crate::{cluster::Target, policy::Action, proof::CutDoubt};

/// An edge before netsplit probes it. An edge is a node and a peer between which a rule cuts the traffic.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct PlannedEdge {
    /// The node that the rule is enforced on.
    pub node: String,
    /// The rule's place in the policy, from 0.
    pub rule: usize,
    /// Which part of the rule has the edge, from 0, if exceptions or a topology give it several on the node. Missing if it has one part, and
    /// in records of older versions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub part: Option<usize>,
    /// What the rule does with a packet.
    pub action: Action,
    /// The interfaces that the rule names. Empty if it applies to all interfaces.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub interfaces: Vec<String>,
    /// The peer that the rule cuts off: a node's name, `lo` for the node itself, a prefix, a number of prefixes, or `everyone`.
    pub peer: String,
    /// Whether a cable is pulled. A probe may then find no neighbour, and never reach a rule.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lacks_neighbours: bool,
    /// Whether a probe can vanish for another reason than the cut: one end is no node, or the port is none that the cluster needs.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub may_be_filtered: bool,
    /// A way around the cut that was known when it began. Nothing confirms the edge then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub way_around: Option<CutDoubt>,
    /// The probe for this edge (`Ok`), or the reason why netsplit cannot probe it (`Err`).
    #[serde(rename = "aim")]
    pub probe: Result<PlannedProbe, String>,
    /// The address from which the probe is expected to come. Missing without a probe, and in records of older versions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub probe_source: Option<IpAddr>,
}

/// A probe: where it starts, where it goes, and which result netsplit expects.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct PlannedProbe {
    /// The network namespace or host where the probe starts.
    pub from: Target,
    /// The address and port that the probe goes to.
    pub to: SocketAddr,
    /// The network namespace or host that the probe goes to. Missing in records of older versions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub server: Option<Target>,
    /// The source port of the probe. Missing if the rule does not need a certain source port.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from_port: Option<u16>,
    /// What the probe sends.
    #[serde(rename = "manner")]
    pub kind: ProbeKind,
    /// The result of the probe if the cut works.
    pub expect: ProbeMet,
    /// The rule that must hit the probe. If both ends have such a rule, it is the first one on the probe's way.
    pub by: RuleId,
    /// The largest number of tries until the expected result. More than 1 if the rule hits packets only by chance or at times.
    pub tries: u32,
    /// The largest number of hits of that rule that one try can cause. Some of them can come after its end.
    pub own_hits: u64,
}

impl PlannedProbe {
    /// Returns whether one try must also get an answer. Otherwise a path that loses every packet would confirm a loss of some. A probe
    /// with few tries cannot ask for that.
    pub fn needs_an_answer(&self) -> bool {
        self.expect == ProbeMet::Silence && self.tries >= super::plan::MANY_TRIES
    }
}

/// What a probe sends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ProbeKind {
    /// netsplit begins a TCP connection, and ends it as soon as the result is known.
    Connect,
    /// netsplit opens a TCP connection, which the rule lets pass, and closes it, which the rule cuts. It sends no data.
    Farewell,
    /// netsplit sends an empty UDP datagram.
    Datagram,
}

/// An edge with its verdict. An edge is a node and a peer between which a rule cuts the traffic.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct Edge {
    /// The node that the rule is enforced on.
    pub node: String,
    /// The rule's place in the policy, from 0.
    pub rule: usize,
    /// The peer that the rule cuts off: a node's name, `lo` for the node itself, a prefix, a number of prefixes, or `everyone`.
    pub peer: String,
    /// The address and port that a probe goes to. `null` if netsplit cannot probe the edge.
    pub to: Option<SocketAddr>,
    /// Whether the pair of hosts is cut as the policy says.
    pub verdict: EdgeVerdict,
    /// The reason for the verdict, and the fix if there is one.
    pub why: String,
}

/// The verdict on an edge: whether it is cut as the policy says.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum EdgeVerdict {
    /// The pair of hosts is cut as the policy says.
    Confirmed,
    /// Nothing shows whether the pair of hosts is cut.
    NoTraffic,
    /// The pair of hosts is not cut as the policy says.
    Leaked,
}

impl EdgeVerdict {
    /// All verdicts, the best first.
    pub const ALL: [Self; 3] = [Self::Confirmed, Self::NoTraffic, Self::Leaked];
}

impl fmt::Display for EdgeVerdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Confirmed => "CONFIRMED",
            Self::NoTraffic => "NO-TRAFFIC",
            Self::Leaked => "LEAKED",
        })
    }
}

/// An edge in a few words, such as `pg2 ↔ pg1 (10.88.0.11:5432)`.
impl fmt::Display for Edge {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ↔ {}", self.peer, self.node)?;
        match self.to {
            Some(to) => write!(f, " ({to})"),
            None => Ok(()),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RuleHits {
    pub rule: RuleId,
    /// Packets hit, including those of probes.
    pub packets: u64,
}

impl PlannedEdge {
    /// Returns an edge of a rule that has one part, and applies to all interfaces.
    pub fn new(rule: RuleId, action: Action, peer: String, probe: Result<PlannedProbe, String>) -> Self {
        Self {
            node: rule.node,
            rule: rule.rule,
            part: None,
            action,
            interfaces: Vec::new(),
            peer,
            lacks_neighbours: false,
            may_be_filtered: false,
            way_around: None,
            probe,
            probe_source: None,
        }
    }

    pub fn rule_id(&self) -> RuleId {
        RuleId { node: self.node.clone(), rule: self.rule }
    }
}
