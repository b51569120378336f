//! Judges the scenario's expectations for one group.

use std::collections::BTreeMap;

use crate::verdict::recorded::RecordedRun;
use netsplit_history::{Group, setup};
use netsplit_protocol::events::{Checkpoint, Event};
use netsplit_scenario::{Evidence, Expectation, ExpectationVerdict, Judgement, Scenario};

/// Judgements, each by the index of its expectation in the scenario.
pub(super) type Judgements = BTreeMap<usize, Judgement>;

/// Judges the expectations that are meant for this cluster and this group. `evidence` is that of the group.
pub(super) fn judge(
    run: &RecordedRun<'_>,
    group: &Group<'_>,
    is_first_group: bool,
    evidence: &Evidence<'_>,
) -> Judgements {
    let setup = setup(&evidence.events);
    let events_until_abort = events_until_abort(group, evidence);
    let until_abort = events_until_abort.as_ref().map(|events| Evidence::new(events, run.timings));

    let mut judgements = Judgements::new();
    for (index, expectation) in run.scenario.expectations.iter().enumerate() {
        let is_meant = expectation.is_for(&setup, evidence)
            && group.name.is_none_or(|name| expectation.is_about(name, is_first_group));
        if !is_meant {
            continue;
        }
        let judgement = match &until_abort {
            None => expectation.judge(evidence),
            Some(until_abort) => judge_after_abort(expectation, until_abort, evidence),
        };
        judgements.insert(index, judgement);
    }
    judgements
}

/// Returns `None` if the run was not aborted.
fn events_until_abort(group: &Group<'_>, evidence: &Evidence<'_>) -> Option<Vec<Event>> {
    let abort = evidence.events.iter().find(|event| event.after() == Some(&Checkpoint::Aborted))?;
    Some(group.events.iter().filter(|event| event.boot_ns <= abort.boot_ns).cloned().collect())
}

/// Judges an expectation of an aborted run. Its verdict is unknown unless it had failed before the abort.
fn judge_after_abort(
    expectation: &Expectation,
    until_abort: &Evidence<'_>,
    whole: &Evidence<'_>,
) -> Judgement {
    if expectation.has_failed_for_good(until_abort) {
        return expectation.judge(until_abort);
    }
    // The scenario's faults did not last, so the rest of the record does not answer its question.
    let mut judgement = expectation.judge(whole);
    judgement.verdict = ExpectationVerdict::Error;
    judgement.at_s = None;
    "unknown, because the run was aborted".clone_into(&mut judgement.observed);
    judgement
}

/// Returns the expectations that have failed.
pub(super) fn failed<'s>(scenario: &'s Scenario, judgements: &Judgements) -> Vec<&'s Expectation> {
    let failed = judgements.iter().filter(|(_, judgement)| judgement.verdict == ExpectationVerdict::Fail);
    failed.map(|(index, _)| &scenario.expectations[*index]).collect()
}
