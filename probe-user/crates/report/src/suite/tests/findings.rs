//! Tests the findings at the top of a suite.

use super::{document, run, suite, summary};
use netsplit_check::{
    causes::{Advice, Cause, Subject},
    verdict::{RunResult, RunVerdict},
};
use netsplit_history::{Accepted, OutageEnd};
use netsplit_scenario::Scenario;
use netsplit_stories::Story;
use serde_json::json;

fn quiet(id: &str) -> RunResult {
    let cut = Story::healthy().step(-0.1, 0, "apply", "begin").applied(0.0, "pg1").hit(1.0, "pg1", 0.0, 9);
    let story = cut.writing(-8.0, 5.0).reverted(4.0, "pg1").rows(5.5, &[]).over(6.0, 1, None);
    let scenario = Scenario::parse("s", id, "title = 't'\nexpect = []\n[[step]]\napply = 'a.toml'").unwrap();
    RunResult::of(id, &scenario, &story.events)
}

/// Returns a run that passed with a split brain of this length and cause.
fn split_brain(id: &str, seconds: f64, cause: &str) -> RunResult {
    let mut result = quiet(id);
    result.figures.split_brain.value = Some(seconds);
    let advice = Advice {
        setting: "watchdog.mode=required".to_owned(),
        effect: "resets it.".to_owned(),
        command: None,
    };
    let cause =
        Cause::new(cause, Subject::SplitBrain, String::new(), format!("It hung in {id}."), Vec::new());
    result.causes.push(cause.advising(Some(advice)));
    result
}

fn summary_of(results: Vec<RunResult>) -> String {
    let (result, runs) = suite(results, Vec::new());
    summary(&result, &runs)
}

