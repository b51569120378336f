//! Runs a comparison: every combination, many times over, on one lab or on several side by side.

use std::{path::Path, time::Instant};

use jiff::Timestamp;

use super::{
    Comparison, ComparisonJournalEntry, ComparisonSettings, JOURNAL, Variant,
    design::{PlannedRun, design},
};
use crate::{
    crew::{ClusterPool, Crew, CrewListener, CrewNotice, GoOn, Job},
    journal::{Journal, JournalError},
    rebuild::name,
};

/// Runs a comparison into a new directory. Each pool makes one run at a time. The variants are in the order of the settings' `cells`.
///
/// Errors after the journal was begun become part of the result. `stop` is called often; once it returns true, the current runs
/// revert their cuts and report, and the comparison covers the runs made so far.
pub fn run(
    settings: &ComparisonSettings,
    variants: &[Variant],
    directory: &Path,
    pools: &mut [&mut dyn ClusterPool],
    stop: &(dyn Fn() -> bool + Sync),
    progress: &mut dyn CrewListener,
) -> Result<Comparison, JournalError> {
    let began = Instant::now();
    let mut journal = Journal::create(directory, JOURNAL)?;
    journal
        .append_masked(ComparisonJournalEntry::Begun { at: Timestamp::now(), settings: settings.clone() })?;
    let runs = design(variants.len(), settings.repeat, settings.seed);
    let job = |&PlannedRun { cell, repetition }: &PlannedRun| {
        let Variant { name, prepared, backend, .. } = &variants[cell];
        let directory = format!("{name}-{repetition}");
        Job { id: name, prepared, backend: *backend, repetition, directory }
    };
    let jobs = runs.iter().map(job).collect();
    let crew = Crew { jobs, directory, go_on: GoOn::WhileAllLabsStand, stop };
    let mut write = |notice: &CrewNotice<'_>| {
        entry_of(notice, &runs).map_or(Ok(()), |entry| journal.append_masked(entry))
    };
    let outcome = crew.work(pools, &mut write, progress)?;
    let took_s = began.elapsed().as_secs_f64();
    journal.append_masked(ComparisonJournalEntry::Ended {
        took_s,
        interrupted: stop(),
        stopped: outcome.stopped,
    })?;
    Ok(Comparison::of(&name(directory), journal.entries(), &outcome.runs))
}

/// Returns the journal's entry for a notice, if it has one.
fn entry_of(notice: &CrewNotice<'_>, runs: &[PlannedRun]) -> Option<ComparisonJournalEntry> {
    let lab = |lab: &str, what: &str, took_s: f64, error: Option<&str>| ComparisonJournalEntry::Lab {
        lab: lab.to_owned(),
        what: what.to_owned(),
        took_s,
        error: error.map(str::to_owned),
    };
    Some(match *notice {
        CrewNotice::LabEnds(work, took, error) => {
            lab(work.lab, if work.makes { "made" } else { "removed" }, took.as_secs_f64(), error)
        }
        CrewNotice::HealingEnds { lab: name, took, healed, .. } => {
            lab(name, "healed", took.as_secs_f64(), healed.err())
        }
        CrewNotice::Ran { number, job, lab: Some(lab), took, error, .. } => ComparisonJournalEntry::Ran {
            cell: runs[number - 1].cell,
            repetition: job.repetition,
            turn: number,
            lab: lab.to_owned(),
            directory: job.directory.clone(),
            took_s: took.as_secs_f64(),
            error: error.map(str::to_owned),
        },
        _ => return None,
    })
}
