//! The lane of a node's role in the DCS, and the elections on the lane of etcd.

use crate::lane_input::DerivedState;
use netsplit_history::View;
use netsplit_protocol::events::{EtcdState, EtcdTerm, Event, EventKind, LaneState, Payload, State};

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

/// etcd has elected a leader. The record does not say how long that took.
pub(crate) struct StoreElection<'e> {
    /// The first event with the new term.
    pub(crate) event: &'e Event,
    before: &'e EtcdTerm,
    after: &'e EtcdTerm,
}

/// Returns the elections in order. An agent that replaces another one reports the current term again, which is no election.
pub(crate) fn store_elections<'e>(ordered: &[&'e Event]) -> Vec<StoreElection<'e>> {
    let mut elections = Vec::new();
    let mut last_term = None;
    for &event in ordered {
        let Some(after) = event.after::<EtcdTerm>() else { continue };
        if let Some(before) = last_term.replace(after)
            && after.term > before.term
        {
            elections.push(StoreElection { event, before, after });
        }
    }
    elections
}

impl StoreElection<'_> {
    pub(crate) const LANE: &'static str = EtcdState::LANE.expect("etcd has a lane");

    /// Returns the state of etcd's lane from the election on. It is `None` while etcd does not answer.
    pub(crate) fn state(&self, view: &View) -> Option<DerivedState> {
        if view.etcd != Some(true) {
            return None;
        }
        let words = format!("reachable, {} elected in term {}", self.leader(), self.after.term);
        Some(DerivedState::new(EventKind::EtcdReachable, Self::LANE, LaneState::new(State::Well, words)))
    }

    pub(crate) fn in_words(&self) -> String {
        format!("etcd elects {}: term {}, was {}", self.leader(), self.after.term, self.before.term)
    }

    fn leader(&self) -> &str {
        self.after.leader.as_deref().unwrap_or("a leader")
    }
}
