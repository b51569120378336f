//! The verdict on a run: did the cluster do what was expected, and is that acceptable?
//!
//! It follows from `events.jsonl` and the scenario alone, and [`RunResult::of`] is pure. It takes three steps:
//!
//! 1. `recorded` reads what netsplit did: its `steps`, its `rules` with their counters, and what its `probes` prove.
//! 2. `findings` judges what the cluster did: the expectations, the figures, the `grounds` and the causes. `caveats` adds the
//!    consequences of the warnings, and of what was `not_checked`.
//! 3. `decision` chooses the verdict, and `reason` puts it into words.

mod assessment;
mod caveats;
mod decision;
mod deviation;
mod fencing;
pub mod figures;
mod findings;
mod grounds;
mod interventions;
mod judge;
mod limits;
mod metrics;
mod not_checked;
mod probes;
pub mod proof;
mod reason;
mod recorded;
mod recording;
mod result;
mod rules;
mod steps;
mod troubles;
pub mod warnings;

pub use assessment::{Assessment, Criterion};
pub use deviation::deviations;
pub use deviation::measured;
pub use grounds::{GapRecord, Ground, Grounds};
pub use metrics::Metrics;
pub use recording::{OtherCutRecord, OutageRecord, RecordingResult};
pub use result::INTERRUPTED;
pub use result::{
    DeviationRecord, EarlierVerdict, GroupResult, RuleResult, RunResult, RunVerdict, StepDoes, StepRecord,
};
pub(crate) use result::{NOT_AS_EXPECTED, SCHEMA};
#[cfg(test)]
mod tests;
