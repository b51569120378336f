//! The reports of a suite: the table of the written procedure, with the measurements.
//!
//! As for a single run, everything can be rebuilt from records: those of the runs, and the suite's journal.

mod details;
mod document;
mod environment;
mod exposition;
mod findings;
mod junit;
mod limits;
mod observation;
mod picture;
mod run;
mod table;
mod terminal;
#[cfg(test)]
mod tests;
mod top;

use std::{collections::BTreeMap, path::Path};

use crate::{
    ReportError,
    directory::json,
    document::{html::html, markdown::markdown},
    run_files::rebuild_runs,
    written::write_files,
};
use netsplit_check::verdict::RunResult;
use netsplit_run::{
    rebuild::{RESULT, name},
    suite::{SuiteJournalEntry, SuiteResult, read_journal},
};

pub use exposition::exposition;
pub use table::run_tone;
pub(crate) use table::tone;
pub use terminal::closing;
pub use terminal::terminal;

/// The results of the runs, by directory.
type Runs = BTreeMap<String, RunResult>;

/// Writes every report of a suite into its directory. The runs are by directory.
pub fn write(
    directory: &Path,
    result: &SuiteResult,
    runs: &BTreeMap<String, RunResult>,
) -> Result<(), ReportError> {
    let document = document::Suite::read(directory, result, runs).document();
    let files = [
        (RESULT, json(result)?),
        ("report.md", markdown(&document)),
        ("report.html", html(&document)),
        ("junit.xml", junit::junit(result, runs)?),
    ];
    write_files(directory, files)
}

/// Judges a suite again, from its journal and the records of its runs alone, and rebuilds the reports of the runs. A run whose
/// record cannot be read counts as a run without a record.
pub fn rebuild(directory: &Path) -> Result<(SuiteResult, BTreeMap<String, RunResult>), ReportError> {
    let entries = read_journal(directory)?;
    let names = entries.iter().filter_map(|entry| match entry {
        SuiteJournalEntry::Ran { directory: Some(run), .. }
        | SuiteJournalEntry::Runs { directory: run, .. } => Some(run.as_str()),
        _ => None,
    });
    let runs = rebuild_runs(directory, names, |_, _| {})?;
    Ok((SuiteResult::of(&name(directory), &entries, &runs), runs))
}
