//! The expectations and observations, each with a link to the moment that decided.

use super::document::{RunData, event_link, pin};
use crate::{
    document::{Block, Link, Note, Text},
    timeline::signed,
    verdict::{expectation_sign, has_results},
};
use netsplit_scenario::{ExpectationVerdict, Judgement};

pub(super) fn blocks(run: &RunData<'_>) -> Vec<Block> {
    let mut notes = Vec::new();
    for (index, judgement) in run.result.expectations.iter().enumerate() {
        let mut note = expectation(judgement);
        if let Some(at_s) = judgement.at_s {
            let moment = Text::from(format!("at {} s", signed(at_s))).link(Link::Pin(pin(index)));
            let event = run.at(at_s).and_then(|event| event.line).map_or_default(event_link);
            note.text = note.text + " (" + Text::join([moment, event], ", ") + ")";
        }
        notes.push(note);
    }
    if notes.is_empty() || has_results(run.result) {
        return vec![Block::Notes(notes)];
    }
    vec![
        Block::paragraph("The run has no results, so these say nothing about the cluster."),
        Block::Notes(notes),
    ]
}

/// Returns whether an expectation was met, what it was, and what netsplit observed.
pub(crate) fn expectation(judgement: &Judgement) -> Note {
    let (symbol, tone) = expectation_sign(judgement.verdict);
    let word = match judgement.verdict {
        ExpectationVerdict::Pass => "met",
        ExpectationVerdict::Fail => "not met",
        ExpectationVerdict::Error => "not judged",
    };
    let observed = Text::with_code(&judgement.observed).tone(tone);
    Note::new(
        Text::from(format!("{symbol} {word}")).tone(tone),
        Text::with_code(&judgement.expected) + " — " + observed,
    )
}
