//! What every report says of a run's grounds: how the cluster ended, and what netsplit did not see.

use crate::{Tone, text::capitalised};
use netsplit_judge::{
    record::Accepted,
    verdict::{Ground, RunResult, RunVerdict},
};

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
    let gaps = (!grounds.gaps.is_empty())
        .then(|| (Tone::Change, format!("Gaps in the record: {}.", grounds.coverage.said)));
    let aborted = result.aborted.then(|| {
        (Tone::Change, "The run was aborted, so its figures are those of a shorter fault.".to_owned())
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
