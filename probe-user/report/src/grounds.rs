//! What every report says of a run's grounds: how the cluster ended, and what netsplit did not see.

use crate::{Tone, text::capitalised};
use netsplit_judge::{
    record::Accepted,
    verdict::{Ground, RunResult},
};

/// Returns the sentences. A ground that decides the verdict is in its reason, and a baseline or a fault that holds needs no word.
pub(crate) fn sentences(result: &RunResult) -> Vec<(Tone, String)> {
    let grounds = &result.grounds;
    let is_new = |ground: &&Ground| {
        **ground != Ground::default()
            && result.reason.as_ref().is_none_or(|reason| !reason.contains(&ground.said))
    };
    let fault = Some(&grounds.fault).filter(|fault| fault.holds == Accepted::No).filter(is_new);
    let recovery = Some(&grounds.recovery).filter(|_| result.has_begun()).filter(is_new);
    let sentence = |ground: &Ground| {
        let tone = match ground.holds {
            Accepted::Yes => Tone::Good,
            Accepted::Unknown => Tone::Change,
            Accepted::No => Tone::Bad,
        };
        (tone, format!("{}.", capitalised(&ground.said)))
    };
    let gaps = (!grounds.gaps.is_empty())
        .then(|| (Tone::Change, format!("Gaps in the record: {}.", grounds.coverage.said)));
    fault.into_iter().chain(recovery).map(sentence).chain(gaps).collect()
}
