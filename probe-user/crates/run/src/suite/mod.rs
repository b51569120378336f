//! A suite: a folder of scenarios that run one after another on one cluster. The cluster is brought back to health between them.
//!
//! Reading and selecting are pure. A [crew](crate::crew) makes the runs. A journal ([`JOURNAL`]) has what the records of the runs
//! do not contain; every report of the suite can be rebuilt from it and the runs.

mod environments;
mod evaluation;
mod file;
mod journal;
mod load;
mod natural;
mod result;
mod runner;
#[cfg(test)]
mod tests;
mod time;

pub(crate) use file::scenario_names;
pub use file::{SUITE_FILE, SectionFile, SuiteFile};
pub use journal::{
    JOURNAL, LeftOut, Outline, ScenarioOutline, SectionOutline, SuiteJournalEntry, read_journal,
};
pub use load::{Section, Suite, SuiteError, UnknownScenario};
pub(crate) use result::SUITE_SCHEMA;
pub use result::{Healing, LabRecord, RunRecord, ScenarioRecord, SuiteResult, SuiteVerdict, Totals, judge};
pub use runner::{SuiteOptions, run};
pub use time::TimeSplit;
