//! Tests the closed paths that an account names, its line for each standby, and the advice that it must not give.

use super::causes::{DEMOTING, RENEWS, advice, result, stopped, with_timings};
use PathUse::{ProxyWrites, Replication, RestApi, Store};
use netsplit_model::{
    cluster::Timings,
    events::{
        Configured, CutLinks, EndedBy, FaultEnded, Hosts, LastingFault, NeededPath, PathUse, Source,
        Standbys, Streaming, SynchronousStandbys,
    },
    policy::Action,
};
use netsplit_record::{
    TransitionKind,
    story::{Story, boot},
};

/// Drops the paths between these machines from before the zero to the end.
fn closing(story: Story, used_for: PathUse, pairs: &[(&str, &str)]) -> Story {
    let port = match used_for {
        RestApi => 8008,
        Store => 2379,
        _ => 5432,
    };
    let path = |(from, to): &(&str, &str)| NeededPath {
        closed_by: Some(Action::Drop),
        ..NeededPath::new(from, to, port, used_for)
    };
    let cut = CutLinks {
        cut: "lasting".to_owned(),
        links: Vec::new(),
        paths: Some(pairs.iter().map(path).collect()),
    };
    story.tell(-10.0, "", Source::Scenario, Hosts::default()).tell(-5.0, "", Source::Cut, cut)
}

fn off(story: Story, node: &str) -> Story {
    story.stopped(0.1, node).tell(
        60.0,
        node,
        Source::Agent,
        FaultEnded::new(LastingFault::Power, boot(0.0), EndedBy::Netsplit),
    )
}

fn without_leader() -> Story {
    off(stopped(), "pg1").leader(20.0, None).write(60.0, 2.0, "failed")
}

fn synchronous(story: Story, at: f64, standbys: &[&str], quorum: usize) -> Story {
    let standbys = standbys.iter().map(|name| (*name).to_owned()).collect();
    story.tell(at, "", Source::Etcd, SynchronousStandbys { is_on: true, standbys, quorum: Some(quorum) })
}

fn lines(story: &Story) -> Vec<String> {
    result(story).causes.into_iter().flat_map(|cause| cause.standbys).map(|line| line.because).collect()
}

fn said(story: &Story) -> String {
    result(story).phases.into_iter().map(|phase| phase.because).collect()
}

#[test]
fn each_standby_has_the_first_condition_that_it_failed() {
    let mut story = without_leader();
    let unknown = |node| format!("netsplit does not know what kept {node} from taking over.");
    assert_eq!(lines(&story), ["pg2", "pg3"].map(unknown));
    story = story.log(20.5, "pg2", "INFO", "My wal position exceeds maximum replication lag");
    assert_eq!(lines(&story)[0], "pg2 lacked more WAL than `maximum_lag_on_failover` allows.");
    story = synchronous(story, -9.0, &["pg3"], 0);
    assert!(lines(&story)[0].ends_with("it was no synchronous standby, and only pg1 or pg3 could lead."));
    story = closing(story, Store, &[("pg2", "dcs")]);
    assert_eq!(lines(&story)[0], "pg2 needs the DCS on port 2379, which the cut drops.");
    assert_eq!(lines(&off(story, "pg2")), ["pg2 was off.".to_owned(), unknown("pg3")]);
    assert_eq!(lines(&Story::failover()), [""; 0]);
}

#[test]
fn the_store_says_who_may_lead() {
    let story = synchronous(synchronous(without_leader(), -9.0, &["pg3"], 0), 5.0, &[], 0);
    assert!(
        lines(&story)[1]
            .ends_with("removed it from the synchronous standbys at 5.0 s, and only pg1 could lead.")
    );
    let change = result(&story)
        .transitions
        .into_iter()
        .find(|one| one.what == TransitionKind::SynchronousChanged)
        .unwrap();
    assert_eq!((change.from.as_deref(), change.to.as_deref()), (Some("pg3"), Some("none")));
}

#[test]
fn a_closed_port_costs_a_vote_only_if_one_is_needed() {
    let story = |quorum| {
        let mode = Configured::new([("synchronous_mode".to_owned(), "quorum".to_owned())].into());
        let story = synchronous(
            without_leader().tell(-9.5, "", Source::Scenario, mode),
            -9.0,
            &["pg2", "pg3"],
            quorum,
        );
        closing(story, RestApi, &[("pg2", "pg3"), ("pg3", "pg2")])
    };
    assert_eq!(
        lines(&story(1))[0],
        "With quorum commit, pg2 needs the vote of pg3 on port 8008, which the cut drops."
    );
    assert_eq!(
        lines(&off(story(1), "pg3"))[0],
        "With quorum commit, pg2 had too few votes without pg3 and pg1."
    );
    assert!(!said(&story(0)).contains("8008"));
}

