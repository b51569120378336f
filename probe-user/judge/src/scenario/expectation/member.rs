//! Expectations about a node's membership in the cluster.

use super::{Evaluation, Evidence, Window};
use crate::record::member_back;

/// Checks that every node that was cut took part again after the last revert.
pub(super) fn back(evidence: &Evidence<'_>, window: &Window) -> Evaluation {
    let what = "the nodes that were cut take part again";
    let back = member_back(&evidence.events).map(|(_, back)| back);
    let mut evaluation = window.judge_first(what, evidence, |_| back);
    if back.is_none() && evaluation.observed.starts_with("never") {
        evaluation.observed += " (or they had never stopped taking part)";
    }
    evaluation
}
