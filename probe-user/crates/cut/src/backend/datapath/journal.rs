//! The records of a namespace's cuts, stored in the kernel beside the rules.

use jiff::Timestamp;
use probe_ebpf::abi::MAX_COUNTERS;
use serde::{Deserialize, Serialize};

use crate::backend::{Attachment, CounterSum};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::cut::{Backend, CutId, CutStatus, HookStatus, RuleStatus};
use netsplit_spec::{
    cluster::Target,
    policy::PlannedRule,
    proof::{EdgeProbe, PlannedEdge, edges_enforced},
};

/// The programs and qdiscs that are attached in a namespace. This list is written right after each change. So if
/// netsplit is killed, the next command finds even the objects that have no pin.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Installation {
    /// The target's name when its datapath was created.
    pub target: Option<Target>,
    pub attached: Vec<Attached>,
    pub clsact: Vec<Clsact>,
}

/// A program that is attached to an interface.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attached {
    pub interface: String,
    pub ifindex: u32,
    pub hook: Attachment,
    pub mode: AttachMode,
}

/// How a program is attached to an interface.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AttachMode {
    /// XDP in the driver.
    Native,
    /// XDP in the stack.
    Generic,
    Tcx,
    /// A filter of a clsact qdisc.
    Clsact,
}

/// An interface whose clsact qdisc netsplit uses.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Clsact {
    pub interface: String,
    pub ifindex: u32,
    /// Whether netsplit created the qdisc.
    pub made_qdisc: bool,
}

/// The cuts of a namespace. Changes at the same instant as the rules.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CutList {
    /// In the order in which they were applied. Their rules are checked in the same order.
    pub cuts: Vec<CutRecord>,
}

/// The part of a cut in one namespace.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CutRecord {
    /// The cut's id, the same in all its namespaces.
    pub id: CutId,
    /// The node's name, or the target if there is no inventory.
    pub node: String,
    pub description: String,
    pub applied: Timestamp,
    /// When it came into force, on the boot clock. Missing if an older version wrote the journal.
    #[serde(default)]
    pub since: BootInstant,
    pub deadline: BootInstant,
    /// The number of nodes that the cut had on this machine at its start. Missing if an older version wrote the journal.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub nodes: Option<usize>,
    /// Its rules, in the policy's order.
    pub rules: Vec<RuleRecord>,
    /// The edges that it cuts on this node.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub edges: Vec<PlannedEdge>,
    /// The results of probes on those edges.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub probes: Vec<EdgeProbe>,
}

impl CutRecord {
    /// Returns the counters of the rules whose packets a process holds.
    pub(super) fn delaying_counters(&self) -> Vec<u32> {
        self.rules.iter().filter(|record| record.rule.delay.is_some()).map(|record| record.counter).collect()
    }

    /// Stores the results of probes on its own edges, and returns whether there were any. A probe with the same result as the last one on
    /// its edge only adds its packets to that one.
    pub fn note(&mut self, probes: &[EdgeProbe]) -> bool {
        let is_hit = |probe: &EdgeProbe| probe.hits >= probe.probes;
        let mut has_any = false;
        for probe in probes.iter().filter(|probe| probe.node == self.node) {
            has_any = true;
            let is_of_edge = |known: &&mut EdgeProbe| {
                (known.rule, &known.peer, known.to) == (probe.rule, &probe.peer, probe.to)
            };
            match self.probes.iter_mut().rfind(is_of_edge) {
                Some(last) if last.met == probe.met && is_hit(last) == is_hit(probe) => {
                    last.own_hits += probe.own_hits;
                }
                _ => self.probes.push(probe.clone()),
            }
        }
        has_any
    }

    /// Returns the cut as `netsplit status` shows it. `backend` says what enforces a rule, and `sums` has the counters of the rules in
    /// their order.
    pub(crate) fn status(
        &self,
        target: Target,
        hooks: Vec<HookStatus>,
        backend: impl Fn(&RuleRecord) -> Backend,
        sums: impl IntoIterator<Item = CounterSum>,
        now: BootInstant,
    ) -> CutStatus {
        let rule = |(record, CounterSum { packets, bytes, first, last, .. }): (&RuleRecord, _)| RuleStatus {
            rule: record.rule.clone(),
            backend: backend(record),
            counter: record.counter,
            packets,
            bytes,
            first,
            last,
            hidden_by: Vec::new(),
        };
        let rules: Vec<_> = self.rules.iter().zip(sums).map(rule).collect();
        let hits: Vec<_> = rules.iter().map(|rule| rule.hits_on(&self.node)).collect();
        let by_nft = rules.iter().any(|rule| rule.backend == Backend::Nft);
        let status = CutStatus {
            id: self.id.clone(),
            node: self.node.clone(),
            target,
            description: self.description.clone(),
            deadline: self.deadline,
            expired: self.deadline <= now,
            hooks,
            edges: edges_enforced(&self.edges, &self.probes, &hits, by_nft),
            rules,
        };
        status.without_stale_proof()
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RuleRecord {
    pub rule: PlannedRule,
    /// Whether XDP enforces it on incoming packets. Otherwise TC does.
    pub xdp: bool,
    pub counter: u32,
    /// The indexes of the interfaces that it names; empty if it names none.
    pub bound_to: Vec<u32>,
}

impl RuleRecord {
    /// Returns whether TC needs its thorough programs for the rule.
    pub(super) fn is_thorough(&self) -> bool {
        let narrowing = &self.rule.narrowing;
        !self.rule.action.stops() || narrowing.spares_forwarded() || narrowing.pulls_cable()
    }
}

impl CutList {
    /// Removes the cuts whose deadline has passed: the kernel no longer enforces them.
    pub(crate) fn forget_expired(&mut self, now: BootInstant) {
        self.cuts.retain(|cut| cut.deadline > now);
    }

    /// Returns the counters that no rule uses, the lowest first.
    pub(crate) fn free_counters(&self) -> impl Iterator<Item = u32> + use<> {
        let used: Vec<u32> =
            self.cuts.iter().flat_map(|cut| cut.rules.iter().map(|rule| rule.counter)).collect();
        (0..MAX_COUNTERS).filter(move |counter| !used.contains(counter))
    }
}
