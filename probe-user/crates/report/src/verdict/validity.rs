//! Whether the numbers of a run are results, and the harm that counts even if they are not.

use netsplit_check::verdict::{RunResult, RunVerdict, figures::all_rows};
use netsplit_history::{Accepted, Course, FigureKind, Figures, Harm, ZeroFrom};
use netsplit_run::suite::{RunRecord, SuiteVerdict};
use netsplit_spec::document::in_a_row;

/// Returns whether the run has measured what its faults do. An error after the first fault leaves the results, as far as they were seen.
pub(crate) fn has_results(result: &RunResult) -> bool {
    match result.verdict {
        RunVerdict::Invalid => false,
        RunVerdict::Error if !result.has_begun() || result.grounds.baseline.holds == Accepted::No => false,
        RunVerdict::Error => {
            result.recording.is_some() || has_fault(&result.figures.course) || !is_cut_short(result)
        }
        RunVerdict::Pass | RunVerdict::Unknown | RunVerdict::NotAcceptable | RunVerdict::Fail => true,
    }
}

/// Returns the same for a run of a suite. Its RTO is unknown if the cluster was not healthy before the fault.
pub(crate) fn has_results_in_a_suite(run: &RunRecord) -> bool {
    let Some(figures) = &run.figures else { return false };
    match run.verdict {
        SuiteVerdict::Invalid => false,
        SuiteVerdict::Error | SuiteVerdict::Interrupted => {
            has_fault(&figures.course) && figures.outage.value.is_some()
        }
        _ => true,
    }
}

fn has_fault(course: &Course) -> bool {
    course.zero.is_some_and(|zero| zero != ZeroFrom::Start)
}

fn is_cut_short(result: &RunResult) -> bool {
    result.interrupted || result.steps.iter().any(|step| step.error.is_some() || step.to_s.is_none())
}

/// Returns whether a figure is about wrong data or a split brain.
pub(crate) fn is_grave(kind: FigureKind) -> bool {
    matches!(kind.row().harm, Harm::WrongData | Harm::SplitBrain)
}

/// Names the wrong data and the split brains of a run. A fault that was not as written is no excuse for those.
pub(crate) fn grave_harms(figures: &Figures) -> Vec<&'static str> {
    let has_lost_elsewhere = figures.uncounted.iter().any(|client| client.lost_writes > 0);
    let has_vanished_rows = figures.uncounted.iter().any(|client| client.seen_then_lost > 0);
    let mut harms = Vec::new();
    for row in all_rows(figures) {
        if is_grave(row.kind) && (row.shows_harm() || row.is_about_lost_writes() && has_lost_elsewhere) {
            harms.extend(row.kind.row().harm_name);
        } else if row.is_about_lost_writes() && has_vanished_rows {
            harms.push("rows that were read and then vanished");
        }
    }
    harms
}

/// Returns the sentence for such harm in a run without results.
pub(crate) fn harm_without_results(result: &RunResult) -> Option<String> {
    let harms = grave_harms(&result.figures);
    if harms.is_empty() {
        return None;
    }
    let test = if result.verdict == RunVerdict::Invalid { "invalid" } else { "incomplete" };
    Some(format!("netsplit saw {} in this {test} test.", in_a_row(harms, "and")))
}
