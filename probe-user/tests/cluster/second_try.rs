//! Decides whether overload or a late server explains why a test cannot go on. Such a test ends here, and gets a second try. In any other
//! case, the test's own assertion follows, and its failure is final.

use std::{path::Path, time::Duration};

use netsplit_check::verdict::{RunResult, RunVerdict};
use netsplit_history::{Accepted, Figure};
use netsplit_lab::LabError;
use netsplit_node::observe::SLOW_COMMAND;
use netsplit_protocol::events::GapCause;
use netsplit_run::suite::{SuiteResult, SuiteVerdict};
use netsplit_scenario::ExpectationVerdict;

use crate::{fixture::result, harness::happens_within, spoiled::end_test};

/// A stall of this many seconds can make the cluster itself miss a time limit: a lab's `retry_timeout` is three.
const LONG_STALL: f64 = 2.0;

/// Ends the test if a run lacks the expected verdict because it was spoiled.
pub(crate) fn if_spoiled(run: &RunResult, expected: RunVerdict) {
    if let Some(why) = why_spoiled(run, expected) {
        end_test(&why);
    }
}

/// Ends the test if some runs of a suite did not pass, and each of these was spoiled.
pub(crate) fn if_suite_is_spoiled(directory: &Path) {
    if !directory.join("result.json").exists() {
        return;
    }
    let suite: SuiteResult = result(directory);
    let runs = suite.scenarios.iter().flat_map(|row| &row.runs);
    let mut reasons = Vec::new();
    for run in runs.filter(|run| run.verdict != SuiteVerdict::Pass) {
        let Some(folder) = &run.directory else { return };
        let Some(why) = why_spoiled(&result(&directory.join(folder)), RunVerdict::Pass) else { return };
        reasons.push(why);
    }
    if !reasons.is_empty() {
        end_test(&reasons.join("\n"));
    }
}

/// Ends the test if overload has left a figure unknown, or only a true lower bound. An independent client allows at most `most`.
pub(crate) fn if_figure_is_spoiled(run: &RunResult, figure: &Figure, most: f64) {
    if is_figure_spoiled(run, figure, most) {
        end_test(&format!("overload hid a figure: {figure:?}"));
    }
}

/// Returns what the start of a lab or of hosts has made.
#[track_caller]
pub(crate) fn started<T>(start: Result<T, LabError>) -> T {
    match start {
        Ok(made) => made,
        Err(late @ (LabError::Timeout { .. } | LabError::Late { .. })) => end_test(&late.to_string()),
        Err(error) => panic!("{error}: {error:?}"),
    }
}

/// Waits for servers that the test itself has started. For anything that netsplit has to do, use `poll_until`.
pub(crate) fn wait_for_servers(what: &str, limit: Duration, done: impl FnMut() -> bool) {
    if !happens_within(limit, done) {
        end_test(&format!("not within {limit:?}: {what}"));
    }
}

fn why_spoiled(run: &RunResult, expected: RunVerdict) -> Option<String> {
    if run.verdict == expected {
        return None;
    }
    let stall = longest_stall(run);
    let is_spoiled = match run.verdict {
        RunVerdict::Pass => false,
        RunVerdict::Unknown => was_overloaded(run),
        RunVerdict::Invalid => run.grounds.fault.holds == Accepted::No && run.grounds.late_by_s.is_some(),
        RunVerdict::Error => {
            // A refusal on a cluster that was healthy all along has nothing to do with a late server.
            let was_refused =
                !run.has_begun() && stall.is_none() && run.grounds.recovery.holds == Accepted::Yes;
            run.grounds.baseline.holds == Accepted::No && !was_refused
                || was_overloaded(run) && has_unjudged_expectation(run)
        }
        RunVerdict::Fail | RunVerdict::NotAcceptable => {
            expected == RunVerdict::Pass && stall >= Some(LONG_STALL)
        }
    };
    is_spoiled.then(|| {
        format!("{}: {:?}, {:?}; gaps: {:?}", run.scenario, run.verdict, run.reason, run.grounds.gaps)
    })
}

fn has_unjudged_expectation(run: &RunResult) -> bool {
    run.expectations.iter().any(|judgement| judgement.verdict == ExpectationVerdict::Error)
}

fn is_figure_spoiled(run: &RunResult, figure: &Figure, most: f64) -> bool {
    was_overloaded(run) && figure.value.is_none_or(|value| figure.at_least && value <= most)
}

