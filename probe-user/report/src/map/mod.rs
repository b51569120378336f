//! The reports of a map: its connections, the smallest partitions that hurt, and each cut that was tried.

mod cell;
mod classes;
mod drawing;
mod html;
mod summary;
#[cfg(test)]
mod tests;
mod text;

use std::{fs, path::Path};

use crate::{
    ReportError,
    directory::{json, write_files},
};
use netsplit_judge::{
    map::{CutResult, MapResult, read_journal},
    verdict::name,
};

pub use cell::of_run as run_in_words;
pub use text::{listing, terminal};

/// The folder with the scenario of each cut.
const CUTS: &str = "cuts";

/// Writes every report of a map into its directory, and a scenario for each cut that has an outcome.
pub fn write(directory: &Path, result: &MapResult) -> Result<(), ReportError> {
    let path = directory.join(CUTS);
    fs::create_dir_all(&path).map_err(|source| ReportError::Write { path: path.clone(), source })?;
    let failovers: Vec<_> = result.cuts.iter().filter_map(CutResult::at_next_failover).collect();
    write_files(&path, result.cuts.iter().chain(&failovers).filter_map(scenario))?;
    let files = [
        ("result.json", json(result)?),
        ("report.md", text::markdown(result)),
        ("report.html", html::html(result)),
    ];
    write_files(directory, files)
}

/// Calculates the result of a map again from its journal, and writes its reports again.
pub fn rebuild(directory: &Path) -> Result<MapResult, ReportError> {
    let result = MapResult::of(&name(directory), &read_journal(directory)?);
    write(directory, &result)?;
    Ok(result)
}

/// Returns the name and the text of the file that repeats a cut's worst run.
fn scenario(cut: &CutResult) -> Option<(String, String)> {
    let (run, _) = cut.worst_run()?;
    Some((format!("{}.toml", cut.id), run.scenario.clone()?))
}
