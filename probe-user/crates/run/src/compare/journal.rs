//! The journal of a comparison: what the records of its runs do not contain, one JSON object a line.

use std::path::Path;

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Factor;
use crate::folder::ResultKind;
use crate::journal::{self, JournalError};

pub const JOURNAL: &str = ResultKind::Comparison.record();

/// A line of a comparison's journal.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
#[serde(tag = "note", rename_all = "kebab-case")]
pub enum ComparisonJournalEntry {
    /// The comparison began. This is always the first line.
    Begun {
        /// When the comparison began.
        #[schemars(with = "String", extend("format" = "date-time"))]
        at: Timestamp,
        /// The runs that netsplit will make.
        #[serde(rename = "plan")]
        settings: ComparisonSettings,
    },
    /// netsplit made, repaired or removed a lab, or tried to.
    Lab {
        /// The lab's name.
        lab: String,
        /// What netsplit did, or tried to do: `made`, `healed` or `removed`.
        what: String,
        /// How long this took, in seconds.
        took_s: f64,
        /// Why netsplit could not do this.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        error: Option<String>,
    },
    /// A run ended, or netsplit could not make it.
    Ran {
        /// The position of the run's combination in the `cells` of `plan`, from 0.
        cell: usize,
        /// The number of this repetition of the combination, from 1.
        repetition: u32,
        /// The run's position among all runs, from 1, in the order in which they began.
        turn: usize,
        /// The name of the lab or cluster that the run used.
        lab: String,
        /// The run's directory, relative to the comparison's directory.
        directory: String,
        /// How long the run took, in seconds.
        took_s: f64,
        /// Why the run has no record.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        error: Option<String>,
    },
    /// The comparison ended.
    Ended {
        /// The time from the beginning of the comparison to its end, in seconds.
        took_s: f64,
        /// Whether the comparison was interrupted.
        interrupted: bool,
        /// Why the comparison ended early, unless it was interrupted.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        stopped: Option<String>,
    },
}

/// The settings of a comparison: the scenario, the factors and the number of runs.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct ComparisonSettings {
    /// The scenario's id.
    pub scenario: String,
    /// The question that the scenario answers, in one line.
    pub title: String,
    /// More about the scenario.
    pub description: Option<String>,
    /// The factors: the settings that the comparison varies.
    pub factors: Vec<Factor>,
    /// All combinations. Each one lists the level of every factor, in the order of `factors`.
    pub cells: Vec<Vec<String>>,
    /// The planned number of runs for each combination.
    pub repeat: u32,
    /// The seed for the random order of the runs. The same seed gives the same order.
    pub seed: u64,
    /// The number of labs that make runs in parallel.
    pub labs: u32,
}

pub fn read_journal(directory: &Path) -> Result<Vec<ComparisonJournalEntry>, JournalError> {
    journal::read(&directory.join(JOURNAL), |first| matches!(first, ComparisonJournalEntry::Begun { .. }))
}
