//! The WAL positions of the nodes over time. They show whether a standby works, whatever its servers list.
//!
//! A node reports its position when it has changed, at most once a second. All positions of one timeline can be compared, so it does not matter
//! from which node a standby streams.

use std::{collections::BTreeMap, ops::Range, time::Duration};

use crate::{Coverage, Unseen, View, digest::is_after_left_out};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{
    Event, GapCause, InsideState, Observation, SmartShutdown, WalReceiver, Watched,
};

/// The longest time between two reports of a position that moves. A standby that gets a position within this time was not seen to lack it.
pub(crate) const SAMPLING: Duration = Duration::from_millis(1500);

/// What the nodes have reported of their WAL.
#[derive(Clone, Debug, Default)]
pub struct Wal {
    pub(crate) nodes: BTreeMap<String, NodeWal>,
}

/// What one node has reported of its WAL.
#[derive(Clone, Debug, Default)]
pub(crate) struct NodeWal {
    /// What it has received, or has written as a primary.
    pub(crate) received: Positions,
    /// What it has replayed as a standby. Empty if netsplit did not ask.
    pub(crate) replayed: Positions,
    /// The changes of how it replays.
    replay_modes: Vec<(BootInstant, ReplayMode)>,
    /// The moments from which it was a running standby, or no longer was.
    is_standby: Vec<(BootInstant, bool)>,
    /// The standbys for which its commits waited, from each moment on.
    synchronous: Vec<(BootInstant, Vec<String>)>,
    /// Whether the observer has left it for a smart shutdown, in which other sessions can still write.
    pub(crate) is_left: bool,
    /// The times in which netsplit did not see it.
    gaps: Vec<Unseen>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct ReplayMode {
    pub(crate) is_delayed: bool,
    pub(crate) is_paused: bool,
}

/// The positions of one node, in the order of time.
#[derive(Clone, Debug, Default)]
pub(crate) struct Positions(pub(crate) Vec<Position>);

#[derive(Clone, Copy, Debug)]
pub(crate) struct Position {
    /// When the node reported it.
    pub(crate) at: BootInstant,
    /// When the node can first have had it. That is earlier than `at` after a gap.
    pub(crate) earliest: BootInstant,
    pub(crate) bytes: u64,
    /// `None` if PostgreSQL hides it from netsplit's login.
    pub(crate) timeline: Option<u32>,
    pub(crate) in_recovery: bool,
    /// The line of its event.
    pub(crate) line: Option<usize>,
}

/// A time in which a standby got no further, although its leader was ahead.
#[derive(Clone, Copy, Debug)]
pub struct Stall {
    pub since: BootInstant,
    /// When the standby moved again, or else when the leader last reported its position.
    pub until: BootInstant,
    pub has_ended: bool,
    /// The line of the standby's next position, or else of its last one.
    pub line: Option<usize>,
}

impl Wal {
    /// `ordered` must be in order.
    pub(crate) fn of(ordered: &[&Event], coverage: &Coverage) -> Self {
        let (mut wal, mut view) = (Self::default(), View::default());
        for event in ordered {
            let Some(name) = &event.node else { continue };
            match &event.observation {
                Observation::Receiver(_) => view.take(event),
                Observation::Inside(state) => {
                    view.take(event);
                    let is_standby =
                        matches!(&state.after, InsideState::Answers(inside) if inside.in_recovery);
                    wal.entry(name).is_standby.push((event.boot_ns, is_standby));
                    wal.entry(name).is_left = false;
                }
                Observation::SmartShutdown(_) => wal.entry(name).is_left = true,
                Observation::Replication(standbys) => {
                    let awaited = standbys.after.iter().flatten().filter(|(_, it)| it.is_synchronous());
                    let awaited = awaited.map(|(standby, _)| standby.clone()).collect();
                    wal.entry(name).synchronous.push((event.boot_ns, awaited));
                }
                Observation::Lsn(lsn) => {
                    let received = &mut wal.entry(name).received;
                    received.add(event, lsn.after.bytes(), &view, coverage);
                }
                Observation::Replay(replay) => {
                    let (node, replay) = (wal.entry(name), &replay.after);
                    node.replayed.add(event, replay.position.bytes(), &view, coverage);
                    let mode = ReplayMode { is_delayed: replay.is_delayed, is_paused: replay.is_paused };
                    if node.replay_modes.last().is_none_or(|(_, last)| *last != mode) {
                        node.replay_modes.push((event.boot_ns, mode));
                    }
                }
                _ => {}
            }
        }
        wal.nodes.retain(|_, node| !node.received.0.is_empty());
        for (name, node) in &mut wal.nodes {
            node.gaps = coverage.gaps(&[Watched::State(name.clone())]).cloned().collect();
            for gap in in_smart_shutdown(ordered, name) {
                if let Some(next) = node.received.0.iter_mut().find(|position| position.at > gap.since) {
                    next.earliest = next.earliest.min(gap.since);
                }
                node.gaps.push(gap);
            }
        }
        wal
    }

