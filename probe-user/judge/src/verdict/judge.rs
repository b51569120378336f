//! Judges a run from its record.

use super::{
    Assessment, Grounds, RecordingResult, RunResult, RunVerdict, SCHEMA, deviation,
    findings::{Findings, Judging},
    proof,
    reason::{self, Reason},
    result::INTERRUPTED,
    steps::{EndMark, StepsAndCuts, answers, steps_and_cuts},
    troubles, warnings,
};
use netsplit_causes::Account;
use netsplit_model::events::Checkpoint;
use netsplit_model::{
    clients::APP,
    cluster::{Setup, Timings},
    events::{Environment, Event, MadeFrom, StepMark},
};
use netsplit_record::{
    Accepted, AllClients, ClientResult, CutByHand, Figures, Metrics, OutageEnd, in_order, recording, setup,
    zero,
};
use netsplit_scenario::{ExpectationVerdict, Judgement, Scenario, StepKind};

impl RunResult {
    /// Judges a record. `id` is the run's own name. Pure: the same record always gives the same result.
    pub fn of(id: &str, scenario: &Scenario, events: &[Event]) -> Self {
        let ordered = in_order(events);
        let environment = ordered.iter().find_map(|event| event.after::<Environment>());
        // Without an environment, the timings are unknown. Every span is then zero, and the verdict is `error` anyway.
        let timings = environment.map_or(Timings::none(), |environment| environment.timings);
        let zero = zero(events);
        let record = steps_and_cuts(scenario, &ordered, zero);
        let setup = setup(&ordered);
        let recorded = environment.and_then(|environment| environment.accept.as_ref());
        let accept = &recorded.unwrap_or(&scenario.accept).on(environment.and_then(|it| it.system.as_ref()));
        let error = if let EndMark::Failed(error) = &record.end { Some(error.as_str()) } else { None };
        let run = Judging { scenario, record: &record, timings, accept, error };
        let (
            Findings {
                expectations,
                mut figures,
                clients,
                grounds,
                mut metrics,
                transitions,
                account,
                outages,
                ..
            },
            groups,
        ) = run.all_groups(events);
        let mut expectations: Vec<_> = expectations.into_values().collect();
        expectations.extend(answers(scenario, &record.steps));
        let is_aborted = ordered.iter().any(|event| event.after() == Some(&Checkpoint::Aborted));
        // What a gap hides cannot make up for the harm that was seen.
        let is_decided =
            is_aborted || grounds.coverage.holds != Accepted::Yes && figures.accepted() == Accepted::No;
        let marks = ordered.iter().filter_map(|event| event.after::<StepMark>());
        let left_behind: Vec<_> = marks.flat_map(|mark| mark.left_behind.clone()).collect();
        let traffic = warnings::traffic(&ordered);
        figures.warnings = warnings::of_run(&record, &traffic, &ordered);
        let made_from = ordered.iter().find_map(|event| event.after::<MadeFrom>());
        let assessment = Assessment::of(&figures, &grounds, &left_behind);
        let recording = recording(&ordered).map(|settings| RecordingResult {
            began: super::recording::wall_at(&ordered, zero.map(|zero| zero.at).unwrap_or_default()),
            writes: settings.writes,
            utc_offset_s: settings.utc_offset_s,
            cut_off: matches!(record.end, EndMark::Missing),
            outages,
        });
        let judged = recording
            .as_ref()
            .and_then(|recording| without_end(recording, &record, &assessment))
            .or_else(|| {
                verdict(scenario, &record, &grounds, environment.map(|_| &setup), is_aborted, made_from)
            })
            .or_else(|| unexpected(&expectations, is_decided))
            .unwrap_or_else(|| acceptance(&assessment, is_aborted));
        let (verdict, reason) = (judged.verdict, reason::in_words(&judged.reasons));
        let Account { phases, losses, causes, explained_first } = account;
        add_to_metrics(&mut metrics, &figures, &clients);
        let accepted = assessment.accepted();
        if made_from.is_some() && !expectations.is_empty() {
            figures.survived = survived(scenario, verdict);
        }
        Self {
            schema: SCHEMA,
            outage_ended_after: figures.outage_end.as_ref().and_then(OutageEnd::step).map(str::to_owned),
            scenario: scenario.id.clone(),
            id: id.to_owned(),
            made_from: made_from.map(|made| made.file.clone()),
            title: scenario.title.clone(),
            description: scenario.description.clone(),
            document: scenario.document.clone(),
            row: scenario.row.clone(),
            deviations: deviation::recorded(scenario, &setup),
            started: ordered.first().map(|event| event.wall),
            verdict,
            reason,
            accepted,
            figures,
            grounds,
            clients,
            because: accept.because.clone(),
            phases,
            losses,
            explained_first,
            causes,
            left_behind,
            interrupted: error == Some(INTERRUPTED),
            aborted: is_aborted,
            expectations,
            metrics,
            transitions,
            groups,
            cuts: record.cuts,
            hit_only_observers: record.hit_only_observers,
            traffic,
            other_cuts: CutByHand::all(&ordered).into_iter().map(Into::into).collect(),
            recording,
            steps: record.steps,
            troubles: troubles::in_words(&ordered),
            environment: environment.cloned(),
        }
    }
}

