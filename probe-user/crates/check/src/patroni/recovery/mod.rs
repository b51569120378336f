//! Why a node did not come back as a standby.

mod advice;
mod words;

use crate::{
    causes::{
        Cause, ClosedPaths, Run, Takeover,
        fatal::{self, Fatal},
        later,
    },
    patroni::{LogLine, log},
};
use netsplit_base::clock::BootInstant;
use netsplit_history::{patroni::Decision, put_back};
use netsplit_protocol::events::{Applied, Event, InsideState, PathUse, Reverted};

/// The seconds in which a standby that can follow a new primary reaches its timeline. PostgreSQL asks again every 5 s.
pub(crate) const TO_FOLLOW: u64 = 10;

pub(crate) fn not_back(run: &Run<'_>) -> Option<Cause> {
    let absent = AbsentNode::find(run)?;
    let advice = absent.remedy(run).and_then(|remedy| words::advise(remedy, run));
    Some(words::describe(&absent, run).advising(advice))
}

/// A node that did not serve when the run ended, and whose log says why. It has a `rewind`, an `error`, or both.
struct AbsentNode<'r> {
    node: &'r str,
    /// Whether it is the old primary, and has not reached the new primary's timeline.
    is_stuck_primary: bool,
    rewind: Option<Rewind<'r>>,
    /// The worst error in its logs.
    error: Option<Fatal<'r>>,
}

/// Why `pg_rewind` did not bring the old primary to the new timeline.
enum Rewind<'r> {
    Failed(FailedRewind<'r>),
    NeverRan(MissingRewind<'r>),
}

/// A rewind that failed, and that Patroni did not repair afterwards.
struct FailedRewind<'r> {
    /// The line in which Patroni logs the failure.
    failure: LogLine<'r>,
    /// The last line before it with the output of `pg_rewind`.
    stderr: Option<LogLine<'r>>,
    /// The closed paths from the node to the leader at that moment.
    closed_paths: Option<ClosedPaths>,
}

/// An old primary that follows the new one without a rewind.
struct MissingRewind<'r> {
    primary: StuckPrimary<'r>,
    /// The timeline on which it stayed.
    timeline: u32,
    /// The event that shows that timeline.
    seen: &'r Event,
    /// The line in which its Patroni follows the new primary.
    follows: LogLine<'r>,
}

/// An old primary that has not reached the new primary's WAL timeline when the run ends.
#[derive(Clone, Copy)]
struct StuckPrimary<'r> {
    old: &'r str,
    new: &'r str,
    replaced_at: BootInstant,
    new_timeline: u32,
}

impl<'r> AbsentNode<'r> {
    /// Returns the first such node of a run that has failed. The old primary goes before the others.
    fn find(run: &Run<'r>) -> Option<Self> {
        if !run.has_failed {
            return None;
        }
        let restored = put_back(&run.evidence.events)?;
        let takeover = run.takeovers().pop();
        let stuck = takeover.as_ref().and_then(|takeover| StuckPrimary::find(run, takeover));
        if let Some(primary) = stuck
            && let Some(absent) = Self::stuck_primary(run, primary, restored)
        {
            return Some(absent);
        }
        for node in nodes_that_do_not_serve(run, takeover.as_ref()) {
            if stuck.is_some_and(|primary| primary.old == node) {
                continue;
            }
            if let Some(error) = fatal::of(run, node, restored, run.evidence.end) {
                return Some(Self { node, is_stuck_primary: false, rewind: None, error: Some(error) });
            }
        }
        None
    }

    /// Returns `None` if the logs of the old primary do not say why it is stuck.
    fn stuck_primary(run: &Run<'r>, primary: StuckPrimary<'r>, restored: BootInstant) -> Option<Self> {
        // Patroni tries a rewind only once, and that can have been before the last step.
        let from = primary.replaced_at.min(restored);
        let error = fatal::of(run, primary.old, from, run.evidence.end);
        let rewind = if error.is_some_and(is_of_the_host) { None } else { Rewind::find(run, primary, from) };
        if rewind.is_none() && error.is_none() {
            return None;
        }
        Some(Self { node: primary.old, is_stuck_primary: true, rewind, error })
    }
}

