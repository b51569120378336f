//! Finds the times in which more than one node would have accepted a write.

use std::{collections::BTreeSet, time::Duration};

use crate::{
    Coverage, RESOLUTION, TwoPrimaries, acknowledged::times_of_two_writers, checkpoint, copies::times_apart,
};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{Checkpoint, Event, EventKind, InsideState, NodeRole, Watched, Writable};

impl TwoPrimaries {
    fn length(&self) -> Duration {
        self.seen_until.since(self.begin)
    }

    fn touches(&self, other: &Self) -> bool {
        self.begin <= other.seen_until && other.begin <= self.seen_until
    }

    /// Returns the parts of this time that lie in none of the others.
    fn without(&self, others: &[Self]) -> Vec<Self> {
        let mut others: Vec<_> = others.iter().filter(|other| other.touches(self)).collect();
        others.sort_by_key(|other| other.begin);
        let (mut parts, mut begin) = (Vec::new(), self.begin);
        for other in others {
            if begin < other.begin {
                parts.push(Self { begin, end: Some(other.begin), seen_until: other.begin, ..self.clone() });
            }
            begin = begin.max(other.seen_until);
        }
        if begin < self.seen_until {
            parts.push(Self { begin, ..self.clone() });
        }
        parts
    }

    /// Returns the part of this time that was seen, if the event ends it. After a gap, a node reports late that it is no longer writable.
    pub(crate) fn seen_part(self, event: &Event, coverage: &Coverage) -> Option<Self> {
        let nodes: Vec<_> = self.nodes.iter().cloned().map(Watched::Node).collect();
        // A gap that begins with the event, such as that of a lost agent, hides nothing before it.
        let earliest = coverage.earliest(&nodes, event.boot_ns);
        (earliest > self.begin).then_some(Self { seen_until: earliest, ..self })
    }
}

/// Returns every such time, in order. `None` means unknown: no node was seen from inside.
///
/// The source is [`Inside`](netsplit_protocol::events::Inside), PostgreSQL's own answer over its Unix socket. Whether clients can
/// reach the node does not matter. Peers count only for the times in which they acknowledged writes that never reached each other.
/// `events` must be in order.
pub fn two_primaries(events: &[&Event]) -> Option<Vec<TwoPrimaries>> {
    let mut all = by_roles(events)?;
    all.extend(only_by_writes(events));
    all.sort_by_key(|window| window.begin);
    Some(all)
}

/// Returns the times that the clients' writes show, and the nodes' roles do not: two nodes acknowledged writes, or the writes of peers never
/// reached each other. A server that says itself whether it is writable has none.
pub(crate) fn only_by_writes(events: &[&Event]) -> Vec<TwoPrimaries> {
    if !events.iter().any(|event| event.kind() == EventKind::Writable) {
        return Vec::new();
    }
    let (acknowledged, apart) = (times_of_two_writers(events), times_apart(events));
    if acknowledged.is_empty() && apart.is_empty() {
        return Vec::new();
    }
    let mut known = by_roles(events).unwrap_or_default();
    let of_roles = known.len();
    for window in acknowledged {
        // A role follows a moment after the writes, so the edges of a known time differ a little.
        let parts = window.without(&known);
        let is_new = parts == [window];
        known.extend(parts.into_iter().filter(|part| is_new || part.length() >= RESOLUTION));
    }
    for window in apart {
        if !known.iter().any(|other| other.touches(&window)) {
            known.push(window);
        }
    }
    known.split_off(of_roles)
}

fn by_roles(events: &[&Event]) -> Option<Vec<TwoPrimaries>> {
    let (mut writable, coverage) = (Holders::default(), Coverage::of(events));
    let mut windows: Vec<TwoPrimaries> =
        events.iter().filter_map(|event| writable.take_role(event)?.seen_part(event, &coverage)).collect();
    events.iter().find(|event| writable_now(event).is_some())?;
    // If clients show which nodes are writable, that is unknown after their end.
    let by_clients = events.iter().any(|event| event.kind() == EventKind::Writable);
    let end =
        checkpoint(events, Checkpoint::End).filter(|_| by_clients).or(events.last().map(|last| last.boot_ns));
    windows.extend(
        writable
            .together
            .map(|window| TwoPrimaries { seen_until: end.unwrap_or_default().max(window.begin), ..window }),
    );
    Some(windows)
}

/// The nodes that have what only one may have, such as the right to write.
#[derive(Clone, Debug, Default)]
pub(crate) struct Holders {
    pub(crate) now: BTreeSet<String>,
    /// The current time with two or more of them.
    pub(crate) together: Option<TwoPrimaries>,
    /// The nodes that may have it beside others.
    peers: BTreeSet<String>,
}

impl Holders {
    /// Follows the writable nodes. Returns the time that the event ends.
    pub(crate) fn take_role(&mut self, event: &Event) -> Option<TwoPrimaries> {
        match event.node.as_ref().zip(event.after()) {
            Some((node, NodeRole::Peer)) => {
                self.peers.insert(node.clone());
                return self.set(event.boot_ns, node, false);
            }
            Some((node, NodeRole::Leader)) => drop(self.peers.remove(node)),
            _ => {}
        }
        let (node, is_writable) = writable_now(event)?;
        self.set(event.boot_ns, node, is_writable && !self.peers.contains(node))
    }

    /// Notes whether a node has it from now on. Returns the time that this ends.
    pub(crate) fn set(&mut self, at: BootInstant, node: &str, holds: bool) -> Option<TwoPrimaries> {
        if holds {
            self.now.insert(node.to_owned());
        } else {
            self.now.remove(node);
        }
        let nodes: Vec<String> = self.now.iter().cloned().collect();
        if self.together.as_ref().is_some_and(|window| window.nodes == nodes) {
            return None;
        }
        let begun = (nodes.len() > 1).then_some(TwoPrimaries { nodes, begin: at, end: None, seen_until: at });
        let ended = std::mem::replace(&mut self.together, begun)?;
        Some(TwoPrimaries { end: Some(at), seen_until: at, ..ended })
    }
}

/// Returns the node that an event is about, and whether it is seen to be writable from now on. Returns `None` if the event does not
/// change that.
pub(crate) fn writable_now(event: &Event) -> Option<(&str, bool)> {
    if let Some(state) = event.after::<Writable>() {
        return Some((event.node.as_deref()?, *state == Writable::Yes));
    }
    let is_writable = match event.after()? {
        InsideState::Answers(inside) => inside.writable(),
        InsideState::Silent | InsideState::Unseen { .. } => false,
        // The last answer is still valid.
        InsideState::Refuses(_) => return None,
    };
    Some((event.node.as_deref()?, is_writable))
}
