//! The record of a run that goes on, without its old routine. A look at it costs as much after a night as after a minute.
//!
//! **Invariant: it has the transitions, outages and gaps of the whole record.** Counts of writes, and the peaks of old lags and reads, need
//! the whole record.

use std::{
    collections::{BTreeMap, BTreeSet, HashSet},
    time::Duration,
};

use crate::{WRITE_PAUSE, operations::began, patroni::decision, zero};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{
    AppProbe, AppSockets, ClientWrite, Environment, Event, EventKind, InGroup, Observation, SocketState,
    WriteOutcome,
};
use netsplit_spec::{clients::Session, system::Word};

/// Reads stay for this long, and all other events for twice as long at least.
const RECENT: Duration = Duration::from_secs(15);

/// Reads and WAL positions stay if they are this near to the baseline, a step or a revert. The recovery is judged by them.
const NEAR: Duration = Duration::from_secs(5);

/// The events that a run needs for its decisions, in the order of their arrival.
#[derive(Debug, Default)]
pub struct Digest {
    events: Vec<Event>,
    /// How many events it has got.
    taken: usize,
    /// The largest age of a read, or lag, that it has to show.
    memory: Duration,
    thinned: BootInstant,
}

/// Events of which each repeats the one before it: their group, their kind, and who sends them.
type Series<'e> = (Option<Word>, EventKind, Option<&'e str>, &'e str, [usize; 2]);

impl Digest {
    /// Returns one that also shows reads and lags of this age.
    pub fn remembering(memory: Duration) -> Self {
        Self { memory, ..Self::default() }
    }

    pub fn events(&self) -> &[Event] {
        &self.events
    }

    /// Returns how many events it has got.
    pub fn taken(&self) -> usize {
        self.taken
    }

    /// Takes the next events of the record. They all stay until the next call.
    pub fn extend(&mut self, events: Vec<Event>, now: BootInstant) {
        if now.since(self.thinned) >= RECENT / 3 {
            self.thinned = now;
            let Choice { stays, joined } = Chooser::new(&self.events, self.memory, now).choose();
            for index in joined {
                join(&mut self.events[index].observation);
            }
            let mut stays = stays.into_iter();
            self.events.retain(|_| stays.next() == Some(true));
        }
        self.taken += events.len();
        self.events.extend(events);
    }
}

/// The events that a digest keeps.
struct Choice {
    /// Whether each event stays.
    stays: Vec<bool>,
    /// The indices of the events whose predecessor in their series does not stay.
    joined: Vec<usize>,
}

/// One pass over the events of a digest, which decides for each whether it stays.
struct Chooser<'e> {
    events: &'e [Event],
    now: BootInstant,
    /// The largest age of a read, or lag, that the digest has to show.
    memory: Duration,
    /// What a slow pace adds to the pause between two writes.
    extra_pause: Duration,
    zero: Option<BootInstant>,
    /// The times of the checkpoints, the steps and the reverts.
    marks: BTreeSet<BootInstant>,
    /// The port and the state of each waiting connection at the last look, by application.
    waiting: BTreeMap<&'e str, Vec<(u16, SocketState)>>,
    /// The routine lines of the logs since the last step or revert.
    logged: HashSet<RoutineLine<'e>>,
    last_of_series: BTreeMap<Series<'e>, LastOfSeries>,
    choice: Choice,
}

/// A line of a log that shows no decision. Only the first of equal ones stays.
#[derive(PartialEq, Eq, Hash)]
struct RoutineLine<'e> {
    node: Option<&'e str>,
    text: &'e str,
    is_after_zero: bool,
}

/// The last event of a series so far.
struct LastOfSeries {
    index: usize,
    /// Whether it repeats the one before it.
    is_repeat: bool,
}

impl<'e> Chooser<'e> {
    fn new(events: &'e [Event], memory: Duration, now: BootInstant) -> Self {
        Self {
            events,
            now,
            memory,
            extra_pause: events.iter().find_map(Event::after).map_or_default(Environment::extra_pause),
            zero: zero(events).map(|zero| zero.at),
            marks: events.iter().filter(|event| is_a_mark(event)).map(|mark| mark.boot_ns).collect(),
            waiting: BTreeMap::new(),
            logged: HashSet::new(),
            last_of_series: BTreeMap::new(),
            choice: Choice { stays: vec![true; events.len()], joined: Vec::new() },
        }
    }

    /// Goes through the events. One stays unless its arm says otherwise.
    fn choose(mut self) -> Choice {
        let old = self.now - (2 * RECENT + self.memory);
        for (index, event) in self.events.iter().enumerate() {
            let is_recent = event.boot_ns + RECENT > self.now;
            match event.own() {
                Observation::AppSockets(look) => {
                    let is_change = self.take_sockets(&look.after);
                    self.choice.stays[index] = is_change || is_recent;
                }
                Observation::ClientRead(_) => {
                    self.choice.stays[index] =
                        event.boot_ns + RECENT + self.memory > self.now || self.is_near_a_mark(event);
                }
                Observation::Lsn(_) | Observation::Replay(_) if self.is_near_a_mark(event) => {
                    if let Some(series) = series(event) {
                        self.last_of_series.remove(&series);
                    }
                }
                Observation::ServerLine(_) | Observation::AppLine(_) => self.choice.stays[index] = is_recent,
                _ if event.boot_ns > old => {}
                Observation::Log(log) if log.after.level == "INFO" && decision(&log.after).is_none() => {
                    self.choice.stays[index] = self.logged.insert(RoutineLine {
                        node: event.node.as_deref(),
                        text: &log.after.text,
                        is_after_zero: Some(event.boot_ns) >= self.zero,
                    });
                }
                // Expectations about the log count from these.
                Observation::Step(_) | Observation::Reverted(_) => self.logged.clear(),
                Observation::Hit(hit) if hit.after.last == self.zero => {}
                _ => self.take_in_series(index, event),
            }
        }
        self.choice
    }

