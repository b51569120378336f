//! Tests transitions and course on hand-written records.

use proptest::prelude::*;
use serde_json::json;

use super::{Course, Follower, TransitionKind, View, ZeroFrom, course, in_order, transitions, zero};
use netsplit_protocol::events::{
    ClusterView, Event, EventKind, HitSummary, InsideState, MemberList, Reverted, ServerState, Source,
    Standbys, Streaming,
};
use netsplit_spec::policy::Action;
use netsplit_stories::{NODES, Story, boot, members};

/// Prints each transition as one line.
fn reported(events: &[Event]) -> Vec<String> {
    let word = |what: TransitionKind| json!(what).as_str().unwrap_or_default().to_owned();
    transitions(events).iter().map(|t| format!("{:.1} {} {}", t.at_s, t.subject, word(t.what))).collect()
}

#[test]
fn a_failover_is_reported_in_its_order() {
    insta::assert_snapshot!(reported(&Story::failover().events).join("\n"));
}

#[test]
fn a_follower_reports_each_transition_once() {
    let events = Story::failover().events;
    let mut follower = Follower::new(boot(0.2));
    let (mut reported, mut held) = (Vec::new(), 0);
    for event in in_order(&events) {
        follower.take(event);
        let settled = follower.settled(event.boot_ns);
        held += usize::from(settled.iter().any(|one| event.boot_ns > one.at));
        reported.extend(settled);
    }
    assert!(held > 0, "something was found, or was sure, only later");
    reported.extend(follower.settled(boot(100.0)));
    assert!(follower.settled(boot(200.0)).is_empty(), "nothing is reported twice");
    reported.sort_by_key(|one| one.at);
    assert_eq!(reported, transitions(&events));
}

#[test]
fn a_follower_waits_until_a_transition_is_certain() {
    let mut follower = Follower::new(boot(0.0));
    let mut reported = |story: Story, now: f64| {
        for event in &story.events {
            follower.take(event);
        }
        follower.settled(boot(now)).iter().map(|one| one.what).collect::<Vec<_>>()
    };
    assert_eq!(reported(Story::healthy(), 0.0), []);
    assert_eq!(reported(Story::default().silent(5.0, "pg2"), 5.9), []);
    assert_eq!(
        reported(Story::default().rest(5.9, "pg2", "replica"), 9.0),
        [],
        "a short failure is no change"
    );
    assert_eq!(reported(Story::default().silent(20.0, "pg2"), 20.5), []);
    assert_eq!(reported(Story::default(), 21.1), [TransitionKind::RestSilent]);
    assert_eq!(
        reported(Story::default().leader(30.0, None), 30.0),
        [TransitionKind::LeaderLost],
        "a lost key is certain at once"
    );
}

#[test]
fn the_numbers_of_a_failover() {
    let numbers = serde_json::to_string_pretty(&course(&Story::failover().events)).expect("plain numbers");
    insta::assert_snapshot!(numbers);
    assert_eq!(course(&Story::failover().events).timelines, (Some(1), Some(2)));
}

#[test]
fn a_run_without_changes_has_no_transitions() {
    let events = Story::healthy().writing(0.0, 20.0).events;
    assert!(transitions(&events).is_empty());
    let numbers = course(&events);
    assert_eq!(numbers.zero, Some(ZeroFrom::Start));
    assert_eq!(numbers.detection_s, None);
    assert_eq!(numbers.writes_acknowledged, Some(40));
    assert_eq!(numbers.two_writable_primaries, Some(Vec::new()));
    assert_eq!((numbers.two_writable_primaries_s, numbers.write_outage_longest_s), (None, None));
    assert_eq!((numbers.writes_lost, numbers.writes_back_s), (None, None));
}

#[test]
fn without_observers_there_are_no_metrics() {
    assert_eq!(course(&[]), Course::default());
    assert!(transitions(&[]).is_empty());
    let numbers = course(&Story::default().applied(0.0, "pg1").reverted(9.0, "pg1").events);
    assert_eq!(numbers, Course { zero: Some(ZeroFrom::Applied), ..Course::default() });
}

