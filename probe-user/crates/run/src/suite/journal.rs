//! The journal of a suite: what the records of its runs do not contain, one JSON object a line.

use std::{collections::BTreeMap, path::Path};

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Suite;
use crate::folder::ResultKind;
use crate::journal::{self, JournalError};
use netsplit_scenario::{PreparedScenario, Row};

pub const JOURNAL: &str = ResultKind::Suite.record();

/// A line of a suite's journal.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
#[serde(tag = "note", rename_all = "kebab-case")]
pub enum SuiteJournalEntry {
    /// The suite began. This is always the first line.
    Begun {
        /// When the suite began.
        #[schemars(with = "String", extend("format" = "date-time"))]
        at: Timestamp,
        /// The suite that netsplit will run.
        suite: Outline,
    },
    /// netsplit made or removed a lab, or tried to.
    Lab {
        /// The lab's name.
        lab: String,
        /// Why netsplit made or removed the lab.
        why: String,
        /// Whether the lab exists now. It does not exist if netsplit removed it or could not make it.
        #[serde(default)]
        stands: bool,
        /// How long it took to make or remove the lab, in seconds.
        took_s: f64,
        /// Why netsplit could not make or remove the lab.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        error: Option<String>,
    },
    /// A run of a scenario begins. If netsplit is killed, this line shows which scenario was running.
    Runs {
        /// The scenario's id.
        scenario: String,
        /// The number of this repetition of the scenario, from 1.
        repetition: u32,
        /// The run's directory, relative to the suite's directory.
        directory: String,
    },
    /// A run of a scenario ended, or netsplit had no cluster for it.
    Ran {
        /// The scenario's id.
        scenario: String,
        /// The number of this repetition of the scenario, from 1.
        repetition: u32,
        /// The run's directory, relative to the suite's directory. `null` if netsplit had no cluster for the run.
        directory: Option<String>,
        /// How long the run took, in seconds. This includes writing its report.
        took_s: f64,
        /// How long the run waited for a healthy cluster before its first step, in seconds. `took_s` includes this time.
        health_s: f64,
        /// Why the run has no record.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        error: Option<String>,
    },
    /// netsplit made the cluster healthy again, or tried to.
    Healed {
        /// The id of the scenario that ran before this. `null` before the first scenario.
        after: Option<String>,
        /// The number of the repetition of that scenario, from 1.
        repetition: u32,
        /// How long netsplit repaired the cluster and waited for it, in seconds.
        took_s: f64,
        /// The repairs, such as `started Patroni on pg2`. Empty if waiting was enough, or if the cluster is still not healthy.
        #[serde(rename = "mended")]
        repaired: Vec<String>,
        /// Why the cluster is still not healthy.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        lost: Option<String>,
    },
    /// The suite ended.
    Ended {
        /// The time from the beginning of the suite to its end, in seconds. This includes making and removing labs.
        took_s: f64,
        /// Whether the suite was interrupted.
        interrupted: bool,
        /// Why the suite ended early, unless it was interrupted.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        stopped: Option<String>,
    },
}

/// A suite without its steps and expectations.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct Outline {
    /// The suite's stable name.
    pub id: String,
    /// What the suite tests, in one line.
    pub title: String,
    /// More about the suite.
    pub description: Option<String>,
    /// The written procedure that the suite tests.
    pub source: Option<String>,
    /// The planned number of runs for each scenario.
    pub repeat: u32,
    /// The number of labs that run scenarios in parallel. The default is 1.
    #[serde(default = "one", skip_serializing_if = "is_one")]
    pub labs: u32,
    /// The suite's sections.
    pub sections: Vec<SectionOutline>,
    /// The scenarios that netsplit left out before the suite began. The sections do not have them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub left_out: Vec<LeftOut>,
}

/// A scenario of a suite that netsplit left out before the suite began.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct LeftOut {
    /// The scenario's id.
    pub id: String,
    /// The question that the scenario answers, in one line.
    pub title: String,
    /// The row of the written procedure that the scenario tests.
    pub row: Option<Row>,
    /// Why netsplit left the scenario out: it is for another cluster, or `--only` did not select it.
    pub reason: String,
}

impl LeftOut {
    /// The reason of a scenario that was not selected. Stored journals have these words, so they cannot change.
    pub(super) const UNSELECTED: &str = "not selected by `--only`";

    /// Returns whether the operator left the scenario out.
    pub fn is_unselected(&self) -> bool {
        self.reason == Self::UNSELECTED
    }
}

/// A section of a suite.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct SectionOutline {
    /// The section's heading.
    pub title: Option<String>,
    /// The section's scenarios, in order.
    pub scenarios: Vec<ScenarioOutline>,
}

