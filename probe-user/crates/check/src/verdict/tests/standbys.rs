//! Tests the figures of the standbys, and the recovery that their work shows.

use super::takeover::closing;
use crate::verdict::{RunResult, RunVerdict, figures::harms};
use netsplit_history::{Accepted, Figure, Warning, in_order, member_back};
use netsplit_protocol::events::{
    Checkpoint, ClientWrite, EventKind, GapCause, HeldAddresses, LastWrite, LogicalSlots, Observation,
    PathUse, PoolerState, SmartShutdown, Source, Standbys, Streaming, Trouble, WalPosition, WalReceiver,
    Watched, WriteOutcome,
};
use netsplit_scenario::{Condition, ExpectationVerdict, Scenario};
use netsplit_spec::{clients::Session, cluster::Timings};
use netsplit_stories::{NODES, Story, boot};
use serde_json::json;

/// When each run ends.
pub(super) const END: f64 = 70.0;

/// Returns a run whose cut lasts from 0 s to 20 s. All servers list the cluster as healthy all the time.
fn listed_as_healthy() -> Story {
    with_cut(Story::healthy().streaming(-9.0, "pg1", &["pg2", "pg3"]))
}

fn with_cut(story: Story) -> Story {
    story
        .checked(-0.2, Checkpoint::Baseline)
        .step(-0.1, 0, "apply", "begin")
        .applied(0.0, "pg1")
        .step(0.0, 0, "apply", "end")
        .step(0.0, 1, "wait 20s", "begin")
        .step(19.9, 1, "wait 20s", "end")
        .step(19.9, 2, "revert", "begin")
        .reverted(20.0, "pg1")
        .step(20.0, 2, "revert", "end")
}

/// Returns the same while clients write to pg1, and both standbys work until the cut.
fn cut() -> Story {
    listed_as_healthy()
        .writing(-8.0, END)
        .wal("pg1", -8.0, END)
        .following("pg2", -8.0, 0.1)
        .following("pg3", -8.0, 0.1)
}

pub(super) fn judged(story: Story, more: &str) -> RunResult {
    let steps = "step = [{ must_hit = false, rule = [{ node = 'pg1', action = 'drop' }] }, { wait = '20s' }, { revert = true }]";
    let text = format!("title = 't'\n{steps}\naccept.recovery = '45s'\n{more}");
    let scenario = Scenario::parse("s.toml", "s", &text).expect("a good scenario");
    let story = story.checked(20.2, Checkpoint::PutBack).checked(END, Checkpoint::End);
    let mut story = story.rows(END + 0.5, &[]).over(END + 1.0, 3, None);
    if let Observation::Environment(on) = &mut story.events[0].observation {
        on.after.accept = Some(scenario.accept.clone());
    }
    RunResult::of("r", &scenario, &story.events)
}

/// Returns the whole seconds of a figure, and whether it is a lower bound.
fn seconds(figure: Option<&Figure>) -> (String, bool) {
    let figure = figure.expect("the run has the figure");
    (format!("{:.0}", figure.value.expect("it is known")), figure.at_least)
}

pub(super) fn both_from(at: f64) -> Story {
    cut().following("pg2", at, END).following("pg3", at, END)
}

#[test]
fn tcp_is_the_reason_for_a_silent_stream_only_as_long_as_the_cut_had_lasted() {
    let reason = |story: Story| {
        let causes = judged(closing(story, PathUse::Replication, &[("pg2", "pg1")]), "").causes;
        causes.into_iter().find(|cause| cause.name == "slow-stream").map_or_default(|cause| cause.what)
    };
    let silent_until = |end: f64| {
        let story = listed_as_healthy().writing(-8.0, end).wal("pg1", -8.0, end);
        story.following("pg2", -8.0, 0.1).following("pg3", -8.0, end)
    };
    let resumed = reason(both_from(35.0));
    assert!(resumed.starts_with("pg2 received WAL again only 15"), "{resumed}");
    let silent = reason(silent_until(36.0));
    assert!(silent.starts_with("pg2 had still received no WAL 1"), "{silent}");
    assert_eq!(reason(silent_until(END)), "");
    assert_eq!(
        reason(silent_until(36.0).tell(25.0, "pg2", Source::Postgres, Some(WalReceiver::NotStreaming))),
        ""
    );
}

