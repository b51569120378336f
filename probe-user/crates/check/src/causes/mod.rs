//! The account of a run: where the time of its outage went, who acknowledged its lost writes, and which setting would change that.
//!
//! The account is a pure function of the record. [`phases`] and [`losses`] divide the outage and the lost writes, in the same way for every
//! system. A cause is what a system knows of such a part, or of another figure. It needs its evidence, and is left out if the time of that
//! evidence is unknown. A kind of system adds its causes by [`Explained`].
//!
//! [`reasons`] tells each harm as a timeline from the faults that it depends on, and checks each cause against that.
//!
//! The code of a cause has three parts: a type with its facts, which `find` fills; the choice of its advice and its phase; and its words.

mod account;
mod application;
mod closed;
pub(crate) mod fatal;
mod further_outages;
mod groups;
mod known_lines;
mod kubernetes;
mod look_ups;
mod losses;
mod missing;
pub mod name;
mod news;
mod outages;
mod phases;
mod postgres_log;
mod read_outage;
mod reasons;
mod recovery;
mod roles;
mod route;
mod run;
mod shutdown;
mod slow_stream;
mod unreplicated;

use netsplit_base::clock::BootInstant;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::ops::Range;

pub(crate) use account::Account;
pub(crate) use account::Explanation;
pub(crate) use application::of_applications;
pub use closed::ClosedPaths;
pub use known_lines::{known_entry, known_line};
pub use losses::Loss;
pub(crate) use losses::Lost;
use netsplit_history::{Accepted, Figures};
use netsplit_scenario::{Check, Expectation};
pub(crate) use news::lasting_errors;
pub use news::{LineLimit, Quote, UnquotedLines};
pub(crate) use outages::each_outage;
pub use phases::StandbyReason;
pub use phases::{Phase, PhaseState};
pub use postgres_log::LogFilter;
pub use reasons::{Condition, HarmKind, LineKind, MadeFault, Reason, ReasonLine};
pub(crate) use roles::BY_ROLES;
pub(crate) use run::ELECTION;
pub use run::Run;
pub(crate) use run::{Takeover, earlier, lasted, later, synchronous};
pub(crate) use slow_stream::{STREAM_TIMEOUT, SlowStreams};
pub use unreplicated::Unreplicated;

/// A function that returns a cause if the record has its evidence.
pub(crate) type Finder = fn(&Run<'_>) -> Option<Cause>;

/// What a kind of system adds to the account of a run.
pub(crate) trait Explained {
    /// Returns its causes, in the order of the sentences in a phase.
    fn causes(&self) -> &'static [Finder];

    /// Returns why these writes were lost, if it knows more than the node that acknowledged them.
    fn lost(&self, _run: &Run<'_>, _lost: &Lost<'_>) -> Option<Cause> {
        None
    }

    /// Says what is known of a node that counts as the leader.
    fn led(&self, node: &str) -> String {
        format!("{node} said that it leads")
    }
}

/// The reason for a result or for a failed expectation.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct Cause {
    /// The stable name of this kind of cause, such as `lag`.
    pub name: String,
    /// What it explains.
    #[serde(default)]
    pub about: Subject,
    /// The place, from 0, of the entry in `phases` or in `losses` that says the same. Missing if there is none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub part: Option<usize>,
    /// What happened, in one sentence.
    pub what: String,
    /// Why it happened.
    pub because: String,
    /// The events that show it, in order of time. There is at least one.
    pub events: Vec<Witness>,
    /// The setting that would change it. Missing if netsplit knows none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub change: Option<Advice>,
    /// The lines that were new in this time, the most telling first. They are evidence, and need not be the cause.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub evidence: Vec<Quote>,
    /// The sentences of `because`, if it has one for each standby.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub standbys: Vec<StandbyReason>,
    /// Whether an entry of `reasons` says the same, although it has no `part`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_a_reason: bool,
    /// The facts on which it is checked. A result no longer has them.
    #[serde(skip)]
    pub condition: Option<Condition>,
    /// The parts of `because`, if each is a line of a timeline. A result no longer has them.
    #[serde(skip)]
    lines: Vec<String>,
}

/// What a cause explains.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Subject {
    /// Why a node did not come back.
    Recovery,
    /// Why clients could not write, or why the lead moved or did not move.
    #[default]
    Outage,
    /// Why acknowledged writes were lost.
    LostWrites,
    /// Why two nodes were writable.
    SplitBrain,
    /// Why one client waited longer than the others.
    Client,
    /// Why an application was down while the cluster took writes.
    Application,
    /// Why acknowledged writes reached no standby.
    Replication,
    /// Why reads had no answer.
    Reads,
}

