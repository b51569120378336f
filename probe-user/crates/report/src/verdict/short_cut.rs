//! What a cut shows that ended before a failover could, and what it leaves untried.

use crate::text::capitalised;
use netsplit_base::clock::in_seconds;
use netsplit_check::verdict::{Criterion, RunResult, RunVerdict, StepDoes, figures::rows};
use netsplit_history::{Accepted, Figures, Harm, OutageEnd, TransitionKind};

/// Returns for how many seconds the run's cut lasted, if it had one cut and no action.
fn length_s(result: &RunResult) -> Option<f64> {
    let with = |does| result.steps.iter().filter(move |step| step.does == Some(does));
    if with(StepDoes::Apply).count() != 1 || with(StepDoes::Act).next().is_some() {
        return None;
    }
    Some(with(StepDoes::Revert).next()?.from_s - with(StepDoes::Apply).next()?.to_s?)
}

/// Returns whether the run is unknown only because a revert ended its outage before the limit.
pub(crate) fn is_ended_too_early(result: &RunResult) -> bool {
    let is_about_the_outage = |criterion: &Criterion<'_>| {
        matches!(criterion, Criterion::Figure(_))
            && matches!(criterion.harm(), Harm::Outage | Harm::PartialOutage)
    };
    let outage = &result.figures.outage;
    result.verdict == RunVerdict::Unknown
        && outage.accepted == Accepted::Unknown
        && result.figures.is_cut_short_by(&OutageEnd::Revert)
        && result.assessment().judged(Accepted::Unknown).iter().all(is_about_the_outage)
}

/// Says what such a run has seen, and what it has not tried.
pub(super) fn seen_and_untried(result: &RunResult) -> String {
    let [outage, ..] = rows(&result.figures);
    let demoted = result.transitions.iter().find(|change| change.what == TransitionKind::Demoted);
    let seen = match demoted {
        Some(change) => format!("Patroni demoted {}, and {}", change.subject, OutageEnd::Revert),
        None => capitalised(&OutageEnd::Revert.to_string()),
    };
    format!(
        "{seen}. The run did not try whether the cluster ends that outage by itself within {}.",
        outage.limit().unwrap_or_default()
    )
}

/// Returns the answer of a run with `--survive`.
pub(super) fn survival(result: &RunResult) -> Option<String> {
    let verb = if result.figures.survived? { "survived" } else { "did not survive" };
    Some(format!("The leader {verb} the cut of {}.", in_seconds(length_s(result)?)))
}

/// Says in how many of these runs the leader survived, such as `in 4 of 5 runs`. `None` if none of them has answered that.
pub(crate) fn survivals<'f>(runs: impl Iterator<Item = &'f Figures>) -> Option<String> {
    let answers: Vec<bool> = runs.filter_map(|figures| figures.survived).collect();
    let survived = answers.iter().filter(|answer| **answer).count();
    match answers.len() {
        0 => None,
        1 => Some(format!("in {survived} of 1 run")),
        runs => Some(format!("in {survived} of {runs} runs")),
    }
}

/// Points to `--survive`, if `--for` made the cut of a policy too short for a failover.
pub(super) fn hint(result: &RunResult) -> Option<String> {
    if result.made_from.is_none() || !result.expectations.is_empty() {
        return None;
    }
    let length_s = length_s(result)?;
    let is_short = length_s < result.environment.as_ref()?.failover().as_secs_f64();
    let untried = if is_ended_too_early(result) && is_short {
        "Leave out `--for` to try that."
    } else if is_ended_too_early(result) {
        "A longer `--for` tries that."
    } else if result.verdict == RunVerdict::Pass && is_short && result.figures.course.new_leader_s.is_none() {
        "The cut was shorter than a failover can take, so the run did not try one."
    } else {
        return None;
    };
    Some(format!(
        "{untried} `--survive {}s` asks whether the leader survives such a cut.",
        (length_s * 10.0).floor() / 10.0
    ))
}
