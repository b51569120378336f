//! Sets of links between machines, one for each symmetry of the layout.

use std::collections::BTreeSet;

use super::Layout;

/// Two machines, by their indices in the layout. The lower index comes first.
pub type Link = (usize, usize);

/// The sets of one size, and then those of the next.
pub(super) struct Sets {
    pub(super) sets: Vec<Vec<Link>>,
    /// Whether there are larger sets than these.
    pub(super) has_more: bool,
}

/// Returns the sets of these links that are `wanted`, until there are `most`. Each part of a wanted set must be wanted, too.
pub(super) fn grow(layout: &Layout, links: &[Link], wanted: impl Fn(&[Link]) -> bool, most: usize) -> Sets {
    let (mut sets, mut level) = (Vec::new(), BTreeSet::from([Vec::<Link>::new()]));
    while !level.is_empty() {
        let mut next = BTreeSet::new();
        for set in &level {
            for link in links.iter().filter(|link| !set.contains(link)) {
                let larger = [set.as_slice(), &[*link]].concat();
                if wanted(&larger) {
                    next.insert(canonical(layout, &larger));
                }
            }
            if sets.len() + next.len() > most {
                sets.extend(next);
                sets.truncate(most);
                return Sets { sets, has_more: true };
            }
        }
        sets.extend(next.iter().cloned());
        level = next;
    }
    Sets { sets, has_more: false }
}

/// Returns a machine that all links have, if there is one.
pub(super) fn centre(links: &[Link]) -> Option<usize> {
    let (one, other) = *links.first()?;
    [one, other].into_iter().find(|machine| links.iter().all(|link| has(*link, *machine)))
}

pub(super) fn has((one, other): Link, machine: usize) -> bool {
    machine == one || machine == other
}

pub(super) fn link(one: usize, other: usize) -> Link {
    (one.min(other), one.max(other))
}

/// Returns the one set that stands for all sets that differ only in which of interchangeable machines they name.
pub(super) fn canonical(layout: &Layout, links: &[Link]) -> Vec<Link> {
    let neighbours = |machine| -> BTreeSet<usize> {
        links.iter().filter(|link| has(**link, machine)).map(|(one, other)| one + other - machine).collect()
    };
    let neighbours: Vec<_> = (0..layout.0.len()).map(neighbours).collect();
    // In each class, the machine with the most links takes the first index. Only machines with as many links can swap indices.
    let rank = |machine: usize| (layout.class(machine), usize::MAX - neighbours[machine].len());
    let ranks: Vec<_> = (0..layout.0.len()).map(rank).collect();
    let mut wanted = ranks.clone();
    wanted.sort_unstable();
    let mut search = Smallest { links, neighbours: &neighbours, ranks: &ranks, wanted: &wanted, best: None };
    search.extend(&mut Vec::new());
    search.best.unwrap_or_default()
}

/// The search for the order of machines that makes a set the smallest.
struct Smallest<'s> {
    links: &'s [Link],
    neighbours: &'s [BTreeSet<usize>],
    /// The rank of each machine.
    ranks: &'s [(usize, usize)],
    /// The rank that each index takes.
    wanted: &'s [(usize, usize)],
    best: Option<Vec<Link>>,
}

impl Smallest<'_> {
    /// Tries each machine that fits the index after those in `order`.
    fn extend(&mut self, order: &mut Vec<usize>) {
        let Some(wanted) = self.wanted.get(order.len()) else {
            let index = |machine| order.iter().position(|own| *own == machine).unwrap_or(machine);
            let mut set: Vec<_> =
                self.links.iter().map(|(one, other)| link(index(*one), index(*other))).collect();
            set.sort_unstable();
            if self.best.as_ref().is_none_or(|best| set < *best) {
                self.best = Some(set);
            }
            return;
        };
        let mut tried = Vec::new();
        for machine in 0..self.ranks.len() {
            let is_free = self.ranks[machine] == *wanted && !order.contains(&machine);
            if is_free && !tried.iter().any(|other| self.are_twins(machine, *other)) {
                tried.push(machine);
                order.push(machine);
                self.extend(order);
                order.pop();
            }
        }
    }

    /// Returns whether the set stays the same if two machines swap indices.
    fn are_twins(&self, one: usize, other: usize) -> bool {
        let mut differences = self.neighbours[one].symmetric_difference(&self.neighbours[other]);
        differences.all(|machine| *machine == one || *machine == other)
    }
}

/// Returns whether `large` has all links of `small`, for some choice among interchangeable machines.
pub(super) fn contains(layout: &Layout, large: &[Link], small: &[Link]) -> bool {
    let machines: BTreeSet<_> = small.iter().flat_map(|(one, other)| [*one, *other]).collect();
    embeds(layout, large, small, &Vec::from_iter(machines), &mut Vec::new())
}

/// `images` has the indices in `large` of the first of `machines`.
fn embeds(
    layout: &Layout,
    large: &[Link],
    small: &[Link],
    machines: &[usize],
    images: &mut Vec<usize>,
) -> bool {
    let Some(&next) = machines.get(images.len()) else { return true };
    (0..layout.0.len()).any(|image| {
        let keeps_links = machines.iter().zip(images.iter()).all(|(earlier, its)| {
            !small.contains(&link(*earlier, next)) || large.contains(&link(*its, image))
        });
        if !keeps_links || images.contains(&image) || !layout.0[image].is_like(&layout.0[next]) {
            return false;
        }
        images.push(image);
        let fits = embeds(layout, large, small, machines, images);
        images.pop();
        fits
    })
}
