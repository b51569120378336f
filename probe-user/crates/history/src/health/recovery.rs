//! When the cluster became healthy after all was put back. The runner waits by this, and the verdict says it.

use std::time::Duration;

use super::{system::lack_of_writes, words::in_words, work::Work};
use crate::{
    ClientHistory, Coverage, Unseen, View, WRITE_PAUSE, Write, app, checkpoint, history::read_client,
    watched_by, writing,
};
use netsplit_base::{clock::BootInstant, consequence::Consequence};
use netsplit_protocol::events::{Checkpoint, Event, GapCause, NodeRole, Watched, WriteOutcome};
use netsplit_spec::clients::APP;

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
    let observed = Observed::until(now, ordered, nodes);
    if let Some(gap) = observed.current_gap() {
        return Health::Unseen(gap.clone());
    }
    let view = View::after(observed.so_far.iter().copied());
    if let Some(gap) = observed.gap_of_an_unknown_role(&view) {
        return Health::Unseen(gap.clone());
    }
    if let Some(health) = observed.health_if_not_serving(&view) {
        return health;
    }
    let work = Work::between(&observed.so_far, &observed.coverage, nodes, from, now);
    if work.has_failed() {
        return Health::Lacks(in_words(&work.lacks));
    }
    // After that mark, the run did not wait any more. So only what it has seen counts against it.
    if work.is_undecided() && checkpoint(ordered, Checkpoint::Healthy).is_none() {
        return work.unseen.map_or(Health::Unsettled, Health::Unseen);
    }
    observed.healthy_since(from, &work)
}

/// What netsplit has observed of a cluster up to one moment.
struct Observed<'r> {
    now: BootInstant,
    nodes: &'r [&'r str],
    /// The client `app` until `now`.
    app: ClientHistory,
    /// Its next write. Only a record that goes on has one.
    next_write: Option<Write>,
    /// The gaps of the whole record.
    coverage: Coverage,
    /// The events until `now`, without the roles that were unknown only for a moment.
    so_far: Vec<&'r Event>,
    /// The sources that show the cluster's health, apart from the client.
    sources: Vec<Watched>,
    /// The last moment before the first fault.
    baseline: BootInstant,
}

