//! Tests a virtual address and DNS as the reasons of an outage.

use super::{
    causes::{RENEWS, stopped},
    takeover::{routed, said},
};
use netsplit_protocol::events::{
    Applied, CutLinks, EventKind, HeldAddresses, Hosts, NeededPath, PathUse::ProxyWrites, Source,
};
use netsplit_spec::{clients::APP, document::Patience, policy::Action};
use netsplit_stories::{NODES, Story};

#[test]
fn a_leader_is_not_blamed_for_a_virtual_address_that_leads_elsewhere() {
    let said = |route| {
        let story = with_a_leader_and_no_writes().set_up(|it| it.haproxy = Some(false)).tell(
            0.0,
            "pg1",
            Source::Agent,
            Some(HeldAddresses::default()),
        );
        let story = story.tell(0.0, "pg2", Source::Agent, Some(HeldAddresses([[10, 0, 0, 5].into()].into())));
        said(&routed(story, APP, route, Patience::NEVER))
    };
    for said in ["host=10.0.0.5 port=5432", "postgres://10.0.0.5:5432/a"].map(said) {
        assert!(
            said.contains("The virtual address 10.0.0.5 led to pg2") && !said.contains("renewing"),
            "{said}"
        );
    }
    assert!(!said("host=10.0.0.50").contains("virtual address"));
}

/// Returns a run in which pg1 leads, and the client's writes fail.
fn with_a_leader_and_no_writes() -> Story {
    let story = stopped().port(1.0, "pg1", "times-out").write(50.0, 2.0, "failed");
    [10.0, 25.0, 40.0].iter().fold(story, |story, at| story.log(*at, "pg1", "INFO", RENEWS))
}

#[test]
fn the_loss_of_the_address_counts_although_nothing_changes_after_it() {
    let story = with_a_leader_and_no_writes()
        .set_up(|it| it.haproxy = Some(true))
        .tell(-9.0, "pg2", Source::Agent, Some(HeldAddresses([[10, 0, 0, 5].into()].into())))
        .tell(1.5, "pg2", Source::Agent, Some(HeldAddresses::default()));
    let said = said(&routed(story, APP, "host=db", Patience::NEVER));
    assert!(said.contains("No machine held the virtual address 10.0.0.5"), "{said}");
}

#[test]
fn a_short_time_without_a_holder_is_a_reason() {
    let held = || Some(HeldAddresses([[10, 0, 0, 5].into()].into()));
    let story = stopped()
        .write(2.6, 0.3, "failed")
        .writing(2.8, 20.0)
        .set_up(|it| it.haproxy = Some(true))
        .tell(-9.0, "pg2", Source::Agent, held())
        .tell(0.1, "pg2", Source::Agent, Some(HeldAddresses::default()))
        .tell(2.6, "pg3", Source::Agent, held());
    let said = said(&routed(story, APP, "host=10.0.0.5", Patience::NEVER));
    assert!(said.contains("No machine held the virtual address 10.0.0.5"), "{said}");
}

#[test]
fn an_outage_after_two_holders_names_the_one_that_gave_the_address_up() {
    let said = |second_holder_since| {
        let held = || Some(HeldAddresses([[10, 0, 0, 5].into()].into()));
        let story = with_a_leader_and_no_writes()
            .set_up(|it| it.haproxy = Some(false))
            .tell(-9.0, "pg2", Source::Agent, held())
            .tell(second_holder_since, "pg1", Source::Agent, held())
            .tell(0.0, "pg2", Source::Agent, Some(HeldAddresses::default()));
        said(&routed(story, APP, "host=10.0.0.5", Patience::NEVER))
    };
    let after_two = said(-5.0);
    assert!(after_two.contains("pg2 had just given up the virtual address 10.0.0.5"), "{after_two}");
    assert!(!said(-0.5).contains("virtual address"), "a new holder announces itself");
}

#[test]
fn an_address_among_proxies_is_the_reason_if_another_holder_would_have_served() {
    let said = |route, holders: &[&str], cut_off: &[&str]| {
        let mut story = with_a_leader_and_no_writes().set_up(|it| it.haproxy = Some(true));
        for node in NODES {
            let held = holders.contains(&node).then_some([10, 0, 0, 5].into());
            story = story.tell(-1.0, node, Source::Agent, Some(HeldAddresses([[10, 0, 0, 5].into()].into())));
            story = story.tell(0.0, node, Source::Agent, Some(HeldAddresses(held.into_iter().collect())));
        }
        let path = |proxy| NeededPath {
            closed_by: cut_off.contains(&proxy).then_some(Action::Drop),
            ..NeededPath::new(proxy, "pg1", 6432, ProxyWrites)
        };
        let cut =
            CutLinks { cut: "lasting".to_owned(), links: Vec::new(), paths: Some(NODES.map(path).into()) };
        let story =
            story.tell(-10.0, "", Source::Scenario, Hosts::default()).tell(-5.0, "", Source::Cut, cut);
        said(&routed(story, APP, route, Patience::NEVER))
    };
    for (route, holders, cut_off, reason) in [
        ("host=10.0.0.5", &["pg2"][..], &["pg2"][..], "The virtual address 10.0.0.5 led to pg2"),
        ("host=db", &["pg2", "pg3"], &["pg2"], "pg2 and pg3 held the virtual address 10.0.0.5 at once"),
        ("host=db", &[], &[], "No machine held the virtual address 10.0.0.5"),
        ("host=10.0.0.5", &["pg2"], &["pg2", "pg3"], "HAProxy needs pg1 on port 6432"),
    ] {
        let said = said(route, holders, cut_off);
        assert!(said.contains(reason), "{reason}: {said}");
    }
    let unused = said("host=10.0.0.5", &["pg3"], &["pg2"]);
    assert!(!unused.contains("virtual address") && !unused.contains("HAProxy needs"), "{unused}");
}

#[test]
fn a_cut_of_dns_is_the_reason_only_if_it_stopped_queries_of_the_leader() {
    let said = |node: &str, packets: u64| {
        let story = with_a_leader_and_no_writes().applied(-5.0, node);
        let cut = story.events.iter().rev().find_map(|event| event.after::<Applied>()).unwrap().cut.clone();
        let hits = serde_json::json!({"peer": "10.0.0.53", "protocol": 17, "peer_port": 53, "packets": packets, "of_observers": 0, "of_probes": 0});
        let table = serde_json::json!({"cut": cut, "node": node, "rule": 0, "peers": [hits], "unlisted": 0});
        said(&story.tell_json(50.0, node, Source::Kernel, EventKind::Traffic, table))
    };
    assert!(said("pg1", 9).contains("pg1 could not look up names"), "{}", said("pg1", 9));
    assert!(!said("pg1", 0).contains("look up") && !said("pg2", 9).contains("look up"));
}
