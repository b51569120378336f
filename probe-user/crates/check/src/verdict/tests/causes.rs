//! Tests the phases, the losses and each cause, with its evidence and without it. The entries of the log are those of Patroni 4.1.5.

use crate::{
    causes::{Cause, PhaseState, Subject},
    verdict::RunResult,
};
use netsplit_protocol::events::{
    ClientWrite, Configured, EventKind, GapCause, NodeRole, Observation, PortState, ServerLine, Source,
    Standbys, Streaming, Watched, WriteOutcome,
};
use netsplit_scenario::Scenario;
use netsplit_spec::clients::{APP, Session};
use netsplit_spec::cluster::{Store, Timings};
use netsplit_stories::Story;

pub(super) const DEMOTING: &str = "demoting self because DCS is not accessible and I was a leader";
pub(super) const RENEWS: &str = "no action. I am (pg1), the leader with the lock";

fn judged(story: &Story, expected: &str) -> RunResult {
    let text = format!("title = 't'\n[[step]]\nwait = '1s'\n[[expect]]\n{expected}");
    RunResult::of("s", &Scenario::parse("s.toml", "s", &text).expect("a scenario"), &story.events)
}

pub(super) fn result(story: &Story) -> RunResult {
    judged(story, "that = 'leader-unchanged'")
}

fn causes(story: &Story) -> Vec<Cause> {
    result(story).causes
}

/// Returns the setting that the cause with this name proposes. `None` if the run has no such cause.
pub(super) fn advice(story: &Story, name: &str) -> Option<String> {
    let cause = causes(story).into_iter().find(|cause| cause.name == name)?;
    assert!(!cause.events.is_empty() && cause.events.iter().all(|event| event.line.is_some()));
    Some(cause.change.map_or_default(|change| change.setting))
}

/// Returns each phase with its end, and checks that they add up to the RTO.
#[track_caller]
fn phases(story: &Story) -> Vec<(PhaseState, f64)> {
    let result = result(story);
    let sum: f64 = result.phases.iter().map(|phase| phase.to_s - phase.from_s).sum();
    assert!((sum - result.figures.outage.value.unwrap()).abs() < 1e-9, "{:?}", result.phases);
    result.phases.iter().map(|phase| (phase.state, phase.to_s)).collect()
}

pub(super) fn stopped() -> Story {
    Story::healthy().writing(-8.0, 0.1).applied(0.0, "pg1").write(2.2, 2.0, "unknown")
}

/// Adds a write that fails at once with these words, every half second.
fn failing(mut story: Story, from: u8, to: u8, words: &str) -> Story {
    for half in 2 * from..2 * to {
        let (outcome, error) = (WriteOutcome::Failed, Some(words.to_owned()));
        let write =
            ClientWrite { error, ..ClientWrite::new(APP, Session::Kept, 1000 + u64::from(half), outcome, 5) };
        story = story.tell(f64::from(half) / 2.0 + 0.005, "", Source::Client, write);
    }
    story
}

pub(super) fn with_timings(mut story: Story, timings: Timings) -> Story {
    for event in &mut story.events {
        if let Observation::Environment(on) = &mut event.observation {
            on.after.timings = timings;
        }
    }
    story
}

#[test]
fn a_failover_is_divided_into_phases() {
    use PhaseState::{ClientSearches, LeaderReadOnly, LeaderUnreachable, NoLeader, NoRoute};
    let expected = [
        (LeaderUnreachable, 20.0),
        (NoLeader, 22.0),
        (LeaderReadOnly, 22.5),
        (NoRoute, 24.0),
        (ClientSearches, 25.0),
    ];
    assert_eq!(phases(&Story::failover()), expected);
    let first = result(&Story::failover()).phases.remove(0).because;
    assert!(
        first.starts_with("Connections to the leader pg1 timed out. The leader key of pg1 expired."),
        "{first}"
    );
}

