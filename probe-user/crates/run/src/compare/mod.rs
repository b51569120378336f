//! Runs the same scenario under every combination of the factors, many times, and reports the differences.
//!
//! `factor` reads the factors, `field` finds them in a file, `variant` makes a scenario for each combination, `design` decides the order:
//! all pure. A [crew](crate::crew) makes the runs, and `runner` writes a journal ([`JOURNAL`]). Every report can be rebuilt from this
//! journal and the records of the runs. `measure` names the numbers that are compared, `statistics` decides whether two sets of them differ
//! by more than the noise, and `result` holds the outcome.

mod application;
mod described;
pub(crate) mod design;
mod factor;
mod field;
mod further;
mod journal;
mod measure;
mod patroni;
mod postgres;
mod result;
mod runner;
mod statistics;
mod system;
#[cfg(test)]
mod tests;
mod variant;

pub use factor::{Factor, FactorError};
pub use journal::{ComparisonJournalEntry, ComparisonSettings, JOURNAL, read_journal};
pub use measure::{Measure, Reading, Unit};
pub(crate) use postgres::MEASURES as OF_POSTGRES;
pub use result::{Combination, ComparedRun, Comparison, Difference, Given, Named, Strength};
pub use runner::run;
pub(crate) use statistics::SIGNIFICANCE;
pub use statistics::{Spread, runs_needed};
pub(crate) use system::check_described_factor;
pub use system::{MEASURES, check_factors};
pub use variant::variants_of_text;
pub use variant::{Variant, VariantError, variants};
