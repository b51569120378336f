//! Compares each fault, as its host saw it, with the scenario: cuts, stops, pauses, links, power and maintenance mode.

mod action;
mod cut;

use std::time::Duration;

use super::{
    Ground,
    overtime::Overtime,
    timetable::{SLACK, Timetable},
};
use netsplit_base::clock::{BootInstant, in_seconds};
use netsplit_history::{Accepted, RESOLUTION, outdated_cuts, setup};
use netsplit_protocol::events::{
    Applied, Environment, Event, FaultEnded, OrphanedActions, Payload, Reverted, SilentHost, StepMark,
    Unenforced,
};
use netsplit_scenario::{Evidence, Scenario};
use netsplit_spec::cluster::PatroniSetup;

/// A busy host can need this long to end a fault.
const SLOW_HOST: Duration = Duration::from_secs(5);

/// Whether the faults of a run lasted as written.
pub(super) struct Lasted {
    pub(super) ground: Ground,
    /// The time for which netsplit was late. `ground` does not judge it.
    pub(super) overtime: Option<Overtime>,
}

pub(super) fn of(scenario: &Scenario, evidence: &Evidence<'_>) -> Lasted {
    if let Some(outdated) = outdated_cuts(&evidence.events).first() {
        let fix = "revert such a cut before the pod is replaced, or write its rules without `peers`";
        return Lasted { ground: Ground::new(Accepted::No, format!("{outdated}; {fix}")), overtime: None };
    }
    let run = FaultRecord::read(scenario, evidence);
    let faults = run.faults(evidence);
    if let Some(why) = faults.iter().find_map(|fault| fault.ended_early(&run.table)) {
        return Lasted { ground: Ground::new(Accepted::No, why), overtime: None };
    }
    let ended_late = faults.iter().filter_map(|fault| fault.ended_late(&run.table));
    let overtime = ended_late.chain(begun_late(&run.table)).reduce(Overtime::and);
    Lasted { ground: judge_enforcement(&faults, &evidence.events), overtime }
}

/// Judges faults of which none has ended too early: were they in force everywhere, and does the record show their ends?
fn judge_enforcement(faults: &[Fault<'_>], ordered: &[&Event]) -> Ground {
    let unenforced = faults.iter().flat_map(Fault::judge_unenforced);
    // The first ground that does not hold wins, or else the first unknown one.
    if let Some(worst) = unenforced.min_by_key(|ground| ground.holds != Accepted::No) {
        return worst;
    }
    if let Some(orphaned) = orphaned_before_the_clean_up(ordered) {
        return Ground::new(Accepted::Unknown, orphaned.in_words());
    }
    if let Some(endless) = faults.iter().find(|fault| fault.end.is_none()) {
        return Ground::new(Accepted::Unknown, format!("the record has no end of {}", endless.name));
    }
    if faults.is_empty() {
        return Ground::new(Accepted::Yes, "the record has no fault that had to last");
    }
    Ground::new(Accepted::Yes, "each fault was in force for as long as the scenario says")
}

fn orphaned_before_the_clean_up<'e>(ordered: &[&'e Event]) -> Option<&'e OrphanedActions> {
    let mut during_steps = ordered.iter().take_while(|event| !event.after().is_some_and(StepMark::is_undo));
    during_steps.find_map(|event| event.after())
}

/// Finds the first fault that was late after an earlier one.
fn begun_late(table: &Timetable<'_>) -> Option<Overtime> {
    let mut faults = table.steps.iter().filter(|step| step.disturbs());
    let first = faults.next()?.begin;
    faults.find_map(|step| {
        let (from, by) = table.delay(first, step.begin).filter(|(_, by)| *by >= RESOLUTION)?;
        let said = format!("netsplit stalled, so the step `{}` began up to {} late", step.what, seconds(by));
        Some(Overtime { from, to: table.end, by, is_slight: false, said })
    })
}

fn seconds(span: Duration) -> String {
    in_seconds(span.as_secs_f64())
}

/// What all faults of a run are compared with.
struct FaultRecord<'r> {
    table: Timetable<'r>,
    setup: PatroniSetup,
    /// Whether a watchdog or the cluster may reset a host.
    allows_resets: bool,
    /// Whether `[system]` describes the cluster.
    is_described: bool,
    /// The nodes whose host was taken for down, but ran on. It has kept its cuts until it answered again.
    ran_on: Vec<&'r str>,
    /// The events that say where a cut is not in force.
    not_in_force: Vec<&'r Event>,
}

impl<'r> FaultRecord<'r> {
    fn read(scenario: &'r Scenario, evidence: &Evidence<'r>) -> Self {
        let events = evidence.events.iter().copied();
        let not_in_force = events
            .filter(|event| event.after::<Reverted>().is_some() || event.after::<Unenforced>().is_some())
            .collect();
        let setup = setup(&evidence.events);
        let ran_on = evidence.events.iter().filter(|event| event.after() == Some(&SilentHost::RanOn));
        let environment = evidence.events.iter().find_map(|event| event.after::<Environment>());
        Self {
            table: Timetable::of(scenario, evidence),
            allows_resets: setup.watchdog == Some(true) || environment.is_some_and(Environment::is_fencing),
            is_described: environment.is_some_and(|environment| environment.described_failover().is_some()),
            setup,
            ran_on: ran_on.filter_map(|event| event.node.as_deref()).collect(),
            not_in_force,
        }
    }