#[test]
fn the_zero_is_the_first_hit_else_the_cut_else_the_first_event() {
    let start = Story::default().leader(-3.0, Some("pg1"));
    let applied = start.clone().applied(1.0, "pg1");
    let hit = applied.clone().hit(3.0, "pg1", 2.0, 5);
    let never = applied.clone().hit(3.0, "pg1", 2.0, 0);
    for (story, at, from) in [
        (start, -3.0, ZeroFrom::Start),
        (applied, 1.0, ZeroFrom::Applied),
        (never, 1.0, ZeroFrom::Applied),
        (hit, 2.0, ZeroFrom::Hit),
    ] {
        let zero = zero(&story.events).expect("there are events");
        assert_eq!((zero.at, zero.from), (boot(at), from));
    }
}

#[test]
fn the_last_counters_replace_a_missing_hit_event() {
    let mut rule = HitSummary::new("c0ffee".to_owned(), 0, Action::Drop);
    (rule.packets, rule.bytes, rule.first, rule.last) = (4, 300, Some(boot(1.5)), Some(boot(2.0)));
    let reverted = Reverted { cut: "c0ffee".to_owned(), why: "revert".to_owned(), rules: vec![rule] };
    let story = Story::default().applied(1.0, "pg1").tell(5.0, "pg1", Source::Cut, reverted);
    assert_eq!(zero(&story.events).expect("there are events").from, ZeroFrom::Hit);
    assert_eq!(reported(&story.events), ["-0.5 pg1 cut-in-force", "0.0 pg1 cut-hit", "3.5 pg1 cut-reverted"]);
}

#[test]
fn a_short_failure_of_a_probe_is_no_change() {
    let story = Story::healthy().applied(0.0, "pg1");
    let blip = story.clone().silent(5.0, "pg2").rest(5.4, "pg2", "replica");
    assert_eq!(reported(&blip.events), ["0.0 pg1 cut-in-force"]);
    let silence = story.clone().silent(5.0, "pg2").rest(7.0, "pg2", "replica");
    assert_eq!(reported(&silence.events)[1..], ["5.0 pg2 rest-silent", "7.0 pg2 rest-answers"]);
    // Another probe of the same node in between does not hide the change.
    let both = story.silent(5.0, "pg2").port(5.1, "pg2", "refused").rest(5.4, "pg2", "replica");
    assert_eq!(reported(&both.events)[1..], ["5.1 pg2 port-fails"]);
}

#[test]
fn one_silence_is_reported_once() {
    let story = Story::healthy()
        .port(1.0, "pg1", "times-out")
        .port(2.5, "pg1", "refused")
        .port(9.0, "pg1", "accepts");
    // The zero is the first event, ten seconds before the story's.
    assert_eq!(reported(&story.events), ["11.0 pg1 port-fails", "19.0 pg1 port-accepts"]);
}

#[test]
fn short_pauses_between_writes_are_no_outage() {
    let slow = Story::default().writing(0.0, 5.0).write(6.4, 1.9, "acknowledged").write(6.5, 0.1, "failed");
    assert_eq!(course(&slow.events).writes_stopped_s, None);
    assert_eq!(course(&slow.events).writes_failed, Some(1));
    // A stalled write that is acknowledged in the end counts from its beginning.
    let stalled = Story::default().writing(0.0, 5.0).write(9.0, 4.0, "acknowledged");
    let numbers = course(&stalled.events);
    assert_eq!((numbers.writes_stopped_s, numbers.writes_back_s), (Some(5.0), Some(9.0)));
    assert_eq!(numbers.write_outage_longest_s, Some(4.0));
}

#[test]
fn writes_that_never_come_back_have_no_end() {
    let story = Story::healthy()
        .writing(-5.0, 0.0)
        .applied(0.0, "pg1")
        .write(4.0, 2.0, "failed")
        .write(9.0, 2.0, "failed");
    let numbers = course(&story.events);
    assert_eq!((numbers.writes_stopped_s, numbers.writes_back_s), (Some(2.0), None));
    assert_eq!(numbers.write_outage_longest_s, Some(7.0));
}

#[test]
fn two_primaries_that_did_not_end_count_to_the_last_event() {
    let story = Story::healthy().applied(0.0, "pg1").inside(5.0, "pg2", true, 2).leader(12.0, Some("pg2"));
    let windows = course(&story.events).two_writable_primaries.expect("seen from inside");
    assert_eq!(windows.len(), 1);
    assert_eq!((windows[0].from_s, windows[0].to_s, windows[0].open), (5.0, 12.0, true));
    assert_eq!(windows[0].nodes, ["pg1", "pg2"]);
    // A stopped PostgreSQL accepts no writes.
    let ended = story.stopped(20.0, "pg1");
    assert_eq!(course(&ended.events).two_writable_primaries_s, Some(15.0));
}

