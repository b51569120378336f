//! Tests each cause with its evidence, and without it. The entries of the log are those of Patroni 4.1.5.

use super::Cause;
use crate::{record::story::Story, scenario::Scenario, verdict::RunResult};
use netsplit_model::events::{EventKind, Source, Standbys, Streaming};

const DEMOTING: &str = "demoting self because DCS is not accessible and I was a leader";

fn causes(story: &Story) -> Vec<Cause> {
    let text = "title = 't'\n[[step]]\nwait = '1s'\n[[expect]]\nthat = 'leader-unchanged'";
    RunResult::of("s", &Scenario::parse("s.toml", "s", text).expect("a scenario"), &story.events).causes
}

/// Returns the setting that the cause with this name proposes. `None` if the run has no such cause.
fn advice(story: &Story, name: &str) -> Option<String> {
    let cause = causes(story).into_iter().find(|cause| cause.name == name)?;
    assert!(!cause.events.is_empty() && cause.events.iter().all(|event| event.line.is_some()));
    Some(cause.change.map(|change| change.setting).unwrap_or_default())
}

fn stopped() -> Story {
    Story::healthy().writing(-8.0, 0.1).applied(0.0, "pg1").write(2.2, 2.0, "unknown")
}

#[test]
fn an_outage_without_evidence_has_no_cause() {
    assert_eq!(causes(&stopped().writing(30.0, 31.0)), []);
    assert_eq!(causes(&Story::healthy().writing(-8.0, 9.0).log(4.0, "pg1", "INFO", DEMOTING)), []);
}

#[test]
fn lag_is_a_cause_unless_another_standby_takes_over() {
    let lag = "My wal position exceeds maximum replication lag";
    let story = stopped().leader(20.0, None).log(20.3, "pg2", "INFO", lag).write(40.0, 2.0, "failed");
    assert_eq!(advice(&story, "lag").as_deref(), Some("maximum_lag_on_failover=1073741824"));
    assert_eq!(advice(&story.leader(22.0, Some("pg3")), "lag"), None);
}

#[test]
fn a_demotion_is_explained_with_and_without_failsafe_mode() {
    let story = stopped().log(2.5, "pg1", "INFO", DEMOTING).write(9.0, 2.0, "failed");
    let command = |story: &Story| causes(story).remove(0).change.and_then(|change| change.command);
    let start = "netsplit compare scenario.toml --vary";
    assert_eq!(command(&story), Some(format!("{start} failsafe_mode=false,true --lab fast")));
    let silent = "Request failed to pg2: POST http://10.88.0.12:8008/failsafe (timed out)";
    let story = story.set_up(|it| it.failsafe = Some(true)).log(2.4, "pg1", "WARNING", silent);
    assert!(causes(&story)[0].because.ends_with("pg2 did not answer."));
    let options = "--lab fast --set failsafe_mode=true --set ttl=81";
    assert_eq!(command(&story), Some(format!("{start} retry_timeout=3,40 {options}")));
}

#[test]
fn commits_wait_until_the_synchronous_standby_is_given_up() {
    let only = |name: &str, sync: &str| {
        let standby = Streaming { state: "streaming".to_owned(), sync_state: sync.to_owned() };
        Some(Standbys::from([(name.to_owned(), standby)]))
    };
    let story = |sync| {
        let story = stopped().tell(-9.0, "pg1", Source::Postgres, only("pg2", sync));
        story.tell(60.0, "pg1", Source::Postgres, only("pg3", "async")).writing(60.5, 62.0)
    };
    let setting = "postgresql.parameters.wal_sender_timeout=10s";
    assert_eq!(advice(&story("sync"), "synchronous-standby").as_deref(), Some(setting));
    assert_eq!(advice(&story("async"), "synchronous-standby"), None);
}

#[test]
fn a_failover_has_a_cause_for_each_figure() {
    let story = Story::failover().streaming(-9.0, "pg1", &["pg2", "pg3"]);
    assert_eq!(advice(&story, "leader-key").as_deref(), Some(""));
    assert_eq!(advice(&story, "no-watchdog").as_deref(), Some("watchdog=true"));
    assert_eq!(advice(&story, "asynchronous-replication").as_deref(), Some("synchronous_mode=true"));
    assert_eq!(advice(&Story::failover(), "asynchronous-replication"), None);
    assert_eq!(advice(&story.without(|event| event.kind() == EventKind::Rest), "no-watchdog"), None);
}

#[test]
fn an_old_primary_that_stays_on_its_timeline_cannot_rejoin() {
    let follows = "no action. I am (pg1), a secondary, and following a leader (pg2)";
    let story = Story::failover().log(45.0, "pg1", "INFO", follows);
    assert_eq!(advice(&story, "not-rewound").as_deref(), Some("postgresql.use_pg_rewind=true"));
    assert_eq!(advice(&story.clone().inside(50.0, "pg1", false, 2), "not-rewound"), None);
    let failed = story.log(46.0, "pg1", "ERROR", "Failed to rewind from healthy primary: pg2");
    let setting = "postgresql.remove_data_directory_on_rewind_failure=true";
    assert_eq!(advice(&failed, "rewind-failed").as_deref(), Some(setting));
}