#[test]
fn what_was_not_seen_is_a_phase_of_its_own() {
    let story = stopped().writing(30.0, 31.0);
    assert_eq!(phases(&story), [(PhaseState::Unknown, 30.0)]);
    assert_eq!(causes(&Story::healthy().writing(-8.0, 9.0).log(4.0, "pg1", "INFO", DEMOTING)), []);
    let blind = Story::failover().gap(10.2, Some(21.2), GapCause::Connection, &[Watched::Outside]);
    let expected =
        [(PhaseState::LeaderUnreachable, 10.0), (PhaseState::Unknown, 21.0), (PhaseState::NoLeader, 22.0)];
    assert_eq!(phases(&blind)[..3], expected);
}

#[test]
fn advice_stands_at_the_phase_that_it_would_shorten() {
    let story = stopped()
        .port(1.0, "pg1", "times-out")
        .silent(3.0, "pg1")
        .leader(29.0, None)
        .leader(31.0, Some("pg2"));
    let story = with_timings(story.inside(31.2, "pg2", true, 2).writing(33.0, 35.0), Timings::DEFAULT);
    let changes: Vec<_> = result(&story).phases.iter().map(|phase| phase.changes.len()).collect();
    assert_eq!((changes, advice(&story, "leader-key")), (vec![1, 0, 0], Some("ttl=20".to_owned())));
}

#[test]
fn a_key_that_is_given_up_has_not_expired() {
    let story = stopped().server(1.0, "pg1", "primary", "DOWN").leader(30.0, None).leader(31.0, Some("pg2"));
    let story = story.server(31.0, "pg2", "primary", "UP").inside(31.0, "pg2", true, 2).writing(31.2, 35.0);
    for story in [story.clone().log(29.0, "pg1", "INFO", RENEWS), story.process(30.5, "pg1", "patroni", None)]
    {
        assert_eq!(phases(&story)[..2], [(PhaseState::Unknown, 1.0), (PhaseState::NoRoute, 30.0)]);
        assert_eq!(advice(&story, "leader-key"), None);
        assert_eq!(advice(&story, "leader-kept-key").as_deref(), Some(""));
    }
}

#[test]
fn a_server_s_fatal_words_are_quoted_once_and_take_the_place_of_advice() {
    let full = "PANIC:  could not write to file \"pg_wal/xlogtemp.7\": No space left on device";
    let story = stopped().log(0.3, "pg1", "", full).stopped(0.5, "pg1").inside(9.0, "pg1", false, 1);
    let story =
        story.log(9.5, "pg1", "", full).stopped(11.0, "pg1").leader(29.0, None).leader(31.0, Some("pg2"));
    let story = with_timings(story.inside(31.2, "pg2", true, 2).writing(33.0, 35.0), Timings::DEFAULT);
    assert_eq!(advice(&story, "leader-key").as_deref(), Some(""));
    let story = story.log(28.0, "pg1", "INFO", "Leader key released");
    let phases = result(&story).phases.into_iter();
    let said = format!("{:?}", phases.map(|it| (it.because, it.evidence, it.changes)).collect::<Vec<_>>());
    assert_eq!(said.matches("No space left on device").count(), 1, "{said}");
    assert!(!said.contains("ttl"), "{said}");
}

#[test]
fn errors_of_a_server_that_runs_are_quoted() {
    let (many, healthy) =
        ("sorry, too many clients already", || Story::healthy().writing(-8.0, 0.0).acted(0.0, 0.1, "pg1"));
    let story = failing(healthy(), 0, 9, many).writing(9.0, 11.0);
    let at_the_port = story.clone().tell(0.1, "pg1", Source::Postgres, PortState::Answers(many.to_owned()));
    for story in [story, at_the_port] {
        assert_eq!(phases(&story), [(PhaseState::Refused, 9.0)]);
        assert!(result(&story).phases[0].because.ends_with(&format!("«{many}».")));
    }
}

#[test]
fn lag_is_a_cause_unless_another_standby_takes_over() {
    let lag = "My wal position exceeds maximum replication lag";
    let story = stopped().leader(20.0, None).log(20.3, "pg2", "INFO", lag).write(40.0, 2.0, "failed");
    assert_eq!(advice(&story, "lag").as_deref(), Some("maximum_lag_on_failover=1073741824"));
    assert_eq!(
        result(&story).phases.last().map(|it| (it.state, it.changes.len())),
        Some((PhaseState::NoLeader, 1))
    );
    assert_eq!(advice(&story.leader(22.0, Some("pg3")), "lag"), None);
}