    fn entry(&mut self, node: &str) -> &mut NodeWal {
        self.nodes.entry(node.to_owned()).or_default()
    }

    /// Returns the time around a moment in which a standby received nothing from a leader that was ahead, if no gap hides its end.
    pub fn stall_at(&self, standby: &str, leader: &str, at: BootInstant) -> Option<Stall> {
        let (standby, of_leader) =
            (self.nodes.get(standby)?, self.nodes.get(leader)?.received.on_last_timeline());
        let last = standby.received.until(at).last()?;
        let since = last.first_lacked(of_leader)?.at.max(last.at);
        if since > at {
            return None;
        }
        if let Some(next) = standby.received.after(at).first() {
            let stall = Stall { since, until: next.at, has_ended: true, line: next.line };
            return (next.earliest == next.at).then_some(stall);
        }
        let until = of_leader.last()?.at;
        standby.is_seen_between(at, until).then_some(Stall {
            since,
            until,
            has_ended: false,
            line: last.line,
        })
    }
}

impl NodeWal {
    /// Returns how it replayed at a moment. If it was no standby until then, returns how it began to replay.
    pub(crate) fn replay_mode(&self, at: BootInstant) -> ReplayMode {
        let then = self.replay_modes.iter().rfind(|(since, _)| *since <= at);
        then.or(self.replay_modes.first()).map_or_default(|(_, mode)| *mode)
    }

    /// Returns the times in which it was on a twin of a primary's timeline. Each begins with a position beyond a later one of that primary.
    /// A twin receives a little WAL once the primary has passed it, but cannot replay that. So only its replay ends such a time.
    pub(crate) fn times_on_a_twin(&self, primary: &Self) -> Vec<Range<BootInstant>> {
        let written: Vec<_> =
            primary.received.0.iter().filter(|position| !position.in_recovery).copied().collect();
        let progress = if self.replayed.0.is_empty() { &self.received } else { &self.replayed };
        let mut times = Vec::new();
        for own in &self.received.0 {
            if own
                .first_later(&written)
                .is_some_and(|later| own.timeline <= later.timeline && own.is_beyond(later))
            {
                let moved = progress.after(own.at).iter().find(|next| next.bytes != own.bytes);
                times.push(own.at..moved.map_or(BootInstant { ns: u64::MAX }, |next| next.at));
            }
        }
        times
    }

    pub(crate) fn is_seen_between(&self, from: BootInstant, to: BootInstant) -> bool {
        !self.gaps.iter().any(|gap| gap.overlaps(from, to))
    }

    /// Returns since when netsplit has not seen it, if that lasts to the end of the record.
    pub(crate) fn unseen_since(&self) -> Option<BootInstant> {
        let mut since = self.gaps.iter().find(|gap| gap.until.is_none())?.since;
        // One gap can follow another.
        while let Some(earlier) = self.gaps.iter().find(|gap| gap.since < since && since <= gap.end()) {
            since = earlier.since;
        }
        Some(since)
    }

    /// Returns whether it listed a synchronous standby at a moment.
    pub(crate) fn is_synchronous_at(&self, at: BootInstant) -> bool {
        self.synchronous.iter().rfind(|(since, _)| *since <= at).is_some_and(|(_, all)| !all.is_empty())
    }

    /// Returns the first moment from `from` on at which it listed a standby as synchronous.
    pub(crate) fn first_waits_for(&self, standby: &str, from: BootInstant) -> Option<BootInstant> {
        let current = self.synchronous.partition_point(|(since, _)| *since <= from).saturating_sub(1);
        let found = self.synchronous[current..].iter().find(|(_, all)| all.iter().any(|it| it == standby));
        found.map(|(since, _)| from.max(*since))
    }

    /// Returns whether it stopped running as a standby between two moments.
    pub(crate) fn stops_between(&self, from: BootInstant, to: BootInstant) -> bool {
        self.is_standby.windows(2).any(|pair| {
            let ((_, was_standby), (at, is_standby)) = (pair[0], pair[1]);
            was_standby && !is_standby && (from..=to).contains(&at)
        })
    }

