//! `report NEW --against OLD`, with the record of an early release.

use std::{fs, path::Path};

use super::netsplit;

/// Copies the sample run, and adds an expectation for each of these conditions. The run has a failover.
fn run_that_expects(conditions: &[&str]) -> tempfile::TempDir {
    let sample = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/page/sample");
    let folder = tempfile::tempdir().unwrap();
    fs::copy(sample.join("events.jsonl"), folder.path().join("events.jsonl")).unwrap();
    let mut parts = vec![fs::read_to_string(sample.join("scenario.toml")).unwrap()];
    parts.extend(conditions.iter().map(|that| format!("[[expect]]\nthat = '{that}'\nname = 'my-{that}'")));
    fs::write(folder.path().join("scenario.toml"), parts.join("\n")).unwrap();
    folder
}

#[test]
fn only_a_new_finding_fails_a_nightly_job() {
    let good = run_that_expects(&[]);
    let known = run_that_expects(&["leader-unchanged"]);
    let known_again = run_that_expects(&["leader-unchanged"]);
    let further = run_that_expects(&["leader-unchanged", "writes-continue"]);
    let empty = tempfile::tempdir().unwrap();
    for (new, old, code, words) in [
        (&known, &good, 1, "WORSE         verdict: "),
        (&known_again, &known, 0, "Not worse, but not passed: "),
        (&further, &known, 1, "WORSE         expectation my-writes-continue was met: not checked → no"),
        (&good, &known, 0, "NOT WORSE than "),
        (&good, &empty, 2, ""),
    ] {
        let output = netsplit(&["report"]).arg(new.path()).arg("--against").arg(old.path()).output().unwrap();
        let text = String::from_utf8_lossy(&output.stdout);
        assert!(output.status.code() == Some(code) && text.contains(words), "{output:?}");
        assert_eq!(fs::read_dir(new.path()).unwrap().count(), 2, "it has written a file");
    }
}