/// Returns whether netsplit, or the command of a client, had to wait for a CPU. Only the text of a gap tells the latter from other
/// trouble of a client.
fn was_overloaded(run: &RunResult) -> bool {
    let mut of_clients = run.grounds.gaps.iter().filter(|gap| gap.cause == GapCause::Client);
    longest_stall(run).is_some() || of_clients.any(|gap| gap.why.contains(SLOW_COMMAND))
}

/// Returns the seconds of the longest time in which the machine did not let netsplit run.
fn longest_stall(run: &RunResult) -> Option<f64> {
    let stalls = run.grounds.gaps.iter().filter(|gap| gap.cause == GapCause::Stall);
    stalls.filter_map(|gap| Some(gap.to_s? - gap.from_s)).reduce(f64::max)
}

mod tests {
    use RunVerdict::{Error, Fail, Invalid, NotAcceptable, Pass, Unknown};
    use netsplit_run::rebuild::rebuild;
    use serde_json::json;

    use super::*;

    /// Returns a recorded run, with another verdict and at most one stall.
    fn run(verdict: RunVerdict, stall: Option<f64>) -> RunResult {
        let (mut run, _) = rebuild(&Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/page/sample")).unwrap();
        let gap = |seconds| json!({"of": [], "from_s": 0, "to_s": seconds, "cause": "stall", "why": ""});
        run.grounds.gaps = serde_json::from_value(stall.into_iter().map(gap).collect()).unwrap();
        run.verdict = verdict;
        run
    }

    #[test]
    fn a_false_pass_gets_no_second_try() {
        for expected in [Unknown, NotAcceptable, Fail, Invalid, Error] {
            assert_eq!(why_spoiled(&run(Pass, Some(30.0)), expected), None);
        }
    }

    #[test]
    fn another_verdict_gets_one_only_if_a_stall_can_explain_it() {
        for (verdict, stall, expected, is_spoiled) in [
            (Unknown, Some(0.6), Pass, true),
            (Unknown, None, Pass, false),
            (Unknown, Some(0.6), Unknown, false),
            (Fail, Some(3.0), Pass, true),
            (Fail, Some(0.6), Pass, false),
            (NotAcceptable, None, Pass, false),
            (NotAcceptable, Some(3.0), Fail, false),
            (Invalid, Some(3.0), Pass, false),
            (Error, Some(3.0), Pass, false),
        ] {
            assert_eq!(
                why_spoiled(&run(verdict, stall), expected).is_some(),
                is_spoiled,
                "{verdict:?} {stall:?}"
            );
        }
    }

    #[test]
    fn an_unsteady_cluster_and_a_late_fault_get_one() {
        let (mut unsteady, mut late) = (run(Error, None), run(Invalid, None));
        unsteady.grounds.baseline.holds = Accepted::No;
        (late.grounds.fault.holds, late.grounds.late_by_s) = (Accepted::No, Some(4.0));
        assert!(why_spoiled(&unsteady, Pass).is_some() && why_spoiled(&late, Pass).is_some());
        unsteady.steps.clear();
        unsteady.grounds.recovery.holds = Accepted::Yes;
        assert_eq!(why_spoiled(&unsteady, Pass), None);
    }

    #[test]
    fn a_client_that_waited_for_a_cpu_explains_only_what_is_unknown() {
        for (why, is_spoiled) in [(SLOW_COMMAND, true), ("`write` was not found", false)] {
            let mut run = run(Unknown, Some(3.0));
            (run.grounds.gaps[0].cause, run.grounds.gaps[0].why) = (GapCause::Client, why.to_owned());
            let bound = Figure { value: Some(5.0), at_least: true, ..run.figures.outage.clone() };
            assert_eq!(is_figure_spoiled(&run, &bound, 20.0), is_spoiled);
            assert_eq!(why_spoiled(&run, Pass).is_some(), is_spoiled);
            run.verdict = Fail;
            assert_eq!(why_spoiled(&run, Pass), None);
        }
    }

    #[test]
    fn a_wrong_figure_gets_no_second_try() {
        let (stalled, calm) = (run(Pass, Some(3.0)), run(Pass, None));
        for (value, at_least, is_spoiled) in [
            (None, false, true),
            (Some(5.0), true, true),
            (Some(5.0), false, false),
            (Some(25.0), true, false),
        ] {
            let figure = Figure { value, at_least, ..calm.figures.outage.clone() };
            assert_eq!(is_figure_spoiled(&stalled, &figure, 20.0), is_spoiled, "{figure:?}");
            assert!(!is_figure_spoiled(&calm, &figure, 20.0));
        }
    }
}