#[test]
fn writes_without_a_standby_are_harm_and_end_with_the_first_stream() {
    let result = judged(cut().following("pg2", 30.0, END).following("pg3", 40.0, END), "");
    assert_eq!(result.verdict, RunVerdict::Pass, "{:?}", result.reason);
    assert_eq!(seconds(result.figures.unreplicated.as_ref()), ("30".to_owned(), false));
    assert_eq!(harms(&result.figures), ["writes that no standby had"]);
    assert_eq!(result.figures.at_risk.as_ref().map(|writes| writes.writes), Some(60));
    assert_eq!(result.grounds.healthy_after_s, Some(20.0));
    assert!(
        result
            .causes
            .iter()
            .any(|cause| cause.name == "unreplicated" && cause.because.contains("--then crash"))
    );
    for (limit, verdict) in [("25s", RunVerdict::NotAcceptable), ("35s", RunVerdict::Pass)] {
        assert_eq!(judged(both_from(30.0), &format!("accept.unreplicated = '{limit}'")).verdict, verdict);
    }
}

#[test]
fn one_standby_that_works_is_enough_unless_it_may_not_take_over() {
    let story = || cut().following("pg2", 1.0, END).following("pg3", 40.0, END);
    let result = judged(story(), "accept.unreplicated = '2s'");
    assert_eq!((result.verdict, harms(&result.figures)), (RunVerdict::Pass, vec![]));
    assert_eq!(seconds(result.figures.unreplicated.as_ref()), ("0".to_owned(), false));
    assert_eq!(judged(story(), "accept.unreplicated = '1s'").verdict, RunVerdict::Unknown);

    let barred = judged(story().set_up(|setup| setup.nofailover = ["pg2".to_owned()].into()), "");
    assert_eq!(seconds(barred.figures.unreplicated.as_ref()), ("40".to_owned(), false));
}

#[test]
fn a_synchronous_standby_that_may_not_take_over_keeps_the_writes_under_synchronous_mode() {
    for (has_mode, wait) in [(true, "0"), (false, "40")] {
        let synchronous = Streaming { state: "streaming".to_owned(), sync_state: "sync".to_owned() };
        let story = cut()
            .following("pg2", 1.0, END)
            .following("pg3", 40.0, END)
            .set_up(|setup| {
                (setup.nofailover, setup.synchronous) = (["pg2".to_owned()].into(), Some(has_mode));
            })
            .tell(-5.0, "pg1", Source::Postgres, Some(Standbys::from([("pg2".to_owned(), synchronous)])));
        assert_eq!(seconds(judged(story, "").figures.unreplicated.as_ref()), (wait.to_owned(), false));
    }
}

#[test]
fn a_standby_beyond_its_primary_has_not_recovered() {
    let far_ahead = WalPosition("9/0".to_owned());
    let result = judged(cut().following("pg2", 1.0, END).tell(21.0, "pg3", Source::Postgres, far_ahead), "");
    assert_eq!(result.verdict, RunVerdict::NotAcceptable);
    assert!(result.reason.as_ref().is_some_and(|it| it.contains("another history")), "{:?}", result.reason);
    let alone = judged(cut().tell(0.5, "pg3", Source::Postgres, WalPosition("9/0".to_owned())), "");
    assert!(alone.figures.unreplicated.is_some_and(|figure| figure.value > Some(30.0)));
}

#[test]
fn a_twin_has_no_write_although_it_receives_a_little_once_the_primary_has_passed_it() {
    let ahead = cut().replayed(0.5, "pg3", 20.0, |_| {});
    let story = ahead
        .tell(0.5, "pg3", Source::Postgres, WalPosition(format!("0/{:X}", 1_020_000)))
        .wal("pg3", 20.1, 20.5);
    let figure = judged(story.following("pg2", 40.0, END), "").figures.unreplicated.unwrap();
    assert!(figure.value > Some(38.0), "{figure:?}");
}