/// A scenario of a suite, without its steps and expectations.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct ScenarioOutline {
    /// The scenario's id.
    pub id: String,
    /// The question that the scenario answers, in one line.
    pub title: String,
    /// The row of the written procedure that the scenario tests.
    pub row: Option<Row>,
    /// What the written procedure claims will happen.
    pub document: Option<String>,
}

impl Outline {
    /// Returns the outline of a suite that runs this often, on this many labs in parallel.
    pub fn of(suite: &Suite, repeat: u32, labs: u32) -> Self {
        let outline = |prepared: &PreparedScenario| {
            let scenario = prepared.scenario();
            ScenarioOutline {
                id: scenario.id.clone(),
                title: scenario.title.clone(),
                row: scenario.row.clone(),
                document: scenario.document.clone(),
            }
        };
        let sections = suite.sections.iter().map(|section| SectionOutline {
            title: section.title.clone(),
            scenarios: section.scenarios.iter().map(outline).collect(),
        });
        Self {
            id: suite.id.clone(),
            title: suite.title.clone(),
            description: suite.description.clone(),
            source: suite.source.clone(),
            repeat,
            labs,
            sections: sections.collect(),
            left_out: suite.left_out.clone(),
        }
    }
}

pub(super) fn one() -> u32 {
    1
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "as serde asks")]
pub(super) fn is_one(count: &u32) -> bool {
    *count == 1
}

pub fn read_journal(directory: &Path) -> Result<Vec<SuiteJournalEntry>, JournalError> {
    journal::read(&directory.join(JOURNAL), |first| matches!(first, SuiteJournalEntry::Begun { .. }))
}

/// Returns the runs that were in progress when the suite was killed, as runs that ended there.
pub(super) fn unended(entries: &[SuiteJournalEntry]) -> Vec<SuiteJournalEntry> {
    let ended = |id: &str, time: u32| {
        entries.iter().any(|entry| {
            matches!(entry, SuiteJournalEntry::Ran { scenario, repetition, .. } if scenario == id && *repetition == time)
        })
    };
    let begun = entries.iter().filter_map(|entry| match entry {
        SuiteJournalEntry::Runs { scenario, repetition, directory } if !ended(scenario, *repetition) => {
            Some(SuiteJournalEntry::Ran {
                scenario: scenario.clone(),
                repetition: *repetition,
                directory: Some(directory.clone()),
                took_s: 0.0,
                health_s: 0.0,
                error: Some("netsplit was killed while it ran".to_owned()),
            })
        }
        _ => None,
    });
    begun.collect()
}

/// Describes a suite whose journal ends early, with the labs that it could not remove.
pub(super) fn killed_in_words(entries: &[SuiteJournalEntry]) -> String {
    let mut standing = BTreeMap::new();
    for entry in entries {
        if let SuiteJournalEntry::Lab { lab, stands, .. } = entry {
            standing.insert(lab, *stands);
        }
    }
    let left: Vec<_> = standing
        .into_iter()
        .filter(|(_, stands)| *stands)
        .map(|(lab, _)| format!("`netsplit lab down --name {lab}`"))
        .collect();
    let killed = "its journal is incomplete: netsplit was killed";
    if left.is_empty() {
        killed.to_owned()
    } else {
        format!("{killed}, and could not remove what it had made: {}", left.join(", "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lab(name: &str, stands: bool) -> SuiteJournalEntry {
        SuiteJournalEntry::Lab { lab: name.to_owned(), why: String::new(), stands, took_s: 1.0, error: None }
    }

    #[test]
    fn a_killed_suite_names_its_labs_and_its_last_run() {
        let begins =
            SuiteJournalEntry::Runs { scenario: "a".to_owned(), repetition: 2, directory: "a-2".to_owned() };
        let entries = [lab("x", true), lab("x-302", true), lab("x-302", false), begins];
        let words = killed_in_words(&entries);
        assert!(
            words.ends_with("could not remove what it had made: `netsplit lab down --name x`"),
            "{words}"
        );
        let unended = unended(&entries);
        let [SuiteJournalEntry::Ran { scenario, repetition, directory, error, .. }] = &unended[..] else {
            panic!("it was running");
        };
        assert_eq!((scenario.as_str(), *repetition, directory.as_deref()), ("a", 2, Some("a-2")));
        assert!(error.as_ref().is_some_and(|error| error.contains("killed")));
        assert_eq!(super::unended(&entries[..3]), []);
        assert!(killed_in_words(&[]).ends_with("netsplit was killed"));
    }
}
