//! Estimates how long the remaining runs of a tier take. A guess stands in for the runs that are not measured yet.

#![expect(clippy::cast_precision_loss, reason = "counts of runs are small")]

use std::time::Duration;

use super::{MapSettings, Tier, runs::Runs};
use crate::policy_run::RunTimes;

/// What a run needs beside its steps, before one is measured: observers, clients, the recovery, reports, and the lab.
const AROUND_S: u64 = 15;

/// The share of cuts that need a second run, before any is tried.
const USUAL_REPEATS: f64 = 0.3;

/// The share of cuts that get runs in the tier `failovers`, and the further runs that each then needs.
const USUAL_SURVIVALS: f64 = 0.55;
const USUAL_FAILOVER_REPEATS: f64 = 2.0;

/// The guess of a cut's repetitions counts as much as this many cuts that were tried.
const GUESSED_CUTS: f64 = 20.0;

/// How fast a map gets through the cuts of a tier.
pub(super) struct Pace {
    /// The mean time of a run, in seconds.
    run_s: f64,
    runs_per_cut: f64,
    labs: f64,
}

impl Pace {
    /// Estimates the pace of a tier. `begun` has the runs of the cuts that have at least one.
    pub(super) fn of(tier: Tier, begun: &[&Runs], settings: &MapSettings) -> Self {
        let labs = f64::from(settings.labs);
        Self {
            run_s: mean_run_s(tier, begun, settings.times, labs),
            runs_per_cut: runs_per_cut(tier, begun),
            labs,
        }
    }

    /// Estimates how many more runs a cut needs after these.
    pub(super) fn runs_left(&self, runs: &Runs) -> f64 {
        if !runs.needs_a_run() {
            return 0.0;
        }
        (self.runs_per_cut - runs.trials.len() as f64).max(1.0)
    }

    /// Estimates how many runs the tier `failovers` will have for drops that are not tried yet.
    pub(super) fn failovers_under(&self, untried_drops: usize) -> f64 {
        untried_drops as f64 * USUAL_SURVIVALS * self.runs_per_cut
    }

    /// Returns how long all labs together need for so many runs.
    pub(super) fn time_for(&self, runs: f64) -> Duration {
        Duration::from_secs_f64((runs / self.labs).ceil() * self.run_s)
    }
}

/// Returns the mean time of a run. The guess counts as one run for each lab, so that the first runs do not decide alone.
fn mean_run_s(tier: Tier, begun: &[&Runs], times: RunTimes, labs: f64) -> f64 {
    // The tier `failovers` holds its cut before the loss of the leader, and again after it.
    let holds = if tier == Tier::Failovers { 2 } else { 1 };
    let guess_s = (holds * times.hold_s + times.after_s + AROUND_S) as f64;
    let trials = begun.iter().flat_map(|runs| &runs.trials);
    let measured_s: f64 = trials.clone().map(|trial| trial.took_s).sum();
    (measured_s + labs * guess_s) / (trials.count() as f64 + labs)
}

/// Returns the mean number of runs of a cut. A repetition that is still due counts like one that was made.
fn runs_per_cut(tier: Tier, begun: &[&Runs]) -> f64 {
    let guess = if tier == Tier::Failovers { USUAL_FAILOVER_REPEATS } else { USUAL_REPEATS };
    let repeats: usize =
        begun.iter().map(|runs| runs.trials.len() - 1 + usize::from(runs.needs_a_run())).sum();
    1.0 + (repeats as f64 + GUESSED_CUTS * guess) / (begun.len() as f64 + GUESSED_CUTS)
}
