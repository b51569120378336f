//! Tests every format with a hand-written suite.

mod findings;
mod observations;
mod signed;

use std::{collections::BTreeMap, fs};

use jiff::Timestamp;

use super::{Runs, document::Suite, exposition, junit::junit, terminal, write};
use crate::{
    Paint,
    directory::json,
    document::{self, Document, terminal::Terminal},
    junit_rules::assert_accepted,
    prometheus::tests::assert_exposition,
};
use netsplit_check::verdict::{DeviationRecord, RunResult};
use netsplit_run::{
    made_up::system,
    suite::{
        LeftOut, Outline, ScenarioOutline, SectionOutline, SuiteJournalEntry, SuiteResult, SuiteVerdict,
        TimeSplit, judge,
    },
};
use netsplit_scenario::{Row, Scenario};
use netsplit_spec::cluster::LabFacts;
use netsplit_stories::Story;

const CUT: &str = r#"
title = "PostgreSQL's port on the primary is dropped"
[accept]
lost_writes = 1
split_brain = "any"
because = "Patroni cannot demote a PostgreSQL that it cannot reach."
[[step]]
apply = "primary-5432-drop.toml"
[[step]]
until = "new-leader"
within = "2 * ttl"
[[step]]
wait = "15s"
[[step]]
revert = true
[[expect]]
that = "leader-lost"
within = "ttl + loop_wait"
[[expect]]
that = "new-leader"
within = "ttl + 2 * loop_wait + 5s"
"#;

/// Returns the document of a suite whose runs have kept the scenario `CUT`.
fn document(result: &SuiteResult, runs: &Runs) -> Document {
    Suite::new(result, runs, |_, _| Some(CUT.to_owned())).document()
}

fn html(result: &SuiteResult) -> String {
    document::html::html(&document(result, &interrupted().1))
}

fn markdown(result: &SuiteResult) -> String {
    document::markdown::markdown(&document(result, &interrupted().1))
}

fn summary(result: &SuiteResult, runs: &Runs) -> String {
    terminal::print(&document(result, runs), Terminal { paint: Paint::Plain, width: 120 }, false)
}

/// Returns a complete suite of these runs.
fn suite(results: Vec<RunResult>, left_out: Vec<LeftOut>) -> (SuiteResult, BTreeMap<String, RunResult>) {
    let scenarios = results.iter().map(|run| outline(&run.id, "1", "Isolate", "It works.")).collect();
    let sections = vec![SectionOutline { title: None, scenarios }];
    let suite = Outline { repeat: 1, labs: 1, sections, left_out, ..Outline::default() };
    let mut entries = vec![SuiteJournalEntry::Begun { at: Timestamp::UNIX_EPOCH, suite }];
    entries.extend(results.iter().map(|run| ran(&run.id, 1, Some(&run.id), None)));
    entries.push(SuiteJournalEntry::Ended { took_s: 240.0, interrupted: false, stopped: None });
    let runs = results.into_iter().map(|run| (run.id.clone(), run)).collect();
    (SuiteResult::of("x", &entries, &runs), runs)
}

fn run(id: &str, expectations: &str, story: &Story) -> RunResult {
    let scenario = Scenario::parse("s.toml", id, &format!("{CUT}{expectations}")).expect("a good scenario");
    RunResult::of(id, &scenario, &story.events)
}

fn outline(id: &str, row: &str, test: &str, claim: &str) -> ScenarioOutline {
    let commands = "iptables -A INPUT -p tcp --dport 5432 -j DROP | cat".to_owned();
    ScenarioOutline {
        id: id.to_owned(),
        title: format!("{test}, asked of a cluster"),
        row: (!row.is_empty()).then(|| Row { id: row.to_owned(), test: test.to_owned(), commands }),
        document: (!claim.is_empty()).then(|| claim.to_owned()),
    }
}

fn ran(scenario: &str, repetition: u32, directory: Option<&str>, error: Option<&str>) -> SuiteJournalEntry {
    SuiteJournalEntry::Ran {
        scenario: scenario.to_owned(),
        repetition,
        directory: directory.map(str::to_owned),
        took_s: 70.0,
        health_s: 1.5,
        error: error.map(str::to_owned),
    }
}

