//! What a closed path costs although clients can write.

use netsplit_causes::{Cause, PhaseState, Run, Subject, Takeover, earlier, later};
use netsplit_model::{
    clock::BootInstant,
    events::{PathUse, StepMark},
};

use crate::recovery::TO_FOLLOW;

/// Patroni refused a switchover, because the leader could not ask the candidate, or the candidate had lost the store.
pub(crate) fn switchover_refused(run: &Run<'_>) -> Option<Cause> {
    run.all::<StepMark>().find_map(|(event, mark)| {
        let action = mark.action.as_ref()?;
        let answer =
            action.request.as_ref().filter(|answer| answer.status.is_some_and(|status| status >= 400))?;
        let kind = ["switchover", "failover"].into_iter().find(|kind| answer.request.contains(kind))?;
        let named = answer
            .request
            .split_once("candidate")
            .and_then(|(_, rest)| rest.split(['"', ':', ' ', '=']).find(|word| !word.is_empty()));
        let because = if answer.body.contains("no good candidates") {
            let candidates: Vec<_> =
                run.evidence.nodes.iter().filter(|node| named.is_none_or(|name| name == *node)).collect();
            let can_lead = |node: &&String| {
                run.why_away(node, action.began).is_none() && !run.setup.nofailover.contains(*node)
            };
            let candidates: Vec<_> = candidates.into_iter().filter(can_lead).collect();
            let closed =
                run.closed(PathUse::RestApi, action.began).from(&[run.view(action.began).holder()?]);
            let paths = closed.to(&candidates).some()?;
            format!("The leader {} the state of {} {}.", paths.who_needs(), paths.servers(), paths.on_ports())
        } else if answer.body.contains("does not exist") || answer.status == Some(503) {
            let paths = run.closed_to_the_store(named?, action.began)?;
            format!("The candidate {} the DCS {}.", paths.who_needs(), paths.on_ports())
        } else {
            return None;
        };
        let events = vec![run.witness(event, format!("Patroni answers {}", answer.status?))];
        Some(Cause::new(
            "switchover-refused",
            Subject::Outage,
            format!("The {kind} failed."),
            because,
            events,
        ))
    })
}

/// A standby did not stream from the new primary. If commits waited for that, their phase says so.
pub(crate) fn cannot_follow(run: &Run<'_>) -> Option<Cause> {
    let takeover = run.takeovers().pop()?;
    let first = later(takeover.event.boot_ns, TO_FOLLOW / 2);
    let ends_of_cuts = run.history.layout.cuts.iter().map(|cut| earlier(cut.to, 1));
    [first]
        .into_iter()
        .chain(ends_of_cuts.filter(|at| *at > first))
        .find_map(|at| left_behind(run, &takeover, first, at))
}

fn left_behind(run: &Run<'_>, takeover: &Takeover<'_>, first: BootInstant, at: BootInstant) -> Option<Cause> {
    if run
        .longest_phase(|phase| phase.seen.state == PhaseState::WaitsForStandby && phase.to > first)
        .is_some()
    {
        return None;
    }
    let view = run.view(at);
    let streaming = view.replication.get(takeover.new)?.as_ref()?;
    let is_left = |node: &&String| {
        // An old primary that is still cut off has not tried to follow.
        let is_standby = *node != takeover.old || view.members.get(*node).is_some_and(Option::is_some);
        is_standby && !streaming.contains_key(*node) && run.why_away(node, at).is_none()
    };
    let standbys: Vec<_> = run.evidence.nodes.iter().filter(is_left).collect();
    let paths = run.closed(PathUse::Replication, at).from(&standbys).to(&[takeover.new]).some()?;
    let because = format!("{} the WAL of {} {}.", paths.who_needs(), takeover.new, paths.on_ports());
    let events = vec![run.witness(takeover.event, format!("{} takes the leader key", takeover.new))];
    let what = format!("A standby did not follow the new primary at {}.", run.when(at));
    Some(Cause::new("cannot-follow", Subject::Outage, what, because, events))
}
