//! Tests the sentence of each row.

use super::{run, suite};
use crate::suite::{Runs, document::Suite, observation::observation};
use netsplit_check::verdict::RunResult;
use netsplit_history::Accepted;
use netsplit_protocol::events::Answered;
use netsplit_run::made_up::system;
use netsplit_scenario::Scenario;
use netsplit_stories::Story;

const CUT: &str = "expect = []\nstep = [{ apply = 'a.toml' }, { revert = true }]";

/// Returns the observation of a run of this scenario, after a change of its result.
fn observed_after(scenario: &str, story: Story, change: impl Fn(&mut RunResult)) -> String {
    let text = format!("title = 't'\n{scenario}");
    let scenario = Scenario::parse("s", "a", &text).unwrap();
    let story = story.rows(30.5, &[]).over(31.0, scenario.steps.len(), None);
    let mut result = RunResult::of("a", &scenario, &story.events);
    result.grounds.coverage.holds = Accepted::Yes;
    change(&mut result);
    let (result, runs) = suite(vec![result], Vec::new());
    observation(&Suite::new(&result, &runs, |_, _| Some(text.clone())).runs[0]).unwrap()
}

fn observed(scenario: &str, story: Story) -> String {
    observed_after(scenario, story, |_| {})
}

fn writing() -> Story {
    Story::healthy().streaming(-9.0, "pg1", &["pg2", "pg3"]).writing(-8.0, 30.0)
}

/// Returns a cut on a node from 0 s to 20 s.
fn cut(node: &str) -> Story {
    let story = writing().step(-0.1, 0, "apply", "begin").applied(0.0, node).hit(1.0, node, 0.0, 9);
    story.step(20.0, 1, "revert", "begin").reverted(20.0, node)
}

/// Returns an action on a node from 0 s to 1 s.
fn action(node: &str) -> Story {
    writing().step(0.0, 0, "an action", "begin").acted(0.0, 1.0, node)
}

#[test]
fn a_failover_has_its_node_and_its_time() {
    let (result, runs) = suite(vec![run("a", "", &Story::failover())], Vec::new());
    let sentence = |runs| observation(&Suite::new(&result, runs, |_, _| None).runs[0]).unwrap();
    assert_eq!(sentence(&runs), "pg2 took over after 22 s, and pg1 was writable beside it.");
    let none = Runs::new();
    assert_eq!(sentence(&none), "Another node took over after 22 s.");
}

#[test]
fn a_standby_leaves_and_returns() {
    let out = cut("pg3").server(2.0, "pg3", "replica", "DOWN").streaming(9.0, "pg1", &["pg2"]);
    let back = out.streaming(24.0, "pg1", &["pg2", "pg3"]).server(26.0, "pg3", "replica", "UP");
    assert_eq!(
        observed(CUT, back),
        "HAProxy took pg3 out after 2 s; it streamed again 4 s after the revert."
    );
}

#[test]
fn a_leader_that_nobody_replaces() {
    let lost = cut("pg1").leader(9.0, None);
    assert_eq!(observed(CUT, lost), "pg1 stopped leading after 9 s, and no node was seen to take over.");
    let back = cut("pg1")
        .log(5.0, "pg1", "INFO", "demoting self because DCS is not accessible and I was a leader")
        .leader(9.0, None)
        .leader(23.0, Some("pg1"));
    assert_eq!(
        observed(CUT, back),
        "pg1 demoted itself after 5 s; it was the leader again 3 s after the revert."
    );
}

#[test]
fn only_a_server_that_was_ended_is_restarted() {
    let story = || action("pg3").stopped(0.5, "pg3").inside(4.0, "pg3", false, 1);
    let killed = observed("expect = []\nstep = [{ kill = 'postgres', node = 'pg3' }]", story());
    assert!(killed.starts_with("Patroni restarted PostgreSQL on pg3 after 4 s"), "{killed}");
    let paused = observed("expect = []\nstep = [{ pause = 'postgres', node = 'pg3' }]", story());
    assert_eq!(
        paused,
        "PostgreSQL on pg3 stopped answering after 0.5 s; it answered as a standby after 4 s."
    );
}

#[test]
fn a_request_has_its_answer() {
    for (request, status, story, begins) in [
        (
            "patronictl switchover main",
            412,
            action(""),
            "Patroni refused the switchover (HTTP 412) 1 s after the request",
        ),
        (
            "POST http://pg1:8008/switchover {}",
            200,
            action("").leader(3.0, Some("pg2")),
            "pg2 took over 3 s after the switchover request",
        ),
        (
            "patronictl restart main pg3",
            200,
            action("pg3"),
            "Patroni restarted PostgreSQL on pg3, 1 s after the request",
        ),
        (
            "POST http://pg3:8008/reinitialize {}",
            200,
            action("pg3"),
            "Patroni began to reinitialise pg3, 1 s after the request",
        ),
    ] {
        let sentence = observed_after("expect = []\nstep = [{ switchover = true }]", story, |result| {
            let answer =
                Answered { request: request.to_owned(), status: Some(status), ..Answered::default() };
            result.steps[0].action.as_mut().unwrap().request = Some(answer);
        });
        assert!(sentence.starts_with(begins), "{sentence}");
    }
}

#[test]
fn a_traceback_counts_only_if_the_scenario_asks_for_it() {
    let story = || cut("pg3").log(3.0, "pg3", "ERROR", "Traceback (most recent call last):\nOSError: x");
    let asking = CUT.replace("[]", "[{ that = 'tracebacks', other = 'none' }]");
    assert!(observed(&asking, story()).starts_with("Patroni on pg3 logged a traceback after 3 s"));
    assert_eq!(observed(CUT, story()), "The leader stayed the same, and clients kept writing.");
}

#[test]
fn a_gap_can_hide_a_failover() {
    let sentence =
        observed_after(CUT, cut("pg3"), |result| result.grounds.coverage.holds = Accepted::Unknown);
    assert_eq!(sentence, "netsplit saw no failover, and clients kept writing.");
}

#[test]
fn another_system_has_no_word_of_patroni() {
    let sentence = observed(CUT, system::story(&system::cluster(), None, true));
    assert!(sentence.contains(" took over ") && !sentence.contains("Patroni"), "{sentence}");
}
