//! The standbys that have to win a failover before a cut counts as safe.

use std::collections::BTreeSet;

use super::{End, Flow, Layout, Machine, MachineRole, Shape, sets::link};

impl Machine {
    fn can_take_over(&self) -> bool {
        let forbids = |tag: &String| ["nofailover", "failover_priority=0"].contains(&tag.as_str());
        self.role.is_replica() && !self.tags.iter().any(forbids)
    }
}

impl Shape {
    /// Returns the machines that it names, in the order in which it names them.
    fn places(&self, layout: &Layout) -> Vec<usize> {
        let Self::Flow(flow, _) = self else {
            return self.links(layout).into_iter().flat_map(<[usize; 2]>::from).collect();
        };
        let place = |end| if let End::Machine(place) = end { Some(place) } else { None };
        [flow.from, flow.to].into_iter().filter_map(place).collect()
    }

    /// Returns the same cut on other machines, which it names in the same order.
    fn moved(&self, to: impl Fn(usize) -> usize) -> Self {
        let end = |end| if let End::Machine(place) = end { End::Machine(to(place)) } else { end };
        match self {
            Self::Flow(flow, action) => {
                Self::Flow(Flow { from: end(flow.from), to: end(flow.to), ..*flow }, *action)
            }
            Self::Links(links) => {
                Self::Links(links.iter().map(|(one, other)| (to(*one), to(*other))).collect())
            }
            Self::Site(_) | Self::Sites(..) => self.clone(),
        }
    }

    /// Returns the cut on the next interchangeable standbys. Some systems always choose the same successor.
    pub(super) fn rotated(&self, steps: usize, layout: &Layout) -> Self {
        self.moved(|place| {
            if !layout.0[place].role.is_replica() {
                return place;
            }
            let first = layout.class(place);
            let count = layout.0.iter().filter(|other| other.is_like(&layout.0[place])).count();
            first + (place - first + steps) % count
        })
    }

    /// Returns the place by which it names a machine of the same cut on other machines.
    pub(super) fn own_place(&self, applied: &Self, place: usize, layout: &Layout) -> Option<usize> {
        let mut pairs = applied.places(layout).into_iter().zip(self.places(layout));
        pairs.find(|(there, _)| *there == place).map(|(_, own)| own)
    }

    fn treats_alike(&self, one: usize, other: usize, layout: &Layout) -> bool {
        if matches!(self, Self::Flow(..)) || !layout.0[one].is_like(&layout.0[other]) {
            return one == other;
        }
        let swap = |place| if [one, other].contains(&place) { one + other - place } else { place };
        let links: BTreeSet<_> = self.links(layout).into_iter().collect();
        links.iter().all(|(from, to)| links.contains(&link(swap(*from), swap(*to))))
    }

    /// Returns whether it names some of the standbys that can win, and not all. Such a standby can need a cut one once it leads.
    pub(super) fn spares_a_standby(&self, layout: &Layout) -> bool {
        let (named, has_sync) =
            (self.places(layout), layout.0.iter().any(|machine| machine.role == MachineRole::Sync));
        let can_win =
            |machine: &Machine| machine.can_take_over() && (!has_sync || machine.role == MachineRole::Sync);
        named.iter().any(|place| layout.0[*place].role.is_replica())
            && layout.0.iter().enumerate().any(|(place, machine)| can_win(machine) && !named.contains(&place))
    }

    /// Returns the standbys of the cut for which none of the `winners` stands.
    pub(super) fn never_led(&self, winners: &[usize], layout: &Layout) -> Vec<usize> {
        let mut missing = Vec::new();
        for place in self.places(layout).into_iter().filter(|place| layout.0[*place].can_take_over()) {
            if !winners.iter().chain(&missing).any(|other| self.treats_alike(place, *other, layout)) {
                missing.push(place);
            }
        }
        missing
    }
}
