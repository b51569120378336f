//! The verdict on a run: did the cluster do what was expected, and is that acceptable?
//!
//! It follows from `events.jsonl` and the scenario alone, and [`RunResult::of`] is pure.

mod answers;
mod deviation;
pub mod figures;
mod judge;
pub mod proof;
mod rebuild;
mod result;
mod troubles;

pub(crate) use answers::is_as_expected;
pub use deviation::deviations;
pub(crate) use deviation::measured;
pub use rebuild::{INVENTORY, RebuildError, SCENARIO, name, rebuild};
pub(crate) use result::INTERRUPTED;
pub use result::{DeviationRecord, NOT_AS_EXPECTED, RuleResult, RunResult, RunVerdict, SCHEMA, StepRecord};
