//! Tests how a suite reacts to failures.

use std::{collections::BTreeMap, fs, path::Path, sync::atomic::Ordering, time::Duration};

use super::files::scenario;
use crate::{
    crew::{ClusterPool, CrewListener, CrewNotice, GoOn},
    made_up::pool::{Fault, MadeUp, well},
    suite::{Suite, SuiteOptions, SuiteResult, SuiteVerdict, judge, read_journal, run},
};
use netsplit_check::verdict::RunVerdict;
use netsplit_spec::cluster::Healed;

const ONCE: SuiteOptions = SuiteOptions { repeat: 1, go_on: GoOn::WhileThereIsACluster };

#[derive(Default)]
struct Verdicts {
    over: Vec<(String, SuiteVerdict)>,
}

impl CrewListener for Verdicts {
    fn notice(&mut self, notice: CrewNotice<'_>) {
        if let CrewNotice::Over { job, run, healed, .. } = notice {
            let lost = healed.and_then(Result::err);
            self.over.push((job.id.to_owned(), judge(run.ok(), run.err(), lost).0));
        }
    }
}

/// Makes four scenarios. If `socket` is set, `c` and `d` need a lab with a socket.
fn suite(folder: &Path, socket: bool) -> Suite {
    let files = folder.join("scenarios");
    fs::create_dir(&files).expect("a folder");
    for id in ["a", "b", "c", "d"] {
        let needs = if socket && id > "b" { "lab = { local = 'socket' }" } else { "" };
        fs::write(files.join(format!("{id}.toml")), scenario(id, needs)).expect("a file");
    }
    Suite::load(&[files]).expect("a good suite")
}

/// Runs the suite, and checks the conditions that every suite must meet.
fn go(socket: bool, options: SuiteOptions, pool: &mut MadeUp) -> SuiteResult {
    let folder = tempfile::tempdir().expect("a folder");
    let suite = suite(folder.path(), socket);
    let (directory, mut heard) = (folder.path().join("out"), Verdicts::default());
    let pressed = pool.pressed.clone();
    let stop = || pressed.load(Ordering::Relaxed);
    let (result, _) = run(&suite, options, &directory, &mut [pool], &stop, &mut heard).expect("a journal");
    let text = serde_json::to_string(&result).expect("plain data");
    let read: SuiteResult = serde_json::from_str(&text).expect("reads back");
    assert_eq!(serde_json::to_value(read).unwrap(), serde_json::to_value(&result).unwrap());
    // The simulated runs leave no record, and the rebuilt suite says so.
    let entries = read_journal(&directory).expect("a journal");
    let again = SuiteResult::of("out", &entries, &BTreeMap::new());
    assert_eq!(again.totals.scenarios, result.totals.scenarios);
    assert_eq!(again.totals.not_run, result.totals.not_run);
    let verdicts: Vec<_> = heard.over.iter().map(|(_, verdict)| *verdict).collect();
    let runs =
        result.scenarios.iter().flat_map(|one| one.runs.iter().map(|run| (run.repetition, run.verdict)));
    let mut runs: Vec<_> = runs.collect();
    runs.sort_by_key(|(repetition, _)| *repetition);
    assert_eq!(verdicts, runs.into_iter().map(|(_, verdict)| verdict).collect::<Vec<_>>());
    // A second suite does not overwrite the first.
    let error =
        run(&suite, options, &directory, &mut [pool], &stop, &mut heard).expect_err("a journal is there");
    assert!(error.to_string().contains("holds runs already"), "{error}");
    result
}

fn verdicts(result: &SuiteResult) -> Vec<SuiteVerdict> {
    result.scenarios.iter().map(|one| one.verdict).collect()
}

#[test]
fn a_suite_makes_its_lab_heals_it_and_takes_it_down() {
    let mut pool = MadeUp::default();
    let result = go(false, ONCE, &mut pool);
    assert_eq!((result.verdict, result.reason.as_deref()), (SuiteVerdict::Pass, None));
    assert_eq!(
        pool.asked,
        [
            "make main",
            "heal main",
            "run a on main",
            "heal main",
            "run b on main",
            "heal main",
            "run c on main",
            "heal main",
            "run d on main",
            "heal main",
            "remove main"
        ]
    );
    assert_eq!((result.totals.passed, result.labs.len()), (4, 2));
}

