//! Reads a run or a suite as rows. A single run is one row.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

use super::{Noise, settings};
use crate::{
    journal::JournalError,
    rebuild::{RebuildError, name, rebuild},
    recorder::EVENTS_FILE,
    suite::{JOURNAL, SuiteJournalEntry, SuiteResult, SuiteVerdict, judge, read_journal},
};
use netsplit_check::verdict::RunResult;
use netsplit_protocol::events::Event;
use netsplit_scenario::SCENARIO;

#[derive(Debug, thiserror::Error, miette::Diagnostic)]
pub enum AgainstError {
    #[error("{0} holds neither a run nor a suite")]
    #[diagnostic(help("name a directory that has events.jsonl or suite.jsonl"))]
    NoResult(PathBuf),
    #[error("a run cannot be compared with a suite")]
    #[diagnostic(help("name two suites, or the same scenario's run in the suite's directory"))]
    RunAndSuite,
    #[error("the new result is of `{new}`, but the old one is of `{old}`")]
    #[diagnostic(help("name two results of the same scenario, or of the same suite"))]
    Different { new: String, old: String },
    #[error(transparent)]
    #[diagnostic(transparent)]
    RunOfSide(#[from] RebuildError),
    #[error(transparent)]
    #[diagnostic(transparent)]
    Journal(#[from] JournalError),
}

/// A run or a suite, as today's code judges it.
#[derive(Debug)]
pub struct Side {
    pub(super) id: String,
    pub(super) is_suite: bool,
    /// The name of the scenario or the suite. `None` if the record ends before it says so.
    pub(super) subject: Option<String>,
    pub(super) ended_early: Option<String>,
    pub(super) rows: Vec<Row>,
}

#[derive(Debug)]
pub(super) struct Row {
    pub(super) scenario: String,
    pub(super) verdict: SuiteVerdict,
    pub(super) reason: Option<String>,
    pub(super) passed: usize,
    pub(super) runs: Vec<RunOfSide>,
}

#[derive(Clone, Debug)]
pub(super) struct RunOfSide {
    pub(super) result: RunResult,
    pub(super) settings: BTreeMap<String, String>,
    pub(super) noise: Noise,
    pub(super) scenario_text: String,
    /// Whether its suite could not make the cluster healthy afterwards.
    pub(super) lost_its_cluster: bool,
}

impl RunOfSide {
    pub(super) fn new(result: RunResult, events: &[Event], scenario_text: String) -> Self {
        Self {
            settings: settings::recorded(&result, events),
            noise: Noise::of(&result, events),
            result,
            scenario_text,
            lost_its_cluster: false,
        }
    }

    fn read(directory: &Path) -> Result<Self, RebuildError> {
        let (result, events) = rebuild(directory)?;
        let path = directory.join(SCENARIO);
        let text = fs::read_to_string(&path).map_err(|source| RebuildError::Read { path, source })?;
        Ok(Self::new(result, &events, text))
    }
}

impl Side {
    /// Judges the records in a directory again. Writes nothing.
    pub fn read(directory: &Path) -> Result<Self, AgainstError> {
        if directory.join(JOURNAL).exists() {
            Self::read_suite(directory)
        } else if directory.join(EVENTS_FILE).exists() {
            Ok(Self::of_run(RunOfSide::read(directory)?))
        } else {
            Err(AgainstError::NoResult(directory.to_owned()))
        }
    }

    /// Takes a run that is judged already.
    #[cfg(test)]
    pub(crate) fn of_result(result: RunResult, events: &[Event]) -> Self {
        Self::of_run(RunOfSide::new(result, events, String::new()))
    }

    fn of_run(run: RunOfSide) -> Self {
        let (verdict, reason) = judge(Some(&run.result), None, None);
        let scenario = run.result.scenario.clone();
        let passed = usize::from(verdict == SuiteVerdict::Pass);
        Self {
            id: run.result.id.clone(),
            is_suite: false,
            subject: run.result.environment.as_ref().map(|environment| environment.scenario.clone()),
            ended_early: None,
            rows: vec![Row { scenario, verdict, reason, passed, runs: vec![run] }],
        }
    }

    fn read_suite(directory: &Path) -> Result<Self, AgainstError> {
        let entries = read_journal(directory)?;
        let mut recorded = BTreeMap::new();
        for entry in &entries {
            let (SuiteJournalEntry::Ran { directory: Some(folder), .. }
            | SuiteJournalEntry::Runs { directory: folder, .. }) = entry
            else {
                continue;
            };
            if recorded.contains_key(folder) {
                continue;
            }
            // The suite gives a run without a readable record the verdict `error`.
            if let Ok(run) = RunOfSide::read(&directory.join(folder)) {
                recorded.insert(folder.clone(), run);
            }
        }
        let results = recorded.iter().map(|(folder, run)| (folder.clone(), run.result.clone())).collect();
        let suite = SuiteResult::of(&name(directory), &entries, &results);
        let rows = suite.scenarios.into_iter().map(|row| {
            let runs = row.runs.iter().filter_map(|record| {
                let mut run = recorded.remove(record.directory.as_ref()?)?;
                run.lost_its_cluster = record.healing.as_ref().is_some_and(|healing| healing.lost.is_some());
                Some(run)
            });
            Row {
                runs: runs.collect(),
                scenario: row.id,
                verdict: row.verdict,
                reason: row.reason,
                passed: row.passed,
            }
        });
        Ok(Self {
            id: suite.id,
            is_suite: true,
            subject: Some(suite.suite),
            ended_early: suite.reason,
            rows: rows.collect(),
        })
    }

    /// Returns the row that is compared with this scenario.
    pub(super) fn row(&self, scenario: &str) -> Option<&Row> {
        if !self.is_suite {
            return self.rows.first();
        }
        self.rows.iter().find(|row| row.scenario == scenario)
    }
}
