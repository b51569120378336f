//! Finds the times in which a client's reads had no answer.

use std::{collections::BTreeMap, ops::Range, time::Duration};

use crate::{Coverage, Outage, RESOLUTION, Unseen, View, Warning, operations::began};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{
    Checkpoint, ClientRead, Environment, Event, EventKind, GapCause, NodeRole, ServerState, Watched,
};
use netsplit_spec::clients::{ClientPlan, Does};

/// A reader begins a read at least once a second. One that begins none for this long does not work.
const SILENCE: Duration = Duration::from_secs(4);

/// A fault can interrupt reads twice: when it begins, and at the failover or the revert.
const USUAL_INTERRUPTIONS: usize = 2;

/// Failed reads within this time are one interruption. A load balancer needs some seconds to take a server out.
const ONE_INTERRUPTION: Duration = Duration::from_secs(5);

/// pgbouncer refuses reads for this long after its node came back. It waits 15 s after a failed login (`server_login_retry`).
const POOLER_RETRY: Duration = Duration::from_secs(20);

/// A client that reads, with all its sessions as one.
#[derive(Clone, Debug)]
pub struct Reader {
    pub name: String,
    /// Its reads, by their ends.
    reads: Vec<Attempt>,
    /// The times in which it did not work, or was not seen.
    pub(crate) gaps: Vec<Unseen>,
    /// The times in which the loss of a node explains a failed read.
    explained: Vec<Range<BootInstant>>,
}

/// One read, with or without an answer.
#[derive(Clone, Copy, Debug)]
struct Attempt {
    begin: BootInstant,
    end: BootInstant,
    is_answered: bool,
}

impl Reader {
    /// Returns the readers of a record. They were meant to read until its end, or until `now` if that is earlier.
    pub(crate) fn all(ordered: &[&Event], coverage: &Coverage, now: BootInstant) -> Vec<Self> {
        let end = crate::checkpoint(ordered, Checkpoint::End).map_or(now, |end| end.min(now));
        let extra = ordered.iter().find_map(|event| event.after()).map(Environment::extra_pause);
        let plans = ordered.iter().filter_map(|event| event.after::<ClientPlan>());
        let mut readers = Vec::new();
        for plan in plans.filter(|plan| plan.does == Does::Read) {
            let name = plan.name.clone();
            let reads = ordered.iter().filter_map(|event| Attempt::of(event, &name)).collect();
            let gaps = coverage.gaps(&[Watched::Client(name.clone())]).cloned().collect();
            let mut reader = Self { name, reads, gaps, explained: after_node_losses(ordered, end) };
            reader.add_silences(SILENCE + extra.unwrap_or_default(), end);
            readers.push(reader);
        }
        readers
    }

    /// Adds a gap for each time in which it had no read under way for longer than `most`.
    fn add_silences(&mut self, most: Duration, end: BootInstant) {
        let mut next_begin = None;
        for read in self.reads.iter().rev() {
            if next_begin.unwrap_or(end).since(read.end) > most {
                let until = next_begin.unwrap_or(end);
                let known = self.gaps.iter().find(|gap| gap.overlaps(read.end, until));
                let why = match known {
                    Some(gap) => gap.why.clone(),
                    None => format!("the client {} ended no read", self.name),
                };
                self.gaps.push(Unseen {
                    of: Watched::Client(self.name.clone()),
                    since: read.end,
                    until: next_begin,
                    cause: GapCause::Client,
                    why,
                    caught_up: false,
                });
            }
            next_begin = Some(next_begin.map_or(read.begin, |next: BootInstant| next.min(read.begin)));
        }
    }

    /// Returns whether a read had its answer at or before a moment.
    pub(crate) fn was_answered_by(&self, at: BootInstant) -> bool {
        self.reads.iter().any(|read| read.is_answered && read.end <= at)
    }

    /// Returns whether a read that began at or after a moment had an answer.
    pub(crate) fn was_answered_since(&self, at: BootInstant) -> bool {
        self.reads.iter().rev().any(|read| read.is_answered && read.begin >= at)
    }

