//! Reads from the record when a cut on one node ended, and why.

use super::{EarlyEnd, Fault, FaultRecord};
use crate::verdict::grounds::timetable::SLACK;
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{Applied, Event, Reverted, Unenforced};
use netsplit_scenario::{ApplyStep, StepKind};

/// A cut on one node.
struct Cut<'r> {
    run: &'r FaultRecord<'r>,
    /// The event of `applied`.
    event: &'r Event,
    applied: &'r Applied,
    /// The step that applied the cut, if the record shows one.
    step: Option<&'r ApplyStep>,
}

/// The end of a cut on one node.
#[derive(Clone, Copy)]
struct End<'r> {
    at: BootInstant,
    /// One of the constants of [`Reverted`].
    why: &'r str,
}

/// Returns the fault that begins with this event.
pub(super) fn fault<'r>(run: &'r FaultRecord<'r>, event: &'r Event, applied: &'r Applied) -> Fault<'r> {
    let cut = Cut { run, event, applied, step: applying_step(run, event.boot_ns) };
    let end = cut.end();
    // The lease that netsplit chooses itself is only a safeguard, and no planned end.
    let has_planned_lease = cut.step.is_none_or(|step| step.lease.is_some());
    Fault {
        name: format!("the cut `{}` on {}", cut.name(), cut.node()),
        begin: event.boot_ns,
        asked: cut.asked_to_end(end),
        deadline: has_planned_lease.then_some(applied.deadline),
        end: end.map(|end| end.at),
        early_end: end.and_then(|end| cut.early_end(end)),
        unenforced: cut.unenforced(),
    }
}

/// Returns the last step that applies a cut and had begun at this moment.
fn applying_step<'r>(run: &FaultRecord<'r>, at: BootInstant) -> Option<&'r ApplyStep> {
    for step in run.table.steps.iter().rev() {
        if let Some(StepKind::Apply(apply)) = step.kind
            && (step.begin < at || step.end == at)
        {
            return Some(apply);
        }
    }
    None
}

impl<'r> Cut<'r> {
    /// Returns the name that the step gave the cut, or else its id.
    fn name(&self) -> &str {
        self.step.map_or(&self.applied.cut, |step| &step.name)
    }

    fn node(&self) -> &str {
        self.event.node.as_deref().unwrap_or_default()
    }

    /// Returns the cut's first end on its node. It looks at earlier events too, because the end that a lost agent causes can be dated a
    /// moment before the cut's own event.
    fn end(&self) -> Option<End<'r>> {
        for event in &self.run.not_in_force {
            if let Some(reverted) = event.after::<Reverted>()
                && event.node == self.event.node
                && reverted.cut == self.applied.cut
            {
                return Some(End { at: event.boot_ns, why: &reverted.why });
            }
        }
        None
    }

    /// Returns the interfaces of the node on which the cut was not in force.
    fn unenforced(&self) -> Vec<&'r Unenforced> {
        let on_node = self.run.not_in_force.iter().filter(|event| event.node == self.event.node);
        let interfaces = on_node.filter_map(|event| event.after::<Unenforced>());
        interfaces.filter(|interface| interface.cut == self.applied.cut).collect()
    }

    /// Returns when the first step began that reverts this cut, or else when the steps ended.
    fn asked_to_end(&self, end: Option<End<'_>>) -> BootInstant {
        // Without its step, it is unknown when the cut was to be reverted.
        if self.step.is_none()
            && let Some(End { at, why: Reverted::REVERT }) = end
        {
            return at;
        }
        self.run.table.first(|step| {
            let reverts_this_cut = match step.kind {
                Some(StepKind::Revert(None)) => true,
                Some(StepKind::Revert(Some(name))) => self.step.is_none() || name == self.name(),
                _ => false,
            };
            reverts_this_cut && step.begin >= self.event.boot_ns
        })
    }

    /// Returns what to blame if this end came too early. Returns `None` if the scenario allows such an end at any time.
    fn early_end(&self, end: End<'_>) -> Option<EarlyEnd> {
        match end.why {
            Reverted::RESET if self.run.ran_on.contains(&self.node()) => Some(EarlyEnd::AgentGone),
            Reverted::RESET | Reverted::POD_GONE if self.was_node_acted_on(end.at) => None,
            // That is the cluster's own reaction to the cut.
            Reverted::RESET if self.run.allows_resets => None,
            Reverted::RESET if self.run.is_described => Some(EarlyEnd::PerhapsFenced),
            Reverted::RESET => Some(EarlyEnd::HostReset),
            Reverted::POD_GONE => Some(EarlyEnd::PodGone),
            Reverted::LEASE => Some(EarlyEnd::TimeLimit),
            Reverted::REMOVED => Some(EarlyEnd::OtherCommand),
            Reverted::REVERT if self.step.is_none() || self.were_steps_over(end.at) => None,
            _ => Some(EarlyEnd::AgentGone),
        }
    }

    /// Returns whether a step that may have acted on the cut's node had begun at this moment.
    fn was_node_acted_on(&self, at: BootInstant) -> bool {
        let mut begun = self.run.table.steps.iter().filter(|step| step.begin <= at + SLACK);
        begun.any(|step| step.acts_on(self.node()) || step.may_act_anywhere())
    }

    /// Returns whether all steps of the scenario had ended at this moment.
    fn were_steps_over(&self, at: BootInstant) -> bool {
        self.run.table.steps.iter().all(|step| {
            // In a record without checkpoints, a watch can follow the clean-up.
            let is_later_watch = step.kind.is_none() && at <= step.begin;
            step.end <= at || is_later_watch
        })
    }
}
