//! Tests comparisons on real clusters side by side. The report shows what differs, an interrupted comparison still writes its
//! report, and no lab is left.

use std::{
    fs,
    process::{Child, Stdio},
    time::Duration,
};

use netsplit_check::verdict::RunResult;
use netsplit_run::compare::{Comparison, JOURNAL, Reading};
use netsplit_spec::cluster::LocalConnection;
use rustix::process::Signal;

use crate::{
    fixture::{Name, report, result, spawn, wait_for_words},
    harness::{netsplit_command, signal},
};

/// A cut of the REST API that is too short for Patroni to react to, so the test is quick. It is known what a client meets
/// during the cut.
pub(crate) const SCENARIO: &str = r#"
title = "The primary's REST API is cut for a moment"
[[step]]
as = "cut"
[[step.rule]]
node = "@leader"
ports = [8008]
action = "drop"
[[step]]
wait = "3s"
[[step]]
revert = true
[[step]]
wait = "1s"
[[expect]]
that = "leader-unchanged"
"#;

/// A comparison and its labs. The labs are removed at the end, even if the test fails.
struct Bench {
    folder: tempfile::TempDir,
    name: Name,
    labs: u32,
    /// The scenario's file, or nothing for its folder.
    file: &'static str,
}

impl Bench {
    fn new(what: &str, labs: u32) -> Self {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("moment.toml"), SCENARIO).unwrap();
        Self { folder, name: Name::new(&format!("cmp-{what}")), labs, file: "moment.toml" }
    }

    fn compare(&self, vary: &str, more: &[&str]) -> Child {
        spawn(
            netsplit_command()
                .arg("compare")
                .arg(self.folder.path().join(self.file))
                .args(["--vary", vary, "--lab", "fast", "--name", self.name.0.as_str(), "--out"])
                .arg(self.out())
                .args(["--labs", &self.labs.to_string()])
                .args(more)
                .stdout(Stdio::piped())
                .stderr(Stdio::piped()),
        )
    }

    fn has_logs(&self, comparison: &Comparison) -> bool {
        let mut runs = comparison.cells.iter().flat_map(|cell| &cell.runs).filter(|run| run.counts);
        runs.any(|run| {
            fs::read_to_string(self.out().join(&run.directory).join("events.jsonl"))
                .unwrap()
                .contains(r#""source":"log""#)
        })
    }

    fn out(&self) -> std::path::PathBuf {
        self.folder.path().join("out")
    }
}

#[test]
fn two_labs_side_by_side_tell_a_drop_from_a_reset() {
    let bench = Bench::new("two", 2);
    let output =
        bench.compare("action=drop,reset", &["--repeat", "2", "--seed", "1"]).wait_with_output().unwrap();
    let said = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(0), "{said}");
    let comparison: Comparison = result(&bench.out());
    assert_eq!(comparison.counted(), (4, 4), "{said}");
    assert!(bench.has_logs(&comparison));
    let seconds = |cell: usize, measure: &str| match comparison.cells[cell].runs[0].readings[measure] {
        Reading::Number(seconds) => seconds,
        other => panic!("{measure} is {other:?}"),
    };
    // A client whose packets are dropped waits. A client whose connection is reset knows at once.
    assert!(seconds(0, "rest_timeouts") > 1.0 && seconds(1, "rest_timeouts") < 0.5, "{said}");
    let refused = seconds(1, "rest_refusals") + seconds(1, "rest_resets");
    assert!(refused > 1.0, "{said}");
    assert!(comparison.cells.iter().all(|cell| cell.runs[0].readings["new_leader"] == Reading::NEVER));
    let labs: std::collections::BTreeSet<_> =
        comparison.cells.iter().flat_map(|cell| &cell.runs).map(|run| run.lab.clone()).collect();
    assert_eq!(labs.len(), 2, "both labs had runs: {labs:?}");

    // `netsplit report` makes all files again from the record, with the same content.
    let page = fs::read_to_string(bench.out().join("report.html")).unwrap();
    for file in ["result.json", "report.html", "report.md", "runs.csv", "summary.csv"] {
        fs::remove_file(bench.out().join(file)).unwrap();
    }
    let again = report(&bench.out());
    assert_eq!(again.status.code(), Some(0));
    assert_eq!(result::<Comparison>(&bench.out()), comparison);
    assert_eq!(fs::read_to_string(bench.out().join("report.html")).unwrap(), page);
    assert!(String::from_utf8_lossy(&again.stdout).contains("REST API timed out"));
    assert_eq!(bench.name.labs(), [], "labs stay");
}

