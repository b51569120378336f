//! Describes the differences between a cluster and the procedure, in one sentence each.

use super::{DeviationRecord, RunResult};
use netsplit_scenario::{Judgement, Scenario};
use netsplit_spec::cluster::PatroniSetup;

/// Returns what was observed for each expectation, such as `leader lost: after 21.3 s`.
pub fn measured(result: &RunResult) -> Vec<String> {
    result.expectations.iter().filter(|one| one.in_table).map(in_words).collect()
}

/// Returns the procedure's claims that are wrong on this cluster. Only a run that passed has measured the real behaviour.
pub fn deviations(result: &RunResult) -> Vec<String> {
    result.deviations.iter().map(|one| sentence(one, result)).collect()
}

fn sentence(one: &DeviationRecord, result: &RunResult) -> String {
    let claim = one.claim.as_deref().unwrap_or("nothing");
    let DeviationRecord { instead, because, shown_by, .. } = one;
    let shown = if shown_by.is_empty() {
        measured(result)
    } else {
        result.expectations.iter().filter(|judged| shown_by.contains(&judged.name)).map(in_words).collect()
    };
    let shown = if shown.is_empty() { String::new() } else { format!(" ({})", shown.join("; ")) };
    if result.verdict.is_as_expected() {
        format!("document claims «{claim}»; measured: {instead}{shown}, because {because}")
    } else {
        format!(
            "document claims «{claim}»; expected: {instead}, because {because}; this run did not show it{shown}"
        )
    }
}

/// Returns the observation after the expectation's name.
fn in_words(judged: &Judgement) -> String {
    format!("{}: {}", judged.name.replace('-', " "), judged.observed)
}

/// Returns the scenario's deviations for this cluster.
pub(super) fn recorded(scenario: &Scenario, setup: &PatroniSetup) -> Vec<DeviationRecord> {
    let here = scenario.deviations.iter().filter(|deviation| deviation.when.holds(setup));
    here.map(|deviation| DeviationRecord {
        claim: deviation.claim.clone().or_else(|| scenario.document.clone()),
        instead: deviation.instead.clone(),
        because: deviation.because.clone(),
        shown_by: deviation.shown_by.clone(),
    })
    .collect()
}