#[test]
fn a_demotion_is_explained_with_and_without_failsafe_mode() {
    let story = stopped().log(2.5, "pg1", "INFO", DEMOTING).write(9.0, 2.0, "failed");
    let command = |story: &Story| causes(story).remove(0).change.and_then(|change| change.command);
    let start = "netsplit compare scenario.toml --vary";
    assert_eq!(
        command(&story),
        Some(format!(
            "{start} failsafe_mode=false,true --lab default --set ttl=20 --set loop_wait=1 --set retry_timeout=3"
        ))
    );
    assert_eq!(command(&story.clone().silent(1.0, "pg3")), None, "failsafe mode needs every member");
    let silent = "Request failed to pg2: POST http://10.88.0.12:8008/failsafe (timed out)";
    let story = story.set_up(|it| it.failsafe = Some(true)).log(2.4, "pg1", "WARNING", silent);
    assert!(causes(&story)[0].because.ends_with("pg2 gave none."));
    let options = "--lab default --set failsafe_mode=true --set loop_wait=1 --set ttl=81";
    assert_eq!(command(&story), Some(format!("{start} retry_timeout=3,40 {options}")));
    let long = story.write(100.0, 2.0, "failed");
    for gone in [long.clone().acted(-1.0, -0.5, "pg2"), long.reverted(100.0, "pg1")] {
        let cause = causes(&gone).into_iter().find(|it| it.name == "demoted-without-store").unwrap();
        assert!(cause.change.is_none() && cause.because.contains("No timeout helps"), "{cause:?}");
    }
}

fn only(name: &str, sync: &str) -> Standbys {
    let standby = Streaming { state: "streaming".to_owned(), sync_state: sync.to_owned() };
    Standbys::from([(name.to_owned(), standby)])
}

#[test]
fn commits_wait_until_the_synchronous_standby_is_given_up() {
    let story = |sync| {
        let story = stopped().tell(-9.0, "pg1", Source::Postgres, Some(only("pg2", sync)));
        story.tell(60.0, "pg1", Source::Postgres, Some(only("pg3", "async"))).writing(60.4, 62.0)
    };
    assert_eq!(phases(&story("sync")), [(PhaseState::WaitsForStandby, 60.4)]);
    assert_eq!(advice(&story("sync"), "synchronous-standby").as_deref(), Some(""));
    assert_eq!(advice(&story("async"), "synchronous-standby"), None);
}

#[test]
fn a_healthy_synchronous_standby_is_not_blamed_for_a_stall() {
    let story = Story::healthy().writing(-8.0, 0.1).acted(0.0, 0.1, "pg1").write(2.2, 2.0, "unknown");
    let story = story.tell(-9.0, "pg1", Source::Postgres, Some(only("pg2", "sync"))).writing(30.0, 31.0);
    assert_eq!(phases(&story), [(PhaseState::Unknown, 30.0)]);
}

#[test]
fn in_strict_mode_commits_wait_for_any_standby() {
    let story =
        stopped().tell(-9.0, "pg1", Source::Postgres, Some(only("pg2", "sync"))).streaming(0.5, "pg1", &[]);
    let story = story
        .set_up(|it| (it.synchronous, it.synchronous_strict) = (Some(true), Some(true)))
        .writing(30.0, 31.0);
    assert_eq!(advice(&story, "synchronous-strict").as_deref(), Some("synchronous_mode_strict=false"));
}

