//! Tests every format with a hand-written hunt.

use super::{markdown, terminal, write};
use crate::{Paint, directory::json};
use netsplit_judge::{
    hunt::{HuntResult, sample},
    scenario::Scenario,
};

fn hunt() -> HuntResult {
    HuntResult::of("19700101T000000Z-hunt", &sample())
}

#[test]
fn the_terminal() {
    insta::assert_snapshot!(terminal(&hunt(), Paint::Plain, 120));
}

#[test]
fn the_markdown() {
    insta::assert_snapshot!(markdown(&hunt()));
}

#[test]
fn every_find_has_a_scenario() {
    let folder = tempfile::tempdir().expect("a folder");
    let hunt = hunt();
    write(folder.path(), &hunt).expect("room");
    let finds = folder.path().join("finds");
    let files: Vec<_> = std::fs::read_dir(&finds).expect("the folder").collect();
    assert_eq!(files.len(), hunt.finds.len());
    Scenario::load(&finds.join("01-split-brain.toml")).expect("a good scenario");
    let read: HuntResult = serde_json::from_str(&json(&hunt).expect("plain numbers")).expect("reads back");
    assert_eq!(read, hunt);
}

#[test]
fn text_stays_text() {
    crate::tests::text::assert_stays_text(&hunt(), markdown);
}