#[test]
fn rows_with_the_same_harm_and_cause_are_one_finding() {
    let shown = summary_of(vec![
        split_brain("cut-1", 12.0, "no-watchdog"),
        split_brain("other", 5.0, "a-new-cause"),
        split_brain("cut-2", 33.0, "no-watchdog"),
    ]);
    let findings = shown.lines().skip_while(|line| !line.contains("The worst findings"));
    insta::assert_snapshot!(findings.take(5).collect::<Vec<_>>().join("\n").trim(), @r"
    The worst findings
      -  2 tests had two writable primaries, for up to 33.0 s, because no watchdog stopped the old primary. See cut-1, -2.
         Change: `watchdog.mode=required` resets it.
      -  1 test had two writable primaries, for 5.0 s. It hung in other. See other.
         Change: `watchdog.mode=required`, as above.
    ");
    assert!(!shown.contains("Further findings"), "{shown}");
}

#[test]
fn harm_in_a_row_that_passed_is_in_the_title_and_the_worst_comes_first() {
    let (result, runs) = suite(vec![run("a", "", &Story::failover())], Vec::new());
    assert!(document(&result, &runs).title.words().ends_with(": PASS, with lost writes and a split brain"));
    let shown = summary(&result, &runs);
    let parts = [
        "1 of 1 test went as expected, and 0 of 1 were safe.",
        "25.0 s ████████████████ ✖ ‼",
        "█ clients could not write, ✖ lost writes, ‼ split brain",
        "lost acknowledged writes, 1 in one run",
        "two writable primaries",
        "had an outage",
    ];
    let places = parts.map(|part| shown.find(part).expect(part));
    assert!(places.is_sorted(), "{shown}");
}

#[test]
fn a_change_names_its_rows_unless_it_is_for_all() {
    let mut without_advice = split_brain("cut-2", 33.0, "no-watchdog");
    without_advice.causes[0].change = None;
    let shown = summary_of(vec![split_brain("cut-1", 12.0, "no-watchdog"), without_advice]);
    assert!(shown.contains("`watchdog.mode=required` resets it. That is for cut-1."), "{shown}");
}

#[test]
fn an_outage_has_the_cause_of_an_earlier_phase_or_else_the_first_words_of_its_own() {
    let mut result = run("a", "", &Story::failover());
    result.causes.retain(|cause| cause.about != Subject::Outage);
    result.phases.truncate(2);
    (result.phases[0].to_s, result.phases[1].from_s) = (1.0, 1.0);
    result.phases[1].because = "etcd had no majority. More follows.".to_owned();
    let shown = summary_of(vec![result.clone()]);
    assert!(shown.contains(" s. etcd had no majority. See a."), "{shown}");

    let cause =
        Cause::new("demoted-without-store", Subject::Outage, String::new(), String::new(), Vec::new());
    result.causes.push(cause.in_part(Some(0)));
    assert!(summary_of(vec![result]).contains("because Patroni demotes a primary that cannot reach the DCS"));
}

#[test]
fn the_bars_of_all_tests_have_one_scale() {
    let lasting = |id, seconds| {
        let mut result = quiet(id);
        result.figures.outage.value = Some(seconds);
        result
    };
    let (result, runs) = suite(vec![lasting("a", 40.0), lasting("b", 10.0), quiet("c")], Vec::new());
    let page = document::html::html(&document(&result, &runs));
    let (_, picture) = page.split_once("<figure class=\"tests\"").unwrap();
    let widths = picture.split("style=\"width:").skip(1).map(|rest| rest.split_once('%').unwrap().0);
    assert_eq!(widths.take(3).collect::<Vec<_>>(), ["100", "25", "0"]);
}

#[test]
fn a_suite_without_findings_says_so() {
    let mut result = quiet("a");
    assert!(summary_of(vec![result.clone()]).contains("0 of 1 were safe"), "its recovery was not seen");
    result.grounds.recovery.holds = Accepted::Yes;
    let shown = summary_of(vec![result]);
    assert!(shown.contains("1 of 1 was safe") && shown.contains("No test had an outage"), "{shown}");
}

#[test]
fn an_unknown_figure_is_not_taken_for_no_harm() {
    let mut result = quiet("a");
    result.figures.lost_writes.value = None;
    let shown = summary_of(vec![result]);
    assert!(shown.contains("1 test passed with a result that is unknown. a: RPO: "), "{shown}");
    assert!(shown.contains("0 of 1 were safe"), "{shown}");
}

#[test]
fn each_row_that_did_not_pass_is_in_a_finding() {
    use RunVerdict::{Error, Fail, Invalid, NotAcceptable, Unknown};
    for verdict in [Unknown, NotAcceptable, Fail, Invalid, Error] {
        let mut result = quiet("a");
        (result.verdict, result.reason) = (verdict, Some("a reason".to_owned()));
        let shown = summary_of(vec![result]);
        let is_of_the_cluster = matches!(verdict, Fail | NotAcceptable);
        let heading = if is_of_the_cluster { "The worst findings" } else { "Trouble with the tests" };
        assert!(shown.contains(&format!("{heading}\n  -  1 test ")), "{shown}");
        assert!(shown.contains("): a reason.") && shown.contains("0 of 1 were safe"), "{shown}");
    }
}

#[test]
fn a_cluster_that_did_not_recover_comes_before_a_split_brain() {
    let mut result = split_brain("a", 3.0, "no-watchdog");
    result.grounds.recovery.holds = Accepted::No;
    assert!(
        summary_of(vec![result])
            .contains("The worst findings\n  -  1 test left a cluster that did not recover")
    );
}

#[test]
fn an_invalid_run_shows_no_outage_but_its_damage() {
    let mut result = run("a", "", &Story::failover());
    result.verdict = RunVerdict::Invalid;
    let (result, runs) = suite(vec![result], Vec::new());
    let page = document::html::html(&document(&result, &runs));
    assert!(!page.contains("25.0 s") && !page.contains("took over after"), "{page}");
    assert!(page.contains("1 test had two writable primaries"), "{page}");
}

#[test]
fn a_second_cause_of_a_grave_harm_comes_before_a_short_outage() {
    let mut short = quiet("short");
    short.figures.outage.value = Some(3.0);
    let causes = ["one", "two", "three"].map(|cause| split_brain(cause, 5.0, cause));
    let shown = summary_of([short].into_iter().chain(causes).collect());
    assert!(shown.contains("Further findings: 1 test had a short outage."), "{shown}");
}

#[test]
fn the_promotion_of_a_drill_is_no_help_that_the_cluster_needed() {
    let drill = |only_moves: bool| {
        let mut result = quiet("drill");
        result.grounds.recovery.holds = Accepted::Yes;
        result.figures.outage.value = Some(4.0);
        result.figures.outage_end = Some(OutageEnd::Step { step: "promote b".to_owned() });
        let moved = json!({"from": "a", "to": "b", "at_s": 3.0, "at_least": false});
        let pair =
            json!({"sites": [], "moves": [moved], "only_moves_needed_help": only_moves, "rebuilt": []});
        result.pair = Some(serde_json::from_value(pair).unwrap());
        summary_of(vec![result])
    };
    let planned = drill(true);
    assert!(planned.contains("1 of 1 was safe") && !planned.contains("did not end by itself"), "{planned}");
    let shown = drill(false);
    assert!(shown.contains("0 of 1 were safe") && shown.contains("did not end by itself"), "{shown}");
}