#[test]
fn the_last_state_of_a_silent_host_is_unknown() {
    let unseen = |story: Story, at| {
        let why = "the connection to db1 was lost".to_owned();
        story.tell(at, "pg1", Source::Postgres, InsideState::Unseen { unseen: why })
    };
    let lost = unseen(Story::healthy().applied(0.0, "pg1"), 1.0);
    let view = lost.own_view();
    assert_eq!((view.writable().len(), view.inside_now("pg1")), (0, None));
    assert!(view.healthy(&NODES), "it is not known that pg1 is not writable");
    let succeeded = lost.inside(20.0, "pg2", true, 2);
    assert_eq!(succeeded.own_view().lacks(&NODES), ["pg2 is writable, but pg1 holds the leader key"]);
    assert_eq!(course(&succeeded.events).two_writable_primaries, Some(Vec::new()));
    let back = succeeded.inside(30.0, "pg1", true, 1).inside(33.0, "pg1", false, 2);
    assert_eq!(course(&back.events).two_writable_primaries_s, Some(3.0));

    let both = unseen(Story::healthy().applied(0.0, "pg1").inside(5.0, "pg2", true, 2), 8.0);
    assert_eq!(reported(&both.events).last().map(String::as_str), Some("5.0 cluster two-primaries-begin"));
}

#[test]
fn a_healthy_standby_may_be_down_in_haproxy() {
    let is_healthy = |story: &Story| story.own_view().healthy(&NODES);
    let down = Story::healthy().server(0.0, "pg3", "replica", "DOWN");
    assert!(!is_healthy(&down));
    let tagged = down.clone().set_up(|it| it.noloadbalance = ["pg3".to_owned()].into());
    assert!(is_healthy(&tagged) && !is_healthy(&tagged.clone().server(1.0, "pg2", "replica", "DOWN")));
    let without_readers =
        down.without(|event| event.after().is_some_and(|it: &ServerState| it.proxy != "primary"));
    assert!(is_healthy(&without_readers));
    assert!(!is_healthy(&without_readers.server(1.0, "pg1", "primary", "DOWN")), "no node serves writes");
}

#[test]
fn a_standby_whose_state_is_hidden_is_not_unhealthy() {
    for (state, expected) in [("streaming", true), (Streaming::HIDDEN, true), ("catchup", false)] {
        let of = |name: &str| {
            (name.to_owned(), Streaming { state: state.to_owned(), sync_state: "async".to_owned() })
        };
        let standbys: Standbys = ["pg2", "pg3"].map(of).into();
        let story = Story::healthy().tell(0.0, "pg1", Source::Postgres, Some(standbys));
        assert_eq!(story.own_view().healthy(&NODES), expected, "{state}");
    }
}

#[test]
fn a_standby_that_replays_only_the_archive_need_not_stream() {
    let story = Story::healthy().streaming(0.0, "pg1", &["pg2"]);
    assert_eq!(story.own_view().lacks(&NODES), ["pg3: it does not stream"]);
    let in_leader = |it: &Event| it.source == Source::Postgres && it.node.as_deref() == Some("pg1");
    let unseen = story.clone().without(in_leader).streaming(5.0, "pg2", &[]);
    assert_eq!(unseen.own_view().lacks(&NODES), [""; 0], "only the leader lists its standbys");
    let tagged = story.set_up(|it| it.nostream = ["pg3".to_owned()].into());
    assert_eq!(tagged.own_view().lacks(&NODES), [""; 0]);
}

#[test]
fn a_member_that_never_left_is_not_back() {
    let stayed = Story::healthy().applied(0.0, "pg1").reverted(5.0, "pg1").rest(6.0, "pg1", "primary");
    assert_eq!(course(&stayed.events).member_back_s, None);
    let short = Story::healthy().applied(0.0, "pg1").silent(2.0, "pg1").reverted(5.0, "pg1");
    assert_eq!(course(&short.events).member_back_s, None);
    let back = course(&short.rest(8.0, "pg1", "primary").events);
    assert_eq!((back.member_back_s, back.member_back_after_revert_s), (Some(8.0), Some(3.0)));
}

