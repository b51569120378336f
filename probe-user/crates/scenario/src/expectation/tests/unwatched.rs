//! Tests that what was not watched is unknown.

use super::{Error, Fail, Pass, expectation, table};
use crate::Evidence;
use netsplit_protocol::events::{EtcdState, LeaderUnseen, Source};
use netsplit_stories::{FAST, Story, boot};

fn cut() -> Story {
    Story::healthy().tell(-9.0, "", Source::Etcd, EtcdState::Reachable).applied(0.0, "pg1")
}

fn without_etcd(story: Story, at: f64) -> Story {
    story.tell(at, "", Source::Etcd, EtcdState::Unreachable("no answer in time".to_owned()))
}

fn without_patroni(story: Story, at: f64) -> Story {
    story.tell(at, "", Source::Patroni, LeaderUnseen::default())
}

#[test]
fn a_window_that_was_not_watched_to_its_end_is_unknown_and_stays_open() {
    let story = cut().writing(-8.0, 5.0).over(5.2, 1, None);
    let early = "unknown: not in the first 5.2 s, and the run ended then";
    table(
        &story,
        &[
            (r#"that = "writes-stop"; within = "10s""#, Error, early),
            (r#"that = "new-leader"; within = "10s""#, Error, early),
            (r#"that = "new-leader"; within = "5s""#, Fail, "never, in the 5.2 s that were watched"),
        ],
    );
    let evidence = Evidence::new(&story.events, FAST);
    for (expect, until) in [
        (r#"that = "writes-back"; within = "42s""#, Some(42.0)),
        (r#"that = "rest"; node = "pg2"; answers = 503; within = "10s""#, Some(10.0)),
        (r#"that = "inside"; node = "@new-leader"; writable = true; within = "30s""#, Some(30.0)),
        (r#"that = "inside"; node = "pg1"; writable = true; throughout = true; for = "8s""#, Some(8.0)),
        (r#"that = "leader-unchanged"; for = "ttl""#, Some(20.0)),
        (r#"that = "new-leader"; within = "5s""#, None),
        (r#"that = "inside"; node = "pg1"; writable = true; within = "30s""#, None),
        // More watching does not show a node that has no observer.
        (r#"that = "inside"; node = "pg9"; writable = true; within = "30s""#, None),
    ] {
        assert_eq!(expectation(expect).evaluate(&evidence).open_until, until.map(boot), "{expect}");
    }
}

#[test]
fn a_change_of_the_store_that_was_seen_late_has_no_time() {
    let blind = without_patroni(without_etcd(cut(), 3.0), 5.0).reverted(41.0, "pg1");
    let back = blind.tell(41.7, "", Source::Etcd, EtcdState::Reachable);
    let story = back.leader(41.8, None).member(41.8, "pg1", None).leader(41.8, Some("pg2"));
    let between = "between 3.0 s and 41.8 s, while netsplit did not see the DCS";
    let (unknown, lost) =
        (format!("unknown: it happened {between}"), format!("pg1 lost the leader key {between}"));
    table(
        &story,
        &[
            (r#"that = "new-leader"; within = "2 * ttl""#, Error, &unknown),
            (r#"that = "new-leader"; within = "60s""#, Pass, between),
            (r#"that = "new-leader"; not_before = "ttl"; within = "60s""#, Error, &unknown),
            (r#"that = "leader-lost"; within = "2s""#, Fail, between),
            (r#"that = "member-key"; node = "pg1"; state = "absent"; within = "30s""#, Error, &unknown),
            (r#"that = "leader-unchanged""#, Fail, &lost),
            (r#"that = "leader-unchanged"; for = "30s""#, Error, &format!("unknown: {lost}")),
        ],
    );
    let course = Evidence::new(&story.events, FAST).course;
    assert_eq!((course.leader_lost_s, course.new_leader_s), (None, None));
}

#[test]
fn a_change_that_patroni_reports_without_etcd_has_its_time() {
    let story = without_etcd(cut(), 3.0).leader(19.0, None).leader(21.2, Some("pg2")).reverted(41.0, "pg1");
    let story = story.tell(41.7, "", Source::Etcd, EtcdState::Reachable).leader(41.8, Some("pg2"));
    table(&story, &[(r#"that = "new-leader"; within = "2 * ttl""#, Pass, "pg2 after 21.2 s")]);
}

#[test]
fn a_record_that_ends_without_the_store_does_not_say_who_leads() {
    let story = without_patroni(without_etcd(cut(), 3.0), 5.0).reverted(41.0, "pg1");
    let unseen = "unknown: netsplit did not see the DCS from 3.0 s on";
    let unchanged = r#"that = "leader-unchanged""#;
    table(
        &story,
        &[
            (r#"that = "new-leader"; within = "ttl""#, Error, unseen),
            (unchanged, Error, unseen),
            (r#"that = "leader-is"; node = "pg1""#, Error, unseen),
            (r#"that = "member-key"; node = "pg1"; state = "present"; throughout = true"#, Error, unseen),
        ],
    );
    let evidence = Evidence::new(&story.events, FAST);
    assert_eq!(expectation(unchanged).evaluate(&evidence).open_until, Some(boot(51.0)));
    // etcd reports every change since the observer lost it.
    let back = story.tell(42.0, "", Source::Etcd, EtcdState::Reachable);
    table(&back, &[(unchanged, Pass, "pg1 kept the leader key")]);
}

#[test]
fn a_run_does_not_watch_for_ever_what_it_no_longer_sees() {
    let story = without_patroni(without_etcd(cut(), 3.0), 5.0).reverted(41.0, "pg1").over(60.0, 1, None);
    let evaluation =
        expectation(r#"that = "leader-is"; node = "pg1""#).evaluate(&Evidence::new(&story.events, FAST));
    assert_eq!((evaluation.verdict, evaluation.open_until), (Error, None));
}
