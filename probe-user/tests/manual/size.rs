//! Tests that the manual stays short enough to be read in an evening.

use std::fs;

use crate::documentation::page;

/// The words of the README and of the pages in `docs`, without the reference and the design pages.
const MOST_WORDS: usize = 28_000;

const MOST_LINES_OF_THE_README: usize = 120;

#[test]
fn the_manual_can_be_read_in_an_evening() {
    let is_manual = |name: &str| {
        let is_left_out = ["docs/reference/", "docs/design/"].iter().any(|folder| name.starts_with(folder));
        name == "README.md" || name.starts_with("docs/") && !is_left_out
    };
    let pages = page::all().into_iter().filter(|page| is_manual(&page.name));
    let words: Vec<_> = pages.map(|page| (page.text.split_whitespace().count(), page.name)).collect();
    let sum: usize = words.iter().map(|(count, _)| count).sum();
    assert!(words.len() > 10, "the manual has more pages than {words:?}");
    assert!(sum <= MOST_WORDS, "{sum} words; move facts about one key into its description: {words:#?}");
}

#[test]
fn the_readme_is_short() {
    let readme = fs::read_to_string(page::checkout().join("README.md")).unwrap();
    let lines = readme.lines().count();
    assert!(lines <= MOST_LINES_OF_THE_README, "{lines} lines");
}
