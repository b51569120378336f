//! Tests the records and results of runs.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::{super::documents, assert_fits, problems, validator};
use netsplit_check::verdict::RunResult;
use netsplit_protocol::events::{ClusterView, EtcdState, Source, Trouble, WalPosition};
use netsplit_run::{
    hunt,
    made_up::comparison::sample,
    map,
    suite::{Outline, ScenarioOutline, SectionOutline, SuiteJournalEntry, SuiteResult},
};
use netsplit_scenario::Scenario;
use netsplit_spec::{
    cluster::Target,
    policy::{self, Roles, Targets, resolve},
};
use netsplit_stories::Story;

const SCENARIO: &str = r#"
title = "x"
[[step]]
apply = "primary-5432-drop.toml"
[[step]]
revert = true
[[expect]]
that = "leader-lost"
within = "ttl"
"#;

fn result() -> RunResult {
    let scenario = Scenario::parse("s.toml", "s", SCENARIO).expect("a good scenario");
    RunResult::of("s", &scenario, &Story::failover().acted(30.0, 31.0, "pg1").events)
}

#[test]
fn events_fit_their_kinds() {
    let story = Story::failover()
        .acted(62.0, 63.0, "pg1")
        .list(64.0, &[("pg1", "leader", "running")])
        .log(65.0, "pg1", "INFO", "x")
        .streaming(66.0, "pg1", &["pg2"])
        .process(67.0, "pg1", "postgres", None)
        .stopped(68.0, "pg1")
        .tell(69.0, "pg1", Source::Postgres, WalPosition("0/3000148".to_owned()))
        .tell(69.0, "", Source::Etcd, EtcdState::Unreachable("x".to_owned()))
        .tell(69.0, "", Source::Client, Trouble("x".to_owned()))
        .tell(69.0, "pg2", Source::Patroni, ClusterView { members: BTreeMap::new(), paused: true });
    let validator = validator("event");
    for event in story.events.iter().filter(|event| event.line.is_some()) {
        let problems = problems(&validator, &json!(event));
        assert!(problems.is_empty(), "{event:?}: {}", problems.join("\n"));
    }
}

#[test]
fn events_with_wrong_payloads_do_not_fit() {
    let validator = validator("event");
    let story = Story::failover();
    for event in &story.events {
        for nonsense in [json!(7), json!({"zzz": 1}), json!([])] {
            let mut event = json!(event);
            event["after"] = nonsense;
            // The standbys of a node are a map that accepts any name.
            assert!(event["kind"] == "replication" || validator.validate(&event).is_err(), "{event}");
        }
    }
    let mut event = json!(story.events[0]);
    event["kind"] = json!("zzz");
    assert!(validator.validate(&event).is_err());
}

#[test]
fn plans_fit() {
    let rules = "description = 'x'\n[[rule]]\nnode = 'local'\nports = [5432]\naction = 'drop'";
    let place = Targets { cluster: None, local: Target::Local };
    let plan = resolve(&policy::parse("p.toml", rules).expect("a policy"), &place, &Roles::default());
    let json = plan.expect("a plan").to_json().expect("JSON");
    assert_fits("plan", &serde_json::from_str::<Value>(&json).expect("JSON"));
}

#[test]
fn results_fit() {
    assert_fits("result", &result());
    let empty = Scenario::parse("s.toml", "s", SCENARIO).expect("a good scenario");
    assert_fits("result", &RunResult::of("s", &empty, &[]));
}

#[test]
fn comparisons_fit() {
    assert_fits("comparison-result", &sample());
}

#[test]
fn a_hunts_journal_and_result_fit() {
    let entries = netsplit_run::made_up::hunt::sample();
    for entry in &entries {
        assert_fits("hunt-journal", entry);
    }
    assert_fits("hunt-result", &hunt::HuntResult::of("hunt", &entries));
}

#[test]
fn a_maps_journal_and_result_fit() {
    let lines = include_str!("../../../../tests/host/old_records/map/map.jsonl").lines();
    let entries: Vec<map::MapJournalEntry> = lines.map(|line| serde_json::from_str(line).unwrap()).collect();
    for entry in &entries {
        assert_fits("map-journal", entry);
    }
    assert_fits("map-result", &map::MapResult::of("map", &entries));
}

#[test]
fn a_suites_journal_and_result_fit() {
    let outline = ScenarioOutline { id: "s".to_owned(), title: "x".to_owned(), row: None, document: None };
    let suite = Outline {
        left_out: Vec::new(),
        id: "suite".to_owned(),
        title: "x".to_owned(),
        description: None,
        source: None,
        repeat: 1,
        labs: 1,
        sections: vec![SectionOutline { title: None, scenarios: vec![outline] }],
    };
    assert_fits("run-list", &suite);
    let (text, number) = (|| "x".to_owned(), 1.5);
    let entries = [
        SuiteJournalEntry::Begun { at: jiff::Timestamp::UNIX_EPOCH, suite },
        SuiteJournalEntry::Lab {
            lab: text(),
            why: text(),
            stands: true,
            took_s: number,
            error: Some(text()),
        },
        SuiteJournalEntry::Runs { scenario: "s".to_owned(), repetition: 1, directory: "s".to_owned() },
        SuiteJournalEntry::Ran {
            scenario: "s".to_owned(),
            repetition: 1,
            directory: Some("s".to_owned()),
            took_s: number,
            health_s: number,
            error: None,
        },
        SuiteJournalEntry::Healed {
            after: Some("s".to_owned()),
            repetition: 1,
            took_s: number,
            repaired: vec![text()],
            lost: None,
        },
        SuiteJournalEntry::Ended { took_s: number, interrupted: false, stopped: Some(text()) },
    ];
    for entry in &entries {
        assert_fits("suite-journal", entry);
    }
    let runs = BTreeMap::from([("s".to_owned(), result())]);
    assert_fits("suite-result", &SuiteResult::of("suite", &entries, &runs));
}

/// A schema that accepts anything is useless.
#[test]
fn no_schema_accepts_everything() {
    for document in documents() {
        let validator = validator(document.name);
        for nonsense in [json!(null), json!(7), json!("x"), json!([]), json!({}), json!({"zzz": 1})] {
            assert!(validator.validate(&nonsense).is_err(), "{} takes {nonsense}", document.name);
        }
    }
}
