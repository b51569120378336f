//! The sentences of a verdict.

use std::fmt;

use super::{
    clients::end_for_clients,
    facts::{Caveat, Finding, end_in_the_verdict, has_applications_in_the_verdict, needed_help, other_unmet},
    short_cut::{hint, is_ended_too_early, seen_and_untried, survival},
    signs::expectation_sign,
};
use crate::{Tone, applications, text::capitalised};
use netsplit_check::verdict::{Criterion, RunResult, RunVerdict};
use netsplit_history::{Accepted, OutageEnd};
use netsplit_scenario::{ExpectationVerdict, Judgement};
use netsplit_spec::document::in_a_row;

const NO_REASON: &str = "no reason was recorded";

/// The pointer of a summary that says `UNKNOWN`, `INVALID`, `ERROR` or `INTERRUPTED`.
pub(crate) const ABOUT_INCONCLUSIVE_RUNS: &str =
    "The manual says what to do about an inconclusive run: docs/reports.md#inconclusive-runs";

/// What is said of an outage that is not judged.
pub(crate) const NO_LIMIT: &str = "No limit was set for it (`outage` in `[accept]`)";

/// Returns the verdict's own line.
pub(crate) fn sentence(result: &RunResult) -> String {
    sentences(result, true)
}

/// Returns the same without the verdict's reason, which an opening has given.
pub(crate) fn sentences_after_the_opening(result: &RunResult) -> String {
    sentences(result, false)
}

fn sentences(result: &RunResult, with_the_reason: bool) -> String {
    let mut all = Vec::from_iter(survival(result));
    if is_ended_too_early(result) {
        all.push(seen_and_untried(result));
    } else {
        all.extend(finding(result, with_the_reason));
    }
    all.extend(hint(result));
    all.join(" ")
}

/// Says what has decided the verdict, and how the outage ended.
fn finding(result: &RunResult, with_the_reason: bool) -> Vec<String> {
    let mut sentences = Vec::new();
    if let Some(end) = end_in_the_verdict(result) {
        sentences.push(end_in_words(result, end));
    }
    if has_applications_in_the_verdict(result) {
        sentences.extend(applications::sentences(&result.figures));
    }
    // The harm comes first after the word PASS, and where a broken cluster would read as an error of netsplit.
    let is_broken = result.verdict == RunVerdict::Error && result.grounds.recovery.holds == Accepted::No;
    let place = if is_broken || result.verdict == RunVerdict::Pass && needed_help(&result.figures) {
        sentences.len()
    } else {
        0
    };
    if with_the_reason {
        sentences.insert(place, Finding::of(result).to_string());
    }
    sentences
}

fn end_in_words(result: &RunResult, end: &OutageEnd) -> String {
    if let Some(recording) = &result.recording
        && let Some(sentence) = end_for_clients(result, &recording.outages, end)
    {
        return sentence;
    }
    if result.figures.outages.as_ref().is_some_and(|count| count.value > Some(1.0)) {
        return format!("In one outage, {end}.");
    }
    capitalised(&format!("{end}."))
}

/// Returns a line for each change that the run could not undo, with the command that undoes it.
pub(crate) fn left_behind(result: &RunResult) -> impl Iterator<Item = String> {
    result.left_behind.iter().map(|left| format!("Left behind: {left}"))
}

/// Returns a sentence for each expectation that did not pass, except for the one that the verdict names.
pub(crate) fn unmet(result: &RunResult) -> impl Iterator<Item = (Tone, String)> {
    other_unmet(result).map(|judgement| {
        let (_, tone) = expectation_sign(judgement.verdict);
        (tone, not_met(judgement))
    })
}

