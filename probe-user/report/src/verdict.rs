//! The words and colours for the verdicts of a run, of its expectations and of its edges.

use crate::{Tone, applications, text::capitalised};
use netsplit_judge::{
    record::{Accepted, Figures, OutageEnd},
    scenario::{ExpectationVerdict, Judgement},
    verdict::{
        RunResult, RunVerdict,
        figures::{all_rows, harms},
        proof::Proven,
    },
};
use netsplit_model::document::in_a_row;

pub(super) fn verdict_word(result: &RunResult) -> (&'static str, Tone) {
    match result.verdict {
        RunVerdict::Pass => ("PASS", tone_of_pass([&result.figures])),
        RunVerdict::Unknown => ("UNKNOWN", Tone::Change),
        RunVerdict::NotAcceptable => ("NOT ACCEPTABLE", Tone::Bad),
        RunVerdict::Fail => ("FAIL", Tone::Bad),
        RunVerdict::Invalid => ("INVALID", Tone::Change),
        RunVerdict::Error => ("ERROR", Tone::Bad),
    }
}

/// Returns the colour for runs that have passed. Lost writes and a split brain are never green.
pub(super) fn tone_of_pass<'f>(runs: impl IntoIterator<Item = &'f Figures>) -> Tone {
    if runs.into_iter().all(|figures| {
        harms(figures).is_empty() && !has_unjudged_outages(figures) && !applications::need_a_look(figures)
    }) {
        Tone::Good
    } else {
        Tone::Change
    }
}

/// What is said of an outage that is not judged.
pub(super) const NO_LIMIT: &str = "No limit was set for it (`outage` in `[accept]`)";

/// Returns whether the outage can be longer than what was seen, and has no limit. Nothing then says that it is acceptable.
pub(super) fn has_open_outage(figures: &Figures) -> bool {
    figures.outage.at_least && figures.outage.limit.is_none()
}

/// Returns whether there were several outages, and neither their number nor their sum has a limit.
fn has_unjudged_outages(figures: &Figures) -> bool {
    figures.outages.is_some()
        && figures.outages.iter().chain(&figures.total_outage).all(|it| it.limit.is_none())
}

/// Returns how the outage ended, if the cluster did not end it.
pub(super) fn end_with_help(figures: &Figures) -> Option<&OutageEnd> {
    figures.outage_end.as_ref().filter(|end| end.needed_help())
}

/// Returns how the outage ended, if the verdict's own line says that.
pub(super) fn end_in_the_verdict(result: &RunResult) -> Option<&OutageEnd> {
    if result.verdict == RunVerdict::Invalid || result.interrupted {
        return None;
    }
    end_with_help(&result.figures)
}

/// Returns the verdict's own line.
pub(super) fn sentence(result: &RunResult) -> String {
    let mut sentences = vec![verdict_in_words(result)];
    if let Some(end) = end_in_the_verdict(result) {
        sentences.push(format!("{}.", capitalised(&end.to_string())));
    }
    if has_applications_in_the_verdict(result) {
        sentences.extend(applications::sentences(&result.figures));
    }
    sentences.join(" ")
}

pub(super) fn has_applications_in_the_verdict(result: &RunResult) -> bool {
    result.figures.cluster_outage.is_some()
        && !matches!(result.verdict, RunVerdict::Invalid | RunVerdict::Error)
}

