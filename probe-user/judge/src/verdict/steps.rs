//! Reads the steps of a run, and the counters of its cuts.

use std::collections::BTreeMap;

use super::{RuleResult, StepRecord, proof};
use crate::{
    record::{Zero, hits, own_probes},
    scenario::{Scenario, StepKind},
};
use netsplit_model::{
    events::{Event, HitSummary, Observation, StepMark},
    policy::rule_in_words,
};

/// What the events say about the steps and the cuts.
pub(super) struct StepsAndCuts {
    pub(super) steps: Vec<StepRecord>,
    pub(super) cuts: Vec<RuleResult>,
    pub(super) end: EndMark,
}

/// The state of the mark after the last step.
pub(super) enum EndMark {
    Missing,
    Whole,
    Failed(String),
}

pub(super) fn steps_and_cuts(scenario: &Scenario, ordered: &[&Event], zero: Option<Zero>) -> StepsAndCuts {
    let mut record = StepsAndCuts { steps: Vec::new(), cuts: Vec::new(), end: EndMark::Missing };
    let Some(zero) = zero else { return record };
    let mut counters: BTreeMap<(String, String, usize), HitSummary> = BTreeMap::new();
    let mut origins = Vec::new();
    let mut planned = Vec::new();
    let mut step = None;
    for event in ordered {
        for hit in hits(event) {
            let key = (hit.cut.clone(), event.node.clone().unwrap_or_default(), hit.rule);
            let known = counters.entry(key).or_insert_with(|| hit.clone());
            let example = hit.example.clone().or(known.example.take());
            if hit.packets >= known.packets {
                *known = hit.clone();
            }
            known.example = example;
        }
        match &event.observation {
            Observation::Step(mark) => {
                let mark = &mark.after;
                if mark.what == StepMark::END_OF_RUN && mark.index >= scenario.steps.len() {
                    record.end = mark.error.clone().map_or(EndMark::Whole, EndMark::Failed);
                } else if mark.phase == "begin" {
                    step = Some(mark.index);
                    let from_s = zero.seconds(event.boot_ns);
                    record.steps.push(StepRecord {
                        index: mark.index,
                        what: mark.what.clone(),
                        from_s,
                        to_s: None,
                        error: None,
                        action: None,
                    });
                } else if let Some(open) = record.steps.iter_mut().rfind(|open| open.index == mark.index) {
                    open.to_s = Some(zero.seconds(event.boot_ns));
                    open.error.clone_from(&mark.error);
                    open.action.clone_from(&mark.action);
                }
            }
            Observation::Applied(applied) => {
                let applied = &applied.after;
                let name = match step.and_then(|index| scenario.steps.get(index)).map(|step| &step.kind) {
                    Some(StepKind::Apply(apply)) => apply.name.clone(),
                    _ => applied.cut.clone(),
                };
                for rule in &applied.rules {
                    record.cuts.push(RuleResult {
                        cut: applied.cut.clone(),
                        name: name.clone(),
                        node: event.node.clone().unwrap_or_default(),
                        rule: rule_in_words(rule),
                        backend: applied.backend.clone(),
                        hook: applied.hooks.join(", "),
                        packets: 0,
                        of_probes: 0,
                        bytes: 0,
                        first_hit_s: None,
                        last_hit_s: None,
                        example: None,
                        edges: Vec::new(),
                    });
                    origins.push(rule.origin);
                }
                planned.extend(applied.edges.iter().map(|edge| (applied.cut.as_str(), edge)));
            }
            _ => {}
        }
    }
    for (cut, &rule) in record.cuts.iter_mut().zip(&origins) {
        let Some(hit) = counters.remove(&(cut.cut.clone(), cut.node.clone(), rule)) else { continue };
        cut.packets = hit.packets;
        cut.bytes = hit.bytes;
        cut.first_hit_s = hit.first.map(|at| zero.seconds(at));
        cut.last_hit_s = hit.last.map(|at| zero.seconds(at));
        cut.example = hit.example;
    }
    proof::prove(&mut record.cuts, &origins, &planned, &own_probes(ordered));
    record
}
