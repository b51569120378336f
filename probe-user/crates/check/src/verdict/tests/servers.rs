//! Tests what a run asks of each `HAProxy` and each member of etcd, and when failed reads are unusual.

use super::standbys::{END, both_from, judged};
use crate::verdict::RunVerdict;
use netsplit_history::Warning;
use netsplit_protocol::events::{HeldAddresses, ProxyView, Source, StoreMember};
use netsplit_scenario::ExpectationVerdict;
use netsplit_stories::Story;

fn proxy(story: Story, at: f64, writes: Option<&str>) -> Story {
    let view = writes.map(|node| ProxyView { writes: vec![node.to_owned()], reads: Vec::new() });
    story.tell(at, "pg3", Source::Haproxy, view)
}

fn member(story: Story, at: f64, state: StoreMember) -> Story {
    story.tell(at, "pg3", Source::Etcd, state)
}

#[test]
fn a_server_that_worked_before_the_fault_must_work_again() {
    let working = || member(proxy(both_from(1.0), -9.0, Some("pg1")), -9.0, StoreMember::Follows);
    for (story, lack) in [
        (proxy(working(), 5.0, None), "HAProxy on pg3 does not answer"),
        (proxy(working(), 5.0, Some("pg2")), "HAProxy on pg3 sends no writes to the leader"),
        (member(working(), 5.0, StoreMember::Silent), "etcd on pg3 does not answer"),
        (member(working(), 5.0, StoreMember::WithoutLeader), "etcd on pg3 knows no leader"),
    ] {
        let result = judged(story.clone(), "");
        assert_eq!(result.verdict, RunVerdict::NotAcceptable, "{lack}");
        assert!(result.grounds.recovery.said.contains(lack), "{}", result.grounds.recovery.said);

        let result = judged(member(proxy(story, 30.0, Some("pg1")), 30.0, StoreMember::Leads), "");
        assert_eq!(
            (result.verdict, result.grounds.healthy_after_s),
            (RunVerdict::Pass, Some(10.0)),
            "{lack}"
        );
    }
}

#[test]
fn a_server_that_never_answered_is_not_asked_for() {
    let story = member(proxy(both_from(1.0), -9.0, None), -9.0, StoreMember::Silent);
    assert_eq!(judged(story, "").verdict, RunVerdict::Pass);
}

#[test]
fn failed_reads_warn_unless_the_loss_of_a_node_explains_them() {
    let warns = |story: Story, failures: [f64; 3]| {
        let mut story = story.with_reader().reading(-8.0, END, true);
        for at in failures {
            story = story.reading(at, at + 0.1, false);
        }
        let warnings = judged(story, "").figures.warnings;
        warnings.iter().any(|warning| matches!(warning, Warning::FailedReads { .. }))
    };
    let lost = || {
        both_from(1.0)
            .stopped(1.0, "pg2")
            .server(2.0, "pg2", "primary", "DOWN")
            .server(13.0, "pg2", "replica", "DOWN")
            .inside(50.0, "pg2", false, 1)
    };
    assert!(warns(both_from(1.0), [2.5, 9.5, 16.5]));
    assert!(!warns(lost(), [2.5, 9.5, 16.5]));
    assert!(warns(lost(), [25.5, 32.5, 39.5]), "HAProxy has taken pg2 out");
}

#[test]
fn writes_may_stop_for_an_address_only_if_one_moves() {
    let verdict = |hit: &str, holder: &str, back: f64| {
        let held =
            |holds: bool| Some(HeldAddresses(holds.then(|| [10, 0, 0, 9].into()).into_iter().collect()));
        let mut story =
            Story::healthy().applied(0.0, hit).writing(-8.0, 0.0).write(back - 0.1, back - 0.2, "failed");
        for node in ["pg2", "pg3"] {
            story = story.tell(-9.0, node, Source::Kernel, held(node == "pg2"));
            story = story.tell(3.0, node, Source::Kernel, held(node == holder));
        }
        let expect = "expect = [{ that = 'writes-continue', unless_address_moves = '15s' }]";
        judged(story.writing(back, END), expect).expectations[0].verdict
    };
    assert_eq!(verdict("pg2", "pg3", 5.0), ExpectationVerdict::Pass);
    assert_eq!(verdict("pg2", "pg3", 18.0), ExpectationVerdict::Fail);
    assert_eq!(verdict("pg2", "pg2", 5.0), ExpectationVerdict::Fail);
    assert_eq!(verdict("pg1", "pg3", 5.0), ExpectationVerdict::Fail, "no fault has hit the holder");
}
