//! Whether the standbys and the routes for reads do their work again. A server lists a standby as streaming long after its stream has stalled.
//!
//! Each standby must have replayed what the leader had after a moment, and each reader must have had an answer since. That is a fixed
//! position, so a steady load does not keep a standby from reaching it. Only what worked before the fault is asked for.

use std::time::Duration;

use super::{
    lack::{Lack, NodeLack, WalStage},
    pooler::PoolerWork,
    servers::{ServerWork, SharedServer, failed_servers, work_of_servers},
};
use crate::{
    AddressHolders, Coverage, Outage, RESOLUTION, Unseen, View, WRITE_PAUSE, checkpoint, first_fault,
    operations::began,
    put_back,
    reads::Reader,
    wal::{NodeWal, Position, Positions, SAMPLING, Wal},
};
use netsplit_base::{clock::BootInstant, consequence::Consequence};
use netsplit_protocol::events::{Checkpoint, Event, EventKind, GapCause, Watched, WriteOutcome};
use netsplit_protocol::events::{ClientWrite, RunMethod};
use netsplit_spec::clients::{ClientPlan, Counts, Does, Session};

pub(crate) use netsplit_protocol::paths::STANDSTILL;

/// What the standbys and the readers have shown since a moment.
#[derive(Default)]
pub(crate) struct Work<'a> {
    /// What was seen not to work.
    pub(super) lacks: Vec<Lack<'a>>,
    /// What has had too little time to show that it works.
    pub(super) pending: Vec<Lack<'a>>,
    /// A gap that hides whether a reader gets answers.
    pub(super) unseen: Option<Unseen>,
    /// Whether a reader went with its agent before it had an answer again. It is no part of the cluster's health.
    pub(crate) has_lost_a_reader: bool,
    /// When the last of them was seen to work again. `None` if all worked from the first moment.
    pub(crate) since: Option<BootInstant>,
    /// Since when all of them can have worked. That is earlier than `since` after a gap.
    pub(super) earliest: Option<BootInstant>,
    pub(super) unchecked: Vec<Unchecked<'a>>,
}

/// What counts as healthy although it has shown no work.
pub(super) enum Unchecked<'a> {
    NoWalMoved,
    NotWatched {
        node: &'a str,
    },
    DidNotFollowBefore {
        node: &'a str,
    },
    PausedBefore {
        node: &'a str,
    },
    /// The lack of a proxy or of a member of etcd that was not seen to work before the fault either.
    ServerFailedBefore(Lack<'static>),
}

impl Unchecked<'_> {
    pub(super) const fn consequence(&self) -> Consequence {
        match self {
            Self::NotWatched { .. } => Consequence::Unknown,
            // No standby lacks any WAL, or the server is as it was before the fault.
            Self::NoWalMoved
            | Self::DidNotFollowBefore { .. }
            | Self::PausedBefore { .. }
            | Self::ServerFailedBefore(_) => Consequence::Note,
        }
    }
}

/// The moments that the work is judged by.
#[derive(Clone, Copy)]
struct Moments {
    /// The last moment before the first fault.
    baseline: BootInstant,
    from: BootInstant,
    now: BootInstant,
}

/// The leader's positions that the standbys are compared with.
struct Leader<'w> {
    /// All on its present timeline.
    positions: &'w [Position],
    /// The last one before the moment `from`.
    before: Option<&'w Position>,
    /// The one that each standby needs. `None` while it is not known yet.
    target: Option<&'w Position>,
}

