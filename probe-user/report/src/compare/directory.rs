//! The reports in a comparison's directory.

use std::path::{Path, PathBuf};

use super::{Pictures, essence, html, markdown, runs_csv, summary_csv};
use crate::{
    ReportError, SeriesError,
    directory::{json, put, rebuild_runs},
    lanes::lanes,
};
use netsplit_judge::{
    compare::{Comparison, ComparisonJournalEntry, Run, read_journal},
    recorder::{EVENTS_FILE, read_events},
    verdict::name,
};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Paths {
    pub html: PathBuf,
    pub markdown: PathBuf,
    pub json: PathBuf,
    pub runs: PathBuf,
    pub summary: PathBuf,
}

/// Writes every report of a comparison into its directory, which also has the run directories.
pub fn write(directory: &Path, comparison: &Comparison) -> Result<Paths, ReportError> {
    write_all(directory, comparison, &pictures(directory, comparison))
}

fn write_all(directory: &Path, comparison: &Comparison, pictures: &Pictures) -> Result<Paths, ReportError> {
    let paths = Paths {
        html: directory.join("report.html"),
        markdown: directory.join("report.md"),
        json: directory.join("result.json"),
        runs: directory.join("runs.csv"),
        summary: directory.join("summary.csv"),
    };
    for (path, text) in [
        (&paths.json, json(comparison)?),
        (&paths.markdown, markdown(comparison)),
        (&paths.html, html(comparison, pictures)),
        (&paths.runs, runs_csv(comparison)?),
        (&paths.summary, summary_csv(comparison)?),
    ] {
        put(path, &text)?;
    }
    Ok(paths)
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
pub fn rebuild(directory: &Path) -> Result<(Comparison, Paths), SeriesError> {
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
    let paths = write_all(directory, &comparison, &pictures)?;
    Ok((comparison, paths))
}
