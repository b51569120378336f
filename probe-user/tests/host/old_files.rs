//! Tests that the command still takes files that were written for its first version, and runs that an early version recorded.
//! Do not change these files: a new key must be optional.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use serde_json::{Value, json};

/// Returns the exit code and the output of netsplit.
fn netsplit(arguments: &[&str]) -> (Option<i32>, String) {
    let output =
        Command::new(env!("CARGO_BIN_EXE_netsplit")).args(arguments).env("COLUMNS", "9999").output().unwrap();
    (output.status.code(), String::from_utf8(output.stdout).unwrap())
}

fn report(folder: &Path) -> (Option<i32>, Value) {
    let (code, text) = netsplit(&["report", folder.to_str().unwrap(), "--format", "json"]);
    (code, serde_json::from_str(&text).unwrap_or_else(|error| panic!("{error}: {text}")))
}

#[test]
fn files_for_the_first_version_are_valid() {
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/host/old_files");
    let (code, text) = netsplit(&["check", folder]);
    assert_eq!((code, text.lines().count()), (Some(0), 4), "{text}");
}

#[test]
fn recorded_runs_of_an_early_version_get_the_same_verdict() {
    let sample = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/page/sample");
    let suite = tempfile::tempdir().unwrap();
    fs::copy(sample.join("suite.jsonl"), suite.path().join("suite.jsonl")).unwrap();
    for run in ["primary-isolation-7", "primary-isolation-8"] {
        let run = suite.path().join(run);
        fs::create_dir(&run).unwrap();
        for file in ["events.jsonl", "scenario.toml"] {
            fs::copy(sample.join(file), run.join(file)).unwrap();
        }
        let (code, result) = report(&run);
        assert_eq!((code, &result["verdict"]), (Some(0), &json!("pass")), "{result:#}");
        // If netsplit no longer understood some of the events, transitions would be missing.
        assert!(result["transitions"].as_array().unwrap().len() >= 40, "{result:#}");
        let proven = result["cuts"][0]["edges"].as_array().unwrap();
        assert!(proven.len() == 3 && proven.iter().all(|edge| edge["verdict"] == "confirmed"), "{proven:?}");
    }
    // The first of its three scenarios was not run.
    let (_, result) = report(suite.path());
    assert_eq!(
        (&result["totals"]["passed"], &result["totals"]["not_run"]),
        (&json!(2), &json!(1)),
        "{result:#}"
    );
}

/// Copies these files of `old_records` into a new folder. Returns it, and the folder of the originals.
fn stored(kind: &str, files: &[&str]) -> (tempfile::TempDir, PathBuf) {
    let from = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/host/old_records").join(kind);
    let folder = tempfile::tempdir().unwrap();
    for file in files {
        let to = folder.path().join(kind).join(file);
        fs::create_dir_all(to.parent().unwrap()).unwrap();
        fs::copy(from.join(file), to).unwrap();
    }
    (folder, from)
}

#[test]
fn a_stored_hunt_has_the_same_result() {
    let (folder, from) = stored("hunt", &["hunt.jsonl"]);
    let then: Value = serde_json::from_str(&fs::read_to_string(from.join("result.json")).unwrap()).unwrap();
    assert_eq!(report(&folder.path().join("hunt")), (Some(1), then));
}

#[test]
fn a_summary_begins_with_its_finding_and_fits_a_narrow_terminal() {
    for (kind, finding) in [
        ("hunt", "lost acknowledged"),
        ("comparison", "Too few runs"),
        ("tuning", "recommends nothing yet"),
        ("map-with-failovers", "Hurts now"),
    ] {
        let (folder, from) = stored(kind, &[]);
        assert!(Command::new("cp").arg("-r").arg(from).arg(folder.path()).status().unwrap().success());
        let mut report = Command::new(env!("CARGO_BIN_EXE_netsplit"));
        report.args(["report", "--format", "summary"]).arg(folder.path().join(kind)).env("COLUMNS", "80");
        let text = String::from_utf8(report.output().unwrap().stdout).unwrap();
        assert!(text.lines().take(5).any(|line| line.contains(finding)), "{text}");
        assert!(text.lines().count() <= 30 && text.lines().all(|line| line.chars().count() <= 80), "{text}");
    }
}

#[test]
fn a_stored_map_has_the_same_cells() {
    let (folder, from) = stored("map", &["map.jsonl"]);
    let then: Value = serde_json::from_str(&fs::read_to_string(from.join("cells.json")).unwrap()).unwrap();
    let (code, now) = report(&folder.path().join("map"));
    let tried = now["cuts"].as_array().unwrap().iter().filter(|cut| cut["runs"] != json!([]));
    let cell = |cut: &Value| json!(["id", "tier", "action", "links", "port", "harm"].map(|key| &cut[key]));
    // The order of harm is that of today's severities.
    let with_sorted_harm = |mut cells: Value| {
        for cell in cells.as_array_mut().unwrap() {
            if let Some(harm) = cell[5].as_array_mut() {
                harm.sort_by_key(ToString::to_string);
            }
        }
        cells
    };
    assert_eq!((code, with_sorted_harm(tried.map(cell).collect())), (Some(1), with_sorted_harm(then)));
}

