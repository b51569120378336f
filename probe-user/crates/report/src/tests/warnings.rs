//! Tests that a warning reaches the reports of every verb.

use crate::{
    Paint, closing, details,
    tests::{html, markdown},
};
use netsplit_check::verdict::{RunResult, RunVerdict};
use netsplit_history::{EntryName, RuleName, Warning};
use netsplit_protocol::events::{EventKind, MadeFrom, Source};
use netsplit_scenario::Scenario;
use netsplit_spec::policy::EntryKey;
use netsplit_stories::Story;
use serde_json::json;

pub(crate) const TYPO: &str = "6423` may have tested nothing: no real traffic was hit.";

/// Returns the warning of a mistyped port.
pub(crate) fn typo() -> Warning {
    Warning::UnusedEntries {
        rule: RuleName { cut: None, index: 0, name: "rule 1".to_owned() },
        entries: vec![EntryName {
            key: EntryKey::Ports,
            written: "6423".to_owned(),
            ports: Vec::new(),
            has_no_server: false,
        }],
        hit_monitoring: false,
    }
}

fn judged(story: Story) -> RunResult {
    let story = story.writing(-8.0, 5.0).reverted(4.0, "pg1").rows(5.5, &[]).over(6.0, 1, None);
    let scenario = Scenario::parse("s", "s", "title = 't'\nexpect = []\n[[step]]\napply = 'a.toml'").unwrap();
    RunResult::of("1", &scenario, &story.events)
}

fn applied() -> Story {
    Story::healthy().step(-0.1, 0, "apply", "begin").applied(0.0, "pg1")
}

/// Returns a run whose rule names 5432 and 6423. Only a probe hits 5432.
fn with_two_ports(unlisted: u64) -> RunResult {
    let story = applied().probed(2.0, "pg2", "silence", true).hit(1.0, "pg1", 0.0, 91);
    let cut = &judged(applied()).cuts[0].cut;
    let entry = |port: u16| json!({"key": "ports", "written": port.to_string(), "ports": [{"first": port, "last": port}]});
    let rule = json!({"rule": 0, "name": "rule 1", "nodes": ["pg1"], "entries": [entry(5432), entry(6423)]});
    let hits = |port: u16, packets: u64| json!({"peer": "10.88.0.12", "protocol": 6, "port": port, "packets": packets, "of_observers": 0, "of_probes": 0});
    let table = json!({"cut": cut, "node": "pg1", "rule": 0, "peers": [hits(5432, 1), hits(6423, 90)], "unlisted": unlisted});
    let story =
        story.tell_json(0.0, "", Source::Cut, EventKind::Written, json!({"cut": cut, "rules": [rule]}));
    judged(story.tell_json(3.9, "pg1", Source::Kernel, EventKind::Traffic, table))
}

#[test]
fn a_port_that_only_a_probe_hit_is_named_and_not_confirmed() {
    let result = with_two_ports(0);
    assert_eq!(result.verdict, RunVerdict::Pass);
    let summary = closing(&result, Paint::Plain);
    assert!(summary.contains("PASS  The run passes, but the test may be incomplete."), "{summary}");
    let warning = "In rule 1, the port `5432` may have tested nothing: no real traffic was hit. Check it for a typo, or remove it.";
    assert!(summary.contains(warning), "{summary}");
    let text = details(&result, Paint::Plain).split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(
        text.contains("PARTLY pg2 ↔ pg1") && text.contains("but no real traffic used port 5432"),
        "{text}"
    );
    let rows = "pg1 1 10.88.0.12 tcp 6423 of the node 90 0 pg1 1 10.88.0.12 tcp 5432 of the node 0 1";
    assert!(text.contains(rows), "{text}");
    for report in [markdown(&result), html(&result, &[])] {
        assert!(report.contains("Who was hit") && report.contains("tcp 6423 of the node"), "{report}");
    }
}

#[test]
fn a_full_table_makes_a_port_unknown_and_the_counts_lower_bounds() {
    let result = with_two_ports(7);
    let text = details(&result, Paint::Plain) + &closing(&result, Paint::Plain);
    for words in [
        "it is unknown whether the port `5432` met real traffic",
        "≥ 90",
        "of 7 packets of rule 1 are unknown",
    ] {
        assert!(text.contains(words), "{words}: {text}");
    }
}

#[test]
fn only_a_scenario_is_told_of_its_step() {
    let of_policy = applied().tell(-9.0, "", Source::Cut, MadeFrom { file: "cut.toml".to_owned() });
    let [own, made] = [applied(), of_policy].map(|story| judged(story).reason.unwrap());
    assert!(own.ends_with("set `must_hit = false` in its step"), "{own}");
    assert!(made.ends_with("give its rules `must_hit = false`"), "{made}");
}
