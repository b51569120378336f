//! Tests each sentence of a verdict.

mod consistency;

use serde_json::json;

use super::{sentence, unmet, verdict_word};
use crate::{Paint, Tone, closing, terminal, tests::html, tests::markdown};
use netsplit_check::verdict::{RunResult, RunVerdict};
use netsplit_history::{Accepted, Figure};
use netsplit_protocol::events::{LeftBehind, MadeFrom, Source, State};
use netsplit_scenario::{ExpectationVerdict, Judgement, Scenario};
use netsplit_stories::Story;

/// A change to the result of a quiet run, and the sentence that follows from it.
type Case = (fn(&mut RunResult), &'static str);

fn judged(story: &Story, limits: &str) -> RunResult {
    let text = format!("title = 't'\nexpect = []\nstep = [{{ wait = '1s' }}]\n{limits}");
    RunResult::of("r", &Scenario::parse("s.toml", "s", &text).unwrap(), &story.events)
}

fn quiet_run() -> RunResult {
    judged(&Story::healthy().writing(-8.0, 5.0).rows(5.5, &[]).over(6.0, 1, None), "")
}

fn outage() -> Story {
    Story::healthy().writing(-8.0, 0.1).applied(0.0, "pg1").write(30.0, 29.9, "failed")
}

fn reverted(story: Story) -> Story {
    story.reverted(30.2, "pg1").writing(31.0, 35.0).rows(35.5, &[]).over(36.0, 1, None)
}

fn expectation(verdict: ExpectationVerdict) -> Judgement {
    let stored =
        json!({ "name": "a", "verdict": verdict, "expected": "a new leader", "observed": "pg1 led" });
    serde_json::from_value(stored).unwrap()
}

fn without_limit(run: &RunResult) -> Figure {
    Figure { value: Some(2.0), limit: None, ..run.figures.outage.clone() }
}

fn assert_sentences(verdict: RunVerdict, cases: &[Case]) {
    for (change, expected) in cases {
        let mut run = quiet_run();
        run.verdict = verdict;
        run.reason = None;
        change(&mut run);
        assert_eq!(sentence(&run), *expected);
    }
}

#[test]
fn a_pass_names_its_caveat() {
    assert_sentences(
        RunVerdict::Pass,
        &[
            (|_| {}, "What happened is acceptable."),
            (
                |run| run.expectations.push(expectation(ExpectationVerdict::Pass)),
                "The cluster did what was expected, and what happened is acceptable.",
            ),
            (
                |run| {
                    run.figures.lost_writes.value = Some(1.0);
                    run.figures.split_brain.value = Some(1.0);
                    run.figures.outage.at_least = true;
                },
                "The run passes, but it did harm that the scenario allows: lost writes and a split brain.",
            ),
            (
                |run| run.figures.stranded = Some(without_limit(run)),
                "The run passes, but it did harm that breaks no limit: a partial outage.",
            ),
            (
                |run| run.figures.outages = Some(without_limit(run)),
                "The run passes, but writes stopped several times, and no limit is set for that.",
            ),
            (
                |run| run.figures.outage.at_least = true,
                "The run passes, but the outage can be longer than what was seen, and no limit is set for it.",
            ),
            (
                |run| {
                    run.figures.outage.value = None;
                    run.figures.lost_writes.value = None;
                    run.figures.split_brain.value = None;
                },
                "The run passes, but outage, lost writes and split brain are unknown.",
            ),
        ],
    );
}

#[test]
fn a_pass_says_that_the_outage_ended_only_with_its_fault() {
    let result = judged(&reverted(outage()), "");
    assert_eq!(closing(&result, Paint::Plain).matches("came back only").count(), 1);
    assert_eq!(
        sentence(&result),
        "Writes came back only after the cut was reverted. The run passes, and no limit is set for the outage."
    );
    assert_eq!(verdict_word(&result), ("PASS", Tone::Change));
    assert_eq!(verdict_word(&quiet_run()), ("PASS", Tone::Good));
}

#[test]
fn a_shorter_outage_that_needed_the_revert_is_not_green() {
    let story =
        outage().writing(30.1, 40.0).write(50.0, 10.0, "failed").reverted(50.2, "pg1").writing(51.0, 55.0);
    let result = judged(&story.rows(55.5, &[]).over(56.0, 1, None), "accept.outages = 2");
    assert_eq!(verdict_word(&result), ("PASS", Tone::Change));
    assert!(
        sentence(&result).starts_with("In one outage, writes came back only after the cut was reverted.")
    );
}

fn judge_split_brain_and_recovery(run: &mut RunResult, accepted: Accepted) {
    run.figures.split_brain.accepted = accepted;
    run.grounds.recovery_limit_s = Some(10.0);
    run.grounds.recovery.holds = accepted;
}

fn leave_a_change(run: &mut RunResult) {
    run.left_behind.push(LeftBehind { what: "paused".to_owned(), node: None, command: "resume".to_owned() });
}

#[test]
fn a_verdict_names_the_criteria_that_decide() {
    assert_sentences(
        RunVerdict::Unknown,
        &[
            (
                |run| judge_split_brain_and_recovery(run, Accepted::Unknown),
                "netsplit saw too little to judge the split brain and the recovery.",
            ),
            (leave_a_change, "netsplit saw too little to judge whether the fault was as written."),
        ],
    );
    assert_sentences(
        RunVerdict::NotAcceptable,
        &[
            (
                |run| judge_split_brain_and_recovery(run, Accepted::No),
                "Two nodes were writable and the cluster did not recover in time.",
            ),
            (leave_a_change, "The run left changes behind."),
            (|_| {}, "The fault was not as written."),
        ],
    );
}

#[test]
fn other_verdicts_give_their_reason() {
    assert_sentences(
        RunVerdict::Fail,
        &[(|run| run.reason = Some("not as expected".to_owned()), "The run is not as expected.")],
    );
    assert_sentences(
        RunVerdict::Invalid,
        &[(
            |run| run.reason = Some("the cut leaked".to_owned()),
            "The run shows nothing about the cluster: the cut leaked.",
        )],
    );
    assert_sentences(
        RunVerdict::Error,
        &[
            (|_| {}, "The run has no verdict: no reason was recorded."),
            (|run| run.interrupted = true, "The run was interrupted, so it has no verdict."),
        ],
    );
}

#[test]
fn each_unmet_expectation_is_named_once() {
    let mut run = quiet_run();
    run.verdict = RunVerdict::Fail;
    run.expectations = vec![
        expectation(ExpectationVerdict::Pass),
        expectation(ExpectationVerdict::Error),
        expectation(ExpectationVerdict::Fail),
        expectation(ExpectationVerdict::Fail),
    ];
    run.expectations[3].limits_a_figure = true;
    assert_eq!(sentence(&run), "The expectation «a new leader» was not met: pg1 led.");
    let others: Vec<_> = unmet(&run).map(|(_, words)| words).collect();
    assert_eq!(
        others,
        [
            "The expectation «a new leader» could not be judged: pg1 led.",
            "The expectation «a new leader» was not met."
        ]
    );
}

#[test]
fn an_undecided_outage_shows_its_advice_once() {
    let steps_are_over = outage().step(0.0, 0, "wait 30s", "begin").step(30.1, 0, "wait 30s", "end");
    for (story, advice) in
        [(outage(), "make the cut longer, or put the step"), (steps_are_over, "add the last step")]
    {
        let story = reverted(story);
        let result = judged(&story, "accept.outage = '60s'");
        assert_eq!(result.figures.outage.accepted, Accepted::Unknown);
        assert_eq!(closing(&result, Paint::Plain).matches("came back only").count(), 1);
        for report in [terminal(&result, Paint::Plain), markdown(&result), html(&result, &story.events)] {
            assert_eq!(report.matches(advice).count(), 1, "{report}");
            assert!(report.contains("the limit is 60.0 s"), "{report}");
        }
    }
}

/// Returns a run whose cut lasts from 0 s to this moment.
fn cut_until(story: Story, at: f64) -> Story {
    let applied = story.step(-0.1, 0, "apply", "begin").applied(0.0, "pg1").step(0.0, 0, "apply", "end");
    let reverted = applied.step(at, 1, "revert", "begin").reverted(at, "pg1").step(at, 1, "revert", "end");
    reverted.rows(50.5, &[]).over(51.0, 2, None)
}

/// Judges it as the run of a policy.
fn of_a_policy(story: Story, more: &str) -> RunResult {
    let steps =
        "step = [{ must_hit = false, rule = [{ node = 'pg1', action = 'drop' }] }, { revert = true }]";
    let scenario = Scenario::parse("s.toml", "s", &format!("title = 't'\n{steps}\n{more}")).unwrap();
    let story = story.tell(-9.0, "", Source::Scenario, MadeFrom { file: "/cut.toml".to_owned() });
    RunResult::of("r", &scenario, &story.events)
}

#[test]
fn a_pass_with_useless_standbys_is_not_green_and_has_their_lanes() {
    let mut story = Story::healthy().writing(-8.0, 50.0).wal("pg1", -8.0, 50.0).with_reader();
    for standby in ["pg2", "pg3"] {
        story = story.following(standby, -8.0, 0.1).following(standby, 40.0, 50.0);
    }
    let story =
        cut_until(story.reading(-8.0, 1.0, true).reading(1.0, 21.0, false).reading(21.0, 50.0, true), 35.0);
    let result = of_a_policy(story.clone(), "");
    assert_eq!(verdict_word(&result), ("PASS", Tone::Change));
    assert_eq!(
        sentence(&result),
        "Clients could write, but no read was answered for 20.0 s, and no standby received the writes for 39.5 s. \
         A crash of pg1 would have lost about 80 writes."
    );
    assert!(closing(&result, Paint::Plain).contains("netsplit run /cut.toml --then crash"));
    let lanes = crate::lanes::lanes(&story.events).rows;
    for (name, harm) in [("Writes on a standby", "only on pg1, for up to 39.5 s"), ("Reads", "no answer")] {
        let lane = lanes.iter().find(|lane| lane.name == name).expect(name);
        let words: Vec<_> =
            lane.spans.iter().map(|span| (span.state == State::Bad).then_some(&*span.words)).collect();
        assert_eq!(words, [None, Some(harm), None]);
    }
}

#[test]
fn a_short_cut_says_what_it_saw_and_what_it_did_not_try() {
    const HINT: &str = "`--survive 2s` asks whether the leader survives such a cut.";
    let demotion = "demoting self because DCS is not accessible and I was a leader";
    let stopped =
        Story::healthy().writing(-8.0, 0.1).log(2.2, "pg1", "INFO", demotion).write(6.0, 5.9, "failed");
    let unknown = of_a_policy(cut_until(stopped.writing(6.1, 50.0), 2.0), "accept.outage = '29s'");
    assert_eq!(
        sentence(&unknown),
        format!(
            "Patroni demoted pg1, and writes came back only after the cut was reverted. The run did not try whether \
             the cluster ends that outage by itself within 29.0 s. Leave out `--for` to try that. {HINT}"
        )
    );
    let said = closing(&unknown, Paint::Plain);
    assert!(!said.contains("make the cut longer") && !said.contains("within 3 s"), "{said}");

    let late = Story::healthy().writing(-8.0, 28.0).write(36.0, 7.9, "failed").writing(36.1, 50.0);
    let said = sentence(&of_a_policy(cut_until(late, 35.0), "accept.outage = '29s'"));
    assert!(said.contains("A longer `--for` tries that."), "{said}");

    let calm = || cut_until(Story::healthy().writing(-8.0, 50.0), 2.0);
    assert_eq!(
        sentence(&of_a_policy(calm(), "")),
        format!(
            "What happened is acceptable. The cut was shorter than a failover can take, so the run did not try one. {HINT}"
        )
    );
    let survival = "expect = [{ that = 'leader-unchanged' }]";
    assert!(sentence(&of_a_policy(calm(), survival)).starts_with("The leader survived the cut of 2.0 s."));
    let replaced = of_a_policy(calm().leader(9.0, Some("pg2")), survival);
    assert!(sentence(&replaced).starts_with("The leader did not survive the cut of 2.0 s."));
}

#[test]
fn reads_that_fail_again_and_again_are_named_beside_a_pass() {
    let with_failures = |times: &[f64]| {
        let mut story = Story::healthy().writing(-8.0, 50.0).with_reader().reading(-8.0, 50.0, true);
        for at in times {
            story = story.reading(at + 0.5, at + 1.0, false);
        }
        of_a_policy(cut_until(story, 35.0), "")
    };
    let said = closing(&with_failures(&[2.0, 9.0, 16.0, 23.0]), Paint::Plain);
    assert!(said.contains("but some reads failed") && said.contains("again and again: 4 of 25."), "{said}");
    for usual in [&[2.0, 23.0][..], &[2.0, 4.0, 6.0]] {
        assert!(with_failures(usual).figures.warnings.is_empty(), "{usual:?}");
    }
}
