//! The labels and colours of verdicts.

use super::facts::gravest_caveat;
use crate::{Tone, applications, document::Text};
use netsplit_check::verdict::{RunResult, RunVerdict, proof::Proven};
use netsplit_history::{Figures, OutageEnd};
use netsplit_scenario::ExpectationVerdict;
use netsplit_spec::document::in_a_row;

pub(crate) fn verdict_word(result: &RunResult) -> (&'static str, Tone) {
    if result.interrupted && result.verdict == RunVerdict::Error {
        return ("INTERRUPTED", Tone::Change);
    }
    let tone = match result.verdict {
        // A run that does not wait for the recovery can pass while the cluster is not healthy.
        RunVerdict::Pass if result.grounds.ended_unhealthy => Tone::Change,
        RunVerdict::Pass => tone_of_pass([&result.figures]),
        RunVerdict::Unknown | RunVerdict::Invalid => Tone::Change,
        RunVerdict::NotAcceptable | RunVerdict::Fail | RunVerdict::Error => Tone::Bad,
    };
    (word_of(result.verdict), tone)
}

pub(crate) fn word_of(verdict: RunVerdict) -> &'static str {
    match verdict {
        RunVerdict::Pass => "PASS",
        RunVerdict::Unknown => "UNKNOWN",
        RunVerdict::NotAcceptable => "NOT ACCEPTABLE",
        RunVerdict::Fail => "FAIL",
        RunVerdict::Invalid => "INVALID",
        RunVerdict::Error => "ERROR",
    }
}

/// Returns a verdict for a title, with the harm that it would hide: `PASS, with lost writes`.
pub(crate) fn verdict_in_title(word: &str, tone: Tone, hidden_harm: &[&str]) -> Text {
    if hidden_harm.is_empty() {
        return Text::from(word).tone(tone);
    }
    Text::from(format!("{word}, with {}", in_a_row(hidden_harm.iter().copied(), "and"))).tone(tone)
}

/// Returns the colour for runs that have passed. Green means that no harm was seen, and that the cluster ended each outage itself.
pub(crate) fn tone_of_pass<'f>(runs: impl IntoIterator<Item = &'f Figures>) -> Tone {
    if runs.into_iter().all(|figures| {
        gravest_caveat(figures).is_none()
            && matches!(figures.outage_end, None | Some(OutageEnd::Cluster))
            && !applications::need_a_look(figures)
    }) {
        Tone::Good
    } else {
        Tone::Change
    }
}

pub(crate) fn expectation_sign(verdict: ExpectationVerdict) -> (&'static str, Tone) {
    match verdict {
        ExpectationVerdict::Pass => ("✓", Tone::Good),
        ExpectationVerdict::Fail => ("✗", Tone::Bad),
        ExpectationVerdict::Error => ("?", Tone::Change),
    }
}

pub(crate) fn edge_tone(proven: Proven) -> Tone {
    match proven {
        Proven::Confirmed => Tone::Good,
        Proven::Partly | Proven::Unproven | Proven::NoTraffic => Tone::Change,
        Proven::Leaked => Tone::Bad,
    }
}
