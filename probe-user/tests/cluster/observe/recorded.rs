//! The record of a lab while it is watched.

use std::{
    thread,
    time::{Duration, Instant},
};

use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{Event, EventKind};
use netsplit_run::recorder::Recorder;

/// The record of a cluster, in which a test can wait for events.
pub(crate) struct RecordedEvents {
    pub(crate) recorder: Recorder,
}

impl RecordedEvents {
    /// Waits for the first event after `since` that is `wanted`, and returns it.
    pub(crate) fn wait(&self, what: &str, since: BootInstant, wanted: impl Fn(&Event) -> bool) -> Event {
        let deadline = Instant::now() + Duration::from_secs(40);
        let mut read = 0;
        loop {
            let events = self.recorder.events_since(read);
            read += events.len();
            let found = events.into_iter().find(|event| event.boot_ns > since && wanted(event));
            if let Some(event) = found {
                return event;
            }
            assert!(Instant::now() < deadline, "not seen: {what}\n{}", self.since(since));
            thread::sleep(Duration::from_millis(20));
        }
    }

    pub(crate) fn since(&self, since: BootInstant) -> String {
        let line = |event: &Event| {
            let seconds = event.boot_ns.seconds_after(since);
            let node = event.node.as_deref().unwrap_or("-");
            let [before, after] = event.observation.in_words();
            format!("{seconds:7.3} {node} {:?} {} -> {}\n", event.kind(), before, after)
        };
        let events = self.recorder.events();
        let events = events
            .iter()
            .filter(|event| !matches!(event.kind(), EventKind::Write | EventKind::Lsn | EventKind::Log));
        events.filter(|event| event.boot_ns > since).map(line).collect()
    }
}
