//! The report of a hunt: the finds, the worst first, and a map of the cuts that were tried.

mod document;
mod map;
#[cfg(test)]
mod tests;
mod top;

use std::path::Path;

use crate::{
    Paint, ReportError, WarnedRuns,
    directory::json,
    document::{html::html, markdown::markdown, terminal::Terminal},
    written::{Written, is_writable},
};
use document::{document, sections};
use netsplit_check::verdict::figures::{InWords, all_rows};
use netsplit_history::{FigureKind, Figures};
use netsplit_run::{
    folder::FINDS,
    hunt::{Find, HuntJournalEntry, HuntResult, read_journal},
    rebuild::{RESULT, name},
};
use netsplit_spec::document::counted;

/// Writes every report of a hunt into its directory, and a scenario for each find.
pub fn write(directory: &Path, result: &HuntResult) -> Result<(), ReportError> {
    let mut written = Written::load(directory);
    written
        .scenarios(FINDS, &result.finds.iter().map(|find| (file(find), find.scenario.clone())).collect())?;
    let document = document(result, directory);
    let files =
        [(RESULT, json(result)?), ("report.md", markdown(&document)), ("report.html", html(&document))];
    written.finish_with(files)
}

/// Calculates the result of a hunt again from its journal, and writes its reports again. Also returns the journal.
pub fn rebuild(directory: &Path) -> Result<(HuntResult, Vec<HuntJournalEntry>), ReportError> {
    let journal = read_journal(directory)?;
    let result = HuntResult::of(&name(directory), &journal);
    if is_writable(directory) {
        write(directory, &result)?;
    }
    Ok((result, journal))
}

/// Returns the report for a terminal: the details, and then the summary. Its table is at most `width` columns wide.
///
/// It has the warnings of each finding's worst run. A result does not contain those of the other runs.
pub fn terminal(result: &HuntResult, paint: Paint, width: u16) -> String {
    details(result, paint, width) + &Terminal { paint, width }.summary(&top::blocks(result, None))
}

/// Returns what `-v` prints before the summary.
pub fn details(result: &HuntResult, paint: Paint, width: u16) -> String {
    Terminal { paint, width }.sections(&sections(result, None)) + "\n"
}

/// Returns the summary: the worst findings, and the warnings of all runs in the hunt's directory.
pub fn closing(result: &HuntResult, directory: &Path, paint: Paint, width: u16) -> String {
    Terminal { paint, width }.summary(&top::blocks(result, warned(directory).as_deref()))
}

/// Returns a line about the runs that have a warning. Only the journal has the runs that did no harm.
pub fn warned(directory: &Path) -> Option<String> {
    let entries = read_journal(directory).ok()?;
    let mut runs = Vec::new();
    for entry in &entries {
        if let HuntJournalEntry::Tried(trial) = entry
            && let Some(outcome) = &trial.outcome
        {
            runs.push((trial.directory(), &outcome.figures));
        }
    }
    let standbys = useless_standbys(&runs);
    let warnings = WarnedRuns::among(runs).map(|warned| warned.in_words());
    warnings.into_iter().chain(standbys).reduce(|first, second| format!("{first} {second}"))
}

/// Names the runs in which writes reached no standby, or reads had no answer. Without a limit, that is no finding.
fn useless_standbys(runs: &[(String, &Figures)]) -> Option<String> {
    let is_unjudged = |row: InWords<'_>| {
        matches!(row.kind, FigureKind::Unreplicated | FigureKind::ReadOutage)
            && row.shows_harm()
            && row.figure.limit.is_none()
    };
    let harmed: Vec<_> = runs.iter().filter(|(_, figures)| all_rows(figures).any(is_unjudged)).collect();
    let (directory, _) = harmed.first()?;
    Some(format!(
        "In {}, such as {directory}, writes reached no standby or reads had no answer. That is a finding only with \
         `unreplicated` or `read_outage` in [accept].",
        counted(harmed.len(), "run")
    ))
}

/// Returns the name of a find's scenario file.
fn file(find: &Find) -> String {
    format!("{}.toml", find.id)
}
