//! Functions that earlier releases offer, and that have to keep working. Each reads the history anew, so a verdict uses none of them.

use std::time::Duration;

use crate::{
    ClientHistory, Coverage, History, Metrics, Outage, app, history::read_client, in_order, transitions, zero,
};
use netsplit_model::{
    clients::{APP, Session},
    clock::BootInstant,
    events::{Change, ClientWrite, Event, Gap, Observation, OfKind, Source},
};

pub fn metrics(events: &[Event]) -> Metrics {
    let Some(zero) = zero(events) else { return Metrics::default() };
    let ordered = in_order(events);
    Metrics::measure(&ordered, &History::of(&ordered, zero), &transitions(events), zero)
}

/// Returns every outage of the client `app` of at least [`WRITE_PAUSE`](crate::WRITE_PAUSE), in order, as far as it was seen.
pub fn outages(events: &[&Event]) -> Vec<Outage> {
    stops(events, &Coverage::of(events))
}

/// Does the same with the record's coverage.
pub fn stops(events: &[&Event], coverage: &Coverage) -> Vec<Outage> {
    read_client(APP, events, coverage).stops()
}

/// Returns the longest wait of the client `app` for an acknowledgement that was over at this moment.
pub fn longest_wait_before(events: &[&Event], at: BootInstant) -> Duration {
    let waits = read_client(APP, events, &Coverage::of(events)).waits().into_iter();
    waits.filter(|(_, wait)| wait.seen_until <= at).map(|(_, wait)| wait.length()).max().unwrap_or_default()
}

/// Returns the record with the writes and the gaps of this client in the place of those of `app`. Of several sessions, it keeps the one that
/// waited longest. The pauses of a client beside a node become gaps.
pub fn as_app(ordered: &[&Event], client: &ClientHistory) -> Vec<Event> {
    let Some(first) = ordered.first() else { return Vec::new() };
    let session = client.longest_waiting_session();
    let mut events: Vec<_> =
        ordered.iter().filter_map(|event| replaced(event, &client.name, session)).collect();
    for gap in client.gaps.iter().chain(&client.pauses) {
        let after = Gap { of: app().into(), cause: gap.cause, why: gap.why.clone(), until: gap.until };
        let observation = Gap::observation(Change { before: None, after });
        let (wall, boot_ns) = (first.wall, gap.since);
        events.push(Event { wall, boot_ns, node: None, source: Source::Client, observation, line: None });
    }
    events
}

/// Returns the event as the new record has it, or `None` if it is left out. Without a `session`, the writes of all sessions stay.
fn replaced(event: &Event, client: &str, session: Option<Session>) -> Option<Event> {
    match &event.observation {
        Observation::Write(_) if client == APP => Some(event.clone()),
        other if let Some((writer, its_session, write)) = other.write() => {
            let observation = ClientWrite::observation(Change { before: None, after: write.clone() });
            let is_kept = writer == client && session.is_none_or(|session| session == its_session);
            is_kept.then(|| Event { observation, ..event.clone() })
        }
        Observation::ClientRead(_)
        | Observation::Log(_)
        | Observation::Lsn(_)
        | Observation::Replay(_)
        | Observation::InGroup(_)
        // The client's gaps are known already.
        | Observation::Gap(_)
        | Observation::SeenAgain(_)
        | Observation::LostAgent(_)
        | Observation::Checkpoint(_) => None,
        _ => Some(event.clone()),
    }
}