#[test]
fn a_closed_path_comes_before_a_setting_that_gives_up_safety() {
    let strict = stopped().streaming(-9.0, "pg1", &[]).write(30.0, 2.0, "unknown");
    let strict = strict.set_up(|it| (it.synchronous, it.synchronous_strict) = (Some(true), Some(true)));
    let lag = without_leader().log(20.5, "pg2", "INFO", "My wal position exceeds maximum replication lag");
    let rewind = Story::failover().log(46.0, "pg1", "ERROR", "Failed to rewind from healthy primary: pg2");
    for (story, name) in [(strict, "synchronous-strict"), (lag, "lag"), (rewind, "rewind-failed")] {
        assert!(advice(&story, name).unwrap().contains('='), "{name}");
        let closed = closing(story, Replication, &[("pg2", "pg1"), ("pg1", "pg2")]);
        assert_eq!(advice(&closed, name).as_deref(), Some("open port 5432"), "{name}");
    }
}

#[test]
fn a_shorter_wal_sender_timeout_needs_another_standby_that_works() {
    let story = |standbys: &[(&str, &str)]| {
        let row = |(name, sync): &(&str, &str)| {
            ((*name).to_owned(), Streaming { state: "streaming".to_owned(), sync_state: (*sync).to_owned() })
        };
        let story = stopped().tell(
            -9.0,
            "pg1",
            Source::Postgres,
            Some(standbys.iter().map(row).collect::<Standbys>()),
        );
        story.streaming(60.0, "pg1", &[]).writing(60.4, 62.0)
    };
    let three = || story(&[("pg2", "sync"), ("pg3", "async")]);
    assert_eq!(
        advice(&three(), "synchronous-standby").unwrap(),
        "postgresql.parameters.wal_sender_timeout=10s"
    );
    for useless in [
        story(&[("pg2", "sync")]),
        off(three(), "pg3"),
        closing(three(), Replication, &[("pg3", "pg1")]),
        closing(three(), Store, &[("pg1", "dcs")]),
    ] {
        assert_eq!(advice(&useless, "synchronous-standby").unwrap(), "");
    }
}

#[test]
fn failsafe_mode_has_to_reach_each_member() {
    let story = stopped().log(2.5, "pg1", "INFO", DEMOTING).write(9.0, 2.0, "failed");
    assert_eq!(advice(&story, "demoted-without-store").unwrap(), "failsafe_mode=true");
    assert_eq!(advice(&closing(story, RestApi, &[("pg1", "pg3")]), "demoted-without-store").unwrap(), "");
}

#[test]
fn a_watchdog_has_to_fire_before_the_takeover() {
    let early = with_timings(Story::failover(), Timings { ttl: 60, ..Timings::DEFAULT });
    assert_eq!(advice(&early, "no-watchdog").unwrap(), "");
}

#[test]
fn a_shorter_ttl_is_of_no_use_if_clients_cannot_reach_the_new_primary() {
    let story = off(stopped(), "pg1").silent(3.0, "pg1").leader(29.0, None).leader(31.0, Some("pg2"));
    let story = with_timings(story.inside(31.2, "pg2", true, 2).write(60.0, 2.0, "failed"), Timings::DEFAULT);
    assert_eq!(advice(&story, "leader-key").unwrap(), "ttl=20");
    let story = closing(story, ProxyWrites, &[("ha", "pg2")]);
    assert_eq!(advice(&story, "leader-key").unwrap(), "");
    assert!(
        said(&story).contains("HAProxy needs pg2 on port 5432, which the cut drops."),
        "{}",
        said(&story)
    );
}

#[test]
fn a_leader_is_not_blamed_for_its_key_if_clients_reach_no_node() {
    let story = stopped().port(1.0, "pg1", "times-out").write(50.0, 2.0, "failed");
    let story = [10.0, 25.0, 40.0].iter().fold(story, |story, at| story.log(*at, "pg1", "INFO", RENEWS));
    assert!(said(&story).contains("kept renewing"));
    assert!(
        !said(&closing(story, ProxyWrites, &[("ha", "pg1"), ("ha", "pg2"), ("ha", "pg3")]))
            .contains("kept renewing")
    );
}

#[test]
fn a_standby_that_cannot_follow_is_named() {
    let story = closing(Story::failover().streaming(23.0, "pg2", &[]), Replication, &[("pg3", "pg2")]);
    let cause = result(&story).causes.into_iter().find(|cause| cause.name == "cannot-follow").unwrap();
    assert_eq!(cause.because, "pg3 needs the WAL of pg2 on port 5432, which the cut drops.");
}
