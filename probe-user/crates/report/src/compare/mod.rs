//! The report of a comparison. `document` builds it; `strip` and `overlay` are its drawings.

mod csv;
mod document;
mod overlay;
mod overview;
mod short;
mod strip;
mod summary;
mod table;
#[cfg(test)]
mod tests;

use std::path::Path;

use csv::summary_csv;
use document::document;
use overlay::{Pictures, essence};

use crate::{
    Paint, ReportError,
    directory::json,
    document::{Text, html::html, markdown::markdown as as_markdown, terminal::Terminal},
    lanes::lanes,
    run_files::rebuild_runs,
    written::{is_writable, write_files},
};
use netsplit_run::{
    compare::{ComparedRun, Comparison, ComparisonJournalEntry, read_journal},
    rebuild::{RESULT, name},
    recorder::{EVENTS_FILE, read_events},
};

pub use csv::runs_csv;
pub use table::each;

pub fn markdown(comparison: &Comparison) -> String {
    as_markdown(&document(comparison, &Pictures::new()))
}

/// Returns the details and the summary. Tables are at most `width` columns wide.
pub fn terminal(comparison: &Comparison, paint: Paint, width: u16) -> String {
    let (terminal, document) = (Terminal { paint, width }, document(comparison, &Pictures::new()));
    let (details, summary) = (terminal.sections(&document.sections), terminal.summary(&document.summary));
    format!("{}\n{details}\n{}", first_line(comparison, terminal), summary.trim_start_matches('\n'))
}

/// Returns only the summary, which has the main rows of each table.
pub fn closing(comparison: &Comparison, paint: Paint, width: u16) -> String {
    let (terminal, document) = (Terminal { paint, width }, document(comparison, &Pictures::new()));
    format!("{}\n{}", first_line(comparison, terminal), terminal.summary(&document.summary))
}

fn first_line(Comparison { scenario, title, .. }: &Comparison, terminal: Terminal) -> String {
    let line =
        if title == scenario { format!("A comparison of {title}") } else { format!("{scenario}  {title}") };
    terminal.line("", &Text::from(line))
}

/// Writes every report of a comparison into its directory, which also has the run directories.
pub fn write(directory: &Path, comparison: &Comparison) -> Result<(), ReportError> {
    write_all(directory, comparison, &pictures(directory, comparison))
}

fn write_all(directory: &Path, comparison: &Comparison, pictures: &Pictures) -> Result<(), ReportError> {
    let document = document(comparison, pictures);
    let files = [
        (RESULT, json(comparison)?),
        ("report.md", as_markdown(&document)),
        ("report.html", html(&document)),
        ("runs.csv", runs_csv(comparison)?),
        ("summary.csv", summary_csv(comparison)?),
    ];
    write_files(directory, files)
}

/// Returns the lanes of the runs that count, if their records can be read.
fn pictures(directory: &Path, comparison: &Comparison) -> Pictures {
    let runs = comparison.cells.iter().flat_map(table::counted_runs);
    let picture = |run: &ComparedRun| {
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
    if is_writable(directory) {
        write_all(directory, &comparison, &pictures)?;
    }
    Ok(comparison)
}
