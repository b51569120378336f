//! The state of the whole cluster: the writable nodes, the holder of the leader key, the node that `HAProxy` sends writes to, and
//! whether etcd answers.

use super::{Band, BandKind, CLUSTER, Lane, Record, track::Tracks};
use netsplit_judge::record::{View, two_primaries};
use netsplit_model::events::{EventKind, LaneState, State};

pub(super) const WRITABLE: &str = "Accepts writes";
pub(super) const SERVED: &str = "HAProxy's primary";

/// Returns the cluster's lanes: events without a node, and states that depend on all nodes together.
pub(super) fn lanes(record: &Record<'_>) -> Vec<Lane> {
    let mut view = View::default();
    let mut tracks = Tracks::new(record, CLUSTER);
    for event in record.events {
        view.take(event);
        if event.node.is_none() {
            tracks.take(event);
        }
        match event.kind() {
            EventKind::Inside => tracks.see(event, EventKind::Inside, WRITABLE, writable_by(&view)),
            EventKind::Server => {
                if let Some(nodes) = view.served_as_primary() {
                    tracks.see(event, EventKind::Server, SERVED, served_by(&nodes));
                }
            }
            _ => {}
        }
    }
    tracks.lanes().collect()
}

fn writable_by(view: &View) -> LaneState {
    match view.writable().as_slice() {
        // A node that is not seen may be writable.
        [] if !view.unseen.is_empty() => LaneState::nothing(),
        [] if view.standby_cluster => LaneState::new(State::Well, "none: a standby cluster"),
        [one] if view.standby_cluster => {
            LaneState::new(State::Odd, format!("{one}, although this is a standby cluster"))
        }
        [] => LaneState::new(State::Bad, "none"),
        [one] => LaneState::new(State::Lead, one),
        several => LaneState::new(State::Alarm, format!("TWO WRITABLE PRIMARIES: {}", several.join(" and "))),
    }
}

fn served_by(nodes: &[&str]) -> LaneState {
    match nodes {
        [] => LaneState::new(State::Bad, "none"),
        [one] => LaneState::new(State::Lead, *one),
        several => LaneState::new(State::Odd, several.join(" and ")),
    }
}

/// Returns the times in which two or more nodes accepted writes.
pub(super) fn bands(record: &Record<'_>) -> Vec<Band> {
    let windows = two_primaries(record.events).unwrap_or_default().into_iter();
    windows
        .map(|window| Band {
            from_s: record.zero.seconds(window.begin),
            to_s: record.zero.seconds(window.seen_until),
            kind: BandKind::Alarm,
            words: format!("two writable primaries: {}", window.nodes.join(" and ")),
        })
        .collect()
}
