//! Tests that a run ends its faults when something with `abort` can no longer be met.

use super::{MadeUp, assert_ends, go};
use netsplit_check::verdict::RunVerdict;
use netsplit_history::TransitionKind;
use netsplit_scenario::{ExpectationVerdict, Scenario};

/// The simulated cluster loses its leader at the first hit.
const ALARMED: &str = r#"
title = "x"
[[step]]
[[step.rule]]
node = "@leader"
ports = [5432]
action = "drop"
[[step]]
wait = "60s"
[[step]]
run = ["true"]
[[expect]]
that = "leader-unchanged"
abort = true
[[expect]]
that = "inside"
node = "@leader"
writable = false
within = "50s"
"#;

#[test]
fn an_aborted_run_reverts_at_once_and_says_only_what_it_saw() {
    let result = go(&MadeUp::default(), ALARMED);
    assert_ends(&result, RunVerdict::Fail, "leader-unchanged");
    let reverted =
        result.transitions.iter().find(|it| it.what == TransitionKind::CutReverted).expect("a revert");
    assert!(reverted.at_s < 20.0, "{reverted:?}");
    assert!(result.steps.iter().all(|step| !step.what.contains("true")), "{:?}", result.steps);
    let [failed, open] = &result.expectations[..] else { panic!("{:?}", result.expectations) };
    assert_eq!(failed.verdict, ExpectationVerdict::Fail);
    assert_eq!(
        (open.verdict, open.observed.as_str()),
        (ExpectationVerdict::Error, "unknown, because the run was aborted")
    );
}

#[test]
fn an_expectation_that_is_met_or_still_open_aborts_nothing() {
    let patient =
        ALARMED.replace("60s", "1s").replace("\"leader-unchanged\"", "\"new-leader\"\nwithin = '30s'");
    let patient = patient.split("[[expect]]\nthat = \"inside\"").next().expect("a scenario");
    let world = MadeUp { slowness: Some(std::time::Duration::from_millis(700)), ..MadeUp::default() };
    let result = go(&world, patient);
    assert_eq!((result.verdict, result.steps.len()), (RunVerdict::Pass, 3), "{result:#?}");
}

#[test]
fn a_time_that_has_passed_aborts() {
    let late = ALARMED.replace("\"leader-unchanged\"", "\"new-leader\"\nwithin = '500ms'");
    let world = MadeUp { slowness: Some(std::time::Duration::from_secs(50)), ..MadeUp::default() };
    let result = go(&world, &late);
    assert_ends(&result, RunVerdict::Fail, "new-leader");
    assert!(result.steps[1].to_s.is_some_and(|to_s| (0.4..20.0).contains(&to_s)), "{:?}", result.steps);
}

#[test]
fn an_outage_beyond_its_limit_aborts_only_if_accept_says_so() {
    let world = || MadeUp { stops_writes: true, ..MadeUp::default() };
    let steps = ALARMED.split("[[expect]]").next().expect("steps");
    let scenario = |wait: &str, abort: bool| {
        let accept = format!("[accept]\noutage = '1s'\nabort = {abort}\nbecause = 'a test'");
        format!("expect = []\n{}{accept}", steps.replace("60s", wait))
    };
    let result = go(&world(), &scenario("60s", true));
    let waited = result.steps.last().expect("a step");
    assert_eq!(waited.error.as_deref(), Some("aborted, because the limit `outage` can no longer be met"));
    assert!(result.aborted && waited.to_s.is_some_and(|to_s| (0.5..20.0).contains(&to_s)), "{waited:?}");
    assert_eq!(result.verdict, RunVerdict::NotAcceptable, "{:?}", result.reason);

    let result = go(&world(), &scenario("2s", false));
    assert_eq!((result.aborted, result.steps.len()), (false, 3), "{:?}", result.steps);
}

#[test]
fn what_is_decided_only_at_the_end_cannot_abort() {
    let text = ALARMED.replace("leader-unchanged", "no-acknowledged-write-lost");
    let refused = Scenario::parse("s.toml", "s", &text).expect_err("no abort");
    assert!(format!("{refused:?}").contains("cannot abort a run"), "{refused:?}");
}
