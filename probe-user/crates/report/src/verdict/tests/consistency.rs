//! Tests that the parts of a summary agree with its verdict.

use crate::{
    Paint, Tone, closing,
    verdict::{has_results, verdict_word},
};
use netsplit_check::verdict::{RunResult, RunVerdict};
use netsplit_history::OutageEnd;
use netsplit_protocol::events::{Recording, Source};
use netsplit_scenario::Scenario;
use netsplit_spec::clients::{APP, NEW_CONNECTIONS};
use netsplit_stories::Story;

fn judged(story: &Story) -> RunResult {
    let text = "title = 't'\nstep = [{ wait = '1s' }]\nexpect = [{ that = 'no-acknowledged-write-lost' }]";
    RunResult::of("r", &Scenario::parse("s.toml", "s", text).unwrap(), &story.events)
}

/// Returns the summary in one line.
fn summary(result: &RunResult) -> String {
    closing(result, Paint::Plain).split_whitespace().collect::<Vec<_>>().join(" ")
}

fn invalid(story: &Story) -> RunResult {
    let mut result = judged(story);
    result.verdict = RunVerdict::Invalid;
    result.reason = Some("the cut leaked".to_owned());
    result
}

#[test]
fn an_invalid_run_has_its_reason_and_no_numbers() {
    let story = Story::healthy().writing(-8.0, 0.1).applied(0.0, "pg1").write(30.0, 29.9, "failed");
    let story = story.reverted(30.2, "pg1").writing(31.0, 35.0).rows(35.5, &[]).over(36.0, 1, None);
    assert!(summary(&judged(&story)).contains("RTO"));
    assert_eq!(
        summary(&invalid(&story)),
        "INVALID The run shows nothing about the cluster: the cut leaked. \
         The manual says what to do about an inconclusive run: docs/reports.md#inconclusive-runs"
    );
}

#[test]
fn an_invalid_run_names_the_harm_that_it_has_seen() {
    let text = summary(&invalid(&Story::failover()));
    let expected = "INVALID The test is not valid: the cut leaked. \
                    netsplit saw lost writes and a split brain in this invalid test.";
    assert!(text.starts_with(expected), "{text}");
    for result in ["RTO", "RPO", "The outage", "was not met"] {
        assert!(!text.contains(result), "{result}: {text}");
    }
}

#[test]
fn an_error_leaves_results_only_after_the_first_fault() {
    let begun = || Story::healthy().writing(-8.0, 5.0).step(-0.1, 0, "apply", "begin");
    for (story, is_measured) in
        [(begun(), false), (begun().applied(0.0, "pg1").hit(1.0, "pg1", 0.5, 9), true)]
    {
        let result = judged(&story.over(6.0, 1, Some("no BPF")));
        assert_eq!((result.verdict, has_results(&result)), (RunVerdict::Error, is_measured));
        assert_eq!(summary(&result).contains("RTO"), is_measured, "{}", summary(&result));
    }
}

#[test]
fn a_pass_is_not_green_above_a_cluster_that_is_not_healthy() {
    let mut result = judged(&Story::healthy().writing(-8.0, 5.0).rows(5.5, &[]).over(6.0, 1, None));
    assert_eq!(verdict_word(&result), ("PASS", Tone::Good));
    result.grounds.ended_unhealthy = true;
    assert_eq!(verdict_word(&result), ("PASS", Tone::Change));
}

/// Makes a recording in which the open connection waits from 5 s to 25 s, and new connections fail from 20 s on.
fn recording() -> RunResult {
    let settings = Recording { writes: true, utc_offset_s: 0 };
    let story = Story::healthy().with_clients().tell(-9.0, "", Source::Scenario, settings);
    let story = story.step(0.0, 0, "record", "begin").writing(-8.0, 5.0).write(24.9, 19.8, "failed");
    let mut story = story.writing(25.0, 30.0).others_write(NEW_CONNECTIONS, "pg1", -8.0, 20.0);
    for second in 21..30 {
        story = story.other_write(NEW_CONNECTIONS, "pg1", f64::from(second), 0.9, "failed");
    }
    judged(&story.step(30.0, 0, "record", "end").kept(30.5, |_, _| true).over(31.0, 1, None))
}

#[test]
fn a_recording_names_the_clients_that_came_back_and_those_that_did_not() {
    let mut result = recording();
    let ends = &mut result.recording.as_mut().unwrap().outages[0].end_by_client;
    assert_eq!((&ends[APP], &ends[NEW_CONNECTIONS]), (&OutageEnd::Unknown, &OutageEnd::Nothing));
    ends.insert(APP.to_owned(), OutageEnd::OtherCut { cut: "c1".to_owned() });

    let text = summary(&result);
    for sentence in [
        "An application that connects for each write still could not write when the recording ended.",
        "For an application with an open connection, writes came back only after the cut c1",
    ] {
        assert!(text.contains(sentence), "{sentence}: {text}");
    }
    assert!(!text.contains("lients still could not write"), "{text}");
}
