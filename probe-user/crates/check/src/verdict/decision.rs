//! Chooses the verdict of a run from its findings.

use super::{
    Assessment, Grounds, RuleResult, RunVerdict,
    findings::Findings,
    reason::{self, Reason},
    recorded::RecordedRun,
    steps::EndMark,
    warnings::may_all_be_idle,
};
use netsplit_history::Accepted;
use netsplit_scenario::{ApplyStep, ExpectationVerdict, Judgement, StepKind};
use netsplit_spec::proof::EdgeVerdict;

/// The verdict of a run, with its reason in words.
pub(super) struct Decision {
    pub(super) verdict: RunVerdict,
    /// Why the verdict is not `pass`.
    pub(super) reason: Option<String>,
    /// Whether what happened is acceptable. This does not depend on the expectations.
    pub(super) accepted: Accepted,
}

impl Decision {
    pub(super) fn of(run: &RecordedRun<'_>, findings: &Findings) -> Self {
        let assessment = Assessment::of(&findings.figures, &findings.grounds, &run.left_behind);
        let Judged { verdict, reasons } = verdict(run, findings, &assessment);
        Self { verdict, reason: reason::in_words(&reasons), accepted: assessment.accepted() }
    }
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

/// Returns the first verdict that applies. For example, a run whose cut leaked is `invalid`, even if an expectation failed.
fn verdict<'a>(run: &'a RecordedRun<'_>, findings: &'a Findings, assessment: &Assessment<'a>) -> Judged<'a> {
    if is_recording_without_end(run) {
        // What the recording has seen still counts.
        return match assessment.accepted() {
            Accepted::No => {
                Judged { verdict: RunVerdict::NotAcceptable, reasons: assessment.reasons(Accepted::No) }
            }
            Accepted::Yes | Accepted::Unknown => Judged::new(RunVerdict::Unknown, Reason::RecordCutOff),
        };
    }
    if let Some(reason) = why_error(run, &findings.grounds) {
        return Judged::new(RunVerdict::Error, reason);
    }
    if let Some(reason) = why_invalid(run, &findings.grounds) {
        return Judged::new(RunVerdict::Invalid, reason);
    }
    let failed = names_with(ExpectationVerdict::Fail, &findings.expectations);
    if !failed.is_empty() {
        return Judged::new(RunVerdict::Fail, Reason::NotAsExpected { expectations: failed });
    }
    let not_judged = names_with(ExpectationVerdict::Error, &findings.expectations);
    if !not_judged.is_empty() && !is_decided_without_expectations(run, findings) {
        return Judged::new(RunVerdict::Error, Reason::NotJudged { expectations: not_judged });
    }
    acceptance(assessment, run.is_aborted)
}

/// Returns whether the record is that of a recording that has begun, and lacks its end.
fn is_recording_without_end(run: &RecordedRun<'_>) -> bool {
    run.recording.is_some() && matches!(run.end, EndMark::Missing) && !run.steps.is_empty()
}

/// Returns why netsplit could not complete the run, or cannot judge it.
fn why_error<'a>(run: &'a RecordedRun<'_>, grounds: &'a Grounds) -> Option<Reason<'a>> {
    if matches!(run.end, EndMark::Missing) {
        return Some(Reason::RecordCutOff);
    }
    if let Some(error) = run.error()
        && !has_failed_because_fault_was_undone(run, grounds)
    {
        return Some(Reason::RunFailed { error });
    }
    if run.environment.is_none() {
        return Some(Reason::NoEnvironment);
    }
    if grounds.baseline.holds == Accepted::No {
        return Some(Reason::Ground(&grounds.baseline));
    }
    None
}

/// Returns whether a step failed to end a fault that had not lasted. For example, a step cannot start a server that something else
/// has started. Such a run is `invalid`, and no `error`.
fn has_failed_because_fault_was_undone(run: &RecordedRun<'_>, grounds: &Grounds) -> bool {
    if grounds.fault.holds != Accepted::No || grounds.late_by_s.is_some() {
        return false;
    }
    let failed = run.steps.iter().filter(|step| step.error.is_some());
    let mut written = failed.filter_map(|step| run.scenario.steps.get(step.index));
    written.any(|step| matches!(&step.kind, StepKind::Act(act) if act.action.restores()))
}

/// Returns why the faults were not as the scenario says.
fn why_invalid<'a>(run: &'a RecordedRun<'_>, grounds: &'a Grounds) -> Option<Reason<'a>> {
    if grounds.fault.holds == Accepted::No {
        return Some(Reason::Ground(&grounds.fault));
    }
    for step in &run.scenario.steps {
        if let StepKind::Apply(apply) = &step.kind
            && step.is_for(&run.setup)
            && let Some(reason) = why_cut_did_not_work(run, apply)
        {
            return Some(reason);
        }
    }
    None
}

/// Returns a reason if the cut of this step has leaked, or has hit no real traffic although it had to.
fn why_cut_did_not_work<'a>(run: &'a RecordedRun<'_>, apply: &'a ApplyStep) -> Option<Reason<'a>> {
    let cut = apply.name.as_str();
    let rules: Vec<&RuleResult> =
        run.rules.iter().map(|line| &line.result).filter(|rule| rule.name == cut).collect();
    if let Some(leak) = leak(cut, &rules) {
        return Some(leak);
    }
    // The cut of an aborted run may have had no time for a hit.
    let may_be_idle = rules.first().is_some_and(|rule| may_all_be_idle(&run.ordered, &rule.cut));
    let needs_hit = apply.must_hit && !may_be_idle && !run.is_aborted;
    if needs_hit && rules.iter().all(|rule| rule.packets == rule.of_probes) {
        let has_hit_probes = rules.iter().any(|rule| rule.of_probes > 0);
        return Some(Reason::NoHit { cut, has_hit_probes, has_own_step: run.made_from.is_none() });
    }
    None
}

/// Returns a reason if an edge of these rules has leaked.
fn leak<'a>(cut: &'a str, rules: &[&'a RuleResult]) -> Option<Reason<'a>> {
    let edges = rules.iter().flat_map(|rule| &rule.edges);
    let mut leaked = edges.filter(|edge| edge.verdict == EdgeVerdict::Leaked);
    let first = leaked.next()?;
    Some(Reason::Leaked { cut, first, more: leaked.count() })
}

fn names_with(verdict: ExpectationVerdict, expectations: &[Judgement]) -> Vec<&str> {
    let matching = expectations.iter().filter(|judgement| judgement.verdict == verdict);
    matching.map(|judgement| judgement.name.as_str()).collect()
}

/// Returns whether the run has a verdict even if some expectations could not be judged.
fn is_decided_without_expectations(run: &RecordedRun<'_>, findings: &Findings) -> bool {
    if run.is_aborted {
        return true;
    }
    // What a gap hides cannot make up for the harm that was seen.
    findings.grounds.coverage.holds != Accepted::Yes && findings.figures.accepted() == Accepted::No
}

/// Returns the verdict of a run in which no expectation failed.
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