#[test]
fn a_standby_outside_the_inventory_that_stops_streaming_is_named() {
    let with_other = || both_from(1.0).streaming(-5.0, "pg1", &["pg2", "pg3", "far"]);
    let listed = judged(with_other(), "");
    assert_eq!(listed.figures.warnings, []);
    assert!(listed.not_checked.iter().any(|what| what.contains("`far`")));
    let warnings = judged(with_other().streaming(30.0, "pg1", &["pg2", "pg3"]), "").figures.warnings;
    assert_eq!(warnings, [Warning::LostOutsideStandbys { standbys: vec!["far".to_owned()] }]);
}

#[test]
fn a_logical_slot_that_a_new_primary_lacks_is_harm() {
    let slots = |names: &[&str]| LogicalSlots(names.iter().map(|name| (*name).to_owned()).collect());
    let with_slots = || both_from(1.0).tell(-5.0, "pg1", Source::Postgres, slots(&["feed", "kept"]));
    let dropped = with_slots().tell(30.0, "pg1", Source::Postgres, slots(&["kept"]));
    assert_eq!(judged(dropped, "").figures.warnings, []);
    let promoted = with_slots().tell(-5.0, "pg2", Source::Postgres, slots(&["kept"]));
    let promoted = promoted.inside(30.0, "pg1", false, 2).inside(31.0, "pg2", true, 2);
    let made_again = promoted.tell(33.0, "pg2", Source::Postgres, slots(&["feed", "kept"]));
    let back = made_again.clone().inside(40.0, "pg2", false, 3).inside(41.0, "pg1", true, 3);
    assert_eq!(judged(back, "").figures.warnings, judged(made_again.clone(), "").figures.warnings);
    let of_older_version = judged(made_again.clone(), "");
    assert_eq!(of_older_version.figures.lost_slots.map(|figure| figure.accepted), Some(Accepted::Yes));
    let made_again = made_again.of_today();
    let twice = made_again.clone().inside(40.0, "pg2", false, 3).inside(41.0, "pg3", true, 3);
    assert_eq!(judged(twice, "").figures.lost_slots.and_then(|figure| figure.value), Some(2.0));
    let accepted =
        judged(made_again.clone(), "accept.lost_slots = 1\naccept.because = 'Its reader starts again.'");
    assert_eq!(accepted.figures.lost_slots.map(|figure| figure.accepted), Some(Accepted::Yes));
    let RunResult { figures, verdict, .. } = judged(made_again, "");
    let judgement = figures.lost_slots.as_ref().map(|figure| (figure.value, figure.accepted));
    assert_eq!((judgement, verdict), (Some((Some(1.0), Accepted::No)), RunVerdict::NotAcceptable));
    let lost = Warning::LostSlots { slots: vec!["feed".to_owned()], primary: "pg2".to_owned() };
    assert!(figures.warnings.contains(&lost) && harms(&figures).contains(&"a lost logical slot"));
}

#[test]
fn an_only_standby_that_fell_behind_is_still_there() {
    let story = || {
        let story = cut().following("pg2", 1.0, END).following("pg3", 40.0, END);
        story.set_up(|setup| setup.nofailover = ["pg2".to_owned()].into())
    };
    let because = |story: Story| {
        let causes = judged(story, "").causes;
        causes.into_iter().find(|cause| cause.name == "unreplicated").expect("the cause").because
    };
    let behind = because(story());
    assert!(behind.contains("pg3 fell behind") && !behind.contains("No standby was left."), "{behind}");
    let cut_off = because(closing(story(), PathUse::Replication, &[("pg3", "pg1")]));
    assert!(cut_off.contains("No standby was left."), "{cut_off}");
}

#[test]
fn what_was_not_seen_meets_no_limit() {
    let limit = "accept.unreplicated = '25s'";
    let hidden = both_from(30.0).gap(10.0, Some(29.5), GapCause::Stall, &[Watched::State("pg2".to_owned())]);
    let result = judged(hidden, limit);
    assert_eq!(seconds(result.figures.unreplicated.as_ref()), ("10".to_owned(), true));
    assert_eq!(result.verdict, RunVerdict::Unknown);

    let without_positions = || listed_as_healthy().writing(-8.0, END);
    assert_eq!(judged(without_positions(), "").figures.unreplicated, None);
    assert_eq!(judged(without_positions(), limit).verdict, RunVerdict::Unknown);
    assert_eq!(judged(both_from(1.0), "accept.read_outage = '9s'").verdict, RunVerdict::Unknown);
}

