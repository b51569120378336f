//! Judges a run from its record.

use super::{
    Metrics, RecordingResult, RunResult, RunVerdict, SCHEMA, caveats,
    decision::Decision,
    deviation,
    findings::Findings,
    not_checked::{self, NotChecked},
    recorded::RecordedRun,
    recording::{OutageRecord, wall_at},
    result::INTERRUPTED,
    rules::RuleLine,
    steps::EndMark,
    troubles,
};
use crate::causes::Account;
use netsplit_history::{CutByHand, OutageEnd};
use netsplit_protocol::events::Event;
use netsplit_scenario::{ExpectationVerdict, Judgement, Scenario, StepKind};

impl RunResult {
    /// Judges a record. `id` is the run's own name. Pure: the same record always gives the same result.
    pub fn of(id: &str, scenario: &Scenario, events: &[Event]) -> Self {
        // What did netsplit do? It ran steps, and applied and proved cuts.
        let run = RecordedRun::read(scenario, events);
        // What did the cluster do, and why? That gives the expectations, figures, grounds and causes.
        let mut findings = Findings::of(&run);
        let not_checked = not_checked::of_run(&run, &findings);
        caveats::weigh(&run, &not_checked, &mut findings);
        // Which verdict follows from both?
        let decision = Decision::of(&run, &findings);
        if asks_for_survival(&run) {
            findings.figures.survived = survived(&findings.expectations, decision.verdict);
        }
        assemble(id, run, findings, &not_checked, decision)
    }
}

/// Puts the parts into the result.
fn assemble(
    id: &str,
    run: RecordedRun<'_>,
    findings: Findings,
    not_checked: &[NotChecked],
    decision: Decision,
) -> RunResult {
    let scenario = run.scenario;
    let Account { phases, losses, causes, explained_first } = findings.account;
    let figures = findings.figures;
    RunResult {
        schema: SCHEMA,
        id: id.to_owned(),

        scenario: scenario.id.clone(),
        title: scenario.title.clone(),
        description: scenario.description.clone(),
        document: scenario.document.clone(),
        row: scenario.row.clone(),
        deviations: deviation::recorded(scenario, &run.setup),

        verdict: decision.verdict,
        reason: decision.reason,
        accepted: decision.accepted,

        expectations: findings.expectations,
        outage_ended_after: figures.outage_end.as_ref().and_then(OutageEnd::step).map(str::to_owned),
        metrics: Metrics::of(&figures),
        figures,
        groups: findings.groups,
        grounds: findings.grounds,
        clients: findings.clients,
        transitions: findings.transitions,
        phases,
        losses,
        causes,
        faults: findings.faults,
        fencings: super::fencing::records(&run),
        pair: findings.pair,
        reasons: findings.reasons,
        at_the_same_time: findings.at_the_same_time,
        explained_first,

        recording: recording_result(&run, findings.outages),
        earlier: None,
        made_from: run.made_from.map(|made_from| made_from.file.clone()),
        started: run.ordered.first().map(|event| event.wall),
        environment: run.environment.cloned(),
        because: run.accept.because.clone(),
        interrupted: run.error() == Some(INTERRUPTED),
        aborted: run.is_aborted,
        not_checked: not_checked.iter().map(ToString::to_string).collect(),
        logs_left_out: run
            .ordered
            .iter()
            .any(|event| event.after::<netsplit_protocol::events::LogsLeftOut>().is_some()),
        troubles: troubles::in_words(&run.ordered),
        other_cuts: CutByHand::all(&run.ordered).into_iter().map(Into::into).collect(),
        hit_only_observers: indices_that_hit_only_observers(&run.rules),
        cuts: run.rules.into_iter().map(|line| line.result).collect(),
        traffic: run.traffic,
        steps: run.steps,
        left_behind: run.left_behind,
    }
}

/// Returns whether `--survive` made the scenario. No other scenario that netsplit makes of a file has expectations without an action.
fn asks_for_survival(run: &RecordedRun<'_>) -> bool {
    let has_action = run.scenario.steps.iter().any(|step| matches!(step.kind, StepKind::Act(_)));
    run.made_from.is_some() && !run.scenario.expectations.is_empty() && !has_action
}

/// Returns the answer to `--survive`, or `None` if it was not seen. A limit on the outage says nothing about the leader.
fn survived(expectations: &[Judgement], verdict: RunVerdict) -> Option<bool> {
    if matches!(verdict, RunVerdict::Invalid | RunVerdict::Error) {
        return None;
    }
    let mut answer = Some(true);
    for judgement in expectations.iter().filter(|judgement| !judgement.limits_a_figure) {
        match judgement.verdict {
            ExpectationVerdict::Fail => return Some(false),
            ExpectationVerdict::Error => answer = None,
            ExpectationVerdict::Pass => {}
        }
    }
    answer
}

/// Returns `None` for the run of a scenario.
fn recording_result(run: &RecordedRun<'_>, outages: Vec<OutageRecord>) -> Option<RecordingResult> {
    let settings = run.recording?;
    Some(RecordingResult {
        began: wall_at(&run.ordered, run.zero.map_or_default(|zero| zero.at)),
        writes: settings.writes,
        utc_offset_s: settings.utc_offset_s,
        cut_off: matches!(run.end, EndMark::Missing),
        outages,
        needs_defaults: run.method.has_strict_defaults,
    })
}

fn indices_that_hit_only_observers(rules: &[RuleLine]) -> Vec<usize> {
    (0..rules.len()).filter(|index| rules[*index].has_hit_only_observers()).collect()
}

#[test]
fn only_the_expectations_of_the_leader_answer_whether_it_survived() {
    use ExpectationVerdict::{Error, Fail, Pass};
    let judged = |verdict| Judgement::new(String::new(), verdict, String::new(), String::new());
    for (of_leader, of_outage, verdict, answer) in [
        (Pass, Fail, RunVerdict::Fail, Some(true)),
        (Fail, Pass, RunVerdict::Fail, Some(false)),
        (Error, Pass, RunVerdict::NotAcceptable, None),
        (Pass, Pass, RunVerdict::Invalid, None),
    ] {
        let mut expectations = [judged(of_leader), judged(of_outage)];
        expectations[1].limits_a_figure = true;
        assert_eq!(survived(&expectations, verdict), answer, "{of_leader:?}, {of_outage:?}");
    }
}