#[test]
fn a_failover_has_a_cause_for_each_figure() {
    let story = Story::failover().streaming(-9.0, "pg1", &["pg2", "pg3"]);
    assert_eq!(advice(&story, "leader-key").as_deref(), Some(""));
    assert_eq!(advice(&story, "no-watchdog").as_deref(), Some("watchdog.mode=required"));
    assert_eq!(advice(&story, "asynchronous-replication").as_deref(), Some("synchronous_mode=true"));
    assert_eq!(advice(&Story::failover(), "asynchronous-replication"), None);
    let pod = serde_json::json!({"uid": "u", "address": null, "ready": true, "primary": null, "terminating": false, "restarts": 0});
    let in_pods = story.clone().tell_json(-9.0, "pg1", Source::Kubernetes, EventKind::Pod, pod);
    assert_eq!(advice(&in_pods, "no-watchdog").as_deref(), Some(""));
    assert_eq!(advice(&story.without(|event| event.kind() == EventKind::Rest), "no-watchdog"), None);
}

#[test]
fn a_key_that_vanishes_early_is_the_reason_of_two_primaries() {
    let gone_at = |at| {
        let story = stopped().set_up(|it| it.store = Some(Store::Consul)).silent(1.0, "pg1").leader(at, None);
        story
            .leader(at + 1.0, Some("pg2"))
            .inside(at + 2.0, "pg2", true, 2)
            .stopped(at + 6.0, "pg1")
            .writing(30.0, 31.0)
    };
    let early = causes(&gone_at(5.0)).into_iter().find(|cause| cause.name == "early-key").unwrap();
    assert!(
        early.about == Subject::SplitBrain && early.because.contains("Consul ends a session"),
        "{early:?}"
    );
    assert_eq!(advice(&gone_at(5.0), "no-watchdog"), None);
    assert_eq!(advice(&gone_at(19.0), "early-key"), None);
    assert_eq!(advice(&gone_at(5.0).log(5.1, "pg1", "INFO", "Leader key released"), "early-key"), None);
}

#[test]
fn advice_names_what_another_store_does_to_its_times() {
    let causes = causes(&Story::failover().set_up(|it| it.store = Some(Store::Zookeeper)));
    let named = |name| causes.iter().find(|cause| cause.name == name).unwrap();
    assert!(named("no-watchdog").change.as_ref().unwrap().effect.contains("20 times `tickTime`"));
    assert!(!named("leader-key").because.contains("after its last renewal"));
}

#[test]
fn what_has_failed_is_explained_first() {
    let story = Story::failover().streaming(-9.0, "pg1", &["pg2", "pg3"]);
    for (expected, subject) in [
        ("that = 'no-acknowledged-write-lost'", Subject::LostWrites),
        ("that = 'two-writable-primaries'\nat_most = '0s'", Subject::SplitBrain),
        ("that = 'writes-continue'", Subject::Outage),
    ] {
        let result = judged(&story, expected);
        assert_eq!((result.explained_first, result.causes[0].about), (Some(subject), subject));
    }
}

#[test]
fn lost_writes_belong_to_the_node_that_acknowledged_them() {
    let story = Story::healthy().streaming(-9.0, "pg1", &["pg2"]).writing(-8.0, 0.0).acted(0.0, 0.1, "pg1");
    let story =
        story.stopped(0.2, "pg1").leader(1.0, Some("pg2")).inside(1.0, "pg2", true, 2).writing(2.0, 4.0);
    let story =
        story.stopped(4.0, "pg2").leader(4.1, None).inside(5.0, "pg1", false, 1).leader(6.0, Some("pg1"));
    let story = story.inside(6.2, "pg1", true, 2).writing(7.0, 9.0).rows(10.0, &[17, 18, 19, 20]);
    let [loss] = result(&story).losses.try_into().unwrap();
    let said = "pg2 acknowledged them from +2.0 s to +3.5 s. pg1 took over at +6.0 s without them.";
    assert!(loss.because.starts_with(said), "{loss:?}");
    assert_eq!(
        (loss.node.as_deref(), loss.led_without.as_deref(), loss.clients["app"]),
        (Some("pg2"), Some("pg1"), 4)
    );
    assert_eq!(advice(&story, "older-timeline").as_deref(), Some("check_timeline=true"));
    assert_eq!(advice(&story, "asynchronous-replication"), None);
}

