//! The reason for each harm of a run: a timeline from the faults that it depends on to its end.
//!
//! [`faults`] and [`harms`] read the two ends from the record. [`needs`] says which faults can lie behind a harm, and [`blame`] chooses among
//! them by their times. [`timeline`] collects the facts between, and [`words`] has a sentence for each. [`check`] decides on the causes that
//! a system proposes.

mod blame;
mod check;
mod cut;
mod faults;
mod harms;
mod needs;
mod timeline;
mod words;

use crate::causes::{Advice, Quote, Run, Subject};
pub(crate) use blame::Blame;
pub use check::Condition;
pub(crate) use check::is_accepted;
pub(crate) use faults::{Fault, read_faults};
pub(crate) use harms::Harm;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
pub(crate) use timeline::{Timeline, shared};

/// Why a harm came about, as a timeline.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct Reason {
    /// The harm that it explains.
    pub harm: HarmKind,
    /// The other harms that followed from the same faults at that time.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub further_harms: Vec<HarmKind>,
    /// These harms in words.
    pub title: String,
    /// When the harm began, in seconds from the start of the fault.
    pub from_s: f64,
    /// When it was last seen, in seconds from the start of the fault.
    pub to_s: f64,
    /// Whether any failover can do this much harm. A summary leaves such a reason out.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_minor: bool,
    /// The faults that the harm depends on, each as the place of its step in the scenario, from 0. Empty if none fits.
    pub faults: Vec<usize>,
    /// The other faults that were in force during the harm.
    pub also_in_force: Vec<usize>,
    /// What happened, in order of time.
    pub lines: Vec<ReasonLine>,
    /// The settings that would have prevented or shortened it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub changes: Vec<Advice>,
}

/// A fault that a step of the run has made.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct MadeFault {
    /// The place of its step in the scenario, from 0.
    pub step: usize,
    /// What was done, as a clause.
    pub what: String,
}

impl MadeFault {
    pub(crate) fn new(run: &Run<'_>, fault: &Fault) -> Self {
        Self { step: fault.step, what: words::fault_as_a_clause(run, fault) }
    }
}

/// A kind of harm.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum HarmKind {
    /// Clients could not write.
    Outage,
    /// Some clients could not write, while others could.
    PartialOutage,
    /// Acknowledged writes were lost.
    LostWrites,
    /// Two nodes were writable.
    SplitBrain,
    /// Two machines held one virtual address.
    TwoHolders,
    /// Acknowledged writes reached no standby.
    Unreplicated,
    /// Reads had no answer.
    ReadOutage,
    /// Reads were out of date.
    StaleReads,
}

/// One fact of a timeline.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct ReasonLine {
    /// The kind of fact.
    pub kind: LineKind,
    /// When it happened, in seconds from the start of the fault.
    pub at_s: f64,
    /// The machine that it is about. `null` if it is about none, or about several.
    pub node: Option<String>,
    /// The line of its event in `events.jsonl`, from 1. `null` if no single event shows it.
    pub event: Option<usize>,
    /// The fact in words.
    pub text: String,
    /// The lines that were new in this time, the most telling first. They are evidence, and need not be the cause.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub evidence: Vec<Quote>,
}

/// The kind of a fact in a timeline.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LineKind {
    /// A fault began that the harm depends on.
    Fault,
    /// Real traffic first met a cut.
    Hit,
    /// The harm began.
    Harm,
    /// None of the run's faults fits.
    NoFault,
    /// Only their time points to the named faults.
    Doubt,
    /// A phase of an outage began.
    Phase,
    /// Something was missing that a write or a takeover needs.
    Missing,
    /// A cause that the system knows.
    Cause,
    /// A node acknowledged writes that were lost.
    Loss,
    /// A machine's role changed.
    Role,
    /// The cluster fenced a node.
    Fencing,
    /// A fault ended.
    FaultEnded,
    /// The harm ended.
    HarmEnded,
}

impl HarmKind {
    /// Returns the subject of the causes that explain it.
    pub fn subject(self) -> Subject {
        match self {
            Self::Outage => Subject::Outage,
            Self::PartialOutage => Subject::Client,
            Self::LostWrites => Subject::LostWrites,
            Self::SplitBrain | Self::TwoHolders => Subject::SplitBrain,
            Self::Unreplicated => Subject::Replication,
            Self::ReadOutage | Self::StaleReads => Subject::Reads,
        }
    }
}

impl Reason {
    pub fn harms(&self) -> impl Iterator<Item = HarmKind> {
        [self.harm].into_iter().chain(self.further_harms.iter().copied())
    }
}
