//! Tests expectations on hand-written records.

mod seen;
mod unwatched;

use super::{Evidence, Expectation, ExpectationVerdict};
use crate::{Judgement, Scenario};
use netsplit_history::setup;
use netsplit_protocol::events::{ClientWrite, ServerState, Source, WriteOutcome};
use netsplit_stories::{FAST, Story};

/// Reads one `[[expect]]` table.
fn expectation(expect: &str) -> Expectation {
    expectation_after("wait = '1s'", expect)
}

fn expectation_after(step: &str, expect: &str) -> Expectation {
    let text = format!("title = 't'; [[step]]; {step}; [[expect]]; {expect}").replace("; ", "\n");
    let scenario = Scenario::parse("s.toml", "s", &text);
    scenario.unwrap_or_else(|error| panic!("{expect}: {error:?}")).expectations.remove(0)
}

fn judge(expect: &str, story: &Story) -> Judgement {
    expectation(expect).judge(&Evidence::new(&story.events, FAST))
}

fn table(story: &Story, rows: &[(&str, ExpectationVerdict, &str)]) {
    for (expect, verdict, observed) in rows {
        let judgement = judge(expect, story);
        assert_eq!((judgement.verdict, judgement.observed.as_str()), (*verdict, *observed), "{expect}");
    }
}

use ExpectationVerdict::{Error, Fail, Pass};

#[test]
fn a_short_silence_of_a_primary_is_no_end_of_its_writability() {
    let stays = r#"that = "inside"; node = "pg1"; writable = true; throughout = true"#;
    for (back, verdict) in [(5.5, Pass), (6.5, Fail)] {
        let story = Story::healthy().applied(0.0, "pg1").stopped(5.0, "pg1").inside(back, "pg1", true, 1);
        assert_eq!(judge(stays, &story.reverted(9.0, "pg1")).verdict, verdict, "{back}");
    }
}

#[test]
fn the_cluster_can_react_before_a_revert_is_complete() {
    let back = r#"that = "writes-back"; after = "revert"; within = "5s""#;
    let stays = r#"that = "inside"; node = "pg1"; writable = true; throughout = true"#;
    // During another step, only a lost agent reverts a cut.
    for (step, phase, verdict) in
        [("revert", "begin", Pass), ("wait 30s", "end", Pass), ("wait 30s", "begin", Fail)]
    {
        let cut = Story::healthy().writing(-8.0, 0.1).applied(0.0, "pg1").write(2.2, 2.0, "unknown");
        let story = cut.step(30.0, 1, step, phase).writing(30.1, 40.0).reverted(30.5, "pg1");
        let story = story.inside(30.2, "pg1", false, 1);
        assert_eq!([back, stays].map(|expect| judge(expect, &story).verdict), [verdict; 2], "{step} {phase}");
    }
}

