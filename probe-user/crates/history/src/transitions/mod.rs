//! Derives transitions from events: the changes that last, without short flaps.
//!
//! - The first observation of anything is its initial state, not a change.
//! - One silence is one change: a port that first times out and then refuses is reported once.
//! - If one of our probes (REST, port, etcd) fails and succeeds again within [`FLAP`], or the other way round, both changes are
//!   left out. The same applies to a state in `patronictl list` that is taken back within that time.
//! - Writes have stopped when none was acknowledged for [`WRITE_PAUSE`](crate::WRITE_PAUSE).
//! - If `HAProxy` has no primary although a node leads, this is reported only if it lasts longer than [`FLAP`].
//! - `GET /cluster` is recorded, but only the member keys that it is built from give transitions.
//! - `patronictl list` gives only changes of state: the member keys show who is on it, and the leader key shows who leads.
//! - Replication gives the beginning and the end of each stream. If a PostgreSQL stops answering, that is reported, but not also
//!   that no standby streams from it.
//! - A change that was seen after a gap says since when it can have happened. A gap of the client is no stop of writes.
//! - Patroni's log gives its decisions and its tracebacks. Repetitions are counted.
//!
//! Events are sorted by the boot clock, so their order in the file does not matter.

mod addresses;
mod changes;
mod cuts;
mod kubernetes;
mod patroni;
mod postgres;

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    net::IpAddr,
    time::Duration,
};

use crate::{
    AddressHolders, Coverage, MarkedTwice, Outage, PrimaryMark, RESOLUTION, Transition, TransitionKind,
    Unseen, View, Write, app,
    primaries::{Holders, only_by_writes},
    watched_by,
    writes::Pace,
    zero::{in_order, milliseconds, zero},
};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{Event, EventKind, GapCause, InsideState, NodeRole, Watched, Writable};
use netsplit_spec::{clients::APP, cluster::PatroniSetup, system::SystemKind};

/// A probe's change that is taken back within this time is no change.
pub const FLAP: Duration = Duration::from_secs(1);

pub fn transitions(events: &[Event]) -> Vec<Transition> {
    let Some(zero) = zero(events) else { return Vec::new() };
    let mut follower = Follower::new(zero.at);
    for event in in_order(events) {
        follower.take(event);
    }
    follower.date_after_stalls();
    follower.add_times_apart(&in_order(events));
    follower.transitions.sort_by_key(|transition| transition.at);
    follower.transitions
}

/// A search for transitions, event by event. It forgets the transitions that it has returned, so it can run for hours.
///
/// Without stalls, all events together give the same result as [`transitions`]. Events must come nearly in order. A transition that was
/// returned no longer counts its repetitions.
#[derive(Clone, Debug, Default)]
pub struct Follower {
    zero: BootInstant,
    /// Transitions that were not returned yet, in the order in which they were found.
    transitions: Vec<Transition>,
    view: View,
    coverage: Coverage,
    /// What the changes of the present event rest on.
    source: Vec<Watched>,
    /// The last role that each node was known to have.
    known_roles: BTreeMap<String, NodeRole>,
    /// The node that held the leader key when it was last lost.
    lost_leader: Option<String>,
    /// The last time in which `HAProxy` had no primary although a node led: its beginning, and when it was last seen.
    no_primary: Option<(BootInstant, BootInstant)>,
    /// The ends of times with two writable nodes whose length is a lower bound.
    bounded: BTreeSet<BootInstant>,
    /// The synchronous standbys that the store last had, in words.
    synchronous: Option<String>,
    /// The highest WAL timeline of a primary.
    timeline: Option<u32>,
    /// Cuts that have hit a packet, by id and node.
    hit: BTreeSet<(String, String)>,
    /// The kind of event that first reported the beginning or the end of a cut, by id and node.
    reported_cuts: HashMap<(String, String, TransitionKind), EventKind>,
    /// The decisions and tracebacks that were reported, and that Patroni may repeat.
    repeatable: Vec<patroni::log::Repeatable>,
    pace: Pace,
    /// Whether the current outage was reported.
    outage_reported: bool,
    writable: Holders,
    addresses: AddressHolders,
    /// The times with several holders of an address that were reported and go on, by the address.
    two_holders: BTreeSet<IpAddr>,
    /// The times in which Kubernetes takes two pods for the primary.
    marked: BTreeMap<PrimaryMark, MarkedTwice>,
    /// The pods and Services that are unknown now: the node, or `cluster` and the Service.
    unknown: BTreeSet<(String, Option<String>)>,
}

