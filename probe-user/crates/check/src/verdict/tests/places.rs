//! Tests the figures of runs with a client in each site.

use crate::verdict::{RunResult, RunVerdict, figures::stranded_places};
use netsplit_history::Accepted;
use netsplit_protocol::events::{CutLink, CutLinks, GapCause, Hosts, Observation, Source, Watched};
use netsplit_scenario::Scenario;
use netsplit_spec::{
    clients::{ClientPlan, Counts, Does, OnTimeout, Session},
    cluster::{Host, HostRuns, Target},
    document::Patience,
    policy::Action,
};
use netsplit_stories::Story;

const SITES: [(&str, &str); 3] = [("a", "pg1"), ("b", "pg2"), ("c", "pg3")];

/// These links are cut from 0 s to 30 s. Each site's client cannot write in the time that `stops` has for it.
fn partition(cut: &[(&str, &str)], stops: [(f64, f64); 3]) -> Story {
    let target = |node: &str| Target::Netns(node.to_owned());
    let hosts = SITES.map(|(site, node)| Host {
        name: node.to_owned(),
        target: target(node),
        runs: HostRuns::Node,
        with_etcd: false,
        site: site.parse().ok(),
    });
    let link = |(from, to): &(&str, &str)| CutLink {
        from: (*from).to_owned(),
        to: (*to).to_owned(),
        action: Action::Drop,
        traffic: None,
        partly: false,
    };
    let mut story = Story::healthy()
        .tell(-9.0, "", Source::Scenario, Hosts { hosts: hosts.into() })
        .applied(0.0, "pg1")
        .tell(
            0.0,
            "",
            Source::Cut,
            CutLinks { paths: None, cut: "c0ffee".to_owned(), links: cut.iter().map(link).collect() },
        )
        .hit(0.5, "pg1", 0.0, 9)
        .reverted(30.0, "pg1");
    for ((site, node), (from, to)) in SITES.into_iter().zip(stops) {
        let name = format!("site-{site}");
        let plan = ClientPlan {
            name: name.clone(),
            from: target(node),
            machine: Some(node.to_owned()),
            route: String::new(),
            does: Does::Write,
            sessions: vec![Session::Kept],
            timeout: Patience::default(),
            on_timeout: OnTimeout::Close,
            counts: Counts::Always,
        };
        story = story.tell(-9.0, "", Source::Scenario, plan).others_write(&name, "pg1", -8.0, from);
        if to > from {
            story = story.other_write(&name, "", to - 0.1, to - 0.1 - from, "unknown");
        }
        story = story.others_write(&name, "pg1", to, 60.0);
    }
    story
}

fn judged(story: Story, limit: &str) -> RunResult {
    let accept = format!(
        "accept = {{ stranded = '{limit}', lost_writes = 'any', split_brain = 'any', because = 'x' }}"
    );
    let text = format!("title = 't'\nstep = [{{ wait = '1s' }}]\nexpect = []\n{accept}");
    RunResult::of("s", &Scenario::parse("s.toml", "s", &text).unwrap(), &story.over(70.0, 1, None).events)
}

const CALM: (f64, f64) = (0.0, 0.0);

#[test]
fn a_site_that_cannot_write_is_stranded_and_is_not_the_rto() {
    let story = partition(&[("pg1", "pg2")], [CALM, (0.0, 31.0), CALM]);
    let result = judged(story.clone(), "any");
    assert_eq!(
        stranded_places(&result.figures).unwrap(),
        "clients at site b could not write for at least 31.0 s"
    );
    assert!(result.figures.outage.value < Some(1.0), "{:?}", result.figures.outage);
    assert_eq!(judged(story.clone(), "10s").verdict, RunVerdict::NotAcceptable);
    // Only the revert has ended it.
    assert_eq!(judged(story, "1m").verdict, RunVerdict::Unknown);
}

#[test]
fn a_site_behind_the_cut_is_shown_and_strands_nobody() {
    // The old leader's site writes for 8 s more. The others write again after 22 s and 25 s.
    let story = partition(&[("pg1", "pg2"), ("pg1", "pg3")], [(8.0, 40.0), (0.0, 22.0), (0.0, 25.0)]);
    let figures = judged(story.leader(21.0, Some("pg2")), "0s").figures;
    assert_eq!(figures.stranded.map(|it| (it.value, it.accepted)), Some((Some(0.0), Accepted::Yes)));
    assert_eq!(figures.places.iter().map(|it| it.cut_off).collect::<Vec<_>>(), [18.0, 0.0, 0.0]);
    assert_eq!((figures.outage.value, figures.outage_of.as_deref()), (Some(14.5), Some("any-site")));
}