#[test]
fn the_last_write_before_an_outage_waits_by_its_own_position() {
    let story = listed_as_healthy().writing(-8.0, 0.1).write(20.0, 19.0, "unknown").writing(21.0, END);
    let story = story.wal("pg1", -8.0, 0.1).wal("pg1", 21.0, END);
    let story = NODES[1..]
        .iter()
        .fold(story, |story, node| story.following(node, -8.0, 0.1).following(node, 21.0, END));
    assert_eq!(seconds(judged(story.clone(), "").figures.unreplicated.as_ref()).0, "0");
    let last = LastWrite { client: "app".to_owned(), id: 17, position: WalPosition("0/F4241".to_owned()) };
    let result = judged(story.tell(20.0, "", Source::Client, last), "");
    assert_eq!(seconds(result.figures.unreplicated.as_ref()).0, "21");
}

#[test]
fn a_write_does_not_wait_while_the_rows_are_read_back() {
    let story = both_from(1.0).write(END - 0.01, 0.01, "acknowledged");
    let id = story.events.iter().rev().find_map(|event| event.write_by("app")).unwrap().id;
    let last = LastWrite { client: "app".to_owned(), id, position: WalPosition("F/0".to_owned()) };
    let story = story.tell(END + 6.0, "", Source::Client, last);
    assert_eq!(seconds(judged(story, "").figures.unreplicated.as_ref()), ("0".to_owned(), false));
}

#[test]
fn a_virtual_address_must_have_one_holder_again() {
    let holds = |story: Story, at: f64, node: &str, holds: bool| {
        let held = HeldAddresses(holds.then(|| [10, 0, 0, 9].into()).into_iter().collect());
        story.tell(at, node, Source::Kernel, Some(held))
    };
    let one = holds(both_from(1.0), -9.0, "pg1", true);
    let two = holds(one.clone(), 5.0, "pg2", true);
    let said = |story| json!(judged(story, "")).to_string();
    assert!(judged(one, "").not_checked.concat().contains("could take the virtual address over"));
    assert!(said(two.clone()).contains("pg1 and pg2 hold the virtual address 10.0.0.9"));
    assert_eq!(judged(two.clone(), "").grounds.healthy_after_s, None);
    assert_eq!(judged(holds(two, 50.0, "pg1", false), "").grounds.healthy_after_s, Some(30.0));
}

/// pg2 takes over at 5 s. pg1 is further on its own timeline, and pg3 follows at this moment.
fn failover(follows: f64, timings: Timings) -> Story {
    let mut story = listed_as_healthy().writing(-8.0, 0.0).write(5.0, 5.0, "failed").writing(5.5, END);
    story = story.wal("pg1", -8.0, 0.1).following("pg2", -8.0, 0.1).following("pg3", -8.0, 0.1);
    story = story.leader(5.0, Some("pg2")).inside(5.0, "pg2", true, 2).wal("pg2", 5.0, END);
    story =
        story.inside(6.0, "pg1", false, 1).tell(6.0, "pg1", Source::Postgres, WalPosition("9/0".to_owned()));
    if let Observation::Environment(on) = &mut story.events[0].observation {
        on.after.timings = timings;
    }
    story.inside(follows, "pg3", false, 2).following("pg3", follows, END)
}

#[test]
fn standbys_have_two_rounds_to_follow_a_new_primary() {
    for (follows, timings, is_harm) in [
        (12.0, Timings::FAST, false),
        (25.0, Timings::FAST, true),
        (25.0, Timings::DEFAULT, false),
        (40.0, Timings::DEFAULT, true),
    ] {
        let writes = judged(failover(follows, timings), "").figures.at_risk.expect("writes have waited");
        assert!((writes.seconds - (follows - 5.5)).abs() < 1.0, "{writes:?}");
        assert_eq!(writes.is_harm, is_harm, "{writes:?}");
    }
    let alone = judged(failover(25.0, Timings::DEFAULT).stopped(4.0, "pg3"), "");
    assert!(alone.figures.at_risk.is_some_and(|writes| writes.is_harm), "no standby was there to follow");
}