impl Follower {
    /// Begins to follow; transitions count their seconds from `start`.
    pub fn new(start: BootInstant) -> Self {
        Self { zero: start, ..Self::default() }
    }

    /// Takes what the inventory says of Patroni, for a live view. In a record, an event says it.
    pub fn set_up(&mut self, patroni: &PatroniSetup) {
        self.view.set_up(patroni);
    }

    /// Takes the kind of the system, for a live view. In a record, an event says it.
    pub fn set_kind(&mut self, kind: SystemKind) {
        self.view.kind = kind;
    }

    pub fn take(&mut self, event: &Event) {
        self.coverage.take(event);
        self.source = watched_by(event).into_iter().collect();
        self.cut(event);
        self.log(event);
        self.synchronous(event);
        self.cluster(event);
        self.writes(event);
        self.primaries(event);
        self.addresses(event);
    }

    /// Returns the new transitions that will not be taken back, sorted by time. Those that [may flap](FLAP) are held back until
    /// they are certain.
    pub fn settled(&mut self, now: BootInstant) -> Vec<Transition> {
        let is_certain = |one: &mut Transition| !one.what.may_flap() || now.since(one.at) > FLAP;
        let mut settled: Vec<_> = self.transitions.extract_if(.., is_certain).collect();
        settled.sort_by_key(|transition| transition.at);
        settled
    }

    /// Adds that the cuts on a node are unknown from now on, for this reason, or known again.
    pub fn see_cuts(&mut self, at: BootInstant, node: &str, unknown: Option<String>) {
        self.source.clear();
        let what = if unknown.is_some() { TransitionKind::CutsUnknown } else { TransitionKind::CutsKnown };
        self.push(at, node, what, None, unknown);
    }

    /// Returns the cluster's state after the events so far.
    pub fn view(&self) -> &View {
        &self.view
    }

    fn push(
        &mut self,
        at: BootInstant,
        subject: &str,
        what: TransitionKind,
        from: Option<String>,
        to: Option<String>,
    ) {
        if what.may_flap()
            && let Some(last) = self.transitions.iter().rposition(|other| {
                other.subject == subject && other.what.may_flap() && same_probe(other.what, what)
            })
            && at.since(self.transitions[last].at) <= FLAP
            && (what != TransitionKind::ListState || self.transitions[last].from == to)
        {
            self.transitions.remove(last);
            return;
        }
        let seconds = |at: BootInstant| milliseconds(at.seconds_after(self.zero));
        let late = self.coverage.late_since(&self.source, at);
        // The end of a gap is seen when it happens.
        let earliest_s = late.filter(|_| what != TransitionKind::KubernetesKnown).map(seconds);
        self.transitions
            .push(Transition { earliest_s, ..Transition::new(at, seconds(at), subject, what, from, to) });
    }

    /// Says of the last transition that it can have happened since this moment.
    fn not_before(&mut self, at: BootInstant) {
        let at_s = milliseconds(at.seconds_after(self.zero));
        if let Some(last) = self.transitions.last_mut() {
            last.earliest_s = Some(last.earliest_s.map_or(at_s, |earliest| earliest.min(at_s)));
        }
    }

