//! The report of a comparison, in every format.

mod csv;
mod html;
mod markdown;
mod overview;
mod short;
mod table;
mod terminal;
#[cfg(test)]
mod tests;

use std::path::Path;

use csv::summary_csv;
use html::{Pictures, essence, html};

use crate::{
    ReportError,
    directory::{json, write_files},
    lanes::lanes,
    run::rebuild_runs,
};
use netsplit_judge::{
    compare::{Comparison, ComparisonJournalEntry, Run, read_journal},
    recorder::{EVENTS_FILE, read_events},
    verdict::name,
};

pub use csv::runs_csv;
pub use markdown::markdown;
pub use table::each;
#[doc(hidden)]
pub use terminal::closing;
pub use terminal::terminal;

/// Writes every report of a comparison into its directory, which also has the run directories.
pub fn write(directory: &Path, comparison: &Comparison) -> Result<(), ReportError> {
    write_all(directory, comparison, &pictures(directory, comparison))
}

fn write_all(directory: &Path, comparison: &Comparison, pictures: &Pictures) -> Result<(), ReportError> {
    let files = [
        ("result.json", json(comparison)?),
        ("report.md", markdown(comparison)),
        ("report.html", html(comparison, pictures)),
        ("runs.csv", runs_csv(comparison)?),
        ("summary.csv", summary_csv(comparison)?),
    ];
    write_files(directory, files)
}

/// Returns the lanes of the runs that count, if their records can be read.
fn pictures(directory: &Path, comparison: &Comparison) -> Pictures {
    let runs = comparison.cells.iter().flat_map(|cell| &cell.runs).filter(|run| run.counts);
    let picture = |run: &Run| {
        let events = read_events(&directory.join(&run.directory).join(EVENTS_FILE)).ok()?;
        Some((run.directory.clone(), essence(lanes(&events))))
    };
    runs.filter_map(picture).collect()
}

/// Calculates the result of a comparison again, from its journal and the records of its runs alone. Writes all reports again,
/// including those of the runs. A run whose record cannot be read counts as a run without a record.
pub fn rebuild(directory: &Path) -> Result<Comparison, ReportError> {
    let entries = read_journal(directory)?;
    let names = entries.iter().filter_map(|entry| match entry {
        ComparisonJournalEntry::Ran { directory: run, .. } => Some(run.as_str()),
        _ => None,
    });
    let mut pictures = Pictures::new();
    let runs = rebuild_runs(directory, names, |name, events| {
        pictures.insert(name.to_owned(), essence(lanes(events)));
    })?;
    let comparison = Comparison::of(&name(directory), &entries, &runs);
    write_all(directory, &comparison, &pictures)?;
    Ok(comparison)
}
