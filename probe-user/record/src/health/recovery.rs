//! When the cluster became healthy after all was put back. The runner waits by this, and the verdict says it.

use std::time::Duration;

use super::{system::lack_of_writes, words::in_words, work::Work};
use crate::{Coverage, Unseen, View, WRITE_PAUSE, Write, app, checkpoint, stops, watched_by, writing};
use netsplit_model::{
    clients::Session,
    clock::BootInstant,
    events::{Checkpoint, ClientWrite, Event, GapCause, NodeRole, Watched, WriteOutcome},
};

/// A cluster has recovered when it has stayed healthy for this long. It may react to the end of a fault only a moment later.
const SETTLE: Duration = Duration::from_secs(2);

/// The state of the cluster at one moment after all was put back.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Health {
    /// It has been healthy since this moment. If a gap came before that, it may have been so since `earliest`.
    Since { at: BootInstant, earliest: BootInstant },
    /// It looks healthy, but has not stayed so yet.
    Unsettled,
    /// It lacks these things.
    Lacks(Vec<String>),
    /// netsplit does not see this part of it.
    Unseen(Unseen),
}

/// Returns whether the cluster would be healthy without the commands that have no result. On a machine that is too busy for the client,
/// they say nothing of the cluster.
fn lacks_only_answers(view: &View, nodes: &[&str]) -> bool {
    let mut answered = view.clone();
    answered.commands.retain(|_, result| result.exit.is_some());
    !view.healthy(nodes) && answered.healthy(nodes)
}

/// Returns the health of the cluster of these nodes at `now`, counted from the moment `from`.
pub fn health(ordered: &[&Event], nodes: &[&str], from: BootInstant, now: BootInstant) -> Health {
    let coverage = Coverage::of(ordered);
    // A role that is unknown for a moment is no change of the cluster.
    let is_blink = |event: &Event| {
        matches!(event.after(), Some(NodeRole::Unknown(_)))
            && !coverage.is_blind(watched_by(event).as_slice(), event.boot_ns + Duration::from_nanos(1))
    };
    let mut later = ordered.iter().filter(|event| event.boot_ns > now);
    let next = later.find_map(|event| Some(Write::of(event, event.after()?, Session::Kept)));
    let hangs = next.is_some_and(|write| write.begin + WRITE_PAUSE < now);
    // A run sets that mark only when the work is shown. An older run did not wait for it, so only what it has seen counts against it.
    let is_marked_healthy = checkpoint(ordered, Checkpoint::Healthy).is_some();
    let so_far = ordered.iter().copied().take_while(|event| event.boot_ns <= now);
    let ordered = &so_far.filter(|event| !is_blink(event)).collect::<Vec<_>>();
    let of_nodes =
        nodes.iter().flat_map(|node| [Watched::State((*node).to_owned()), Watched::Role((*node).to_owned())]);
    let sources: Vec<_> = of_nodes.chain([Watched::Store, Watched::Proxy]).collect();
    // What was not watched before the first fault either is no part of this cluster's health.
    let baseline = checkpoint(ordered, Checkpoint::Baseline).unwrap_or_default();
    let gaps =
        || coverage.gaps(&sources).filter(|gap| gap.since > baseline && gap.since <= now && gap.hides());
    if let Some(gap) = gaps().find(|gap| gap.end() >= now && gap.of != Watched::Store) {
        return Health::Unseen(gap.clone());
    }
    let view = View::after(ordered.iter().copied());
    let mut unknown = view.roles.iter().filter(|(_, role)| matches!(role, NodeRole::Unknown(_)));
    if let Some(gap) = unknown
        .find_map(|(node, _)| gaps().filter(|gap| gap.of.covers(&Watched::Role(node.to_owned()))).last())
    {
        return Health::Unseen(gap.clone());
    }
    // A client that does not work shows nothing of the cluster. One that went with its agent is no part of the cluster's health.
    let is_present =
        |gap: &&Unseen| gap.cause != GapCause::Connection && gap.since <= now && gap.end() + SETTLE >= now;
    if let Some(gap) = coverage.gaps(&app()).find(is_present)
        && lacks_only_answers(&view, nodes)
    {
        return Health::Unseen(gap.clone());
    }
    let idle = coverage.gaps(&app()).find(is_present).filter(|_| writing(ordered).is_none()).cloned();
    let mut lacks = view.lacking(nodes);
    if idle.is_none() {
        lacks.extend(lack_of_writes(ordered, view.kind));
    }
    let last_write = ordered.iter().rev().find_map(|event| event.after::<ClientWrite>());
    let is_acknowledged =
        !hangs && last_write.is_some_and(|write| write.outcome == WriteOutcome::Acknowledged);
    // No write has ended since the last step began, and none has failed.
    if idle.is_none() && !lacks.is_empty() && is_acknowledged && view.healthy(nodes) {
        return Health::Unsettled;
    }
    if !lacks.is_empty() {
        return Health::Lacks(in_words(&lacks));
    }
    if let Some(gap) = idle {
        return Health::Unseen(gap);
    }
    let work = Work::of(ordered, &coverage, nodes, from, now);
    if work.has_failed() {
        return Health::Lacks(in_words(&work.lacks));
    }
    if work.is_undecided() && !is_marked_healthy {
        return work.unseen.map_or(Health::Unsettled, Health::Unseen);
    }
    let since = listed_as_healthy_since(ordered, nodes, from);
    let written = stops(ordered, &coverage).last().and_then(|stop| stop.end);
    let of_app = coverage.gaps(&app()).filter(|gap| gap.hides()).collect::<Vec<_>>();
    let seen = gaps().chain(of_app).filter_map(|gap| gap.until).filter(|until| *until <= now);
    let at = seen.chain(written).chain(work.since).fold(since, BootInstant::max);
    if now.since(at) < SETTLE {
        return Health::Unsettled;
    }
    // A gap after the last change delays the proof, and not the recovery.
    let all = [&sources[..], &app()].concat();
    let earliest = written.into_iter().chain([since]).map(|at| coverage.earliest(&all, at));
    Health::Since { at, earliest: earliest.chain(work.earliest).fold(from, BootInstant::max) }
}