/// Returns the verdict in one sentence. It names a figure that decides, and leaves its value to the tile.
fn verdict_in_words(result: &RunResult) -> String {
    let reason = result.reason.as_deref().unwrap_or("no reason was recorded");
    let expected = if result.expectations.is_empty() {
        "The scenario expects nothing"
    } else {
        "The cluster did what was expected"
    };
    let harms = harms(&result.figures);
    let needed_help = end_with_help(&result.figures).is_some()
        || result
            .figures
            .applications
            .iter()
            .flat_map(|application| &application.end)
            .any(OutageEnd::needed_help);
    match result.verdict {
        RunVerdict::Pass if !harms.is_empty() => {
            let has_lost = result.figures.uncounted.iter().any(|met| met.lost_writes > 0);
            let is_allowed = has_lost || all_rows(&result.figures).any(|row| row.needs_reason());
            let which = if is_allowed { "the scenario allows" } else { "breaks no limit" };
            format!("{expected}, but it did harm that {which}: {}.", in_a_row(harms, "and"))
        }
        RunVerdict::Pass if has_unjudged_outages(&result.figures) => {
            format!("{expected}, but writes stopped several times, and the scenario sets no limit for that.")
        }
        RunVerdict::Pass if needed_help && result.figures.outage.limit.is_none() => {
            format!("{expected}, and no limit is set for the outage.")
        }
        RunVerdict::Pass if has_open_outage(&result.figures) => {
            format!(
                "{expected}, but the outage can be longer than what was seen, and the scenario sets no limit for it."
            )
        }
        RunVerdict::Pass if result.figures.each().iter().all(|figure| figure.value.is_none()) => {
            format!("{expected}, but outage, lost writes and split brain are unknown.")
        }
        RunVerdict::Pass => format!("{expected}, and what happened is acceptable."),
        RunVerdict::Unknown => {
            format!(
                "{expected}, but netsplit saw too little to judge {}.",
                deciding(result, Accepted::Unknown)
            )
        }
        RunVerdict::NotAcceptable => {
            format!("No expectation failed, but {}, which is not acceptable.", deciding(result, Accepted::No))
        }
        RunVerdict::Fail => {
            first_failed(result).map_or_else(|| format!("The run is {reason}."), |one| not_met(one).1)
        }
        RunVerdict::Invalid => format!("The run shows nothing about the cluster: {reason}."),
        RunVerdict::Error if result.interrupted => {
            "The run was interrupted, so it has no verdict.".to_owned()
        }
        RunVerdict::Error => format!("The run has no verdict: {reason}."),
    }
}

/// Names the figures and the grounds that are unknown, or says which are not acceptable.
fn deciding(result: &RunResult, judged: Accepted) -> String {
    let rows = all_rows(&result.figures).filter(|row| row.figure.accepted == judged);
    let mut all: Vec<_> = rows.map(|row| row.subject()).collect();
    let (grounds, is_bad) = (&result.grounds, judged == Accepted::No);
    let has_recovery = grounds.recovery_limit_s.is_some() && grounds.recovery.holds == judged;
    all.extend(has_recovery.then_some(("the recovery", "the cluster did not recover in time")));
    all.extend((is_bad && !result.left_behind.is_empty()).then_some(("", "the run left changes behind")));
    all.extend(all.is_empty().then_some(("whether the fault lasted", "the fault did not last")));
    in_a_row(all.into_iter().map(|(unknown, bad)| if is_bad { bad } else { unknown }), "and")
}

fn first_failed(result: &RunResult) -> Option<&Judgement> {
    let mut all = result.expectations.iter().filter(|_| result.verdict == RunVerdict::Fail);
    all.find(|one| one.verdict == ExpectationVerdict::Fail)
}

fn not_met(one: &Judgement) -> (Tone, String) {
    let Judgement { expected, observed, verdict, .. } = one;
    let (_, tone) = expectation_sign(*verdict);
    let how = if *verdict == ExpectationVerdict::Fail { "was not met" } else { "could not be judged" };
    // The figure has the number, and that of all clients.
    let is_said = one.limits_a_figure && *verdict == ExpectationVerdict::Fail;
    let observed = if is_said { String::new() } else { format!(": {observed}") };
    (tone, format!("The expectation «{expected}» {how}{observed}."))
}

/// Returns a sentence for each expectation that did not pass, except for the one that the verdict names.
/// A run that was cut short cannot judge them anyway.
pub(super) fn unmet(result: &RunResult) -> impl Iterator<Item = (Tone, String)> {
    let first = first_failed(result);
    let is_cut_short = result.interrupted || result.steps.iter().any(|step| step.to_s.is_none());
    let all = result.expectations.iter().filter(move |one| match one.verdict {
        ExpectationVerdict::Pass => false,
        ExpectationVerdict::Fail => first != Some(*one),
        ExpectationVerdict::Error => !is_cut_short,
    });
    all.map(not_met)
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

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_judge::{record::story::Story, scenario::Scenario};

    #[test]
    fn a_pass_says_that_the_outage_ended_only_with_its_fault() {
        let scenario =
            Scenario::parse("s.toml", "s", "title = 't'\nexpect = []\nstep = [{ wait = '1s' }]").unwrap();
        let cut = Story::healthy().writing(-8.0, 0.1).applied(0.0, "pg1").write(30.0, 29.9, "failed");
        let story = cut.reverted(30.0, "pg1").writing(31.0, 35.0).rows(35.5, &[]).over(36.0, 1, None);
        let result = RunResult::of("r", &scenario, &story.events);
        assert_eq!(crate::closing(&result, crate::Paint::Plain).matches("came back only").count(), 1);
        assert_eq!(
            sentence(&result),
            "The scenario expects nothing, and no limit is set for the outage. Writes came back only after the cut was reverted."
        );
    }
}