#[test]
fn a_standby_that_is_listed_and_does_not_work_has_not_recovered() {
    let pg2 = || cut().following("pg2", 1.0, END);
    let paused = pg2().wal("pg3", 1.0, END).replayed(3.0, "pg3", 2.0, |replay| replay.is_paused = true);
    for (story, lack) in [
        (pg2(), "pg3: it has not received the WAL of the last 69.0 s"),
        (pg2().wal("pg3", 1.0, END), "pg3: it has not replayed the WAL of the last 69.0 s"),
        (paused, "pg3: it has not replayed the WAL of the last 67.0 s, because its replay is paused"),
        (pg2().following("pg3", 21.0, 50.0), "pg3: it has not received the WAL of the last 20.0 s"),
    ] {
        assert!(!Condition::Healthy.holds(&story.events, &NODES, Timings::FAST), "{lack}");
        let result = judged(story, "");
        assert_eq!(result.verdict, RunVerdict::NotAcceptable);
        assert!(result.grounds.recovery.said.ends_with(lack), "{}", result.grounds.recovery.said);
    }
    let result = judged(cut(), "");
    assert_eq!(seconds(result.figures.unreplicated.as_ref()), ("70".to_owned(), true));
}

#[test]
fn only_what_worked_before_the_fault_is_asked_for() {
    let others = || listed_as_healthy().writing(-8.0, END).wal("pg1", -8.0, END).following("pg2", -8.0, END);
    let receiving = || others().wal("pg3", -8.0, END);
    let delayed = (0..78).map(|second| f64::from(second) - 8.0).fold(receiving(), |story, at| {
        story.replayed(at, "pg3", at - 600.0, |replay| replay.is_delayed = true)
    });
    let nostream =
        others().following("pg3", -8.0, -7.0).set_up(|setup| setup.nostream = ["pg3".to_owned()].into());
    let stayed = "the cluster was healthy when the faults were removed, and stayed so";
    for (story, said) in [
        (receiving().replaying("pg3", -8.0, END, 0.0), stayed.to_owned()),
        (delayed, stayed.to_owned()),
        (
            receiving().replayed(-8.0, "pg3", -9.0, |replay| replay.is_paused = true),
            format!(
                "{stayed}; pg3 only had to receive the WAL, because its replay was paused from the start"
            ),
        ),
        // An old record has only the received position.
        (receiving().without(|event| event.kind() == EventKind::Replay), stayed.to_owned()),
        (
            nostream,
            format!(
                "{stayed}; pg3 did not have to catch up, because it did not stream before the fault either"
            ),
        ),
        (others(), format!("{stayed}; netsplit does not see whether pg3 has caught up")),
        // Under a steady load, the lag never ends.
        (
            receiving().replaying("pg3", -8.0, END, 8.0),
            "the cluster was healthy 9.0 s after the faults were removed".to_owned(),
        ),
    ] {
        let result = judged(story, "");
        assert_eq!((result.verdict, result.grounds.recovery.said), (RunVerdict::Pass, said));
    }
}

#[test]
fn without_wal_the_lists_decide_and_the_result_says_so() {
    let idle =
        listed_as_healthy().wal("pg1", -8.0, -7.0).following("pg2", -8.0, -7.0).following("pg3", -8.0, -7.0);
    let recovery = judged(idle, "").grounds.recovery;
    assert_eq!(recovery.holds, Accepted::Yes);
    assert!(
        recovery
            .said
            .ends_with("no WAL moved at the end, so only the servers' lists show that the standbys stream")
    );
}

#[test]
fn a_member_is_back_when_it_has_caught_up() {
    let away = |story: Story| story.member(10.0, "pg1", None).member(21.0, "pg1", Some("primary"));
    let back = |story: Story| member_back(&in_order(&away(story).events)).map(|(_, back)| back);
    assert_eq!(back(both_from(1.0)), Some(boot(21.0)));
    assert_eq!(back(both_from(33.0)), Some(boot(33.0)));
    assert_eq!(back(cut()), None);
    // A later step that touches no node does not hide the wait.
    assert_eq!(back(both_from(33.0).acted(40.0, 40.1, "")), Some(boot(33.0)));
}