/// One sentence. It names a figure that decides, and leaves its value to the tile.
impl fmt::Display for Finding<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Pass { has_expectations: false, caveat: None } => {
                f.write_str("What happened is acceptable.")
            }
            Self::Pass { has_expectations: true, caveat: None } => {
                write!(f, "{}, and what happened is acceptable.", opening(true))
            }
            Self::Pass {
                has_expectations: false,
                caveat: Some(caveat @ Caveat::UselessStandbys { could_write: true, .. }),
            } => write!(f, "Clients could write, {caveat}."),
            Self::Pass { has_expectations, caveat: Some(caveat) } => {
                write!(f, "{}, {caveat}.", opening(*has_expectations))
            }
            Self::Unknown { has_expectations, undecided } => {
                let subjects = in_a_row(undecided.iter().map(subject), "and");
                if *has_expectations {
                    write!(f, "{}, but ", opening(true))?;
                }
                write!(f, "netsplit saw too little to judge {subjects}.")
            }
            Self::NotAcceptable { has_expectations, broken } => {
                let breaches = in_a_row(broken.iter().map(breach), "and");
                if *has_expectations {
                    write!(f, "{}, although no expectation failed.", capitalised(&breaches))
                } else {
                    write!(f, "{}.", capitalised(&breaches))
                }
            }
            Self::Fail { first } => f.write_str(&not_met(first)),
            Self::FailWithoutExpectation { reason } => {
                write!(f, "The run is {}.", reason.unwrap_or(NO_REASON))
            }
            Self::Invalid { reason, has_harm: true } => {
                write!(f, "The test is not valid: {}.", reason.unwrap_or(NO_REASON))
            }
            Self::Invalid { reason, has_harm: false } => {
                write!(f, "The run shows nothing about the cluster: {}.", reason.unwrap_or(NO_REASON))
            }
            Self::CutOff => f.write_str("What was recorded breaks no limit."),
            Self::EndedUnhealthy { is_recording } => {
                let what = if *is_recording { "recording" } else { "run" };
                write!(f, "The {what} ended while the cluster was not healthy, so its recovery is open.")
            }
            Self::LeftUnhealthy => f.write_str("The recording ended while the cluster was not healthy."),
            Self::Interrupted => f.write_str("The run was interrupted, so it has no verdict."),
            Self::Error { reason } => write!(f, "The run has no verdict: {}.", reason.unwrap_or(NO_REASON)),
        }
    }
}

/// The clause that follows the opening of a PASS.
impl fmt::Display for Caveat {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let listed = |harms: &[&str]| in_a_row(harms.iter().copied(), "and");
        match self {
            Self::AllowedHarm { harms } => {
                write!(f, "but it did harm that the scenario allows: {}", listed(harms))
            }
            Self::HarmWithinLimits { harms } => {
                write!(f, "but it did harm that breaks no limit: {}", listed(harms))
            }
            Self::UselessStandbys { unreplicated, read_outage, at_risk, .. } => {
                let reads = read_outage.iter().map(|time| format!("no read was answered for {time}"));
                let writes =
                    unreplicated.iter().map(|time| format!("no standby received the writes for {time}"));
                write!(f, "but {}", reads.chain(writes).collect::<Vec<_>>().join(", and "))?;
                match at_risk {
                    Some(at_risk) => write!(f, ". {}", capitalised(at_risk)),
                    None => Ok(()),
                }
            }
            Self::SeveralOutages => {
                f.write_str("but writes stopped several times, and no limit is set for that")
            }
            Self::OutageNeededHelp => f.write_str("and no limit is set for the outage"),
            Self::OpenOutage => {
                f.write_str("but the outage can be longer than what was seen, and no limit is set for it")
            }
            Self::NoFigures => f.write_str("but outage, lost writes and split brain are unknown"),
            Self::FailedReads => f.write_str("but some reads failed"),
            Self::Warned => f.write_str("but the test may be incomplete"),
        }
    }
}

fn opening(has_expectations: bool) -> &'static str {
    if has_expectations { "The cluster did what was expected" } else { "The run passes" }
}

/// Names a criterion that could not be judged.
fn subject(criterion: &Criterion<'_>) -> &'static str {
    match criterion {
        Criterion::Figure(row) => row.subject().0,
        Criterion::Recovery => "the recovery",
        Criterion::NothingLeftBehind => "whether the run left changes behind",
        Criterion::FaultLasted => "whether the fault was as written",
    }
}

/// Says that a criterion is broken.
fn breach(criterion: &Criterion<'_>) -> &'static str {
    match criterion {
        Criterion::Figure(row) => row.subject().1,
        Criterion::Recovery => "the cluster did not recover in time",
        Criterion::NothingLeftBehind => "the run left changes behind",
        Criterion::FaultLasted => "the fault was not as written",
    }
}

fn not_met(judgement: &Judgement) -> String {
    let Judgement { expected, observed, .. } = judgement;
    if judgement.verdict != ExpectationVerdict::Fail {
        format!("The expectation «{expected}» could not be judged: {observed}.")
    } else if judgement.limits_a_figure {
        // The figure has the number, and that of all clients.
        format!("The expectation «{expected}» was not met.")
    } else {
        format!("The expectation «{expected}» was not met: {observed}.")
    }
}
