//! The result of a row in one sentence.

use super::table::unmet;
use crate::{text::capitalised, verdict::end_with_help};
use netsplit_judge::{
    record::{Accepted, Figures, WRITE_PAUSE},
    scenario::ExpectationVerdict,
    suite::{RunRecord, ScenarioRecord, SuiteVerdict},
    verdict::figures::{all_rows, compare, harms, rows, waited_longer},
};
use netsplit_model::document::in_a_row;

/// Says why a row did not pass, or else what its clients met.
pub(super) fn sentence(row: &ScenarioRecord) -> String {
    let clauses = match row.runs.iter().find(|run| run.verdict == row.verdict) {
        None => vec!["the suite ended before this scenario".to_owned()],
        Some(_) if row.verdict == SuiteVerdict::Pass => passed(row),
        Some(run) => with_end_of_outage(not_passed(run), run),
    };
    let text = format!("{}.", clauses.join("; ").trim_end_matches('.'));
    let first_word = text.split([' ', ':', '.']).next().unwrap_or_default();
    // A name such as `pg1` keeps its spelling.
    if first_word == "netsplit" || !first_word.chars().all(char::is_alphabetic) {
        return text;
    }
    capitalised(&text)
}

pub(super) fn figures_of(row: &ScenarioRecord) -> impl Iterator<Item = &Figures> {
    row.runs.iter().filter_map(|run| run.figures.as_ref())
}

/// Names the harm of all runs of a row.
pub(super) fn harms_of(row: &ScenarioRecord) -> Vec<&'static str> {
    let mut all: Vec<_> = figures_of(row).flat_map(harms).collect();
    all.sort_unstable();
    all.dedup();
    all
}

fn passed(row: &ScenarioRecord) -> Vec<String> {
    let mut clauses = Vec::from_iter(figures_of(row).max_by(|one, other| compare(one, other, 0)).map(outage));
    clauses.extend(figures_of(row).find_map(end_with_help).map(ToString::to_string));
    clauses.extend(figures_of(row).find_map(waited_longer));
    let harm = harms_of(row);
    if !harm.is_empty() {
        clauses.push(format!("the test caused {}", in_a_row(harm, "and")));
    } else if figures_of(row)
        .all(|figures| figures.lost_writes.value.is_some() && !figures.lost_writes.at_least)
    {
        clauses.push("no acknowledged write was lost".to_owned());
    }
    clauses
}

fn outage(figures: &Figures) -> String {
    match figures.outage.value {
        None => "it is unknown whether clients could write".to_owned(),
        Some(seconds) if seconds < WRITE_PAUSE.as_secs_f64() && !figures.outage.at_least => {
            "clients kept writing".to_owned()
        }
        Some(_) => format!("clients could not write for {}", rows(figures)[0].value()),
    }
}

/// Adds that the cluster did not end the outage itself, unless a clause has said it. The RTO is then only the fault's length.
fn with_end_of_outage(mut clauses: Vec<String>, run: &RunRecord) -> Vec<String> {
    if run.verdict <= SuiteVerdict::Fail
        && let Some(end) = run.figures.as_ref().and_then(end_with_help)
    {
        let end = end.to_string();
        if !clauses.iter().any(|clause| clause.contains(&end)) {
            clauses.push(end);
        }
    }
    clauses
}

fn not_passed(run: &RunRecord) -> Vec<String> {
    let failed: Vec<_> = unmet(run).filter(|judged| judged.verdict == ExpectationVerdict::Fail).collect();
    if run.verdict != SuiteVerdict::Fail || failed.is_empty() {
        return vec![run.reason.clone().unwrap_or_else(|| "the record has no reason".to_owned())];
    }
    // The reason of such a run has only the names of its expectations.
    let mut clauses = vec![format!("expected: {}; observed: {}", failed[0].expected, failed[0].observed)];
    match failed.len() - 1 {
        0 => {}
        1 => clauses.push("1 more expectation failed".to_owned()),
        more => clauses.push(format!("{more} more expectations failed")),
    }
    let broken = run.figures.iter().flat_map(all_rows).filter(|row| row.figure.accepted == Accepted::No);
    clauses.extend(broken.map(|row| row.reason()));
    if run.healing.as_ref().is_some_and(|healing| healing.lost.is_some()) {
        clauses.push("the cluster did not come back".to_owned());
    }
    clauses
}
