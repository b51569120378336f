use std::time::Duration;

use super::*;
use crate::{blind_spots, in_order, zero};
use netsplit_protocol::events::{EventKind, InsideState, Source};
use netsplit_spec::accept::TimeLimit;
use netsplit_stories::Story;

fn of(story: &Story) -> Figures {
    judged(story, &Accept::default()).0
}

fn judged(story: &Story, accept: &Accept) -> (Figures, Vec<ClientResult>) {
    let zero = zero(&story.events).unwrap();
    let history = History::of(&in_order(&story.events), zero);
    let clients = ClientResult::all(&history, zero, accept);
    (Figures::of(Some((&history, zero)), &clients, accept), clients)
}

/// Returns the value, whether it is a lower bound, and why.
fn parts(figure: &Figure) -> (Option<f64>, bool, &str) {
    (figure.value, figure.at_least, &figure.rests_on)
}

#[test]
fn a_quiet_run_has_three_figures_with_their_evidence() {
    let quiet = Story::healthy().writing(-8.0, 30.0).applied(0.0, "pg1").hit(1.0, "pg1", 0.5, 3);
    let figures = of(&quiet.reverted(20.0, "pg1").rows(31.0, &[]));
    assert_eq!(figures.accepted(), Accepted::Yes);
    assert_eq!(figures.outage.value, Some(0.01), "the client's longest wait");
    assert_eq!(figures.lost_writes.value, Some(0.0));
    assert_eq!(parts(&figures.split_brain), (Some(0.0), false, "all 3 members were watched from inside"));
}

#[test]
fn two_primaries_are_unknown_unless_every_member_was_watched() {
    let one_sided = Story::failover()
        .without(|event| event.kind() == EventKind::Inside && event.node.as_deref() != Some("pg1"));
    let seen = of(&one_sided).split_brain;
    let why = "pg2 is not watched from inside; pg3 is not watched from inside";
    assert_eq!(parts(&seen), (None, false, why));
    assert_eq!(seen.accepted, Accepted::Unknown);

    let third = Story::failover()
        .without(|event| event.kind() == EventKind::Inside && event.node.as_deref() == Some("pg3"));
    let seen = of(&third).split_brain;
    assert_eq!(parts(&seen), (Some(22.0), true, "pg3 is not watched from inside"));
    assert_eq!(seen.accepted, Accepted::No, "what was seen is too much already");

    let refusal = InsideState::Refuses("sorry, too many clients already".to_owned());
    let refused = Story::healthy().tell(5.0, "pg3", Source::Postgres, refusal);
    let why =
        "pg3 was not watched all the time: it refuses netsplit's session: sorry, too many clients already";
    assert_eq!(parts(&of(&refused).split_brain), (None, false, why));
}

#[test]
fn a_primary_that_is_no_longer_seen_may_still_take_writes() {
    let lost = InsideState::Unseen { unseen: "the connection to db1 was lost".to_owned() };
    let cut = Story::healthy().writing(-8.0, 5.0).applied(0.0, "pg1").tell(6.0, "pg1", Source::Agent, lost);
    let after = cut.leader(20.0, Some("pg2")).inside(20.0, "pg2", true, 2).rows(30.0, &[]);
    let figure = of(&after).lost_writes;
    assert!(figure.at_least && figure.rests_on.starts_with("pg1 was writable"), "{figure:?}");
    let back = of(&after.inside(31.0, "pg1", false, 2)).lost_writes;
    assert!(!back.at_least, "{back:?}");
}

#[test]
fn on_a_standby_cluster_no_client_writes_and_one_writable_node_may_be_a_split_brain() {
    let standby = Story::standby_cluster().applied(0.0, "pg1").hit(1.0, "pg1", 0.2, 9);
    let figures = of(&standby);
    let why = "clients cannot write to a standby cluster";
    assert_eq!(parts(&figures.outage), (None, false, why));
    assert_eq!(parts(&figures.lost_writes), (None, false, why));
    assert_eq!(parts(&figures.split_brain), (Some(0.0), false, "all 3 members were watched from inside"));
    let spots = blind_spots(&in_order(&standby.events));
    assert!(spots.len() == 1 && spots[0].ends_with(why), "{spots:?}");
    let promoted = of(&standby.clone().inside(5.0, "pg2", true, 2)).split_brain;
    let why = "pg2 was writable, and netsplit did not watch the cluster that this standby cluster replays";
    assert_eq!(parts(&promoted), (None, false, why));
    let both = standby.inside(5.0, "pg2", true, 2).inside(6.0, "pg3", true, 2).over(9.0, 1, None);
    assert_eq!(of(&both).split_brain.value, Some(3.0), "what was seen counts");
}

