//! The result of a suite, which is the content of its `result.json`.

use std::{collections::BTreeMap, fmt};

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    LeftOut, Outline, ScenarioOutline, SectionOutline, SuiteJournalEntry,
    environments::environments,
    journal::{is_one, killed_in_words, one, unended},
    time::{TimeSplit, waited_s},
};
use crate::verdict::{RunResult, RunVerdict, deviations, figures::accepted_because, measured};
use netsplit_model::events::Environment;
use netsplit_record::{Figures, Metrics, milliseconds};
use netsplit_scenario::{Judgement, Row};

pub const SUITE_SCHEMA: u32 = 1;

/// The result of a suite: its verdict, its scenarios and their runs.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct SuiteResult {
    /// The version of this file format.
    pub schema: u32,
    /// The suite's stable name.
    pub suite: String,
    /// The name of the suite's result directory.
    pub id: String,
    /// What the suite tests, in one line.
    pub title: String,
    /// More about the suite.
    pub description: Option<String>,
    /// The written procedure that the suite tests.
    pub source: Option<String>,
    /// The worst verdict of the runs. `interrupted` if the suite was interrupted. `error` if all runs passed, but a scenario was not run.
    pub verdict: SuiteVerdict,
    /// Why the suite ended early. `null` if it did not.
    pub reason: Option<String>,
    /// When the suite began.
    pub begun: Option<Timestamp>,
    /// The planned number of runs for each scenario.
    pub repeat: u32,
    /// The number of labs that ran scenarios in parallel. The default is 1.
    #[serde(default = "one", skip_serializing_if = "is_one")]
    pub side_by_side: u32,
    /// The number of scenarios with each verdict, and the number of runs.
    pub totals: Totals,
    /// How the suite spent its time.
    pub time: TimeSplit,
    /// The clusters that the suite ran on, with their versions and settings. Clusters that differ only in the clocks of their hosts or
    /// in the names of their labs have one entry. It is that of the first run.
    pub environments: Vec<Environment>,
    /// How netsplit made the cluster healthy before the first scenario.
    pub healing: Option<Healing>,
    /// Each time that netsplit made or removed a lab.
    pub labs: Vec<LabRecord>,
    /// All scenarios in order, including those that were not run.
    pub scenarios: Vec<ScenarioRecord>,
    /// The scenarios that netsplit left out before the suite began. `scenarios` and `totals` do not have them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub left_out: Vec<LeftOut>,
}

/// The verdict of a run, a scenario or a suite, from best to worst. Each verdict proves less than the one before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SuiteVerdict {
    /// Every expectation was met, what happened is acceptable, and the cluster became healthy again.
    Pass,
    /// Every expectation was met, but netsplit saw too little to say whether what happened is acceptable.
    Unknown,
    /// Every expectation was met, but what happened, or what the run left behind, is not acceptable.
    NotAcceptable,
    /// An expectation was not met, or the cluster did not become healthy again.
    Fail,
    /// A cut had to hit packets but hit none, or a probe showed that it did not work. The run proves nothing.
    Invalid,
    /// netsplit could not make or judge the run.
    Error,
    /// The scenario was not run.
    NotRun,
    /// The run or the suite was interrupted.
    Interrupted,
}

/// The number of scenarios with each verdict, and the number of runs. The worst run decides the verdict of a scenario.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct Totals {
    /// The number of all scenarios.
    pub scenarios: usize,
    /// The number of scenarios that passed in every run.
    pub passed: usize,
    /// The number of scenarios for which it is unknown whether what happened is acceptable.
    #[serde(default)]
    pub unknown: usize,
    /// The number of scenarios that met every expectation, but whose outcome is not acceptable.
    #[serde(default)]
    pub not_acceptable: usize,
    /// The number of scenarios that failed in at least one run.
    pub failed: usize,
    /// The number of scenarios with an invalid run: a cut did not work as it had to.
    pub invalid: usize,
    /// The number of scenarios with a run that netsplit could not make or judge.
    pub error: usize,
    /// The number of scenarios that were interrupted.
    pub interrupted: usize,
    /// The number of scenarios that were not run.
    pub not_run: usize,
    /// The number of runs of all scenarios.
    pub runs: usize,
    /// The number of runs that passed.
    pub runs_passed: usize,
}