/// Returns the entry for the time after a run, in which netsplit repairs the cluster and waits until it is healthy. `unhealthy` says
/// why the cluster did not recover.
fn recovery(
    after: Option<&str>,
    repetition: u32,
    took_s: f64,
    repairs: &[&str],
    unhealthy: Option<&str>,
) -> SuiteJournalEntry {
    SuiteJournalEntry::Healed {
        after: after.map(str::to_owned),
        repetition,
        took_s,
        repaired: repairs.iter().map(|word| (*word).to_owned()).collect(),
        lost: unhealthy.map(str::to_owned),
    }
}

/// Returns the entry for a lab that netsplit made, or could not make because of `error`.
fn lab(lab: &str, took_s: f64, error: Option<&str>) -> SuiteJournalEntry {
    SuiteJournalEntry::Lab {
        lab: lab.to_owned(),
        why: "it was needed".to_owned(),
        stands: error.is_none(),
        took_s,
        error: error.map(str::to_owned),
    }
}

/// Returns a suite with four scenarios: one that passes and contradicts the document, one that fails, one whose lab cannot be
/// made, and one that is not run.
fn interrupted() -> (Vec<SuiteJournalEntry>, BTreeMap<String, RunResult>) {
    let primary = vec![
        outline("primary-1", "1", "Isolate PG port (5432) - DROP", "No failover at all."),
        outline("primary-2", "2", "The same, and no write is lost", "Nothing is lost."),
    ];
    let others =
        vec![outline("log-1", "", "An old Patroni", ""), outline("late-1", "9", "Reboot", "It starts.")];
    let section = |title: &str, scenarios| SectionOutline { title: Some(title.to_owned()), scenarios };
    let suite = Outline {
        id: "ha".to_owned(),
        title: "Patroni's high availability".to_owned(),
        description: Some("What a DBA tests by hand.".to_owned()),
        source: Some("HA Behavior Test Cases".to_owned()),
        repeat: 1,
        labs: 1,
        left_out: Vec::new(),
        sections: vec![section("Primary", primary), section("The rest", others)],
    };
    let entries = vec![
        SuiteJournalEntry::Begun {
            at: Timestamp::from_second(1_790_000_000).expect("a year after 2000"),
            suite,
        },
        lab("ha", 6.0, None),
        recovery(None, 1, 0.1, &["Patroni on pg3 started"], None),
        ran("primary-1", 1, Some("primary-1"), None),
        recovery(Some("primary-1"), 1, 4.0, &[], None),
        ran("primary-2", 1, Some("primary-2"), None),
        recovery(Some("primary-2"), 1, 60.0, &[], Some("not healthy after 60 s: pg1 not listed")),
        lab("ha", 7.0, None),
        lab("ha-302", 0.5, Some("Patroni 3.0.2 is not installed")),
        ran("log-1", 1, None, Some("the lab `ha-302` cannot be made: Patroni 3.0.2 is not installed")),
        SuiteJournalEntry::Ended { took_s: 240.0, interrupted: true, stopped: None },
    ];
    let mut first = run("primary-1", "", &Story::failover());
    first.deviations = vec![DeviationRecord {
        claim: Some("No failover at all.".to_owned()),
        instead: "a new leader after the ttl".to_owned(),
        because: "Patroni cannot renew its key.".to_owned(),
        shown_by: Vec::new(),
    }];
    first.expectations[0].in_table = false;
    let mut second =
        run("primary-2", "[[expect]]\nthat = \"no-acknowledged-write-lost\"\n", &Story::failover());
    second.deviations.clone_from(&first.deviations);
    (entries, [("primary-1".to_owned(), first), ("primary-2".to_owned(), second)].into())
}

fn result() -> (SuiteResult, BTreeMap<String, RunResult>) {
    let (entries, runs) = interrupted();
    (SuiteResult::of("20260921T120000Z-ha", &entries, &runs), runs)
}

#[test]
fn the_summary() {
    let (result, runs) = result();
    insta::assert_snapshot!(summary(&result, &runs));
}

