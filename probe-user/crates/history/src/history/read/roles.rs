//! Reads which nodes were writable, and which machines held an address that leads to the writable one.

use std::collections::BTreeSet;

use super::{members, on_standby_cluster, unseen};
use crate::{
    Coverage, MarkedTwice, PrimaryMark, RoleHistory, View, Zero, holders::two_holders,
    primaries::writable_now, two_primaries,
};
use netsplit_protocol::events::{Event, EventKind, Inside, Watched, Writable};

impl RoleHistory {
    pub(super) fn read(ordered: &[&Event], coverage: &Coverage, zero: Zero) -> Self {
        let view = View::after(ordered.iter().copied());
        let two_writable = two_primaries(ordered);
        Self {
            members: members(ordered).len(),
            by_clients: view.kind.profile().is_probed_by_writes,
            unseen: unseen(ordered, coverage, zero),
            was_writability_watched: two_writable.is_some(),
            two_writable: two_writable.unwrap_or_default(),
            last_seen_writable: last_seen_writable(ordered, &view).cloned(),
            writable_in_a_copy: writable_in_a_copy(ordered).map(str::to_owned),
            two_holders: two_holders(ordered),
            two_labelled: MarkedTwice::of(ordered, PrimaryMark::Label),
            two_endpoints: MarkedTwice::of(ordered, PrimaryMark::Service),
            unseen_holders: unseen_holders(ordered, coverage, zero),
        }
    }
}

/// Returns a node that does not lead, that netsplit no longer sees, and that was writable when netsplit last saw it. Either its PostgreSQL
/// said so, or it acknowledged writes.
fn last_seen_writable<'v>(ordered: &[&Event], view: &'v View) -> Option<&'v String> {
    let leader = view.holder();
    for node in &view.unseen {
        let last_answer = view.inside.get(node).and_then(Option::as_ref);
        if leader != Some(node.as_str()) && last_answer.is_some_and(Inside::writable) {
            return Some(node);
        }
    }
    for (node, state) in &view.accepts {
        if leader != Some(node.as_str())
            && matches!(state, Writable::Unknown(_))
            && last_known_state(ordered, node) == Some(&Writable::Yes)
        {
            return Some(node);
        }
    }
    None
}

/// Returns whether the node acknowledged writes when netsplit last knew that.
fn last_known_state<'e>(ordered: &[&'e Event], node: &str) -> Option<&'e Writable> {
    let of_node = ordered.iter().rev().filter(|event| event.node.as_deref() == Some(node));
    of_node.filter_map(|event| event.after()).find(|state| !matches!(state, Writable::Unknown(_)))
}

/// Returns the first node of a standby cluster that was writable.
fn writable_in_a_copy<'e>(ordered: &[&'e Event]) -> Option<&'e str> {
    if !on_standby_cluster(ordered) {
        return None;
    }
    let mut states = ordered.iter().filter_map(|event| writable_now(event));
    let (node, _) = states.find(|(_, is_writable)| *is_writable)?;
    Some(node)
}

/// Returns the machines whose addresses were watched, but had a long gap after the zero.
fn unseen_holders(ordered: &[&Event], coverage: &Coverage, zero: Zero) -> Vec<String> {
    let reports = ordered.iter().filter(|event| event.kind() == EventKind::Addresses);
    let machines: BTreeSet<_> = reports.filter_map(|event| event.node.as_ref()).collect();
    let mut unseen = Vec::new();
    for machine in machines {
        let addresses = [Watched::Addresses(machine.clone())];
        if coverage.gaps(&addresses).any(|gap| gap.is_long() && gap.end() > zero.at) {
            unseen.push(machine.clone());
        }
    }
    unseen
}
