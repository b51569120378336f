//! Tests that a 0 is neither amber nor "worst".

use super::{of_find, of_run, worst};
use crate::{Tone, document::Tile};
use netsplit_check::verdict::RunResult;
use netsplit_history::{Figure, Figures, Uncounted};
use netsplit_scenario::Scenario;
use netsplit_stories::Story;

fn judged(story: &Story) -> RunResult {
    let text = "title = 't'\nexpect = []\nstep = [{ wait = '1s' }]";
    RunResult::of("r", &Scenario::parse("s.toml", "s", text).unwrap(), &story.events)
}

fn quiet_run() -> RunResult {
    judged(&Story::healthy().writing(-8.0, 5.0).rows(5.5, &[]).over(6.0, 1, None))
}

fn figure(value: f64, at_least: bool, limit: f64) -> Figure {
    Figure { value: Some(value), at_least, ..Figure::unknown("a node was not seen") }.judge(Some(limit))
}

fn worst_of(runs: &[(&'static str, Figures)]) -> Vec<Tile> {
    worst(&runs.iter().map(|(name, figures)| (*name, None, figures)))
}

/// Returns the tiles of a run, of a find, and of a suite with that run.
fn in_every_result(run: &RunResult) -> [Vec<Tile>; 3] {
    [of_run(run), of_find(&run.figures, "a"), worst_of(&[("a", run.figures.clone())])]
}

fn other_client() -> Uncounted {
    let client = "patient".to_owned();
    Uncounted { client, outage: None, outage_at_least: false, lost_writes: 0, seen_then_lost: 0 }
}

#[test]
fn a_zero_that_is_a_lower_bound_says_so_without_a_colour() {
    let mut run = quiet_run();
    run.figures.split_brain = figure(0.0, true, 0.0);
    run.figures.stored_twice = Some(figure(0.0, true, 0.0));
    for tiles in in_every_result(&run) {
        for (tile, value) in [(&tiles[2], "at least 0 s"), (&tiles[3], "at least 0")] {
            assert_eq!((tile.value.as_str(), tile.tone, tile.needed), (value, Tone::Step, true));
            assert!(!tile.note.contains("worst") && !tile.note.contains("every run"), "{}", tile.note);
        }
    }
}

#[test]
fn an_undecided_zero_hides_no_value_of_another_run() {
    let with = |split_brain| {
        let mut figures = quiet_run().figures;
        figures.split_brain = split_brain;
        figures
    };
    let runs = [("a", with(figure(0.0, true, 60.0))), ("b", with(figure(22.0, false, 60.0)))];
    let tile = &worst_of(&runs)[2];
    assert_eq!((&*tile.value, &*tile.note), ("22.0 s", "worst in b; only a lower bound in 1 run"));
}

#[test]
fn the_number_of_other_clients_is_amber_in_place_of_a_zero() {
    let mut run = quiet_run();
    run.figures.outage.value = Some(0.0);
    run.figures.uncounted = vec![Uncounted { outage: Some(25.0), seen_then_lost: 3, ..other_client() }];
    for tiles in in_every_result(&run) {
        let amber = tiles.iter().filter(|tile| tile.tone == Tone::Change);
        let amber: Vec<_> = amber.map(|tile| (&*tile.name, &*tile.value)).collect();
        assert_eq!(amber, [("Other clients waited", "25.0 s"), ("Rows read and then lost", "3")]);
        assert_eq!([tiles[0].tone, tiles[1].tone], [Tone::Step; 2]);
    }
}

#[test]
fn writes_that_only_other_clients_lost_have_their_own_number() {
    let story =
        Story::healthy().with_clients().writing(-8.0, 9.0).others_write("beside-pg1", "pg1", -8.0, 5.0);
    let story = story.others_write("new-connections", "pg1", -8.0, 9.0);
    let run =
        judged(&story.kept(10.0, |client, end| client != "beside-pg1" || end < 0.0).over(11.0, 1, None));
    for tiles in in_every_result(&run) {
        let rpo = tiles.iter().find(|tile| tile.term == "RPO").unwrap();
        assert_eq!((&*rpo.name, &*rpo.value, rpo.tone), ("Lost by applications", "0", Tone::Step));
        let others = tiles.iter().find(|tile| tile.term == "not in the RPO").unwrap();
        assert_eq!(
            (&*others.name, &*others.value, others.tone),
            ("Lost by other clients", "10", Tone::Change)
        );
    }
}