#[test]
fn a_suite_says_which_state_its_last_run_has_left_in_the_operators_two_clusters() {
    let (mut result, mut runs) = result();
    let site = |name: &str| serde_json::json!({"name": name, "nodes": [name], "role": "standby", "is_meant_to_write": false, "stuck": [], "to_change": "patronictl"});
    let last = runs.get_mut("primary-2").unwrap();
    last.pair = serde_json::from_value(
        serde_json::json!({"sites": [site("a"), site("b")], "moves": [], "rebuilt": []}),
    )
    .unwrap();
    result.environments.iter_mut().for_each(|environment| environment.lab = None);
    let text = summary(&result, &runs);
    assert!(text.contains("Both sites are standby clusters") && text.contains("To promote site a"), "{text}");

    runs.retain(|directory, _| directory == "primary-2");
    let text = summary(&result, &runs);
    assert!(text.contains("the state of the sites is unknown") && !text.contains("To promote"), "{text}");
}

#[test]
fn the_summary_of_an_interrupted_suite_points_to_a_table_of_the_manual() {
    let (result, runs) = result();
    assert!(summary(&result, &runs).contains("docs/reports.md#inconclusive-runs"));
    let page = include_str!("../../../../../../docs/reports.md");
    let (_, table) = page.split_once("\n## Inconclusive runs\n").expect("the heading");
    for verdict in ["UNKNOWN", "INVALID", "ERROR", "INTERRUPTED"] {
        assert!(table.contains(&format!("\n| `{verdict}` |")), "{verdict}");
    }
}

#[test]
fn the_terminal() {
    let (result, _) = result();
    insta::assert_snapshot!(terminal(&result, Paint::Plain, 150));
}

#[test]
fn the_table_of_a_described_system_has_the_harm_on_the_side_that_was_cut_off() {
    let scenario = Scenario::parse("s.toml", "cut", "title = 'A cut'\nexpect = []\n[[step]]\nwait = '2s'");
    let story = system::story(&system::cluster(), None, true);
    let run = RunResult::of("cut", &scenario.expect("a good scenario"), &story.events);
    let SuiteJournalEntry::Begun { at, mut suite } = interrupted().0.remove(0) else { panic!("it begins") };
    suite.sections = vec![SectionOutline { title: None, scenarios: vec![outline("cut", "", "A cut", "")] }];
    "Partitions".clone_into(&mut suite.title);
    let entries = [
        SuiteJournalEntry::Begun { at, suite },
        ran("cut", 1, Some("cut"), None),
        SuiteJournalEntry::Ended { took_s: 80.0, interrupted: false, stopped: None },
    ];
    let report = markdown(&SuiteResult::of("out", &entries, &[("cut".to_owned(), run)].into()));
    for said in ["+50 by other clients", "19.0 s", "waiting for kv"] {
        assert!(report.contains(said), "{said}: {report}");
    }
}

#[test]
fn a_table_fits_its_terminal() {
    let (result, _) = result();
    for width in [80, 100, 200] {
        let wide = terminal(&result, Paint::Plain, width);
        let rows = wide
            .lines()
            .skip_while(|line| *line != "Primary")
            .take_while(|line| *line != "What did not pass");
        assert!(rows.clone().count() > 10);
        assert!(rows.map(|row| row.chars().count()).all(|columns| columns <= usize::from(width)), "{wide}");
    }
    assert!(!terminal(&result, Paint::Plain, 100).contains('\x1b'));
    assert!(terminal(&result, Paint::Colors, 100).contains('\x1b'));
}

#[test]
fn the_markdown() {
    insta::assert_snapshot!(markdown(&result().0));
}

#[test]
fn the_json() {
    let result = result().0;
    // The expectations and metrics are the same as in each run's own result.json.
    let mut short = result;
    for run in short.scenarios.iter_mut().flat_map(|one| &mut one.runs) {
        run.expectations.clear();
        run.metrics = None;
    }
    let json = json(&short).expect("plain data");
    let read: SuiteResult = serde_json::from_str(&json).expect("reads back");
    assert_eq!(serde_json::to_value(read).unwrap(), serde_json::to_value(&short).unwrap());
    insta::assert_snapshot!(json);
}

