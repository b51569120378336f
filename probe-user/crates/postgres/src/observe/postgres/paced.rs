//! Reports a position in the WAL often enough to show when it stands still, and no more often.

use std::time::Duration;

use tokio::time::Instant;

use netsplit_node::observe::Subject;
use netsplit_protocol::events::{Inside, OfKind};

/// The shortest time between two reports of a position that moves. The next look after it comes a second after the last report.
const PAUSE: Duration = Duration::from_millis(900);

pub(super) struct Paced<T> {
    subject: Subject<T>,
    last: Option<Report<T>>,
}

struct Report<T> {
    position: T,
    state: Inside,
    at: Instant,
}

impl<T: OfKind> Paced<T> {
    pub(super) fn new(subject: Subject<T>) -> Self {
        Self { subject, last: None }
    }

    /// Takes the position of a server in this state. In another role or on another timeline, the same number is another position.
    pub(super) fn saw(&mut self, position: T, state: &Inside) {
        match &self.last {
            Some(last) if last.state != *state => drop(self.subject.forget()),
            Some(last) if last.position == position || last.at.elapsed() < PAUSE => return,
            _ => {}
        }
        self.subject.saw(position.clone());
        self.last = Some(Report { position, state: state.clone(), at: Instant::now() });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observe::fakes;
    use netsplit_protocol::events::{Source, WalPosition};

    #[test]
    fn a_position_is_reported_when_it_begins_to_move_and_in_each_new_state() {
        let (reporter, events) = fakes::reporter();
        let mut paced = Paced::<WalPosition>::new(reporter.optional(Some("pg1"), Source::Postgres));
        for (after_a_pause, position, timeline, is_reported) in [
            (false, "0/1", 1, true),
            (true, "0/1", 1, false),
            (false, "0/2", 1, true),
            (false, "0/2", 2, true),
        ] {
            if let Some(last) = paced.last.as_mut().filter(|_| after_a_pause) {
                last.at -= PAUSE;
            }
            paced.saw(
                WalPosition(position.to_owned()),
                &Inside { in_recovery: true, read_only: true, timeline },
            );
            assert_eq!(events.try_recv().is_ok(), is_reported, "{position} on timeline {timeline}");
        }
    }
}
