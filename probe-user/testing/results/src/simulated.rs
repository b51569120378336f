//! Simulated runs. Each commit makes the record with its own runner.

use std::{fs, path::Path};

use netsplit_check::verdict::RunResult;
use netsplit_report::{Paint, terminal};
use netsplit_run::{hunt::TrialOutcome, map::MapOutcome, policy_run::RunTimes};
use netsplit_simulator::{Case, Run, simulate};
use serde_json::{Value, json};

use crate::Failure;

/// Writes the summary and the result of one seed, and what a hunt and a map would make of that run.
pub(crate) fn write(seed: u64, out: &Path) -> Result<(), Failure> {
    let Run { case, events, result: whole, .. } = simulate(Case::draw(seed));
    let mut json = serde_json::to_value(&whole)?;
    forget_lines(&mut json);
    // The JSON of the figures lacks what `metrics` has.
    let mut result =
        RunResult { figures: whole.figures, groups: whole.groups, ..serde_json::from_value(json)? };
    // The simulator takes the date from the real clock.
    result.started = None;
    let inventory = case.inventory();
    let results = json!({
        "run": result,
        "hunt": TrialOutcome::of(result.clone(), &events, &inventory),
        "map": MapOutcome::of(result.clone(), &inventory, RunTimes::of(&inventory, None), None),
    });
    fs::create_dir_all(out)?;
    let text = format!("{}\n{results:#}\n", terminal(&result, Paint::Plain));
    Ok(fs::write(out.join(format!("seed-{seed}.txt")), text)?)
}

/// Removes the links to events. A new kind of event shifts their lines, and changes no result.
fn forget_lines(json: &mut Value) {
    match json {
        Value::Array(values) => values.iter_mut().for_each(forget_lines),
        Value::Object(fields) => {
            fields.remove("line");
            fields.values_mut().for_each(forget_lines);
        }
        _ => {}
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
