//! Simulated runs. Each commit makes the record with its own runner.

use std::{fs, path::Path};

use jiff::Timestamp;
use netsplit_judge::{
    hunt::TrialOutcome,
    map::{Outcome, Times},
    scenario::{PreparedScenario, Scenario},
    verdict::RunResult,
};
use netsplit_model::events::Event;
use netsplit_report::{Paint, terminal};
use netsplit_simulator::{Case, record_of};
use serde_json::json;

use crate::Failure;

/// Writes the summary and the result of one seed, and what a hunt and a map would make of that run.
pub(crate) fn write(seed: u64, out: &Path) -> Result<(), Failure> {
    let case = Case::draw(seed);
    let scenario = Scenario::parse("simulation.toml", "simulation", &case.scenario())?;
    let prepared = PreparedScenario::new(scenario, Path::new("."))?;
    let mut events = record_of(&case, &prepared);
    set_dates(&mut events);

    let inventory = case.inventory();
    let result = RunResult::of("simulation", prepared.scenario(), &events);
    let results = json!({
        "run": result,
        "hunt": TrialOutcome::of(result.clone(), &events, &inventory),
        "map": Outcome::of(result.clone(), &inventory, Times::of(&inventory, None), None),
    });
    fs::create_dir_all(out)?;
    let text = format!("{}\n{results:#}\n", terminal(&result, Paint::Plain));
    Ok(fs::write(out.join(format!("seed-{seed}.txt")), text)?)
}

/// Lets the dates follow the virtual time. The simulator takes them from the real clock.
fn set_dates(events: &mut [Event]) {
    let Some(start) = events.iter().map(|event| event.boot_ns).min() else { return };
    for event in events {
        event.wall = Timestamp::UNIX_EPOCH + event.boot_ns.since(start);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seed_always_gives_the_same_file() {
        let (first, second) =
            (tempfile::tempdir().expect("a folder"), tempfile::tempdir().expect("a folder"));
        for seed in 0..5 {
            let file_in = |folder: &Path| {
                write(seed, folder).expect("a simulated run");
                fs::read_to_string(folder.join(format!("seed-{seed}.txt"))).expect("its file")
            };
            let text = file_in(first.path());
            assert!(text.contains("\"verdict\""), "{text}");
            assert_eq!(text, file_in(second.path()));
        }
    }
}
