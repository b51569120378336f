//! Tests whole suites on a real cluster. netsplit repairs and reports what a scenario leaves broken, and an interrupted suite
//! still writes its report.

use std::{
    fs,
    path::PathBuf,
    process::{Child, Stdio},
    time::Duration,
};

use netsplit_run::suite::{JOURNAL, SuiteJournalEntry, SuiteResult, SuiteVerdict, read_journal};
use rustix::process::Signal;

use crate::{
    fixture::{Name, report, result, spawn, wait_for_words, write},
    harness::{netsplit_command, signal},
};

const QUIET: &str = r#"
title = "A moment of ordinary life"
document = "Nothing happens."
[[step]]
wait = "1s"
[[expect]]
that = "writes-continue"
"#;

/// The run cannot undo this step, because it does not know what the command does. netsplit repairs the cluster afterwards.
const STOPPED: &str = r#"
title = "Patroni is killed behind our back"
document = "No failover."
accept.recovery = "any"
[[step]]
run = ["sh", "-c", "kill -9 $(cat PID_FILE)"]
[[step]]
wait = "1s"
[[expect]]
that = "leader-unchanged"
"#;

const FAILS: &str = r#"
title = "An expectation that is not met"
[[step]]
wait = "500ms"
[[expect]]
that = "two-writable-primaries"
at_least = "5s"
"#;

const LONG: &str = r#"
title = "Longer than the test waits"
[[step]]
wait = "10m"
[[expect]]
that = "writes-continue"
"#;

const SUITE: &str = r#"
title = "A suite for a test"
source = "a written procedure"
[[section]]
title = "First"
scenarios = ["quiet", "stopped", "fails"]
[[section]]
title = "Then"
scenarios = ["long", "late"]
"#;

/// A folder with scenarios, and a lab for this process. The lab is removed at the end.
struct Bench {
    folder: tempfile::TempDir,
    lab: Name,
}

impl Bench {
    fn new(what: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let files = folder.path().join("scenarios");
        fs::create_dir(&files).unwrap();
        let lab = Name::new(what);
        let pid_file = netsplit_lab::Layout::of(&lab.0).pid_file(netsplit_lab::Machine::PG2, "patroni");
        for (name, text) in [
            ("suite", SUITE),
            ("quiet", QUIET),
            ("stopped", STOPPED),
            ("fails", FAILS),
            ("long", LONG),
            ("late", QUIET),
        ] {
            write(&files, name, &text.replace("PID_FILE", &pid_file.display().to_string()));
        }
        Self { folder, lab }
    }

    fn out(&self) -> PathBuf {
        self.folder.path().join("out")
    }

    /// Starts `netsplit run` for the folder, on a lab that netsplit makes for it.
    fn run(&self, more: &[&str]) -> Child {
        spawn(
            netsplit_command()
                .arg("run")
                .arg(self.folder.path().join("scenarios"))
                .args(["--lab", "fast", "--name", self.lab.0.as_str(), "--out"])
                .arg(self.out())
                .args(more)
                .stdout(Stdio::piped())
                .stderr(Stdio::piped()),
        )
    }
}

#[test]
fn a_lab_is_repaired_after_a_scenario_and_the_repair_is_reported() {
    let bench = Bench::new("suite");
    let output = bench.run(&["--only", "quiet,stopped,fails", "--repeat", "2"]).wait_with_output().unwrap();
    let (table, talk) =
        (String::from_utf8(output.stdout).unwrap(), String::from_utf8(output.stderr).unwrap());
    assert_eq!(output.status.code(), Some(1), "{talk}{table}");
    assert_eq!(bench.lab.labs(), [], "the lab stays");

    let suite: SuiteResult = result(&bench.out());
    assert_eq!(suite.verdict, SuiteVerdict::Fail, "{talk}");
    assert_eq!(
        (suite.totals.scenarios, suite.totals.passed, suite.totals.failed),
        (3, 2, 1),
        "{talk}{table}"
    );
    assert_eq!((suite.totals.runs, suite.totals.runs_passed), (6, 4));
    for run in &suite.scenario("stopped").unwrap().runs {
        let healing = run.healing.as_ref().unwrap();
        assert!(healing.repaired.iter().any(|repair| repair.contains("Patroni on pg")), "{healing:?}");
        assert!(healing.lost.is_none() && healing.seconds > 0.1, "{healing:?}");
    }
    assert!(
        suite
            .scenario("quiet")
            .unwrap()
            .runs
            .iter()
            .all(|run| run.lab.as_deref() == Some(bench.lab.0.as_str()))
    );

    // The parts of the time add up to the whole. Hardly any of it is netsplit's own work.
    let time = suite.time;
    assert!((time.waiting_s + time.labs_s + time.own_s - time.wall_s).abs() < 0.1, "{time:?}");
    assert!(time.waiting_s > 5.0 && time.labs_s > 2.0, "{time:?}");

    assert!(
        table.starts_with("\nFAIL  2 of 3 tests went as expected") && table.contains("fails (FAIL): "),
        "{table}"
    );
    let whole = netsplit_report::suite::terminal(&suite, netsplit_report::Paint::Plain, 200);
    for said in ["First", "Nothing happens.", "writes continue:"] {
        assert!(whole.contains(said), "{said}\n{whole}");
    }
    assert!(table.contains("2 more were not selected"), "{table}");
    for said in ["PASS quiet", "PASS stopped", "FAIL fails", "healthy again after"] {
        assert!(talk.contains(said), "{said}\n{talk}");
    }
    for run in ["quiet", "quiet-2", "stopped-2", "fails"] {
        assert!(bench.out().join(run).join("events.jsonl").exists(), "{run}");
    }

    // Every report is rebuilt from the records alone.
    fs::remove_file(bench.out().join("result.json")).unwrap();
    fs::remove_file(bench.out().join("quiet/result.json")).unwrap();
    assert_eq!(report(&bench.out()).status.code(), Some(1));
    assert_eq!(result::<SuiteResult>(&bench.out()), suite);
    assert!(bench.out().join("quiet/result.json").exists());
}

