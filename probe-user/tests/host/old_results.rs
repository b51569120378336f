//! Opens the runs, suites and comparisons that earlier releases stored, and compares each with the `result.json` that they wrote.
//! Do not change these files. Each archive has the name of its commit.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use serde_json::{Value, json};
use tempfile::TempDir;

/// The fields that explain a result. They may improve.
const EXPLANATIONS: [&str; 4] = ["causes", "phases", "not_checked", "explained_first"];

pub(crate) fn unpacked(release: &str) -> TempDir {
    let archive = format!("{}/tests/host/old_results/{release}.tar.gz", env!("CARGO_MANIFEST_DIR"));
    let folder = tempfile::tempdir().unwrap();
    assert!(
        Command::new("tar").args(["-xzf", &archive, "-C"]).arg(folder.path()).status().unwrap().success()
    );
    folder
}

fn summary(folder: &Path) -> String {
    let mut report = Command::new(env!("CARGO_BIN_EXE_netsplit"));
    let output =
        report.args(["report", "--format", "summary"]).arg(folder).env("COLUMNS", "9999").output().unwrap();
    String::from_utf8(output.stdout).unwrap()
}

fn read(file: &Path) -> Value {
    serde_json::from_slice(&fs::read(file).unwrap()).unwrap()
}

/// Returns the result of a folder, and those of its runs.
fn results(folder: &Path) -> Vec<(PathBuf, Value)> {
    let runs = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let files = runs.chain([folder.to_owned()]).map(|folder| folder.join("result.json"));
    files.filter(|file| file.exists()).map(|file| (file.clone(), read(&file))).collect()
}

/// Lists what `now` lacks of `then`, or has with another value. It may have more fields, more items at the end of a list, and other words.
fn differences(place: &str, then: &Value, now: Option<&Value>) -> Vec<String> {
    match (then, now) {
        (Value::Object(fields), Some(now @ Value::Object(_))) => fields
            .iter()
            .filter(|(name, _)| !EXPLANATIONS.contains(&name.as_str()))
            .flat_map(|(name, then)| differences(&format!("{place}.{name}"), then, now.get(name)))
            .collect(),
        (Value::Array(items), Some(now @ Value::Array(_))) => items
            .iter()
            .enumerate()
            .flat_map(|(index, then)| differences(&format!("{place}[{index}]"), then, now.get(index)))
            .collect(),
        (Value::String(old), Some(Value::String(new))) if old.contains(' ') || new.contains(' ') => {
            Vec::new()
        }
        _ if now == Some(then) => Vec::new(),
        _ => vec![format!("{place} was {then}, and is {now:?}")],
    }
}

#[test]
fn stored_results_keep_their_verdicts_and_numbers() {
    for release in ["9d3bd6a", "283ef39", "6eed1ce"] {
        let stored = unpacked(release);
        for kind in ["run", "suite", "comparison"] {
            let folder = stored.path().join(kind);
            let old = results(&folder);
            assert!(!old.is_empty());
            for (file, _) in &old {
                fs::remove_file(file).unwrap();
            }
            summary(&folder);
            for (file, then) in old {
                assert_eq!(
                    differences("", &then, Some(&read(&file))),
                    [""; 0],
                    "{release}: {}",
                    file.display()
                );
            }
        }
    }
}

#[test]
fn a_result_with_another_verdict_is_kept_and_named() {
    let stored = unpacked("9d3bd6a");
    let (suite, run) = (stored.path().join("suite"), stored.path().join("suite/standby-process-1"));
    assert!(!summary(&run).contains("stored as") && !run.join("result.first.json").exists());

    let mut failed = read(&run.join("result.json"));
    (failed["verdict"], failed["reason"]) = (json!("fail"), json!("a guess"));
    fs::write(run.join("result.json"), failed.to_string()).unwrap();
    let of_suite = read(&suite.join("result.json"));
    for _ in 0..2 {
        let said = summary(&run);
        summary(&suite);
        assert!(said.contains("was stored as FAIL") && said.contains("a guess"), "{said}");
        assert_eq!(read(&run.join("result.json"))["verdict"], "pass");
        assert_eq!(read(&run.join("result.first.json")), failed);
        assert_eq!(read(&suite.join("result.first.json")), of_suite);
    }
}

#[test]
fn the_result_of_a_suite_is_kept_if_a_record_is_gone() {
    let stored = unpacked("9d3bd6a");
    let suite = stored.path().join("suite");
    let first = read(&suite.join("result.json"));
    fs::remove_file(suite.join("standby-process-1/events.jsonl")).unwrap();
    summary(&suite);
    assert_eq!(read(&suite.join("result.first.json")), first);
}
