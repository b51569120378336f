//! Notices when the controller does not run, as on a laptop that is closed. Its steps are late then.

use std::{
    sync::mpsc::{self, RecvTimeoutError, Sender},
    thread,
    time::Duration,
};

use super::attempt::event;
use netsplit_base::clock::BootInstant;
use netsplit_history::RESOLUTION;
use netsplit_protocol::events::{EventSink, Gap, GapCause, Watched};

const TICK: Duration = Duration::from_millis(200);

/// Records each stall as a gap, until the result is dropped.
pub(super) fn watch(events: EventSink) -> Sender<()> {
    let (end, ended) = mpsc::channel();
    thread::spawn(move || {
        let mut last = BootInstant::now();
        while ended.recv_timeout(TICK) == Err(RecvTimeoutError::Timeout) {
            let since = std::mem::replace(&mut last, BootInstant::now());
            if last.since(since) >= TICK + RESOLUTION {
                let (of, why) = (vec![Watched::Steps], "the netsplit command stalled".to_owned());
                events.send(event(Gap { of, cause: GapCause::Stall, why, until: Some(last) }).seen_at(since));
            }
        }
    });
    end
}
