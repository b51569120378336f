//! The state of a node, as the DCS, a load balancer, a client, the node itself, and `HAProxy` see it.

use super::{Lane, Record, track::Tracks};
use netsplit_judge::record::View;
use netsplit_model::events::{EventKind, LaneState, State};

pub(super) const ROLE: &str = "Role in the DCS";
pub(super) const HAPROXY: &str = "HAProxy sends";

/// Returns the node's lanes, without those that were not watched.
pub(super) fn lanes(record: &Record<'_>, node: &str) -> Vec<Lane> {
    let mut view = View::default();
    let mut tracks = Tracks::new(record, node);
    for event in record.events {
        view.take(event);
        let here = event.node.as_deref() == Some(node);
        if here {
            tracks.take(event);
        }
        match event.kind() {
            EventKind::Server if here => {
                tracks.see(event, EventKind::Server, HAPROXY, sent_by_haproxy(&view, node));
            }
            kind if kind == EventKind::LeaderKey || kind == EventKind::MemberKey && here => {
                if let Some(role) = role_of(&view, node) {
                    tracks.see(event, EventKind::MemberKey, ROLE, role);
                }
            }
            _ => {}
        }
    }
    tracks.lanes().collect()
}

/// Returns the node's role in the DCS; `None` until its own key or the leader's was seen.
fn role_of(view: &View, node: &str) -> Option<LaneState> {
    let leads = view.holder() == Some(node);
    Some(match (view.members.get(node), leads) {
        (Some(None), true) => LaneState::new(State::Lead, "leader, no member key"),
        (Some(None), false) => LaneState::new(State::Gone, "no member key"),
        (_, true) => LaneState::new(State::Lead, "leader"),
        (Some(Some(key)), false) if key.role == "primary" => {
            LaneState::new(State::Odd, "primary, without the leader key")
        }
        (Some(Some(key)), false) if key.state == "running" => LaneState::new(State::Well, &key.role),
        (Some(Some(key)), false) => LaneState::new(State::Odd, format!("{}, {}", key.role, key.state)),
        (None, false) => return None,
    })
}

/// Returns the traffic that `HAProxy` sends to the node, by the proxies in which the node is UP.
fn sent_by_haproxy(view: &View, node: &str) -> LaneState {
    let up = view.servers.iter().filter(|((name, _), server)| name == node && server.is_up());
    let up: Vec<&str> = up.map(|((_, proxy), _)| proxy.as_str()).collect();
    match up.as_slice() {
        [] => LaneState::new(State::Bad, "none: DOWN"),
        some => {
            let state = if some.contains(&"primary") { State::Lead } else { State::Well };
            LaneState::new(state, format!("{} UP", some.join(", ")))
        }
    }
}