    /// Moves each end of a node's writes to the end of a stall that follows it at once. A client dates that end at its last
    /// acknowledged write, so the node can have taken writes during the stall.
    fn date_after_stalls(&mut self) {
        let ends = self.transitions.iter().filter(|it| it.what == TransitionKind::NodeNotWritable);
        let stalled = ends.filter_map(|end| {
            let source = [Watched::Writable(end.subject.clone())];
            let is_next = |gap: &&Unseen| gap.cause == GapCause::Stall && gap.overlaps(end.at, end.at + FLAP);
            Some((end.at, self.coverage.gaps(&source).filter(is_next).filter_map(|gap| gap.until).max()?))
        });
        let stalled: BTreeMap<_, _> = stalled.collect();
        for end in &mut self.transitions {
            if matches!(end.what, TransitionKind::NodeNotWritable | TransitionKind::TwoPrimariesEnd)
                && let Some(&until) = stalled.get(&end.at)
            {
                if let Some(lasted) = end.to.as_mut().filter(|_| end.what == TransitionKind::TwoPrimariesEnd)
                {
                    if !self.bounded.contains(&end.at) {
                        lasted.insert_str(0, "at least ");
                    }
                    self.bounded.insert(until);
                }
                end.earliest_s.get_or_insert(end.at_s);
                (end.at, end.at_s) = (until, milliseconds(until.seconds_after(self.zero)));
            }
        }
    }

    /// Adds the split brains that only the clients' writes show.
    fn add_times_apart(&mut self, ordered: &[&Event]) {
        self.source.clear();
        for window in only_by_writes(ordered) {
            let (nodes, lasted) = (window.nodes.join(" and "), window.seen_until.since(window.begin));
            self.push(window.begin, "cluster", TransitionKind::TwoPrimariesBegin, None, Some(nodes.clone()));
            if let Some(end) = window.end {
                let lasted = format!("{:.1} s", lasted.as_secs_f64());
                self.push(end, "cluster", TransitionKind::TwoPrimariesEnd, Some(nodes), Some(lasted));
            }
        }
    }

    fn cluster(&mut self, event: &Event) {
        // Most events are writes, and the view does not contain writes.
        if !View::holds(event.kind()) {
            return;
        }
        let mut view = std::mem::take(&mut self.view);
        let before = view.clone();
        view.take(event);
        self.changed(event, &before, &view);
        self.kubernetes(event, &before.kubernetes, &view.kubernetes);
        self.view = view;
    }

    fn writes(&mut self, event: &Event) {
        let Some(write) = Write::by(APP, event) else { return };
        let Some(wait) = self.pace.add(&write).or_else(|| self.pace.wait()) else { return };
        let parts = wait.without(self.coverage.gaps(&app()));
        let mut stops = parts.into_iter().filter(Outage::is_stop).peekable();
        let Some(begin) = stops.peek().map(|first| first.begin) else { return };
        if !std::mem::replace(&mut self.outage_reported, wait.end.is_none()) {
            self.push(begin, "clients", TransitionKind::WritesStopped, None, None);
            // The client was waiting already when a gap began.
            let earliest = self.coverage.earliest(&app(), wait.begin);
            if begin.since(earliest) >= RESOLUTION {
                self.not_before(earliest);
            }
        }
        let stops: Vec<_> = stops.collect();
        if let Some((end, longest)) = wait.end.zip(stops.iter().map(Outage::length).max()) {
            let at_least =
                if longest + Duration::from_millis(100) <= wait.length() { "at least " } else { "" };
            let paused = format!("none for {at_least}{:.1} s", longest.as_secs_f64());
            self.push(end, "clients", TransitionKind::WritesBack, Some(paused), None);
            // Writes can have come back in a gap, and paused again after it.
            let seen = stops.last().map(|stop| stop.seen_until).filter(|seen| end.since(*seen) >= RESOLUTION);
            if let Some(seen) = seen {
                self.not_before(seen);
            }
        }
    }

