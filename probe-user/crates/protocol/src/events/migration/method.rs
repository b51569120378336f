//! Finds out how the run of a record waited and measured.

use super::{beside, has, words};
use crate::events::{
    Checkpoint, Environment, Event, EventKind, InsideState, MemberWait, Revision, RunMethod, WalReplay,
};
use netsplit_base::clock::BootInstant;

/// Returns the event with the method, unless that is today's.
pub(super) fn method(ordered: &[&Event]) -> Option<Event> {
    let revision = ordered.iter().find_map(|event| event.after::<Revision>()).map_or(0, |it| it.number);
    let mut method = RunMethod {
        has_prompt_traffic: revision >= 2,
        asks_standbys: revision >= Revision::STRICT_DEFAULTS,
        has_strict_defaults: revision >= Revision::STRICT_DEFAULTS,
        agent_compares_rows: agent_compares_rows(ordered),
        ..RunMethod::default()
    };
    if revision == 0 {
        method.waits_until_nodes_serve = time_of(Checkpoint::Baseline, ordered).is_some();
        // The oldest records have no checkpoints, and were written only when the run had ended.
        let end = if method.waits_until_nodes_serve {
            time_of(Checkpoint::End, ordered)
        } else {
            Some(BootInstant::default())
        };
        method.standbys_may_rest_from = end;
        method.member_wait = member_wait(ordered, end.is_some());
        method.late_losses = words::late_losses(ordered);
    }
    // Each run begins with its environment.
    if method == RunMethod::default() || has::<RunMethod>(ordered) || !has::<Environment>(ordered) {
        return None;
    }
    Some(beside(ordered.first()?, method))
}

fn time_of(checkpoint: Checkpoint, ordered: &[&Event]) -> Option<BootInstant> {
    ordered.iter().find(|event| event.after() == Some(&checkpoint)).map(|event| event.boot_ns)
}

/// Returns what `member-back` waited for in a run without a revision.
fn member_wait(ordered: &[&Event], has_ended: bool) -> MemberWait {
    let is_standby =
        |event: &&Event| matches!(event.after(), Some(InsideState::Answers(it)) if it.in_recovery);
    if has::<WalReplay>(ordered) || !has_ended {
        MemberWait::WorkFromTheFirstListing
    } else if ordered.iter().any(is_standby) {
        MemberWait::Listing
    } else {
        MemberWait::Unknown
    }
}

/// The recorder gives `rows-found` the time of the `rows-kept` that it follows from. One with a time of its own came from an agent.
fn agent_compares_rows(ordered: &[&Event]) -> bool {
    let times_of =
        |kind| ordered.iter().filter(move |event| event.own().kind() == kind).map(|event| event.boot_ns);
    times_of(EventKind::RowsFound).any(|found| times_of(EventKind::RowsKept).all(|kept| kept != found))
}
