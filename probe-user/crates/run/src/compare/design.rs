//! The order in which the combinations run.
//!
//! Randomized complete blocks (R. A. Fisher, *The Design of Experiments*, 1935): each repetition runs every combination once, in
//! a random order. So anything that changes during a comparison, such as a machine that warms up or a busy neighbour, affects all
//! combinations alike.

/// A run of a comparison.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PlannedRun {
    /// The combination's index.
    pub(crate) cell: usize,
    /// The number of this repetition, from 1.
    pub(crate) repetition: u32,
}

/// Plans every run of this many combinations, in order. The same seed gives the same order.
pub(crate) fn design(cells: usize, repeat: u32, seed: u64) -> Vec<PlannedRun> {
    let mut chance = fastrand::Rng::with_seed(seed);
    let blocks = (1..=repeat).flat_map(|repetition| {
        let mut block: Vec<_> = (0..cells).map(|cell| PlannedRun { cell, repetition }).collect();
        chance.shuffle(&mut block);
        block
    });
    blocks.collect()
}

/// Lists all combinations of factors with this many levels each, as one level index per factor. The last factor changes fastest.
pub(super) fn combinations(levels: &[usize]) -> Vec<Vec<usize>> {
    levels.iter().fold(vec![Vec::new()], |combinations, &count| {
        let longer = |one: Vec<usize>| {
            (0..count).map(move |level| one.iter().copied().chain([level]).collect::<Vec<_>>())
        };
        combinations.into_iter().flat_map(longer).collect()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_repetition_has_its_own_order() {
        let runs = design(6, 20, 7);
        assert_eq!(runs, design(6, 20, 7));
        assert_ne!(runs, design(6, 20, 8));
        let blocks: Vec<_> = runs.chunks(6).collect();
        for (block, repetition) in blocks.iter().zip(1..) {
            assert!(block.iter().all(|turn| turn.repetition == repetition));
            let mut cells: Vec<_> = block.iter().map(|turn| turn.cell).collect();
            cells.sort_unstable();
            assert_eq!(cells, [0, 1, 2, 3, 4, 5]);
        }
        // The first combination varies between blocks; in a plain loop it would always be the same.
        let first: std::collections::BTreeSet<_> = blocks.iter().map(|block| block[0].cell).collect();
        assert!(first.len() > 3, "{first:?}");
    }

    #[test]
    fn every_combination_once() {
        assert_eq!(combinations(&[2, 2]), [[0, 0], [0, 1], [1, 0], [1, 1]]);
        assert_eq!(combinations(&[3, 2, 4]).len(), 24);
        assert_eq!(combinations(&[]), [Vec::<usize>::new()]);
    }
}
