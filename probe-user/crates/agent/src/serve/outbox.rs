//! The lines for the controller. They wait here while the network is interrupted, and stay until the controller has confirmed them.

use std::{
    collections::VecDeque,
    io::{self, Write},
    sync::{Condvar, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use jiff::Timestamp;

use netsplit_base::{clock::BootInstant, threads::lock};
use netsplit_protocol::{
    events::{Event, EventKind, Source, Trouble},
    wire::FromAgent,
};

/// How many lines wait before events are dropped. Nearly all of them are events: an hour's of one host, some ten megabytes.
const MOST_LINES: usize = 50_000;

/// From here on, the lines of servers' logs are dropped. A busy log would leave no room for the events that a verdict needs.
const MOST_WITH_LOGS: usize = 40_000;
const LOGS_DROPPED: &str =
    "lines of the servers' logs are missing: they came faster than the controller got them";

#[derive(Default)]
pub(super) struct Outbox {
    queue: Mutex<Queue>,
    changed: Condvar,
}

#[derive(Default)]
struct Queue {
    lines: VecDeque<FromAgent>,
    /// The lines that were written and may not have arrived. `None` if the session has only one connection.
    sent: Option<VecDeque<FromAgent>>,
    /// The number of the last event.
    last_event: u64,
    /// The number of the last sign of life.
    last_sign: u64,
    /// The number of the newest connection.
    newest: u64,
    /// The number of the newest connection that takes no more lines.
    finished: u64,
    closed: bool,
    has_dropped_logs: bool,
}

impl Outbox {
    pub(super) fn push(&self, line: FromAgent) {
        self.change(|queue| queue.lines.push_back(line));
    }

    /// Adds an event. If too many lines wait, it replaces the last one that [`can_be_dropped`]. So an event always follows the missing
    /// numbers, and the controller sees that they are missing.
    pub(super) fn push_event(&self, mut event: Event) {
        self.change(|queue| {
            if queue.lines.len() >= MOST_WITH_LOGS && event.kind() == EventKind::ServerLine {
                if std::mem::replace(&mut queue.has_dropped_logs, true) {
                    return;
                }
                let trouble = Trouble(LOGS_DROPPED.to_owned());
                event = Event::now(event.node.as_deref(), Source::System, None, trouble);
            }
            if queue.lines.len() >= MOST_LINES
                && let Some(before) = queue.lines.iter().rposition(can_be_dropped)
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

    /// Keeps each line from now on, until the controller has confirmed a later sign of life.
    pub(super) fn keep_sent_lines(&self) {
        self.lock().sent.get_or_insert_default();
    }

    /// Sends a sign of life, if sent lines are kept and none waits.
    pub(super) fn tell_alive(&self) {
        self.change(|queue| {
            if queue.sent.is_some() && queue.lines.is_empty() {
                queue.last_sign += 1;
                queue.lines.push_back(FromAgent::Alive { number: queue.last_sign, at: BootInstant::now() });
            }
        });
    }

    /// Forgets the lines up to the sign of life with this number.
    pub(super) fn forget(&self, sign: u64) {
        let is_sign = |line: &FromAgent| matches!(line, FromAgent::Alive { number, .. } if *number == sign);
        if let Some(sent) = &mut self.lock().sent
            && let Some(last) = sent.iter().position(is_sign)
        {
            sent.drain(..=last);
        }
    }

    /// Returns the number of a new connection. It gets all lines from now on, first the answers and events that may not have arrived.
    pub(super) fn connect(&self) -> u64 {
        self.change(|queue| {
            for line in queue.sent.iter_mut().flat_map(|sent| sent.drain(..)).rev() {
                if matches!(line, FromAgent::Answer(..) | FromAgent::Event(..)) {
                    queue.lines.push_front(line);
                }
            }
            queue.newest += 1;
            queue.newest
        })
    }

    pub(super) fn is_newest(&self, connection: u64) -> bool {
        self.lock().newest == connection
    }

    /// Ends [`Outbox::write_to`] after the last line, and waits for that at most this long.
    pub(super) fn close(&self, patience: Duration) {
        self.change(|queue| queue.closed = true);
        drop(self.changed.wait_timeout_while(self.lock(), patience, |queue| queue.finished < queue.newest));
    }

    /// Writes the lines as they come, until the outbox is closed or has a newer connection.
    pub(super) fn write_to(&self, connection: u64, output: &mut impl Write) -> io::Result<()> {
        let written = std::iter::from_fn(|| self.next(connection)).try_for_each(|text| {
            output.write_all((text? + "\n").as_bytes())?;
            output.flush()
        });
        self.change(|queue| queue.finished = queue.finished.max(connection));
        written
    }

    /// Waits for the next line of a connection.
    fn next(&self, connection: u64) -> Option<serde_json::Result<String>> {
        let waits = |queue: &mut Queue| queue.lines.is_empty() && !queue.closed && queue.newest == connection;
        let mut queue = self.changed.wait_while(self.lock(), waits).unwrap_or_else(PoisonError::into_inner);
        if queue.newest != connection {
            return None;
        }
        let line = queue.lines.pop_front()?;
        let text = serde_json::to_string(&line);
        if let Some(sent) = &mut queue.sent {
            sent.push_back(line);
        }
        Some(text)
    }

    fn change<T>(&self, change: impl FnOnce(&mut Queue) -> T) -> T {
        let done = change(&mut self.lock());
        self.changed.notify_all();
        done
    }

    fn lock(&self) -> MutexGuard<'_, Queue> {
        lock(&self.queue)
    }
}

/// Returns whether a line is a client's operation or a line of a log. An observer reports only changes, so without one of those, the record
/// would have a wrong state also after the gap.
fn can_be_dropped(line: &FromAgent) -> bool {
    use EventKind::{ClientRead, Log, Write};
    matches!(line, FromAgent::Event(_, event) if matches!(event.kind(), Write | ClientRead | Log))
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_protocol::{
        agent::Answer,
        events::{ClientWrite, InsideState, Source, WriteOutcome},
    };

    #[test]
    fn a_full_outbox_drops_operations_and_keeps_states_and_answers() {
        let (outbox, most) = (Outbox::default(), MOST_LINES as u64);
        let write = |id| {
            let outcome = WriteOutcome::Acknowledged;
            let write = ClientWrite::new("app", netsplit_spec::clients::Session::Kept, id, outcome, 1);
            outbox.push_event(Event::now(None, Source::Client, None, write));
        };
        (1..=most + 2).for_each(write);
        outbox.push(FromAgent::Answer(1, Box::new(Ok(Answer::Done))));
        outbox.push_event(Event::now(None, Source::Postgres, None, InsideState::Silent));
        write(most + 4);
        write(most + 5);
        outbox.tell_time(7);
        outbox.close(Duration::ZERO);
        let mut written = Vec::new();
        outbox.write_to(outbox.connect(), &mut written).unwrap();
        let lines: Vec<FromAgent> = written
            .split_inclusive(|byte| *byte == b'\n')
            .map(|line| serde_json::from_slice(line).unwrap())
            .collect();
        assert!(matches!(lines[0], FromAgent::Time { number: 7, .. }), "the time does not wait");
        assert!(lines.iter().any(|line| matches!(line, FromAgent::Answer(..))), "no answer is lost");
        let events = lines.iter().filter_map(|line| match line {
            FromAgent::Event(number, event) => Some((*number, event.after::<ClientWrite>().map(|it| it.id))),
            _ => None,
        });
        let last = [(most + 3, None), (most + 5, Some(most + 5))];
        assert!(events.eq((1..most - 1).map(|number| (number, Some(number))).chain(last)));
    }

    #[test]
    fn a_busy_log_leaves_room_for_other_events() {
        let outbox = Outbox::default();
        let line =
            Event::now(None, Source::Log, None, netsplit_protocol::events::ServerLine::new("db", "busy"));
        for _ in 0..MOST_LINES {
            outbox.push_event(line.clone());
        }
        let queue = outbox.lock();
        assert_eq!(queue.lines.len(), MOST_WITH_LOGS + 1);
        assert!(
            matches!(queue.lines.back(), Some(FromAgent::Event(_, last)) if last.kind() == EventKind::Trouble)
        );
    }
}