#[test]
fn every_format_is_written_into_the_suites_directory() {
    let folder = tempfile::tempdir().expect("a folder");
    let (result, runs) = result();
    write(folder.path(), &result, &runs).expect("room");
    for name in ["report.html", "junit.xml", "report.md", "result.json"] {
        assert!(folder.path().join(name).exists(), "{name}");
    }
    let text = fs::read_to_string(folder.path().join("result.json")).expect("a result");
    let read: SuiteResult = serde_json::from_str(&text).expect("reads back");
    assert_eq!(serde_json::to_value(read).unwrap(), serde_json::to_value(&result).unwrap());
}

#[test]
fn the_numbers_for_prometheus() {
    let (entries, runs) = interrupted();
    let result = SuiteResult::of("20261123T120000Z-ha", &entries, &runs);
    insta::assert_snapshot!(assert_exposition(|| exposition(&result, &runs)));
}

#[test]
fn the_junit() {
    let (result, runs) = result();
    let text = junit(&result, &runs).expect("plain text");
    assert_accepted(&text);
    insta::assert_snapshot!(text);
}

#[test]
fn the_page_is_self_contained_and_escapes_text() {
    let (mut result, _) = result();
    result.title = "<script>alert(1)</script>".to_owned();
    let page = html(&result);
    assert!(page.contains("&lt;script&gt;") && page.matches("<script>").count() == 1);
    let addresses = page.replace("http://www.w3.org/2000/svg", "");
    assert!(!addresses.contains("http://") && !addresses.contains("https://"));
    for part in [
        "primary-1/report.html",
        "The procedure:",
        "not healthy after 60 s",
        "Patroni 3.0.2",
        "NOT RUN",
        "Signature",
    ] {
        assert!(page.contains(part), "{part}: {page}");
    }
}

#[test]
fn repetitions_are_counted_and_the_worst_decides() {
    let (mut entries, mut runs) = interrupted();
    let SuiteJournalEntry::Begun { suite, .. } = &mut entries[0] else { panic!("no beginning") };
    suite.repeat = 3;
    suite.sections[0].scenarios.truncate(1);
    suite.sections.truncate(1);
    entries.truncate(5);
    let failed = run("primary-1", "[[expect]]\nthat = \"no-acknowledged-write-lost\"\n", &Story::failover());
    runs.insert("primary-1-2".to_owned(), failed);
    runs.insert("primary-1-3".to_owned(), runs["primary-1"].clone());
    for (repetition, directory) in [(2, "primary-1-2"), (3, "primary-1-3")] {
        entries.push(ran("primary-1", repetition, Some(directory), None));
        entries.push(recovery(Some("primary-1"), repetition, 1.0, &[], None));
    }
    entries.push(SuiteJournalEntry::Ended { took_s: 300.0, interrupted: false, stopped: None });
    let result = SuiteResult::of("x", &entries, &runs);
    let one = &result.scenarios[0];
    assert_eq!(
        (result.verdict, one.verdict, one.passed, one.runs.len()),
        (SuiteVerdict::Fail, SuiteVerdict::Fail, 2, 3)
    );
    assert_eq!((result.totals.runs, result.totals.runs_passed, result.totals.passed), (3, 2, 0));
    let shown = terminal(&result, Paint::Plain, 120);
    assert!(shown.contains("2 of 3") && shown.contains("FAIL primary-1 (run 2)"), "{shown}");
    let text = junit(&result, &runs).expect("plain text");
    assert_accepted(&text);
    assert!(text.contains("primary-1 (run 3)"));
}

#[test]
fn a_journal_that_breaks_off_is_reported() {
    let (entries, runs) = interrupted();
    for length in 0..entries.len() {
        let result = SuiteResult::of("x", &entries[..length], &runs);
        assert_ne!(result.verdict, SuiteVerdict::Pass, "{length} entries");
        assert!(result.reason.as_ref().is_some_and(|reason| reason.contains("netsplit was killed")));
        let ran = result.scenarios.iter().filter(|one| !one.runs.is_empty()).count();
        assert_eq!(result.totals.not_run, result.scenarios.len() - ran);
        assert!(junit(&result, &runs).is_ok() && !terminal(&result, Paint::Plain, 100).is_empty());
        assert!(!markdown(&result).is_empty() && !html(&result).is_empty());
    }
}