impl<'r> Observed<'r> {
    fn until(now: BootInstant, record: &'r [&'r Event], nodes: &'r [&'r str]) -> Self {
        let coverage = Coverage::of(record);
        let until_now = record.iter().copied().take_while(|event| event.boot_ns <= now);
        let so_far: Vec<_> = until_now.filter(|event| !is_briefly_unknown_role(event, &coverage)).collect();
        let mut sources = Vec::new();
        for &node in nodes {
            sources.extend([Watched::State(node.to_owned()), Watched::Role(node.to_owned())]);
        }
        sources.extend([Watched::Store, Watched::Proxy]);
        let baseline = checkpoint(&so_far, Checkpoint::Baseline).unwrap_or_default();
        let mut app = read_client(APP, record, &coverage);
        let later = app.writes.split_off(app.writes.partition_point(|write| write.end <= now));
        Self { now, nodes, app, next_write: later.into_iter().next(), coverage, so_far, sources, baseline }
    }

    /// Returns the gaps so far that can hide a state of the cluster. What was not watched before the first fault either is no part of this
    /// cluster's health.
    fn cluster_gaps(&self) -> impl Iterator<Item = &Unseen> {
        let gaps = self.coverage.gaps(&self.sources);
        gaps.filter(|gap| gap.since > self.baseline && gap.since <= self.now && gap.hides())
    }

    /// Returns a gap that hides a node or the proxy now.
    fn current_gap(&self) -> Option<&Unseen> {
        self.cluster_gaps().find(|gap| gap.end() >= self.now && gap.of != Watched::Store)
    }

    /// Returns the last gap in the role of a node, if that role is still unknown.
    fn gap_of_an_unknown_role(&self, view: &View) -> Option<&Unseen> {
        for (node, _) in view.roles.iter().filter(|(_, role)| matches!(role, NodeRole::Unknown(_))) {
            let role = Watched::Role(node.to_owned());
            if let Some(gap) = self.cluster_gaps().filter(|gap| gap.of.covers(&role)).last() {
                return Some(gap);
            }
        }
        None
    }

    /// Returns a gap of the client that lasts now, or that ended within [`SETTLE`]. A client that went with its agent is no part of the
    /// cluster's health.
    fn client_gap(&self) -> Option<&Unseen> {
        self.coverage.gaps(&app()).find(|gap| {
            let is_gone = gap.cause == GapCause::Connection && gap.end() > self.now;
            !is_gone && gap.since <= self.now && gap.end() + SETTLE >= self.now
        })
    }

    /// Returns the health of a cluster that is not seen to serve now. Returns `None` if its view lacks nothing, and no write is missing.
    fn health_if_not_serving(&self, view: &View) -> Option<Health> {
        let mut lacks = view.lacking(self.nodes);
        if let Some(gap) = self.client_gap() {
            if lacks_only_answers(view, self.nodes) {
                return Some(Health::Unseen(gap.clone()));
            }
            // A client that does not work shows nothing of the cluster, so the missing writes are no lack.
            let is_client_silent = writing(&self.so_far).is_none();
            if is_client_silent && lacks.is_empty() {
                return Some(Health::Unseen(gap.clone()));
            }
            if is_client_silent {
                return Some(Health::Lacks(in_words(&lacks)));
            }
        }
        if let Some(no_fresh_write) = lack_of_writes(&self.so_far, view.kind) {
            // No write has ended since the last step began, and none has failed.
            let has_failed =
                self.app.writes.last().is_none_or(|last| last.outcome != WriteOutcome::Acknowledged);
            let hangs = self.next_write.as_ref().is_some_and(|next| next.begin + WRITE_PAUSE < self.now);
            if lacks.is_empty() && !has_failed && !hangs {
                return Some(Health::Unsettled);
            }
            lacks.push(no_fresh_write);
        }
        if lacks.is_empty() { None } else { Some(Health::Lacks(in_words(&lacks))) }
    }

    /// Returns since when a cluster that lacks nothing has been healthy, or that it has not stayed so for long enough.
    ///
    /// The latest of these counts: the view lacked nothing, writes came back, the standbys and readers worked, and the last gap ended.
    fn healthy_since(&self, from: BootInstant, work: &Work<'_>) -> Health {
        let listed = listed_as_healthy_since(&self.so_far, self.nodes, from);
        let writes_back = self.app.stops().last().and_then(|stop| stop.end);
        let at =
            [writes_back, work.since, self.end_of_last_gap()].into_iter().flatten().fold(listed, Ord::max);
        if self.now.since(at) < SETTLE {
            return Health::Unsettled;
        }
        // A gap after the last change delays the proof, and not the recovery.
        let sources = [&self.sources[..], &app()].concat();
        let earliest_of_each = [
            Some(self.coverage.earliest(&sources, listed)),
            writes_back.map(|seen| self.coverage.earliest(&sources, seen)),
            work.earliest,
        ];
        Health::Since { at, earliest: earliest_of_each.into_iter().flatten().fold(from, Ord::max) }
    }

    /// Returns when the last gap ended that can hide a state of the cluster or of the client.
    fn end_of_last_gap(&self) -> Option<BootInstant> {
        let client = app();
        let gaps = self.cluster_gaps().chain(self.coverage.gaps(&client).filter(|gap| gap.hides()));
        gaps.filter_map(|gap| gap.until).filter(|until| *until <= self.now).max()
    }
}

/// Returns whether the event says that a role is unknown, and no long gap follows. That is no change of the cluster.
fn is_briefly_unknown_role(event: &Event, coverage: &Coverage) -> bool {
    matches!(event.after(), Some(NodeRole::Unknown(_)))
        && !coverage.is_blind(watched_by(event).as_slice(), event.boot_ns + Duration::from_nanos(1))
}

/// Returns since when the view of the cluster has lacked nothing, from the moment `from` on.
fn listed_as_healthy_since(ordered: &[&Event], nodes: &[&str], from: BootInstant) -> BootInstant {
    let (mut view, mut since, mut was_healthy) = (View::default(), from, false);
    for event in ordered.iter().filter(|event| View::holds(event.kind())) {
        // The end of its gap counts in `healthy_since`.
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
    /// Whether one of those leaves the recovery unknown.
    pub has_doubt: bool,
}

impl WorkInWords {
    /// `ordered` must be in order.
    pub fn between(ordered: &[&Event], nodes: &[&str], from: BootInstant, now: BootInstant) -> Self {
        let so_far = &ordered[..ordered.partition_point(|event| event.boot_ns <= now)];
        let work = Work::between(so_far, &Coverage::of(ordered), nodes, from, now);
        Self {
            lacks: in_words(&work.lacks),
            pending: in_words(&work.pending),
            unchecked: in_words(&work.unchecked),
            has_doubt: work.unchecked.iter().any(|one| one.consequence() != Consequence::Note),
        }
    }
}