    /// Returns whether it was seen to run as a standby at a moment.
    pub(crate) fn is_standby_at(&self, at: BootInstant) -> bool {
        holds_at(&self.is_standby, at)
    }
}

/// Returns the times in which a standby waited for its clients to leave. It still streams then, but the observer has left.
fn in_smart_shutdown(ordered: &[&Event], node: &str) -> Vec<Unseen> {
    let mut gaps: Vec<Unseen> = Vec::new();
    let mut is_standby = false;
    for event in ordered.iter().filter(|event| event.node.as_deref() == Some(node)) {
        let open = gaps.last_mut().filter(|gap| gap.until.is_none());
        if let Some(state) = event.after::<InsideState>() {
            is_standby = matches!(state, InsideState::Answers(inside) if inside.in_recovery);
            if let Some(gap) = open {
                gap.until = Some(event.boot_ns);
            }
        } else if is_standby && open.is_none() && event.after::<SmartShutdown>().is_some() {
            gaps.push(Unseen {
                of: Watched::State(node.to_owned()),
                since: event.boot_ns,
                until: None,
                cause: GapCause::NoAnswer,
                why: "it takes no session during its smart shutdown".to_owned(),
                caught_up: false,
            });
        }
    }
    gaps
}

/// Returns whether a condition held at a moment, by the moments from which it held or no longer did.
fn holds_at(changes: &[(BootInstant, bool)], at: BootInstant) -> bool {
    changes.iter().rfind(|(since, _)| *since <= at).is_some_and(|(_, holds)| *holds)
}

impl Positions {
    fn add(&mut self, event: &Event, bytes: Option<u64>, view: &View, coverage: &Coverage) {
        let (Some(node), Some(bytes)) = (&event.node, bytes) else { return };
        let Some(Some(inside)) = view.inside.get(node) else { return };
        // Without the receiver's timeline, PostgreSQL has only that of its last restart point.
        let is_hidden = view.receivers.get(node) == Some(&Some(WalReceiver::Hidden));
        let earliest = match self.0.last() {
            Some(last) if is_after_left_out(event) => last.at,
            _ => coverage.earliest(&[Watched::State(node.clone())], event.boot_ns),
        };
        self.0.push(Position {
            at: event.boot_ns,
            earliest,
            bytes,
            timeline: if is_hidden { None } else { Some(inside.timeline) },
            in_recovery: inside.in_recovery,
            line: event.line,
        });
    }

    /// Returns those at or before a moment.
    pub(crate) fn until(&self, at: BootInstant) -> &[Position] {
        &self.0[..self.0.partition_point(|position| position.at <= at)]
    }

    pub(crate) fn after(&self, at: BootInstant) -> &[Position] {
        &self.0[self.until(at).len()..]
    }

    /// Returns those since the node last changed its role or its timeline.
    pub(crate) fn on_last_timeline(&self) -> &[Position] {
        let Some(last) = self.0.last() else { return &[] };
        let differs =
            |other: &Position| (other.timeline, other.in_recovery) != (last.timeline, last.in_recovery);
        &self.0[self.0.iter().rposition(differs).map_or(0, |place| place + 1)..]
    }

    /// Returns whether the node has moved on its last timeline. A standby on a twin of the leader's timeline never does.
    pub(crate) fn has_moved(&self) -> bool {
        matches!(self.on_last_timeline(), [first, .., last] if first.bytes != last.bytes)
    }

    /// Returns the positions with which a standby had a position of its leader.
    pub(crate) fn all_with(&self, needed: &Position) -> impl Iterator<Item = &Position> {
        let current = self.until(needed.at).len().saturating_sub(1);
        self.0[current..].iter().filter(move |position| position.has(needed))
    }

    pub(crate) fn first_with(&self, needed: &Position) -> Option<&Position> {
        self.all_with(needed).next()
    }
}

impl Position {
    /// Returns whether a standby with this position has the leader's WAL up to `needed`. An old primary can be further on its own timeline.
    pub(crate) fn has(&self, needed: &Self) -> bool {
        let is_on_timeline = self.timeline.is_none() || self.timeline >= needed.timeline;
        self.in_recovery && is_on_timeline && self.bytes >= needed.bytes
    }

    /// Returns whether a standby with this position is further than its primary was later. It is then on a twin of the primary's timeline.
    pub(crate) fn is_beyond(&self, later: &Self) -> bool {
        !later.in_recovery && self.has(later) && self.bytes > later.bytes
    }

    /// Returns the first of a leader's positions that was certainly taken after this one.
    pub(crate) fn first_later<'p>(&self, of_leader: &'p [Self]) -> Option<&'p Self> {
        of_leader.get(of_leader.partition_point(|position| position.at.since(self.at) <= SAMPLING))
    }

    /// Returns the first of a leader's positions on one timeline that a standby with this position lacks.
    pub(crate) fn first_lacked<'p>(&self, of_leader: &'p [Self]) -> Option<&'p Self> {
        of_leader.get(of_leader.partition_point(|needed| self.has(needed)))
    }
}