#[test]
fn a_scenario_whose_patroni_is_missing_is_named_before_the_first_run() {
    let bench = Bench::new("lack");
    let needs_another = QUIET.replacen("[[step]]", "[lab]\npatroni = '0.0.1'\n[[step]]", 1);
    write(&bench.folder.path().join("scenarios"), "late", &needs_another);
    let fix = "netsplit lab setup --patroni 0.0.1";

    // Nothing is left to run, or the main lab lacks it, too.
    for options in [["--only", "late"], ["--patroni", "0.0.1"]] {
        let output = bench.run(&options).wait_with_output().unwrap();
        let talk = String::from_utf8(output.stderr).unwrap();
        assert_eq!(output.status.code(), Some(3), "{talk}");
        assert!(talk.contains(fix) && !bench.out().exists(), "{talk}");
    }

    let output = bench.run(&["--only", "quiet,late"]).wait_with_output().unwrap();
    let (table, talk) =
        (String::from_utf8(output.stdout).unwrap(), String::from_utf8(output.stderr).unwrap());
    assert_eq!(output.status.code(), Some(0), "{talk}{table}");
    let first = talk.lines().next().unwrap();
    assert!(first.starts_with("`late` is left out: ") && first.contains(fix), "{talk}");
    assert!(table.contains("1 of 1 test went as expected") && table.contains("Left out: late ("), "{table}");
    let suite: SuiteResult = result(&bench.out());
    let late = suite.left_out.iter().find(|scenario| scenario.id == "late").unwrap();
    assert!(late.reason.contains("not installed: Patroni 0.0.1"), "{late:?}");
}

#[test]
fn an_interrupted_suite_reports_what_it_has_and_leaves_no_lab() {
    let bench = Bench::new("stop");
    let run = bench.run(&["--only", "quiet,fails,l*"]);
    let out = bench.out();
    wait_for_words(&out.join("long/events.jsonl"), "wait 10m", Duration::from_mins(3));
    // An impatient person presses Ctrl-C twice.
    signal(run.id(), Signal::INT);
    signal(run.id(), Signal::INT);
    let output = run.wait_with_output().unwrap();
    let table = String::from_utf8(output.stdout).unwrap();
    assert_eq!(output.status.code(), Some(130), "{table}");
    assert_eq!(bench.lab.labs(), [], "the lab stays");

    let suite: SuiteResult = result(&out);
    let verdict = |id: &str| suite.scenario(id).unwrap().verdict;
    assert_eq!(suite.verdict, SuiteVerdict::Interrupted);
    assert_eq!((verdict("quiet"), verdict("fails")), (SuiteVerdict::Pass, SuiteVerdict::Fail));
    assert_eq!((verdict("long"), verdict("late")), (SuiteVerdict::Interrupted, SuiteVerdict::NotRun));
    assert!(table.contains("INTERRUPTED") && table.contains("1 interrupted; 1 not run"), "{table}");
    let last = read_journal(&out).unwrap().pop().unwrap();
    assert!(matches!(last, SuiteJournalEntry::Ended { interrupted: true, .. }), "{last:?} in {JOURNAL}");
}
