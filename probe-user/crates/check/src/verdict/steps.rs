//! Reads the steps of a run, and the cuts that they have applied.

use super::{
    StepDoes, StepRecord,
    probes::{self, CutEdge},
    rules::{Counters, CutOnNode, RuleLine},
};
use crate::patroni::judge_answer;
use netsplit_history::Zero;
use netsplit_protocol::events::{Applied, Event, Observation, StepMark};
use netsplit_scenario::{Condition, Judgement, Scenario, StepKind};

/// What the events say about the steps and the cuts.
pub(super) struct StepsAndCuts {
    pub(super) steps: Vec<StepRecord>,
    pub(super) rules: Vec<RuleLine>,
    pub(super) end: EndMark,
}

/// The state of the mark after the last step.
pub(super) enum EndMark {
    Missing,
    Whole,
    Failed(String),
}

pub(super) fn steps_and_cuts(scenario: &Scenario, ordered: &[&Event], zero: Option<Zero>) -> StepsAndCuts {
    let mut found = StepsAndCuts { steps: Vec::new(), rules: Vec::new(), end: EndMark::Missing };
    let Some(zero) = zero else { return found };
    let counters = Counters::read(ordered);
    let mut planned_edges = Vec::new();
    for event in ordered {
        match &event.observation {
            Observation::Step(mark) => found.take_mark(scenario, &mark.after, zero.seconds(event.boot_ns)),
            Observation::Applied(applied) => {
                let applied = &applied.after;
                let node = event.node.as_deref().unwrap_or_default();
                let name = name_of_cut(scenario, found.steps.last(), applied);
                found.rules.extend(CutOnNode { applied, node, name }.lines(&counters, zero));
                planned_edges.extend(applied.edges.iter().map(|edge| CutEdge { cut: &applied.cut, edge }));
            }
            _ => {}
        }
    }
    probes::prove(&mut found.rules, &planned_edges, ordered, zero);
    found
}

impl StepsAndCuts {
    /// Takes the end of the run, the beginning of a step, or the end of a step.
    fn take_mark(&mut self, scenario: &Scenario, mark: &StepMark, at_s: f64) {
        if mark.is_end_of_run() && mark.index >= scenario.steps.len() {
            self.end = mark.error.clone().map_or(EndMark::Whole, EndMark::Failed);
        } else if mark.begins() {
            self.steps.push(StepRecord {
                index: mark.index,
                what: mark.what.clone(),
                does: scenario.steps.get(mark.index).map(|step| does(&step.kind)),
                from_s: at_s,
                to_s: None,
                error: None,
                action: None,
            });
        } else if let Some(begun) = self.steps.iter_mut().rfind(|step| step.index == mark.index) {
            begun.to_s = Some(at_s);
            begun.error.clone_from(&mark.error);
            begun.action.clone_from(&mark.action);
        }
    }
}

/// Returns the name that the current step gives its cut. Returns the cut's id if that step applies no cut.
fn name_of_cut<'r>(scenario: &'r Scenario, current: Option<&StepRecord>, applied: &'r Applied) -> &'r str {
    if let Some(current) = current
        && let Some(step) = scenario.steps.get(current.index)
        && let StepKind::Apply(apply) = &step.kind
    {
        return &apply.name;
    }
    &applied.cut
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::verdict::RuleResult;
    use netsplit_fakes::host::INVENTORY;
    use netsplit_history::{in_order, zero};
    use netsplit_protocol::{
        cut::{CutStatus, HookKind, HookStatus, RuleStatus},
        events::{Reverted, Source},
    };
    use netsplit_spec::{
        cluster::{Inventory, Target},
        policy::{self, PlannedRule, Protocol, Roles, Targets, resolve},
        proof::{
            EdgeProbe,
            EdgeVerdict::{Confirmed, Leaked, NoTraffic},
            ProbeMet, planned_edges,
        },
    };
    use netsplit_stories::{Story, boot};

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
        let rules = steps_and_cuts(&scenario, &in_order(&story.events), zero(&story.events)).rules;
        rules.into_iter().map(|line| line.result).collect()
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
            .rules;
            cuts.iter().find_map(|line| line.result.edges.first()).unwrap().verdict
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