/// Returns the nodes that do not serve when the run ends. The old primary of the takeover comes first.
fn nodes_that_do_not_serve<'r>(run: &Run<'r>, takeover: Option<&Takeover<'_>>) -> Vec<&'r str> {
    let nodes = run.evidence.nodes.iter().map(String::as_str);
    let mut absent: Vec<_> = nodes.filter(|node| !run.evidence.last.serves(node)).collect();
    if let Some(takeover) = takeover {
        absent.sort_by_key(|node| *node != takeover.old);
    }
    absent
}

/// Returns whether the error is one that a new copy of the data would meet, too.
fn is_of_the_host(error: Fatal<'_>) -> bool {
    ["pg_hba.conf", "authentication failed", "No space left", "Permission denied"]
        .iter()
        .any(|words| error.words.contains(words))
}

impl<'r> StuckPrimary<'r> {
    /// Returns `None` if the old primary has reached the timeline, or if the end of the run does not show that.
    fn find(run: &Run<'_>, takeover: &Takeover<'r>) -> Option<Self> {
        let last = &run.evidence.last;
        let new_timeline = last.inside_now(takeover.new)?.as_ref()?.timeline;
        if let Some(inside) = last.inside_now(takeover.old)?
            && inside.timeline >= new_timeline
        {
            return None;
        }
        Some(Self { old: takeover.old, new: takeover.new, replaced_at: takeover.event.boot_ns, new_timeline })
    }
}

impl<'r> Rewind<'r> {
    /// Reads the old primary's log from a moment on.
    fn find(run: &Run<'r>, primary: StuckPrimary<'r>, from: BootInstant) -> Option<Self> {
        let lines: Vec<_> = log(run).filter(|line| line.node == primary.old && line.at() >= from).collect();
        match FailedRewind::find(run, &lines) {
            Some(failed) => Some(Self::Failed(failed)),
            None => MissingRewind::find(run, primary, &lines).map(Self::NeverRan),
        }
    }
}

impl<'r> FailedRewind<'r> {
    /// Returns the last failure in a node's log, unless a later rewind succeeded or Patroni removed the data.
    fn find(run: &Run<'_>, lines: &[LogLine<'r>]) -> Option<Self> {
        let last =
            lines.iter().rposition(|line| matches!(line.decision(), Some(Decision::RewindFailed(_))))?;
        let (before, since) = lines.split_at(last);
        if since
            .iter()
            .any(|line| line.text == "pg_rewind exit code=0" || line.text.contains("is set. removing"))
        {
            return None;
        }
        let failure = lines[last];
        let stderr = before.iter().rfind(|line| line.text.trim_start().starts_with("stderr=")).copied();
        Some(Self { failure, stderr, closed_paths: closed_to_the_leader(run, failure.node, failure.at()) })
    }
}

/// Returns the paths on which no packet of a node reaches the leader's PostgreSQL.
fn closed_to_the_leader(run: &Run<'_>, node: &str, at: BootInstant) -> Option<ClosedPaths> {
    let view = run.view(at);
    run.closed(PathUse::Replication, at).from(&[node]).to(&[view.holder()?]).fully().some()
}

impl<'r> MissingRewind<'r> {
    /// Returns `None` if a cut is still in force, or if the node has not had the time to follow.
    fn find(run: &Run<'r>, primary: StuckPrimary<'r>, lines: &[LogLine<'r>]) -> Option<Self> {
        let is_cut = run.all::<Applied>().count() > run.all::<Reverted>().count();
        // A Patroni that can rewind or copy compares the timelines before it follows a new leader, and logs that.
        let can_rewind = lines
            .iter()
            .any(|line| line.text.starts_with("Local timeline=") || line.text.contains("pg_rewind"));
        if is_cut || can_rewind {
            return None;
        }
        let reverted = run.evidence.revert.unwrap_or_default();
        let follows =
            *lines.iter().find(|line| line.at() >= reverted && line.text.contains("following a leader"))?;
        let (seen, InsideState::Answers(inside)) = run.of::<InsideState>(primary.old).next_back()? else {
            return None;
        };
        if !inside.in_recovery || later(follows.at().max(seen.boot_ns), TO_FOLLOW) > run.evidence.end {
            return None;
        }
        Some(Self { primary, timeline: inside.timeline, seen, follows })
    }
}
