//! The map from each member to those that it cannot hear. Pure, and generic over the type of the members.

use std::collections::{BTreeMap, BTreeSet};

/// Maps each member to those that it cannot hear. A member that hears all others has no entry.
pub(super) struct Unheard<P>(BTreeMap<P, BTreeSet<P>>);

impl<P: Ord + Clone> Unheard<P> {
    /// No member hears a member of another side. The sides have no member in common.
    pub(super) fn split(sides: &[Vec<P>]) -> Self {
        let mut unheard = Self(BTreeMap::new());
        for (index, side) in sides.iter().enumerate() {
            for others in sides.iter().enumerate().filter(|(other, _)| *other != index).map(|(_, side)| side)
            {
                unheard.add(side, others);
            }
        }
        unheard
    }

    /// The second side does not hear the first.
    pub(super) fn one_way(from: &[P], to: &[P]) -> Self {
        let mut unheard = Self(BTreeMap::new());
        unheard.add(to, from);
        unheard
    }

    /// Every member hears its two neighbours only. In a ring of three, all are neighbours.
    pub(super) fn ring(order: &[P]) -> Self {
        let mut unheard = Self(BTreeMap::new());
        for (place, one) in order.iter().enumerate() {
            let far = order.iter().enumerate().filter(|(other, _)| {
                let distance = place.abs_diff(*other);
                distance > 1 && distance != order.len() - 1
            });
            let far: Vec<P> = far.map(|(_, other)| other.clone()).collect();
            unheard.add(std::slice::from_ref(one), &far);
        }
        unheard
    }

    fn add(&mut self, hearers: &[P], silent: &[P]) {
        if silent.is_empty() {
            return;
        }
        for hearer in hearers {
            self.0.entry(hearer.clone()).or_default().extend(silent.iter().cloned());
        }
    }

    pub(super) fn hears(&self, hearer: &P, other: &P) -> bool {
        !self.0.get(hearer).is_some_and(|unheard| unheard.contains(other))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns each member that cannot hear some others, with those others.
    pub(super) fn iter(&self) -> impl Iterator<Item = (&P, &BTreeSet<P>)> {
        self.0.iter()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// Generates numbers on a few sides. Each number is on one side or on none.
    fn sides(most: u32) -> impl Strategy<Value = (Vec<Vec<u32>>, Vec<u32>)> {
        (2..5_usize, prop::collection::vec(0..6_usize, 2..most as usize)).prop_map(|(count, places)| {
            let mut sides = vec![Vec::new(); count];
            let mut free = Vec::new();
            for (one, place) in (0..).zip(places) {
                sides.get_mut(place).unwrap_or(&mut free).push(one);
            }
            (sides, free)
        })
    }

    fn side_of(sides: &[Vec<u32>], one: u32) -> Option<usize> {
        sides.iter().position(|side| side.contains(&one))
    }

    proptest! {
        #[test]
        fn a_split_cuts_every_pair_across_sides_both_ways_and_no_other((sides, free) in sides(12)) {
            let unheard = Unheard::split(&sides);
            let everyone: Vec<u32> = sides.iter().flatten().chain(&free).copied().collect();
            for &a in &everyone {
                for &b in &everyone {
                    let (side_a, side_b) = (side_of(&sides, a), side_of(&sides, b));
                    let across = side_a.is_some() && side_b.is_some() && side_a != side_b;
                    prop_assert_eq!(unheard.hears(&a, &b), !across);
                    prop_assert_eq!(unheard.hears(&a, &b), unheard.hears(&b, &a));
                }
            }
        }

        #[test]
        fn a_one_way_cut_leaves_the_other_direction_open((sides, _) in sides(12)) {
            let (from, to) = (&sides[0], &sides[1]);
            let unheard = Unheard::one_way(from, to);
            for a in from {
                prop_assert!(to.iter().all(|b| !unheard.hears(b, a) && unheard.hears(a, b)));
                prop_assert!(from.iter().all(|b| unheard.hears(a, b)));
            }
        }

        #[test]
        fn in_a_ring_everyone_hears_two_others_and_is_heard_by_them(count in 3..20_u32, turn in 0..20_usize) {
            let mut order: Vec<u32> = (0..count).collect();
            let turn = turn % order.len();
            order.rotate_left(turn);
            let unheard = Unheard::ring(&order);
            for &a in &order {
                let heard: Vec<u32> =
                    order.iter().copied().filter(|b| *b != a && unheard.hears(&a, b)).collect();
                prop_assert_eq!(heard.len(), 2);
                for b in heard {
                    prop_assert!(unheard.hears(&b, &a));
                    prop_assert!(matches!(a.abs_diff(b), 1) || a.abs_diff(b) == count - 1);
                }
                prop_assert!(unheard.hears(&a, &a));
            }
        }
    }
}
