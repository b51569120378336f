//! Finds the times in which two nodes acknowledged writes, whatever their roles were.
//!
//! The clients beside the nodes show that. They show nothing in a system whose followers pass writes on to the leader, or among peers.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use crate::{TwoPrimaries, Write, first_fault};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{Event, NodeRole, WriteOutcome};
use netsplit_spec::clients::BESIDE;

/// `role` can be this late. A client beside a node tries more often than this.
const LATE: Duration = Duration::from_secs(4);

/// A time in which one node acknowledged writes.
pub(crate) struct WritingTime {
    pub(crate) from: BootInstant,
    pub(crate) until: BootInstant,
    /// Whether the node was not seen to stop.
    pub(crate) goes_on: bool,
}

impl WritingTime {
    /// Returns the time that two nodes have in common. It has no end if neither was seen to stop.
    pub(crate) fn overlap(&self, other: &Self, nodes: [&str; 2]) -> Option<TwoPrimaries> {
        let (begin, seen_until) = (self.from.max(other.from), self.until.min(other.until));
        if begin >= seen_until {
            return None;
        }
        let end = if self.goes_on && other.goes_on { None } else { Some(seen_until) };
        Some(TwoPrimaries { nodes: nodes.map(str::to_owned).into(), begin, end, seen_until })
    }
}

/// Returns each time in which two nodes acknowledged writes. Times of different pairs can overlap.
pub(crate) fn times_of_two_writers(ordered: &[&Event]) -> Vec<TwoPrimaries> {
    let writes = writes_by_node(ordered);
    if passes_writes_on(ordered, &writes) {
        return Vec::new();
    }
    let peers = peers(ordered);
    let mut earlier: Vec<(&str, WritingTime)> = Vec::new();
    let mut windows = Vec::new();
    for (node, writes) in writes.iter().filter(|(node, _)| !peers.contains(*node)) {
        let own_times = writing_times(writes);
        for own in &own_times {
            for (other_node, other) in &earlier {
                windows.extend(other.overlap(own, [other_node, node]));
            }
        }
        earlier.extend(own_times.into_iter().map(|time| (*node, time)));
    }
    windows
}

/// Returns a node that went on acknowledging writes while `role` failed on it, in a system whose followers pass writes on. It is unknown
/// whether it has taken them itself.
pub(crate) fn writer_without_a_role<'e>(ordered: &[&'e Event]) -> Option<&'e str> {
    let writes = writes_by_node(ordered);
    if !passes_writes_on(ordered, &writes) {
        return None;
    }
    let peers = peers(ordered);
    for (node, writes) in writes.iter().filter(|(node, _)| !peers.contains(*node)) {
        let (roles, all) = (roles_of(node, ordered), writing_times(writes));
        for (index, (since, role)) in roles.iter().enumerate() {
            let next = roles.get(index + 1).map(|(at, _)| *at);
            let is_long = |one: &WritingTime| {
                one.until.min(next.unwrap_or(one.until)).since(one.from.max(*since)) >= LATE
            };
            if matches!(role, NodeRole::Down(_)) && all.iter().any(is_long) {
                return Some(node);
            }
        }
    }
    None
}

fn roles_of<'e>(node: &str, ordered: &[&'e Event]) -> Vec<(BootInstant, &'e NodeRole)> {
    let of_node = ordered.iter().filter(|event| event.node.as_deref() == Some(node));
    of_node.filter_map(|event| Some((event.boot_ns, event.after()?))).collect()
}

fn writes_by_node<'e>(ordered: &[&'e Event]) -> BTreeMap<&'e str, Vec<Write>> {
    let mut writes = BTreeMap::<&str, Vec<Write>>::new();
    for event in ordered {
        if let Some((client, write)) = Write::read(event)
            && let Some(node) = client.strip_prefix(BESIDE)
        {
            writes.entry(node).or_default().push(write);
        }
    }
    writes
}

fn peers<'e>(ordered: &[&'e Event]) -> BTreeSet<&'e str> {
    let roles = ordered.iter().filter(|event| event.after() == Some(&NodeRole::Peer));
    roles.filter_map(|event| event.node.as_deref()).collect()
}

/// Returns whether the system's followers pass writes on: one has acknowledged a write before the fault, or several have at any time.
fn passes_writes_on(ordered: &[&Event], writes: &BTreeMap<&str, Vec<Write>>) -> bool {
    let fault = first_fault(ordered);
    let mut firsts = Vec::new();
    for (node, writes) in writes {
        firsts.extend(first_as_a_follower(&roles_of(node, ordered), writes, fault));
    }
    firsts.len() > 1 || firsts.iter().any(|end| fault.is_none_or(|fault| *end < fault))
}

/// Returns when a node first acknowledged a write as the follower that it was from the start.
fn first_as_a_follower(
    roles: &[(BootInstant, &NodeRole)],
    writes: &[Write],
    fault: Option<BootInstant>,
) -> Option<BootInstant> {
    let first = roles.iter().position(|(_, role)| role.is_up())?;
    let (since, NodeRole::Follower) = roles[first] else { return None };
    let end =
        writes.iter().find(|write| write.begin >= since && write.outcome == WriteOutcome::Acknowledged)?.end;
    // A new leader takes writes a moment before `role` says so.
    let leads = roles[first..].iter().find(|(_, role)| role.takes_writes()).map(|(at, _)| *at);
    let is_before_the_fault = fault.is_some_and(|fault| end < fault);
    (is_before_the_fault || leads.is_none_or(|leads| end + LATE < leads)).then_some(end)
}

/// Returns the time of each row of acknowledged writes, from the end of its first to the beginning of its last. The node was certainly
/// writable in between.
fn writing_times(writes: &[Write]) -> Vec<WritingTime> {
    let is_acknowledged = |write: &Write| write.outcome == WriteOutcome::Acknowledged;
    let mut all = Vec::new();
    let follows = |one: &Write, next: &Write| {
        is_acknowledged(one) && is_acknowledged(next) && next.begin.since(one.end) < LATE
    };
    for row in writes.chunk_by(follows) {
        if let [first, .., last] = row {
            // The end of the run breaks the very last write off.
            let goes_on = writes.iter().rev().take(2).any(|write| write == last);
            all.push(WritingTime { from: first.end, until: last.begin, goes_on });
        }
    }
    all
}
