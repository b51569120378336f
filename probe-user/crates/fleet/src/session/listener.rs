//! Receives the lines of an agent: answers, times, signs of life and events.

use std::{collections::BTreeSet, io::BufReader, process::ChildStdout};

use jiff::Timestamp;

use super::Link;
use crate::{arrivals::Arrivals, clock::Exchange, ssh::lines};
use netsplit_base::{
    clock::{BootInstant, on_clock_ahead},
    threads::lock,
};
use netsplit_protocol::{
    events::{Event, EventKind, Gap, Reverted, SeenAgain, Watched},
    wire::FromAgent,
};

/// What has arrived from an agent, over all connections of its session.
pub(super) struct Inbox {
    arrivals: Arrivals,
    /// The number of the last sign of life.
    pub(super) sign: u64,
    /// The time of that sign.
    pub(super) alive: BootInstant,
    /// The last moment at which the agent was known to report.
    pub(super) reported: BootInstant,
    /// Since when the agent has dropped events, and how many, until the record says so.
    dropped: Option<(BootInstant, u64)>,
    /// The things of which the agent has begun a gap, and has not ended it.
    pub(super) open_gaps: BTreeSet<Watched>,
    /// The cuts whose end the agent has reported, each with the node.
    pub(super) ended_cuts: BTreeSet<(String, String)>,
    /// The number of the last connection whose end was handled.
    pub(super) ended: usize,
}

impl Default for Inbox {
    fn default() -> Self {
        Self {
            arrivals: Arrivals::default(),
            sign: 0,
            alive: BootInstant::default(),
            reported: BootInstant::now(),
            dropped: None,
            open_gaps: BTreeSet::new(),
            ended_cuts: BTreeSet::new(),
            ended: 0,
        }
    }
}

impl Inbox {
    /// Keeps what the controller has to know of an event if the agent is lost.
    fn note(&mut self, event: &Event) {
        self.reported = self.reported.max(event.boot_ns);
        if let Some(Gap { of, until: None, .. }) = event.after() {
            self.open_gaps.extend(of.iter().cloned());
        } else if let Some(SeenAgain { of }) = event.after() {
            self.open_gaps.retain(|one| !of.contains(one));
        } else if let Some(Reverted { cut, .. }) = event.after() {
            self.ended_cuts.extend(event.node.clone().map(|node| (cut.clone(), node)));
        }
    }
}

impl Link {
    /// Returns when the connection with this number has ended.
    pub(super) fn listen(&self, connection: usize, output: BufReader<ChildStdout>) {
        for line in lines(output) {
            // In this order, `clock::Exchange` gives right bounds for both clocks, also if this thread has to wait in between.
            let (wall, received) = (Timestamp::now(), BootInstant::now());
            let ahead = lock(&self.ahead).boot;
            *lock(&self.last_message) = received;
            match on_clock_ahead(ahead, || serde_json::from_str(&line)) {
                Ok(message) => self.take(message, wall, received),
                // A connection can end inside a line.
                Err(error) if error.is_eof() => {}
                Err(error) => self.trouble(format!("a message of the agent cannot be read: {error}")),
            }
        }
        self.handle_disconnect(connection);
    }

    /// Handles a message that came at this moment, on both clocks of this host.
    fn take(&self, message: FromAgent, wall_here: Timestamp, received: BootInstant) {
        match message {
            FromAgent::Answer(number, answer) => {
                if let Some(asked) = self.waiting().answers.remove(&number) {
                    let _ = asked.answered.send(*answer);
                }
            }
            FromAgent::Time { number, boot_ns, wall } => {
                if let Some((sent, asked)) = self.waiting().times.remove(&number) {
                    let _ = asked.send(Exchange { sent, received, wall_here, boot_ns, wall });
                }
            }
            FromAgent::Alive { number, at } => {
                let mut inbox = lock(&self.inbox);
                // An earlier connection may bring an old one.
                if number > inbox.sign {
                    (inbox.sign, inbox.alive, inbox.reported) = (number, at, inbox.reported.max(at));
                    drop(inbox);
                    self.tell_dropped(at);
                }
            }
            FromAgent::Event(number, event) => {
                let delay = received.since(event.boot_ns);
                // The lock keeps the events of two connections in order.
                let mut inbox = lock(&self.inbox);
                let Some(arrival) = inbox.arrivals.add(number, delay) else { return };
                if arrival.missing > 0 {
                    let since = inbox.reported;
                    inbox.dropped.get_or_insert((since, 0)).1 += arrival.missing;
                }
                inbox.note(&event);
                if event.kind() == EventKind::Addresses {
                    lock(&self.with_addresses).extend(event.node.clone());
                }
                if event.kind() == EventKind::ProxyView {
                    lock(&self.with_proxy).extend(event.node.clone());
                }
                self.tell(arrival.late);
                self.events.send(Event { wall: wall_here - delay, ..*event });
            }
            other @ FromAgent::Join(_) => {
                self.trouble(format!("the agent has sent a message out of turn: {other:?}"));
            }
        }
    }

    /// Records how many events came late, if the record does not say so yet.
    pub(super) fn tell_late(&self) {
        let late = lock(&self.inbox).arrivals.late();
        self.tell(late);
    }

    fn tell(&self, late: Option<(u64, String)>) {
        if let Some((count, what)) = late {
            self.trouble(format!("{count} events from {} {what}", self.host));
        }
    }

    /// Records the gap in which the agent has dropped events, if there is one. It keeps all changes of states, so the gap has an end.
    pub(super) fn tell_dropped(&self, until: BootInstant) {
        let Some((since, count)) = lock(&self.inbox).dropped.take() else { return };
        let why = format!("{count} events from {} were lost while the connection was interrupted", self.host);
        if !self.tell_gap((since, Some(until)), why.clone(), |_| true) {
            self.trouble(why);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::session::fake::order;
    use netsplit_protocol::events::{Source, Trouble};

    #[test]
    fn late_events_are_counted_and_dropped_ones_are_a_gap() {
        let (order, recorded) = order();
        let link = Link::new(&order);
        lock(&link.watched).insert(Watched::Outside);
        let begin = BootInstant::now();
        let at = |second| begin + Duration::from_secs(second);
        let event = |number: u64, words: &str| {
            let event = Event::now(None, Source::Agent, None, Trouble(words.to_owned()));
            FromAgent::Event(number, Box::new(Event { boot_ns: at(number), ..event }))
        };
        // The network fails for nine seconds.
        for (message, second) in [
            (event(1, "one"), 10),
            (event(2, "two"), 10),
            (event(2, "two again"), 10),
            (event(6, "six"), 10),
            (event(8, "eight"), 10),
            (FromAgent::Alive { number: 1, at: at(10) }, 10),
        ] {
            link.take(message, Timestamp::now(), at(second));
        }
        let mut events: Vec<_> = recorded.try_iter().collect();
        let last = events.pop().unwrap();
        let gap = last.after::<Gap>().unwrap();
        assert_eq!((last.boot_ns, gap.until, &gap.of[..]), (at(2), Some(at(10)), &[Watched::Outside][..]));
        assert_eq!(gap.why, "4 events from db1 were lost while the connection was interrupted");
        let words: Vec<_> = events.iter().map(|event| &*event.after::<Trouble>().unwrap().0).collect();
        assert_eq!(words, ["one", "two", "2 events from db1 came up to 9 s late", "six", "eight"]);
    }
}
