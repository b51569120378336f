//! Decides whether a cause explains a harm, or only happened at the same time.

use std::ops::Range;

use super::{Blame, Harm, HarmKind};
use crate::causes::{Cause, PhaseState, Run, Subject, phases::TO_NOTICE};
use netsplit_base::clock::BootInstant;
use netsplit_history::ClientHistory;

/// The facts on which a cause is checked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Condition {
    /// The machines that it is about.
    pub(crate) machines: Vec<String>,
    /// The time for which it held.
    pub(crate) time: Range<BootInstant>,
}

/// What a cause can explain.
enum Effect<'a> {
    Harm(&'a Harm<'a>, &'a Blame<'a>),
    /// One client waited, from this moment on.
    Wait(&'a ClientHistory, BootInstant),
    /// The nodes had to come back, from the end of the last fault on.
    Recovery(BootInstant),
}

/// Returns whether the cause's condition held when its effect began or led to it, on machines that the harmed ones needed.
///
/// A cause without a condition passes. A cause about the lead that belongs to no phase claims no
/// outage. It passes if the run has none, or if it can explain what has failed in the run.
pub(crate) fn is_accepted(run: &Run<'_>, cause: &Cause, harms: &[(&Harm<'_>, &Blame<'_>)]) -> bool {
    let Some(condition) = &cause.condition else { return true };
    let phase = cause.part.filter(|_| cause.about == Subject::Outage).and_then(|part| run.phases.get(part));
    if cause.about == Subject::Outage && phase.is_none() && (run.has_failed || run.wait.is_none()) {
        return true;
    }
    effects(run, cause.about, harms).iter().any(|effect| {
        let begin = phase.map_or(effect.begin(), |phase| phase.from);
        condition.time.start <= begin + 2 * TO_NOTICE
            && begin <= condition.time.end + run.history.layout.failover.max(2 * TO_NOTICE)
            && condition.machines.iter().all(|machine| effect.needed(run, machine))
    })
}

fn effects<'a>(run: &Run<'a>, subject: Subject, harms: &[(&'a Harm<'a>, &'a Blame<'a>)]) -> Vec<Effect<'a>> {
    let mut effects = Vec::new();
    match subject {
        Subject::Client => {
            for client in &run.history.clients {
                effects.extend(client.stops().into_iter().map(|wait| Effect::Wait(client, wait.begin)));
            }
        }
        Subject::Recovery => {
            let ends = run.history.cuts.iter().map(|(_, end)| *end);
            effects.extend(ends.chain([run.evidence.end]).map(Effect::Recovery));
        }
        _ => {
            let same = harms.iter().filter(|(harm, _)| harm.kind.subject() == subject);
            effects.extend(same.map(|(harm, blame)| Effect::Harm(harm, blame)));
        }
    }
    effects
}

impl Effect<'_> {
    fn begin(&self) -> BootInstant {
        match self {
            Self::Harm(harm, _) => {
                harm.lead_lost.filter(|_| harm.kind == HarmKind::LostWrites).unwrap_or(harm.time.begin)
            }
            Self::Wait(_, begin) | Self::Recovery(begin) => *begin,
        }
    }

    fn needed(&self, run: &Run<'_>, machine: &str) -> bool {
        let is_a_node = run.evidence.nodes.iter().any(|node| node == machine);
        let led_at = |moments: &[BootInstant]| moments.iter().any(|at| run.leader_at(*at) == Some(machine));
        match self {
            Self::Harm(harm, blame) => {
                led_at(&[harm.since - TO_NOTICE, harm.time.begin, harm.time.seen_until])
                    || is_a_node && needs_standbys(run, harm)
                    || blame.faults.iter().any(|fault| {
                        fault.is_on(machine) || fault.cut().is_some_and(|cut| cut.has_end(machine))
                    })
            }
            Self::Wait(client, begin) => {
                led_at(&[*begin - TO_NOTICE, *begin])
                    || client.plan.as_ref().is_some_and(|plan| plan.machine.as_deref() == Some(machine))
                    || is_a_node && run.chooses_its_node(client)
            }
            Self::Recovery(_) => is_a_node,
        }
    }
}

/// Clients that write need the standbys only for a takeover or for a commit.
fn needs_standbys(run: &Run<'_>, harm: &Harm<'_>) -> bool {
    harm.kind != HarmKind::Outage
        || run.phases.iter().any(|phase| {
            !phase.seen.state.is_of_the_client()
                && !matches!(phase.seen.state, PhaseState::NoRoute | PhaseState::Refused)
        })
}
