//! The lanes of `HAProxy`: the node that it sends writes to, and what it sends to each node.

use crate::lane_input::DerivedState;
use netsplit_history::View;
use netsplit_protocol::events::{Event, EventKind, LaneState, State};

pub(super) const SERVED: &str = "HAProxy's primary";
pub(super) const HAPROXY: &str = "HAProxy sends";

/// Returns what an event changes in the cluster's lanes. `view` has taken the event.
pub(crate) fn of_cluster(view: &View, event: &Event) -> Option<DerivedState> {
    let nodes = (event.kind() == EventKind::Server).then(|| view.served_as_primary())??;
    Some(DerivedState::new(EventKind::Server, SERVED, served_by(&nodes)))
}

/// Returns what an event changes in a node's lanes.
pub(crate) fn of_node(view: &View, event: &Event, node: &str) -> Option<DerivedState> {
    let matters = event.kind() == EventKind::Server && event.node.as_deref() == Some(node);
    matters.then(|| DerivedState::new(EventKind::Server, HAPROXY, sent_by_haproxy(view, node)))
}

fn served_by(nodes: &[&str]) -> LaneState {
    match nodes {
        [] => LaneState::new(State::Bad, "none"),
        [one] => LaneState::new(State::Lead, *one),
        several => LaneState::new(State::Odd, several.join(" and ")),
    }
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