/// Adds the numbers that need the figures of all groups.
fn add_to_metrics(metrics: &mut Metrics, figures: &Figures, clients: &[ClientResult]) {
    let of_app = clients.iter().find(|client| client.name == APP);
    metrics.all_clients = AllClients::of(clients, figures);
    metrics.under_the_fault = of_app.and_then(|app| app.speed.under);
    metrics.stranded_s = figures.stranded.as_ref().and_then(|figure| figure.value);
    metrics.unreplicated_s = figures.unreplicated.as_ref().and_then(|figure| figure.value);
    metrics.read_outage_s = figures.read_outage.as_ref().and_then(|figure| figure.value);
}

/// A verdict, and why it is not `pass`.
struct Judged<'a> {
    verdict: RunVerdict,
    reasons: Vec<Reason<'a>>,
}

impl<'a> Judged<'a> {
    fn new(verdict: RunVerdict, reason: Reason<'a>) -> Self {
        Self { verdict, reasons: vec![reason] }
    }
}

/// Returns the verdict of a run that did what was expected.
fn acceptance<'a>(assessment: &Assessment<'a>, is_aborted: bool) -> Judged<'a> {
    match assessment.accepted() {
        Accepted::Yes if is_aborted => Judged::new(RunVerdict::Unknown, Reason::Aborted),
        Accepted::Yes => Judged { verdict: RunVerdict::Pass, reasons: Vec::new() },
        Accepted::Unknown => {
            Judged { verdict: RunVerdict::Unknown, reasons: assessment.reasons(Accepted::Unknown) }
        }
        Accepted::No => {
            Judged { verdict: RunVerdict::NotAcceptable, reasons: assessment.reasons(Accepted::No) }
        }
    }
}

/// Returns the verdict of a recording that has begun, and lacks its end. What it has seen still counts.
fn without_end<'a>(
    recording: &RecordingResult,
    record: &StepsAndCuts,
    assessment: &Assessment<'a>,
) -> Option<Judged<'a>> {
    (recording.cut_off && !record.steps.is_empty()).then(|| match assessment.accepted() {
        Accepted::No => acceptance(assessment, false),
        Accepted::Yes | Accepted::Unknown => Judged::new(RunVerdict::Unknown, Reason::RecordCutOff),
    })
}

/// Returns the answer to `--survive`. No other scenario that netsplit makes of a file has expectations without an action.
fn survived(scenario: &Scenario, verdict: RunVerdict) -> Option<bool> {
    if scenario.steps.iter().any(|step| matches!(step.kind, StepKind::Act(_))) {
        return None;
    }
    match verdict {
        RunVerdict::Fail => Some(false),
        RunVerdict::Pass | RunVerdict::Unknown | RunVerdict::NotAcceptable => Some(true),
        RunVerdict::Invalid | RunVerdict::Error => None,
    }
}

/// Returns the verdict of a run that shows nothing; else `None`.
fn verdict<'a>(
    scenario: &'a Scenario,
    record: &'a StepsAndCuts,
    grounds: &'a Grounds,
    setup: Option<&Setup>,
    is_aborted: bool,
    made_from: Option<&MadeFrom>,
) -> Option<Judged<'a>> {
    let error = |reason| Some(Judged::new(RunVerdict::Error, reason));
    let invalid = |reason| Some(Judged::new(RunVerdict::Invalid, reason));
    // A step cannot start a server that something else has started.
    let mut failed =
        record.steps.iter().filter(|step| step.error.is_some()).filter_map(|it| scenario.steps.get(it.index));
    let was_undone = grounds.fault.holds == Accepted::No
        && grounds.late_by_s.is_none()
        && failed.any(|step| matches!(&step.kind, StepKind::Act(act) if act.action.restores()));
    match &record.end {
        EndMark::Missing => return error(Reason::RecordCutOff),
        EndMark::Failed(reason) if !was_undone => return error(Reason::RunFailed { error: reason }),
        EndMark::Failed(_) | EndMark::Whole => {}
    }
    let Some(setup) = setup else {
        return error(Reason::NoEnvironment);
    };
    if grounds.baseline.holds == Accepted::No {
        return error(Reason::Ground(&grounds.baseline));
    }
    if grounds.fault.holds == Accepted::No {
        return invalid(Reason::Ground(&grounds.fault));
    }
    for step in scenario.steps.iter().filter(|step| step.is_for(setup)) {
        let StepKind::Apply(apply) = &step.kind else { continue };
        if let Some(leak) = proof::leak(&record.cuts, &apply.name) {
            return invalid(leak);
        }
        let rules = || record.cuts.iter().filter(|cut| cut.name == apply.name);
        // A cut may have had no time for a hit.
        if apply.must_hit && !is_aborted && rules().all(|rule| rule.packets == rule.of_probes) {
            let has_hit_probes = rules().any(|rule| rule.of_probes > 0);
            return invalid(Reason::NoHit {
                cut: &apply.name,
                has_hit_probes,
                has_own_step: made_from.is_none(),
            });
        }
    }
    None
}

/// Returns the verdict of a run that did not do what was expected. Unless it `is_decided` anyway, also of one for which that is unknown.
fn unexpected(expectations: &[Judgement], is_decided: bool) -> Option<Judged<'_>> {
    let names = |wanted: ExpectationVerdict| -> Vec<_> {
        expectations.iter().filter(|one| one.verdict == wanted).map(|one| one.name.as_str()).collect()
    };
    let failed = names(ExpectationVerdict::Fail);
    if !failed.is_empty() {
        return Some(Judged::new(RunVerdict::Fail, Reason::NotAsExpected { expectations: failed }));
    }
    let unknown = names(ExpectationVerdict::Error);
    if !unknown.is_empty() && !is_decided {
        return Some(Judged::new(RunVerdict::Error, Reason::NotJudged { expectations: unknown }));
    }
    None
}