#[test]
fn a_member_that_an_action_was_done_to_is_back_after_the_last_one() {
    let back = |story: &Story| {
        let numbers = course(&story.events);
        (numbers.member_back_s, numbers.member_back_after_revert_s)
    };
    let killed = Story::healthy().acted(0.0, 0.5, "pg2");
    assert_eq!(back(&killed), (None, None), "it was not noticed yet");
    let stopped = killed.silent(2.0, "pg2");
    assert_eq!(back(&stopped), (None, None));
    let started = stopped.clone().acted(10.0, 11.0, "pg2");
    assert_eq!(back(&started), (None, None), "away until an observer sees it");
    let well = started.rest(15.0, "pg2", "replica");
    assert_eq!(back(&well), (Some(15.0), Some(4.0)));
    // A second action is judged by itself.
    let again = well.acted(20.0, 21.0, "pg3").leader(22.0, Some("pg1"));
    assert_eq!(back(&again), (None, None));
    assert_eq!(back(&again.silent(23.0, "pg3").rest(25.0, "pg3", "replica")), (Some(25.0), Some(4.0)));
    // A request that names no node is no action on a node.
    let switched = stopped.rest(5.0, "pg2", "replica").acted(30.0, 31.0, "");
    assert_eq!(back(&switched), (Some(5.0), Some(4.5)));
}

#[test]
fn a_leader_that_takes_the_key_back_is_no_new_leader() {
    let story = Story::healthy().applied(0.0, "pg1").leader(20.0, None).leader(21.0, Some("pg1"));
    let numbers = course(&story.events);
    assert_eq!((numbers.leader_lost_s, numbers.new_leader_s), (Some(20.0), None));
}

#[test]
fn events_with_unknown_payloads_are_ignored() {
    let odd = Story::failover()
        .tell_json(30.0, "pg1", Source::Etcd, EventKind::MemberKey, json!(42))
        .tell_json(30.0, "", Source::Etcd, EventKind::LeaderKey, json!("pg9"))
        .tell_json(30.0, "", Source::Postgres, EventKind::Inside, json!({"in_recovery": false}));
    assert_eq!(reported(&odd.events), reported(&Story::failover().events));
}

/// Prints each transition with its old and new state.
fn reported_in_full(events: &[Event]) -> Vec<String> {
    let word = |what: TransitionKind| json!(what).as_str().unwrap_or_default().to_owned();
    let side = |side: &Option<String>| side.clone().unwrap_or_default();
    let line = |t: &super::Transition| {
        format!("{:.1} {} {} {} > {}", t.at_s, t.subject, word(t.what), side(&t.from), side(&t.to))
    };
    transitions(events).iter().map(line).collect()
}

#[test]
fn the_list_gives_only_changes_of_state_and_maintenance() {
    let list =
        |rows: &[(&str, &str, &str)], paused| MemberList(ClusterView { members: members(rows), paused });
    let (pg1, pg2) = (("pg1", "leader", "running"), ("pg2", "replica", "streaming"));
    let stopped = ("pg2", "replica", "stopped");
    let story = Story::default().applied(0.0, "pg1");
    let events = [
        (0.0, list(&[pg1, pg2], false)),
        (1.0, list(&[pg1, stopped], false)),
        // The member disappears and comes back: the member key already shows that.
        (2.0, list(&[pg1], false)),
        (3.0, list(&[pg1, pg2], true)),
        (4.0, list(&[pg1, pg2], false)),
        // A switchover: the leader key shows that.
        (5.0, list(&[("pg1", "replica", "running"), ("pg2", "leader", "running")], false)),
        (6.0, list(&[("pg1", "replica", "streaming"), ("pg2", "leader", "running")], false)),
        (7.0, list(&[("pg1", "replica", ""), ("pg2", "leader", "running")], false)),
        // For a moment only.
        (9.0, list(&[("pg1", "replica", "running"), ("pg2", "leader", "running")], false)),
        (9.5, list(&[("pg1", "replica", ""), ("pg2", "leader", "running")], false)),
        // Two changes, one after the other.
        (19.0, list(&[("pg1", "replica", "starting"), ("pg2", "leader", "running")], false)),
        (19.5, list(&[("pg1", "replica", "running"), ("pg2", "leader", "running")], false)),
    ];
    let story = events.into_iter().fold(story, |story, (at, list)| story.tell(at, "", Source::Etcd, list));
    assert_eq!(
        reported_in_full(&story.events)[1..],
        [
            "1.0 pg2 list-state streaming > stopped",
            "3.0 cluster maintenance-begins  > ",
            "4.0 cluster maintenance-ends  > ",
            "6.0 pg1 list-state running > streaming",
            "7.0 pg1 list-state streaming > ",
            "19.0 pg1 list-state  > starting",
            "19.5 pg1 list-state starting > running",
        ]
    );
}

