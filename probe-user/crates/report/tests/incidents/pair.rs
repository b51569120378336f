//! Judges drills of a primary cluster and its standby cluster.

use netsplit_check::{
    causes::HarmKind,
    verdict::{RunResult, RunVerdict},
};
use netsplit_protocol::events::{Observation, Revision};
use netsplit_scenario::Scenario;

use super::{first_screen::folder, judged};

/// Returns the result, and its summary in one line.
fn run(name: &str) -> (RunResult, String) {
    let (result, _) = judged(&folder("pair").join(name));
    let text = super::first_screen::printed(&result).split_whitespace().collect::<Vec<_>>().join(" ");
    (result, text)
}

#[test]
fn the_failover_and_the_fail_back_each_have_their_own_rto() {
    let (result, text) = run("site-loses-power");
    assert_eq!(result.verdict, RunVerdict::Pass, "{text}");
    for said in [
        "Failover to site b at +6.6 s: RTO 7.0 s.",
        "Fail-back to site a at +59.1 s: RTO 8.3 s.",
        "Patroni rewound pg2",
        "At the end, site a was the primary, and site b replayed it.",
    ] {
        assert!(text.contains(said), "{said}: {text}");
    }
}

#[test]
fn a_planned_move_loses_nothing_and_has_no_warning() {
    let (result, text) = run("planned-move");
    assert_eq!((result.verdict, result.figures.lost_writes.value), (RunVerdict::Pass, Some(0.0)), "{text}");
    assert!(result.figures.warnings.is_empty() && !text.contains("another cluster"), "{text}");
    assert!(text.contains("demoted site") && !text.contains("cannot trace"), "{text}");
}

#[test]
fn a_split_brain_begins_with_the_promotion_and_ends_with_the_demotion() {
    let (result, text) = run("old-site-runs-on");
    assert!(text.contains("it ended only after the step `demote @first-site`"), "{text}");
    assert!(
        text.contains("site b lacked 0 when the fault began, and site a acknowledged 421 afterwards"),
        "{text}"
    );
    assert_eq!(result.figures.lost_writes.value, Some(421.0));
    assert!(text.contains("Step 4 promoted site b."), "{text}");
}

#[test]
fn a_site_with_its_own_timeline_stops_the_drill() {
    let (result, text) = run("old-site-fails-over");
    assert_eq!(result.verdict, RunVerdict::NotAcceptable, "{text}");
    for said in ["The run stopped at `demote @first-site`", "site a did not replay it", "Rebuild site a from"]
    {
        assert!(text.contains(said), "{said}: {text}");
    }
    assert!(!text.contains("came back only after the step `promote"), "site a ended the outage: {text}");
    let mut losses = result.reasons.iter().filter(|reason| reason.harm == HarmKind::LostWrites);
    assert!(losses.all(|reason| reason.faults.contains(&4)), "the promotion has lost them: {text}");
}

#[test]
fn a_failover_within_one_site_has_the_causes_of_its_patroni() {
    let (result, text) = run("leader-loses-power");
    assert!(result.pair.unwrap().moves.is_empty());
    assert!(text.contains("The leader key of pg2 expired."), "{text}");
}

#[test]
fn a_run_that_ended_early_says_what_it_left_and_what_can_have_changed() {
    let (_, text) = run("killed");
    let (doubt, advice) = (text.find("can be out of date"), text.find("To promote site"));
    assert!(doubt.is_some() && doubt < advice, "{text}");
    let (_, text) = run("one-node-stuck");
    assert!(text.contains("site b was the primary, and a2 of site a did not replay it"), "{text}");
}

#[test]
fn the_only_move_has_the_rto_of_the_run_also_if_that_is_short() {
    let (result, _) = run("short-outage");
    assert_eq!(result.figures.outage.value, Some(1.227));
    assert_eq!(result.pair.unwrap().moves[0].outage_s, Some(1.227));
}

#[test]
fn a_good_run_also_passes_under_todays_defaults() {
    for name in
        ["pair/planned-move", "pair/site-loses-power", "healthy/pooled-crash-pg1", "fencing/primary-fenced"]
    {
        let (_, mut events) = judged(&folder(name));
        for event in &mut events {
            if let Observation::Revision(revision) = &mut event.observation {
                revision.after = Revision::CURRENT;
            }
        }
        let scenario = Scenario::load(&folder(name).join("scenario.toml")).unwrap();
        let result = RunResult::of(name, &scenario, &events);
        assert_eq!(result.verdict, RunVerdict::Pass, "{name}: {:?}", result.reason);
    }
}

#[test]
fn the_outages_of_a_drill_are_its_moves() {
    for name in ["planned-move", "site-loses-power"] {
        let (result, text) = run(name);
        assert!(result.pair.unwrap().only_moves_needed_help, "{text}");
    }
}