#[test]
fn a_leader_can_come_back_without_its_own_writes() {
    let role = |story: Story, at, role| story.tell(at, "pg1", Source::System, role);
    let story =
        role(Story::default().environment(-10.0), -9.0, NodeRole::Leader).inside(-9.0, "pg1", true, 1);
    let story =
        role(story.writing(-2.0, 0.0).acted(0.0, 0.1, "pg1"), 0.2, NodeRole::Down("refused".to_owned()));
    let story = role(story, 1.0, NodeRole::Leader).writing(1.5, 3.0).rows(4.0, &[1, 2, 3, 4]);
    let result = result(&story);
    let said =
        "pg1 acknowledged them from -2.0 s to -0.5 s. After a restart of its server, it led without them.";
    assert_eq!((result.losses[0].because.as_str(), result.causes[0].name.as_str()), (said, "leader-forgot"));
}

#[test]
fn a_setting_that_is_on_is_not_advised_in_another_spelling() {
    let follows = "no action. I am (pg1), a secondary, and following a leader (pg2)";
    let turn_on = "postgresql.use_pg_rewind=true";
    for (value, advised) in
        [("true", ""), ("on", ""), ("Yes", ""), ("1", ""), ("false", turn_on), ("0", turn_on)]
    {
        let configured = Configured::new([("postgresql.use_pg_rewind".to_owned(), value.to_owned())].into());
        let story =
            Story::failover().tell(-9.5, "", Source::Scenario, configured).log(45.0, "pg1", "INFO", follows);
        assert_eq!(advice(&story, "not-rewound").as_deref(), Some(advised), "{value}");
    }
}

#[test]
fn an_old_primary_that_stays_on_its_timeline_cannot_rejoin() {
    let follows = "no action. I am (pg1), a secondary, and following a leader (pg2)";
    let story = Story::failover().log(45.0, "pg1", "INFO", follows);
    assert_eq!(advice(&story, "not-rewound").as_deref(), Some("postgresql.use_pg_rewind=true"));
    assert_eq!(advice(&story.clone().inside(50.0, "pg1", false, 2), "not-rewound"), None);
    let away =
        story.clone().log(46.0, "pg1", "WARNING", "Failed to rewind because primary pg2 become unreachable");
    assert_eq!(advice(&away, "rewind-failed"), None);
    let failed = story.log(46.0, "pg1", "ERROR", "Failed to rewind from healthy primary: pg2");
    let setting = "postgresql.remove_data_directory_on_rewind_failure=true";
    assert_eq!(advice(&failed, "rewind-failed").as_deref(), Some(setting));
    for (words, setting) in [
        ("could not connect: FATAL:  no pg_hba.conf entry for host", "pg_hba.conf"),
        ("No space left on device", ""),
    ] {
        let story = failed.clone().log(45.9, "pg1", "INFO", &format!(" stderr=pg_rewind: error: {words}"));
        assert_eq!(
            (advice(&story, "rewind-failed"), advice(&story, "not-back")),
            (None, Some(setting.to_owned()))
        );
    }
}

#[test]
fn a_refused_local_login_is_not_blamed_on_the_other_nodes() {
    let refusal = "psycopg2.OperationalError: FATAL:  no pg_hba.conf entry for replication connection from host \"127.0.0.1\", user \"r\"";
    let found = causes(&Story::failover().log(45.0, "pg1", "ERROR", refusal));
    let advice = found.into_iter().find(|it| it.name == "not-back").unwrap().change.unwrap();
    assert!(advice.effect.starts_with("must allow this login from 127.0.0.1"), "{advice:?}");
}

#[test]
fn the_suggested_lab_has_the_quorum_of_the_cluster() {
    let story =
        stopped().tell(-9.0, "pg1", Source::Postgres, Some(only("pg2", "quorum"))).streaming(0.5, "pg1", &[]);
    let mut story = story
        .set_up(|it| (it.synchronous, it.synchronous_strict) = (Some(true), Some(true)))
        .writing(30.0, 31.0);
    for event in &mut story.events {
        if let Observation::Environment(change) = &mut event.observation {
            change.after.lab = None;
        }
    }
    let command = causes(&story).into_iter().find_map(|it| it.change?.command).unwrap();
    assert!(command.contains("--set synchronous_mode=quorum"), "{command}");
}

