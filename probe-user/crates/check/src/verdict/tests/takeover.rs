//! Tests the closed paths that an account names, its line for each standby, and the advice that it must not give.

use super::{
    causes::{DEMOTING, RENEWS, advice, result, stopped, with_timings},
    systems::{COMMANDS, begin, cluster},
};
use PathUse::{Peer, ProxyWrites, Replication, RestApi, Store, StorePeer};
use netsplit_history::TransitionKind;
use netsplit_protocol::events::{
    Acted, Configured, CutLink, CutLinks, EndedBy, EtcdState, FaultEnded, Hosts, LastingFault, NeededPath,
    NodeRole, Observation, PathUse, Reverted, ShutdownWait, Source, Standbys, StepMark, Stopping, Streaming,
    SynchronousStandbys, Writable,
};
use netsplit_spec::{
    clients::{APP, NEW_CONNECTIONS},
    cluster::{Host, HostRuns, Server, Target, Timings},
    document::Patience,
    policy::Action,
};
use netsplit_stories::{NODES, Story, boot};

/// Drops the paths between these machines from before the zero to the end.
pub(super) fn closing(story: Story, used_for: PathUse, pairs: &[(&str, &str)]) -> Story {
    let port = match used_for {
        RestApi => 8008,
        Store => 2379,
        StorePeer => 2380,
        Peer => 6222,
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

pub(super) fn said(story: &Story) -> String {
    result(story).phases.into_iter().map(|phase| phase.because).collect()
}

#[test]
fn each_standby_has_the_first_condition_that_it_failed() {
    let mut story = without_leader();
    let unknown = |node| format!("netsplit saw no obstacle on {node} itself.");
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
    let line = &lines(&closing(story, Replication, &[("pg3", "pg1")]))[1];
    assert!(line.ends_with("It needs the WAL of pg1 on port 5432, which the cut drops."), "{line}");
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
    let mut tagged = Configured::new([].into());
    tagged.nosync.push("pg3".to_owned());
    for useless in [
        story(&[("pg2", "sync")]),
        off(three(), "pg3"),
        three().tell(-9.5, "", Source::Scenario, tagged),
        closing(three(), Replication, &[("pg3", "pg1")]),
        closing(three(), Store, &[("pg1", "dcs")]),
        hindering(closing(three(), Replication, &[("pg3", "pg1")])),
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
    assert_eq!([advice(&early, "no-watchdog"), advice(&early, "early-key")], [None, Some(String::new())]);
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

#[test]
fn the_names_of_synchronous_standbys_have_no_case() {
    assert!(
        lines(&synchronous(without_leader(), -9.0, &["PG3"], 0))[1].starts_with("netsplit saw no obstacle")
    );
}

fn changing(mut story: Story, change: impl Fn(&mut NeededPath)) -> Story {
    for event in &mut story.events {
        if let Observation::CutLinks(cut) = &mut event.observation {
            cut.after.paths.iter_mut().flatten().for_each(&change);
        }
    }
    story
}

/// Each node has a member of etcd, which fails at 1 s.
fn with_etcd(story: Story) -> Story {
    let host = |name: &str| Host {
        name: name.to_owned(),
        target: Target::Local,
        runs: HostRuns::Node,
        with_etcd: true,
        site: None,
    };
    let story = story.tell(-11.0, "", Source::Scenario, Hosts { hosts: NODES.map(host).into() });
    let story =
        changing(closing(story, Store, &NODES.map(|node| (node, node))), |path| path.closed_by = None);
    story.tell(
        1.0,
        "",
        Source::Etcd,
        EtcdState::Unreachable("http://10.88.0.11:2379: no answer in time".to_owned()),
    )
}

#[test]
fn a_closed_port_between_the_members_of_etcd_is_to_be_opened() {
    let story =
        closing(with_etcd(off(stopped(), "pg1").write(60.0, 2.0, "failed")), StorePeer, &[("pg2", "pg3")]);
    assert_eq!(advice(&story, "not-promoted").unwrap(), "open port 2380");
    let both = closing(story.clone(), Store, &[("pg2", "pg2"), ("pg2", "pg3")]);
    let change = result(&both).causes.into_iter().find_map(|cause| cause.change).unwrap();
    assert!(
        change.effect.starts_with("from pg2 to pg2 and pg3 (2379), and from pg2 to pg3 (2380)."),
        "{change:?}"
    );
    assert_eq!(advice(&off(story, "pg3"), "not-promoted").unwrap(), "");
}

/// Lets each cut hit all traffic between the ends of its closed paths.
fn severing(mut story: Story) -> Story {
    for event in &mut story.events {
        if let Observation::CutLinks(cut) = &mut event.observation {
            for path in cut.after.paths.iter().flatten().filter(|path| path.is_hit()) {
                let (from, to) = (path.from.clone(), path.to.clone());
                cut.after.links.push(CutLink {
                    from,
                    to,
                    action: Action::Drop,
                    traffic: None,
                    partly: false,
                });
            }
        }
    }
    story
}

#[test]
fn a_cut_of_all_traffic_has_no_port_to_open() {
    let lag = without_leader().log(20.5, "pg2", "INFO", "My wal position exceeds maximum replication lag");
    let lag = severing(closing(lag, Replication, &[("pg2", "pg1")]));
    assert_eq!(advice(&lag, "lag").unwrap(), "");
    let story = with_etcd(off(stopped(), "pg1").write(60.0, 2.0, "failed"));
    let story = severing(closing(story, StorePeer, &[("pg2", "pg3")]));
    assert_eq!(advice(&story, "not-promoted").unwrap(), "");
    assert!(!said(&story).contains("2380"), "{}", said(&story));
    let story = with_etcd(off(stopped(), "pg1").write(60.0, 2.0, "failed"));
    let story = severing(closing(story, StorePeer, &[("pg2", "pg1"), ("pg2", "pg3")]));
    assert_eq!(lines(&story), ["The cut had isolated pg2.", "pg3 was up, but the DCS did not answer."]);
}

#[test]
fn a_cut_that_flaps_is_named_although_writes_come_back_under_it() {
    let story = with_etcd(stopped().server(1.0, "pg1", "primary", "DOWN").writing(30.0, 40.0));
    let story = story.tell(3.5, "", Source::Etcd, EtcdState::Reachable);
    let story = closing(story, StorePeer, &[("pg1", "pg2"), ("pg1", "pg3"), ("pg2", "pg3")]);
    assert!(!said(&story).contains("2380"));
    let said = said(&changing(story, |path| path.flaps = true));
    assert!(said.contains("the cut kept them apart on port 2380 at times"), "{said}");
}

#[test]
fn a_primary_in_failsafe_mode_is_still_the_leader() {
    let holds = "continue to run as a leader because failsafe mode is enabled and all members are accessible";
    let story = stopped().port(1.0, "pg1", "times-out").leader(5.0, None).write(40.0, 2.0, "failed");
    let story =
        [4.0, 12.0, 20.0, 28.0, 36.0].iter().fold(story, |story, at| story.log(*at, "pg1", "INFO", holds));
    let said = said(&closing(story, ProxyWrites, &[("ha", "pg1")]));
    assert!(
        said.contains("HAProxy needs pg1 on port 5432") && said.contains("`failsafe_mode` kept it"),
        "{said}"
    );
    assert!(!said.contains("no leader"), "{said}");
}

pub(super) fn routed(story: Story, client: &str, route: &str, timeout: Patience) -> Story {
    let mut story = story.with_clients();
    for event in &mut story.events {
        if let Observation::Client(plan) = &mut event.observation
            && plan.after.name == client
        {
            (plan.after.route, plan.after.timeout) = (route.to_owned(), timeout);
        }
    }
    story
}

#[test]
fn a_refused_switchover_names_only_the_path_to_its_candidate() {
    let because = |closed| {
        let answer = serde_json::json!({
            "request": "POST /switchover {\"candidate\":\"pg2\"}", "status": 412, "body": "no good candidates have been found"
        });
        let request = Some(serde_json::from_value(answer).unwrap());
        let action = Some(Acted { began: boot(0.0), node: None, nodes: Vec::new(), outcome: None, request });
        let mark = StepMark { phase: "end".to_owned(), action, ..StepMark::default() };
        let story = Story::healthy().writing(-8.0, 9.0).tell(2.0, "", Source::Scenario, mark);
        result(&closing(story, RestApi, &[("pg1", closed)])).causes.pop().map(|cause| cause.because)
    };
    assert_eq!(
        because("pg2").unwrap(),
        "The leader pg1 needs the state of pg2 on port 8008, which the cut drops."
    );
    assert_eq!(because("pg3"), None);
}

/// Clients of a system from a file cannot write from the zero on.
fn of_commands() -> Story {
    let roles = NODES.into_iter().zip([NodeRole::Leader, NodeRole::Follower, NodeRole::Follower]);
    let story = roles
        .fold(begin(&cluster(COMMANDS)), |story, (node, role)| story.tell(-9.0, node, Source::System, role));
    story.writing(-8.0, 0.1).applied(0.0, "pg2").write(2.2, 2.0, "unknown").write(60.0, 2.0, "failed")
}

#[test]
fn a_leader_that_is_cut_off_and_stays_has_both_reasons() {
    let stop = FaultEnded::new(
        LastingFault::Stop(Server::named("keeper".parse().unwrap())),
        boot(0.0),
        EndedBy::Netsplit,
    );
    let story = of_commands().port(0.5, "pg1", "times-out").tell(0.5, "pg1", Source::Client, Writable::Yes);
    let story =
        ["pg2", "pg3"].iter().fold(story, |story, node| story.tell(60.0, node, Source::Agent, stop.clone()));
    let host = Host {
        name: "mon".to_owned(),
        target: Target::Local,
        runs: HostRuns::Clients,
        with_etcd: false,
        site: None,
    };
    let mut story = story.with_clients().tell(-11.0, "", Source::Scenario, Hosts { hosts: vec![host] });
    for event in &mut story.events {
        if let Observation::Client(plan) = &mut event.observation {
            plan.after.from = Target::Local;
        }
    }
    let story = closing(story, PathUse::Clients, &[("mon", "pg1")]);
    assert!(!said(&story).contains("keeper"), "{}", said(&story));
    let said = said(&closing(story, Peer, &[("pg2", "pg1"), ("pg3", "pg1")]));
    assert!(
        said.contains("Clients need pg1") && said.contains("keeper on pg2 and pg3 did not run"),
        "{said}"
    );
}

#[test]
fn a_system_from_a_file_has_its_closed_port_named() {
    let story = off(of_commands(), "pg1").tell(0.2, "pg1", Source::System, NodeRole::Down("off".to_owned()));
    let said = said(&closing(story, Peer, &[("pg2", "pg3")]));
    assert!(
        said.contains("no majority: pg1 was off, and the cut kept the others apart on port 6222"),
        "{said}"
    );
}

#[test]
fn a_revert_during_the_promotion_is_named() {
    let story =
        off(stopped(), "pg1").leader(20.0, Some("pg2")).inside(21.0, "pg2", true, 2).writing(22.0, 30.0);
    let is_named = |at| advice(&story.clone().reverted(at, "pg1"), "early-revert").is_some();
    assert_eq!([19.0, 20.5, 25.0].map(is_named), [false, true, false]);
}

#[test]
fn connect_timeout_needs_another_host_in_the_list() {
    let advised = |route| {
        let story = Story::failover().other_write(NEW_CONNECTIONS, "", 50.0, 49.0, "failed");
        advice(&routed(story, NEW_CONNECTIONS, route, Patience::NEVER), "no-connect-timeout")
    };
    for route in [
        "host=a,b",
        "host = a,b",
        "hostaddr='10.0.0.1,10.0.0.2'",
        "host=a,b connect_timeout = 0",
        "host=a,b connect_timeout='0'",
        "host=a,b connect_timeout=-1",
        "postgresql://a,b/db?connect_timeout=0",
    ] {
        assert_eq!(advised(route).as_deref(), Some("connect_timeout=2"), "{route}");
    }
    for route in [
        "host=a",
        "host=a,b connect_timeout=3",
        "host = a,b connect_timeout = 3",
        "postgresql://a/db?application_name=b,c",
        "(not kept, because it contains a password)",
    ] {
        assert_eq!(advised(route), None, "{route}");
    }
}

#[test]
fn haproxy_can_end_only_the_sessions_that_go_through_it() {
    let advised = |route| {
        let story =
            Story::healthy().writing(-8.0, 0.1).applied(0.0, "pg1").server(5.0, "pg1", "primary", "DOWN");
        let mut story = story.write(50.0, 49.0, "unknown").others_write(NEW_CONNECTIONS, "pg2", 25.0, 50.0);
        for event in story.events.iter_mut().filter(|event| event.source == Source::Client) {
            event.node.get_or_insert_with(|| "pg1".to_owned());
        }
        advice(&routed(story, APP, route, Patience::NEVER), "proxy-keeps-sessions")
    };
    assert_eq!(advised("host=ha").unwrap(), "on-marked-down shutdown-sessions");
    assert_eq!(advised("host=a,b target_session_attrs=read-write"), None);
}

#[test]
fn no_setting_against_lost_writes_is_advised_if_it_is_in_force() {
    let story = Story::failover().streaming(-9.0, "pg1", &["pg2"]).set_up(|it| it.synchronous = Some(true));
    assert_eq!(result(&story).losses[0].changes, []);
    assert_eq!(advice(&story.set_up(|it| it.watchdog = Some(true)), "no-watchdog"), None);
}

#[test]
fn a_standby_is_judged_only_while_the_failed_store_keeps_the_key() {
    let story =
        with_etcd(off(stopped(), "pg1").write(48.0, 2.0, "failed")).set_up(|it| it.failsafe = Some(true));
    let story = story.tell(26.0, "", Source::Etcd, EtcdState::Reachable);
    let story = story.tell(
        15.0,
        "pg2",
        Source::Agent,
        FaultEnded::new(LastingFault::Power, boot(0.0), EndedBy::Netsplit),
    );
    let follows = "no action. I am (pg2), a secondary, and following a leader (pg1)";
    assert_eq!(
        lines(&(27..48).fold(story, |story, at| story.log(f64::from(at), "pg2", "INFO", follows)))[0],
        "pg2 was off."
    );
}

#[test]
fn a_standby_that_is_behind_has_the_other_node_and_the_cut() {
    let story = without_leader().log(20.5, "pg2", "INFO", "Wal position of pg3 is ahead of my wal position");
    let expected = "pg2 had less WAL than pg3: it streams from pg1 on port 5432, which the cut drops.";
    assert_eq!(lines(&closing(story, Replication, &[("pg2", "pg1")]))[0], expected);
}

#[test]
fn a_standby_that_yields_has_the_node_with_the_higher_priority() {
    let entry = "pg3 has equally tolerable WAL position and priority 2, while this node has priority 1";
    let story = (20..60)
        .step_by(2)
        .fold(without_leader(), |story, at| story.log(f64::from(at) + 0.5, "pg2", "INFO", entry));
    assert_eq!(
        lines(&story)[0],
        "pg2 yielded to pg3, which had as much WAL and a higher `failover_priority`."
    );
}

#[test]
fn a_shutdown_is_not_blamed_while_the_primary_lacks_the_store() {
    let stopping = Stopping { waits_for: [ShutdownWait::Archiver].into() };
    let story = stopped()
        .stopped(3.0, "pg1")
        .tell(3.0, "pg1", Source::Agent, Some(stopping))
        .leader(20.0, Some("pg2"));
    let story = story.inside(20.5, "pg2", true, 2).writing(21.0, 30.0).reverted(25.0, "pg1");
    assert!(said(&story).contains("archiver"));
    assert!(!said(&story.log(2.9, "pg1", "INFO", DEMOTING)).contains("archiver"));
}

#[test]
fn commits_still_wait_for_the_standby_after_its_cut() {
    let standby = Streaming { state: "streaming".to_owned(), sync_state: "sync".to_owned() };
    let story = stopped().with_clients().tell(
        -9.0,
        "pg1",
        Source::Postgres,
        Some(Standbys::from([("pg2".to_owned(), standby)])),
    );
    let story = story
        .other_write("beside-pg1", "pg1", 50.0, 50.0, "unknown")
        .writing(50.0, 55.0)
        .reverted(30.0, "pg1");
    let end = story.events.last().unwrap().after::<Reverted>().unwrap().clone();
    let story = story.tell(30.0, "pg1", Source::Cut, Reverted { cut: "lasting".to_owned(), ..end });
    let said = said(&closing(story, Replication, &[("pg2", "pg1")]));
    assert!(
        said.contains("which the cut drops (seen until +30.0 s)") && !said.contains("took no writes"),
        "{said}"
    );
}

fn hindering(story: Story) -> Story {
    changing(story, |path| path.hindered_by = path.closed_by.take())
}

#[test]
fn heavy_loss_on_the_way_to_the_store_is_a_reason_only_if_the_member_key_is_gone() {
    let story = hindering(closing(without_leader(), Store, &[("pg2", "dcs")]));
    assert!(lines(&story)[0].starts_with("netsplit saw no obstacle"));
    assert_eq!(
        lines(&story.member(15.0, "pg2", None))[0],
        "pg2 needs the DCS on port 2379, which the cut drops in part."
    );
}

#[test]
fn lag_behind_a_slow_path_gets_its_setting_and_a_path_with_loss_is_to_be_repaired() {
    let story = without_leader().log(20.5, "pg2", "INFO", "My wal position exceeds maximum replication lag");
    let story = hindering(closing(story, Replication, &[("pg2", "pg1")]));
    assert_eq!(advice(&story, "lag").unwrap(), "repair the path to port 5432");
    let slow = changing(story, |path| path.hindered_by = Some(Action::Delay));
    assert!(advice(&slow, "lag").unwrap().starts_with("maximum_lag_on_failover="));
}
