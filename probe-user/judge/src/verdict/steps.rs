//! Reads the steps of a run, and the counters of its cuts.

use std::collections::BTreeMap;

use super::{
    RuleResult, StepDoes, StepRecord,
    proof::{self, RulePart},
};
use netsplit_model::{
    events::{Applied, Event, HitSummary, Observation},
    policy::{PlannedRule, part_of, rule_in_words},
};
use netsplit_patroni::judge_answer;
use netsplit_record::{Zero, hits};
use netsplit_scenario::{Condition, Judgement, Scenario, StepKind};

/// What the events say about the steps and the cuts.
pub(super) struct StepsAndCuts {
    pub(super) steps: Vec<StepRecord>,
    pub(super) cuts: Vec<RuleResult>,
    /// For each of `cuts`, the place of its rule in the policy.
    pub(super) origins: Vec<usize>,
    pub(super) hit_only_observers: Vec<usize>,
    pub(super) end: EndMark,
}

/// The state of the mark after the last step.
pub(super) enum EndMark {
    Missing,
    Whole,
    Failed(String),
}

pub(super) fn steps_and_cuts(scenario: &Scenario, ordered: &[&Event], zero: Option<Zero>) -> StepsAndCuts {
    let mut record = StepsAndCuts {
        steps: Vec::new(),
        cuts: Vec::new(),
        origins: Vec::new(),
        hit_only_observers: Vec::new(),
        end: EndMark::Missing,
    };
    let Some(zero) = zero else { return record };
    let counters = last_counters(ordered);
    let mut parts = Vec::new();
    let mut without_observers = Vec::new();
    let mut planned = Vec::new();
    let mut step = None;
    for event in ordered {
        match &event.observation {
            Observation::Step(mark) => {
                let mark = &mark.after;
                if mark.is_end_of_run() && mark.index >= scenario.steps.len() {
                    record.end = mark.error.clone().map_or(EndMark::Whole, EndMark::Failed);
                } else if mark.begins() {
                    step = Some(mark.index);
                    let from_s = zero.seconds(event.boot_ns);
                    record.steps.push(StepRecord {
                        index: mark.index,
                        what: mark.what.clone(),
                        does: scenario.steps.get(mark.index).map(|step| does(&step.kind)),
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
                let node = event.node.as_deref().unwrap_or_default();
                for (part, rule) in lines(applied, node, &counters) {
                    let hit = counters.get(&(applied.cut.as_str(), node, part.rule, part.part));
                    record.cuts.push(RuleResult {
                        cut: applied.cut.clone(),
                        name: name.clone(),
                        node: node.to_owned(),
                        rule,
                        backend: applied.backend.clone(),
                        hook: applied.hooks.join(", "),
                        packets: hit.map_or(0, |hit| hit.packets),
                        of_probes: hit
                            .and_then(|hit| Some(hit.packets.saturating_sub(hit.of_others?)))
                            .unwrap_or(0),
                        bytes: hit.map_or(0, |hit| hit.bytes),
                        first_hit_s: hit.and_then(|hit| hit.first).map(|at| zero.seconds(at)),
                        last_hit_s: hit.and_then(|hit| hit.last).map(|at| zero.seconds(at)),
                        example: hit.and_then(|hit| hit.example.clone()),
                        edges: Vec::new(),
                    });
                    record.origins.push(part.rule);
                    parts.push(part);
                    without_observers.push(hit.and_then(|hit| hit.without_observers));
                }
                planned.extend(applied.edges.iter().map(|edge| (applied.cut.as_str(), edge)));
            }
            _ => {}
        }
    }
    proof::prove(&mut record.cuts, &parts, &planned, ordered, zero);
    for (place, (rule, packets)) in record.cuts.iter().zip(without_observers).enumerate() {
        if packets.is_some_and(|packets| packets <= rule.of_probes) {
            record.hit_only_observers.push(place);
        }
    }
    record
}

/// Returns one judgement for each step that expects an answer to its request.
pub(super) fn answers(scenario: &Scenario, steps: &[StepRecord]) -> Vec<Judgement> {
    let judge = |step: &StepRecord| {
        let name = scenario.steps.get(step.index).and_then(|step| step.name.clone());
        let name = name.unwrap_or_else(|| format!("step-{}", step.index + 1));
        let mut judged = judge_answer(&name, step.action.as_ref()?.request.as_ref()?)?;
        judged.at_s = step.to_s;
        Some(judged)
    };
    steps.iter().filter_map(judge).collect()
}

fn does(step: &StepKind) -> StepDoes {
    match step {
        StepKind::Apply(_) => StepDoes::Apply,
        StepKind::Revert(_) => StepDoes::Revert,
        StepKind::Act(_) => StepDoes::Act,
        StepKind::Until(until) if until.condition == Condition::Healthy => StepDoes::AwaitHealth,
        StepKind::Until(_) | StepKind::Wait(_) => StepDoes::Wait,
    }
}

/// Counters by cut, node, rule and part.
type Counters<'run> = BTreeMap<(&'run str, &'run str, usize, Option<usize>), HitSummary>;

fn last_counters<'run>(ordered: &[&'run Event]) -> Counters<'run> {
    let mut counters = Counters::new();
    for event in ordered {
        for hit in hits(event) {
            let key = (hit.cut.as_str(), event.node.as_deref().unwrap_or_default(), hit.rule, hit.part);
            let known = counters.entry(key).or_insert_with(|| hit.clone());
            let example = hit.example.clone().or(known.example.take());
            // The last counters of a cut do not tell the observers apart.
            let of_others = hit.of_others.max(known.of_others);
            let without_observers = hit.without_observers.max(known.without_observers);
            if hit.packets >= known.packets {
                *known = hit.clone();
            }
            (known.example, known.of_others, known.without_observers) =
                (example, of_others, without_observers);
        }
    }
    counters
}

