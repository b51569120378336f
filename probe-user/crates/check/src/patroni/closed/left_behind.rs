//! A standby that did not stream from the new primary.

use crate::{
    causes::{Cause, ClosedPaths, PhaseState, Run, Subject, Takeover, earlier, later},
    patroni::recovery::TO_FOLLOW,
};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::PathUse;

pub(crate) fn cannot_follow(run: &Run<'_>) -> Option<Cause> {
    Some(describe(&LeftBehind::find(run)?, run))
}

/// Standbys that a cut kept from the new primary's WAL.
struct LeftBehind<'r> {
    /// The last takeover of the run.
    takeover: Takeover<'r>,
    /// The moment at which they did not stream.
    at: BootInstant,
    /// The closed paths from them to the new primary.
    paths: ClosedPaths,
}

impl<'r> LeftBehind<'r> {
    /// Looks soon after the takeover, and then just before the end of each cut that lasts longer.
    fn find(run: &Run<'r>) -> Option<Self> {
        let takeover = run.takeovers().pop()?;
        let first = later(takeover.event.boot_ns, TO_FOLLOW / 2);
        // If commits waited for the standby, their phase says so.
        let wait =
            run.longest_phase(|phase| phase.seen.state == PhaseState::WaitsForStandby && phase.to > first);
        if wait.is_some() {
            return None;
        }
        let ends_of_cuts = run.history.layout.cuts.iter().map(|cut| earlier(cut.to, 1));
        for at in [first].into_iter().chain(ends_of_cuts.filter(|at| *at > first)) {
            if let Some(paths) = closed_streams(run, &takeover, at) {
                return Some(Self { takeover, at, paths });
            }
        }
        None
    }
}

/// Returns the closed paths to the new primary from the standbys that are up and do not stream from it.
fn closed_streams(run: &Run<'_>, takeover: &Takeover<'_>, at: BootInstant) -> Option<ClosedPaths> {
    let view = run.view(at);
    let streaming = view.replication.get(takeover.new)?.as_ref()?;
    let mut left_behind = Vec::new();
    for node in &run.evidence.nodes {
        // An old primary that is still cut off has not tried to follow.
        let is_standby = node != takeover.old || view.members.get(node).is_some_and(Option::is_some);
        if is_standby && !streaming.contains_key(node) && run.why_away(node, at).is_none() {
            left_behind.push(node);
        }
    }
    run.closed(PathUse::Replication, at).from(&left_behind).to(&[takeover.new]).some()
}

fn describe(left_behind: &LeftBehind<'_>, run: &Run<'_>) -> Cause {
    let LeftBehind { takeover, at, paths } = left_behind;
    let what = format!("A standby did not follow the new primary at {}.", run.when(*at));
    let because = format!("{} the WAL of {} {}.", paths.who_needs(), takeover.new, paths.on_ports());
    let events = vec![run.witness(takeover.event, format!("{} takes the leader key", takeover.new))];
    Cause::new("cannot-follow", Subject::Outage, what, because, events)
        .holding(&[takeover.new], run.zero.at..*at)
}
