//! Tests the lanes of hand-written stories.

use std::fmt::Write;

use super::{BandKind, CLIENTS, CLUSTER, DONE, Lane, Lanes, Plot, lanes};
use netsplit_check::causes::HarmKind;
use netsplit_protocol::events::{
    EndedBy, EtcdState, EtcdTerm, FaultEnded, GapCause, LastingFault, OpenSession, PortState, RestState,
    Source, State, StepMark, SynchronousStandbys, Watched,
};
use netsplit_stories::{Story, boot};

/// Describes a picture in words, with everything that the drawing shows.
fn printed(lanes: &Lanes) -> String {
    let mut text = String::new();
    for Lane { group, name, spans, marks, plot, .. } in &lanes.rows {
        let _ = writeln!(text, "{group} | {name}");
        for span in spans {
            let line = span.line.map_or("?".to_owned(), |line| line.to_string());
            let _ = writeln!(
                text,
                "  {:>6.1} to {:>5.1}  {:<5} {} (line {line})",
                span.from_s,
                span.to_s,
                span.state.class(),
                span.words
            );
        }
        for mark in marks {
            let line = mark.line.map_or("?".to_owned(), |line| line.to_string());
            let _ =
                writeln!(text, "  {:>6.1}  {} {} (line {line})", mark.at_s, mark.tone.symbol(), mark.words);
        }
        match plot {
            Plot::None => {}
            Plot::Counter(points) => {
                let points: Vec<_> =
                    points.iter().map(|one| format!("{:.1}: {}", one.at_s, one.count)).collect();
                let _ = writeln!(text, "  counted {}", points.join(", "));
            }
            Plot::Writes(bins) => {
                let sum = |count: fn(&super::Bin) -> u64| bins.iter().map(count).sum::<u64>();
                let _ = writeln!(
                    text,
                    "  {} bins: {} acknowledged, {} failed, {} unknown",
                    bins.len(),
                    sum(|bin| bin.acknowledged),
                    sum(|bin| bin.failed),
                    sum(|bin| bin.unknown)
                );
            }
        }
    }
    for band in &lanes.bands {
        let _ = writeln!(text, "over all: {:.1} to {:.1} {}", band.from_s, band.to_s, band.words);
    }
    text
}

#[test]
fn a_failover_has_a_lane_for_everything_that_was_watched() {
    insta::assert_snapshot!(printed(&lanes(&Story::failover().events)));
}

/// Returns the spans of one lane, each with its state and words.
fn spans(story: &Story, group: &str, name: &str) -> Vec<String> {
    let lanes = lanes(&story.events);
    let lane = lanes.rows.iter().find(|lane| lane.group == group && lane.name == name);
    let spans = lane.map_or_default(|lane| lane.spans.clone());
    spans
        .iter()
        .map(|span| format!("{:.1}-{:.1} {} {}", span.from_s, span.to_s, span.state.class(), span.words))
        .collect()
}

#[test]
fn a_standby_cluster_has_no_writable_node_and_no_primary_behind_haproxy() {
    let story = Story::standby_cluster().applied(0.0, "pg1").inside(4.0, "pg2", true, 2);
    let writable =
        ["-9.0-4.0 well none: a standby cluster", "4.0-4.0 odd pg2, although this is a standby cluster"];
    assert_eq!(spans(&story, CLIENTS, "Accepts writes"), writable);
    assert_eq!(spans(&story, CLUSTER, "HAProxy's primary"), [""; 0]);
}

