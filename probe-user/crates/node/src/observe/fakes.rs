//! Fakes for the tests of observers.

use std::sync::mpsc;

use crate::observe::Reporter;
use netsplit_protocol::events::{Event, EventSink};

pub(crate) use netsplit_fakes::observers::{gaps, next_events, system};

/// Returns a reporter whose events a test reads.
pub(crate) fn reporter() -> (Reporter, mpsc::Receiver<Event>) {
    let (sender, events) = mpsc::channel();
    (Reporter::new(EventSink::new(sender)), events)
}
