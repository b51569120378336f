//! Finds the times in which two nodes acknowledged writes, whatever their roles were.
//!
//! The clients beside the nodes show that. They show nothing in a system whose followers pass writes on to the leader, or among peers.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use crate::{TwoPrimaries, Write, first_fault};
use netsplit_model::{
    clients::BESIDE,
    clock::BootInstant,
    events::{Event, NodeRole, WriteOutcome},
};

/// `role` can be this late. A client beside a node tries more often than this.
const LATE: Duration = Duration::from_secs(4);

/// Writes in a row that one node acknowledged.
struct Series<'e> {
    node: &'e str,
    /// The end of the first write, and the beginning of the last one. The node was certainly writable in between.
    from: BootInstant,
    until: BootInstant,
    /// Whether the node was not seen to stop.
    goes_on: bool,
}

/// Returns each time in which two nodes acknowledged writes. Times of different pairs can overlap.
pub(crate) fn times_of_two_writers(ordered: &[&Event]) -> Vec<TwoPrimaries> {
    let writes = writes_by_node(ordered);
    if passes_writes_on(ordered, &writes) {
        return Vec::new();
    }
    let peers = peers(ordered);
    let mut all: Vec<Series<'_>> = Vec::new();
    let mut windows = Vec::new();
    for (node, writes) in writes.iter().filter(|(node, _)| !peers.contains(*node)) {
        let own = series(node, writes);
        for one in &own {
            windows.extend(all.iter().filter_map(|other| overlap(other, one)));
        }
        all.extend(own);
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
        let (roles, all) = (roles_of(node, ordered), series(node, writes));
        for (index, (since, role)) in roles.iter().enumerate() {
            let next = roles.get(index + 1).map(|(at, _)| *at);
            let is_long = |one: &Series<'_>| {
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

/// Returns whether a follower of the healthy cluster acknowledged a write. It asks each node's first write as a follower.
fn passes_writes_on(ordered: &[&Event], writes: &BTreeMap<&str, Vec<Write>>) -> bool {
    let fault = first_fault(ordered);
    for (node, writes) in writes {
        let mut roles =
            roles_of(node, ordered).into_iter().skip_while(|(_, role)| **role != NodeRole::Follower);
        let Some((since, _)) = roles.next() else { continue };
        let until = roles.next().map(|(at, _)| at);
        let first = writes.iter().find(|write| write.begin >= since);
        if let Some(first) = first
            && first.outcome == WriteOutcome::Acknowledged
            && until.is_none_or(|until| first.end < until)
            && fault.is_none_or(|fault| since < fault)
        {
            return true;
        }
    }
    false
}

fn series<'e>(node: &'e str, writes: &[Write]) -> Vec<Series<'e>> {
    let is_acknowledged = |write: &Write| write.outcome == WriteOutcome::Acknowledged;
    let mut all = Vec::new();
    let follows = |one: &Write, next: &Write| {
        is_acknowledged(one) && is_acknowledged(next) && next.begin.since(one.end) < LATE
    };
    for row in writes.chunk_by(follows) {
        if let [first, .., last] = row {
            // The end of the run breaks the very last write off.
            let goes_on = writes.iter().rev().take(2).any(|write| write == last);
            all.push(Series { node, from: first.end, until: last.begin, goes_on });
        }
    }
    all
}

fn overlap(one: &Series<'_>, other: &Series<'_>) -> Option<TwoPrimaries> {
    let (begin, seen_until) = (one.from.max(other.from), one.until.min(other.until));
    if begin >= seen_until {
        return None;
    }
    let end = if one.goes_on && other.goes_on { None } else { Some(seen_until) };
    Some(TwoPrimaries { nodes: vec![one.node.to_owned(), other.node.to_owned()], begin, end, seen_until })
}