#[test]
fn each_state_has_its_words_on_a_lane() {
    let answer = |status, role: &str| {
        let (role, state) = (role.to_owned(), "running".to_owned());
        RestState::Answers { status, role, state, timeline: Some(1) }
    };
    let story = Story::default()
        .tell(0.0, "pg1", Source::Patroni, answer(200, "primary"))
        .tell(1.0, "pg1", Source::Patroni, answer(503, "replica"))
        .silent(2.0, "pg1")
        .silent(3.0, "pg1")
        .port(0.0, "pg1", "refused")
        .port(4.0, "pg1", "accepts")
        .stopped(1.0, "pg1")
        .inside(2.0, "pg1", true, 1)
        .inside(3.0, "pg2", true, 1)
        .stopped(4.0, "pg2")
        .server(1.0, "pg1", "primary", "UP")
        .server(2.0, "pg1", "replica", "UP")
        .server(3.0, "pg1", "primary", "DOWN")
        .server(4.0, "pg1", "replica", "DOWN")
        .leader(0.5, Some("pg1"))
        .leader(1.0, None)
        .member(2.0, "pg1", Some("replica"))
        .member(3.0, "pg1", None)
        .tell(5.0, "", Source::Etcd, EtcdState::Reachable)
        .tell(6.0, "", Source::Etcd, EtcdState::Unreachable("timed out".to_owned()))
        .tell(1.0, "pg1", Source::Postgres, OpenSession::Answers)
        .tell(3.0, "pg1", Source::Postgres, OpenSession::Hangs { since: boot(2.0) })
        .tell(5.0, "pg1", Source::Postgres, OpenSession::Ended(PortState::Reset))
        .rows(8.0, &[]);
    for (group, name, expected) in [
        (
            "pg1",
            "REST API",
            "0.0-1.0 lead 200 primary running, 1.0-2.0 odd 503 replica running, 2.0-8.0 odd times out",
        ),
        ("pg1", "PostgreSQL, outside", "0.0-4.0 odd refused, 4.0-8.0 well accepts"),
        (
            "pg1",
            "Open session",
            "1.0-2.0 well answers, 2.0-5.0 odd hangs: neither an answer nor an end, 5.0-8.0 gone no session: reset",
        ),
        ("pg1", "PostgreSQL, inside", "1.0-2.0 odd stopped, 2.0-8.0 lead writable"),
        (
            "pg1",
            "HAProxy sends",
            "1.0-2.0 lead primary UP, 2.0-3.0 lead primary, replica UP, 3.0-4.0 well replica UP, 4.0-8.0 odd none: DOWN",
        ),
        ("pg1", "Role in the DCS", "0.5-2.0 lead leader, 2.0-3.0 well replica, 3.0-8.0 gone no member key"),
        (CLUSTER, "Leader key (DCS)", "0.5-1.0 lead pg1, 1.0-8.0 odd none"),
        (
            CLIENTS,
            "Accepts writes",
            "1.0-2.0 bad none, 2.0-3.0 lead pg1, 3.0-4.0 alarm TWO WRITABLE PRIMARIES: pg1 and pg2, 4.0-8.0 lead pg1",
        ),
        (CLUSTER, "etcd (DCS)", "5.0-6.0 well reachable, 6.0-8.0 odd unreachable: timed out"),
        ("pg3", "REST API", ""),
    ] {
        assert_eq!(spans(&story, group, name).join(", "), expected, "{group}, {name}");
    }
}

#[test]
fn the_lane_of_etcd_shows_each_election() {
    let mut story = Story::default().tell(0.0, "", Source::Etcd, EtcdState::Reachable).writing(0.0, 8.0);
    for (at, term, leader) in [(0.5, 2, "pg1"), (2.0, 2, "pg1"), (4.0, 9, "pg3")] {
        story = story.tell(at, "", Source::Etcd, EtcdTerm { term, leader: Some(leader.to_owned()) });
    }
    let lane = lanes(&story.events).rows.into_iter().find(|lane| lane.name == "etcd (DCS)").expect("a lane");
    let states: Vec<_> = lane.spans.iter().map(|span| span.words.as_str()).collect();
    assert_eq!(states, ["reachable", "reachable, pg3 elected in term 9"]);
    let marks: Vec<_> = lane.marks.iter().map(|mark| mark.words.as_str()).collect();
    assert_eq!(marks, ["etcd elects pg3: term 9, was 2"]);
}

#[test]
fn writes_are_reported_by_their_outages() {
    let story = Story::default()
        .writing(0.0, 3.0)
        .write(5.0, 2.0, "failed")
        .write(7.0, 2.0, "unknown")
        .writing(7.5, 9.0)
        .write(11.5, 2.2, "failed");
    assert_eq!(
        spans(&story, CLIENTS, "Writes"),
        [
            "0.0-3.0 well 6 writes acknowledged",
            "3.0-7.5 bad no write, 1 failed, 1 with an unknown result",
            "7.5-9.3 well 3 writes acknowledged",
            "9.3-11.5 bad no write until the end, 1 failed",
        ]
    );
}