/// One release gave exit code 3 for cuts without a result, and wrote its revision only into the records of the runs.
#[test]
fn an_incomplete_map_keeps_the_exit_code_of_the_release_that_made_its_runs() {
    let (folder, _) = stored("map", &["map.jsonl"]);
    let map = folder.path().join("map");
    let journal = fs::read_to_string(map.join("map.jsonl")).unwrap();
    let entries: Vec<Value> = journal.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let harmless = entries.iter().find(|entry| entry["outcome"]["harm"] == json!([])).unwrap();
    let (begun, surveyed) = (&entries[0], &entries[1]);
    fs::write(map.join("map.jsonl"), format!("{begun}\n{surveyed}\n{harmless}\n")).unwrap();
    let run = map.join(harmless["directory"].as_str().unwrap());
    fs::create_dir(&run).unwrap();
    for (number, code) in [(2, 0), (3, 3)] {
        let event = json!({
            "wall": "2027-01-09T07:20:41Z", "boot_ns": 1, "node": null, "source": "scenario",
            "kind": "revision", "before": null, "after": { "number": number },
        });
        fs::write(run.join("events.jsonl"), format!("{event}\n")).unwrap();
        assert_eq!(report(&map).0, Some(code), "revision {number}");
    }
}

#[test]
fn a_stored_tuning_has_the_same_question() {
    let (folder, _) = stored("tuning", &["tuning.jsonl"]);
    let (code, answer) = report(&folder.path().join("tuning"));
    assert_eq!((code, &answer["state"]), (Some(3), &json!("unfinished")));
    assert_eq!(answer["question"]["today"]["checks"]["inter"], 3000);
}

#[test]
fn a_stored_comparison_has_the_same_numbers() {
    let runs =
        ["drop-1/events.jsonl", "drop-1/scenario.toml", "reset-1/events.jsonl", "reset-1/scenario.toml"];
    let (folder, from) = stored("comparison", &[&["comparison.jsonl"][..], &runs].concat());
    let now = folder.path().join("comparison");
    assert_eq!(report(&now).0, Some(0));
    // A later version may add columns at the end.
    let [then, now] = [from, now].map(|folder| fs::read_to_string(folder.join("runs.csv")).unwrap());
    assert_eq!(now.lines().count(), 3, "{now}");
    assert!(now.lines().zip(then.lines()).all(|(now, then)| now.starts_with(then)), "{now}\n{then}");
}

/// The primary rejects its port by nft, and the kernel holds most ICMP errors back.
#[test]
fn a_stored_run_on_pods_passes() {
    let (folder, _) = stored("pods", &["events.jsonl", "scenario.toml"]);
    let (code, result) = report(&folder.path().join("pods"));
    assert_eq!((code, &result["verdict"]), (Some(0), &json!("pass")), "{result:#}");
    let edges = result["cuts"][0]["edges"].as_array().unwrap();
    assert_eq!(
        edges.iter().filter(|edge| edge["why"].as_str().unwrap().contains("limits their rate")).count(),
        2
    );
    let page = fs::read_to_string(folder.path().join("pods/report.html")).unwrap();
    assert!(page.contains("Service for writes") && page.contains("pod:three/pg-0"));
}

#[test]
fn stored_recordings_tell_the_same_story() {
    for (name, words) in [
        ("recording", "15:25:49 UTC  No writes for 4.6 s. Connections to the leader pg3 were refused."),
        (
            "recording",
            "15:25:49 UTC  Another command applied the cut 46f385 on pg3 (reset tcp to 5432). It held for 4.0 s.",
        ),
        (
            "recording-without-replication",
            "not healthy when the recording ended: pg1: it has not received the WAL",
        ),
        ("recording-in-maintenance", "Patroni is in maintenance mode"),
        ("recording-without-writes", "led for 7.0 s while HAProxy had no primary."),
    ] {
        let (folder, _) = stored(name, &["events.jsonl"]);
        let (code, text) = netsplit(&["report", folder.path().join(name).to_str().unwrap()]);
        // Only this one has a limit for the recovery.
        assert_eq!(code, Some(if name == "recording-without-replication" { 3 } else { 0 }));
        assert!(text.contains(words) && text.contains("\nUNKNOWN"), "{text}");
    }
}

#[test]
fn a_summary_fits_the_terminal() {
    let (folder, _) = stored("recording", &["events.jsonl"]);
    let mut report = Command::new(env!("CARGO_BIN_EXE_netsplit"));
    let output =
        report.arg("report").arg(folder.path().join("recording")).env("COLUMNS", "60").output().unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    let (_, summary) = text.split_once("\nUNKNOWN").unwrap();
    let mut sentences = summary.lines();
    assert!(summary.contains("RTO") && sentences.all(|line| line.chars().count() <= 60), "{summary}");
}
