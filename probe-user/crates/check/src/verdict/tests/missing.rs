//! Tests which missing thing a long phase names. The crate `report` also scores that on recorded incidents.

use super::causes::{result, stopped};
use netsplit_protocol::events::{
    ClientWrite, EndedBy, EtcdState, EventKind, FailedEndpoints, FaultEnded, Hosts, LastingFault, NameLookUp,
    PoolerState, Source, WriteOutcome,
};
use netsplit_spec::clients::APP;
use netsplit_spec::{
    clients::Session,
    cluster::{Host, HostRuns, Server, Target},
};
use netsplit_stories::{Story, boot};

fn said(story: &Story) -> String {
    result(story).phases.into_iter().map(|phase| phase.because).collect::<Vec<_>>().join(" ")
}

/// Adds a fault from 0 to 40 s.
fn away(story: Story, node: &str, fault: LastingFault) -> Story {
    story.tell(40.0, node, Source::Agent, FaultEnded::new(fault, boot(0.0), EndedBy::Netsplit))
}

/// pg1 is off, and no write succeeds for 40 s.
fn leader_off() -> Story {
    away(stopped().stopped(0.1, "pg1").write(40.0, 2.0, "failed"), "pg1", LastingFault::Power)
}

#[test]
fn a_takeover_needs_a_majority_then_a_standby_then_its_patroni() {
    let host = |name: &str| Host {
        name: name.to_owned(),
        target: Target::Local,
        runs: HostRuns::Node,
        with_etcd: true,
        site: None,
    };
    let hosts = Hosts { hosts: ["pg1", "pg2", "pg3"].map(host).into() };
    let story = leader_off().tell(-10.0, "", Source::Scenario, hosts);
    let story = away(story, "pg2", LastingFault::Power);
    assert!(said(&story).starts_with("pg1 was off. The database on"), "{}", said(&story));
    let story = away(story, "pg3", LastingFault::Pause(Server::Patroni));
    assert!(said(&story).contains("Patroni on pg3 was paused"), "{}", said(&story));
    let story = away(story, "pg3", LastingFault::Stop(Server::Postgres));
    let words = "No standby was up: pg2 was off, and PostgreSQL on pg3 did not run.";
    assert!(said(&story).contains(words), "{}", said(&story));
    // So far the store has answered. It can have members that the inventory lacks.
    let story = story.tell(1.0, "", Source::Etcd, EtcdState::Unreachable("no answer".to_owned()));
    let words = "The 3 members of etcd had no majority: pg1 and pg2 were off.";
    assert!(said(&story).contains(words) && !said(&story).contains("No standby was up"), "{}", said(&story));
    assert!(said(&story).starts_with(words), "{}", said(&story));
    assert_eq!(result(&story).phases[0].changes[0].setting, "run etcd apart from the nodes");
    let synchronous = story.clone().member(-5.0, "pg2", Some("sync_standby"));
    assert_eq!(result(&synchronous).phases[0].changes, []);
    // With more endpoints than known members, netsplit cannot count the majority.
    let story = story.tell(0.99, "", Source::Etcd, FailedEndpoints { count: 5 });
    assert!(!said(&story).contains("no majority"), "{}", said(&story));
}

#[test]
fn a_failed_look_up_is_known_by_its_event_and_in_an_older_record_by_its_words() {
    let failing_with = |error: &str| {
        let mut story = stopped();
        for second in 1..30_u16 {
            let (id, error) = (1000 + u64::from(second), Some(error.to_owned()));
            let write =
                ClientWrite { error, ..ClientWrite::new(APP, Session::Kept, id, WriteOutcome::Failed, 900) };
            story = story.tell(f64::from(second), "", Source::Client, write);
        }
        story.writing(30.0, 40.0)
    };
    let with_event = |client: &str| {
        let look_up = NameLookUp { client: client.to_owned(), session: Session::Kept, fails: true };
        failing_with("any words").tell(0.9, "", Source::Client, look_up)
    };
    let is_named = |story: Story| said(&story).contains("The client could not look up the name of its host");
    assert!(is_named(with_event("app")));
    assert!(!is_named(with_event("another")));
    assert!(is_named(failing_with("the host's name is not resolved: timed out")));
    assert!(!is_named(failing_with("any words")));
}

#[test]
fn what_is_still_missing_when_clients_write_again_was_not_needed() {
    let pooler = |story: Story, at, waiting| story.tell(at, "pg1", Source::Postgres, PoolerState { waiting });
    let dead = pooler(pooler(stopped(), -9.0, Some(0)), 0.2, None).writing(30.0, 40.0);
    assert!(!said(&dead).contains("pgbouncer"), "{}", said(&dead));
    let back = pooler(dead, 31.0, Some(0));
    assert!(said(&back).contains("pgbouncer on pg1 did not answer"), "{}", said(&back));
}

#[test]
fn an_obstacle_for_a_part_of_a_phase_has_its_time() {
    let end = |story: Story, node| {
        story.process(-9.0, node, "patroni", Some(7)).process(20.0, node, "patroni", None)
    };
    let said = said(&end(end(leader_off(), "pg2"), "pg3"));
    assert!(said.contains("Patroni on pg2 and pg3 did not run (seen from +20.0 s)."), "{said}");
}

#[test]
fn a_process_that_was_never_found_is_not_said_to_be_gone() {
    let story = leader_off().without(|event| event.kind() == EventKind::Process);
    let said = said(&story.process(-9.0, "pg2", "patroni", None).process(-9.0, "pg3", "patroni", None));
    assert!(!said.contains("did not run"), "{said}");
}

#[test]
fn what_blocked_the_takeover_is_named_although_the_old_leader_came_back() {
    let story = stopped().stopped(0.1, "pg1").inside(29.0, "pg1", true, 1).writing(30.0, 40.0);
    let pause = |story, node| away(story, node, LastingFault::Pause(Server::Patroni));
    let said = said(&pause(pause(story, "pg2"), "pg3"));
    assert!(said.contains("Patroni on pg2 and pg3 was paused."), "{said}");
}
