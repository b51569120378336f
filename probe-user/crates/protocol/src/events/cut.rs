//! What a cut did: where it came into force, what it hit, what its probes met, and how it ended.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Event, Payload, Source, Trouble, kind::as_recorded};
use crate::cut::{CutId, CutStatus, Lapse, RuleStatus};
use netsplit_base::{clock::BootInstant, consequence::Consequence};
use netsplit_spec::{
    document::counted,
    policy::{Action, PlannedRule, WrittenCut, part_of, rule_in_words},
    proof::{CutDoubt, Edge, EdgeProbe, EdgeVerdict, PlannedEdge},
};

/// A cut that came into force on a node.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct Applied {
    /// The cut's id.
    pub cut: String,
    /// When the lease ends and the kernel stops enforcing the cut, in nanoseconds since boot.
    pub deadline: BootInstant,
    /// The part of the kernel that enforces the cut: `xdp`, `tc`, `nft`, or several, such as `tc+xdp`.
    pub backend: String,
    /// The interfaces and hooks where the kernel enforces the cut, such as `eth0 xdp native`.
    pub hooks: Vec<String>,
    /// The rules that the kernel enforces on this node.
    pub rules: Vec<PlannedRule>,
    /// The edges of the cut on this node: which rule cuts the node off from which peer.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub edges: Vec<PlannedEdge>,
    /// The number of sockets that netsplit closed when the cut came into force. Missing if no rule closes sockets.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub closed_sockets: Option<u64>,
    /// The measured time within which the cut came into force on all its nodes, in microseconds. Missing if it has only one node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub within_us: Option<u64>,
    /// The largest possible error of a host's clock in `within_us`, in microseconds. Missing if the cut is on one machine.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clock_error_us: Option<u64>,
}

impl Payload for Applied {
    fn in_words(&self) -> String {
        let rules: Vec<String> = self.rules.iter().map(rule_in_words).collect();
        format!("cut {} by {}: {}", self.cut, self.backend, rules.join("; "))
    }
}

/// A cut that is no longer in force on a node.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct Reverted {
    /// The cut's id.
    pub cut: String,
    /// Why the cut ended: `revert` (netsplit reverted it), `lease` (its time limit ended), `reset` (the host was reset), `pod-gone` (the
    /// pod was deleted or replaced), `agent-gone` (its agent ended or lost its controller, and reverted it) or `removed` (another command
    /// has ended it).
    pub why: String,
    /// The last counters of the cut's rules.
    pub rules: Vec<HitSummary>,
}

impl Reverted {
    /// The reason if netsplit reverted the cut.
    pub const REVERT: &'static str = "revert";

    /// The reason if the lease ended.
    pub const LEASE: &'static str = "lease";

    /// The reason if the host was reset.
    pub const RESET: &'static str = "reset";

    /// The reason if the pod was deleted or replaced.
    pub const POD_GONE: &'static str = "pod-gone";

    /// The reason if the agent ended before the run did. The event has the last moment at which the cut was known to be in force.
    pub const AGENT_GONE: &'static str = "agent-gone";

    /// The reason if another command has ended the cut. The event has the last moment at which the cut was known to be in force.
    pub const REMOVED: &'static str = "removed";

    /// Describes the end of a cut that netsplit has reverted, from its last status on a node.
    pub fn of(last: &CutStatus) -> Self {
        Self { cut: last.id.to_string(), why: Self::REVERT.to_owned(), rules: HitSummary::all_of(last) }
    }
}

impl Payload for Reverted {
    fn in_words(&self) -> String {
        format!("cut {} is gone: {}", self.cut, self.why)
    }
}

/// An interface on which a cut should be in force, and is not. It is unknown whether packets have passed there.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct Unenforced {
    /// The cut's id.
    pub cut: String,
    /// The interface's name. Empty if the reason concerns all interfaces.
    pub interface: String,
    /// `true` if packets may have had a way around the cut, such as an interface that came up after it began. `false` if a part of the
    /// cut is broken, such as a detached program.
    pub open: bool,
    /// The exact reason. Missing in records of older versions, and beside `unread`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    lapse: Option<Lapse>,
    /// Why netsplit could not read the node's interfaces. Any of them may be open then, and `interface` is empty.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unread: Option<String>,
}

impl Unenforced {
    /// Returns a lapse for each of these nodes, whose rules miss a new address of a peer.
    pub fn outdated_on(cut: &CutId, nodes: BTreeSet<String>) -> BTreeMap<String, Self> {
        nodes.into_iter().map(|node| (node, Self::new(cut, "", Lapse::Outdated))).collect()
    }

    /// Says that it is unknown where a cut was in force.
    pub fn unread(cut: String, why: String) -> Self {
        Self { cut, interface: String::new(), open: true, lapse: None, unread: Some(why) }
    }

    pub(crate) fn new(cut: &CutId, interface: &str, lapse: Lapse) -> Self {
        let (cut, interface) = (cut.to_string(), interface.to_owned());
        Self { cut, interface, open: !lapse.breaks_cut(), lapse: Some(lapse), unread: None }
    }

    fn reason(&self) -> Lapse {
        self.lapse.unwrap_or(if self.open { Lapse::Open } else { Lapse::Detached })
    }

    /// Takes back the confirmation of an edge of the cut. A leak stays one.
    pub fn withdraw_proof(&self, edge: &mut Edge) {
        if edge.verdict != EdgeVerdict::Leaked {
            (edge.verdict, edge.why) = (EdgeVerdict::NoTraffic, self.in_words());
        }
    }