fn said(story: Story, at: f64, node: &str, text: &str) -> Story {
    story.tell(at, node, Source::Log, ServerLine::new("db", text))
}

/// The primary is lost at 0, its key expires after 29 s, and pg2 takes that at this moment.
fn elected_at(at: f64) -> Story {
    let story =
        stopped().port(1.0, "pg1", "times-out").silent(3.0, "pg1").leader(29.0, None).leader(at, Some("pg2"));
    with_timings(story.inside(at + 0.2, "pg2", true, 2).writing(at + 1.0, at + 3.0), Timings::DEFAULT)
}

#[test]
fn a_phase_quotes_what_was_new_in_it() {
    let mut story = said(elected_at(60.0), -3.0, "pg3", "ERROR: backup 1 failed");
    for at in (30..60).step_by(3).map(f64::from) {
        story = said(story, at, "pg2", &format!("ERROR: backup {at} failed"));
        story = said(story, at, "pg2", "ERROR: cannot connect to pg1: Connection refused");
        story = said(story, at, "pg3", &format!("2026-01-26 14:02:35 ERROR: request {at} was turned down"));
    }
    let phases = result(&said(story, 62.0, "pg2", "PANIC: too late")).phases;
    assert_eq!(phases[0].evidence, []);
    let [quote] = &phases[1].evidence[..] else { panic!("{phases:?}") };
    assert_eq!(
        (&*quote.text, &*quote.nodes[0], quote.at_s, quote.times),
        ("ERROR: request 30 was turned down", "pg3", 30.0, 10)
    );
}

#[test]
fn a_late_refusal_does_not_explain_the_time_before_it_and_no_ttl_would_help() {
    let story = elected_at(120.0).log(
        80.0,
        "pg3",
        "INFO",
        "following a different leader because I am not allowed to promote",
    );
    assert!(!result(&story).phases[1].because.contains("a tag"));
    assert_eq!(
        [advice(&story, "not-promoted"), advice(&story, "leader-key")],
        [Some(String::new()), Some(String::new())]
    );
}

#[test]
fn one_late_renewal_is_not_called_a_series() {
    let because = |renewals: &[f64]| {
        let story = stopped().port(1.0, "pg1", "times-out").writing(50.0, 52.0);
        result(&renewals.iter().fold(story, |story, at| story.log(*at, "pg1", "INFO", RENEWS)))
            .phases
            .remove(0)
            .because
    };
    assert!(because(&[10.0, 25.0, 40.0]).contains("kept renewing"));
    assert!(because(&[49.0]).contains("stayed for longer than `ttl`"));
}

#[test]
fn the_late_end_of_a_round_that_hung_is_no_renewal() {
    let story = stopped().port(1.0, "pg1", "times-out").silent(3.0, "pg1").leader(23.4, None);
    let story = story.leader(25.5, Some("pg2")).inside(25.7, "pg2", true, 2).writing(26.0, 28.0);
    let story = with_timings(story, Timings { ttl: 20, loop_wait: 2, retry_timeout: 9 });
    let first = |story: &Story| result(story).phases.remove(0).because;
    assert_eq!(first(&story), first(&story.log(13.0, "pg1", "INFO", RENEWS)));
}

#[test]
fn synchronous_mode_is_advised_together_with_commits_that_wait() {
    let local =
        Configured::new([("postgresql.parameters.synchronous_commit".to_owned(), "local".to_owned())].into());
    let story = Story::failover().without(|it| it.kind() == EventKind::RowsFound).rows(61.0, &[16]).tell(
        -9.5,
        "",
        Source::Scenario,
        local,
    );
    let with = |is_on| {
        result(&story.clone().set_up(|it| it.synchronous = Some(is_on))).losses.remove(0).changes.remove(0)
    };
    assert!(with(false).command.unwrap().ends_with("--set postgresql.parameters.synchronous_commit=on"));
    assert_eq!(with(true).setting, "postgresql.parameters.synchronous_commit=on");
}