    /// Returns the cuts and the faults of actions in the order of the record, and then the maintenance modes.
    fn faults(&'r self, evidence: &Evidence<'r>) -> Vec<Fault<'r>> {
        let mut faults = Vec::new();
        for event in &evidence.events {
            if let Some(applied) = event.after::<Applied>() {
                faults.push(cut::fault(self, event, applied));
            }
            if let Some(ended) = event.after::<FaultEnded>() {
                faults.push(action::fault(self, event, ended));
            }
        }
        for step in &self.table.steps {
            if let Some(maintenance) = action::maintenance(self, step, evidence) {
                faults.push(maintenance);
            }
        }
        faults
    }
}

/// A fault on one node.
struct Fault<'r> {
    name: String,
    begin: BootInstant,
    /// When the run began to end it.
    asked: BootInstant,
    /// When it was to end by itself.
    deadline: Option<BootInstant>,
    /// When it ended, if the record says that.
    end: Option<BootInstant>,
    /// Why it ended, if it did so too early. `None` if the scenario allows such an end at any time.
    early_end: Option<EarlyEnd>,
    /// The interfaces on which a cut was not in force.
    unenforced: Vec<&'r Unenforced>,
}

/// A reason why a fault can end before its time.
#[derive(Clone, Copy, PartialEq, Eq)]
enum EarlyEnd {
    AgentGone,
    OtherCommand,
    HostReset,
    /// The same, in a system that could say `fencing = true`.
    PerhapsFenced,
    PodGone,
    TimeLimit,
    ProcessEnded,
    StartedBySomethingElse,
    EndedBySomethingElse,
}

impl EarlyEnd {
    fn in_words(self) -> &'static str {
        match self {
            Self::AgentGone => "netsplit lost its agent there",
            Self::OtherCommand => "another command has ended it",
            Self::HostReset => "its host was reset",
            Self::PerhapsFenced => {
                "its host was reset. If the cluster may fence its nodes, write `fencing = true` in [system]"
            }
            Self::PodGone => "its pod went away",
            Self::TimeLimit => "its time limit ended",
            Self::ProcessEnded => "the process has ended",
            Self::StartedBySomethingElse => "something else has started it",
            Self::EndedBySomethingElse => "something else has ended it",
        }
    }
}

impl Fault<'_> {
    /// Returns when it would have ended if no step had been late.
    fn due(&self, table: &Timetable<'_>) -> BootInstant {
        let (_, delay) = table.delay(self.begin, self.asked).unwrap_or_default();
        let written = self.asked - delay;
        self.deadline.map_or(written, |deadline| deadline.min(written))
    }

    /// Describes the fault's end, if that came too early.
    fn ended_early(&self, table: &Timetable<'_>) -> Option<String> {
        let (end, early_end) = (self.end?, self.early_end?);
        let due = self.due(table);
        if end + SLACK >= due {
            return None;
        }
        let held = seconds(end.since(self.begin));
        let planned = seconds(due.since(self.begin));
        // An agent looks for its cut only every few seconds.
        let verb = if early_end == EarlyEnd::OtherCommand { "was last seen after" } else { "held for" };
        Some(format!("{} {verb} {held} of {planned}, because {}", self.name, early_end.in_words()))
    }

    /// Returns the time for which the fault outlasted its planned end.
    fn ended_late(&self, table: &Timetable<'_>) -> Option<Overtime> {
        let end = self.end?;
        let due = self.due(table);
        let by = end.since(due);
        if by < SLACK || due < self.begin {
            return None;
        }
        let stall = table.delay(self.begin, end).filter(|(_, stalled)| by.min(*stalled) >= RESOLUTION);
        let (from, because) = match stall {
            Some((stall_began, _)) => (stall_began.min(due), "netsplit stalled"),
            None => (due, "netsplit could not end it in time"),
        };
        let held = seconds(end.since(self.begin));
        let planned = seconds(due.since(self.begin));
        let said = format!("{} held for {held} instead of {planned}, because {because}", self.name);
        Some(Overtime { from, to: end, by, is_slight: stall.is_none() && by < SLOW_HOST, said })
    }

    /// Returns a ground for each interface on which a cut was not in force.
    fn judge_unenforced(&self) -> Vec<Ground> {
        let mut grounds = Vec::new();
        for interface in &self.unenforced {
            let was = if interface.unread.is_some() { "may not have been" } else { "was not" };
            let words = format!(
                "{} {was} in force everywhere: {}; {}",
                self.name,
                interface.in_words(),
                interface.fix()
            );
            // It is possible that no packet took an open interface.
            let holds = if interface.open { Accepted::Unknown } else { Accepted::No };
            grounds.push(Ground::new(holds, words));
        }
        grounds
    }
}