/// The result of a scenario in a suite.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct ScenarioRecord {
    /// The scenario's id.
    pub id: String,
    /// The question that the scenario answers, in one line.
    pub title: String,
    /// The row of the written procedure that the scenario tests.
    pub row: Option<Row>,
    /// What the written procedure claims will happen.
    pub document: Option<String>,
    /// The heading of the scenario's section.
    pub section: Option<String>,
    /// The worst verdict of the scenario's runs. `not-run` if there are none.
    pub verdict: SuiteVerdict,
    /// Why the verdict is not `pass`.
    pub reason: Option<String>,
    /// What netsplit measured for each expectation, in the run that decided the verdict.
    pub measured: Vec<String>,
    /// The differences between the cluster and the written procedure, in one sentence each.
    pub deviations: Vec<String>,
    /// Whether the run that decided the verdict has shown these differences. The cluster then contradicts the written procedure.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub differs: bool,
    /// Why lost writes or two writable nodes are acceptable, if there were any.
    pub because: Option<String>,
    /// The number of the scenario's runs that passed.
    pub passed: usize,
    /// The scenario's runs, in the order in which they ended.
    pub runs: Vec<RunRecord>,
}

/// A run of a scenario.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct RunRecord {
    /// The number of this repetition of the scenario, from 1.
    pub repetition: u32,
    /// The run's directory, relative to the suite's directory. `null` if netsplit had no cluster for the run.
    pub directory: Option<String>,
    /// The run's verdict. It is `fail` or worse if the cluster did not become healthy again after the run.
    pub verdict: SuiteVerdict,
    /// Why the verdict is not `pass`.
    pub reason: Option<String>,
    /// How long the run took, in seconds.
    pub seconds: f64,
    /// How long the run waited for the cluster, in seconds: before the first step, and in steps that wait or act.
    pub waiting_s: f64,
    /// The expectations, and whether each was met.
    pub expectations: Vec<Judgement>,
    /// The run's RTO, RPO and split brain, and whether they are acceptable. `null` if the run has no record.
    pub figures: Option<Figures>,
    /// The numbers that netsplit measured in the run. `null` if the run has no record.
    pub metrics: Option<Metrics>,
    /// The name of the lab, if the run used one.
    pub lab: Option<String>,
    /// The place of the run's cluster in the suite's `environments`, from 0. Missing if the run has no record.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub environment: Option<usize>,
    /// How netsplit made the cluster healthy again after the run.
    pub healing: Option<Healing>,
}

/// How netsplit made a cluster healthy again, or tried to.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct Healing {
    /// How long netsplit repaired the cluster and waited for it, in seconds.
    pub seconds: f64,
    /// The repairs, such as `started Patroni on pg2`. Empty if waiting was enough, or if the cluster is still not healthy.
    #[serde(rename = "mended")]
    pub repaired: Vec<String>,
    /// Why the cluster is not healthy. `null` if it is healthy.
    pub lost: Option<String>,
}

/// A lab that netsplit made or removed, or tried to.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct LabRecord {
    /// The lab's name.
    pub lab: String,
    /// Why netsplit made or removed the lab.
    pub why: String,
    /// How long it took to make or remove the lab, in seconds.
    pub seconds: f64,
    /// Why netsplit could not make or remove the lab. `null` if it could.
    pub error: Option<String>,
}

impl SuiteVerdict {
    #[doc(hidden)]
    pub fn of_run(verdict: RunVerdict) -> Self {
        match verdict {
            RunVerdict::Pass => Self::Pass,
            RunVerdict::Unknown => Self::Unknown,
            RunVerdict::NotAcceptable => Self::NotAcceptable,
            RunVerdict::Fail => Self::Fail,
            RunVerdict::Invalid => Self::Invalid,
            RunVerdict::Error => Self::Error,
        }
    }
}

impl fmt::Display for SuiteVerdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Pass => "PASS",
            Self::Unknown => "UNKNOWN",
            Self::NotAcceptable => "NOT ACCEPTABLE",
            Self::Fail => "FAIL",
            Self::Invalid => "INVALID",
            Self::Error => "ERROR",
            Self::NotRun => "NOT RUN",
            Self::Interrupted => "INTERRUPTED",
        })
    }
}

