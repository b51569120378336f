//! Rebuilds a result from a run directory.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use miette::Diagnostic;

use crate::{
    migration::without_lines_of_iptables,
    recorder::{EVENTS_FILE, RecordError, read_events},
};
use netsplit_check::verdict::{EarlierVerdict, RunResult};
use netsplit_protocol::events::{Environment, Event, Recording};
use netsplit_scenario::{SCENARIO, Scenario};
use netsplit_spec::document::{Rejected, text_of_file};

/// The file with the cluster's inventory at the time of the run, without its password.
pub const INVENTORY: &str = "inventory.toml";

pub const RESULT: &str = "result.json";

/// The file that keeps a result after a verdict has changed.
pub const FIRST_RESULT: &str = "result.first.json";

#[derive(Debug, thiserror::Error, Diagnostic)]
pub enum RebuildError {
    #[error(transparent)]
    Record(#[from] RecordError),
    #[error("{path} cannot be read; it is the scenario that the run kept")]
    Read { path: PathBuf, source: io::Error },
    #[error(transparent)]
    #[diagnostic(transparent)]
    Scenario(#[from] Rejected),
}

/// Judges a run again, from its events and its scenario alone. Also returns the events, which the HTML report draws.
pub fn rebuild(directory: &Path) -> Result<(RunResult, Vec<Event>), RebuildError> {
    let (mut result, events) = judge_again(directory)?;
    result.earlier = first_verdict(directory).filter(|first| first.verdict != result.verdict);
    Ok((result, events))
}

/// Returns the verdict with which a run was stored. `None` if it has no result that can be read.
fn first_verdict(directory: &Path) -> Option<EarlierVerdict> {
    let text = [FIRST_RESULT, RESULT].iter().find_map(|file| fs::read(directory.join(file)).ok())?;
    serde_json::from_slice(&text).ok()
}

fn judge_again(directory: &Path) -> Result<(RunResult, Vec<Event>), RebuildError> {
    let events = read_events(&directory.join(EVENTS_FILE))?;
    if events.iter().any(|event| event.after::<Recording>().is_some()) {
        return Ok((RunResult::of(&name(directory), &Scenario::of_a_recording(), &events), events));
    }
    let path = directory.join(SCENARIO);
    let text = text_of_file(&path).map_err(|source| RebuildError::Read { path: path.clone(), source })?;
    let environment = events.iter().find_map(|event| event.after::<Environment>());
    let scenario = environment.map_or("scenario", |environment| &environment.scenario);
    let parse = |text: &str| Scenario::parse(&path.display().to_string(), scenario, text);
    let migrated = || parse(&without_lines_of_iptables(&text)?).ok();
    let scenario = parse(&text).or_else(|rejected| migrated().ok_or(rejected))?;
    Ok((RunResult::of(&name(directory), &scenario, &events), events))
}

/// Returns a directory's own name, which is the id of its run or suite. Also works for `.` and `..`.
pub fn name(directory: &Path) -> String {
    let whole = fs::canonicalize(directory).unwrap_or_else(|_| directory.to_owned());
    whole.file_name().unwrap_or_default().to_string_lossy().into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_check::verdict::RunVerdict;
    use netsplit_stories::Story;

    #[test]
    fn a_stored_run_opens_although_its_lines_are_refused_today() {
        let rule = "{ node = 'pg1', iptables = ['-A INPUT -p tcp -m length --length 1400:1500 -j DROP'] }";
        let text = format!("title = 't'\nexpect = []\n[[step]]\nrule = [{rule}, {rule}]");
        assert!(Scenario::parse("s", "s", &text).is_err());
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join(SCENARIO), text).unwrap();
        let events = Story::failover().events;
        let lines: Vec<_> = events.iter().map(|event| serde_json::to_string(event).unwrap() + "\n").collect();
        fs::write(folder.path().join(EVENTS_FILE), lines.concat()).unwrap();
        let (result, _) = rebuild(folder.path()).unwrap();
        assert!(result.verdict != RunVerdict::Error && result.cuts.len() == 1, "{result:?}");
    }
}
