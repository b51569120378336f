//! Tests that the README stays short.

use std::fs;

use crate::documentation::page;

const MOST_LINES_OF_THE_README: usize = 130;

#[test]
fn the_readme_is_short() {
    let readme = fs::read_to_string(page::checkout().join("README.md")).unwrap();
    let lines = readme.lines().count();
    assert!(lines <= MOST_LINES_OF_THE_README, "{lines} lines");
}