#[test]
fn a_run_fails_if_the_cluster_does_not_come_back() {
    let passed = run("x", "", &Story::failover());
    let failed = run("x", "[[expect]]\nthat = \"no-acknowledged-write-lost\"\n", &Story::failover());
    let stopped = run("x", "", &Story::failover().over(400.0, 4, Some("interrupted")));
    let missed = run("x", "", &Story::default());
    for (result, error, unhealthy, verdict, reason) in [
        (Some(&passed), None, None, SuiteVerdict::Pass, ""),
        (
            Some(&passed),
            None,
            Some("pg1 is gone"),
            SuiteVerdict::Fail,
            "the cluster did not come back: pg1 is gone",
        ),
        (
            Some(&failed),
            None,
            Some("pg1 is gone"),
            SuiteVerdict::Fail,
            "not as expected: no-acknowledged-write-lost; the cluster did not come back: pg1 is gone",
        ),
        (Some(&stopped), None, None, SuiteVerdict::Interrupted, "interrupted"),
        (Some(&missed), None, Some("x"), SuiteVerdict::Error, "the record ends"),
        (None, Some("no room"), None, SuiteVerdict::Error, "no room"),
        (None, None, None, SuiteVerdict::Error, "there is no record of it"),
    ] {
        let (is, why) = judge(result, error, unhealthy);
        assert_eq!(is, verdict, "{why:?}");
        assert!(why.unwrap_or_default().starts_with(reason), "{reason}");
    }
}

#[test]
fn the_parts_of_the_time_add_up() {
    for (wall, waiting, labs, own, percent) in [
        (100.0, 80.0, 15.0, 5.0, 5.0),
        (0.0, 0.0, 0.0, 0.0, 0.0),
        // If clocks differ a little, no time becomes negative.
        (10.0, 10.1, 0.0, 0.0, 0.0),
    ] {
        let split = TimeSplit::new(wall, waiting, labs);
        assert!((split.own_s - own).abs() < 1e-9 && (split.own_percent - percent).abs() < 1e-9, "{split:?}");
    }
    let (result, runs) = result();
    // Each run waits for a healthy cluster, then in two steps.
    let steps = runs["primary-1"]
        .steps
        .iter()
        .filter(|step| step.what.starts_with("until") || step.what.starts_with("wait"));
    let waited: f64 = steps.map(|step| step.to_s.expect("an end") - step.from_s).sum();
    assert!(waited > 10.0, "{waited}");
    // The run without a record is known to have waited only for a healthy cluster.
    let waiting = 2.0 * waited + 3.0 * 1.5 + 64.1;
    assert!((result.time.waiting_s - waiting).abs() < 1e-6, "{:?} {waiting}", result.time);
    assert!((result.time.labs_s - 13.5).abs() < 1e-9);
}

#[test]
fn text_stays_text() {
    let (result, runs) = result();
    crate::tests::text::assert_stays_text(&result, |changed| {
        document::markdown::markdown(&document(changed, &runs))
    });
}

#[test]
fn a_suite_on_labs_names_what_a_scenario_has_chosen_itself() {
    let (mut result, runs) = suite(vec![run("old", "", &Story::healthy())], Vec::new());
    let printed = |result: &SuiteResult| {
        let kept = |_: &str, _: &str| Some(format!("{CUT}[lab]\npatroni = '3.0.2'\nhaproxy = true"));
        document::markdown::markdown(&Suite::new(result, &runs, kept).document())
    };
    assert!(!printed(&result).contains("Chosen by"));
    result.environments[0].lab = Some(LabFacts::of_system("lab".to_owned(), Vec::new()));
    assert!(
        printed(&result).contains("**Chosen by the scenario:** patroni=3.0.2 in "),
        "{}",
        printed(&result)
    );
}