#[test]
fn a_member_whose_stream_stalled_was_away_although_it_was_listed() {
    let back = |story: Story| member_back(&in_order(&story.events)).map(|(_, back)| back);
    let listed = |story: Story| story.member(20.0, "pg1", Some("primary"));
    assert_eq!(back(listed(both_from(33.0))), Some(boot(33.0)));
    assert_eq!(back(listed(both_from(1.0))), None);
}

#[test]
fn a_pgbouncer_that_answered_before_the_fault_must_answer_again() {
    let pooler =
        |story: Story, at, waiting| story.tell(at, "pg2", Source::Pgbouncer, PoolerState { waiting });
    let killed = || pooler(pooler(both_from(1.0), -8.0, Some(0)), 5.0, None);
    let dead = judged(killed(), "");
    assert_eq!(dead.verdict, RunVerdict::NotAcceptable);
    assert!(dead.grounds.recovery.said.ends_with("pg2: pgbouncer does not answer, or takes no clients"));
    assert_eq!(judged(pooler(killed(), 26.0, Some(0)), "").grounds.healthy_after_s, Some(6.0));
    assert_eq!(judged(pooler(both_from(1.0), -8.0, None), "").verdict, RunVerdict::Pass);
}

#[test]
fn the_clients_of_a_pgbouncer_must_not_wait_if_they_did_not_before() {
    let with = |states: &[(f64, u32)]| {
        states.iter().fold(both_from(1.0), |story, &(at, waiting)| {
            story.tell(at, "pg2", Source::Pgbouncer, PoolerState { waiting: Some(waiting) })
        })
    };
    let stuck = judged(with(&[(-8.0, 0), (5.0, 1), (9.0, 4)]), "");
    assert_eq!(stuck.verdict, RunVerdict::NotAcceptable);
    assert!(stuck.grounds.recovery.said.contains("pg2: clients of pgbouncer have waited for PostgreSQL"));
    for (states, healthy_after_s) in [
        (&[(-8.0, 0), (5.0, 1), (27.0, 0)][..], 7.0),
        (&[(-8.0, 0), (30.0, 1), (31.0, 0)], 0.0),
        (&[(-8.0, 2), (-4.0, 0), (5.0, 1)], 0.0),
    ] {
        assert_eq!(judged(with(states), "").grounds.healthy_after_s, Some(healthy_after_s), "{states:?}");
    }
    let unseen =
        judged(with(&[(-8.0, 0)]).tell(5.0, "pg2", Source::Pgbouncer, Trouble("late".to_owned())), "");
    assert_eq!(unseen.verdict, RunVerdict::Unknown);
    assert!(
        unseen.grounds.recovery.said.ends_with("pg2: pgbouncer has not been seen to serve its clients yet")
    );
}

#[test]
fn the_leader_of_a_standby_cluster_must_receive_again_from_a_source_that_was_busy() {
    let receiving = |times: &[(f64, f64)]| {
        let mut story = with_cut(Story::standby_cluster());
        for node in NODES {
            for &(from, to) in times {
                story = story.following(node, from, to);
            }
        }
        judged(story, "").grounds
    };
    let never = receiving(&[(-8.0, 0.1)]).recovery;
    assert_eq!(never.holds, Accepted::Unknown);
    assert!(never.said.contains("pg1: it has received no more WAL from its source"), "{}", never.said);
    assert_eq!(receiving(&[(-8.0, 0.1), (33.0, END)]).healthy_after_s, Some(13.0));
    assert_eq!(receiving(&[(-8.0, END)]).healthy_after_s, Some(0.0));
    assert_eq!(receiving(&[(-8.0, -7.5)]).healthy_after_s, Some(0.0));
}

