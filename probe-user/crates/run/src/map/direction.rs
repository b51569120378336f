//! Finds the machines for a flow whose direction does not follow from their roles.
//!
//! In many clusters, two nodes share one connection. The node with the higher address opens it, or the one that started later. On
//! another lab, or after a failover, a cut of the same roles would then hit nothing.

use std::collections::BTreeSet;

use super::{End, Flow, Layout, Survey};

impl Survey {
    /// Returns whether the connections that a cut of this flow is meant to hit can go the other way by now.
    pub(super) fn can_turn(&self, flow: Flow) -> bool {
        self.flows.iter().any(|seen| seen.can_turn && flow.like(seen.flow, &self.machines).is_some())
    }
}

impl Flow {
    /// Returns the flow of the same kind that hits one of the `open` connections. `None` if all on its port are of other kinds.
    pub(super) fn among(self, open: &BTreeSet<Self>, layout: &Layout) -> Option<Self> {
        let on_port: Vec<_> =
            open.iter().filter(|it| it.port == self.port && it.is_between_machines()).collect();
        // Short connections are seldom open.
        if on_port.is_empty() {
            return Some(self);
        }
        let alike = on_port.iter().filter_map(|other| self.like(**other, layout));
        // A cut from everyone takes the machine to which most others have connected.
        alike.max_by_key(|flow| on_port.iter().filter(|other| other.to == flow.to).count())
    }

    /// Does the same for the run with this number, from 0. What a cut from everyone does depends on who has connected to its machine. So
    /// three of four runs need a connection of the leader, and the machines with the most and the fewest connections take turns.
    pub(super) fn for_run(self, run: usize, open: &BTreeSet<Self>, layout: &Layout) -> Option<Self> {
        let leader = End::Machine(0);
        if self.from != End::Everyone || self.to == leader {
            return self.among(open, layout);
        }
        let on_port = || open.iter().filter(|it| it.port == self.port && it.is_between_machines());
        if on_port().next().is_none() {
            return Some(self);
        }
        let of_leader = on_port().filter(|other| run % 4 == 3 || other.from == leader);
        let mut alike: Vec<_> = of_leader.filter_map(|other| self.like(*other, layout)).collect();
        alike.sort_by_key(|flow| on_port().filter(|other| other.to == flow.to).count());
        if run.is_multiple_of(2) { alike.last().copied() } else { alike.first().copied() }
    }

    /// Returns this flow on the machines of another one, if they are interchangeable with its own.
    fn like(self, mut other: Self, layout: &Layout) -> Option<Self> {
        if self.from == End::Everyone {
            other.from = End::Everyone;
        }
        (other.representative(layout) == self.representative(layout)).then_some(other)
    }
}