#[test]
fn a_field_of_the_lab_is_varied_by_labs_that_differ_in_it() {
    let bench = Bench { file: "", ..Bench::new("lab", 1) };
    let output = bench.compare("local=tcp,socket", &["--repeat", "1"]).wait_with_output().unwrap();
    let said = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(0), "{said}");
    let comparison: Comparison = result(&bench.out());
    assert_eq!(comparison.counted(), (2, 2), "{said}");
    let asked = comparison.cells.iter().map(|cell| {
        let run = &cell.runs[0];
        let result: RunResult = result(&bench.out().join(&run.directory));
        let local = result.environment.and_then(|environment| environment.lab).and_then(|lab| lab.local);
        (cell.levels[0].clone(), run.lab.clone(), local)
    });
    let lab = |kind: &str| format!("{}-1-{kind}", bench.name.0);
    let wanted = [
        ("tcp".to_owned(), lab("tcp"), Some(LocalConnection::Tcp)),
        ("socket".to_owned(), lab("socket"), Some(LocalConnection::Socket)),
    ];
    assert_eq!(asked.collect::<Vec<_>>(), wanted, "{said}");
    assert_eq!(comparison.environments.len(), 2, "two kinds of clusters");
    let table = String::from_utf8_lossy(&output.stdout);
    assert!(
        table.lines().any(|line| line.split_whitespace().eq(["scenario", "local=tcp", "local=socket"])),
        "{table}"
    );
    assert!(table.lines().any(|line| line.trim_start().starts_with("moment ")), "{table}");
    assert_eq!(bench.name.labs(), [], "labs stay");
}

#[test]
fn an_interrupt_reverts_reports_and_removes_the_labs() {
    let bench = Bench::new("int", 1);
    let child = bench.compare("action=drop,reset", &["--repeat", "50", "--no-logs"]);
    wait_for_words(&bench.out().join(JOURNAL), "\"ran\"", Duration::from_mins(3));
    signal(child.id(), Signal::INT);
    let output = child.wait_with_output().unwrap();
    assert_eq!(output.status.code(), Some(130), "{}", String::from_utf8_lossy(&output.stderr));
    let comparison: Comparison = result(&bench.out());
    assert!(comparison.interrupted && comparison.counted().0 >= 1);
    assert!(!bench.has_logs(&comparison));
    assert_eq!(bench.name.labs(), [], "labs stay");
}

/// Runs the command that the report prints. The change must prevent the outage.
#[test]
fn the_advice_of_failsafe_mode_keeps_a_primary_without_the_store() {
    let bench = Bench::new("safe", 1);
    // If the cut begins just after a renewal, the rest of that round fails first, and only the next one demotes.
    let scenario = "title = 'The primary loses the store'\n[[step]]\n[[step.rule]]\nnode = '@leader'\ndirection = 'out'\n\
        peer_ports = [2379]\naction = 'drop'\n[[step]]\nwait = '17s'\n[[step]]\nrevert = true\n\
        [[expect]]\nthat = 'writes-continue'";
    let (file, first) = (bench.folder.path().join("store.toml"), bench.folder.path().join("first"));
    fs::write(&file, scenario).unwrap();
    let name = ["--name", bench.name.0.as_str()];
    let mut run = netsplit_command();
    run.arg("run").arg(&file).args(["--lab", "fast"]).args(name).arg("--out").arg(&first);
    let said = run.output().unwrap().stderr;
    let causes = result::<RunResult>(&first).causes;
    let advice = causes.into_iter().find_map(|cause| cause.change);
    let advice = advice.unwrap_or_else(|| panic!("{}", String::from_utf8_lossy(&said)));
    assert_eq!(advice.setting, "failsafe_mode=true");

    let words = shlex::split(advice.command.as_ref().unwrap()).unwrap();
    let mut compare = netsplit_command();
    compare.current_dir(&first).args(&words[1..]).args(["--repeat", "1"]).args(name);
    let output = compare.arg("--out").arg(bench.out()).output().unwrap();
    assert_eq!(output.status.code(), Some(0), "{}", String::from_utf8_lossy(&output.stderr));
    let comparison: Comparison = result(&bench.out());
    let outage = |cell: usize| comparison.cells[cell].runs[0].readings["writes_stopped"].counted().unwrap();
    assert!(outage(0) >= 2.0 && outage(1) < 2.0, "{} s, then {} s", outage(0), outage(1));
    assert_eq!(bench.name.labs(), [], "labs stay");
}
