//! What every report says of a run's grounds: how the cluster ended, and what netsplit did not see.

use crate::{Tone, text::capitalised, verdict::has_results};
use netsplit_base::clock::in_seconds;
use netsplit_check::verdict::{GapRecord, Ground, Grounds, RunResult, RunVerdict};
use netsplit_history::Accepted;
use netsplit_protocol::events::GapCause;
use netsplit_spec::document::in_a_row;

pub(crate) const GAPS: &str = "Gaps in monitoring";

const ABORTED: &str = "The run was aborted, so its results are those of a shorter fault.";
const CUT_OFF: &str = "The recording lacks its end: netsplit was killed, or still records.";

/// Returns the sentences, other than that of the gaps. A baseline or a fault that holds needs no word, and the sentence of an invalid run has its reason.
pub(crate) fn sentences(result: &RunResult) -> Vec<(Tone, String)> {
    let Grounds { baseline, fault, recovery, late_by_s, .. } = &result.grounds;
    let mut sentences = Vec::new();
    let has_stopped = result.pair.as_ref().is_some_and(|pair| pair.stopped_because.is_some());
    if result.aborted && !has_stopped && has_results(result) {
        sentences.push((Tone::Change, ABORTED.to_owned()));
    }
    if let Some(recording) = &result.recording {
        if recording.cut_off {
            sentences.push((Tone::Change, CUT_OFF.to_owned()));
        }
        if baseline.holds != Accepted::Yes {
            sentences.extend(in_words(baseline, Tone::Good));
        }
    }
    if (fault.holds != Accepted::Yes || late_by_s.is_some()) && result.verdict != RunVerdict::Invalid {
        sentences.extend(in_words(fault, Tone::Change));
    }
    // The time of a recovery is a result. But the user always has to know of a cluster that is not healthy.
    if has_results(result) || recovery.holds != Accepted::Yes {
        sentences.extend(in_words(recovery, Tone::Good));
    }
    sentences
}

/// Returns `None` if nothing is known of it.
fn in_words(ground: &Ground, if_it_holds: Tone) -> Option<(Tone, String)> {
    if *ground == Ground::default() {
        return None;
    }
    let tone = match ground.holds {
        Accepted::Yes => if_it_holds,
        Accepted::Unknown => Tone::Change,
        Accepted::No => Tone::Bad,
    };
    Some((tone, format!("{}.", capitalised(&ground.said))))
}

pub(crate) fn number_of_gaps(result: &RunResult) -> Option<String> {
    match result.grounds.gaps.len() {
        0 => None,
        1 => Some("Monitoring had a gap.".to_owned()),
        count => Some(format!("Monitoring had {count} gaps.")),
    }
}

/// Names only the longest gap. An overloaded machine makes dozens.
pub(crate) fn gaps_in_short(result: &RunResult) -> Option<String> {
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
