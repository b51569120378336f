//! Reads from the record when the fault of an action ended, and why.

use super::{EarlyEnd, Fault, FaultRecord};
use crate::verdict::grounds::timetable::{Done, SLACK};
use netsplit_base::clock::BootInstant;
use netsplit_history::{TransitionKind, View, before};
use netsplit_protocol::events::{EndedBy, Event, FaultEnded, LastingFault};
use netsplit_scenario::Evidence;
use netsplit_spec::cluster::Server;

/// Returns the fault that ends with this event, such as a stop or a pause.
pub(super) fn fault(run: &FaultRecord<'_>, event: &Event, ended: &FaultEnded) -> Fault<'static> {
    let node = event.node.as_deref().unwrap_or_default();
    let end = event.boot_ns;
    let early_end = early_end(run, ended, node, end);
    let asked = run.table.first(|step| {
        let is_then = ended.since < step.begin && end <= step.end + SLACK / 10;
        is_then && step.acts_on(node) && (early_end.is_none() || step.restores())
    });
    Fault {
        name: format!("{} on {node}", ended.fault),
        begin: ended.since,
        asked,
        deadline: ended.deadline,
        end: Some(end),
        early_end,
        unenforced: Vec::new(),
    }
}

/// Returns what to blame if this end came too early. Returns `None` if the scenario allows such an end at any time.
fn early_end(run: &FaultRecord<'_>, ended: &FaultEnded, node: &str, end: BootInstant) -> Option<EarlyEnd> {
    let is_supervised = run.allows_resets || run.setup.probed;
    let mut meanwhile =
        run.table.steps.iter().filter(|step| ended.since < step.begin && step.begin <= end + SLACK);
    let may_be_by_a_step =
        meanwhile.any(|step| step.may_act_anywhere() || (step.acts_on(node) && end <= step.end));
    match (ended.by, &ended.fault) {
        (EndedBy::AgentGone, _) => Some(EarlyEnd::AgentGone),
        // The cluster may end a server that hangs.
        (EndedBy::Netsplit, _) | (EndedBy::Exit, LastingFault::Pause(Server::Postgres)) => None,
        (EndedBy::Exit, _) if is_supervised => None,
        _ if may_be_by_a_step => None,
        (EndedBy::Exit, _) => Some(EarlyEnd::ProcessEnded),
        (_, LastingFault::Stop(_) | LastingFault::Power) => Some(EarlyEnd::StartedBySomethingElse),
        _ => Some(EarlyEnd::EndedBySomethingElse),
    }
}

/// Returns the maintenance mode that a step has switched on, if it was seen to end before netsplit asked for that.
pub(super) fn maintenance(
    run: &FaultRecord<'_>,
    step: &Done<'_>,
    evidence: &Evidence<'_>,
) -> Option<Fault<'static>> {
    if step.maintenance() != Some(true) {
        return None;
    }
    let asked = run.table.first(|later| later.begin > step.begin && later.maintenance() == Some(false));
    let end = end_of_maintenance(step, evidence)?;
    if end >= asked {
        return None;
    }
    let mut programs = run.table.steps.iter().filter(|step| step.runs_a_program());
    let may_be_by_a_program = programs.any(|program| (program.begin..program.end + SLACK).contains(&end));
    if may_be_by_a_program {
        return None;
    }
    Some(Fault {
        name: "maintenance mode".to_owned(),
        begin: step.begin,
        asked,
        deadline: None,
        end: Some(end),
        early_end: Some(EarlyEnd::EndedBySomethingElse),
        unenforced: Vec::new(),
    })
}

/// Returns when the maintenance mode that this step has switched on was seen to end.
fn end_of_maintenance(step: &Done<'_>, evidence: &Evidence<'_>) -> Option<BootInstant> {
    // Until the step ends, members can disagree about the mode.
    let is_off_after_step =
        View::after(before(&evidence.events, step.end)).list.is_some_and(|list| !list.paused);
    let on_since = if is_off_after_step {
        next_transition(evidence, TransitionKind::MaintenanceBegins, step.begin)?
    } else {
        step.end
    };
    next_transition(evidence, TransitionKind::MaintenanceEnds, on_since)
}

fn next_transition(evidence: &Evidence<'_>, kind: TransitionKind, from: BootInstant) -> Option<BootInstant> {
    let next =
        evidence.transitions.iter().find(|transition| transition.what == kind && transition.at >= from)?;
    Some(next.at)
}
