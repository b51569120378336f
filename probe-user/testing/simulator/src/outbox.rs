//! The way of events from the hosts to the record.

use std::time::Duration;

use jiff::Timestamp;
use netsplit_protocol::events::{Change, Event, EventSink, OfKind, Source};
use netsplit_spec::system::RunNumber;

use crate::{
    Hindrance,
    case::NODES,
    disturbance::Schedule,
    time::{Ms, START, instant},
};

pub(crate) struct Outbox {
    pub(crate) now: Ms,
    pub(crate) schedule: Schedule,
    pub(crate) sink: EventSink,
    /// The node of the outside view and of the applications, if they are on one.
    pub(crate) place: Option<usize>,
    /// The number of the run in this group, which is also the name of its table.
    pub(crate) run: RunNumber,
    /// Whether the clients have the pace of real ones.
    pub(crate) is_fast: bool,
    /// The events that have not arrived yet, each with its host.
    on_the_way: Vec<(usize, Event)>,
}

/// Makes an event about a node, or about the cluster.
pub(crate) fn event(at: Ms, node: Option<usize>, source: Source, after: impl OfKind) -> Event {
    Event {
        wall: Timestamp::UNIX_EPOCH + Duration::from_millis(at),
        boot_ns: instant(at),
        node: node.map(|node| NODES[node].to_owned()),
        source,
        observation: OfKind::observation(Change { before: None, after }),
        line: None,
    }
}

impl Outbox {
    pub(crate) fn new() -> Self {
        let run = "424240".parse().expect("a number");
        Self {
            place: None,
            run,
            is_fast: false,
            now: START,
            schedule: Schedule::default(),
            sink: EventSink::discard(),
            on_the_way: Vec::new(),
        }
    }

    pub(crate) fn has(&self, hindrance: Hindrance) -> bool {
        self.schedule.has(self.now, hindrance)
    }

    pub(crate) fn is_lost(&self, host: usize) -> bool {
        self.schedule.is_lost(self.now, host)
    }

    /// Returns whether the host would answer a request now.
    pub(crate) fn answers(&self, host: usize) -> bool {
        !self.schedule.any(self.now, |hindrance| hindrance.delays(host))
    }

    /// Sends what a host sees now.
    pub(crate) fn tell(&mut self, host: usize, node: Option<usize>, source: Source, after: impl OfKind) {
        self.send(host, event(self.now, node, source, after));
    }

    pub(crate) fn send(&mut self, host: usize, event: Event) {
        self.on_the_way.push((host, event));
    }

    /// Hands the events of all hosts that answer to the record. The others keep theirs.
    pub(crate) fn deliver(&mut self) {
        for (host, event) in std::mem::take(&mut self.on_the_way) {
            if self.answers(host) {
                self.sink.send(event);
            } else {
                self.on_the_way.push((host, event));
            }
        }
    }

    /// Hands over all that a host has sent, before its connection ends.
    pub(crate) fn flush(&mut self, host: usize) {
        for (_, event) in self.on_the_way.extract_if(.., |(from, _)| *from == host) {
            self.sink.send(event);
        }
    }
}
