//! What every report says of a run's grounds: how the cluster ended, and what netsplit did not see.

use crate::{Tone, text::capitalised};
use netsplit_judge::{
    record::Accepted,
    verdict::{GapRecord, Ground, RunResult, RunVerdict},
};
use netsplit_model::{clock::in_seconds, document::in_a_row, events::GapCause};

pub(crate) const GAPS: &str = "Gaps in monitoring";

/// Returns the sentences. A baseline or a fault that holds needs no word, and the sentence of an invalid run has its reason.
pub(crate) fn sentences(result: &RunResult) -> Vec<(Tone, String)> {
    let grounds = &result.grounds;
    let is_known = |ground: &&Ground| **ground != Ground::default();
    let fault = Some(&grounds.fault).filter(|fault| {
        (fault.holds != Accepted::Yes || grounds.late_by_s.is_some()) && result.verdict != RunVerdict::Invalid
    });
    let (fault, recovery) = (fault.filter(is_known), Some(&grounds.recovery).filter(is_known));
    let sentence = |ground: &Ground| {
        let tone = match ground.holds {
            Accepted::Yes if *ground != grounds.fault => Tone::Good,
            Accepted::Yes | Accepted::Unknown => Tone::Change,
            Accepted::No => Tone::Bad,
        };
        (tone, format!("{}.", capitalised(&ground.said)))
    };
    let gaps = gaps_in_short(result).map(|sentence| (Tone::Change, sentence));
    let aborted = result.aborted.then(|| {
        (Tone::Change, "The run was aborted, so its results are those of a shorter fault.".to_owned())
    });
    let baseline = Some(&grounds.baseline).filter(|baseline| {
        result.recording.is_some() && baseline.holds != Accepted::Yes && is_known(baseline)
    });
    let cut_off = result.recording.as_ref().is_some_and(|recording| recording.cut_off).then(|| {
        (Tone::Change, "The recording lacks its end: netsplit was killed, or still records.".to_owned())
    });
    aborted
        .into_iter()
        .chain(cut_off)
        .chain(baseline.into_iter().chain(fault).chain(recovery).map(sentence))
        .chain(gaps)
        .collect()
}

/// Names only the longest gap. An overloaded machine makes dozens.
fn gaps_in_short(result: &RunResult) -> Option<String> {
    let gaps = &result.grounds.gaps;
    let longest = gap_in_words(gaps.iter().max_by(|one, other| one.length_s().total_cmp(&other.length_s()))?);
    let mut sentence = match gaps.len() {
        1 => format!("Monitoring had a gap {longest}."),
        count => format!("Monitoring had {count} gaps, the longest {longest}."),
    };
    if result.verdict != RunVerdict::Pass && gaps.iter().any(|gap| gap.cause == GapCause::Stall) {
        sentence += " Run it again when the machine is less busy.";
    }
    Some(sentence)
}

pub(crate) fn each_gap(result: &RunResult) -> impl Iterator<Item = String> {
    result.grounds.gaps.iter().map(gap_in_words)
}

fn gap_in_words(gap: &GapRecord) -> String {
    let (from, to) = (in_seconds(gap.from_s), gap.to_s.map_or_else(|| "the end".to_owned(), in_seconds));
    if gap.cause == GapCause::NoAnswer {
        return format!(
            "from {from} to {to}, for {}: {}",
            in_a_row(gap.of.iter().map(ToString::to_string), "and"),
            gap.why
        );
    }
    format!("from {from} to {to}: {}", gap.why)
}