    /// Returns a warning if its reads failed again and again after `start`, and the loss of a node does not explain that.
    pub(crate) fn repeated_failures(&self, start: BootInstant) -> Option<Warning> {
        let is_seen = |read: &&Attempt| !self.gaps.iter().any(|gap| gap.overlaps(read.begin, read.end));
        let reads: Vec<_> = self.reads.iter().filter(|read| read.end > start).filter(is_seen).collect();
        let first = reads.iter().position(|read| !read.is_answered)?;
        let last = reads.iter().rposition(|read| !read.is_answered)?;
        let mut failed = 0;
        let mut interruptions: Vec<BootInstant> = Vec::new();
        for read in reads.iter().filter(|read| !read.is_answered) {
            failed += 1;
            if self.explained.iter().any(|time| time.contains(&read.end)) {
                continue;
            }
            if interruptions.last().is_none_or(|begin| read.end.since(*begin) >= ONE_INTERRUPTION) {
                interruptions.push(read.end);
            }
        }
        if interruptions.len() <= USUAL_INTERRUPTIONS {
            return None;
        }
        Some(Warning::FailedReads { client: self.name.clone(), failed, all: last - first + 1 })
    }

    /// Returns every time in which it waited for an answer, however short. A gap of the client is no wait.
    pub fn waits(&self) -> Vec<Outage> {
        let mut waits = Vec::new();
        let mut last_answer = BootInstant::default();
        let mut open: Option<Outage> = None;
        for read in &self.reads {
            // Another session can have had an answer while this one waited.
            let own_begin = read.begin.max(last_answer);
            let begin = open.take().map_or(own_begin, |wait| wait.begin.min(own_begin));
            if read.is_answered {
                waits.push(Outage { begin, end: Some(read.end), seen_until: read.end });
                last_answer = read.end;
            } else {
                open = Some(Outage { begin, end: None, seen_until: read.end });
            }
        }
        waits.extend(open);
        waits.into_iter().flat_map(|wait| wait.without(&self.gaps)).collect()
    }
}

/// Returns the times in which reads fail because a node is down, or just was. That ends when the proxy has taken the node out. Without a proxy,
/// the reader goes on asking it.
fn after_node_losses(ordered: &[&Event], end: BootInstant) -> Vec<Range<BootInstant>> {
    let (mut view, mut down_since, mut losses) = (View::default(), BTreeMap::new(), Vec::new());
    for event in ordered.iter().filter(|event| matches!(event.kind(), EventKind::Inside | EventKind::Role)) {
        let Some(node) = &event.node else { continue };
        view.take(event);
        if view.inside.get(node) == Some(&None) || matches!(view.roles.of(node), Some(NodeRole::Down(_))) {
            down_since.entry(node).or_insert(event.boot_ns);
        } else if let Some(since) = down_since.remove(node) {
            losses.push((node, since..event.boot_ns));
        }
    }
    losses.extend(down_since.into_iter().map(|(node, since)| (node, since..end)));
    let has = |kind| ordered.iter().any(|event| event.kind() == kind);
    let after_the_return = if has(EventKind::Pooler) { POOLER_RETRY } else { ONE_INTERRUPTION };
    let mut times = Vec::new();
    for (node, Range { start, end }) in losses {
        let is_taken_out = |event: &&&Event| {
            event.node.as_ref() == Some(node)
                && (start - RESOLUTION..end).contains(&event.boot_ns)
                && event
                    .after::<ServerState>()
                    .is_some_and(|server| !server.is_up() && was_up(server, event, ordered))
        };
        let noticed = match ordered.iter().find(is_taken_out) {
            Some(event) => event.boot_ns,
            None if has(EventKind::Server) => start,
            None => end,
        };
        times.push(start - RESOLUTION..noticed + ONE_INTERRUPTION);
        times.push(end..end + after_the_return);
    }
    times
}

/// Returns whether the proxy had this server up before an event. A standby is always down for writes.
fn was_up(server: &ServerState, event: &Event, ordered: &[&Event]) -> bool {
    let earlier = ordered.iter().filter(|other| other.boot_ns < event.boot_ns && other.node == event.node);
    let mut states = earlier.filter_map(|other| other.after::<ServerState>());
    states.rfind(|other| other.proxy == server.proxy).is_some_and(ServerState::is_up)
}

impl Attempt {
    fn of(event: &Event, client: &str) -> Option<Self> {
        let read = event.after::<ClientRead>().filter(|read| read.client == client)?;
        Some(Self { begin: began(event, read.took_ms), end: event.boot_ns, is_answered: read.rows.is_some() })
    }
}
