//! A record in which another client takes the place of `app`.

use std::collections::BTreeSet;

use crate::{ClientHistory, Coverage, Unseen, app, digest::follows_left_out};
use netsplit_model::{
    clients::{APP, Session},
    events::{Change, ClientWrite, Event, Gap, Observation, OfKind, Source},
};

/// Returns the record with the writes and the gaps of this client in the place of those of `app`. Of several sessions, it keeps the one that
/// waited longest. A client beside a node pauses while the node follows, and its writes have not gone on then.
pub fn as_app(ordered: &[&Event], client: &ClientHistory) -> Vec<Event> {
    let Some(first) = ordered.first() else { return Vec::new() };
    let longest = client.waits().into_iter().max_by_key(|(_, wait)| wait.length());
    let session = longest.map(|(session, _)| session);
    let mut events: Vec<_> =
        ordered.iter().filter_map(|event| replaced(event, &client.name, session)).collect();
    for gap in client.gaps.iter().chain(&silences(ordered, client)) {
        let after = Gap { of: app().into(), cause: gap.cause, why: gap.why.clone(), until: gap.until };
        events.push(Event {
            wall: first.wall,
            boot_ns: gap.since,
            node: None,
            source: Source::Client,
            observation: Gap::observation(Change { before: None, after }),
            line: None,
        });
    }
    events
}

/// Returns the event as the new record has it, or `None` if it is left out. Without a `session`, the writes of all sessions stay.
fn replaced(event: &Event, client: &str, session: Option<Session>) -> Option<Event> {
    match &event.observation {
        Observation::Write(_) if client != APP => None,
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
        Observation::ClientWrite(named) => {
            let named = &named.after;
            if named.client != client || session.is_some_and(|session| session != named.session) {
                return None;
            }
            let observation = ClientWrite::observation(Change { before: None, after: named.write.clone() });
            Some(Event { observation, ..event.clone() })
        }
        _ => Some(event.clone()),
    }
}

/// Returns the pauses of a client beside a node. A time whose writes a digest has left out is no pause.
fn silences(ordered: &[&Event], client: &ClientHistory) -> Vec<Unseen> {
    if !client.is_beside() {
        return Vec::new();
    }
    let after_left_out: BTreeSet<_> = ordered.iter().filter_map(|event| follows_left_out(event)).collect();
    let mut silences = Coverage::of(ordered).silences(&client.name, &client.writes);
    silences.retain(|gap| gap.until.is_none_or(|until| !after_left_out.contains(&until)));
    silences
}