    fn primaries(&mut self, event: &Event) {
        let known = self.writable.together.as_ref().map(|window| window.begin);
        if let Some(window) = self.writable.take_role(event) {
            let (begin, nodes) = (window.begin, window.nodes.join(" and "));
            match window.seen_part(event, &self.coverage) {
                None => self
                    .transitions
                    .retain(|it| it.what != TransitionKind::TwoPrimariesBegin || it.at != begin),
                // A node that is no longer seen may still be writable.
                Some(_) if matches!(event.after(), Some(InsideState::Unseen { .. })) => {}
                Some(_) if matches!(event.after(), Some(Writable::Unknown(_))) => {}
                Some(seen) => {
                    let is_bound = seen.seen_until < event.boot_ns;
                    self.bounded.extend(is_bound.then_some(event.boot_ns));
                    let at_least = if is_bound { "at least " } else { "" };
                    let lasted = format!("{at_least}{:.1} s", seen.seen_until.since(begin).as_secs_f64());
                    self.push(
                        event.boot_ns,
                        "cluster",
                        TransitionKind::TwoPrimariesEnd,
                        Some(nodes),
                        Some(lasted),
                    );
                }
            }
        }
        if let Some(window) = &self.writable.together
            && known != Some(window.begin)
        {
            let (begin, nodes) = (window.begin, Some(window.nodes.join(" and ")));
            let looks = |node: &String| [Watched::State(node.clone()), Watched::Writable(node.clone())];
            self.source.extend(window.nodes.iter().flat_map(looks));
            let kinds = [TransitionKind::TwoPrimariesBegin, TransitionKind::TwoPrimariesEnd];
            let last = self.transitions.iter().rfind(|it| kinds.contains(&it.what));
            // If a gap has interrupted it, it goes on.
            if last.is_none_or(|last| last.what == TransitionKind::TwoPrimariesEnd || last.to != nodes) {
                self.push(begin, "cluster", TransitionKind::TwoPrimariesBegin, None, nodes);
            }
        }
    }
}

/// Returns whether two kinds of change come from the same probe.
fn same_probe(one: TransitionKind, other: TransitionKind) -> bool {
    let probe = |what: TransitionKind| match what {
        TransitionKind::RestAnswers | TransitionKind::RestSilent => 0,
        TransitionKind::PortAccepts | TransitionKind::PortFails => 1,
        TransitionKind::ListState => 2,
        TransitionKind::NoPrimaryBegins | TransitionKind::NoPrimaryEnds => 3,
        TransitionKind::NodeWritable | TransitionKind::NodeNotWritable => 4,
        _ => 5,
    };
    probe(one) == probe(other)
}

#[cfg(test)]
mod tests {
    use crate::tests::OwnView;
    use crate::{TransitionKind, transitions};
    use netsplit_stories::{NODES, Story};

    /// Prints each beginning and end, with the leader and the duration.
    fn reported(story: &Story) -> Vec<String> {
        let side = |side: &Option<String>| side.clone().unwrap_or_default();
        let all = transitions(&story.events).into_iter();
        let ours = all.filter(|one| {
            matches!(one.what, TransitionKind::NoPrimaryBegins | TransitionKind::NoPrimaryEnds)
        });
        ours.map(|one| format!("{:.1} {} > {}", one.at_s, side(&one.from), side(&one.to))).collect()
    }

    #[test]
    fn a_leader_that_haproxy_does_not_serve_is_reported_with_how_long() {
        let story = Story::healthy().applied(0.0, "pg1").server(12.0, "pg1", "primary", "DOWN");
        assert!(
            story
                .own_view()
                .lacks(&NODES)
                .contains(&"pg1 has the leader key, but HAProxy has no primary".to_owned())
        );
        let back = story.clone().server(33.0, "pg1", "primary", "UP");
        assert_eq!(reported(&back), ["12.0  > pg1", "33.0 pg1 > 21.0 s"]);
        let lost = story.leader(20.0, None);
        assert_eq!(reported(&lost), ["12.0  > pg1", "20.0 pg1 > 8.0 s"]);
        // A short moment without a leader does not end the gap.
        let elected = lost.leader(20.5, Some("pg2")).server(24.0, "pg2", "primary", "UP");
        assert_eq!(reported(&elected), ["12.0  > pg1", "24.0 pg2 > 12.0 s"]);
    }

    #[test]
    fn two_observers_that_see_one_switchover_at_different_moments_are_no_gap() {
        let story = Story::healthy().applied(0.0, "pg1").server(5.0, "pg1", "primary", "DOWN");
        let story = story.server(5.8, "pg2", "primary", "UP").leader(6.0, Some("pg2"));
        assert_eq!(reported(&story), [""; 0]);
    }
}