/// Returns the report's lines for a cut on a node, each with its rule in words. Each part of a rule has a line. An older record has only the
/// sum of the parts, so they share one line.
fn lines(applied: &Applied, node: &str, counters: &Counters<'_>) -> Vec<(RulePart, String)> {
    let origins: Vec<_> = applied.rules.iter().map(|rule| rule.origin).collect();
    let mut lines: Vec<(RulePart, String)> = Vec::new();
    for (place, planned @ PlannedRule { origin, protocol, .. }) in applied.rules.iter().enumerate() {
        let is_whole = counters.contains_key(&(applied.cut.as_str(), node, *origin, None))
            || applied.edges.iter().any(|edge| edge.rule == *origin && edge.part.is_none());
        let part = part_of(&origins, place).filter(|_| !is_whole);
        let words = rule_in_words(planned);
        match lines.iter_mut().find(|(line, _)| (line.rule, line.part) == (*origin, part)) {
            Some((_, all)) => all.extend(["; ", &words]),
            None => lines.push((RulePart { rule: *origin, part, protocol: *protocol }, words)),
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_fakes::host::INVENTORY;
    use netsplit_model::{
        cluster::{Inventory, Target},
        cut::{CutStatus, HookKind, HookStatus, RuleStatus},
        events::{EdgeProbe, ProbeMet, Reverted, Source},
        policy::{self, Protocol, Roles, Targets, resolve},
        proof::{
            EdgeVerdict::{Confirmed, Leaked, NoTraffic},
            planned_edges,
        },
    };
    use netsplit_record::{
        in_order,
        story::{Story, boot},
        zero,
    };

    const ALL_BUT_SSH: &str = "[[rule]]\nnode = 'pg1'\ndirection = 'both'\nprotocol = 'any'\naction = 'drop'\n\
        except = [{ protocol = 'tcp', ports = [22] }, { protocol = 'tcp', peer_ports = [22] }]";

    /// Returns the events of a cut that hits 570 packets of TCP, and 2 of ICMP.
    fn cut() -> (Applied, Reverted) {
        let mut cluster = Inventory::parse(INVENTORY, "inventory.toml").unwrap();
        cluster.nodes[1].transport = Target::Netns("pg2".to_owned());
        let targets = Targets { cluster: Some(&cluster), local: Target::Local };
        let plan =
            resolve(&policy::parse("p.toml", ALL_BUT_SSH).unwrap(), &targets, &Roles::default()).unwrap();
        let (rules, sample) = (plan.nodes[0].rules.clone(), CutStatus::sample());
        let counted = |rule: &PlannedRule| {
            let packets = match rule.protocol {
                Protocol::Tcp => 570,
                Protocol::Icmp => 2,
                _ => 0,
            };
            RuleStatus { rule: rule.clone(), packets, first: Some(boot(1.0)), ..sample.rules[0].clone() }
        };
        let reverted =
            Reverted::of(&CutStatus { rules: rules.iter().map(counted).collect(), ..sample.clone() });
        let usual = Story::default().applied(0.0, "pg1").events[0].after::<Applied>().unwrap().clone();
        let edges = planned_edges(&plan, Some(&cluster), &[]);
        (Applied { cut: reverted.cut.clone(), rules, edges, ..usual }, reverted)
    }

    fn reported(applied: Applied, reverted: Reverted) -> Vec<RuleResult> {
        let story =
            Story::default().tell(0.0, "pg1", Source::Cut, applied).tell(2.0, "pg1", Source::Cut, reverted);
        let scenario =
            Scenario::parse("s", "s", "title = 't'\nstep = [{ wait = '1s' }]\nexpect = []").unwrap();
        steps_and_cuts(&scenario, &in_order(&story.events), zero(&story.events)).cuts
    }

    #[test]
    fn each_part_of_a_rule_has_its_own_hits_and_edges() {
        let (applied, reverted) = cut();
        let edges = applied.edges.len();
        let lines = reported(applied, reverted);
        let of = |protocol| lines.iter().find(|line| line.rule.contains(protocol)).unwrap();
        assert_eq!(["udp", "icmp", "tcp"].map(|protocol| of(protocol).packets), [0, 2, 570]);
        assert_eq!(lines.iter().map(|line| line.edges.len()).sum::<usize>(), edges);
        assert!(!of("tcp").edges.is_empty() && of("icmp").edges.is_empty());
    }

    #[test]
    fn a_later_cut_makes_no_leak_and_an_open_interface_leaves_nothing_confirmed() {
        let (applied, _) = cut();
        let (edge, scenario) = (&applied.edges[0], "title = 't'\nstep = [{ wait = '1s' }]\nexpect = []");
        let verdict = |story: &Story, met, hits| {
            let probe = EdgeProbe {
                cut: applied.cut.clone(),
                node: edge.node.clone(),
                rule: edge.rule,
                peer: edge.peer.clone(),
                to: edge.probe.as_ref().unwrap().to,
                began: boot(5.0),
                met,
                hits,
                probes: 1,
                own_hits: 1,
            };
            let events = story.clone().tell(5.6, "pg1", Source::Prober, probe).events;
            let cuts = steps_and_cuts(
                &Scenario::parse("s", "s", scenario).unwrap(),
                &in_order(&events),
                zero(&events),
            )
            .cuts;
            cuts.iter().find_map(|line| line.edges.first()).unwrap().verdict
        };
        let alone = Story::default().tell(0.0, "pg1", Source::Cut, applied.clone());
        let status =
            CutStatus { hooks: vec![HookStatus::open("eth1", HookKind::Xdp)], ..CutStatus::sample() };
        for (story, expected) in [
            (alone.clone(), [Confirmed, Leaked, Leaked]),
            (alone.clone().applied(9.0, "pg2"), [Confirmed, Leaked, Leaked]),
            (alone.clone().applied(2.0, "pg2"), [Confirmed, NoTraffic, Leaked]),
            (alone.tell(9.0, "pg1", Source::Cut, status.unenforced().remove(0)), [NoTraffic, Leaked, Leaked]),
        ] {
            let probes = [(ProbeMet::Silence, 1), (ProbeMet::Silence, 0), (ProbeMet::Passes, 0)];
            assert_eq!(probes.map(|(met, hits)| verdict(&story, met, hits)), expected);
        }
    }

    #[test]
    fn an_older_record_has_one_line_for_all_parts() {
        let (mut applied, mut reverted) = cut();
        for edge in &mut applied.edges {
            edge.part = None;
        }
        reverted.rules.truncate(1);
        (reverted.rules[0].part, reverted.rules[0].packets) = (None, 572);
        let edges = applied.edges.len();
        let [line] = &reported(applied, reverted)[..] else { panic!("several lines") };
        assert_eq!((line.packets, line.edges.len()), (572, edges));
        assert!(line.rule.contains("udp") && line.rule.contains("tcp"), "{}", line.rule);
    }
}
