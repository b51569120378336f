//! `netsplit tune`: looks for the smallest change of settings that meets a goal.
//!
//! `model` proposes settings, `faults` writes the scenarios and reads their runs, and `search` decides what to measure next. Each
//! measurement is an ordinary comparison. All of that is pure. The command runs it, and `netsplit-report` says what was found.

pub mod election;
pub mod faults;
pub mod model;
pub mod search;

use serde::{Deserialize, Serialize};

use crate::folder::ResultKind;
use model::{Candidate, Goal};
use netsplit_protocol::events::Revision;
use netsplit_spec::cluster::{LabFacts, Store};

pub const JOURNAL: &str = ResultKind::Tuning.record();

/// A line of the journal.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(tag = "note", rename_all = "kebab-case")]
pub enum TuningJournalEntry {
    Begun(Box<TuningQuestion>),
    /// The tuning began or continued with this revision. Older journals lack it.
    Revision(Revision),
    /// A comparison begins in this directory, below that of the tuning.
    Comparison {
        directory: String,
        settings: Candidate,
    },
}

/// What the user has asked, and of which cluster.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct TuningQuestion {
    pub goal: Goal,
    pub today: Candidate,
    /// The twin. The names of all labs begin with its name.
    pub lab: LabFacts,
    pub watchdog: bool,
    /// The real cluster's name.
    pub cluster: String,
    /// The command that changes the real cluster, without the settings.
    pub edit_config: String,
    /// The section of the real `haproxy.cfg` that checks for the primary.
    pub section: Option<String>,
    /// Whether netsplit could not read the real `HAProxy`.
    pub checks_assumed: bool,
    /// The values of `--set`.
    pub given: Vec<String>,
    /// What the twin lacks, in words.
    pub lacks: Vec<String>,
    /// The real cluster's inventory, as a word for the shell.
    #[serde(default)]
    pub inventory: Option<String>,
    /// Whether the primary's machine also leads etcd when each run begins.
    #[serde(default)]
    pub leaders_together: bool,
    /// The real cluster's store, unless that is etcd, as in the twin.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub other_store: Option<Store>,
    /// The real cluster's ports of SSH beside 22.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ssh_ports: Vec<u16>,
}
