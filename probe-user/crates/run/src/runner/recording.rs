//! A recording: the observers and clients of a run, without its steps, on a cluster in any state.

use std::time::Duration;

use super::attempt::{Attempt, EarlyEnd, GLANCE, LAST_CHECK, event};
use netsplit_base::{
    clock::{BootInstant, wait_until},
    errors::in_a_line,
};
use netsplit_history::{History, by_group, in_any_group, in_order, lacks_now, writing, zero};
use netsplit_protocol::{
    agent::{Request, TO_THE_END, Watching},
    events::{Checkpoint, Event, Trouble, WriteOutcome},
};
use netsplit_spec::{accept::Limit, clients::Session};

/// How long a recording waits for a view of a healthy cluster before it begins anyway.
const FIRST_LOOK: Duration = Duration::from_secs(5);

/// How long its end waits for an acknowledged write. An outage that has just begun would otherwise look like a short pause.
const LAST_WRITE: Duration = Duration::from_secs(5);

/// How long a recording lets its first writes age, if `unreplicated` has a limit. They can come before the first position of the WAL, and
/// such a write counts as unseen for 2 s.
const FIRST_POSITIONS: Duration = Duration::from_millis(2500);

fn has_written(events: &[Event]) -> bool {
    by_group(events).iter().all(|group| writing(&in_order(&group.events)).is_some())
}

/// Returns whether each client that counts has got an acknowledgement for a write since this moment. A fault can hit only new connections.
fn all_write_since(events: &[Event], since: BootInstant) -> bool {
    by_group(events).iter().all(|group| {
        let Some(zero) = zero(&group.events) else { return true };
        let history = History::of(&in_order(&group.events), zero);
        history.counted().all(|client| {
            [Session::Kept, Session::New]
                .into_iter()
                .filter_map(|session| client.writes_of(session).last())
                .all(|last| last.begin >= since && last.outcome == WriteOutcome::Acknowledged)
        })
    })
}

impl Attempt<'_> {
    /// Records until `stop` says so. The listener gets the zero when the recording has begun.
    pub(super) fn record(&mut self) -> Result<(), EarlyEnd> {
        self.agent.call::<()>(Request::Watch(Watching::Run), self.stop)?;
        let outcome = self.record_until_stopped();
        let is_healthy = outcome.is_ok() && self.is_healthy();
        if is_healthy {
            self.sink.send(event(Checkpoint::PutBack));
        }
        self.sink.send(event(Checkpoint::End));
        // The request to stop has been met. It must not cut the reading short.
        self.stop = TO_THE_END;
        self.read_back(LAST_CHECK, is_healthy);
        // A host that is away at the end leaves a gap, and spoils nothing else.
        if let Err(refused) = self.agent.call::<()>(Request::EndWatch { last_check: LAST_CHECK }, TO_THE_END)
        {
            self.sink.send(event(Trouble(in_a_line(&refused))));
        }
        outcome
    }

    fn record_until_stopped(&mut self) -> Result<(), EarlyEnd> {
        let writes = self.inventory.why_no_client().is_none();
        wait_until(FIRST_LOOK, GLANCE / 5, || {
            self.live.look(self.progress);
            let is_seen =
                || self.agent.call::<()>(Request::Seen { within: Duration::ZERO }, self.stop).is_ok();
            (self.stop)() || self.is_healthy() && (!writes || has_written(self.live.events())) && is_seen()
        });
        self.check_interrupt()?;
        let mut lacks_clients = writes;
        if lacks_clients && has_written(self.live.events()) {
            self.add_clients()?;
            lacks_clients = false;
            if Limit::UNREPLICATED.in_force(&self.inventory.accept).is_some() {
                self.wait(FIRST_POSITIONS, |_| false)?;
            }
        }
        self.sink.send(event(Checkpoint::Baseline));
        self.extra_step("record".to_owned(), |attempt| {
            attempt.wait_for_the_end(lacks_clients);
            Ok(())
        })
    }

    /// Waits for `stop`, and then for a last write. If the recording `lacks_clients`, it starts them when `app` has written.
    fn wait_for_the_end(&mut self, mut lacks_clients: bool) {
        let writes = self.inventory.why_no_client().is_none();
        self.progress.zero(BootInstant::now());
        while let Ok(can_write) =
            self.wait(Duration::from_hours(1), |events| lacks_clients && has_written(events))
        {
            if can_write {
                lacks_clients = false;
                // Only `stop` makes it fail, and that ends the next wait, too.
                let _ = self.add_clients();
            }
        }
        let stopped = BootInstant::now();
        wait_until(LAST_WRITE, GLANCE, || {
            self.live.look(self.progress);
            !writes || lacks_clients || all_write_since(self.live.events(), stopped)
        });
    }

    fn is_healthy(&self) -> bool {
        in_any_group(self.live.events(), |own| lacks_now(&in_order(own), &self.inventory.names())).is_empty()
    }

    /// Starts the clients that join `app`. The recording goes on without those that fail.
    fn add_clients(&mut self) -> Result<(), EarlyEnd> {
        match self.start_clients() {
            Err(EarlyEnd::Failed(why)) => self.sink.send(event(Trouble(why))),
            started => started?,
        }
        self.try_reading_back();
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_protocol::events::{ClientWrite, Source};
    use netsplit_stories::{Story, boot};

    #[test]
    fn the_end_also_waits_for_a_new_connection() {
        for (last_s, is_over) in [(4.0, false), (7.0, true)] {
            let story = Story::healthy().writing(0.0, 8.0);
            let write = story.events.iter().rev().find_map(|event| event.write_by("app")).unwrap().clone();
            let write = ClientWrite { client: "new-connections".to_owned(), session: Session::New, ..write };
            assert_eq!(
                all_write_since(&story.tell(last_s, "pg1", Source::Client, write).events, boot(5.0)),
                is_over
            );
        }
    }
}
