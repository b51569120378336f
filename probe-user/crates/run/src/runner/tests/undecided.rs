//! Tests that a run watches until each expectation is decided.

use std::time::Duration;

use super::{MadeUp, assert_ends, go};
use netsplit_base::threads::lock;
use netsplit_check::verdict::{RunResult, RunVerdict};
use netsplit_history::TransitionKind;
use netsplit_protocol::events::Answered;

/// No step waits for the cluster, and none reverts the cut.
const HASTY: &str = r#"
title = "x"
[[step]]
[[step.rule]]
node = "@leader"
ports = [5432]
action = "drop"
[[expect]]
that = "new-leader"
within = "60s"
[[expect]]
that = "inside"
name = "demoted"
node = "@leader"
writable = false
after = "revert"
within = "70s"
"#;

fn slow(slowness: Duration) -> MadeUp {
    MadeUp { slowness: Some(slowness), ..MadeUp::default() }
}

fn at_s(result: &RunResult, what: TransitionKind) -> f64 {
    result.transitions.iter().find(|it| it.what == what).expect("it happened").at_s
}

#[test]
fn a_run_watches_with_its_cut_and_after_it_until_the_expectations_are_met() {
    let world = slow(Duration::from_secs(1));
    let result = go(&world, HASTY);
    assert_eq!((result.verdict, result.reason.as_deref()), (RunVerdict::Pass, None));
    assert!(at_s(&result, TransitionKind::LeaderMoved) <= at_s(&result, TransitionKind::CutReverted));
    let [_, during, after] = &result.steps[..] else { panic!("{:?}", result.steps) };
    assert!(during.what.ends_with("s more, with the cut in force, to decide new-leader"), "{during:?}");
    assert!(after.what.ends_with("s more, to decide demoted"), "{after:?}");
    assert!(after.to_s.is_some_and(|to_s| to_s < 30.0), "it ends with the decision: {after:?}");
    assert_eq!(*lock(&world.leases), [Duration::from_secs(60 + 30)], "the lease covers the first watch");
}

#[test]
fn an_expectation_fails_only_at_the_end_of_its_window() {
    let text = HASTY.replace("60s", "700ms").replace("70s", "700ms");
    let result = go(&slow(Duration::from_hours(1)), &text);
    assert_ends(&result, RunVerdict::Fail, "new-leader, demoted");
    assert!(at_s(&result, TransitionKind::CutReverted) >= 0.7);
}

#[test]
fn an_interrupt_ends_the_watch() {
    let result = go(&MadeUp { patience: 8, ..slow(Duration::from_hours(1)) }, HASTY);
    let watch = result.steps.last().expect("steps");
    assert!(result.interrupted && watch.what.starts_with("watch"), "{:?}", result.steps);
    assert_eq!(watch.error.as_deref(), Some("interrupted"));
    assert!(result.expectations[0].observed.starts_with("unknown"), "{:?}", result.expectations);
}

#[test]
fn a_crash_of_patronictl_is_an_error_and_no_failure_of_the_cluster() {
    let body = "Traceback (most recent call last):\nImportError: no ydiff".to_owned();
    let crash = Answered { body, exit: Some(1), ..Answered::default() };
    let text = "title = 'x'\n[[step]]\nswitchover = true\nvia = 'patronictl'\n\
                [[expect]]\nthat = 'new-leader'\nwithin = '100ms'\n";
    let result = go(&MadeUp { patronictl: Some(crash), ..MadeUp::default() }, text);
    assert_ends(&result, RunVerdict::Error, "patronictl crashed with exit code 1: ImportError: no ydiff");
}
