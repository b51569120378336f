//! A recording: the observers and clients of a run, without its steps, on a cluster in any state.

use std::time::Duration;

use super::attempt::{Attempt, EarlyEnd, GLANCE, LAST_CHECK, event};
use netsplit_model::{
    agent::{Request, TO_THE_END, Watching},
    causes::in_a_line,
    clock::{BootInstant, wait_until},
    events::{Checkpoint, Event, StepMark, Trouble},
};
use netsplit_record::{by_group, in_any_group, in_order, lacks_now, writing};

/// How long a recording waits for a view of a healthy cluster before it begins anyway.
const FIRST_LOOK: Duration = Duration::from_secs(5);

/// How long its end waits for an acknowledged write. An outage that has just begun would otherwise look like a short pause.
const LAST_WRITE: Duration = Duration::from_secs(5);

fn writes_since(events: &[Event], since: BootInstant) -> bool {
    by_group(events)
        .iter()
        .all(|group| writing(&in_order(&group.events)).is_some_and(|write| write.begin >= since))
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
        let has_written = |events: &[Event]| writes_since(events, BootInstant::default());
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
        }
        self.sink.send(event(Checkpoint::Baseline));
        let mark = |phase: &str| StepMark {
            what: "record".to_owned(),
            phase: phase.to_owned(),
            ..StepMark::default()
        };
        self.mark(mark("begin"));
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
        wait_until(LAST_WRITE, GLANCE / 5, || {
            self.live.look(self.progress);
            !writes || lacks_clients || writes_since(self.live.events(), stopped)
        });
        self.mark(mark("end"));
        Ok(())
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