    fn is_near_a_mark(&self, event: &Event) -> bool {
        self.marks.range(event.boot_ns - NEAR..=event.boot_ns + NEAR).next().is_some()
    }

    /// Processes a look at an application, and returns whether its waiting connections have changed.
    fn take_sockets(&mut self, look: &'e AppSockets) -> bool {
        let waiting: Vec<_> = look.waiting().map(|socket| (socket.port, socket.state)).collect();
        self.waiting.insert(&look.application, waiting.clone()).unwrap_or_default() != waiting
    }

    /// Processes an old event, if it belongs to a series. Of three events that repeat each other, the middle one does not stay.
    fn take_in_series(&mut self, index: usize, event: &'e Event) {
        let Some(series) = series(event) else { return };
        let repeated = self
            .last_of_series
            .get(&series)
            .filter(|last| repeats(&self.events[last.index], event, self.extra_pause));
        if let Some(middle) = repeated
            && middle.is_repeat
        {
            self.choice.stays[middle.index] = false;
            self.choice.joined.push(index);
        }
        let is_repeat = repeated.is_some();
        self.last_of_series.insert(series, LastOfSeries { index, is_repeat });
    }
}

fn is_a_mark(event: &Event) -> bool {
    matches!(event.kind(), EventKind::Checkpoint | EventKind::Step | EventKind::Reverted)
}

fn series(event: &Event) -> Option<Series<'_>> {
    let (seen, node) = (event.own(), event.node.as_deref());
    let group = event.after::<InGroup>().map(|wrapped| wrapped.group);
    let (node, name, numbers) = match seen {
        Observation::Write(it) => (None, &*it.after.client, [(it.after.session == Session::New).into(), 0]),
        Observation::Hit(it) => (node, &*it.after.cut, [it.after.rule, it.after.part.unwrap_or_default()]),
        Observation::AppProbe(it) => (None, &*it.after.application, [0; 2]),
        Observation::Lsn(_)
        | Observation::Replay(_)
        | Observation::Lease(_)
        | Observation::PatroniRound(_) => (node, "", [0; 2]),
        _ => return None,
    };
    Some((group, seen.kind(), node, name, numbers))
}

/// Returns an event's write, when that began, and whether writes before it were left out.
fn write(event: &Event) -> Option<(&ClientWrite, BootInstant, bool)> {
    let Observation::Write(write) = event.own() else { return None };
    Some((&write.after, began(event, write.after.took_ms), write.before.is_some()))
}

/// Returns whether the next event of a series shows nothing new. `extra` is what a slow pace adds to the pause between two writes.
fn repeats(last: &Event, next: &Event, extra: Duration) -> bool {
    if let (Some(before), Some(probe)) = (last.after::<AppProbe>(), next.after::<AppProbe>()) {
        return before.error.is_none()
            && probe.error.is_none()
            && Duration::from_millis(probe.took_ms) < WRITE_PAUSE;
    }
    let Some(((before, ..), (write, begin, is_joined))) = write(last).zip(write(next)) else { return true };
    let is_acknowledged = |it: &ClientWrite| it.outcome == WriteOutcome::Acknowledged;
    (is_acknowledged(before), &last.node, before.pooled) == (is_acknowledged(write), &next.node, write.pooled)
        && (!is_acknowledged(write) || next.boot_ns.since(begin) < WRITE_PAUSE)
        && (is_joined || begin.since(last.boot_ns) <= WRITE_PAUSE + extra)
}

/// Notes that events like this one came before it. No source sends an event whose `before` is its `after`.
fn join(observation: &mut Observation) {
    match observation {
        Observation::InGroup(own) => join(&mut own.after.event),
        Observation::Write(it) => it.before = Some(it.after.clone()),
        Observation::Lsn(it) => it.before = Some(it.after.clone()),
        Observation::Replay(it) => it.before = Some(it.after.clone()),
        _ => {}
    }
}

/// Returns when a write began, if a digest has left out the writes before it. Its client was not silent then.
pub(crate) fn follows_left_out(event: &Event) -> Option<BootInstant> {
    write(event).and_then(|(_, begin, is_joined)| is_joined.then_some(begin))
}

/// Returns whether a digest has left out the WAL positions before this one. Its node did not stand still then.
pub(crate) fn is_after_left_out(event: &Event) -> bool {
    match &event.observation {
        Observation::Lsn(it) => it.before.as_ref() == Some(&it.after),
        Observation::Replay(it) => it.before.as_ref() == Some(&it.after),
        _ => false,
    }
}