    /// Returns what the operator can do.
    pub fn fix(&self) -> &'static str {
        if self.unread.is_some() {
            "run it again when `netsplit status` works there"
        } else {
            self.reason().fix()
        }
    }
}

impl Payload for Unenforced {
    fn in_words(&self) -> String {
        match &self.unread {
            Some(why) => format!("netsplit could not look for open interfaces ({why})"),
            None => self.reason().in_words(&self.interface),
        }
    }
}

/// A cut that may differ from what its policy means, so that a run cannot pass.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct DoubtedCut {
    /// The cut's id.
    pub cut: String,
    /// The way in which it may differ.
    pub doubt: CutDoubt,
}

impl DoubtedCut {
    /// Returns what the doubt means for the verdict.
    pub const fn consequence(&self) -> Consequence {
        self.doubt.kind.consequence()
    }
}

impl Payload for DoubtedCut {
    fn in_words(&self) -> String {
        format!("cut {}: {}", self.cut, self.doubt)
    }
}

/// The counters of a rule up to this moment.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct HitSummary {
    /// The cut's id.
    pub cut: String,
    /// The rule's place in the policy, from 0.
    pub rule: usize,
    /// Which part of the rule these counters belong to, from 0, if exceptions or a topology give it several on the node. Missing if it has
    /// one part, and in records of older versions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub part: Option<usize>,
    /// What the rule does with a packet.
    pub action: Action,
    /// The number of packets that the rule has hit so far.
    pub packets: u64,
    /// The number of these packets that did not come from netsplit's observers, or go to them. Missing if they cannot be told apart, and if
    /// the rule's peers are not single hosts: an observer then stands for any client.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub of_others: Option<u64>,
    /// The same number as `of_others`, if the rule's peers are not single hosts and an observer was hit. It decides no verdict.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub without_observers: Option<u64>,
    /// The number of bytes in these packets.
    pub bytes: u64,
    /// When the rule hit the first packet, in nanoseconds since boot. `null` if it is unknown.
    pub first: Option<BootInstant>,
    /// When the rule hit the last packet, in nanoseconds since boot. `null` if it is unknown.
    pub last: Option<BootInstant>,
    /// One of the packets that the rule hit, such as `tcp 10.88.0.12:40000 > 10.88.0.11:5432 syn`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub example: Option<String>,
}

impl HitSummary {
    /// Returns the counters of a rule that has hit nothing.
    pub fn new(cut: String, rule: usize, action: Action) -> Self {
        Self {
            cut,
            rule,
            part: None,
            action,
            packets: 0,
            of_others: None,
            without_observers: None,
            bytes: 0,
            first: None,
            last: None,
            example: None,
        }
    }

    /// Returns the counters of each rule in a cut's status.
    pub fn all_of(status: &CutStatus) -> Vec<Self> {
        let origins: Vec<_> = status.rules.iter().map(|one| one.rule.origin).collect();
        let summary = |(place, one): (usize, &RuleStatus)| Self {
            part: part_of(&origins, place),
            packets: one.packets,
            bytes: one.bytes,
            first: one.first,
            last: one.last,
            ..Self::new(status.id.to_string(), one.rule.origin, one.rule.action)
        };
        status.rules.iter().enumerate().map(summary).collect()
    }
}

impl Payload for HitSummary {
    fn in_words(&self) -> String {
        format!("{}, {} bytes", counted(self.packets, "packet"), self.bytes)
    }
}

impl Payload for EdgeProbe {
    fn in_words(&self) -> String {
        format!("from {} to {}: {}, {} hits", self.peer, self.to, as_recorded(&self.met), self.hits)
    }
}

/// Says in words within which time a cut came into force on all its nodes, and how exactly the hosts' clocks are known. Both are in
/// microseconds.
pub fn within_in_words(within: u64, clock_error: Option<u64>) -> String {
    let ms = |us| Duration::from_micros(us).as_secs_f64() * 1000.0;
    let clocks = clock_error.map(|error| format!(", clocks known to ± {:.3} ms", ms(error)));
    format!("in force on all nodes within {:.2} ms{}", ms(within), clocks.unwrap_or_default())
}

/// Says in words how many sockets a cut closed.
pub fn closed_in_words(sockets: u64) -> String {
    match sockets {
        0 => "no open socket to close".to_owned(),
        1 => "1 socket closed".to_owned(),
        many => format!("{many} sockets closed"),
    }
}

impl Payload for WrittenCut {
    fn in_words(&self) -> String {
        let entries: usize = self.rules.iter().map(|rule| rule.entries.len()).sum();
        format!("cut {} names {entries} ports and peers", self.cut)
    }
}

impl Event {
    /// Returns the event that records a doubt about a cut. A note is a trouble.
    pub fn of_doubt(cut: &CutId, doubt: CutDoubt) -> Self {
        if doubt.kind.consequence() == Consequence::Note {
            Self::now(None, Source::Cut, None, Trouble(doubt.what))
        } else {
            Self::now(None, Source::Cut, None, DoubtedCut { cut: cut.to_string(), doubt })
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_words_say_how_exactly_the_clocks_are_known() {
        assert_eq!(within_in_words(30, None), "in force on all nodes within 0.03 ms");
        assert_eq!(
            within_in_words(30, Some(250)),
            "in force on all nodes within 0.03 ms, clocks known to ± 0.250 ms"
        );
    }
}