#[test]
fn the_beginning_and_the_end_of_streaming_are_reported() {
    let standbys = |standbys: &[(&str, &str)]| {
        let streams = |&(name, state): &(&str, &str)| {
            (name.to_owned(), Streaming { state: state.to_owned(), sync_state: "async".to_owned() })
        };
        Some(standbys.iter().map(streams).collect::<Standbys>())
    };
    let both = standbys(&[("pg2", "streaming"), ("pg3", "streaming")]);
    let events = [
        (0.0, "pg1", both.clone()),
        (0.0, "pg2", standbys(&[])),
        (1.0, "pg1", standbys(&[("pg2", "streaming"), ("pg3", "catchup")])),
        (2.0, "pg1", standbys(&[("pg2", "streaming")])),
        (3.0, "pg1", both),
        // PostgreSQL stops answering: another transition shows that.
        (4.0, "pg1", None),
        (5.0, "pg2", standbys(&[("pg3", "streaming")])),
        (6.0, "pg1", standbys(&[])),
    ];
    let story = Story::default().applied(0.0, "pg1");
    let story = events
        .into_iter()
        .fold(story, |story, (at, node, after)| story.tell(at, node, Source::Postgres, after));
    assert_eq!(
        reported_in_full(&story.events)[1..],
        [
            "1.0 pg3 streaming-ends pg1 > ",
            "3.0 pg3 streaming-begins  > pg1",
            "5.0 pg3 streaming-begins  > pg2",
        ]
    );
}

#[test]
fn each_traceback_of_a_node_is_reported_once() {
    let text = |exception: &str| {
        let frame = "File \"socketserver.py\", line 691, in process_request_thread";
        format!("Traceback (most recent call last):\n  {frame}\n    x()\n{exception}")
    };
    let (reset, other) =
        (text("ConnectionResetError: [Errno 104] Connection reset by peer"), text("KeyError: 'x'"));
    let entries = [
        (1.0, "pg2", "INFO", "no action".to_owned()),
        (2.0, "pg2", "WARNING", reset.clone()),
        (3.0, "pg2", "WARNING", reset.clone()),
        (4.0, "pg3", "WARNING", reset.clone()),
        (5.0, "pg2", "WARNING", other),
        (6.0, "pg2", "CRITICAL", "a word without a traceback".to_owned()),
        (12.0, "pg2", "WARNING", reset),
    ];
    let story = Story::default().applied(0.0, "pg1");
    let story =
        entries.into_iter().fold(story, |story, (at, node, level, text)| story.log(at, node, level, &text));
    assert_eq!(
        reported(&story.events)[1..],
        ["2.0 pg2 benign-traceback", "4.0 pg3 benign-traceback", "5.0 pg2 traceback",]
    );
}

proptest! {
    #[test]
    fn the_order_of_the_file_does_not_matter(seed in prop::collection::vec(any::<u32>(), 200)) {
        let events = Story::failover().events;
        let mut shuffled: Vec<_> = events.iter().cloned().zip(seed.iter().cycle()).collect();
        // Only events of the same moment keep their order: nothing else shows which came first.
        shuffled.sort_by_key(|(event, key)| (*key % 7, event.boot_ns));
        let shuffled: Vec<_> = shuffled.into_iter().map(|(event, _)| event).collect();
        prop_assert_eq!(course(&shuffled), course(&events));
        prop_assert_eq!(reported(&shuffled), reported(&events));
    }

    /// A reported transition is not taken back later, except within a flapping probe's second: the live timeline relies on this.
    /// Only the beginning of a write outage is reported later than it happened.
    #[test]
    fn reported_transitions_are_not_taken_back(end in 0usize..300) {
        let mut events = Story::failover().events;
        events.sort_by_key(|event| event.boot_ns);
        let end = end.min(events.len());
        let timeless = |events: &[Event]| -> Vec<_> {
            let unsteady = [TransitionKind::WritesStopped, TransitionKind::WritesBack, TransitionKind::CutHit];
            let steady = |what| !unsteady.contains(&what);
            let all = transitions(events).into_iter().filter(|t| steady(t.what) && !t.what.may_flap());
            all.map(|t| (t.at, t.subject, t.what, t.from, t.to)).collect()
        };
        let (part, whole) = (timeless(&events[..end]), timeless(&events));
        prop_assert_eq!(&part[..], &whole[..part.len()]);
    }
}

