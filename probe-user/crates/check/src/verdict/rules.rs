//! Reads the rules that a run has enforced, with their counters.

use std::collections::BTreeMap;

use super::RuleResult;
use netsplit_history::{Zero, hits};
use netsplit_protocol::events::{Applied, Event, HitSummary};
use netsplit_spec::{
    policy::{Protocol, part_of, rule_in_words},
    proof::RuleId,
};

/// A line of the report: a rule, or one part of a rule, on one node.
pub(super) struct RuleLine {
    pub(super) result: RuleResult,
    pub(super) origin: RulePart,
    /// The number of hits that are not those of netsplit's observers. It is known only for a rule whose peers are not single hosts.
    without_observers: Option<u64>,
}

/// The rule of a line in the report.
pub(super) struct RulePart {
    /// Its index in the policy.
    pub(super) rule: usize,
    /// `None` if the line has the whole rule.
    pub(super) part: Option<usize>,
    /// The protocol of the part.
    pub(super) protocol: Protocol,
}

impl RuleLine {
    pub(super) fn rule_id(&self) -> RuleId {
        RuleId { node: self.result.node.clone(), rule: self.origin.rule }
    }

    /// Returns whether the rule has hit more packets than netsplit's probes can have sent.
    pub(super) fn has_hit(&self) -> bool {
        self.result.packets > self.result.of_probes
    }

    /// Returns whether a rule for a network or for all peers may have hit only netsplit's observers and probes.
    pub(super) fn has_hit_only_observers(&self) -> bool {
        self.without_observers.is_some_and(|packets| packets <= self.result.of_probes)
    }

    fn set_counters(&mut self, hits: &HitSummary, zero: Zero) {
        self.result.packets = hits.packets;
        self.result.bytes = hits.bytes;
        if let Some(of_others) = hits.of_others {
            self.result.of_probes = hits.packets.saturating_sub(of_others);
        }
        self.result.first_hit_s = hits.first.map(|at| zero.seconds(at));
        self.result.last_hit_s = hits.last.map(|at| zero.seconds(at));
        self.result.example.clone_from(&hits.example);
        self.without_observers = hits.without_observers;
    }
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct CounterKey<'r> {
    cut: &'r str,
    node: &'r str,
    rule: usize,
    part: Option<usize>,
}

/// The last counters of each rule on each node.
pub(super) struct Counters<'r>(BTreeMap<CounterKey<'r>, HitSummary>);

impl<'r> Counters<'r> {
    pub(super) fn read(ordered: &[&'r Event]) -> Self {
        let mut counters = BTreeMap::new();
        for event in ordered {
            for later in hits(event) {
                let node = event.node.as_deref().unwrap_or_default();
                let key = CounterKey { cut: &later.cut, node, rule: later.rule, part: later.part };
                update(counters.entry(key).or_insert_with(|| later.clone()), later);
            }
        }
        Self(counters)
    }
}

/// Takes the counters of a later event, unless they are lower.
fn update(known: &mut HitSummary, later: &HitSummary) {
    let example = later.example.clone().or(known.example.take());
    // The last counters of a cut do not tell the observers apart.
    let of_others = later.of_others.max(known.of_others);
    let without_observers = later.without_observers.max(known.without_observers);
    if later.packets >= known.packets {
        *known = later.clone();
    }
    known.example = example;
    known.of_others = of_others;
    known.without_observers = without_observers;
}

/// A cut on one node.
pub(super) struct CutOnNode<'r> {
    pub(super) applied: &'r Applied,
    pub(super) node: &'r str,
    /// The name that the step gave the cut.
    pub(super) name: &'r str,
}

impl<'r> CutOnNode<'r> {
    /// Returns one line for each part of each rule. The lines have their counters, but no edges yet.
    pub(super) fn lines(&self, counters: &Counters<'r>, zero: Zero) -> Vec<RuleLine> {
        let origins: Vec<_> = self.applied.rules.iter().map(|rule| rule.origin).collect();
        let mut lines: Vec<RuleLine> = Vec::new();
        for (index, planned) in self.applied.rules.iter().enumerate() {
            let rule = planned.origin;
            let part =
                if self.is_counted_as_a_whole(rule, counters) { None } else { part_of(&origins, index) };
            let words = rule_in_words(planned);
            if let Some(line) =
                lines.iter_mut().find(|line| line.origin.rule == rule && line.origin.part == part)
            {
                line.result.rule.extend(["; ", &words]);
                continue;
            }
            let mut line = self.line_without_hits(RulePart { rule, part, protocol: planned.protocol }, words);
            if let Some(hits) = counters.0.get(&self.key(rule, part)) {
                line.set_counters(hits, zero);
            }
            lines.push(line);
        }
        lines
    }

    /// Returns whether the record does not tell the parts of a rule apart. They then share one line.
    fn is_counted_as_a_whole(&self, rule: usize, counters: &Counters<'r>) -> bool {
        counters.0.contains_key(&self.key(rule, None))
            || self.applied.edges.iter().any(|edge| edge.rule == rule && edge.part.is_none())
    }

    fn key(&self, rule: usize, part: Option<usize>) -> CounterKey<'r> {
        CounterKey { cut: &self.applied.cut, node: self.node, rule, part }
    }

    fn line_without_hits(&self, origin: RulePart, words: String) -> RuleLine {
        let result = RuleResult {
            cut: self.applied.cut.clone(),
            name: self.name.to_owned(),
            node: self.node.to_owned(),
            rule: words,
            backend: self.applied.backend.clone(),
            hook: self.applied.hooks.join(", "),
            packets: 0,
            of_probes: 0,
            bytes: 0,
            first_hit_s: None,
            last_hit_s: None,
            example: None,
            edges: Vec::new(),
        };
        RuleLine { result, origin, without_observers: None }
    }
}
