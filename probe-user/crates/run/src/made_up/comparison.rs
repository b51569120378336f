//! A made-up comparison, for tests.

use std::{collections::BTreeMap, path::Path};

use jiff::Timestamp;

use crate::{
    compare::{Comparison, ComparisonJournalEntry, ComparisonSettings, Variant, design::design, variants},
    made_up::system,
};
use netsplit_check::verdict::RunResult;
use netsplit_scenario::Scenario;
use netsplit_stories::Story;

/// Returns a comparison of three actions and two ports, with five runs each on one lab.
pub fn sample() -> Comparison {
    let (settings, variants) = planned(&["action=drop,reject,reset", "ports=5432,8008"], 5, 1);
    compared(settings, &variants, |directory, variant, jitter| {
        made_up(directory, &variant.name, variant.prepared.scenario(), jitter)
    })
}

/// Returns a comparison on a described system. Only with `drop`, its old leader stays writable and loses writes.
pub fn sample_of_a_system() -> Comparison {
    let (settings, variants) = planned(&["action=drop,reset"], 4, 1);
    compared(settings, &variants, |directory, variant, _| {
        let story = system::story(&system::cluster(), None, variant.name == "drop");
        RunResult::of(directory, variant.prepared.scenario(), &story.events)
    })
}

/// Makes a comparison of the runs that `run` returns for a directory, a variant and a jitter.
fn compared(
    settings: ComparisonSettings,
    variants: &[Variant],
    run: impl Fn(&str, &Variant, f64) -> RunResult,
) -> Comparison {
    let planned = design(variants.len(), settings.repeat, settings.seed);
    let mut entries = vec![ComparisonJournalEntry::Begun { at: Timestamp::UNIX_EPOCH, settings }];
    let mut runs = BTreeMap::new();
    for (number, turn) in (1..).zip(planned) {
        let variant = &variants[turn.cell];
        let directory = format!("{}-{}", variant.name, turn.repetition);
        runs.insert(directory.clone(), run(&directory, variant, f64::from(number) / 10.0));
        entries.push(ComparisonJournalEntry::Ran {
            cell: turn.cell,
            repetition: turn.repetition,
            turn: runs.len(),
            lab: "lab-1".to_owned(),
            directory,
            took_s: 60.0,
            error: None,
        });
    }
    entries.push(ComparisonJournalEntry::Ended { took_s: 1800.0, interrupted: false, stopped: None });
    Comparison::of("out", &entries, &runs)
}

/// Returns the settings for these factors, and the variants of a scenario that cuts the leader off.
pub(crate) fn planned(vary: &[&str], repeat: u32, labs: u32) -> (ComparisonSettings, Vec<Variant>) {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("src/made_up/cut.toml");
    let factors: Vec<_> = vary.iter().map(|text| text.parse().expect("a good factor")).collect();
    let variants = variants(&file, &factors).expect("good factors");
    let settings = ComparisonSettings {
        scenario: "cut".to_owned(),
        title: "A cut".to_owned(),
        description: None,
        factors,
        cells: variants.iter().map(|variant| variant.levels.clone()).collect(),
        repeat,
        seed: 7,
        labs,
    };
    (settings, variants)
}

/// Returns a run: after `drop`, another node becomes primary in about twenty seconds; after `reset`, none does.
pub(crate) fn made_up(name: &str, variant: &str, scenario: &Scenario, jitter: f64) -> RunResult {
    let story = Story::healthy()
        .writing(-8.0, 0.0)
        .step(-0.1, 0, "apply cut", "begin")
        .applied(0.0, "pg1")
        .step(0.1, 0, "apply cut", "end")
        .hit(0.5, "pg1", 0.0, 9);
    let story = if variant.starts_with("reset") {
        story.writing(0.1, 50.0)
    } else {
        story
            .write(2.0, 2.0, "unknown")
            .silent(3.0 + jitter, "pg1")
            .server(4.0 + jitter, "pg1", "primary", "DOWN")
            .leader(20.0 + jitter, None)
            .leader(22.0 + jitter, Some("pg2"))
            .writing(25.0 + jitter, 50.0)
            .rest(44.0 + jitter, "pg1", "replica")
            .server(45.0 + jitter, "pg1", "replica", "UP")
    };
    let story = story.step(40.0, 1, "revert", "begin").reverted(40.0, "pg1").step(40.0, 1, "revert", "end");
    let mut events = story.rows(60.0, &[]).over(61.0, 2, None).events;
    events.sort_by_key(|event| event.boot_ns);
    RunResult::of(name, scenario, &events)
}