#[test]
fn a_suite_continues_after_a_failure_by_default() {
    for (go_on, last) in [
        (GoOn::WhileThereIsACluster, SuiteVerdict::Pass),
        (GoOn::Always, SuiteVerdict::Pass),
        (GoOn::UntilFailure, SuiteVerdict::NotRun),
    ] {
        let mut pool = MadeUp::default().with(2, Fault::Fails);
        let result = go(false, SuiteOptions { go_on, ..ONCE }, &mut pool);
        assert_eq!(result.verdict, SuiteVerdict::Fail);
        assert_eq!(verdicts(&result)[1..], [SuiteVerdict::Fail, last, last]);
        assert_eq!(result.reason.is_some(), go_on == GoOn::UntilFailure);
        assert_eq!(pool.asked.last().map(String::as_str), Some("remove main"));
    }
}

#[test]
fn a_cluster_that_does_not_come_back_is_a_finding_and_made_again() {
    let repaired =
        Healed { took: Duration::from_secs(3), repaired: vec!["Patroni on pg1 started".to_owned()] };
    let heals = [Ok(well()), Ok(repaired), Err("pg1 is not listed")].into();
    let mut pool = MadeUp { heals, ..MadeUp::default() };
    let result = go(false, ONCE, &mut pool);
    assert_eq!(result.verdict, SuiteVerdict::Fail);
    assert_eq!(
        verdicts(&result),
        [SuiteVerdict::Pass, SuiteVerdict::Fail, SuiteVerdict::Pass, SuiteVerdict::Pass]
    );
    let healing = |id| result.scenario(id).and_then(|one| one.runs[0].healing.clone()).expect("a healing");
    assert_eq!(healing("a").repaired, ["Patroni on pg1 started"]);
    assert_eq!(healing("b").lost.as_deref(), Some("pg1 is not listed"));
    let reason = result.scenarios[1].reason.as_deref();
    assert_eq!(reason, Some("the cluster did not come back: pg1 is not listed"));
    assert_eq!(pool.asked[5..8], ["heal main", "make main", "run c on main"]);
    assert_eq!(result.labs[1].why, "the one before did not come back after b");
}

#[test]
fn without_a_cluster_the_other_scenarios_do_not_run_by_default() {
    for (go_on, rest) in
        [(GoOn::WhileThereIsACluster, SuiteVerdict::NotRun), (GoOn::Always, SuiteVerdict::Error)]
    {
        let mut pool = MadeUp { is_foreign: false, room: Some(0), ..MadeUp::foreign() };
        pool.heals = [Ok(well()), Err("pg1 is not listed")].into();
        let result = go(false, SuiteOptions { go_on, ..ONCE }, &mut pool);
        assert_eq!(verdicts(&result), [SuiteVerdict::Fail, rest, rest, rest]);
        assert_eq!(pool.count("make main"), if go_on == GoOn::Always { 4 } else { 1 });
        assert_ne!(result.verdict, SuiteVerdict::Pass);
    }
    // If the first lab cannot be made, no scenario runs.
    let mut pool = MadeUp { room: Some(0), ..MadeUp::default() };
    let result = go(false, ONCE, &mut pool);
    assert_eq!((result.verdict, result.totals.not_run), (SuiteVerdict::Error, 4));
    assert!(result.reason.is_some_and(|why| why.contains("there is no room")));

    // netsplit cannot repair a cluster that is not a lab. If only the scenario does not fit the cluster, the next one may.
    let [pass, error, not_run] = [SuiteVerdict::Pass, SuiteVerdict::Error, SuiteVerdict::NotRun];
    for (socket, not_at_all, go_on, expected) in [
        (false, 2, GoOn::WhileThereIsACluster, [pass, error, not_run, not_run]),
        (false, 2, GoOn::Always, [pass, error, pass, pass]),
        (true, 3, GoOn::WhileThereIsACluster, [pass, pass, error, pass]),
    ] {
        let mut pool = MadeUp::foreign().with(not_at_all, Fault::NotHealthy);
        let result = go(socket, SuiteOptions { go_on, ..ONCE }, &mut pool);
        assert_eq!((verdicts(&result), result.verdict), (expected.into(), error));
        let is_named = result
            .reason
            .is_some_and(|why| why.contains("`--keep-going`") && why.ends_with("another run: not healthy"));
        assert_eq!(is_named, expected[3] == not_run);
    }
}

