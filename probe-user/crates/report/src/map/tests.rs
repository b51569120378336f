//! Tests every format with a part of a real map.

use super::{cell, details, document, grade::Grade, listing, terminal, write};
use crate::{Paint, Tone};
use netsplit_run::map::{CutHarm, CutResult, MapJournalEntry, MapResult};
use netsplit_scenario::Scenario;

fn journal() -> Vec<MapJournalEntry> {
    let lines = include_str!("../../../../tests/host/old_records/map/map.jsonl").lines();
    lines.map(|line| serde_json::from_str(line).unwrap()).collect()
}

fn map() -> MapResult {
    MapResult::of("map", &journal())
}

fn map_with_failovers() -> MapResult {
    let lines = include_str!("../../../../tests/host/old_records/map-with-failovers/map.jsonl").lines();
    let entries: Vec<MapJournalEntry> = lines.map(|line| serde_json::from_str(line).unwrap()).collect();
    MapResult::of("map", &entries)
}

fn markdown(map: &MapResult) -> String {
    crate::document::markdown::markdown(&document(map))
}

fn html(map: &MapResult) -> String {
    crate::document::html::html(&document(map))
}

fn every_format(map: &MapResult) -> [String; 3] {
    [details(map, Paint::Plain, 200) + &terminal(map, Paint::Plain, 200), markdown(map), html(map)]
}

#[test]
fn the_details_on_a_terminal() {
    insta::assert_snapshot!(details(&map_with_failovers(), Paint::Plain, 120));
}

#[test]
fn the_summary_proposes_each_change_once() {
    let mut map = map();
    let advice =
        map.cuts.iter().find(|cut| cut.id == "links-25").unwrap().worst_run().unwrap().1.advice.clone();
    for outcome in map.cuts.iter_mut().flat_map(|cut| &mut cut.runs).flat_map(|run| &mut run.outcome) {
        outcome.advice.clone_from(&advice);
    }
    let text = terminal(&map, Paint::Plain, 100);
    assert_eq!(text.matches("Change: `synchronous_mode=true` makes").count(), 1, "{text}");
}

#[test]
fn no_sign_contradicts_the_timeline() {
    for grade in Grade::EACH {
        assert!(![Tone::Good.symbol(), Tone::Change.symbol()].contains(&grade.sign()), "{grade:?}");
    }
    for report in every_format(&map()) {
        assert!(report.contains("▼ no writes until the cut ends") && !report.contains('▲'), "{report}");
    }
}

#[test]
fn every_format_says_that_a_map_is_not_complete_and_why_a_cut_is_unknown() {
    for report in every_format(&map()) {
        assert!(report.contains("It is NOT complete") && report.contains("stalled"), "{report}");
    }
}

#[test]
fn unknown_lost_writes_are_no_negative_zero() {
    let mut map = map();
    for outcome in map.cuts.iter_mut().flat_map(|cut| &mut cut.runs).flat_map(|run| &mut run.outcome) {
        outcome.figures.lost_writes.value = None;
        outcome.figures.uncounted.clear();
    }
    let [in_terminal, in_markdown, _] = every_format(&map);
    for report in [in_terminal, in_markdown] {
        assert!(!report.contains("-0 ") && !report.contains("0 WRITES LOST"), "{report}");
    }
}

#[test]
fn the_terminal() {
    let text = terminal(&map(), Paint::Plain, 100);
    assert!(text.lines().count() <= 30, "{text}");
    insta::assert_snapshot!(text);
}

#[test]
fn the_markdown() {
    insta::assert_snapshot!(markdown(&map()));
}

#[test]
fn a_map_without_runs_shows_nothing_as_survived() {
    let mut entries = journal();
    entries.retain(|entry| !matches!(entry, MapJournalEntry::Tried(_)));
    let planned = MapResult::of("map", &entries);
    assert!(planned.complete.is_empty() && planned.cuts.iter().all(|cut| cut.harm.is_none()));
    insta::assert_snapshot!(listing(&planned, false));
    for result in [planned, MapResult::of("map", &entries[..1])] {
        let text = terminal(&result, Paint::Plain, 100) + &markdown(&result);
        assert!(!text.contains("survived") && !text.contains("no harm now"), "{text}");
        assert!(!html(&result).contains("td class=\"safe\""));
    }
}

#[test]
fn a_warning_of_a_run_is_in_every_format() {
    let mut entries = journal();
    for entry in &mut entries {
        if let MapJournalEntry::Tried(trial) = entry
            && let Some(outcome) = &mut trial.outcome
        {
            outcome.figures.warnings.push(crate::tests::warnings::typo());
        }
    }
    let result = MapResult::of("map", &entries);
    for report in [terminal(&result, Paint::Plain, 100), markdown(&result), html(&result)] {
        assert!(report.contains("WARNING  in ") && report.contains("may have tested nothing"), "{report}");
    }
    assert!(html(&result).contains("its run has a warning"));
}

