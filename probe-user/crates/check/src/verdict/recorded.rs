//! What a record says about the run itself: its environment, its limits, its steps and cuts, and how it ended.

use super::{
    StepRecord,
    rules::RuleLine,
    steps::{EndMark, StepsAndCuts, steps_and_cuts},
    warnings,
};
use netsplit_history::{Zero, in_order, recording, setup, zero};
use netsplit_protocol::events::RunMethod;
use netsplit_protocol::{
    events::{Checkpoint, Environment, Event, LeftBehind, MadeFrom, Recording, StepMark},
    traffic::RuleTraffic,
};
use netsplit_scenario::Scenario;
use netsplit_spec::{
    accept::Accept,
    cluster::{PatroniSetup, Timings},
};

/// The facts that all groups of a run share.
pub(super) struct RecordedRun<'r> {
    pub(super) scenario: &'r Scenario,
    /// The events in the order of the file.
    pub(super) events: &'r [Event],
    /// The same events in order of time.
    pub(super) ordered: Vec<&'r Event>,
    /// `None` only if there are no events.
    pub(super) zero: Option<Zero>,
    pub(super) environment: Option<&'r Environment>,
    pub(super) timings: Timings,
    pub(super) setup: PatroniSetup,
    /// The limits by which the figures are judged.
    pub(super) accept: Accept,
    pub(super) method: RunMethod,
    /// The file from which netsplit made the scenario, such as a policy.
    pub(super) made_from: Option<&'r MadeFrom>,
    /// The settings of `netsplit watch --out`. `None` for the run of a scenario.
    pub(super) recording: Option<&'r Recording>,
    pub(super) steps: Vec<StepRecord>,
    /// The rules of all cuts, with their counters and proofs.
    pub(super) rules: Vec<RuleLine>,
    pub(super) traffic: Vec<RuleTraffic>,
    pub(super) end: EndMark,
    /// Whether netsplit ended the faults early, because something with `abort` could no longer be met.
    pub(super) is_aborted: bool,
    pub(super) left_behind: Vec<LeftBehind>,
}

impl<'r> RecordedRun<'r> {
    pub(super) fn read(scenario: &'r Scenario, events: &'r [Event]) -> Self {
        let ordered = in_order(events);
        let zero = zero(events);
        let environment = ordered.iter().find_map(|event| event.after::<Environment>());
        let StepsAndCuts { steps, rules, end } = steps_and_cuts(scenario, &ordered, zero);
        let method = RunMethod::of(&ordered);
        Self {
            scenario,
            events,
            zero,
            environment,
            // Without an environment, the timings are unknown. Every span is then zero, and the verdict is `error` anyway.
            timings: environment.map_or(Timings::none(), |environment| environment.timings),
            setup: setup(&ordered),
            accept: super::limits::of_run(scenario, environment, &method),
            method,
            made_from: ordered.iter().find_map(|event| event.after::<MadeFrom>()),
            recording: recording(&ordered),
            steps,
            rules,
            traffic: warnings::traffic(&ordered),
            end,
            is_aborted: ordered.iter().any(|event| event.after() == Some(&Checkpoint::Aborted)),
            left_behind: left_behind(&ordered),
            ordered,
        }
    }

    /// Returns the error that ended the run, if one did.
    pub(super) fn error(&self) -> Option<&str> {
        match &self.end {
            EndMark::Failed(error) => Some(error),
            EndMark::Missing | EndMark::Whole => None,
        }
    }
}

fn left_behind(ordered: &[&Event]) -> Vec<LeftBehind> {
    let marks = ordered.iter().filter_map(|event| event.after::<StepMark>());
    marks.flat_map(|mark| mark.left_behind.clone()).collect()
}