#[test]
fn scenarios_that_need_another_lab_get_one_while_they_run() {
    let mut pool = MadeUp::default();
    let result = go(true, SuiteOptions { repeat: 2, ..ONCE }, &mut pool);
    assert_eq!(result.verdict, SuiteVerdict::Pass);
    let of_interest = pool.asked.iter().filter(|asked| !asked.starts_with("heal"));
    let once = |n: &str| {
        ["run a", "run b", "make side", "run c", "run d", "remove side"].map(|what| match what {
            "run a" | "run b" => format!("{what}{n} on main"),
            "run c" | "run d" => format!("{what}{n} on side"),
            other => other.to_owned(),
        })
    };
    let expected: Vec<_> =
        [vec!["make main".to_owned()], once("").into(), once("-2").into(), vec!["remove main".to_owned()]]
            .concat();
    assert_eq!(of_interest.cloned().collect::<Vec<_>>(), expected);
    assert!(result.scenarios.iter().all(|one| (one.passed, one.runs.len()) == (2, 2)));
    assert_eq!(result.scenarios[3].runs[0].lab, None, "the made-up runs name none");

    // A lab that cannot be made is tried once, and the other scenarios go on.
    let mut pool = MadeUp { room: Some(1), ..MadeUp::default() };
    let result = go(true, ONCE, &mut pool);
    assert_eq!(
        verdicts(&result),
        [SuiteVerdict::Pass, SuiteVerdict::Pass, SuiteVerdict::Error, SuiteVerdict::Error]
    );
    assert_eq!(pool.count("make side"), 1);
    assert!(result.scenarios[3].reason.as_ref().is_some_and(|why| why.contains("there is no room")));

    // A cluster that is not a lab is neither made nor repaired: its runs report the problem.
    let mut pool = MadeUp::foreign();
    go(true, ONCE, &mut pool);
    assert_eq!(pool.asked, ["run a on main", "run b on main", "run c on main", "run d on main"]);
}

#[test]
fn a_repetition_does_not_take_the_directory_of_another_scenario() {
    let folder = tempfile::tempdir().expect("a folder");
    for id in ["a", "a-2"] {
        fs::write(folder.path().join(format!("{id}.toml")), scenario(id, "")).expect("a file");
    }
    let suite = Suite::load(&[folder.path().to_owned()]).expect("a good suite");
    let (twice, directory) = (SuiteOptions { repeat: 2, ..ONCE }, folder.path().join("out"));
    let ran =
        run(&suite, twice, &directory, &mut [&mut MadeUp::default()], &|| false, &mut Verdicts::default());
    let (_, runs) = ran.expect("a journal");
    assert_eq!(runs.keys().collect::<Vec<_>>(), ["a", "a-2", "a-2-2", "a-2_"]);
}

#[test]
fn labs_side_by_side_share_the_scenarios() {
    // Once with both labs, and once with the first alone.
    for possible in [true, false] {
        let folder = tempfile::tempdir().expect("a folder");
        let suite = suite(folder.path(), false);
        let (mut one, mut other) =
            (MadeUp::default(), MadeUp { room: (!possible).then_some(0), ..MadeUp::default() });
        let pools: &mut [&mut dyn ClusterPool] = &mut [&mut one, &mut other];
        let (directory, mut heard) = (folder.path().join("out"), Verdicts::default());
        let (result, _) = run(&suite, ONCE, &directory, pools, &|| false, &mut heard).expect("reports");
        assert_eq!((result.verdict, result.side_by_side), (SuiteVerdict::Pass, 2), "{:?}", result.reason);
        let mut runs: Vec<_> =
            one.asked.iter().chain(&other.asked).filter(|asked| asked.starts_with("run")).collect();
        runs.sort();
        assert_eq!(runs, ["run a on main", "run b on main", "run c on main", "run d on main"]);
        assert_eq!(one.asked.last().map(String::as_str), Some("remove main"));
        assert_eq!(
            other.asked.last().map(String::as_str),
            Some(if possible { "remove main" } else { "make main" })
        );
        assert_eq!(heard.over.len(), 4);
    }
}

#[test]
fn an_interrupted_suite_reports_the_finished_scenarios() {
    let mut pool = MadeUp::default().with(2, Fault::Interrupted(RunVerdict::Error));
    let result = go(false, ONCE, &mut pool);
    assert_eq!((result.verdict, result.reason.as_deref()), (SuiteVerdict::Interrupted, Some("interrupted")));

    let [passed, stopped, left] = [SuiteVerdict::Pass, SuiteVerdict::Interrupted, SuiteVerdict::NotRun];
    assert_eq!(verdicts(&result), [passed, stopped, left, left]);
    assert_eq!(
        pool.asked[4..],
        ["run b on main", "remove main"],
        "the suite neither heals the lab nor goes on"
    );
}
