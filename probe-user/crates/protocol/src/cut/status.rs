//! What is in force, as an agent reads it from the kernel.

use std::{collections::BTreeSet, fmt};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Backend, CutId, HookKind, Lapse};
use crate::events::Unenforced;
use netsplit_base::clock::BootInstant;
use netsplit_spec::{
    cluster::Target,
    policy::{Direction, NodePlan, PlannedRule},
    proof::{Edge, EdgeVerdict, RuleHits, RuleId},
};

/// One cut on one node.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct CutStatus {
    /// The cut's id, the same on every node that it touches.
    pub id: CutId,
    /// The node's name, or its target if there is no inventory.
    pub node: String,
    /// The network namespace or host where the kernel enforces the cut.
    pub target: Target,
    /// The policy's description.
    pub description: String,
    /// When the lease ends and the kernel stops enforcing the cut, in nanoseconds since boot.
    pub deadline: BootInstant,
    /// Whether the lease has ended, so that the cut is no longer in force.
    pub expired: bool,
    /// The interfaces and hooks where the kernel enforces the cut.
    pub hooks: Vec<HookStatus>,
    /// The rules of the cut, with their counters.
    pub rules: Vec<RuleStatus>,
    /// The edges of the cut. The verdict on each comes from probes and counters.
    #[serde(default)]
    pub edges: Vec<Edge>,
}

/// A hook on an interface where the kernel enforces cuts.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct HookStatus {
    /// The interface's name.
    pub interface: String,
    /// The kind of hook.
    pub hook: HookKind,
    /// How the program is attached: `native`, `generic`, `tcx` or `clsact`. With nft, the family of the table: `inet` or `netdev`.
    /// If the cut does not hold there, it can also be the reason: `open`, `behind`, `changed`, `renamed`, `unheld`, `replaced`,
    /// `restarted`, `full`, `outdated`, `interrupted` or `unread`.
    pub mode: String,
    /// Whether the cut is not in force on this interface, or may not have been all the time. Unless `mode` has another reason, the
    /// program was detached, or the interface was created again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub detached: bool,
}

impl CutStatus {
    /// Returns the node with its rules.
    pub fn planned(&self) -> NodePlan {
        let rules = self.rules.iter().map(|status| status.rule.clone()).collect();
        NodePlan { node: self.node.clone(), target: self.target.clone(), rules }
    }

    /// Names the place of the cut as another process does. `local` meant the namespace of the process that applied the cut.
    #[must_use]
    pub fn seen_from(mut self, place: impl FnOnce() -> Target) -> Self {
        if self.target == Target::Local {
            self.target = place();
            if self.node == Target::Local.to_string() {
                self.node = self.target.to_string();
            }
        }
        self
    }

    /// Returns an example for tests: one rule on pg1, at second 100 of the boot clock, with a lease until second 160.
    pub fn sample() -> Self {
        let hook = |interface: &str, hook, mode: &str| HookStatus {
            interface: interface.to_owned(),
            hook,
            mode: mode.to_owned(),
            detached: false,
        };
        let at = |seconds: u64| BootInstant { ns: seconds * 1_000_000_000 };
        Self {
            id: "c3f9a1".parse().expect("an id"),
            node: "pg1".to_owned(),
            target: Target::Netns("netsplit-pg1".to_owned()),
            description: String::new(),
            deadline: at(160),
            expired: false,
            hooks: vec![
                hook("eth0", HookKind::Xdp, "native"),
                hook("lo", HookKind::Xdp, "generic"),
                hook("eth0", HookKind::TcEgress, "tcx"),
            ],
            rules: vec![RuleStatus {
                rule: PlannedRule::sample(),
                backend: Backend::Xdp,
                counter: 0,
                packets: 12,
                bytes: 888,
                first: Some(at(90)),
                last: None,
                hidden_by: Vec::new(),
            }],
            edges: Vec::new(),
        }
    }

    /// Corrects the verdicts of edges whose rules are no longer in force.
    #[must_use]
    pub fn without_stale_proof(mut self) -> Self {
        let mut edges = std::mem::take(&mut self.edges);
        let lapses = self.lapses();
        for edge in &mut edges {
            // The verdicts of an expired cut are about the time when it was in force.
            if !self.expired
                && let Some((verdict, why)) = self.not_in_force(edge)
            {
                (edge.verdict, edge.why) = (verdict, why);
            }
            if let Some(place) = lapses.first() {
                place.withdraw_proof(edge);
            }
        }
        Self { edges, ..self }
    }

    /// Returns the interfaces on which a rule of the cut should be in force now, and is not, or was not all the time.
    pub fn unenforced(&self) -> Vec<Unenforced> {
        if self.expired { Vec::new() } else { self.lapses() }
    }

