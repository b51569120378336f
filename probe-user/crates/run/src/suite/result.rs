//! The result of a suite, which is the content of its `result.json`.

use std::fmt;

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    LeftOut,
    journal::{is_one, one},
    time::TimeSplit,
};
use netsplit_check::verdict::Metrics;
use netsplit_check::verdict::{RunResult, RunVerdict};
use netsplit_history::Figures;
use netsplit_protocol::events::Environment;
use netsplit_scenario::{Judgement, Row};

pub(crate) const SUITE_SCHEMA: u32 = 1;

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
    #[schemars(with = "Option<String>", extend("format" = "date-time"))]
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
    pub fn scenario(&self, id: &str) -> Option<&ScenarioRecord> {
        self.scenarios.iter().find(|one| one.id == id)
    }
}
