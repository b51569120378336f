//! The lines for the controller. Events wait here while the network is interrupted.

use std::{
    collections::VecDeque,
    io::{self, Write},
    sync::{Condvar, Mutex, MutexGuard, PoisonError},
};

use jiff::Timestamp;

use netsplit_model::{clock::BootInstant, events::Event, lock, wire::FromAgent};

/// The most lines that wait. Nearly all of them are events: an hour's of one host, some ten megabytes.
const MOST_LINES: usize = 50_000;

#[derive(Default)]
pub(super) struct Outbox {
    queue: Mutex<Queue>,
    changed: Condvar,
}

#[derive(Default)]
struct Queue {
    lines: VecDeque<FromAgent>,
    /// The number of the last event.
    last_event: u64,
    closed: bool,
}

impl Outbox {
    pub(super) fn push(&self, line: FromAgent) {
        self.change(|queue| queue.lines.push_back(line));
    }

    /// Adds an event. If too many lines wait, it replaces the event before it. So an event always follows the missing numbers, and the
    /// controller sees that they are missing.
    pub(super) fn push_event(&self, event: Event) {
        self.change(|queue| {
            let is_event = |line: &FromAgent| matches!(line, FromAgent::Event(..));
            if queue.lines.len() >= MOST_LINES
                && let Some(before) = queue.lines.iter().rposition(is_event)
            {
                queue.lines.remove(before);
            }
            queue.last_event += 1;
            queue.lines.push_back(FromAgent::Event(queue.last_event, Box::new(event)));
        });
    }

    /// Sends the time, before all other lines.
    pub(super) fn tell_time(&self, number: u64) {
        let (boot_ns, wall) = (BootInstant::now().ns, Timestamp::now());
        self.change(|queue| queue.lines.push_front(FromAgent::Time { number, boot_ns, wall }));
    }

    /// Ends [`Outbox::write_to`] after the last line.
    pub(super) fn close(&self) {
        self.change(|queue| queue.closed = true);
    }

    /// Writes the lines as they come, until the outbox is closed.
    pub(super) fn write_to(&self, output: &mut impl Write) -> io::Result<()> {
        loop {
            let mut queue = self
                .changed
                .wait_while(self.lock(), |queue| queue.lines.is_empty() && !queue.closed)
                .unwrap_or_else(PoisonError::into_inner);
            let Some(line) = queue.lines.pop_front() else { return Ok(()) };
            drop(queue);
            let mut text = serde_json::to_vec(&line)?;
            text.push(b'\n');
            output.write_all(&text)?;
            output.flush()?;
        }
    }

    fn change(&self, change: impl FnOnce(&mut Queue)) {
        change(&mut self.lock());
        self.changed.notify_one();
    }

    fn lock(&self) -> MutexGuard<'_, Queue> {
        lock(&self.queue)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_model::{
        agent::Answer,
        events::{Source, Trouble},
    };

    #[test]
    fn the_last_event_follows_the_numbers_of_those_that_do_not_fit() {
        let outbox = Outbox::default();
        for number in 1..=MOST_LINES + 2 {
            outbox.push_event(Event::now(None, Source::Client, None, Trouble(number.to_string())));
        }
        outbox.push(FromAgent::Answer(1, Box::new(Ok(Answer::Done))));
        outbox.push_event(Event::now(None, Source::Client, None, Trouble((MOST_LINES + 3).to_string())));
        outbox.tell_time(7);
        outbox.close();
        let mut written = Vec::new();
        outbox.write_to(&mut written).unwrap();
        let lines: Vec<FromAgent> = written
            .split_inclusive(|byte| *byte == b'\n')
            .map(|line| serde_json::from_slice(line).unwrap())
            .collect();
        assert!(matches!(lines[0], FromAgent::Time { number: 7, .. }), "the time does not wait");
        assert!(lines.iter().any(|line| matches!(line, FromAgent::Answer(..))), "no answer is lost");
        let events = lines.iter().filter_map(|line| match line {
            FromAgent::Event(number, event) => Some((*number, event.after::<Trouble>()?.0.parse().ok()?)),
            _ => None,
        });
        let most = MOST_LINES as u64;
        assert!(events.eq((1..most).chain([most + 3]).map(|number| (number, number))));
    }
}
