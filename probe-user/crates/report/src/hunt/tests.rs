//! Tests every format with a hand-written hunt.

use std::path::Path;

use super::{closing, document, terminal, write};
use crate::{Paint, directory::json, document::html::html};
use netsplit_run::{
    hunt::HuntResult,
    made_up::{hunt::sample, system::sample_of_a_system},
};
use netsplit_scenario::Scenario;

fn hunt() -> HuntResult {
    HuntResult::of("19700101T000000Z-hunt", &sample())
}

fn markdown(hunt: &HuntResult) -> String {
    let empty = tempfile::tempdir().expect("a folder");
    crate::document::markdown::markdown(&document(hunt, empty.path()))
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
    assert_eq!(json(&read).unwrap(), json(&hunt).unwrap());
}

#[test]
fn a_warning_of_any_run_is_named() {
    let (folder, mut entries) = (tempfile::tempdir().unwrap(), sample());
    let outcome = entries.iter_mut().find_map(|entry| match entry {
        netsplit_run::hunt::HuntJournalEntry::Tried(trial) => trial.outcome.as_mut(),
        _ => None,
    });
    outcome.unwrap().figures.warnings.push(crate::tests::warnings::typo());
    let journal: Vec<_> = entries.iter().map(|entry| serde_json::to_string(entry).unwrap() + "\n").collect();
    std::fs::write(folder.path().join("hunt.jsonl"), journal.concat()).unwrap();
    let (hunt, _) = super::rebuild(folder.path()).unwrap();
    let read = |name| std::fs::read_to_string(folder.path().join(name)).unwrap();
    for report in [read("report.html"), read("report.md"), closing(&hunt, folder.path(), Paint::Plain, 120)] {
        assert!(
            report.contains("WARNING  in 1 of") && report.contains("may have tested nothing"),
            "{report}"
        );
    }
}

#[test]
fn a_finding_shows_the_warning_of_its_worst_run_without_the_journal() {
    let mut hunt = hunt();
    hunt.finds[0].figures.warnings.push(crate::tests::warnings::typo());
    assert!(terminal(&hunt, Paint::Plain, 120).contains("may have tested nothing"));
}

#[test]
fn every_format_has_the_limits_of_a_hunt_without_findings() {
    let mut hunt = hunt();
    hunt.finds.clear();
    hunt.pause_s = Some(2.0);
    let page = html(&document(&hunt, Path::new("nowhere")));
    for report in [terminal(&hunt, Paint::Plain, 120), markdown(&hunt), page] {
        assert!(report.contains("says nothing about the faults") && report.contains("too busy"), "{report}");
    }
}

#[test]
fn only_several_findings_have_a_worst_one() {
    let mut hunt = hunt();
    assert!(!markdown(&hunt).contains("worst in"));
    hunt.finds = vec![hunt.finds[0].clone(); 5];
    let report = markdown(&hunt);
    assert!(report.contains("worst in 01-split-brain") && report.contains("Also found: "), "{report}");
}

#[test]
fn text_stays_text() {
    crate::tests::text::assert_stays_text(&hunt(), markdown);
}

#[test]
fn the_terminal_of_a_described_system() {
    insta::assert_snapshot!(terminal(&HuntResult::of("hunt", &sample_of_a_system()), Paint::Plain, 120));
}

#[test]
fn the_name_of_a_find_is_encoded_in_its_link() {
    let mut hunt = hunt();
    "a b#c".clone_into(&mut hunt.finds[0].id);
    let folder = tempfile::tempdir().expect("a folder");
    for report in [markdown(&hunt), html(&document(&hunt, folder.path()))] {
        assert!(report.contains("finds/a%20b%23c.toml"), "{report}");
    }
}

#[test]
fn writes_that_only_other_clients_lost_are_no_figure_of_zero() {
    let stored = include_str!("../../../../tests/host/old_records/hunt/result.json");
    let text = terminal(&serde_json::from_str(stored).unwrap(), Paint::Plain, 120);
    assert!(
        text.contains("Lost by applications      0 ") && text.contains("Lost by other clients     157 "),
        "{text}"
    );
}