/// Returns the verdict of one run in a suite, and why it is not `pass`. It depends on the run's record, or the error in its
/// place, and on the cluster's state afterwards.
pub fn judge(
    result: Option<&RunResult>,
    error: Option<&str>,
    lost: Option<&str>,
) -> (SuiteVerdict, Option<String>) {
    let (verdict, reason) = match result {
        Some(result) if result.interrupted => (SuiteVerdict::Interrupted, result.reason.clone()),
        Some(result) => (SuiteVerdict::of_run(result.verdict), result.reason.clone()),
        None => (SuiteVerdict::Error, Some(error.unwrap_or("there is no record of it").to_owned())),
    };
    let Some(lost) = lost else { return (verdict, reason) };
    let lost = format!("the cluster did not come back: {lost}");
    let reason = reason.map_or_else(|| lost.clone(), |reason| format!("{reason}; {lost}"));
    (verdict.max(SuiteVerdict::Fail), Some(reason))
}

impl SuiteResult {
    /// Judges a suite from its journal and its runs, by directory. `id` is the name of its own directory. Pure.
    pub fn of(id: &str, entries: &[SuiteJournalEntry], runs: &BTreeMap<String, RunResult>) -> Self {
        let outline = entries.iter().find_map(|entry| match entry {
            SuiteJournalEntry::Begun { at, suite } => Some((*at, suite.clone())),
            _ => None,
        });
        let (begun, suite) = outline.unzip();
        let suite = suite.unwrap_or_else(|| Outline { repeat: 1, labs: 1, ..Outline::default() });
        let scenarios = suite.sections.iter().flat_map(|section| {
            section.scenarios.iter().map(move |outline| scenario(section, outline, entries, runs))
        });
        let mut scenarios: Vec<_> = scenarios.collect();
        let environments = environments(&mut scenarios, runs);
        let (ended, interrupted, stopped) = entries
            .iter()
            .find_map(|entry| match entry {
                SuiteJournalEntry::Ended { took_s, interrupted, stopped } => {
                    Some((Some(*took_s), *interrupted, stopped.clone()))
                }
                _ => None,
            })
            .unwrap_or_else(|| (None, false, Some(killed_in_words(entries))));
        let worst = scenarios.iter().map(|one| one.verdict).max().unwrap_or(SuiteVerdict::Error);
        let verdict = match worst {
            _ if interrupted => SuiteVerdict::Interrupted,
            // If a run that failed kept the other scenarios from running, its verdict counts.
            SuiteVerdict::NotRun => {
                let ran = scenarios.iter().map(|one| one.verdict).filter(|one| *one != SuiteVerdict::NotRun);
                ran.max().filter(|ran| *ran != SuiteVerdict::Pass).unwrap_or(SuiteVerdict::Error)
            }
            worst => worst,
        };
        let reason = if interrupted { Some("interrupted".to_owned()) } else { stopped };
        Self {
            schema: SUITE_SCHEMA,
            suite: suite.id,
            id: id.to_owned(),
            title: suite.title,
            description: suite.description,
            source: suite.source,
            verdict,
            reason,
            begun,
            repeat: suite.repeat,
            side_by_side: suite.labs,
            totals: totals(&scenarios),
            time: time(entries, &scenarios, ended, suite.labs),
            environments,
            healing: healing(entries, None, 1),
            labs: labs(entries),
            scenarios,
            left_out: suite.left_out,
        }
    }

    pub fn scenario(&self, id: &str) -> Option<&ScenarioRecord> {
        self.scenarios.iter().find(|one| one.id == id)
    }
}

