//! Tests when an election in etcd is a cause. The primary pg1 is lost at 0 s, writes stop at 0.2 s, and `ttl` is 30 s.

use super::causes::{RENEWS, result, stopped, with_timings};
use crate::causes::Cause;
use netsplit_protocol::events::{EtcdTerm, EtcdTimeout, GapCause, Source, Watched};
use netsplit_spec::cluster::Timings;
use netsplit_stories::Story;

fn term(story: Story, at: f64, term: u64, leader: &str) -> Story {
    story.tell(at, "", Source::Etcd, EtcdTerm { term, leader: Some(leader.to_owned()) })
}

fn timeout(story: Story, election_ms: u64) -> Story {
    story.tell(-9.0, "pg3", Source::Etcd, EtcdTimeout { election_ms })
}

fn lost() -> Story {
    let story = stopped().port(1.0, "pg1", "times-out").silent(3.0, "pg1");
    term(with_timings(story, Timings::DEFAULT), -9.0, 2, "pg1")
}

fn expired_at(at: f64) -> Story {
    let story = lost().leader(at, None).leader(at + 2.0, Some("pg2"));
    story.inside(at + 2.2, "pg2", true, 2).writing(at + 3.0, at + 5.0)
}

fn cause(story: &Story, name: &str) -> Option<Cause> {
    result(story).causes.into_iter().find(|cause| cause.name == name)
}

#[test]
fn an_election_is_named_with_its_leaders_its_cost_and_its_setting() {
    let story = timeout(term(expired_at(55.0), 15.0, 3, "pg3"), 10_000).log(-2.0, "pg1", "INFO", RENEWS);
    let phase = result(&story).phases.remove(0);
    let expected = "pg1 also led etcd, which elected pg3 at 15.0 s. That election started the key's `ttl` again, plus etcd's \
        `election-timeout` (10.0 s on pg3), and cost about 27.0 s.";
    assert!(phase.because.ends_with(expected), "{}", phase.because);
    assert_eq!(cause(&story, "leader-kept-key"), None);
    let settings: Vec<_> = phase.changes.iter().map(|advice| &advice.setting).collect();
    assert_eq!(settings, ["ttl=20", "election-timeout=1000"]);
    let command = phase.changes[0].command.as_ref().unwrap();
    assert!(command.contains("--etcd 3 --set etcd.election_timeout=10000ms"), "{command}");
    assert!(
        phase.changes[0].effect.ends_with("etcd's election comes on top of any `ttl`: here about 27.0 s.")
    );
}

#[test]
fn what_a_leader_of_etcd_confirms_while_it_is_cut_off_is_no_renewal() {
    let story = || timeout(term(expired_at(41.0), 6.0, 3, "pg3"), 5000);
    let logged = story().log(4.0, "pg1", "INFO", RENEWS).log(26.0, "pg1", "INFO", RENEWS);
    assert!(cause(&logged, "etcd-election").is_some());
    assert_eq!(result(&logged).phases[0].because, result(&story()).phases[0].because);
}

#[test]
fn a_timeout_that_is_unknown_or_the_default_gets_no_advice() {
    let story = || term(expired_at(33.0), 2.0, 3, "pg3");
    for (story, value) in [(story(), "its value was not seen"), (timeout(story(), 1000), "1.0 s on pg3")] {
        let found = cause(&story, "etcd-election").unwrap();
        assert!(found.because.contains(&format!("({value}), and cost at least 2.8 s")), "{found:?}");
        assert_eq!(found.change, None);
    }
}

#[test]
fn an_election_can_keep_the_key_until_the_primary_is_back() {
    let story = timeout(term(lost().writing(38.0, 40.0), 7.0, 3, "pg3"), 5000);
    assert!(cause(&story, "etcd-election").unwrap().because.ends_with("cost at least 7.8 s."));
    assert_eq!(
        cause(&story.rest(10.0, "pg1", "replica"), "etcd-election"),
        None,
        "no standby waits for a node that is there"
    );
}

#[test]
fn the_time_without_a_quorum_is_no_cost_of_the_election() {
    let story = timeout(term(expired_at(91.0), 60.0, 3, "pg3"), 1000);
    assert!(cause(&story, "etcd-election").unwrap().because.ends_with("cost at least 31.0 s."));
    assert!(cause(&story, "leader-kept-key").is_some());
}

#[test]
fn an_election_that_was_not_seen_or_cost_nothing_is_no_cause() {
    let elected = |expiry, at| term(expired_at(expiry), at, 3, "pg3");
    let renewed = elected(44.0, 7.0).log(12.0, "pg1", "INFO", RENEWS).log(14.0, "pg1", "INFO", RENEWS);
    let blind = elected(42.0, 7.0).gap(20.0, Some(42.0), GapCause::Connection, &[Watched::Store]);
    for (case, story) in [
        ("no election", expired_at(42.0)),
        ("the same term again", term(expired_at(42.0), 7.0, 2, "pg1")),
        ("before the fault", elected(32.0, -3.0)),
        ("after the expiry", elected(30.0, 31.0)),
        ("the key expired in time", elected(30.3, 1.0)),
        ("the key was deleted", elected(35.0, 20.0)),
        ("the key stayed much longer", elected(70.0, 7.0)),
        ("Patroni renewed the key afterwards", renewed),
        ("the expiry was not seen", blind),
    ] {
        assert_eq!(cause(&timeout(story, 5000), "etcd-election"), None, "{case}");
    }
}
