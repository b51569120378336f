//! Tests that a gap makes a statement unknown or a bound, and never its opposite.

use crate::verdict::RunResult;
use ExpectationVerdict::{Error, Fail, Pass};
use netsplit_history::{Accepted, TransitionKind};
use netsplit_protocol::events::{Checkpoint, GapCause, InsideState, SeenAgain, Source, Watched};
use netsplit_scenario::{ExpectationVerdict, Scenario};
use netsplit_stories::Story;

fn app() -> Watched {
    Watched::Client("app".to_owned())
}

fn node(name: &str) -> Watched {
    Watched::Node(name.to_owned())
}

/// Returns a steady cluster with a cut from 0 s on.
fn cut() -> Story {
    Story::healthy().writing(-8.0, 0.1).checked(-0.1, Checkpoint::Baseline).applied(0.0, "pg1")
}

/// Judges a run that ends at 60 s. `rest` has the scenario's other tables, with `; ` for a line break.
fn judged(story: Story, rest: &str) -> RunResult {
    let none = if rest.contains("[[expect]]") { "" } else { "expect = []; " };
    let text = format!("title = 't'; {none}[[step]]; wait = '1s'; {rest}").replace("; ", "\n");
    let story = story.checked(60.0, Checkpoint::End).rows(60.5, &[]).over(61.0, 1, None);
    RunResult::of("r", &Scenario::parse("s.toml", "s", &text).expect(rest), &story.events)
}

fn verdicts(story: &Story, rows: &[(&str, ExpectationVerdict)]) {
    for (expect, verdict) in rows {
        let judgement = judged(story.clone(), &format!("[[expect]]; {expect}")).expectations.remove(0);
        assert_eq!(judgement.verdict, *verdict, "{expect}: {}", judgement.observed);
    }
}

#[test]
fn what_was_not_watched_has_not_gone_on_throughout() {
    let all = [app(), node("pg3"), Watched::Outside];
    let lost = cut().writing(0.5, 10.0).gap(10.0, None, GapCause::Connection, &all);
    let story = lost.tell(55.0, "", Source::Agent, SeenAgain { of: all.into() }).writing(55.0, 60.0);
    verdicts(
        &story,
        &[
            ("that = 'writes-continue'", Error),
            ("that = 'writes-stop'; at_most = '30s'", Error),
            ("that = 'writes-stop'; at_most = '50s'", Pass),
            ("that = 'writes-stop'; within = '20s'", Error),
            ("that = 'writes-stop'; within = '5s'", Fail),
            ("that = 'leader-unchanged'", Error),
            ("that = 'leader-unchanged'; for = '9s'", Pass),
            ("that = 'leader-is'; node = 'pg1'", Pass),
            ("that = 'new-leader'; within = '30s'", Error),
            ("that = 'no-acknowledged-write-lost'", Error),
            ("that = 'port'; node = 'pg1'; meets = 'accepts'; throughout = true", Error),
            ("that = 'inside'; node = 'pg3'; writable = false; throughout = true", Error),
            ("that = 'inside'; node = 'pg2'; writable = false; throughout = true", Pass),
        ],
    );
    let result = judged(story, "");
    assert!(result.figures.outage.at_least && result.figures.split_brain.value.is_none());
    assert_eq!(result.grounds.coverage.holds, Accepted::Unknown);
    assert_eq!(result.grounds.coverage.said, "it was so (from 10.0 s to 55.0 s)");
}

#[test]
fn a_client_that_falls_silent_is_a_gap_without_any_word_of_its_agent() {
    verdicts(&cut().writing(0.5, 10.0), &[("that = 'writes-continue'", Error)]);
    verdicts(&cut().writing(0.5, 10.0).writing(30.0, 60.0), &[("that = 'writes-continue'", Error)]);
    verdicts(&cut().writing(0.5, 60.0), &[("that = 'writes-continue'", Pass)]);
}

#[test]
fn the_own_trouble_of_a_client_is_no_outage() {
    // The cluster needs 14 s. The client then lacks its table until 55 s.
    let failing = (1..=54).fold(cut(), |story, second| story.write(f64::from(second) + 0.1, 1.0, "failed"));
    let story = failing.gap(14.1, Some(55.0), GapCause::Client, &[app()]).writing(55.0, 60.0);
    for (limit, accepted) in [("10s", Accepted::No), ("20s", Accepted::Unknown), ("60s", Accepted::Yes)] {
        let outage = judged(story.clone(), &format!("[accept]; outage = '{limit}'")).figures.outage;
        assert_eq!((outage.value, outage.at_least, outage.accepted), (Some(14.0), true, accepted), "{limit}");
    }
    let back =
        judged(story, "").transitions.into_iter().find(|it| it.what == TransitionKind::WritesBack).unwrap();
    assert_eq!((back.from.as_deref(), back.earliest_s), (Some("none for at least 14.0 s"), Some(14.1)));
}

#[test]
fn a_stall_is_no_outage_and_a_short_one_leaves_a_long_outage_exact() {
    let stalled = cut().writing(0.5, 10.0).gap(10.0, Some(15.0), GapCause::Stall, &[app()]);
    let story = stalled.write(15.01, 5.02, "acknowledged").writing(15.5, 60.0);
    verdicts(&story, &[("that = 'writes-continue'", Error)]);
    let result = judged(story, "");
    assert!(result.transitions.iter().all(|it| it.what != TransitionKind::WritesStopped));
    assert!(result.figures.outage.at_least && result.figures.outage.value < Some(0.1));

    let story = cut().gap(8.0, Some(9.0), GapCause::Stall, &[app()]).write(20.1, 20.0, "acknowledged");
    let result = judged(story.writing(20.5, 60.0), "");
    assert_eq!((result.figures.outage.value, result.figures.outage.at_least), (Some(20.0), false));
    assert_eq!((result.grounds.coverage.holds, result.grounds.gaps.len()), (Accepted::Yes, 1));
}

