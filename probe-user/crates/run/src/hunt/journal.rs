//! The journal of a hunt, one JSON object a line. A hunt that was stopped goes on from it.

use std::path::Path;

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Recipe, WorstHarm};
use crate::{
    folder::ResultKind,
    journal::{self, JournalError},
};
use netsplit_history::Figures;
use netsplit_protocol::events::Environment;

pub const JOURNAL: &str = ResultKind::Hunt.record();

/// A line of the hunt's journal.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
#[serde(tag = "note", rename_all = "kebab-case")]
pub enum HuntJournalEntry {
    /// The hunt began or continued.
    Begun {
        /// When the hunt began or continued.
        #[schemars(with = "String", extend("format" = "date-time"))]
        at: Timestamp,
        /// The settings of the hunt.
        #[serde(rename = "plan")]
        settings: HuntSettings,
        /// The number in the event `revision` of the runs. It is 0 in older journals.
        #[serde(default)]
        revision: u32,
    },
    /// The environment of the runs. netsplit writes this line once, after the first run.
    On(Box<Environment>),
    /// A run ended, or netsplit could not make it.
    Tried(Box<HuntTrial>),
    /// The hunt ended or was interrupted.
    Ended {
        /// The time in seconds since the hunt began or continued.
        took_s: f64,
    },
}

/// The settings of a hunt.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct HuntSettings {
    /// The seed of the random choices.
    pub seed: u64,
    /// How long the hunt searches, in seconds.
    pub for_s: u64,
    /// The number of labs that the hunt uses at the same time.
    pub labs: u32,
    /// Whether the hunt chooses every run at random. The default is `false`: the hunt learns from earlier runs.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub by_chance: bool,
}

/// A recipe that the hunt tried, and its result.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct HuntTrial {
    /// The number of the trial, from 1, in the order in which the trials began.
    pub number: usize,
    /// What the run did to the cluster.
    pub recipe: Recipe,
    /// What the run showed. `null` while it runs, or if netsplit could not make or judge the run.
    pub outcome: Option<TrialOutcome>,
    /// Why the trial has no outcome.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// The time in seconds from the start of the trial until the lab was ready for the next one.
    pub took_s: f64,
}

/// What a run showed.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct TrialOutcome {
    /// The worst harm that the run did. `null` if it did no harm.
    pub harm: Option<WorstHarm>,
    /// The three figures of the run.
    pub figures: Figures,
    /// The time in seconds that the steps of the run took. The cluster itself needs this time.
    pub steps_s: f64,
    /// The longest time in seconds without an acknowledged write before netsplit did anything. It shows how busy the machine was.
    pub pause_s: f64,
}

impl HuntTrial {
    /// Returns the run directory's name.
    pub fn directory(&self) -> String {
        format!("{:04}", self.number)
    }

    pub fn harm(&self) -> Option<&WorstHarm> {
        self.outcome.as_ref()?.harm.as_ref()
    }
}

pub fn read_journal(directory: &Path) -> Result<Vec<HuntJournalEntry>, JournalError> {
    journal::read(&directory.join(JOURNAL), |first| matches!(first, HuntJournalEntry::Begun { .. }))
}

/// Returns the trials that are over, in the order in which they ended.
pub(super) fn tried(entries: &[HuntJournalEntry]) -> Vec<HuntTrial> {
    let trials = entries.iter().filter_map(|entry| match entry {
        HuntJournalEntry::Tried(trial) => Some((**trial).clone()),
        _ => None,
    });
    trials.collect()
}