fn scenario(
    section: &SectionOutline,
    outline: &ScenarioOutline,
    entries: &[SuiteJournalEntry],
    results: &BTreeMap<String, RunResult>,
) -> ScenarioRecord {
    let mut runs = Vec::new();
    let ends = unended(entries);
    for entry in entries.iter().chain(&ends) {
        let SuiteJournalEntry::Ran { scenario, repetition, directory, took_s, health_s, error } = entry
        else {
            continue;
        };
        if *scenario != outline.id {
            continue;
        }
        let result = directory.as_ref().and_then(|directory| results.get(directory));
        let healing = healing(entries, Some(scenario), *repetition);
        let lost = healing.as_ref().and_then(|healing| healing.lost.as_deref());
        let (verdict, reason) = judge(result, error.as_deref(), lost);
        let environment = result.and_then(|result| result.environment.as_ref());
        runs.push(RunRecord {
            repetition: *repetition,
            directory: directory.clone(),
            verdict,
            reason,
            seconds: milliseconds(*took_s),
            waiting_s: milliseconds(health_s + result.map_or(0.0, waited_s)),
            expectations: result.map(|result| result.expectations.clone()).unwrap_or_default(),
            figures: result.map(|result| result.figures.clone()),
            metrics: result.map(|result| result.metrics.clone()),
            lab: environment.and_then(|environment| environment.lab.as_ref()).map(|lab| lab.name.clone()),
            environment: None,
            healing,
        });
    }
    let verdict = runs.iter().map(|run| run.verdict).max().unwrap_or(SuiteVerdict::NotRun);
    // The first run with the worst verdict decides.
    let decided = runs.iter().find(|run| run.verdict == verdict);
    let result = decided.and_then(|run| results.get(run.directory.as_ref()?));
    ScenarioRecord {
        id: outline.id.clone(),
        title: outline.title.clone(),
        row: outline.row.clone(),
        document: outline.document.clone(),
        section: section.title.clone(),
        verdict,
        reason: decided.and_then(|run| run.reason.clone()),
        measured: result.map(measured).unwrap_or_default(),
        deviations: result.map(deviations).unwrap_or_default(),
        differs: result
            .is_some_and(|result| result.verdict.is_as_expected() && !result.deviations.is_empty()),
        because: result.and_then(|result| accepted_because(result).map(str::to_owned)),
        passed: runs.iter().filter(|run| run.verdict == SuiteVerdict::Pass).count(),
        runs,
    }
}

fn healing(entries: &[SuiteJournalEntry], scenario: Option<&str>, time: u32) -> Option<Healing> {
    entries.iter().find_map(|entry| match entry {
        SuiteJournalEntry::Healed { after, repetition, took_s, repaired, lost }
            if after.as_deref() == scenario && *repetition == time =>
        {
            Some(Healing { seconds: milliseconds(*took_s), repaired: repaired.clone(), lost: lost.clone() })
        }
        _ => None,
    })
}

fn labs(entries: &[SuiteJournalEntry]) -> Vec<LabRecord> {
    let labs = entries.iter().filter_map(|entry| match entry {
        SuiteJournalEntry::Lab { lab, why, took_s, error, .. } => Some(LabRecord {
            lab: lab.clone(),
            why: why.clone(),
            seconds: milliseconds(*took_s),
            error: error.clone(),
        }),
        _ => None,
    });
    labs.collect()
}

fn totals(scenarios: &[ScenarioRecord]) -> Totals {
    let count = |verdict| scenarios.iter().filter(|one| one.verdict == verdict).count();
    Totals {
        scenarios: scenarios.len(),
        passed: count(SuiteVerdict::Pass),
        unknown: count(SuiteVerdict::Unknown),
        not_acceptable: count(SuiteVerdict::NotAcceptable),
        failed: count(SuiteVerdict::Fail),
        invalid: count(SuiteVerdict::Invalid),
        error: count(SuiteVerdict::Error),
        interrupted: count(SuiteVerdict::Interrupted),
        not_run: count(SuiteVerdict::NotRun),
        runs: scenarios.iter().map(|one| one.runs.len()).sum(),
        runs_passed: scenarios.iter().map(|one| one.passed).sum(),
    }
}

fn time(
    entries: &[SuiteJournalEntry],
    scenarios: &[ScenarioRecord],
    ended: Option<f64>,
    side_by_side: u32,
) -> TimeSplit {
    let runs = || scenarios.iter().flat_map(|one| &one.runs);
    let (mut healing, mut labs) = (0.0_f64, 0.0_f64);
    for entry in entries {
        match entry {
            SuiteJournalEntry::Healed { took_s, .. } => healing += took_s,
            SuiteJournalEntry::Lab { took_s, .. } => labs += took_s,
            _ => {}
        }
    }
    let waiting = runs().map(|run| run.waiting_s).sum::<f64>() + healing;
    // If the suite was killed, its length is the sum of the known times.
    let wall = ended.unwrap_or_else(|| runs().map(|run| run.seconds).sum::<f64>() + healing + labs);
    if side_by_side > 1 {
        let own = runs().map(|run| (run.seconds - run.waiting_s).max(0.0)).sum();
        return TimeSplit::side_by_side(wall, waiting, labs, own);
    }
    TimeSplit::new(wall, waiting, labs)
}
