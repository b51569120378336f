//! The standbys that have to win a failover before a cut counts as safe.
//!
//! For example, a cluster has the leader 0 and the interchangeable standbys 1 and 2. The cut `leader ✂ standby` names the machines 0
//! and 1. It needs two winners: the standby that is cut, and the one that is spared.
//!
//! Assume that the system always promotes machine 2. In the first run, that is the spared standby. The second run rotates the cut to the
//! machines 0 and 2, so the same machine wins as the cut standby. Then no winner is missing.

use std::collections::BTreeSet;

use super::{End, Flow, Layout, Machine, MachineRole, Shape, Takeover, layout::MachineIndex, sets::link};

/// A standby that can win a failover under a cut.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Winner {
    /// This standby, which the cut names.
    Cut(MachineIndex),
    /// Any standby that the cut does not name.
    Spared,
}

impl Machine {
    /// Returns whether it is a standby whose tags allow its promotion.
    fn can_take_over(&self) -> bool {
        let forbids = |tag: &String| ["nofailover", "failover_priority=0"].contains(&tag.as_str());
        self.role.is_replica() && !self.tags.iter().any(forbids)
    }
}

impl Layout {
    /// Returns the standbys that can win a failover. If there are synchronous standbys, only those can.
    fn candidates(&self) -> Vec<MachineIndex> {
        let has_sync = self.0.iter().any(|machine| machine.role == MachineRole::Sync);
        let mut candidates = Vec::new();
        for (index, machine) in self.0.iter().enumerate() {
            if machine.can_take_over() && (!has_sync || machine.role == MachineRole::Sync) {
                candidates.push(index);
            }
        }
        candidates
    }

    /// Returns the interchangeable standby that comes so many steps after this one. The first follows the last. A machine that is no
    /// standby stays.
    fn rotate(&self, index: MachineIndex, steps: usize) -> MachineIndex {
        let machine = &self.0[index];
        if !machine.role.is_replica() {
            return index;
        }
        let first = self.class(index);
        let count = self.0.iter().filter(|other| other.is_like(machine)).count();
        first + (index - first + steps) % count
    }
}

impl End {
    fn machine(self) -> Option<MachineIndex> {
        if let Self::Machine(index) = self { Some(index) } else { None }
    }

    fn rotated(self, steps: usize, layout: &Layout) -> Self {
        if let Self::Machine(index) = self { Self::Machine(layout.rotate(index, steps)) } else { self }
    }
}

impl Shape {
    /// Returns the standbys that still have to win after these failovers under the cut.
    pub(super) fn missing_winners(&self, takeovers: &[&Takeover], layout: &Layout) -> Vec<Winner> {
        let cut_winners: Vec<_> = takeovers.iter().filter_map(|takeover| takeover.successor_in_cut).collect();
        let successions = takeovers.iter().filter(|takeover| takeover.successor.is_some()).count();
        let have_only_cut_standbys_won = successions == cut_winners.len();
        let mut missing: Vec<_> = self.never_led(&cut_winners, layout).into_iter().map(Winner::Cut).collect();
        if self.spares_a_standby(layout) && have_only_cut_standbys_won {
            missing.push(Winner::Spared);
        }
        missing
    }

    /// Returns the standbys of the cut that can take over, and are not among the `winners`. If the cut treats several standbys alike, one
    /// stands for all of them.
    pub(super) fn never_led(&self, winners: &[MachineIndex], layout: &Layout) -> Vec<MachineIndex> {
        let mut missing = Vec::new();
        for standby in self.machines(layout) {
            if !layout.0[standby].can_take_over() {
                continue;
            }
            let is_covered =
                winners.iter().chain(&missing).any(|other| self.treats_alike(standby, *other, layout));
            if !is_covered {
                missing.push(standby);
            }
        }
        missing
    }

    /// Returns whether the cut names a standby, and leaves out one that can win. That one can need the cut standby once it leads.
    fn spares_a_standby(&self, layout: &Layout) -> bool {
        let named = self.machines(layout);
        let names_a_standby = named.iter().any(|index| layout.0[*index].role.is_replica());
        names_a_standby && layout.candidates().iter().any(|candidate| !named.contains(candidate))
    }

    /// Returns whether two machines are interchangeable, and the cut stays the same if they swap. The two ends of a flow always differ.
    fn treats_alike(&self, first: MachineIndex, second: MachineIndex, layout: &Layout) -> bool {
        if matches!(self, Self::Flow(..)) || !layout.0[first].is_like(&layout.0[second]) {
            return first == second;
        }
        let swap = |index| match index {
            _ if index == first => second,
            _ if index == second => first,
            _ => index,
        };
        let links: BTreeSet<_> = self.links(layout).into_iter().collect();
        links.iter().all(|&(from, to)| links.contains(&link(swap(from), swap(to))))
    }

    /// Returns the same cut on the next interchangeable standbys. Some systems always choose the same successor.
    pub(super) fn rotated(&self, steps: usize, layout: &Layout) -> Self {
        match self {
            Self::Flow(flow, action) => {
                let (from, to) = (flow.from.rotated(steps, layout), flow.to.rotated(steps, layout));
                Self::Flow(Flow { to, from, ..*flow }, *action)
            }
            Self::Links(links) => {
                // The ends keep their order, also if the higher index then comes first. `index_before_rotation` relies on that.
                let rotated =
                    links.iter().map(|&(from, to)| (layout.rotate(from, steps), layout.rotate(to, steps)));
                Self::Links(rotated.collect())
            }
            Self::Site(_) | Self::Sites(..) => self.clone(),
        }
    }

    /// Translates a machine of the cut that a run has `applied` into the machine that has the same part in this cut. `None` if the
    /// applied cut does not name the machine.
    ///
    /// If this cut is the link 0–1 and the run has cut 0–2, machine 2 becomes 1, and machine 1 becomes `None`.
    pub(super) fn index_before_rotation(
        &self,
        applied: &Self,
        machine: MachineIndex,
        layout: &Layout,
    ) -> Option<MachineIndex> {
        let position = applied.machines(layout).iter().position(|named| *named == machine)?;
        self.machines(layout).get(position).copied()
    }

    /// Returns the machines that the cut names, in the order in which it names them. A machine comes once for each of its links.
    fn machines(&self, layout: &Layout) -> Vec<MachineIndex> {
        match self {
            Self::Flow(flow, _) => [flow.from, flow.to].into_iter().filter_map(End::machine).collect(),
            _ => self.links(layout).into_iter().flat_map(<[MachineIndex; 2]>::from).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::map::tests::survey;
    use MachineRole::{Leader, Standby};

    #[test]
    fn a_rotation_lets_the_same_standby_win_outside_and_inside_the_cut() {
        let layout = survey(&[Leader, Standby, Standby]).machines;
        let cut = Shape::Links(vec![(0, 1)]);
        let [first, second] = [0, 1].map(|run| Takeover {
            successor: Some("m2".to_owned()),
            successor_in_cut: cut.index_before_rotation(&cut.rotated(run, &layout), 2, &layout),
            ..Takeover::default()
        });
        assert_eq!(cut.missing_winners(&[], &layout), [Winner::Cut(1), Winner::Spared]);
        assert_eq!(cut.missing_winners(&[&first], &layout), [Winner::Cut(1)]);
        assert!(cut.missing_winners(&[&first, &second], &layout).is_empty());
    }
}
