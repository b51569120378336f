//! Computes the outages and the course of a run directly from events. Steps that wait, and hunts, call these functions. Each call reads all events again.

use std::time::Duration;

use crate::{Course, Coverage, History, Outage, history::read_client, in_order, transitions, zero};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::Event;
use netsplit_spec::clients::APP;

pub fn course(events: &[Event]) -> Course {
    let Some(zero) = zero(events) else { return Course::default() };
    let ordered = in_order(events);
    Course::measure(&ordered, &History::of(&ordered, zero), &transitions(events), zero)
}

/// Returns every outage of the client `app` of at least [`WRITE_PAUSE`](crate::WRITE_PAUSE), in order, as far as it was seen.
pub fn outages(events: &[&Event]) -> Vec<Outage> {
    stops(events, &Coverage::of(events))
}

/// Does the same with the record's coverage.
pub(crate) fn stops(events: &[&Event], coverage: &Coverage) -> Vec<Outage> {
    read_client(APP, events, coverage).stops()
}

/// Returns the longest wait of the client `app` for an acknowledgement that was over at this moment.
pub fn longest_wait_before(events: &[&Event], at: BootInstant) -> Duration {
    let waits = read_client(APP, events, &Coverage::of(events)).waits().into_iter();
    waits.filter(|(_, wait)| wait.seen_until <= at).map(|(_, wait)| wait.length()).max().unwrap_or_default()
}