#[test]
fn a_failover() {
    table(
        &Story::failover(),
        &[
            (r#"that = "leader-lost"; within = "ttl + loop_wait""#, Pass, "after 20.0 s"),
            (r#"that = "leader-lost"; within = "15s""#, Fail, "after 20.0 s"),
            (r#"that = "leader-lost"; within = "60s"; not_before = "25s""#, Fail, "after 20.0 s"),
            (r#"that = "new-leader"; within = "ttl + 5s""#, Pass, "pg2 after 22.0 s"),
            (r#"that = "leader-unchanged""#, Fail, "no node held the leader key after 20.0 s"),
            (r#"that = "leader-unchanged"; after = "revert""#, Pass, "pg2 kept the leader key"),
            (r#"that = "leader-unchanged"; after = "revert"; for = "1s""#, Pass, "pg2 kept the leader key"),
            (
                r#"that = "server"; node = "@leader"; proxy = "primary"; status = "DOWN"; within = "15s""#,
                Pass,
                "after 12.0 s",
            ),
            (
                r#"that = "server"; node = "@new-leader"; proxy = "primary"; status = "UP"; within = "30s""#,
                Pass,
                "after 24.0 s",
            ),
            (
                r#"that = "server"; node = "pg9"; proxy = "primary"; status = "UP"; within = "30s""#,
                Error,
                "HAProxy of pg9 was never seen",
            ),
            (r#"that = "rest"; node = "@leader"; answers = "silent"; within = "5s""#, Pass, "after 3.0 s"),
            (
                r#"that = "rest"; node = "@leader"; answers = 200; after = "revert"; within = "10s""#,
                Pass,
                "5.0 s after the revert",
            ),
            (r#"that = "rest"; node = "@replica"; answers = 200; within = "1s""#, Pass, "after 0.0 s"),
            (
                r#"that = "rest"; node = "pg2"; answers = 503; within = "60s""#,
                Fail,
                "never, in the 60.8 s that were watched (pg2: 200 primary running at the end)",
            ),
            (
                r#"that = "member-key"; node = "@leader"; state = "absent"; within = "25s""#,
                Pass,
                "after 21.0 s",
            ),
            (
                r#"that = "member-key"; node = "@leader"; state = "present"; after = "revert"; within = "3s""#,
                Fail,
                "5.5 s after the revert",
            ),
            (r#"that = "member-back"; after = "revert"; within = "cut""#, Pass, "7.0 s after the revert"),
            (r#"that = "writes-stop"; within = "5s""#, Pass, "after 0.0 s"),
            (r#"that = "writes-continue""#, Fail, "none was acknowledged for 25.0 s"),
            (r#"that = "writes-back"; within = "30s""#, Pass, "after 25.0 s"),
            (
                r#"that = "writes-back"; after = "revert"; within = "20s""#,
                Fail,
                "they were back earlier, after 25.0 s, and did not stop again",
            ),
            (r#"that = "no-acknowledged-write-lost""#, Fail, "1 of 83 lost"),
            (r#"that = "acknowledged-writes-lost"; at_most = 1"#, Pass, "1 of 83 lost"),
            (r#"that = "acknowledged-writes-lost"; at_least = 2"#, Fail, "1 of 83 lost"),
            (r#"that = "two-writable-primaries"; at_least = "ttl""#, Pass, "pg1 and pg2 for 22.0 s"),
            (r#"that = "two-writable-primaries"; at_most = "ttl""#, Fail, "pg1 and pg2 for 22.0 s"),
            (r#"that = "timeline-grows""#, Pass, "the WAL timeline went from 1 to 2"),
            (
                r#"that = "inside"; node = "@leader"; writable = false; after = "revert"; within = "10s""#,
                Pass,
                "4.5 s after the revert",
            ),
            (
                r#"that = "inside"; node = "@new-leader"; writable = true; within = "1s""#,
                Fail,
                "after 22.5 s",
            ),
        ],
    );
}

#[test]
fn a_key_can_have_gone_and_come_back_while_consul_was_not_seen() {
    use netsplit_protocol::events::LeaderUnseen;
    use netsplit_spec::cluster::Store;
    let story = Story::healthy().set_up(|it| it.store = Some(Store::Consul)).applied(0.0, "pg1");
    let story = story
        .tell(2.0, "", Source::Patroni, LeaderUnseen::default())
        .reverted(11.0, "pg1")
        .leader(30.0, Some("pg1"));
    assert_eq!(judge(r#"that = "leader-unchanged""#, &story).verdict, Error);
}

#[test]
fn nothing_happened() {
    let story = Story::healthy()
        .writing(-5.0, 40.0)
        .applied(0.0, "pg1")
        .hit(0.5, "pg1", 0.0, 9)
        .reverted(30.0, "pg1")
        .rows(41.0, &[]);
    table(
        &story,
        &[
            (r#"that = "leader-lost"; within = "ttl""#, Fail, "never, in the 41.0 s that were watched"),
            (r#"that = "new-leader"; within = "ttl""#, Fail, "never, in the 41.0 s that were watched"),
            (r#"that = "leader-unchanged""#, Pass, "pg1 kept the leader key"),
            (r#"that = "writes-stop"; within = "ttl""#, Fail, "never, in the 41.0 s that were watched"),
            (r#"that = "writes-continue""#, Pass, "no pause of writes reached 2 s"),
            (
                r#"that = "member-back"; after = "revert"; within = "10s""#,
                Fail,
                "the nodes take part, and were not seen to leave",
            ),
            (
                r#"that = "server"; node = "@new-leader"; proxy = "primary"; status = "UP"; within = "30s""#,
                Error,
                "no node was @new-leader in this run",
            ),
            (r#"that = "no-acknowledged-write-lost""#, Pass, "0 of 90 lost"),
            (
                r#"that = "two-writable-primaries"; at_least = "1s""#,
                Fail,
                "two nodes were never writable at once",
            ),
            (
                r#"that = "two-writable-primaries"; at_most = "0s""#,
                Pass,
                "two nodes were never writable at once",
            ),
            (r#"that = "timeline-grows""#, Fail, "the WAL timeline stayed 1"),
        ],
    );
}

#[test]
fn writes_that_were_seen_never_to_stop_are_back() {
    let row = r#"that = "writes-back"; within = "30s""#;
    let late = r#"that = "writes-back"; not_before = "ttl"; within = "30s""#;
    let story = Story::healthy().writing(-5.0, 40.0).applied(0.0, "pg1");
    let story_with = |haproxy| story.clone().set_up(|it| it.haproxy = Some(haproxy));
    let never = "they never stopped (no pause reached 2 s)";
    let other = story.clone().with_clients().others_write("new-connections", "pg1", -5.0, 1.0);
    let other = other.other_write("new-connections", "pg1", 40.0, 39.0, "failed");
    assert!(judge(row, &other).observed.contains("but those of `new-connections` did"));
    for haproxy in [false, true] {
        let story = story_with(haproxy);
        table(&story, &[(row, Pass, never), (late, Fail, never)]);
        let hidden =
            story.gap(5.0, Some(35.0), netsplit_protocol::events::GapCause::Stall, &netsplit_history::app());
        assert_eq!(judge(row, &hidden).verdict, Error);
    }
}

#[test]
fn expectations_that_do_not_fit_the_cluster_are_not_judged() {
    let healthy = Story::healthy();
    let tagged = healthy.clone().set_up(|it| it.noloadbalance = ["pg3".to_owned()].into());
    let is_reader = |server: &ServerState| server.proxy != "primary";
    let without_readers = healthy.clone().without(|event| event.after().is_some_and(is_reader));
    let write = ClientWrite {
        pooled: true,
        ..ClientWrite::new("app", netsplit_spec::clients::Session::Kept, 1, WriteOutcome::Acknowledged, 1)
    };
    let pooled = healthy.clone().tell(-1.0, "", Source::Client, write);
    let server = |node: &str, proxy: &str| {
        format!(r#"that = "server"; node = "{node}"; proxy = "{proxy}"; status = "UP"; within = "5s""#)
    };
    let stops = r#"that = "writes-stop"; when = { pooled = false }; within = "5s""#;
    for (story, expect, is_judged) in [
        (&healthy, server("pg3", "replica"), true),
        (&tagged, server("pg3", "replica"), false),
        (&tagged, server("pg3", "primary"), true),
        (&tagged, server("pg2", "replica"), true),
        (&without_readers, server("pg2", "replica"), false),
        (&without_readers, server("pg2", "primary"), true),
        (&healthy, stops.to_owned(), true),
        (&pooled, stops.to_owned(), false),
    ] {
        let evidence = Evidence::new(&story.events, FAST);
        assert_eq!(expectation(&expect).is_for(&setup(&evidence.events), &evidence), is_judged, "{expect}");
    }
    let back =
        judge(r#"that = "writes-back"; within = "30s""#, &pooled.writing(0.0, 40.0).applied(0.0, "pg1"));
    assert_eq!(back.verdict, Pass, "a pooler hides the cut");
}

#[test]
fn a_log_without_info_lines_may_have_no_entry() {
    let story = Story::healthy().set_up(|it| it.log_level = Some("WARNING".to_owned())).applied(0.0, "pg1");
    let none = "unknown: no entry in the log of pg1 was seen, and Patroni writes only those from WARNING on";
    table(
        &story,
        &[
            (r#"that = "log"; node = "pg1"; contains = "x""#, Error, none),
            (r#"that = "log"; node = "pg1"; lacks = "x""#, Error, none),
            (r#"that = "tracebacks"; node = "pg1""#, Error, none),
        ],
    );
    let hidden = "unknown: Patroni's log has only entries from WARNING on";
    table(
        &story.log(1.0, "pg1", "WARNING", "y"),
        &[
            (r#"that = "log"; node = "pg1"; contains = "x""#, Error, hidden),
            (r#"that = "log"; node = "pg1"; lacks = "x""#, Error, hidden),
            (
                r#"that = "log"; node = "pg1"; lacks = "x"; level = "WARNING""#,
                Pass,
                "the log has no such entry",
            ),
            (r#"that = "tracebacks"; node = "pg1"; benign = "none""#, Pass, "the log has no such traceback"),
        ],
    );
}

#[test]
fn expectations_without_observations_are_errors() {
    let story = Story::default().applied(0.0, "pg1").reverted(30.0, "pg1");
    for expect in [
        r#"that = "leader-lost"; within = "ttl""#,
        r#"that = "new-leader"; within = "ttl""#,
        r#"that = "leader-unchanged""#,
        r#"that = "server"; node = "pg1"; proxy = "primary"; status = "UP"; within = "30s""#,
        r#"that = "rest"; node = "@leader"; answers = 200; within = "30s""#,
        r#"that = "member-key"; node = "pg1"; state = "absent"; within = "25s""#,
        r#"that = "writes-stop"; within = "5s""#,
        r#"that = "writes-continue""#,
        r#"that = "no-acknowledged-write-lost""#,
        r#"that = "two-writable-primaries"; at_most = "0s""#,
        r#"that = "timeline-grows""#,
        r#"that = "inside"; node = "pg1"; writable = false; within = "10s""#,
    ] {
        assert_eq!(judge(expect, &story).verdict, Error, "{expect}");
    }
    let never_reverted = Story::healthy().applied(0.0, "pg1");
    let judgement = judge(r#"that = "member-back"; after = "revert"; within = "cut""#, &never_reverted);
    assert_eq!((judgement.verdict, judgement.observed.as_str()), (Error, "no cut was reverted"));
}

#[test]
fn the_leader_of_an_expectation_is_the_one_at_the_time_of_the_cut() {
    let story = Story::healthy()
        .leader(-5.0, Some("pg3"))
        .applied(0.0, "pg3")
        .leader(9.0, Some("pg2"))
        .member(10.0, "pg3", None);
    table(
        &story,
        &[
            (
                r#"that = "member-key"; node = "@leader"; state = "absent"; within = "25s""#,
                Pass,
                "after 10.0 s",
            ),
            (r#"that = "new-leader"; within = "ttl""#, Pass, "pg2 after 9.0 s"),
        ],
    );
}