    /// Returns the lapses at the hooks that a rule needs, the worst first.
    fn lapses(&self) -> Vec<Unenforced> {
        let needed = self.hooks.iter().filter(|hook| self.rules.iter().any(|rule| hook.enforces(rule)));
        let lapses = needed.filter_map(|hook| Some((hook.lapse()?, hook.interface.as_str())));
        let places: BTreeSet<_> = lapses
            .map(|(lapse, interface)| (lapse, if lapse.is_of_node() { "" } else { interface }))
            .collect();
        places.into_iter().map(|(lapse, interface)| Unenforced::new(&self.id, interface, lapse)).collect()
    }

    /// Returns the verdict on an edge whose rule is not in force, with the reason; `None` if the rule is in force.
    fn not_in_force(&self, edge: &Edge) -> Option<(EdgeVerdict, String)> {
        let enforces =
            |hook: &HookStatus| self.rules.iter().any(|it| it.rule.origin == edge.rule && hook.enforces(it));
        // Only the edge between a node and itself is on `lo`.
        let is_on_way =
            |hook: &&HookStatus| (hook.interface == "lo") == (edge.peer == "lo") && enforces(hook);
        let hooks: Vec<_> = self.hooks.iter().filter(is_on_way).collect();
        if hooks.is_empty() {
            return Some((
                EdgeVerdict::NoTraffic,
                "the interfaces on which the rule was enforced are gone".to_owned(),
            ));
        }
        let mut lapses = hooks.iter().filter_map(|hook| Some((hook.lapse()?, &hook.interface)));
        let (lapse, interface) = lapses.find(|(lapse, _)| lapse.breaks_cut())?;
        let why = format!("it is not in force: {}; {}", lapse.in_words(interface), lapse.fix());
        Some((EdgeVerdict::Leaked, why))
    }
}

impl HookStatus {
    /// Returns a hook that a cut needs on an interface that came up after it began.
    pub fn open(interface: &str, hook: HookKind) -> Self {
        Self { interface: interface.to_owned(), hook, mode: Lapse::Open.word().to_owned(), detached: true }
    }

    /// Returns whether the interface came up after the cut began, and is not cut.
    pub fn is_open(&self) -> bool {
        self.mode == Lapse::Open.word()
    }

    /// Returns why the cut does not hold here, if that is so.
    pub fn lapse(&self) -> Option<Lapse> {
        self.detached.then(|| Lapse::of_mode(&self.mode))
    }

    /// Marks the hook, unless it has a worse lapse.
    pub fn add_lapse(&mut self, lapse: Lapse) {
        if self.lapse().is_some_and(|known| known <= lapse) {
            return;
        }
        if lapse != Lapse::Detached || self.detached {
            lapse.word().clone_into(&mut self.mode);
        }
        self.detached = true;
    }

    /// Returns whether this hook helps to enforce the rule. XDP sees only arriving packets, so TC handles the leaving ones.
    pub fn enforces(&self, rule: &RuleStatus) -> bool {
        let named = &rule.rule.interfaces;
        let holds = if named.is_empty() {
            self.interface != "lo" || rule.rule.loopback
        } else {
            named.contains(&self.interface)
        };
        let leads_out = matches!(self.lapse(), Some(Lapse::Open))
            && rule.rule.surroundings.guests.contains(&self.interface);
        if !(leads_out || holds && rule.rule.is_on(Some(&self.interface))) {
            return false;
        }
        let leaves = self.hook.sees_departures();
        let own = self.hook.backend() == rule.backend;
        match rule.rule.seen_directions() {
            Direction::In => !leaves && own,
            Direction::Out => leaves,
            Direction::Both => leaves || own,
        }
    }
}

impl fmt::Display for HookStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mode = self.lapse().map_or_else(|| self.mode.clone(), |lapse| lapse.word().to_uppercase());
        write!(f, "{} {} {mode}", self.interface, self.hook)
    }
}

/// A rule and its counters. Each counter is the sum over all processors.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct RuleStatus {
    /// The rule.
    pub rule: PlannedRule,
    /// The part of the kernel that enforces the rule.
    pub backend: Backend,
    /// The number of the rule's counter in the network namespace.
    pub counter: u32,
    /// The number of packets that the rule hit.
    pub packets: u64,
    /// The number of bytes in these packets, counted from the link layer on. With nft, counted from the IP header on.
    pub bytes: u64,
    /// When the rule hit the first packet, in nanoseconds since boot. `null` if it hit none, and always `null` with nft.
    pub first: Option<BootInstant>,
    /// When the rule hit the last packet, in nanoseconds since boot. `null` if it hit none, and always `null` with nft.
    pub last: Option<BootInstant>,
    /// The ids of the cuts that together decide all packets of the rule first. The rule hits nothing until one of them ends. Missing if
    /// the rule is not hidden.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub hidden_by: Vec<CutId>,
}

impl RuleStatus {
    /// Returns the hits of the rule on this node, as the proof of a cut counts them.
    pub fn hits_on(&self, node: &str) -> RuleHits {
        RuleHits { rule: RuleId { node: node.to_owned(), rule: self.rule.origin }, packets: self.packets }
    }
}