/// An event that shows a cause.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct Witness {
    /// The event's line in `events.jsonl`, from 1. `null` if the event could not be written.
    pub line: Option<usize>,
    /// When the event happened, in seconds from the start of the fault.
    pub at_s: f64,
    /// What the event shows, in words.
    pub shows: String,
}

/// A setting that would change a cause.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct Advice {
    /// The setting with its new value, in the words of the system's own configuration, such as `failsafe_mode=true`.
    pub setting: String,
    /// What the setting does, and what it costs.
    pub effect: String,
    /// The command that measures the scenario on labs with and without the change. `null` if no lab can run the scenario.
    pub command: Option<String>,
}

impl Cause {
    pub fn new(name: &str, about: Subject, what: String, because: String, events: Vec<Witness>) -> Self {
        Self {
            name: name.to_owned(),
            about,
            part: None,
            what,
            because,
            events,
            change: None,
            evidence: Vec::new(),
            standbys: Vec::new(),
            has_a_reason: false,
            condition: None,
            lines: Vec::new(),
        }
    }

    /// Names the phase or the loss that it explains.
    #[must_use]
    pub fn in_part(self, part: Option<usize>) -> Self {
        Self { part, ..self }
    }

    /// Names the setting that would change it.
    #[must_use]
    pub fn advising(self, change: Option<Advice>) -> Self {
        Self { change, ..self }
    }

    #[must_use]
    pub(crate) fn for_standbys(self, standbys: Vec<StandbyReason>) -> Self {
        Self { standbys, ..self }
    }

    /// Names the machines that it is about, and the time for which its condition held.
    #[must_use]
    pub(crate) fn holding(self, machines: &[&str], time: Range<BootInstant>) -> Self {
        let machines = machines.iter().map(|machine| (*machine).to_owned()).collect();
        Self { condition: Some(Condition { machines, time }), ..self }
    }

    /// Adds facts to `because`. Each gets a line of its own in a timeline.
    #[must_use]
    pub(crate) fn with_lines(mut self, lines: impl IntoIterator<Item = String>) -> Self {
        if self.lines.is_empty() && !self.because.is_empty() {
            self.lines.push(self.because);
        }
        self.lines.extend(lines);
        Self { because: self.lines.join(" "), ..self }
    }

    /// Returns it as something that only happened at the same time.
    fn without_claim(self) -> Self {
        Self { part: None, change: None, condition: None, lines: Vec::new(), ..self }
    }

    fn with_a_reason(self) -> Self {
        Self { has_a_reason: true, ..self }
    }

    /// Adds what it knows to the words and the advice of its phase or its loss.
    fn add_to(&self, because: &mut String, changes: &mut Vec<Advice>) {
        *because = format!("{because} {}", self.because);
        changes.extend(self.change.clone());
    }
}

impl Advice {
    /// Names the setting as the user's own configuration does, if a lab has another key for it.
    #[must_use]
    pub(crate) fn called(self, setting: &str) -> Self {
        Self { setting: setting.to_owned(), ..self }
    }
}

impl Subject {
    /// Returns the subjects of what has failed: the recovery, these expectations, and the limits.
    pub(crate) fn of_failures(recovery: Accepted, failed: &[&Expectation], figures: &Figures) -> Vec<Self> {
        let of_check = |failed: &&Expectation| match failed.check {
            Check::WritesLost { .. } => vec![Self::LostWrites],
            Check::TwoWritablePrimaries { .. } => vec![Self::SplitBrain],
            Check::MemberBack(_) | Check::Seen(..) => vec![Self::Recovery],
            _ if failed.client.is_some() => vec![Self::Client, Self::Outage],
            _ => vec![Self::Outage],
        };
        let limits = [Self::Outage, Self::LostWrites, Self::SplitBrain].into_iter().zip(figures.each());
        let limits = limits
            .chain(figures.unreplicated.iter().map(|figure| (Self::Replication, figure)))
            .chain(figures.read_outage.iter().map(|figure| (Self::Reads, figure)));
        let exceeded =
            limits.filter(|(_, figure)| figure.accepted == Accepted::No).map(|(subject, _)| subject);
        let recovery = (recovery == Accepted::No).then_some(Self::Recovery);
        recovery.into_iter().chain(failed.iter().flat_map(of_check)).chain(exceeded).collect()
    }
}
