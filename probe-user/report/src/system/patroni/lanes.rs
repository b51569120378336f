//! The lane of a node's role in the DCS.

use crate::lane_input::DerivedState;
use netsplit_judge::record::View;
use netsplit_model::events::{Event, EventKind, LaneState, State};

pub(super) const ROLE: &str = "Role in the DCS";

/// Returns what an event changes in a node's lanes. `view` has taken the event.
pub(crate) fn of_node(view: &View, event: &Event, node: &str) -> Option<DerivedState> {
    let here = event.node.as_deref() == Some(node);
    let matters = event.kind() == EventKind::LeaderKey || event.kind() == EventKind::MemberKey && here;
    let role = matters.then(|| role_of(view, node))??;
    Some(DerivedState::new(EventKind::MemberKey, ROLE, role))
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
        (Some(Some(key)), false) if ["running", "streaming"].contains(&key.state.as_str()) => {
            LaneState::new(State::Well, &key.role)
        }
        (Some(Some(key)), false) => LaneState::new(State::Odd, format!("{}, {}", key.role, key.state)),
        (None, false) => return None,
    })
}
