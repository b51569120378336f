//! Whether the nodes of a system of commands have caught up with their leader. They show that only when their ids are read after the run.

use netsplit_base::clock::BootInstant;
use netsplit_history::{Health, nodes_behind};
use netsplit_protocol::events::{Event, NodeBehind, NodeRows};

/// A node that lacked the leader's newest writes.
pub(super) struct Behind<'e> {
    pub(super) node: &'e str,
    pub(super) writes: usize,
    /// When it was last seen to lack them.
    pub(super) at: BootInstant,
}

/// Returns a node that was still behind when the run ended.
pub(super) fn still_behind<'e>(ordered: &[&'e Event]) -> Option<Behind<'e>> {
    let (node, writes) = nodes_behind(ordered).into_iter().next()?;
    Some(Behind { node, writes, at: last_seen_behind(ordered).or(Some(ordered.last()?.boot_ns))? })
}

/// Returns a node that was behind, and whose last `read` failed.
pub(super) fn not_read_again<'e>(ordered: &[&'e Event]) -> Option<&'e str> {
    let was_behind = |node: &&str| {
        ordered
            .iter()
            .any(|event| event.after::<NodeBehind>().is_some() && event.node.as_deref() == Some(node))
    };
    let unread = ordered.iter().filter(|event| matches!(event.after(), Some(NodeRows::Unread(_))));
    unread.filter_map(|event| event.node.as_deref()).find(was_behind)
}

/// Returns the same health, but not since before a node was last seen to be behind.
pub(super) fn delayed(health: Health, ordered: &[&Event]) -> Health {
    match (health, last_seen_behind(ordered)) {
        (Health::Since { at, earliest }, Some(seen)) => {
            Health::Since { at: at.max(seen), earliest: earliest.max(seen) }
        }
        (health, _) => health,
    }
}

fn last_seen_behind(ordered: &[&Event]) -> Option<BootInstant> {
    ordered.iter().rfind(|event| event.after::<NodeBehind>().is_some()).map(|event| event.boot_ns)
}