/// Returns since when the view of the cluster has lacked nothing, from the moment `from` on.
fn listed_as_healthy_since(ordered: &[&Event], nodes: &[&str], from: BootInstant) -> BootInstant {
    let (mut view, mut since, mut was_healthy) = (View::default(), from, false);
    for event in ordered.iter().filter(|event| View::holds(event.kind())) {
        // The end of its gap counts in `health`.
        if event.after().is_some_and(|role| matches!(role, NodeRole::Unknown(_))) {
            continue;
        }
        if event.boot_ns > from && since == from && !was_healthy {
            was_healthy = view.healthy(nodes);
        }
        view.take(event);
        if event.boot_ns > from {
            let is_healthy = view.healthy(nodes);
            if !was_healthy || !is_healthy {
                since = event.boot_ns;
            }
            was_healthy = is_healthy;
        }
    }
    since
}

/// What the standbys and the readers have shown between two moments.
#[derive(Debug)]
pub struct WorkInWords {
    /// Those that were seen not to work.
    pub lacks: Vec<String>,
    /// Those that have yet to show that they work.
    pub pending: Vec<String>,
    /// What counts as healthy although it has shown no work.
    pub unchecked: Vec<String>,
}

impl WorkInWords {
    /// `ordered` must be in order.
    pub fn between(ordered: &[&Event], nodes: &[&str], from: BootInstant, now: BootInstant) -> Self {
        let so_far = &ordered[..ordered.partition_point(|event| event.boot_ns <= now)];
        let work = Work::of(so_far, &Coverage::of(ordered), nodes, from, now);
        Self {
            lacks: in_words(&work.lacks),
            pending: in_words(&work.pending),
            unchecked: in_words(&work.unchecked),
        }
    }
}