#[test]
fn a_write_in_flight_at_the_end_is_no_outage() {
    let outage = judged(cut().writing(0.5, 59.8).write(60.4, 0.6, "unknown"), "").figures.outage;
    assert!(!outage.at_least, "{outage:?}");
}

#[test]
fn a_change_that_was_seen_after_a_gap_has_no_exact_time() {
    let story = cut().writing(0.5, 60.0).gap(5.0, Some(15.0), GapCause::Stall, &[Watched::Outside]);
    let story = story.leader(15.1, Some("pg2"));
    let within = |seconds: u32| format!("that = 'new-leader'; within = '{seconds}s'");
    verdicts(&story, &[(&within(4), Fail), (&within(10), Error), (&within(20), Pass)]);
    assert_eq!(judged(story, "").metrics.course.new_leader_s, None);
}

#[test]
fn two_late_observers_make_no_split_brain() {
    let story = cut().writing(0.5, 60.0).gap(5.0, Some(15.0), GapCause::Stall, &[node("pg1"), node("pg2")]);
    let result = judged(story.inside(15.1, "pg2", true, 2).inside(15.2, "pg1", false, 1), "");
    assert_eq!(result.figures.split_brain.value, None);
    assert!(result.transitions.iter().all(|it| it.what != TransitionKind::TwoPrimariesBegin));
}

#[test]
fn an_observer_without_an_answer_stops_no_server() {
    let unseen = InsideState::Unseen { unseen: "no answer".to_owned() };
    let story =
        cut().writing(0.5, 60.0).tell(5.0, "pg1", Source::Postgres, unseen).inside(6.5, "pg1", true, 1);
    verdicts(&story, &[("that = 'inside'; node = 'pg1'; writable = true; throughout = true", Pass)]);
    let result = judged(story, "");
    assert_eq!((result.figures.split_brain.value, result.metrics.course.detection_s), (Some(0.0), None));
}

#[test]
fn all_clients_include_one_beside_a_node_that_takes_writes_and_does_not_lead() {
    let beside = |story: Story, node: &str, to| story.others_write(&format!("beside-{node}"), node, -8.0, to);
    let story = beside(beside(cut().with_clients().writing(0.5, 60.0), "pg1", 60.0), "pg2", 0.0);
    let story = story.others_write("new-connections", "pg1", -8.0, 60.0);
    // If its attempts are not in the record, they have not been seen to succeed.
    let silent = story.clone().others_write("beside-pg2", "pg2", 20.0, 60.0);
    verdicts(
        &silent,
        &[("that = 'writes-continue'; client = '*'", Error), ("that = 'writes-continue'", Pass)],
    );
    let story = story.other_write("beside-pg2", "pg2", 20.0, 20.0, "acknowledged");
    let judgement =
        judged(story, "[[expect]]; that = 'writes-continue'; client = '*'").expectations.remove(0);
    assert_eq!(
        (judgement.verdict, &*judgement.observed),
        (Fail, "for a client on pg2 itself, none was acknowledged for 20.0 s")
    );
}

#[test]
fn the_pieces_of_a_gap_are_one_gap() {
    let pieces = [(10.0, 11.0), (11.0, 12.0), (12.01, 13.0), (14.0, 15.0)];
    let story = pieces
        .iter()
        .fold(cut(), |story, (at, until)| story.gap(*at, Some(*until), GapCause::Client, &[app()]));
    let coverage = netsplit_history::Coverage::of(&netsplit_history::in_order(&story.events));
    let lengths: Vec<_> =
        coverage.all().iter().map(|gap| gap.end().seconds_after(gap.since).round()).collect();
    assert_eq!(lengths, [3.0, 1.0]);
}

#[test]
fn a_stalled_node_is_not_writable_beside_another_one() {
    let unseen = InsideState::Unseen { unseen: "no answer".to_owned() };
    let story = cut().writing(0.5, 60.0).gap(1.0, Some(11.0), GapCause::Stall, &[node("pg1")]);
    let story = story
        .inside(5.0, "pg2", true, 2)
        .tell(5.2, "pg2", Source::Postgres, unseen)
        .inside(9.0, "pg2", true, 2);
    assert_eq!(judged(story.inside(11.1, "pg1", false, 1), "").figures.split_brain.value, None);
}

#[test]
fn a_gap_of_one_client_leaves_a_longer_outage_of_another_exact() {
    let outage = |until: f64| {
        let story = cut().with_clients().writing(0.5, 2.0).write(12.0, 9.9, "failed").writing(12.5, 60.0);
        let story = story.others_write("new-connections", "pg1", -8.0, 20.0).others_write(
            "new-connections",
            "pg1",
            until,
            60.0,
        );
        let other = Watched::Client("new-connections".to_owned());
        judged(story.gap(20.0, Some(until), GapCause::Stall, &[other]), "").figures.outage
    };
    let (short, long) = (outage(24.0), outage(40.0));
    assert_eq!((short.at_least, long.at_least, short.value), (false, true, long.value), "{short:?} {long:?}");
}