#[test]
fn problems_of_a_cluster_are_reported_for_each_node() {
    let story = Story::healthy();
    assert_eq!(story.own_view().lacks(&NODES), Vec::<String>::new());
    let synchronous = View { synchronous_mode: true, ..story.own_view() };
    assert_eq!(synchronous.lacks(&NODES), ["no standby is synchronous"]);
    let story = story.leader(1.0, None);
    let lacks = story.own_view().lacks(&NODES);
    assert_eq!(lacks[0], "no node holds the leader key");
    assert_eq!(
        Story::default().own_view().lacks(&["pg1"]),
        ["no node holds the leader key", "pg1: not seen yet"]
    );
}

#[test]
fn a_standby_cluster_is_healthy_without_a_writable_node() {
    let list = |leads: &'static str, states: [&'static str; 3]| {
        let [pg1, pg2, pg3] = states;
        let rows = [("pg1", leads, pg1), ("pg2", "replica", pg2), ("pg3", "replica", pg3)];
        Story::standby_cluster().list(1.0, &rows)
    };
    let streaming = "streaming";
    for (story, lacks) in [
        (Story::standby_cluster(), vec![]),
        (list("standby_leader", ["in archive recovery", streaming, streaming]), vec![]),
        (
            list("standby_leader", ["running", streaming, streaming]),
            vec!["pg1: it does not replay the other cluster"],
        ),
        // Patroni 3.0.2 does not say who streams.
        (list("standby_leader", ["running"; 3]), vec![]),
        (
            Story::standby_cluster().inside(1.0, "pg2", true, 2),
            vec!["pg2 is writable, although this is a standby cluster"],
        ),
        // The operator has ended the standby cluster, and Patroni has not promoted its leader yet.
        (
            list("leader", ["running", streaming, streaming]),
            vec![
                "pg1 has the leader key, but HAProxy has no primary",
                "pg1 is not writable",
                "pg1: HAProxy has it DOWN",
            ],
        ),
    ] {
        assert_eq!(story.own_view().lacks(&NODES), lacks);
    }
    assert_eq!(reported(&Story::standby_cluster().events), [""; 0]);
    let unlisted = Story::standby_cluster().without(|event| event.kind() == EventKind::List);
    assert_eq!(reported(&unlisted.events), [""; 0], "HAProxy has no primary there, whatever is seen first");
}

#[test]
fn an_action_under_a_cut_without_hits_is_the_zero() {
    let quiet = Story::default().applied(1.0, "pg1");
    for (story, at, from) in [
        (quiet.clone(), 5.0, ZeroFrom::Action),
        (quiet.clone().hit(30.0, "pg1", 29.0, 5), 5.0, ZeroFrom::Action),
        (quiet.clone().hit(3.0, "pg1", 2.0, 5), 2.0, ZeroFrom::Hit),
        (quiet.reverted(3.0, "pg1"), 1.0, ZeroFrom::Applied),
        (Story::default().applied(8.0, "pg1").hit(10.0, "pg1", 9.0, 5), 9.0, ZeroFrom::Hit),
    ] {
        let zero = zero(&story.acted(5.0, 5.1, "pg2").events).expect("there are events");
        assert_eq!((zero.at, zero.from), (boot(at), from));
    }
}

/// `Story::view` returns the type of the crate that `netsplit-stories` was built with, which is not that of these tests.
pub(crate) trait OwnView {
    fn own_view(&self) -> View;
}

impl OwnView for Story {
    fn own_view(&self) -> View {
        View::after(in_order(&self.events))
    }
}
