//! Finds the times in which acknowledged writes had reached no standby.
//!
//! A write has no position of its own in the record. But it lies beyond the primary's last position before it began. So a standby that has
//! not passed that position lacks the write. Each time here is therefore one that was seen, and is up to 1.5 s too short. Only the last write
//! before an outage has its own position, because no later write would show that it waits.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    time::Duration,
};

use super::{
    History,
    read::{leaders, members},
};
use crate::{
    Coverage, RESOLUTION, Write, Zero, checkpoint, sources_of_lead,
    spans::Spans,
    wal::{NodeWal, Position, SAMPLING, Wal},
};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{Checkpoint, Environment, Event, LastWrite, WalPosition, Watched};
use netsplit_spec::cluster::Timings;

/// From this time on, writes without a standby or reads without an answer are harm.
pub const HARMFUL_WAIT: Duration = Duration::from_secs(10);

/// The clocks of two hosts can differ by this much in a record.
const CLOCK_ERROR: Duration = Duration::from_millis(200);

/// The seconds that a standby needs to follow a new primary, beyond two rounds of Patroni.
const TO_FOLLOW: u64 = 5;

/// How the acknowledged writes of the clients that count reached the standbys.
#[derive(Clone, Debug)]
pub struct Replication {
    /// The times in which a write waited 2 s or more for its first standby, in order.
    pub waits: Vec<UnreplicatedTime>,
    /// Why a write may have waited longer.
    pub(crate) doubt: Option<Doubt>,
    /// The times in which writes may have waited unseen.
    unseen: Vec<(BootInstant, BootInstant)>,
}

/// A time in which acknowledged writes were on one node only.
#[derive(Clone, Debug)]
pub struct UnreplicatedTime {
    /// The node that acknowledged them.
    pub primary: String,
    /// The standbys that could have had them: all other members without the tag `nofailover`.
    pub standbys: Vec<String>,
    /// When the first of them was acknowledged.
    pub begin: BootInstant,
    /// When the last of them stopped waiting.
    pub end: BootInstant,
    /// The wait of the write that waited longest.
    pub longest: WriteWait,
    /// The number of writes that were on the primary alone at the end of that wait.
    pub writes: usize,
    /// Whether it began with a promotion, and a standby followed the new primary in the usual time.
    pub is_usual: bool,
}

/// The time for which one write had reached no standby.
#[derive(Clone, Copy, Debug)]
pub struct WriteWait {
    pub acknowledged: BootInstant,
    pub until: BootInstant,
    pub end: WaitEnd,
    /// The line of the write's event.
    pub line: Option<usize>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WaitEnd {
    Received,
    /// Another node took the lead.
    Promotion,
    /// From then on, a standby may have had the write unseen.
    Unseen,
    EndOfRecord,
}

#[derive(Clone, Debug)]
pub(crate) enum Doubt {
    NodeUnseen {
        node: String,
    },
    ClientUnseen {
        client: String,
        why: String,
    },
    LeaderUnseen,
    NotReceivedAtTheEnd,
    /// The standby that reported the writes has not moved since it began to follow.
    NeverMoved {
        node: String,
    },
}

impl WriteWait {
    pub fn length(&self) -> Duration {
        self.until.since(self.acknowledged)
    }
}

impl UnreplicatedTime {
    pub fn is_harm(&self) -> bool {
        self.longest.length() >= HARMFUL_WAIT && !self.is_usual
    }
}

/// What the waits of the writes follow from.
struct Cluster<'r> {
    wal: &'r Wal,
    coverage: &'r Coverage,
    /// For a standby and a primary: when the standby was on a twin of that primary's timeline.
    twins: BTreeMap<(&'r str, &'r str), Vec<Range<BootInstant>>>,
    /// The members that may take over.
    candidates: BTreeSet<String>,
    /// Whether Patroni lets only a synchronous standby take over.
    has_synchronous_mode: bool,
    /// Each leader, from the moment at which it took the lead from another node.
    leaders: Vec<(BootInstant, String)>,
    sources_of_lead: Vec<Watched>,
    /// How long standbys may take to follow a new primary.
    to_follow: Duration,
    end: BootInstant,
}

