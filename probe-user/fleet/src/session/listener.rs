//! Receives the lines of an agent: answers, times and events.

use std::{
    io::BufReader,
    process::ChildStdout,
    sync::{Arc, atomic::Ordering},
};

use jiff::Timestamp;

use super::Link;
use crate::{arrivals::Arrivals, clock::Exchange, ssh::lines};
use netsplit_model::{
    clock::{BootInstant, on_clock_ahead},
    events::{Event, EventKind},
    lock,
    wire::FromAgent,
};

pub(super) struct Listener {
    link: Arc<Link>,
    arrivals: Arrivals,
}

impl Listener {
    pub(super) fn new(link: Arc<Link>) -> Self {
        Self { link, arrivals: Arrivals::default() }
    }

    /// Returns when the connection has ended.
    pub(super) fn listen(mut self, output: BufReader<ChildStdout>) {
        for line in lines(output) {
            // In this order, `clock::Exchange` gives right bounds for both clocks, also if this thread has to wait in between.
            let (wall, received) = (Timestamp::now(), BootInstant::now());
            let ahead = lock(&self.link.ahead).boot;
            *lock(&self.link.last_message) = received;
            match on_clock_ahead(ahead, || serde_json::from_str(&line)) {
                Ok(message) => self.take(message, wall, received),
                Err(error) => self.link.trouble(format!("a message of the agent cannot be read: {error}")),
            }
        }
        let late = self.arrivals.late();
        self.tell(late);
        if self.link.goes_down.load(Ordering::Relaxed) {
            self.link.tell_silent(self.link.last());
        } else if self.link.hung_up.load(Ordering::Relaxed) {
            self.link.tell_unseen(BootInstant::now());
        } else if !self.link.over.load(Ordering::Relaxed) {
            *lock(&self.link.lost) = Some(self.link.last());
        }
        drop(lock(&self.link.input).take());
        let mut waiting = self.link.waiting();
        waiting.answers.clear();
        waiting.times.clear();
    }

    /// Handles a message that came at this moment, on both clocks of this host.
    fn take(&mut self, message: FromAgent, wall_here: Timestamp, received: BootInstant) {
        match message {
            FromAgent::Answer(number, answer) => {
                if let Some(asked) = self.link.waiting().answers.remove(&number) {
                    let _ = asked.send(*answer);
                }
            }
            FromAgent::Time { number, boot_ns, wall } => {
                if let Some((sent, asked)) = self.link.waiting().times.remove(&number) {
                    let _ = asked.send(Exchange { sent, received, wall_here, boot_ns, wall });
                }
            }
            FromAgent::Event(number, event) => {
                if event.kind() == EventKind::Addresses {
                    lock(&self.link.with_addresses).extend(event.node.clone());
                }
                let delay = received.since(event.boot_ns);
                if let Some(said) = self.arrivals.add(number, delay) {
                    self.tell(said);
                    self.link.events.send(Event { wall: wall_here - delay, ..*event });
                }
            }
        }
    }

    /// Records how many events came late or are lost.
    fn tell(&self, said: impl IntoIterator<Item = (u64, String)>) {
        for (count, what) in said {
            self.link.trouble(format!("{count} events from {} {what}", self.link.host));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::session::tests::order;
    use netsplit_model::events::{Source, Trouble};

    #[test]
    fn the_record_says_which_events_came_late_and_how_many_are_lost() {
        let (order, recorded) = order();
        let mut listener = Listener::new(Arc::new(Link::new(&order, None)));
        let event = |number: u64, words: &str| {
            let event = Event::now(None, Source::Agent, None, Trouble(words.to_owned()));
            FromAgent::Event(number, Box::new(event))
        };
        // The network fails for nine seconds.
        for (message, seconds) in [
            (event(1, "one"), 9),
            (event(2, "two"), 7),
            (event(2, "two again"), 7),
            (event(3, "three"), 0),
            (event(7, "seven"), 0),
        ] {
            listener.take(message, Timestamp::now(), BootInstant::now() + Duration::from_secs(seconds));
        }
        let words = |event: Event| event.after::<Trouble>().expect("only words").0.clone();
        assert_eq!(
            recorded.try_iter().map(words).collect::<Vec<_>>(),
            [
                "one",
                "two",
                "2 events from db1 came up to 9 s late",
                "three",
                "3 events from db1 were lost while the connection was interrupted",
                "seven",
            ]
        );
    }
}
