//! A switchover that Patroni refused, because the leader could not ask the candidate, or the candidate had lost the store.

use crate::causes::{Cause, ClosedPaths, Run, Subject};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{Event, PathUse, StepMark};

pub(crate) fn switchover_refused(run: &Run<'_>) -> Option<Cause> {
    Some(describe(&RefusedSwitchover::find(run)?, run))
}

/// A step's request for a switchover or a failover that failed because of a closed path.
struct RefusedSwitchover<'r> {
    /// The event of the step.
    event: &'r Event,
    /// `switchover` or `failover`, as the request has it.
    kind: &'static str,
    /// The HTTP status of Patroni's answer.
    status: u16,
    obstacle: Obstacle,
}

/// The closed paths that made Patroni refuse.
enum Obstacle {
    /// The leader could not ask the candidates for their state.
    LeaderToCandidates(ClosedPaths),
    /// The candidate that the request names could not reach the DCS.
    CandidateToStore(ClosedPaths),
}

impl<'r> RefusedSwitchover<'r> {
    /// Returns the first one.
    fn find(run: &Run<'r>) -> Option<Self> {
        run.all::<StepMark>().find_map(|(event, mark)| Self::in_step(run, event, mark))
    }

    fn in_step(run: &Run<'_>, event: &'r Event, mark: &StepMark) -> Option<Self> {
        let action = mark.action.as_ref()?;
        let answer = action.request.as_ref()?;
        let status = answer.status?;
        if status < 400 {
            return None;
        }
        let kind = ["switchover", "failover"].into_iter().find(|kind| answer.request.contains(kind))?;
        let candidate = candidate_in(&answer.request);
        let obstacle = if answer.body.contains("no good candidates") {
            Obstacle::LeaderToCandidates(closed_to_the_candidates(run, candidate, action.began)?)
        } else if answer.body.contains("does not exist") || status == 503 {
            Obstacle::CandidateToStore(run.closed_to_the_store(candidate?, action.began)?)
        } else {
            return None;
        };
        Some(Self { event, kind, status, obstacle })
    }
}

/// Returns the word after `candidate`, such as `pg2` in `{"candidate": "pg2"}` or in `--candidate=pg2`.
fn candidate_in(request: &str) -> Option<&str> {
    let (_, rest) = request.split_once("candidate")?;
    rest.split(['"', ':', ' ', '=']).find(|word| !word.is_empty())
}

/// Returns the closed paths from the leader to the REST API of each candidate that could lead. If the request names none, each node is one.
fn closed_to_the_candidates(run: &Run<'_>, named: Option<&str>, at: BootInstant) -> Option<ClosedPaths> {
    let mut candidates = Vec::new();
    for node in &run.evidence.nodes {
        let is_meant = named.is_none_or(|name| name == node);
        if is_meant && run.why_away(node, at).is_none() && !run.setup.nofailover.contains(node) {
            candidates.push(node);
        }
    }
    let view = run.view(at);
    run.closed(PathUse::RestApi, at).from(&[view.holder()?]).to(&candidates).some()
}

fn describe(refused: &RefusedSwitchover<'_>, run: &Run<'_>) -> Cause {
    let because = match &refused.obstacle {
        Obstacle::LeaderToCandidates(paths) => {
            format!("The leader {} the state of {} {}.", paths.who_needs(), paths.servers(), paths.on_ports())
        }
        Obstacle::CandidateToStore(paths) => {
            format!("The candidate {} the DCS {}.", paths.who_needs(), paths.on_ports())
        }
    };
    let what = format!("The {} failed.", refused.kind);
    let events = vec![run.witness(refused.event, format!("Patroni answers {}", refused.status))];
    Cause::new("switchover-refused", Subject::Outage, what, because, events)
        .holding(&[], run.zero.at..refused.event.boot_ns)
}
