//! Tests the reports of systems that Patroni does not manage, with made-up records.

use std::fmt::Write;

use serde_json::{Value, json};

use crate::{
    Paint, exposition,
    junit::junit,
    lanes::{lane_of, lanes},
    line_of,
    prometheus::Dialect,
    terminal,
    tests::html,
    tests::markdown,
    trace_events,
};
use netsplit_base::clock::BootInstant;
use netsplit_check::verdict::RunResult;
use netsplit_history::Transition;
use netsplit_protocol::events::{CommandResult, NodeRole, Observation, ServerProcess, Source, Writable};
use netsplit_scenario::Scenario;
use netsplit_spec::{
    cluster::{Inventory, LabFacts, Server, Timings},
    system::SystemKind,
};
use netsplit_stories::Story;

/// The words of products that these systems do not have.
const PRODUCTS: [&str; 11] = [
    "patroni",
    "postgres",
    "haproxy",
    "etcd",
    "dcs",
    "leader key",
    "lost its key",
    "member key",
    "wal ",
    "rest api",
    "standby",
];

pub(crate) const COMMANDS: &str = r#"
[system]
kind = "commands"
name = "keystore"
failover = "10s"
role = "store role"
write = "store put"
read = "store list"
server = { data = {}, watcher = { after = "data" } }
"#;

pub(crate) const POSTGRES: &str = "[system]\nkind = 'postgres'\nname = 'managed'\nfailover = '30s'\n";

/// Returns an inventory of the stories' nodes.
pub(crate) fn inventory(system: &str) -> Inventory {
    let mut text = system.to_owned();
    for number in 1..=3 {
        writeln!(
            text,
            "[[node]]\nname = 'pg{number}'\ntransport = 'netns:n{number}'\naddress = '10.88.0.1{number}'"
        )
        .unwrap();
    }
    Inventory::parse(&text, "i.toml").unwrap()
}

fn on(system: &str) -> Story {
    let (cluster, mut story) = (inventory(system), Story::default().environment(-10.0));
    let Observation::Environment(on) = &mut story.events[0].observation else { panic!("no environment") };
    on.after.system = cluster.system_facts();
    on.after.cluster = cluster.name().to_owned();
    on.after.timings = Timings::none();
    on.after.versions = [("netsplit".to_owned(), "1.0.0".to_owned())].into();
    on.after.lab =
        cluster.system.map(|_| LabFacts::of_system("demo".to_owned(), vec!["QUORUM=2".to_owned()]));
    story
}

fn process(name: &str, pid: Option<u32>) -> ServerProcess {
    ServerProcess { server: Server::named(name.parse().unwrap()), pid }
}

fn cut(story: Story) -> Story {
    story.applied(0.0, "pg1").hit(0.5, "pg1", 0.0, 9).reverted(20.0, "pg1")
}

/// The isolated leader goes on acknowledging writes. Another node takes over, and the old one follows it ten seconds after the revert.
pub(crate) fn two_leaders() -> Story {
    let mut story = on(COMMANDS);
    for (node, role, writable) in [
        ("pg1", NodeRole::Leader, Writable::Yes),
        ("pg2", NodeRole::Follower, Writable::No),
        ("pg3", NodeRole::Follower, Writable::No),
    ] {
        story = story.tell(-9.0, node, Source::System, role).tell(-8.5, node, Source::System, writable);
        story = story.tell(-9.0, node, Source::System, process("data", Some(100))).tell(
            -9.0,
            node,
            Source::System,
            process("watcher", Some(200)),
        );
    }
    cut(story.writing(-8.0, 0.1))
        .write(2.2, 2.0, "unknown")
        .tell(6.0, "pg2", Source::System, NodeRole::Leader)
        .tell(6.5, "pg2", Source::System, Writable::Yes)
        .writing(7.0, 40.0)
        .tell(10.0, "pg3", Source::System, process("data", None))
        .tell(10.1, "pg3", Source::System, NodeRole::Down("Connection refused".to_owned()))
        .tell(15.0, "pg3", Source::System, process("data", Some(101)))
        .tell(15.1, "pg3", Source::System, NodeRole::Follower)
        .tell(30.0, "pg1", Source::System, NodeRole::Follower)
        .tell(30.0, "pg1", Source::System, Writable::No)
        .rows(41.0, &[3])
        .over(42.0, 1, None)
}

fn only_nodes() -> Story {
    let ping = |exit| CommandResult {
        command: "ping -c1 10.88.0.11".to_owned(),
        exit,
        output: String::new(),
        said: String::new(),
    };
    let story = on("").tell(-1.0, "pg2", Source::System, ping(Some(0))).tell(
        1.0,
        "pg2",
        Source::System,
        ping(Some(1)),
    );
    cut(story).tell(21.0, "pg2", Source::System, ping(Some(0))).over(22.0, 1, None)
}

