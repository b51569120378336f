//! Divides the time of a suite between the cluster, the labs, and netsplit itself.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use netsplit_check::verdict::{RunResult, StepDoes, StepRecord};
use netsplit_history::milliseconds;

/// How a suite spent its time. If labs ran in parallel, their times are added together, except in `wall_s`.
#[derive(Clone, Copy, Debug, Default, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct TimeSplit {
    /// The time from the beginning of the suite to its end, in seconds.
    pub wall_s: f64,
    /// How long netsplit waited for the cluster, in seconds: before the first step, in steps that wait or act, and until the cluster was
    /// healthy again.
    pub waiting_s: f64,
    /// How long netsplit made and removed labs, in seconds.
    pub labs_s: f64,
    /// The time for everything else, in seconds: starting observers, applying and reverting cuts, reading rows back, and writing reports.
    pub own_s: f64,
    /// `own_s` as a percentage of the sum of `waiting_s`, `labs_s` and `own_s`.
    pub own_percent: f64,
}

impl TimeSplit {
    /// Counts all time as netsplit's own that is neither waiting nor making labs.
    pub fn new(wall_s: f64, waiting_s: f64, labs_s: f64) -> Self {
        Self::side_by_side(wall_s, waiting_s, labs_s, (wall_s - waiting_s - labs_s).max(0.0))
    }

    /// Makes the sum for several labs.
    pub(crate) fn side_by_side(wall_s: f64, waiting_s: f64, labs_s: f64, own_s: f64) -> Self {
        let own_percent = (percent(own_s, waiting_s + labs_s + own_s) * 10.0).round() / 10.0;
        let [wall_s, waiting_s, labs_s, own_s] = [wall_s, waiting_s, labs_s, own_s].map(milliseconds);
        Self { wall_s, waiting_s, labs_s, own_s, own_percent }
    }

    /// Returns the share of waiting, in percent.
    pub fn waiting_percent(&self) -> f64 {
        percent(self.waiting_s, self.all_s())
    }

    fn all_s(&self) -> f64 {
        self.waiting_s + self.labs_s + self.own_s
    }

    /// Returns the share of making labs, in percent.
    pub fn labs_percent(&self) -> f64 {
        percent(self.labs_s, self.all_s())
    }
}

/// Returns how long a run's steps waited for the cluster, in seconds. Steps that cut, revert and restore do not count.
pub(super) fn waited_s(run: &RunResult) -> f64 {
    // Of the steps that a run adds itself, only the one that restores has an action.
    let is_ours = |step: &&StepRecord| {
        step.does.map_or(step.action.is_some(), |it| matches!(it, StepDoes::Apply | StepDoes::Revert))
    };
    let waits = run.steps.iter().filter(|step| !is_ours(step));
    waits.filter_map(|step| Some(step.to_s? - step.from_s)).sum()
}

fn percent(part: f64, whole: f64) -> f64 {
    if whole > 0.0 { part / whole * 100.0 } else { 0.0 }
}
