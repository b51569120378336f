//! Writes all reports of one run.

use std::{collections::BTreeMap, fs, path::Path};

use crate::{
    directory::{ReportError, json},
    document::{html::html, markdown::markdown},
    junit::junit,
    run::document,
    written::{is_writable, write_files},
};
use netsplit_check::verdict::RunResult;
use netsplit_protocol::events::Event;
use netsplit_run::rebuild::{FIRST_RESULT, RESULT, rebuild};

/// Writes every report of a run into its directory.
///
/// `events` are the events that the result was judged by; the HTML page draws them.
pub fn write(directory: &Path, result: &RunResult, events: &[Event]) -> Result<(), ReportError> {
    if result.earlier.is_some() {
        keep_first_result(directory)?;
    }
    let document = document(result, events);
    let files = [
        (RESULT, json(result)?),
        ("report.md", markdown(&document)),
        ("report.html", html(&document)),
        ("junit.xml", junit(result)?),
    ];
    write_files(directory, files)
}

/// Gives a directory's result another name, unless it has kept one already.
pub fn keep_first_result(directory: &Path) -> Result<(), ReportError> {
    let (result, path) = (directory.join(RESULT), directory.join(FIRST_RESULT));
    if path.exists() || !result.exists() || !is_writable(directory) {
        return Ok(());
    }
    fs::rename(result, &path).map_err(|source| ReportError::Write { path, source })
}

/// Judges each of these runs again, and rebuilds its reports unless its directory is read-only. Returns the runs by directory, each once. `seen` receives the
/// events of each run. Leaves out runs whose record cannot be read.
pub(super) fn rebuild_runs<'n>(
    directory: &Path,
    names: impl IntoIterator<Item = &'n str>,
    mut seen: impl FnMut(&str, &[Event]),
) -> Result<BTreeMap<String, RunResult>, ReportError> {
    let mut runs = BTreeMap::new();
    for name in names {
        if runs.contains_key(name) {
            continue;
        }
        let place = directory.join(name);
        let rebuilt = rebuild(&place);
        let is_changed = match &rebuilt {
            Ok((result, _)) => result.earlier.is_some(),
            Err(_) => place.join(RESULT).exists(),
        };
        if is_changed {
            keep_first_result(directory)?;
        }
        if let Ok((result, events)) = rebuilt {
            if is_writable(&place) {
                write(&place, &result, &events)?;
            }
            seen(name, &events);
            runs.insert(name.to_owned(), result);
        }
    }
    Ok(runs)
}