#[test]
fn a_cut_lasts_until_its_revert_its_lease_or_the_end() {
    let begun = Story::healthy().applied(0.0, "pg1");
    for (story, to_s) in [
        (begun.clone().reverted(9.0, "pg1").writing(9.0, 20.0), 9.0),
        (begun.clone().writing(9.0, 20.0), 19.5),
        (begun.writing(9.0, 90.0), 60.0),
    ] {
        let lanes = lanes(&story.events);
        let cut =
            lanes.rows.iter().find(|lane| lane.group == DONE && lane.name == "Cut of pg1").expect("a cut");
        assert_eq!((cut.spans[0].from_s, cut.spans[0].to_s), (0.0, to_s));
        let bands: Vec<_> = lanes.bands.iter().filter(|band| band.kind == BandKind::Cut).collect();
        assert_eq!((bands.len(), bands[0].to_s), (1, to_s));
        assert_eq!(cut.plot, Plot::Counter(Vec::new()), "it hit nothing");
    }
}

#[test]
fn a_step_that_never_ended_lasts_until_the_end_and_one_that_failed_says_why() {
    let story = Story::healthy()
        .step(0.0, 0, "wait 3s", "begin")
        .step(3.0, 0, "wait 3s", "end")
        .step(4.0, 1, "apply x", "begin");
    let (what, phase, error) = ("apply x".to_owned(), "end".to_owned(), Some("no BPF".to_owned()));
    let mark = StepMark { index: 1, what, phase, error, ..StepMark::default() };
    let failed = story.clone().tell(5.0, "", Source::Scenario, mark);
    assert_eq!(spans(&story.writing(6.0, 7.0), DONE, "Steps").len(), 2);
    let lanes = lanes(&failed.writing(6.0, 7.0).events);
    let last =
        lanes.rows.iter().find(|lane| lane.group == DONE).and_then(|lane| lane.spans.last()).expect("a step");
    assert_eq!((last.state, last.words.as_str()), (State::Odd, "apply x: no BPF"));
}

#[test]
fn an_empty_record_has_no_lanes() {
    assert_eq!(lanes(&[]), Lanes::default());
}

#[test]
fn a_power_failure_and_the_synchronous_standbys_have_their_lanes() {
    let key =
        |name: &str| SynchronousStandbys { is_on: true, standbys: [name.to_owned()].into(), quorum: None };
    let story = Story::healthy()
        .tell(-9.0, "", Source::Etcd, key("pg2"))
        .acted(0.0, 0.2, "pg2")
        .tell(5.0, "", Source::Etcd, key("pg3"))
        .tell(30.0, "pg2", Source::Agent, FaultEnded::new(LastingFault::Power, boot(0.1), EndedBy::Netsplit));
    assert_eq!(spans(&story, DONE, "an action"), ["0.0-30.0 step an action (pg2)"]);
    assert_eq!(spans(&story, CLUSTER, "Synchronous standbys"), ["-9.0-5.0 well pg2", "5.0-30.0 well pg3"]);
}

#[test]
fn the_lane_of_a_proxy_has_a_hole_while_it_is_not_seen() {
    let story =
        Story::healthy().applied(0.0, "pg1").gap(1.0, Some(34.0), GapCause::NoAnswer, &[Watched::Proxy]);
    let all = lanes(&story.over(40.0, 1, None).events);
    let lane = all.rows.iter().find(|lane| lane.name == "HAProxy's primary").expect("a lane");
    assert!(!lane.spans.iter().any(|span| span.words == "pg1" && span.from_s < 20.0 && 20.0 < span.to_s));
}

#[test]
fn the_first_screen_has_the_fault_the_writes_the_leader_and_the_harm() {
    let all = lanes(&Story::failover().events);
    let names = |harms| all.main(harms).rows.into_iter().map(|lane| lane.name).collect::<Vec<_>>();
    assert_eq!(names(&[]), ["Cut", "Writes", "Leader key (DCS)"]);
    assert_eq!(
        names(&[HarmKind::Outage, HarmKind::SplitBrain]),
        ["Cut", "Writes", "Accepts writes", "Leader key (DCS)", "HAProxy's primary"]
    );
}
