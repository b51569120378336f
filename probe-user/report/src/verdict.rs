//! The words and colours for the verdicts of a run, of its expectations and of its edges.

use crate::Tone;
use netsplit_judge::{
    record::{Figures, TwoHolders},
    scenario::ExpectationVerdict,
    verdict::{
        NOT_AS_EXPECTED, RunResult, RunVerdict,
        figures::{accepted_because, lost_elsewhere, rows, two_pods},
        proof::Proven,
    },
};

pub(super) fn verdict_word(verdict: RunVerdict) -> (&'static str, Tone) {
    match verdict {
        RunVerdict::Pass => ("PASS", Tone::Good),
        RunVerdict::Unknown => ("UNKNOWN", Tone::Change),
        RunVerdict::NotAcceptable => ("NOT ACCEPTABLE", Tone::Bad),
        RunVerdict::Fail => ("FAIL", Tone::Bad),
        RunVerdict::Invalid => ("INVALID", Tone::Change),
        RunVerdict::Error => ("ERROR", Tone::Bad),
    }
}

/// What is said of an outage that is not judged.
pub(super) const NO_LIMIT: &str = "No limit was set for it (`outage` in `[accept]`)";

/// Returns whether the outage can be longer than what was seen, and has no limit. Nothing then says that it is acceptable.
pub(super) fn has_open_outage(figures: &Figures) -> bool {
    figures.outage.at_least && figures.outage.limit.is_none()
}

/// Explains the verdict for this run. Lost writes, two holders of an address and two primary pods are said, whatever the verdict is.
pub(super) fn verdict_sentence(result: &RunResult) -> String {
    let lost = lost_elsewhere(&result.figures).map(|lost| format!(" The client {lost}."));
    let held = result.metrics.two_holders.first().map(|TwoHolders { address, held }| {
        format!(" {} held {address} at the same time.", held.nodes.join(" and "))
    });
    let pods = two_pods(&result.figures).map(|pods| format!(" In Kubernetes, {pods}."));
    [Some(judged(result)), lost, held, pods].into_iter().flatten().collect()
}

/// Returns whether netsplit has no way to measure any figure on this system.
fn measures_nothing(result: &RunResult) -> bool {
    result.environment.as_ref().and_then(|on| on.system.as_ref()?.why_no_client()).is_some()
        && result.figures.each().iter().all(|figure| figure.value.is_none())
}

fn judged(result: &RunResult) -> String {
    let all = result.expectations.len();
    let failed = result.expectations.iter().filter(|one| one.verdict == ExpectationVerdict::Fail).count();
    let reason = result.reason.as_deref().unwrap_or("no reason was recorded");
    let expected = match all {
        0 => "Nothing was expected of the cluster".to_owned(),
        1 => "The cluster did what was expected of it".to_owned(),
        all => format!("The cluster did all {all} things that were expected of it"),
    };
    match result.verdict {
        RunVerdict::Pass if has_open_outage(&result.figures) => {
            let [outage, ..] = rows(&result.figures);
            let because = accepted_because(result)
                .map(|because| format!(" The rest is acceptable, because: {because}"));
            format!(
                "{expected}. The outage lasted {}: {}. {NO_LIMIT}.{}",
                outage.value(),
                outage.figure.rests_on,
                because.unwrap_or_default()
            )
        }
        RunVerdict::Pass => match accepted_because(result) {
            Some(because) => format!("{expected}. What happened is acceptable, because: {because}"),
            None if measures_nothing(result) => {
                format!("{expected}. Outage, lost writes and split brain are unknown.")
            }
            None => format!("{expected}, and what happened is acceptable."),
        },
        RunVerdict::Unknown => format!("{expected}. Whether it is acceptable is unknown: {reason}."),
        RunVerdict::NotAcceptable => format!("{expected}, but that is not acceptable: {reason}."),
        RunVerdict::Fail => {
            let names = reason.trim_start_matches(NOT_AS_EXPECTED);
            format!("{failed} of {all} expectations were not met: {names}.")
        }
        RunVerdict::Invalid => format!("The run shows nothing about the cluster: {reason}."),
        RunVerdict::Error => format!("The run could not be made or judged: {reason}."),
    }
}

/// Returns a line for each change that the run could not undo, with the command that undoes it.
pub(super) fn left_behind(result: &RunResult) -> impl Iterator<Item = String> {
    result.left_behind.iter().map(|left| format!("Left behind: {left}"))
}

pub(super) fn expectation_sign(verdict: ExpectationVerdict) -> (&'static str, Tone) {
    match verdict {
        ExpectationVerdict::Pass => ("✓", Tone::Good),
        ExpectationVerdict::Fail => ("✗", Tone::Bad),
        ExpectationVerdict::Error => ("?", Tone::Change),
    }
}

pub(super) fn edge_tone(proven: Proven) -> Tone {
    match proven {
        Proven::Confirmed => Tone::Good,
        Proven::Partly | Proven::Unproven | Proven::NoTraffic => Tone::Change,
        Proven::Leaked => Tone::Bad,
    }
}
