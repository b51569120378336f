//! Decides whether a cause explains a harm, or only happened at the same time.

use std::ops::Range;

use super::{Blame, Harm, HarmKind};
use crate::{Cause, PhaseState, Run, Subject, phases::TO_NOTICE};
use netsplit_model::clock::BootInstant;

/// The facts on which a cause is checked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Condition {
    /// The machines that it is about.
    pub(crate) machines: Vec<String>,
    /// The time for which it held.
    pub(crate) time: Range<BootInstant>,
}

/// Returns whether the cause's condition held when its part began or led to it, on machines that the harmed ones needed.
///
/// A cause without a condition passes. So does one that belongs to no phase of an outage, if it can explain what has failed in the run.
pub(crate) fn is_accepted(run: &Run<'_>, cause: &Cause, harms: &[(&Harm<'_>, &Blame<'_>)]) -> bool {
    let Some(condition) = &cause.condition else { return true };
    let phase = cause.part.filter(|_| cause.about == Subject::Outage).and_then(|part| run.phases.get(part));
    let explains = |&(harm, blame): &(&Harm<'_>, &Blame<'_>)| {
        let begin = phase.map_or(harm.time.begin, |phase| phase.from);
        harm.kind.subject() == cause.about
            && condition.time.start <= begin + 2 * TO_NOTICE
            && begin <= condition.time.end + run.history.layout.failover.max(2 * TO_NOTICE)
            && condition.machines.iter().all(|machine| was_needed(run, machine, harm, blame))
    };
    harms.iter().any(explains) || cause.about == Subject::Outage && phase.is_none() && run.has_failed
}

/// Each harm needs its leaders, and the machines of its faults. Clients that write need the standbys only for a takeover or for a commit.
fn was_needed(run: &Run<'_>, machine: &str, harm: &Harm<'_>, blame: &Blame<'_>) -> bool {
    let moments = [harm.since - TO_NOTICE, harm.time.begin, harm.time.seen_until];
    let has_led = moments.iter().any(|at| run.leader_at(*at) == Some(machine));
    let needs_standbys = harm.kind != HarmKind::Outage
        || run.phases.iter().any(|phase| {
            !phase.seen.state.is_of_the_client()
                && !matches!(phase.seen.state, PhaseState::NoRoute | PhaseState::Refused)
        });
    has_led
        || needs_standbys && run.evidence.nodes.iter().any(|node| node == machine)
        || blame
            .faults
            .iter()
            .any(|fault| fault.is_on(machine) || fault.cut().is_some_and(|cut| cut.has_end(machine)))
}
