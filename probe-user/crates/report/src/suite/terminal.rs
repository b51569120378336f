//! The parts of a suite's document that the command prints on a terminal.

use std::path::Path;

use super::{Runs, document::Suite};
use crate::{
    Paint,
    document::{Document, terminal::Terminal},
};
use netsplit_run::suite::SuiteResult;

/// Returns the whole report, with tables of `width` columns. Without the results of the runs, it has no causes and no advice.
pub fn terminal(result: &SuiteResult, paint: Paint, width: u16) -> String {
    print(&Suite::new(result, &Runs::new(), |_, _| None).document(), Terminal { paint, width }, true)
}

/// Returns the summary. With `verbose`, the title and the sections stand before it.
pub fn closing(
    directory: &Path,
    result: &SuiteResult,
    runs: &Runs,
    paint: Paint,
    width: u16,
    verbose: bool,
) -> String {
    print(&Suite::read(directory, result, runs).document(), Terminal { paint, width }, verbose)
}

pub(super) fn print(document: &Document, terminal: Terminal, verbose: bool) -> String {
    let summary = terminal.summary(&document.summary);
    if !verbose {
        return summary;
    }
    let [title, subtitle] = [&document.title, &document.subtitle].map(|text| terminal.line("", text));
    format!("{title}\n{subtitle}\n{}{summary}", terminal.sections(&document.sections))
}
