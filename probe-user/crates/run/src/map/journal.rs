//! The journal of a map, one JSON object a line. A map that was stopped goes on from it.

use std::{collections::BTreeMap, path::Path};

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{CutHarm, Layout, LeaderIs, LeaderLoss, MapOutcome, SeenFlow, Shape, Tier};
use crate::policy_run::RunTimes;
use crate::{
    folder::ResultKind,
    journal::{self, JournalError},
};
use netsplit_protocol::events::Environment;

pub const JOURNAL: &str = ResultKind::Map.record();

/// A line of the map's journal.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
#[serde(tag = "note", rename_all = "kebab-case")]
pub enum MapJournalEntry {
    /// The map began or continued.
    Begun {
        /// When the map began or continued.
        #[schemars(with = "String", extend("format" = "date-time"))]
        at: Timestamp,
        /// The settings of the map.
        settings: MapSettings,
        /// The number in the event `revision` of the runs. It is 0 in older journals.
        #[serde(default)]
        revision: u32,
    },
    /// netsplit has watched the cluster. It writes this line once, before the first run.
    Surveyed(Survey),
    /// The environment of the runs. netsplit writes this line once, after the first run.
    On(Box<Environment>),
    /// A run ended, or netsplit could not make it.
    Tried(Box<MapTrial>),
    /// The map ended or was interrupted.
    Ended {
        /// The time in seconds since the map began or continued.
        took_s: f64,
    },
}

/// The settings of a map.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct MapSettings {
    /// A checksum of the cluster's description. A map goes on only with the same one.
    pub cluster: String,
    /// The time in seconds after which no further run begins. `null` if there is no limit.
    pub for_s: Option<u64>,
    /// The tiers to try. If the list is empty, netsplit chooses them.
    pub tiers: Vec<Tier>,
    /// The number of labs that the map uses at the same time.
    pub labs: u32,
    /// The times of each run.
    pub times: RunTimes,
    /// How the tier `failovers` takes the leader away. Missing for a map from before that tier.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leader_loss: Option<LeaderLoss>,
}

/// What netsplit saw of a cluster before it tried any cut.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct Survey {
    /// The machines, with their roles then.
    pub machines: Layout,
    /// The tags that machines have because their connections differed from those of others with the same role, by their names.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub seen_tags: BTreeMap<String, Vec<String>>,
    /// What the leader says of itself.
    pub leader_is: LeaderIs,
    /// The kinds of connections.
    pub flows: Vec<SeenFlow>,
    /// Whether netsplit watched a failover. If not, the flows lack those that only a failover has.
    pub has_seen_a_failover: bool,
}

/// A run of a cut, and its result.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct MapTrial {
    /// The name of the run's directory: its number, in the order in which the runs began.
    pub directory: String,
    /// The tier of the run.
    pub tier: Tier,
    /// What the cut stopped. It has no links if the run only took the leader away.
    pub shape: Shape,
    /// The times of the run.
    pub times: RunTimes,
    /// What the run showed. `null` if netsplit could not make or judge the run, or if it was invalid.
    pub outcome: Option<MapOutcome>,
    /// Why the run has no outcome.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// Whether the run began its steps.
    pub has_begun: bool,
    /// The text of a scenario that repeats the run. Missing if the run has no outcome.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scenario: Option<String>,
    /// The time in seconds from the start of the run until the lab was ready for the next one.
    pub took_s: f64,
}

impl MapTrial {
    /// Returns the outcome, if the run shows that the cluster took writes again while its faults lasted.
    pub fn recovered(&self) -> Option<&MapOutcome> {
        self.decided().filter(|outcome| !outcome.harm.contains(&CutHarm::OUTAGE_UNTIL_HEALED))
    }

    /// Returns the outcome, if the run shows what its cut does.
    pub fn decided(&self) -> Option<&MapOutcome> {
        self.outcome.as_ref().filter(|outcome| outcome.is_decided())
    }

    pub(super) fn has_harm(&self) -> bool {
        self.decided().is_some_and(|outcome| !outcome.harm.is_empty())
    }

    /// Returns why the run does not show what its cut does.
    pub fn doubt(&self) -> Option<&str> {
        self.error.as_deref().or_else(|| self.outcome.as_ref()?.doubt.as_deref())
    }
}

pub fn read_journal(directory: &Path) -> Result<Vec<MapJournalEntry>, JournalError> {
    journal::read(&directory.join(JOURNAL), |first| matches!(first, MapJournalEntry::Begun { .. }))
}

pub(super) fn surveyed(entries: &[MapJournalEntry]) -> Option<&Survey> {
    entries
        .iter()
        .find_map(|entry| if let MapJournalEntry::Surveyed(survey) = entry { Some(survey) } else { None })
}

/// Returns the settings with which the map last began or continued.
pub(super) fn last_settings(entries: &[MapJournalEntry]) -> Option<&MapSettings> {
    entries.iter().rev().find_map(|entry| match entry {
        MapJournalEntry::Begun { settings, .. } => Some(settings),
        _ => None,
    })
}