impl Replication {
    /// Returns `None` if the record has no standby, no write or no WAL position of a primary.
    pub(super) fn of(history: &History, ordered: &[&Event], coverage: &Coverage, zero: Zero) -> Option<Self> {
        let mut cluster = Cluster::of(&history.wal, ordered, coverage)?;
        let writes = counted_writes(history, ordered);
        cluster.date_takeovers(&writes);
        let mut found = Self { waits: Vec::new(), doubt: None, unseen: Vec::new() };
        let mut is_measured = false;
        for counted in &writes {
            let Some(primary) = cluster.primary_of(counted.write) else { continue };
            let (wait, doubt) = cluster.wait_of(counted, primary);
            // A write that was not followed can have waited into the fault.
            let margin = if wait.end == WaitEnd::Unseen { RESOLUTION } else { Duration::ZERO };
            if wait.until.max(wait.acknowledged) + margin <= history.start(zero) {
                continue;
            }
            is_measured |= wait.end != WaitEnd::Unseen || wait.length() >= RESOLUTION;
            found.doubt = found.doubt.or(doubt);
            if wait.end == WaitEnd::Unseen {
                let from = wait.until.max(wait.acknowledged);
                found.unseen.push((from, from + SAMPLING));
            }
            if wait.length() >= RESOLUTION {
                found.add(wait, primary, &cluster);
            }
        }
        for time in &mut found.waits {
            let then = time.longest.acknowledged..=time.longest.until;
            let meanwhile =
                writes.iter().map(|counted| counted.write).filter(|write| then.contains(&write.end));
            time.writes = meanwhile.filter(|write| cluster.primary_of(write) == Some(&time.primary)).count();
            time.is_usual = cluster.is_usual(time);
        }
        for client in history.counted() {
            if let Some(why) = client.unseen.clone() {
                found.doubt.get_or_insert(Doubt::ClientUnseen { client: client.name.clone(), why });
            }
        }
        is_measured.then_some(found)
    }

    /// Adds the wait of the next write.
    fn add(&mut self, wait: WriteWait, primary: &str, cluster: &Cluster<'_>) {
        match self.waits.last_mut() {
            Some(time) if time.primary == primary && wait.acknowledged <= time.end => {
                time.end = time.end.max(wait.until);
                if wait.length() > time.longest.length() {
                    time.longest = wait;
                }
            }
            _ => self.waits.push(UnreplicatedTime {
                primary: primary.to_owned(),
                standbys: cluster.standbys_of(primary).cloned().collect(),
                begin: wait.acknowledged,
                end: wait.until,
                longest: wait,
                writes: 0,
                is_usual: false,
            }),
        }
    }

    /// Returns the times in which writes may have waited unseen, in order.
    pub fn unseen(&self) -> Vec<(BootInstant, BootInstant)> {
        self.unseen.iter().copied().collect::<Spans>().iter().collect()
    }

    /// Returns the longest time that is harm, or else the longest one.
    pub fn worst(&self) -> Option<&UnreplicatedTime> {
        self.waits.iter().max_by_key(|time| (time.is_harm(), time.longest.length()))
    }
}

/// An acknowledged write of a client that counts.
struct Counted<'h> {
    write: &'h Write,
    is_lost: bool,
    /// A position between its row and its commit, if the record has one.
    position: Option<u64>,
}

/// Returns all such writes, by their ends.
fn counted_writes<'h>(history: &'h History, ordered: &[&Event]) -> Vec<Counted<'h>> {
    let last_writes = ordered.iter().filter_map(|event| event.after::<LastWrite>());
    let positions: BTreeMap<_, _> =
        last_writes.map(|last| ((&last.client, last.id), &last.position)).collect();
    let mut writes = Vec::new();
    for client in history.counted() {
        let lost = BTreeSet::from_iter(client.lost().unwrap_or_default());
        for write in client.acknowledged() {
            let position = positions.get(&(&client.name, write.id)).and_then(|position| position.bytes());
            writes.push(Counted { write, is_lost: lost.contains(&write.id), position });
        }
    }
    writes.sort_by_key(|counted| counted.write.end);
    writes
}

/// Returns until when netsplit sampled the WAL. A run's record goes on while the rows are read back.
fn end_of_the_samples(ordered: &[&Event]) -> Option<BootInstant> {
    let Some(end_of_the_run) = checkpoint(ordered, Checkpoint::End) else {
        return Some(ordered.last()?.boot_ns);
    };
    let last_sample = ordered.iter().rfind(|event| event.after::<WalPosition>().is_some());
    Some(last_sample.map_or(end_of_the_run, |sample| sample.boot_ns.max(end_of_the_run)))
}

