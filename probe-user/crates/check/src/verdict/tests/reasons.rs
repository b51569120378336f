//! Tests the check of causes, and timelines without a fault. The crate `report` has recorded incidents with decoys.

use crate::{
    causes::{Advice, Cause, Explained, Explanation, Finder, LineKind, Run, Subject, later},
    verdict::RunResult,
};
use netsplit_protocol::events::{Acted, Source, StepMark};
use netsplit_scenario::{Evidence, Scenario};
use netsplit_spec::cluster::Timings;
use netsplit_stories::{Story, boot};

fn scenario(steps: &str) -> Scenario {
    Scenario::parse("s.toml", "s", &format!("title = 't'\nexpect = []\nstep = [{steps}]")).unwrap()
}

/// A system with four causes for the first phase of an outage.
struct Proposing;

fn proposed(run: &Run<'_>, name: &str) -> Cause {
    let advice = Advice { setting: name.to_owned(), effect: String::new(), command: None };
    let witness = run.witness(run.evidence.events[0], "it begins");
    Cause::new(name, Subject::Outage, name.to_owned(), name.to_owned(), vec![witness])
        .in_part(Some(0))
        .advising(Some(advice))
}

impl Explained for Proposing {
    fn causes(&self) -> &'static [Finder] {
        &[
            |run| Some(proposed(run, "without-facts")),
            |run| Some(proposed(run, "fits").holding(&["pg1"], run.zero.at..later(run.zero.at, 9))),
            |run| {
                Some(
                    proposed(run, "too-late")
                        .holding(&["pg1"], later(run.zero.at, 15)..later(run.zero.at, 19)),
                )
            },
            |run| Some(proposed(run, "bystander").holding(&["backup"], run.zero.at..later(run.zero.at, 9))),
        ]
    }
}

#[test]
fn a_cause_needs_the_time_and_the_machines_of_its_harm() {
    let (story, scenario) = (Story::failover(), scenario("{ wait = '1s' }"));
    let evidence = Evidence::new(&story.events, Timings::DEFAULT);
    let run = Run::new(&scenario, &evidence, &evidence.history, Some(25.0), false).unwrap();
    let explanation = Explanation::new(&run, &Proposing, &[], None);
    let names = |causes: &[Cause]| causes.iter().map(|cause| cause.name.clone()).collect::<Vec<_>>();
    assert_eq!(names(&explanation.account.causes), ["without-facts", "fits", "old-leader-wrote"]);
    assert_eq!(names(&explanation.at_the_same_time), ["too-late", "bystander"]);
    assert!(explanation.at_the_same_time.iter().all(|cause| cause.change.is_none()));
    let advice: Vec<_> =
        explanation.reasons[0].changes.iter().map(|advice| advice.setting.as_str()).collect();
    assert_eq!(advice, ["without-facts", "fits"]);
}

#[test]
fn a_fault_is_named_only_if_the_clients_needed_its_machine() {
    for (node, faults, also_in_force) in [("pg1", vec![0], vec![]), ("pg2", vec![], vec![0])] {
        let (name, outcome) = (Some(node.to_owned()), Some("done".to_owned()));
        let action = Some(Acted { began: boot(0.0), node: name, nodes: Vec::new(), outcome, request: None });
        let end =
            StepMark { what: "stop".to_owned(), phase: "end".to_owned(), action, ..StepMark::default() };
        let story = Story::healthy().writing(-8.0, 0.1).write(9.0, 8.9, "failed").writing(9.1, 20.0);
        let story = story.step(0.0, 0, "stop", "begin").tell(0.1, "", Source::Scenario, end);
        let story = story.step(0.2, 1, "wait", "begin").step(15.0, 1, "wait", "end").over(21.0, 2, None);
        let scenario = scenario(&format!("{{ stop = 'postgres', node = '{node}' }}, {{ wait = '15s' }}"));
        let reason = RunResult::of("r", &scenario, &story.events).reasons.remove(0);
        assert_eq!(reason.lines.iter().any(|line| line.kind == LineKind::NoFault), faults.is_empty());
        assert_eq!((reason.faults, reason.also_in_force), (faults, also_in_force));
    }
}