#[test]
fn a_cell_says_that_its_runs_differ() {
    let mut entries = journal();
    let mut outcomes = entries.iter_mut().filter_map(|entry| match entry {
        MapJournalEntry::Tried(trial) => trial.outcome.as_mut(),
        _ => None,
    });
    let first = outcomes.next().unwrap();
    (first.harm, first.has_failover) = (Vec::new(), true);
    let text = terminal(&MapResult::of("map", &entries), Paint::Plain, 200);
    assert!(text.contains("TWO PRIMARIES (1 of 2 runs; another: failover, "), "{text}");
}

#[test]
fn a_survived_cell_names_a_failover_that_only_one_run_had() {
    let mut cut = map().cuts.into_iter().find(CutResult::is_survived).unwrap();
    let mut other = cut.worst_run().unwrap().0.clone();
    other.outcome.as_mut().unwrap().has_failover ^= true;
    cut.runs.splice(..0, [other.clone(), other]);
    let words = cell::of_cut(&cut);
    assert!(words.contains("failover") && words.contains("1 of 3 runs"), "{words}");
}

#[test]
fn each_cut_with_a_result_has_a_scenario() {
    let (folder, map) = (tempfile::tempdir().unwrap(), map());
    write(folder.path(), &map).unwrap();
    for cut in &map.cuts {
        let text = std::fs::read_to_string(folder.path().join(format!("cuts/{}.toml", cut.id)));
        assert_eq!(text.is_ok(), cut.harm.is_some(), "{}", cut.id);
        if let Ok(text) = text {
            assert!(Scenario::parse(&cut.id, &cut.id, &text).unwrap().title.starts_with(&cut.title));
        }
    }
}

#[test]
fn names_stay_text() {
    let mut map = map();
    map.machines.0[0].name = "<script>alert(1)</script>".to_owned();
    assert!(!html(&map).contains("<script>alert"));
}

#[test]
fn a_cut_under_which_a_place_cannot_write_is_not_called_harmless() {
    let mut cut = map().cuts.into_iter().find(|cut| cell::of_cut(cut) == "no harm now (1 run)").unwrap();
    let place = r#"{"name": "n2", "is_site": false, "outage": 14, "outage_at_least": true, "stranded": 0, "cut_off": 14}"#;
    cut.runs[0].outcome.as_mut().unwrap().figures.places.push(serde_json::from_str(place).unwrap());
    assert_eq!(cell::of_cut(&cut), "only isolated clients stop (1 run)");
}

#[test]
fn a_line_for_several_actions_says_whose_figure_it_has() {
    let dropped = map().cuts.into_iter().find(|cut| cell::of_cut(cut).starts_with("failover, 16 s")).unwrap();
    let mut slower = dropped.clone();
    slower.runs[0].outcome.as_mut().unwrap().figures.outage.value = Some(25.0);
    assert_eq!(
        cell::by_result(&[&dropped, &slower])[0].0,
        "failover, 16 s (2 runs; measured with drop; needs more)"
    );
    assert_eq!(cell::by_result(&[&dropped, &dropped])[0].0, "failover, 16 s (2 runs; needs more)");
}

#[test]
fn a_map_without_a_reader_says_what_it_has_not_seen() {
    let mut map = map();
    assert!(!terminal(&map, Paint::Plain, 100).contains("needs a reader"));
    for outcome in map.cuts.iter_mut().flat_map(|cut| &mut cut.runs).flat_map(|run| &mut run.outcome) {
        outcome.figures.stale_reads = None;
    }
    for text in [terminal(&map, Paint::Plain, 100), markdown(&map), html(&map)] {
        assert!(text.contains("needs a reader"), "{text}");
    }
}

#[test]
fn a_stored_map_has_its_three_classes_with_the_hidden_cuts_first() {
    let (folder, map) = (tempfile::tempdir().unwrap(), map_with_failovers());
    insta::assert_snapshot!("three_classes", terminal(&map, Paint::Plain, 120));
    let page = html(&map);
    assert_eq!(page.matches("td class=\"safe\"").count(), 2, "one cut, now and at the next failover");
    assert!(page.contains("the cut standby never took over") && page.contains("netsplit paths"));
    write(folder.path(), &map).unwrap();
    for cut in map.cuts.iter().filter_map(CutResult::at_next_failover) {
        let text = std::fs::read_to_string(folder.path().join(format!("cuts/{}.toml", cut.id))).unwrap();
        assert!(Scenario::parse("s", "s", &text).unwrap().title.ends_with("then the leader fails"));
    }
}

#[test]
fn one_failed_election_among_four_can_be_a_split_vote() {
    let mut cut = map().cuts.into_iter().find(CutResult::is_survived).unwrap();
    cut.runs = vec![cut.worst_run().unwrap().0.clone(); 4];
    cut.harm = Some(vec![CutHarm::OUTAGE_UNTIL_HEALED]);
    let failed = cut.runs[0].outcome.as_mut().unwrap();
    failed.harm.push(CutHarm::OUTAGE_UNTIL_HEALED);
    failed.takeover = serde_json::from_str(r#"{"is_hidden": true, "oldest_lost_s": 0}"#).unwrap();
    assert!(cell::of_cut(&cut).contains("1 of 4 runs, which can be a split vote"));
    cut.runs[1] = cut.runs[0].clone();
    assert!(!cell::of_cut(&cut).contains("split vote"));
}