#[test]
fn a_place_that_was_not_seen_makes_the_figure_unknown() {
    let of = [Watched::Client("site-b".to_owned())];
    let story = partition(&[("pg1", "pg2")], [CALM; 3]);
    assert_eq!(judged(story.clone(), "0s").figures.stranded.unwrap().accepted, Accepted::Yes);
    let figure =
        judged(story.gap(5.0, Some(20.0), GapCause::Connection, &of), "0s").figures.stranded.unwrap();
    assert_eq!((figure.value, figure.accepted), (None, Accepted::Unknown));
    let one_place = judged(Story::healthy().writing(-8.0, 60.0), "0s");
    assert_eq!(one_place.figures.stranded.unwrap().accepted, Accepted::Unknown);
}

#[test]
fn a_site_is_not_cut_off_by_one_port_or_by_the_stop_of_its_server() {
    let stranded = |story| judged(story, "3s").figures.stranded.unwrap().accepted;
    let mut one_port = partition(&[("pg2", "pg1"), ("pg2", "pg3")], [CALM, (0.0, 31.0), CALM]);
    assert_eq!(stranded(one_port.clone()), Accepted::Yes);
    for event in &mut one_port.events {
        if let Observation::CutLinks(cut) = &mut event.observation {
            cut.after.links[1].traffic = Some("tcp 9100".to_owned());
        }
    }
    assert_eq!(stranded(one_port), Accepted::No);
    for (what, accepted) in [("stop etcd on pg2", Accepted::No), ("power off @site:b", Accepted::Yes)] {
        let mut story = partition(&[], [CALM, (5.0, 20.0), CALM]).acted(5.0, 5.1, "pg2");
        if let Some(Observation::Step(mark)) = story.events.last_mut().map(|event| &mut event.observation) {
            what.clone_into(&mut mark.after.what);
        }
        assert_eq!(stranded(story), accepted, "{what}");
    }
}

#[test]
fn a_place_that_has_not_come_back_is_not_known_to_be_safe() {
    let story = partition(&[("pg2", "pg1"), ("pg2", "pg3")], [CALM, (0.0, 40.0), CALM]);
    let story = story.without(|event| event.boot_ns > netsplit_stories::boot(39.95));
    let figure = judged(story, "3s").figures.stranded.unwrap();
    assert_eq!((figure.value, figure.at_least, figure.accepted), (Some(0.0), true, Accepted::Unknown));
}

#[test]
fn a_peer_that_never_wrote_makes_the_figure_unknown() {
    let story = partition(&[("pg1", "pg2")], [CALM; 3]);
    let of_a_site = story.events.iter().rev().find_map(|event| event.after::<ClientPlan>()).unwrap().clone();
    let beside =
        ClientPlan { name: "beside-pg3".to_owned(), counts: Counts::WithLostWritesAnywhere, ..of_a_site };
    let story = story.tell(-9.0, "", Source::Scenario, beside);
    assert_eq!(judged(story.clone(), "3s").figures.stranded.unwrap().accepted, Accepted::Yes);
    let story = story.tell(-9.0, "pg3", Source::System, netsplit_protocol::events::NodeRole::Peer);
    assert_eq!(judged(story, "3s").figures.stranded.unwrap().accepted, Accepted::Unknown);
}

#[test]
fn a_client_that_went_down_with_its_node_leaves_no_gap() {
    let stranded = |acted_on| {
        let host = |node: &str| Host {
            name: node.to_owned(),
            target: Target::Netns(node.to_owned()),
            runs: HostRuns::Node,
            with_etcd: false,
            site: None,
        };
        let hosts = Hosts { hosts: SITES.map(|(_, node)| host(node)).into() };
        let mut story =
            Story::healthy().with_clients().tell(-9.0, "", Source::Scenario, hosts).acted(0.0, 0.1, acted_on);
        for (node, from, to) in
            [("pg1", -8.0, 0.6), ("pg1", 20.0, 71.0), ("pg2", -8.0, 71.0), ("pg3", -8.0, 71.0)]
        {
            story = story.others_write(&format!("beside-{node}"), node, from, to);
        }
        judged(story.writing(-8.0, 71.0).others_write("new-connections", "pg2", -8.0, 71.0), "any")
            .figures
            .stranded
            .unwrap()
            .rests_on
    };
    assert_eq!(["pg1", "pg2"].map(|node| stranded(node).contains("beside-pg1")), [false, true]);
}

#[test]
fn a_wait_that_a_timeout_can_explain_leaves_a_tighter_limit_unknown() {
    let accepted = |stop, limit| {
        let result = judged(partition(&[], [CALM, stop, CALM]).of_today(), limit);
        result.figures.stranded.unwrap().accepted
    };
    assert_eq!(accepted((1.0, 3.6), "1s"), Accepted::Unknown);
    assert_eq!([accepted((1.0, 3.6), "5s"), accepted(CALM, "1s")], [Accepted::Yes; 2]);
}