impl<'a> Work<'a> {
    /// Returns the work of these nodes since the last cut, revert or action. `ordered` must be in order.
    pub(super) fn since_the_last_change(ordered: &[&Event], view: &View, nodes: &[&'a str]) -> Self {
        let applied =
            ordered.iter().rfind(|event| event.kind() == EventKind::Applied).map(|event| event.boot_ns);
        if let Some(from) = put_back(ordered).max(applied) {
            return Self::since(ordered, nodes, from);
        }
        let mut work = Self::default();
        if let Some(last) = ordered.last() {
            work.add_other_histories(view, &Wal::of(ordered, &Coverage::of(ordered)), nodes, last.boot_ns);
        }
        work
    }

    /// Returns whether the standbys receive their leader's WAL at `now`, whatever they did before. It needs no client.
    pub(super) fn at_present(view: &View, wal: &Wal, nodes: &[&'a str], now: BootInstant) -> Self {
        let mut work = Self::default();
        work.add_other_histories(view, wal, nodes, now);
        // A node that is down or does not stream has its lack already.
        if work.has_failed() || !view.healthy(nodes) {
            return work;
        }
        let Some(leader) = view.holder() else { return work };
        let Some(of_leader) = seen_wal(view, wal, leader, now) else { return work };
        for &node in nodes.iter().filter(|node| **node != leader && !view.nostream.contains(**node)) {
            if let Some(standby) = seen_wal(view, wal, node, now) {
                work.add_standstill(node, &standby.received, of_leader.received.on_last_timeline(), now);
            }
        }
        work
    }

    /// Adds a standby that receives nothing although its leader is ahead. One that lags and moves works.
    fn add_standstill(
        &mut self,
        node: &'a str,
        received: &Positions,
        of_leader: &[Position],
        now: BootInstant,
    ) {
        let Some(last) = received.0.last() else { return };
        let Some(lacked) = of_leader.iter().rev().take_while(|needed| !last.has(needed)).last() else {
            return;
        };
        let length = now.since(lacked.at);
        if length.min(now.since(last.at)) >= STANDSTILL {
            let lack = NodeLack::Behind { stage: WalStage::Received, length, is_paused: false };
            self.lacks.push(Lack::of_node(node, lack));
        } else if !received.has_moved() {
            self.pending.push(Lack::of_node(node, NodeLack::NotCaughtUpYet));
        }
    }

    /// Returns the work of these nodes from a moment until the clients end. `ordered` must be in order.
    pub(crate) fn since(ordered: &[&Event], nodes: &[&'a str], from: BootInstant) -> Self {
        let Some(last) = ordered.last() else { return Self::default() };
        // The clients end after that mark.
        let now = checkpoint(ordered, Checkpoint::End).unwrap_or(last.boot_ns);
        let so_far = &ordered[..ordered.partition_point(|event| event.boot_ns <= now)];
        Self::between(so_far, &Coverage::of(ordered), nodes, from, now)
    }

    /// Returns the same without the proxies and the DCS. They are no part of a node's return.
    pub(crate) fn of_members_since(ordered: &[&Event], nodes: &[&'a str], from: BootInstant) -> Self {
        let is_shared =
            |event: &&Event| matches!(event.kind(), EventKind::ProxyView | EventKind::StoreMember);
        let mut events = ordered.to_vec();
        events.retain(|event| !is_shared(event));
        Self::since(&events, nodes, from)
    }

    /// Returns the work of these nodes since `from`. `ordered` must be in order, and end at `now`.
    pub(super) fn between(
        ordered: &[&Event],
        coverage: &Coverage,
        nodes: &[&'a str],
        from: BootInstant,
        now: BootInstant,
    ) -> Self {
        let baseline = checkpoint(ordered, Checkpoint::Baseline).or_else(|| first_fault(ordered));
        let moments = Moments { baseline: baseline.unwrap_or(from), from, now };
        let mut work = Self::default();
        let view = View::after(ordered.iter().copied());
        work.add_standbys(ordered, &view, &Wal::of(ordered, coverage), nodes, moments);
        for node in nodes {
            work.add_pooler(ordered, node, moments);
        }
        work.add_addresses(ordered, moments);
        work.add_servers(ordered, &view, coverage, moments);
        for plan in ordered.iter().filter_map(|event| event.after::<ClientPlan>()) {
            if plan.does == Does::Write && plan.counts == Counts::Always && plan.sessions == [Session::New] {
                work.add_new_connections(ordered, coverage, &plan.name, moments);
            }
        }
        for reader in Reader::all(ordered, coverage, now) {
            if reader.was_answered_by(moments.baseline) {
                work.add_reader(&reader, moments);
            }
        }
        work
    }

    /// Returns whether something was seen not to work.
    pub(crate) fn has_failed(&self) -> bool {
        !self.lacks.is_empty()
    }

    /// Returns whether something has yet to show that it works.
    pub(crate) fn is_undecided(&self) -> bool {
        !self.pending.is_empty() || self.unseen.is_some()
    }

    /// Returns whether nothing was seen to fail, and something has had too little time.
    pub(crate) fn is_pending(&self) -> bool {
        !self.has_failed() && !self.pending.is_empty()
    }

    /// Returns whether nothing was seen to fail, and yet the record does not show since when all works.
    pub(crate) fn is_inexact(&self) -> bool {
        let is_seen_late =
            self.since.zip(self.earliest).is_some_and(|(at, earliest)| at.since(earliest) >= RESOLUTION);
        !self.has_failed() && (self.is_undecided() || is_seen_late)
    }

    fn works_since(&mut self, at: BootInstant, earliest: BootInstant) {
        self.since = self.since.max(Some(at));
        self.earliest = self.earliest.max(Some(earliest));
    }

    fn add_standbys(
        &mut self,
        ordered: &[&Event],
        view: &View,
        wal: &Wal,
        nodes: &[&'a str],
        moments: Moments,
    ) {
        self.add_other_histories(view, wal, nodes, moments.now);
        let Some(of_leader) = view.holder().and_then(|leader| wal.nodes.get(leader)) else { return };
        let leader = Leader::with_target(of_leader, ordered, moments.from);
        let earlier =
            View::after(ordered.iter().copied().take_while(|event| event.boot_ns <= moments.baseline));
        let first_leader = earlier.holder().and_then(|leader| wal.nodes.get(leader));
        let without_data = view.roles.without_data();
        // The leader of a standby cluster has to replay what it receives, too.
        let is_standby = |node: &&&str| view.holder() != Some(node) || view.standby_cluster;
        // A standby on a twin of the leader's timeline can have any position, but never moves.
        let is_written_to = first_write_since(ordered, moments.now - WRITE_PAUSE).is_some();
        let may_rest_from = RunMethod::of(ordered).standbys_may_rest_from;
        let may_rest = may_rest_from.zip(ordered.last()).is_some_and(|(from, last)| last.boot_ns >= from);
        let must_move = is_written_to && !may_rest;
        let mut is_compared = false;
        for &node in nodes.iter().filter(is_standby).filter(|node| !without_data.contains(**node)) {
            let Some(standby) = wal.nodes.get(node) else {
                self.unchecked.push(Unchecked::NotWatched { node });
                continue;
            };
            match stage_before_the_fault(standby, first_leader, moments) {
                Some(stage) if !view.nostream.contains(node) => {
                    is_compared = true;
                    if matches!(stage, WalStage::Received) && standby.replay_mode(moments.now).is_paused {
                        self.unchecked.push(Unchecked::PausedBefore { node });
                    }
                    self.add_standby(node, standby, stage, &leader, moments);
                    if must_move && !standby.received.has_moved() {
                        self.await_standby(node);
                    }
                }
                _ => self.unchecked.push(Unchecked::DidNotFollowBefore { node }),
            }
        }
        if view.standby_cluster
            && let Some(first_leader) = first_leader
            && let Some(node) = nodes.iter().find(|node| view.holder() == Some(node))
        {
            self.add_source(node, first_leader, of_leader, moments);
        }
        if is_compared && leader.target.is_some_and(|target| target.at <= moments.from) {
            self.unchecked.push(Unchecked::NoWalMoved);
        }
    }

    /// Adds that a standby has not caught up yet, unless it has a lack already.
    fn await_standby(&mut self, standby: &'a str) {
        let mut known = self.lacks.iter().chain(&self.pending);
        if !known.any(|lack| matches!(lack, Lack::Node { node, .. } if *node == standby)) {
            self.pending.push(Lack::of_node(standby, NodeLack::NotCaughtUpYet));
        }
    }

    /// Adds the standbys whose positions show another history than the leader's. The view knows those that the servers' own words show.
    ///
    /// Two promotions can make two timelines with one number. A standby on the longer one lists `streaming`, and receives nothing.
    fn add_other_histories(&mut self, view: &View, wal: &Wal, nodes: &[&'a str], now: BootInstant) {
        let seen = |node: &str| seen_wal(view, wal, node, now);
        let Some(leader) = view.holder().and_then(seen) else { return };
        let of_leader = leader.received.on_last_timeline();
        for &node in nodes.iter().filter(|node| view.lack_of_history(node).is_none()) {
            let Some(standby) = seen(node) else { continue };
            if let Some(replayed) = standby.replayed.0.last()
                && now.since(replayed.at) >= STANDSTILL
                && let Some(end) = view.fork_before(node, replayed)
            {
                self.lacks.push(Lack::of_node(node, NodeLack::BeyondFork { end: end.clone() }));
                continue;
            }
            let Some(last) = standby.received.0.last() else { continue };
            // A leader that has not moved for a while is still at its last position.
            let at_rest = of_leader.last().filter(|_| now.since(last.at) >= STANDSTILL);
            if last.first_later(of_leader).or(at_rest).is_some_and(|primary| last.is_beyond(primary)) {
                self.lacks.push(Lack::of_node(node, NodeLack::BeyondLeader));
            }
        }
    }

    fn add_standby(
        &mut self,
        node: &'a str,
        standby: &NodeWal,
        stage: WalStage,
        leader: &Leader<'_>,
        Moments { from, now, .. }: Moments,
    ) {
        let positions = standby.at_stage(stage);
        let Some(last) = positions.0.last() else { return };
        let has_target = leader.target.is_some_and(|target| last.has(target));
        let lacked = last.first_lacked(leader.positions);
        let behind = lacked.map_or(Duration::ZERO, |lacked| now.since(lacked.at));
        // A standby that has its target may lag under a load, as long as it moves.
        let late = if has_target { behind.min(now.since(last.at)) } else { behind };
        if !has_target || late > SAMPLING {
            let is_received = lacked.is_some_and(|lacked| standby.received.first_with(lacked).is_some());
            let lack = if late >= STANDSTILL {
                let stage = if is_received { WalStage::Replayed } else { WalStage::Received };
                NodeLack::Behind { stage, length: behind, is_paused: standby.replay_mode(now).is_paused }
            } else {
                NodeLack::NotCaughtUpYet
            };
            if late >= STANDSTILL && standby.is_seen_between(now - STANDSTILL, now) {
                self.lacks.push(Lack::of_node(node, lack));
            } else {
                self.pending.push(Lack::of_node(node, lack));
            }
            return;
        }
        for needed in leader.before.into_iter().chain(leader.target) {
            if let Some(first) = positions.first_with(needed)
                && first.at > from
                && first.at.since(needed.at) > SAMPLING
            {
                // After a gap of the leader, an earlier position would have been enough.
                let is_target_late = needed.at.since(needed.earliest) > SAMPLING;
                self.works_since(first.at, if is_target_late { needed.earliest } else { first.earliest });
            }
        }
        if let Some(end) = end_of_last_standstill(positions, leader.positions).filter(|end| end.at > from) {
            self.works_since(end.at, end.earliest);
        }
    }

    /// The standbys of a standby cluster are held to their leader. Its own source is outside the cluster, so only its WAL shows that it streams.
    fn add_source(&mut self, node: &'a str, first_leader: &NodeWal, leader: &NodeWal, moments: Moments) {
        if !moved_steadily(first_leader.received.until(moments.baseline), moments.baseline) {
            return;
        }
        let Some(last) = leader.received.until(moments.from).last() else { return };
        match leader.received.after(moments.from).iter().find(|position| position.bytes > last.bytes) {
            None => self.pending.push(Lack::of_node(node, NodeLack::NothingFromSource)),
            Some(next) if next.at.since(last.at) >= STANDSTILL => self.works_since(next.at, next.earliest),
            Some(_) => {}
        }
    }

    fn add_pooler(&mut self, ordered: &[&Event], node: &'a str, Moments { baseline, from, now }: Moments) {
        match PoolerWork::of(ordered, node, baseline, now) {
            Some(PoolerWork::Serves { since: Some(at) }) if at > from => self.works_since(at, at),
            Some(PoolerWork::Serves { .. }) | None => {}
            Some(PoolerWork::Silent) => self.lacks.push(Lack::of_node(node, NodeLack::SilentPooler)),
            Some(PoolerWork::Queues { length }) => {
                self.lacks.push(Lack::of_node(node, NodeLack::QueueInPooler { length }));
            }
            Some(PoolerWork::Undecided) => self.pending.push(Lack::of_node(node, NodeLack::PoolerNotSeenYet)),
        }
    }

    fn add_servers(&mut self, ordered: &[&Event], view: &View, coverage: &Coverage, moments: Moments) {
        let Moments { baseline, from, now } = moments;
        let of_the_lead = || ordered.iter().copied().filter(|event| View::moves_the_lead(event.kind()));
        let first = View::after(of_the_lead().take_while(|event| event.boot_ns <= baseline));
        let last = View::after(of_the_lead());
        let works = work_of_servers(ordered, baseline, [first.holder(), last.holder()]);
        // The verdict names a server that has never answered.
        for failed in failed_servers(ordered, view) {
            let is_it = |work: &ServerWork| work.machine == failed.machine && work.server == failed.server;
            if failed.has_answered
                && moments.now.since(failed.since) >= STANDSTILL
                && !works.iter().any(is_it)
            {
                self.unchecked.push(Unchecked::ServerFailedBefore(failed.into_lack()));
            }
        }
        for work in works {
            let ServerWork { machine, server, failure, last_failure } = work;
            let observer = match server {
                SharedServer::Proxy => Watched::Node(machine.clone()),
                SharedServer::StoreMember => Watched::Outside,
            };
            if let Some((failure, since)) = failure {
                let lack = Lack::Server { machine, server, failure };
                if now.since(since) >= STANDSTILL && !coverage.is_blind(&[observer], now) {
                    self.lacks.push(lack);
                } else {
                    self.pending.push(lack);
                }
            } else if let Some((begin, end)) = last_failure
                && end > from
                && end.since(begin) >= STANDSTILL
            {
                self.works_since(end, coverage.earliest(&[observer], end));
            }
        }
    }

    /// A virtual address that had one holder before the fault must have one again.
    fn add_addresses(&mut self, ordered: &[&Event], Moments { baseline, from, .. }: Moments) {
        let (before, after) = ordered.split_at(ordered.partition_point(|event| event.boot_ns <= baseline));
        let mut holders = AddressHolders::default();
        for event in before {
            holders.take(event);
        }
        let mut held_once = Vec::new();
        for (address, machines) in holders.now() {
            if machines.len() == 1 {
                held_once.push(address);
            }
        }
        for event in after {
            for (address, _) in holders.take(event) {
                if held_once.contains(&address) && event.boot_ns > from {
                    self.works_since(event.boot_ns, event.boot_ns);
                }
            }
        }
        let Some(last) = ordered.last() else { return };
        for (address, machines) in holders.now().filter(|(address, _)| held_once.contains(address)) {
            if machines.len() < 2 {
                continue;
            }
            if holders.open(last).any(|(shared, _)| shared == address) {
                self.lacks.push(Lack::SeveralHolders { address, machines });
            } else {
                self.pending.push(Lack::SeveralHolders { address, machines });
            }
        }
    }

    /// An open session goes on while a pooler, or PostgreSQL itself, refuses each new one.
    fn add_new_connections(
        &mut self,
        ordered: &[&Event],
        coverage: &Coverage,
        client: &str,
        moments: Moments,
    ) {
        let mut last_acknowledged = None;
        let mut last_failure = None;
        for event in ordered {
            let Some(write) = event.write_by(client) else { continue };
            if write.outcome != WriteOutcome::Acknowledged {
                last_failure = Some(write.error.clone().unwrap_or_default());
            } else if last_acknowledged.is_some() || event.boot_ns <= moments.baseline {
                (last_acknowledged, last_failure) = (Some(event.boot_ns), None);
            }
        }
        let (Some(acknowledged), Some(error)) = (last_acknowledged, last_failure) else { return };
        if let Some(gap) = coverage.hiding(&[Watched::Client(client.to_owned())], acknowledged, moments.now) {
            // A client that went with its agent is no part of the cluster's health.
            self.unseen =
                self.unseen.take().or(Some(gap.clone()).filter(|gap| gap.cause != GapCause::Connection));
            return;
        }
        let lack = Lack::NoNewConnections { client: client.to_owned(), error };
        if moments.now.since(acknowledged) >= STANDSTILL {
            self.lacks.push(lack);
        } else {
            self.pending.push(lack);
        }
    }

    fn add_reader(&mut self, reader: &Reader, Moments { from, now, .. }: Moments) {
        let gap = reader.gaps.iter().find(|gap| gap.is_long() && gap.end() + SAMPLING >= now);
        let outage = reader.waits().into_iter().rfind(|wait| wait.is_stop() && wait.seen_until > from);
        let is_answered = reader.was_answered_since(from) && outage.is_none_or(|outage| outage.end.is_some());
        let client = reader.name.clone();
        match (gap, outage) {
            (_, Some(Outage { end: Some(end), seen_until, .. })) if is_answered => {
                self.works_since(end, seen_until);
            }
            _ if is_answered => {}
            (Some(gap), _) if gap.cause == GapCause::Connection => self.has_lost_a_reader = true,
            (Some(gap), _) => self.unseen = Some(gap.clone()),
            (None, Some(outage)) => self.lacks.push(Lack::NoReads { client, length: outage.length() }),
            (None, None) => self.pending.push(Lack::NoReadYet { client }),
        }
    }
}

impl<'w> Leader<'w> {
    fn with_target(leader: &'w NodeWal, ordered: &[&Event], from: BootInstant) -> Self {
        let positions = leader.received.on_last_timeline();
        let first_after = |at| positions.iter().find(|position| position.at > at);
        // An earlier position can have reached a standby just before its stream broke.
        let target = match first_write_since(ordered, from) {
            Some(acknowledged) => first_after(acknowledged),
            None => first_after(from).or(positions.last()),
        };
        Self { positions, before: positions.iter().rfind(|position| position.at <= from), target }
    }
}

impl NodeWal {
    fn at_stage(&self, stage: WalStage) -> &Positions {
        match stage {
            WalStage::Received => &self.received,
            WalStage::Replayed => &self.replayed,
        }
    }
}

/// Returns the WAL of a node that answers, and that netsplit has seen for long enough to know whether it stands still.
fn seen_wal<'w>(view: &View, wal: &'w Wal, node: &str, now: BootInstant) -> Option<&'w NodeWal> {
    view.inside_now(node)?.as_ref()?;
    wal.nodes.get(node).filter(|own| !own.is_left && own.is_seen_between(now - STANDSTILL, now))
}

/// Returns how far a standby took the leader's WAL before the fault. `None` if it did not even receive it.
fn stage_before_the_fault(standby: &NodeWal, leader: Option<&NodeWal>, moments: Moments) -> Option<WalStage> {
    let of_leader = leader.map_or(&[][..], |leader| leader.received.until(moments.baseline));
    let stood_still = |positions: &Positions| match positions.until(moments.baseline) {
        [first, .., last] if first.bytes != last.bytes => false,
        [.., last] if last.in_recovery => {
            last.first_lacked(of_leader).is_some_and(|lacked| moments.baseline.since(lacked.at) >= STANDSTILL)
        }
        _ => false,
    };
    let (before, now) = (standby.replay_mode(moments.baseline), standby.replay_mode(moments.now));
    let is_held_back = before.is_paused || before.is_delayed && !now.is_paused;
    if stood_still(&standby.received) {
        None
    } else if standby.replayed.0.is_empty() || is_held_back || stood_still(&standby.replayed) {
        Some(WalStage::Received)
    } else {
        Some(WalStage::Replayed)
    }
}

/// Returns whether a node had at least three positions until a moment, and no standstill.
fn moved_steadily(positions: &[Position], until: BootInstant) -> bool {
    let [_, _, .., last] = positions else { return false };
    let has_pause = positions.windows(2).any(|pair| pair[1].at.since(pair[0].at) >= STANDSTILL);
    !has_pause && until.since(last.at) < STANDSTILL
}

/// Returns the position with which a standby last moved on after a standstill.
fn end_of_last_standstill(standby: &Positions, of_leader: &[Position]) -> Option<Position> {
    standby.0.windows(2).rev().find_map(|pair| {
        let since = pair[0].first_lacked(of_leader)?.at.max(pair[0].at);
        (pair[1].earliest.since(since) >= STANDSTILL).then_some(pair[1])
    })
}

/// Returns when the first write of any client was acknowledged that began at or after a moment.
fn first_write_since(ordered: &[&Event], from: BootInstant) -> Option<BootInstant> {
    let later = &ordered[ordered.partition_point(|event| event.boot_ns < from)..];
    later.iter().find_map(|event| {
        let write = event.after::<ClientWrite>()?;
        let counts = write.outcome == WriteOutcome::Acknowledged && began(event, write.took_ms) >= from;
        counts.then_some(event.boot_ns)
    })
}

#[test]
fn each_kind_of_unchecked_work_has_its_consequence() {
    for (unchecked, consequence) in [
        (Unchecked::NotWatched { node: "a" }, Consequence::Unknown),
        (Unchecked::NoWalMoved, Consequence::Note),
        (Unchecked::DidNotFollowBefore { node: "a" }, Consequence::Note),
        (Unchecked::PausedBefore { node: "a" }, Consequence::Note),
        (Unchecked::ServerFailedBefore(Lack::NoAcknowledgement { error: None }), Consequence::Note),
    ] {
        assert_eq!(unchecked.consequence(), consequence, "{unchecked}");
    }
}
