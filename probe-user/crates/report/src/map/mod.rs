//! The reports of a map: its connections, the smallest partitions that hurt, and each cut that was tried.

mod cell;
mod classes;
mod document;
mod drawing;
mod findings;
mod grade;
mod listing;
mod outcome;
mod summary;
mod tables;
#[cfg(test)]
mod tests;
mod top;

use std::path::Path;

use crate::{
    Paint, ReportError,
    directory::json,
    document::{Link, Text, html::html, markdown::markdown, terminal::Terminal},
    written::{Written, is_writable},
};
use netsplit_run::{
    folder::CUTS,
    map::{CutResult, MapJournalEntry, MapResult, read_journal},
    rebuild::{RESULT, name},
};

use document::document;
pub use listing::listing;
pub use outcome::of_run as run_in_words;

/// Writes every report of a map into its directory, and a scenario for each cut that has an outcome.
pub fn write(directory: &Path, result: &MapResult) -> Result<(), ReportError> {
    let mut written = Written::load(directory);
    let failovers: Vec<_> = result.cuts.iter().filter_map(CutResult::at_next_failover).collect();
    written.scenarios(CUTS, &result.cuts.iter().chain(&failovers).filter_map(scenario).collect())?;
    let document = document(result);
    let files =
        [(RESULT, json(result)?), ("report.md", markdown(&document)), ("report.html", html(&document))];
    written.finish_with(files)
}

/// Calculates the result of a map again from its journal, and writes its reports again. Also returns the journal.
pub fn rebuild(directory: &Path) -> Result<(MapResult, Vec<MapJournalEntry>), ReportError> {
    let journal = read_journal(directory)?;
    let result = MapResult::of(&name(directory), &journal);
    if is_writable(directory) {
        write(directory, &result)?;
    }
    Ok((result, journal))
}

/// Returns the title and the summary for a terminal.
pub fn terminal(result: &MapResult, paint: Paint, width: u16) -> String {
    let (document, terminal) = (document(result), Terminal { paint, width });
    let title = terminal.line("", &Text::join([document.title, document.subtitle], ": ").strong());
    format!("{title}\n{}", terminal.summary(&document.summary))
}

/// Returns what `-v` prints before the summary. Its tables are at most `width` columns wide.
pub fn details(result: &MapResult, paint: Paint, width: u16) -> String {
    Terminal { paint, width }.sections(&document(result).sections) + "\n"
}

/// Returns the name and the text of the file that repeats a cut's worst run.
fn scenario(cut: &CutResult) -> Option<(String, String)> {
    let (run, _) = cut.worst_run()?;
    Some((scenario_file(cut), run.scenario.clone()?))
}

fn scenario_file(cut: &CutResult) -> String {
    format!("{}.toml", cut.id)
}

/// Names the scenario of a cut, and links to it.
fn scenario_link(cut: &CutResult) -> Text {
    let file = scenario_file(cut);
    Text::from(format!("{CUTS}/{file}")).link(Link::InFolder { folder: CUTS, file })
}