#[test]
fn a_client_must_be_able_to_connect_again() {
    let refused_until = |until: i32| {
        let plan = json!({"name": "new", "from": "local", "machine": null, "route": "port=5000", "does": "write",
            "sessions": ["new"], "timeout": "2s", "on_timeout": "close", "counts": "always"});
        let mut story = both_from(1.0).tell_json(-8.0, "", Source::Scenario, EventKind::Client, plan);
        for second in -8..70 {
            let is_refused = (5..until).contains(&second);
            let write = ClientWrite {
                client: "new".to_owned(),
                session: Session::New,
                id: u64::try_from(second + 9).unwrap(),
                outcome: if is_refused { WriteOutcome::Failed } else { WriteOutcome::Acknowledged },
                error: is_refused.then(|| "database is disabled".to_owned()),
                took_ms: 1,
                pooled: false,
            };
            story = story.tell(second.into(), "", Source::Client, write);
        }
        judged(story, "").grounds.recovery
    };
    let never = refused_until(70);
    assert_eq!(never.holds, Accepted::No);
    assert!(
        never.said.ends_with("cannot write over a new connection (database is disabled)"),
        "{}",
        never.said
    );
    assert_eq!(refused_until(25).holds, Accepted::Yes);
}

#[test]
fn a_standby_in_a_smart_shutdown_is_not_seen_to_lack_writes() {
    let result = judged(cut().tell(1.0, "pg2", Source::Postgres, SmartShutdown::new(1, 0)), "");
    let seen = result.figures.unreplicated.and_then(|figure| figure.value).unwrap_or_default();
    assert!(seen < 2.0, "{seen}");
}

fn without_reads_until(at: f64) -> Story {
    both_from(1.0).with_reader().reading(-8.0, 1.0, true).reading(1.0, at, false).reading(at, END, true)
}

#[test]
fn failed_reads_are_a_figure_and_delay_the_recovery() {
    for (until, is_harm, healthy_after_s) in [(6.0, false, 0.0), (29.0, true, 9.0)] {
        let result = judged(without_reads_until(until), "");
        assert_eq!(result.figures.read_outage.as_ref().and_then(|figure| figure.value), Some(until - 1.0));
        assert_eq!(harms(&result.figures) == ["failed reads"], is_harm);
        assert_eq!(result.causes.iter().any(|cause| cause.name == "read-outage"), is_harm);
        assert_eq!(
            (result.verdict, result.grounds.healthy_after_s),
            (RunVerdict::Pass, Some(healthy_after_s))
        );
    }
    let never = judged(without_reads_until(END), "");
    assert_eq!(
        (never.verdict, seconds(never.figures.read_outage.as_ref()).1),
        (RunVerdict::NotAcceptable, true)
    );

    let never_did = judged(both_from(1.0).with_reader().reading(-8.0, END, false), "");
    assert_eq!((never_did.verdict, never_did.figures.read_outage), (RunVerdict::Pass, None));
}

#[test]
fn reads_that_failed_meet_no_limit_on_their_age() {
    for (limit, verdict, expected) in [
        ("2s", RunVerdict::Unknown, ExpectationVerdict::Error),
        ("30s", RunVerdict::Pass, ExpectationVerdict::Pass),
    ] {
        let story = || without_reads_until(29.0);
        assert_eq!(judged(story(), &format!("accept.stale_reads = '{limit}'")).verdict, verdict);
        let expectation = format!("expect = [{{ that = 'stale-reads', at_most = '{limit}' }}]");
        assert_eq!(judged(story(), &expectation).expectations[0].verdict, expected);
    }
}

#[test]
fn a_synchronous_standby_that_stops_had_the_writes_just_before() {
    for (sync_state, waited) in [("sync", "0"), ("async", "23")] {
        let streaming = Streaming { state: "streaming".to_owned(), sync_state: sync_state.to_owned() };
        let standbys: Standbys = [("pg2".to_owned(), streaming)].into();
        let mut story = listed_as_healthy().tell(-8.5, "pg1", Source::Postgres, Some(standbys));
        story =
            (1..22).fold(story.writing(-8.0, 0.9), |story, at| story.write(f64::from(at), 0.9, "unknown"));
        story = story.writing(22.0, END).wal("pg1", -8.0, END);
        for node in ["pg2", "pg3"] {
            story = story.following(node, -8.0, -0.4).stopped(1.0, node);
            story = story.inside(22.0, node, false, 1).following(node, 22.1, END);
        }
        let figure = judged(story, "").figures.unreplicated;
        assert_eq!(seconds(figure.as_ref()), (waited.to_owned(), false), "{sync_state}: {figure:?}");
    }
}