fn judged(story: &Story) -> RunResult {
    let scenario =
        Scenario::parse("s.toml", "s", "title = 't'\nstep = [{ wait = '1s' }]\nexpect = []").unwrap();
    RunResult::of("s", &scenario, &story.events)
}

/// Returns every report for people and for other tools, in lower case.
fn reports(story: &Story) -> [String; 6] {
    let result = judged(story);
    [
        terminal(&result, Paint::Plain),
        markdown(&result),
        html(&result, &story.events),
        junit(&result).unwrap(),
        exposition(&result).text(Dialect::OpenMetrics).unwrap(),
        trace_events(&result, &story.events).unwrap(),
    ]
    .map(|text| text.to_lowercase())
}

pub(crate) fn assert_without(text: &str, words: &[&str]) {
    for line in text.to_lowercase().lines() {
        assert_eq!(words.iter().find(|word| line.contains(**word)), None, "{line}");
    }
}

pub(crate) fn assert_names_no_product(text: &str) {
    assert_without(text, &PRODUCTS);
}

fn picture(story: &Story) -> String {
    let mut text = String::new();
    for lane in lanes(&story.events).rows {
        writeln!(text, "{}: {} ({} marks)", lane.group, lane.name, lane.marks.len()).unwrap();
        for span in &lane.spans {
            writeln!(text, "  {:5.1} {:5.1} {:5} {}", span.from_s, span.to_s, span.state.class(), span.words)
                .unwrap();
        }
    }
    text
}

#[test]
fn no_report_names_a_product_that_the_cluster_does_not_have() {
    for story in [two_leaders(), only_nodes()] {
        assert_names_no_product(&reports(&story).concat());
    }
}

#[test]
fn postgres_under_another_manager_has_its_own_words_and_none_of_patroni() {
    let mut story = on(POSTGRES);
    for (at, node, leads) in
        [(-9.0, "pg1", true), (-9.0, "pg2", false), (8.0, "pg2", true), (25.0, "pg1", false)]
    {
        let role = if leads { NodeRole::Leader } else { NodeRole::Follower };
        story = story.inside(at, node, leads, 1 + u32::from(at > 0.0)).tell(at, node, Source::Postgres, role);
    }
    let all = reports(&cut(story).over(30.0, 1, None));
    for text in &all {
        assert_without(text, &["patroni", "haproxy", "etcd", "leader key", "lost its key", "rest api"]);
    }
    for words in [
        "pg2 is the new leader, after pg1",
        "postgresql is writable",
        "wal timeline",
        "two nodes were writable",
    ] {
        assert!(all[0].contains(words), "{words}: {}", all[0]);
    }
}

#[test]
fn two_leaders_in_markdown_and_in_the_picture() {
    insta::assert_snapshot!(markdown(&judged(&two_leaders())) + "\n" + &picture(&two_leaders()));
}

#[test]
fn with_only_nodes_each_unknown_figure_has_its_cause() {
    let story = only_nodes();
    let result = judged(&story);
    insta::assert_snapshot!(terminal(&result, Paint::Plain) + "\n" + &picture(&story));
    let page = html(&result, &story.events);
    assert!(page.contains("but outage, lost writes and split brain are unknown."), "{page}");
}

#[test]
fn the_lost_writes_of_app_have_a_lane() {
    let story =
        cut(on(COMMANDS).with_clients().writing(-8.0, 30.0)).kept(31.0, |_, end| !(0.0..5.0).contains(&end));
    let picture = picture(&story);
    assert!(
        picture.contains("Clients: Lost writes") && picture.contains("acknowledged, then LOST"),
        "{picture}"
    );
}

/// The families divide the kinds of change among them, so the compiler cannot find a forgotten one.
#[test]
fn every_kind_of_change_has_words_and_a_lane() {
    let schema: Value = serde_json::from_str(include_str!("../../../../schema/result.json")).unwrap();
    let kinds = schema["$defs"]["TransitionKind"]["oneOf"].as_array().unwrap();
    assert!(kinds.len() > 40);
    for kind in kinds {
        let what = serde_json::from_value(json!(kind["const"])).unwrap();
        let change = Transition::new(BootInstant::default(), 0.0, "", what, None, None);
        assert!(!line_of(SystemKind::Patroni, &change).text.starts_with(&format!("{what:?}")), "{what:?}");
        assert!(lane_of(SystemKind::Patroni, &change).is_some(), "{what:?}");
    }
}
