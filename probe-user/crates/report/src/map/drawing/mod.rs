//! The drawings of a map: all machines with their flows, and one cut.

mod geometry;
mod overview;
mod partition;

use netsplit_run::map::{End, Layout, MachineRole};

pub(super) use overview::overview;
pub(super) use partition::partition;

/// Returns each end once, in the order around a ring: the leader, the clients, the proxy, the other nodes, and what the nodes depend on.
fn in_ring_order(layout: &Layout, ends: impl Iterator<Item = End>) -> Vec<End> {
    let mut ends: Vec<_> = ends.filter(|end| *end != End::Everyone).collect();
    ends.sort_by_key(|end| (rank(layout, *end), *end));
    ends.dedup();
    ends
}

fn rank(layout: &Layout, end: End) -> u8 {
    match end {
        End::Machine(index) => match layout.0[index].role {
            MachineRole::Leader => 0,
            MachineRole::Proxy => 2,
            MachineRole::Store => 4,
            _ => 3,
        },
        End::Client | End::Everyone => 1,
        End::Outside(_) => 5,
    }
}

fn machines(layout: &Layout) -> impl Iterator<Item = End> {
    (0..layout.0.len()).map(End::Machine)
}