impl<'r> Cluster<'r> {
    fn of(wal: &'r Wal, ordered: &[&Event], coverage: &'r Coverage) -> Option<Self> {
        let environment = ordered.iter().find_map(|event| event.after::<Environment>())?;
        if wal.nodes.is_empty() {
            return None;
        }
        let mut candidates = members(ordered);
        if candidates.len() < 2 {
            return None;
        }
        candidates.retain(|member| !environment.setup().nofailover.contains(member));
        let timings = if environment.timings.is_none() { Timings::DEFAULT } else { environment.timings };
        let mut twins = BTreeMap::new();
        for (standby, own) in &wal.nodes {
            for (primary, of_primary) in &wal.nodes {
                twins.insert((standby.as_str(), primary.as_str()), own.times_on_a_twin(of_primary));
            }
        }
        Some(Self {
            wal,
            coverage,
            twins,
            candidates,
            has_synchronous_mode: environment.setup().synchronous == Some(true),
            leaders: leaders(ordered),
            sources_of_lead: sources_of_lead(environment.kind(), &environment.nodes),
            to_follow: Duration::from_secs(2 * timings.loop_wait + TO_FOLLOW),
            end: end_of_the_samples(ordered)?,
        })
    }

    /// Dates each takeover in a gap by the first write that the new leader acknowledged in it.
    fn date_takeovers(&mut self, writes: &[Counted<'_>]) {
        for place in 1..self.leaders.len() {
            let (seen, leader) = &self.leaders[place];
            let earliest =
                self.coverage.earliest(&self.sources_of_lead, *seen).max(self.leaders[place - 1].0);
            let mut own =
                writes.iter().map(|it| it.write).filter(|write| write.node.as_ref() == Some(leader));
            if let Some(first) = own.find(|write| (earliest..*seen).contains(&write.end)) {
                self.leaders[place].0 = first.end;
            }
        }
        // The gap can last to the end of the record, and hide the clients, too.
        let written = writes.iter().filter_map(|it| Some((it.write.node.as_ref()?, it.write.end)));
        let promoted = self.wal.nodes.iter().filter_map(|(node, own)| {
            Some((node, own.received.0.iter().find(|position| !position.in_recovery)?.at))
        });
        for (node, at) in written.chain(promoted) {
            if self.leaders.iter().all(|(since, leader)| leader != node && *since < at)
                && self.coverage.is_blind(&self.sources_of_lead, at)
            {
                self.leaders.push((at, node.clone()));
            }
        }
    }

    fn standbys_of(&self, primary: &str) -> impl Iterator<Item = &String> {
        self.candidates.iter().filter(move |member| *member != primary)
    }

    /// Returns each standby that can keep a write, and from when on. One that may not take over counts once it is synchronous, under
    /// `synchronous_mode`: no node that lacks the write takes over then.
    fn keepers_of(&self, write: &Write, primary: &str) -> Vec<(&String, BootInstant)> {
        let mut keepers: Vec<_> = self.standbys_of(primary).map(|it| (it, BootInstant::default())).collect();
        let Some(of_primary) = self.wal.nodes.get(primary).filter(|_| self.has_synchronous_mode) else {
            return keepers;
        };
        for standby in self.wal.nodes.keys().filter(|node| !self.candidates.contains(*node)) {
            keepers.extend(of_primary.first_waits_for(standby, write.begin).map(|from| (standby, from)));
        }
        keepers
    }

    /// Returns the node that acknowledged a write, unless it had been replaced already. Behind a pooler, a write names no node.
    fn primary_of(&self, write: &Write) -> Option<&String> {
        let (_, leader) = self.leaders.iter().rfind(|(since, _)| *since <= write.end)?;
        write.node.as_ref().is_none_or(|node| node == leader).then_some(leader)
    }

    /// Returns for how long a write was seen to have reached no standby, and why it can have been longer.
    fn wait_of(&self, counted: &Counted<'_>, primary: &str) -> (WriteWait, Option<Doubt>) {
        let write = counted.write;
        let until = |until, end| WriteWait { acknowledged: write.end, until, end, line: write.line };
        if self.was_confirmed_before_a_stop(write, primary) {
            return (until(write.end, WaitEnd::Received), None);
        }
        let Some(needed) = self.position_of(counted, primary) else {
            return (until(write.end, WaitEnd::Unseen), Some(Doubt::NodeUnseen { node: primary.to_owned() }));
        };
        let mut wait = until(self.end, WaitEnd::EndOfRecord);
        // The first moment from which the wait may have ended unseen, with the standby. `None` stands for a promotion.
        let mut unseen: (BootInstant, Option<&String>) = (self.end, None);
        if let Some(promotion) = self.promotion_after(write) {
            wait = until(promotion, WaitEnd::Promotion);
            unseen = (self.coverage.earliest(&self.sources_of_lead, promotion), None);
        }
        let mut doubt = None;
        let of_primary = self.wal.nodes.get(primary).map_or(&[][..], |node| &node.received.0);
        for (standby, counts_from) in self.keepers_of(write, primary) {
            let twins = self.twins.get(&(standby.as_str(), primary)).map_or(&[][..], Vec::as_slice);
            let receipt = Receipt::find(self.wal.nodes.get(standby), &needed, of_primary, twins);
            if let Some(at) = receipt
                .seen
                .map(|at| at.max(counts_from))
                .filter(|at| *at < wait.until || (*at, wait.until) == (self.end, self.end))
            {
                wait = until(at, WaitEnd::Received);
                doubt = receipt.is_only_position.then(|| Doubt::NeverMoved { node: standby.clone() });
            }
            if let Some(since) = receipt.unseen_since {
                unseen = unseen.min((since.max(counts_from), Some(standby)));
            }
        }
        if wait.length() < RESOLUTION {
            return (wait, None);
        }
        let (unseen_since, standby) = unseen;
        if wait.until.since(unseen_since) >= RESOLUTION {
            let doubt = standby.map_or(Doubt::LeaderUnseen, |node| Doubt::NodeUnseen { node: node.clone() });
            return (until(unseen_since, WaitEnd::Unseen), Some(doubt));
        }
        (wait, doubt.or((wait.end == WaitEnd::EndOfRecord).then_some(Doubt::NotReceivedAtTheEnd)))
    }

    /// A standby that stops does not report its last position. But a commit that waited for a standby has reached one.
    fn was_confirmed_before_a_stop(&self, write: &Write, primary: &str) -> bool {
        let mut standbys =
            self.keepers_of(write, primary).into_iter().filter_map(|(it, _)| self.wal.nodes.get(it));
        self.wal.nodes.get(primary).is_some_and(|node| node.is_synchronous_at(write.end))
            && standbys.any(|standby| standby.stops_between(write.begin, write.end + SAMPLING))
    }

    fn promotion_after(&self, write: &Write) -> Option<BootInstant> {
        self.leaders.iter().map(|(at, _)| *at).find(|at| *at > write.end)
    }

    /// Returns the position from which a standby counts as having a write. `None` if the primary's positions were not seen then.
    fn position_of(&self, counted: &Counted<'_>, primary: &str) -> Option<Position> {
        let write = counted.write;
        if self.coverage.is_blind(&[Watched::State(primary.to_owned())], write.begin) {
            return None;
        }
        let written = &self.wal.nodes.get(primary)?.received;
        let before = written.until(write.begin - CLOCK_ERROR).last()?;
        let mut bytes = counted.position.unwrap_or(before.bytes) + 1;
        // The new leader lacked a lost write. Another standby was seen to have it only if it got the primary's next position.
        if counted.position.is_none() && counted.is_lost && self.promotion_after(write).is_some() {
            bytes = written.after(write.end).first().map_or(u64::MAX, |next| next.bytes.max(bytes));
        }
        Some(Position { bytes, ..*before })
    }

    fn is_usual(&self, time: &UnreplicatedTime) -> bool {
        let Some((promoted, _)) = self.leaders[1..].iter().rfind(|(at, _)| *at <= time.begin) else {
            return false;
        };
        let mut standbys = time.standbys.iter().filter_map(|standby| self.wal.nodes.get(standby));
        standbys.any(|standby| standby.is_standby_at(*promoted))
            && time.longest.end == WaitEnd::Received
            // The promotion follows the change of the leader by a moment.
            && time.longest.until <= *promoted + self.to_follow + RESOLUTION
    }
}

/// When one standby got a position.
struct Receipt {
    seen: Option<BootInstant>,
    /// Since when it may have had the position unseen.
    unseen_since: Option<BootInstant>,
    /// Whether it stood still from its first position on this timeline, although the primary went on. It can be on a twin then.
    is_only_position: bool,
}

impl Receipt {
    fn find(
        standby: Option<&NodeWal>,
        needed: &Position,
        of_primary: &[Position],
        twins: &[Range<BootInstant>],
    ) -> Self {
        let Some(standby) = standby else {
            return Self { seen: None, unseen_since: Some(needed.at), is_only_position: false };
        };
        let is_on_a_twin = |own: &Position| twins.iter().any(|time| time.contains(&own.at));
        match standby.received.all_with(needed).find(|own| !is_on_a_twin(own)) {
            Some(first) => {
                let is_only_position = !standby.received.has_moved()
                    && standby.received.on_last_timeline().first().is_some_and(|only| only.at == first.at)
                    && of_primary
                        .last()
                        .is_some_and(|last| last.at.since(first.at) > SAMPLING && !first.has(last));
                Self { seen: Some(first.at), unseen_since: Some(first.earliest), is_only_position }
            }
            None => Self { seen: None, unseen_since: standby.unseen_since(), is_only_position: false },
        }
    }
}