#[test]
fn an_outage_until_the_revert_or_the_end_is_a_lower_bound() {
    let cut = || Story::healthy().writing(-8.0, 0.1).applied(0.0, "pg1").hit(1.0, "pg1", 0.2, 9);
    let hanging = || cut().write(2.2, 2.0, "unknown").write(20.0, 2.0, "failed");
    let outage = of(&hanging().reverted(30.0, "pg1").writing(31.0, 32.0)).outage;
    let why = "writes came back only after the cut was reverted";
    assert_eq!(parts(&outage), (Some(30.8), true, why));
    let slow = hanging().step(30.0, 1, "revert", "begin").writing(31.0, 32.0).reverted(32.0, "pg1");
    assert_eq!(parts(&of(&slow).outage), (Some(30.8), true, why));
    let outage = of(&hanging()).outage;
    assert_eq!(parts(&outage), (Some(19.8), true, "clients still could not write when the run ended"));
    let outage = of(&hanging().writing(25.0, 26.0).reverted(30.0, "pg1")).outage;
    assert!(!outage.at_least, "{outage:?}");
    // A later outage that is not over may become the longest.
    let outage = of(&hanging().writing(25.0, 26.0).write(29.0, 3.0, "failed")).outage;
    assert_eq!(
        parts(&outage),
        (Some(24.8), true, "in a later outage, clients still could not write when the run ended")
    );
}

#[test]
fn without_a_client_nothing_is_known_of_writes_and_the_run_says_so_before() {
    let silent = Story::healthy().applied(0.0, "pg1").hit(1.0, "pg1", 0.2, 9);
    let figures = of(&silent);
    assert_eq!((parts(&figures.outage).0, parts(&figures.lost_writes).0), (None, None));
    let spots = blind_spots(&in_order(&silent.events));
    assert!(spots.len() == 1 && spots[0].contains("no client wrote"), "{spots:?}");
    let blind = silent.without(|event| event.kind() == EventKind::Inside);
    assert_eq!(blind_spots(&in_order(&blind.events)).len(), 2);
    assert!(blind_spots(&in_order(&Story::healthy().writing(-8.0, 0.0).events)).is_empty());
}

#[test]
fn the_figures_name_no_product() {
    for source in [
        include_str!("mod.rs"),
        include_str!("client.rs"),
        include_str!("waits.rs"),
        include_str!("hidden.rs"),
        include_str!("../history/mod.rs"),
    ] {
        for word in ["postgres", "patroni", "etcd", "haproxy", "observation", "insidestate"] {
            assert!(!source.to_lowercase().contains(word), "{word}");
        }
    }
}

#[test]
fn no_outage_is_a_positive_zero() {
    let accept =
        Accept { total_outage: Some(TimeLimit::AtMost(Duration::from_secs(9))), ..Accept::default() };
    let (figures, _) = judged(&Story::healthy().writing(-8.0, 9.0).applied(0.0, "pg1"), &accept);
    assert_eq!(serde_json::to_string(&figures.total_outage.unwrap().value).unwrap(), "0.0");
}

#[test]
fn a_result_from_a_file_has_the_same_reason_for_its_bound() {
    let cut = || Story::healthy().writing(-8.0, 0.1).applied(0.0, "pg1").hit(1.0, "pg1", 0.2, 9);
    let hanging = || cut().write(2.2, 2.0, "unknown").write(20.0, 2.0, "failed");
    let accept = Accept { outage: Some(TimeLimit::AtMost(Duration::from_mins(1))), ..Accept::default() };
    let reason = |figures: &Figures| {
        let ends = [OutageEnd::Revert, OutageEnd::Nothing];
        (ends.into_iter().find(|end| figures.is_cut_short_by(end)), figures.advice().map(str::to_owned))
    };
    for (story, end, has_advice) in [
        (hanging().reverted(30.0, "pg1").writing(31.0, 32.0), Some(OutageEnd::Revert), true),
        (hanging(), Some(OutageEnd::Nothing), false),
        (hanging().writing(25.0, 26.0).write(29.0, 3.0, "failed"), None, false),
        (hanging().writing(25.0, 26.0).reverted(30.0, "pg1"), None, false),
    ] {
        let (figures, _) = judged(&story, &accept);
        let stored = serde_json::from_value(serde_json::to_value(&figures).unwrap()).unwrap();
        assert_eq!((reason(&figures).0, figures.advice().is_some()), (end, has_advice));
        assert_eq!(reason(&stored), reason(&figures));
    }
}
