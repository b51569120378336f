//! Tests every format with a hand-written run.

mod applications;
mod clients;
mod kubernetes;
mod plain;
pub(crate) mod systems;
pub(crate) mod text;
pub(crate) mod warnings;

use proptest::prelude::*;

use crate::{
    Paint, closing, directory::json, exposition, junit::junit, junit_rules::assert_accepted, main_timeline,
    number_row::anchor, prometheus::tests::assert_exposition, terminal, write,
};
use netsplit_check::verdict::{RunResult, RunVerdict};
use netsplit_protocol::events::{EventKind, LeftBehind, Source, StepMark};
use netsplit_run::compare::MEASURES;
use netsplit_scenario::Scenario;
use netsplit_stories::Story;

const SCENARIO: &str = r#"
title = "PostgreSQL's port on the primary is dropped"
description = "Patroni talks to PostgreSQL by TCP."
document = "Leader lost. New leader promoted."

[[step]]
apply = "../cuts/primary-5432-drop.toml"
[[step]]
until = "new-leader"
within = "2 * ttl"
[[step]]
wait = "15s"
[[step]]
revert = true

[[expect]]
that = "leader-lost"
within = "ttl + loop_wait"
[[expect]]
that = "new-leader"
within = "ttl + 2 * loop_wait + 5s"
[[expect]]
that = "member-back"
after = "revert"
within = "cut + 60s"
[[expect]]
that = "no-acknowledged-write-lost"
[[expect]]
that = "server"
node = "pg9"
proxy = "primary"
status = "UP"
within = "5s"
"#;

fn judged(story: &Story) -> RunResult {
    judged_by(SCENARIO, story)
}

fn judged_by(scenario: &str, story: &Story) -> RunResult {
    let scenario = Scenario::parse("s.toml", "primary-5432-drop", scenario).expect("a good scenario");
    RunResult::of("20261122T120000Z-primary-5432-drop", &scenario, &story.events)
}

/// Returns the scenario with only its first two expectations, which the story of a failover meets.
fn met() -> String {
    SCENARIO.split("[[expect]]").take(3).collect::<Vec<_>>().join("[[expect]]")
}

pub(crate) fn markdown(result: &RunResult) -> String {
    crate::document::markdown::markdown(&crate::run::document(result, &[]))
}

pub(crate) fn html(result: &RunResult, events: &[netsplit_protocol::events::Event]) -> String {
    crate::document::html::html(&crate::run::document(result, events))
}

#[test]
fn the_terminal() {
    insta::assert_snapshot!(terminal(&judged(&Story::failover()), Paint::Plain));
}

#[test]
fn one_summary_feeds_every_format() {
    let story = Story::failover().streaming(-9.0, "pg1", &["pg2", "pg3"]);
    let result = judged(&story);
    let summary = closing(&result, Paint::Plain);
    for report in [&summary, &markdown(&result), &html(&result, &story.events), &junit(&result).expect("XML")]
    {
        for words in [
            "Connections to the leader pg1 timed out.",
            "pg2 took over at +22.0 s without it.",
            "synchronous_mode=true",
            "is lost» was not met.",
        ] {
            assert!(report.contains(words), "{words}: {report}");
        }
    }
    assert!(
        summary.find("Why 1 write was lost").unwrap() < summary.find("clients could not write for").unwrap(),
        "what has failed comes first: {summary}"
    );
    let changes = main_timeline(&result, Paint::Plain);
    assert!(changes.contains("pg2 is the new leader") && !changes.contains("REST API"), "{changes}");
    assert!(changes.lines().count() + summary.lines().count() < 50, "{changes}{summary}");
}

#[test]
fn a_pass_with_harm_is_not_green() {
    let any = "[accept]\nlost_writes = 'any'\nsplit_brain = 'any'\nbecause = 'It is a laboratory.'";
    let result = judged_by(&format!("{}\n{any}", met()), &Story::failover());
    let page = html(&result, &[]);
    assert!(
        page.contains("<span class=\"change\">PASS, with lost writes and a split brain</span>"),
        "{page}"
    );
    assert!(page.contains("1 acknowledged write was lost and two nodes were writable for at least 22.0 s, which the test allows."), "{page}");
}

#[test]
fn a_terminal_without_colors_gets_no_escapes() {
    assert!(!terminal(&judged(&Story::failover()), Paint::Plain).contains('\x1b'));
    assert!(terminal(&judged(&Story::failover()), Paint::Colors).contains('\x1b'));
}

#[test]
fn the_markdown() {
    insta::assert_snapshot!(markdown(&judged(&Story::failover())));
}

#[test]
fn the_json() {
    let result = judged(&Story::failover());
    let json = json(&result).expect("plain data");
    insta::assert_snapshot!(json);
    let read: RunResult = serde_json::from_str(&json).expect("reads back");
    assert_eq!(serde_json::to_value(read).unwrap(), serde_json::to_value(&result).unwrap());
}

#[test]
fn every_format_is_written_into_the_run_directory() {
    let folder = tempfile::tempdir().expect("a folder");
    write(folder.path(), &judged(&Story::failover()), &[]).expect("room");
    for name in ["report.html", "junit.xml", "report.md", "result.json"] {
        assert!(folder.path().join(name).exists(), "{name}");
    }
}

#[test]
fn the_junit() {
    let text = junit(&judged(&Story::failover())).expect("plain text");
    assert_accepted(&text);
    insta::assert_snapshot!(text);
}

proptest! {
    /// The report must be valid for any text from a log, a server or an author.
    #[test]
    fn servers_accept_the_junit_of_any_text(name in any::<String>(), said in "\\PC*|[\\x00-\\x20<>&\"']{0,20}|(?s:.*)") {
        let mut result = judged(&Story::failover());
        result.scenario.clone_from(&name);
        result.title.clone_from(&said);
        result.reason = Some(said.clone());
        result.verdict = RunVerdict::Invalid;
        for one in &mut result.expectations {
            one.name.clone_from(&name);
            one.observed.clone_from(&said);
        }
        for edge in result.cuts.iter_mut().flat_map(|cut| &mut cut.edges) {
            edge.why.clone_from(&said);
            edge.peer.clone_from(&name);
        }
        assert_accepted(&junit(&result).expect("plain text"));
    }
}

#[test]
fn the_numbers_for_prometheus() {
    let result = judged(&Story::failover());
    insta::assert_snapshot!(assert_exposition(|| exposition(&result)));
    assert_exposition(|| exposition(&judged(&Story::default())));
    let mut twice = judged(&Story::failover());
    twice.expectations.extend(twice.expectations.clone());
    assert_exposition(|| exposition(&twice));
}

#[test]
fn the_page_is_self_contained_and_escapes_text() {
    let mut result = judged(&Story::failover());
    result.title = "<script>alert(1)</script>".to_owned();
    let page = html(&result, &[]);
    assert!(page.contains("&lt;script&gt;alert") && !page.contains("<script>alert"));
    let addresses = page.replace("http://www.w3.org/2000/svg", "");
    assert!(!addresses.contains("http://") && !addresses.contains("https://"));
    assert!(page.contains("Two nodes were writable: pg1 and pg2 for 22.0 s"));
    assert!(page.contains("Tested: the cluster <code>main</code> (patroni 4.1.5)."), "above the signature");
}

#[test]
fn a_hit_before_the_first_probe_is_real_traffic() {
    for (first_hit, of_probes) in [(0.5, 0), (1.9, 1)] {
        let cut = Story::healthy().step(-0.1, 0, "apply", "begin").applied(0.0, "pg1");
        let story = cut.probed(2.0, "pg2", "silence", true).hit(3.0, "pg1", first_hit, 1);
        let result = judged(&story.reverted(5.0, "pg1").over(6.0, 4, None));
        assert_eq!(
            (result.cuts[0].of_probes, result.verdict == RunVerdict::Invalid),
            (of_probes, of_probes == 1)
        );
    }
}

#[test]
fn a_probe_of_an_earlier_cut_explains_a_hit_only_while_it_can_send() {
    for (cut, ended, met, is_hit, own_hits, of_probes) in [
        (Some("earlier"), -3.0, "silence", true, 1, 0),
        (Some("earlier"), -3.0, "reset", true, 1, 0),
        (Some("earlier"), -3.0, "silence", true, 6, 1),
        (Some("earlier"), -3.0, "silence", false, 1, 1),
        (Some("earlier"), -3.0, "passes", true, 1, 1),
        (Some("earlier"), 0.6, "silence", true, 1, 1),
        (None, -3.0, "silence", true, 1, 1),
    ] {
        let mut story = Story::healthy().probed(ended, "pg2", met, is_hit);
        let netsplit_protocol::events::Observation::Probe(probe) =
            &mut story.events.last_mut().unwrap().observation
        else {
            panic!("no probe")
        };
        probe.after.own_hits = own_hits;
        if let Some(cut) = cut {
            probe.after.cut = cut.to_owned();
        }
        let cut = story.step(-0.1, 0, "apply", "begin").applied(0.0, "pg1");
        let story = cut.probed(2.0, "pg2", "silence", true).hit(3.0, "pg1", 0.5, 1);
        let result = judged(&story.reverted(5.0, "pg1").over(6.0, 4, None));
        assert_eq!(result.cuts[0].of_probes, of_probes, "{ended} {met} {own_hits}");
    }
}

#[test]
fn a_rule_that_hits_only_observers_and_probes_gets_a_warning() {
    for (without_observers, has_warning) in [(None, false), (Some(1), true), (Some(2), false)] {
        let cut = Story::healthy().step(-0.1, 0, "apply", "begin").applied(0.0, "pg1");
        let mut story = cut.probed(2.0, "pg2", "silence", true).hit(3.0, "pg1", 0.5, 140);
        let netsplit_protocol::events::Observation::Hit(hit) =
            &mut story.events.last_mut().unwrap().observation
        else {
            panic!("no hit")
        };
        hit.after.without_observers = without_observers;
        // The last counters do not tell the observers apart.
        let result = judged(&story.hit(4.9, "pg1", 0.5, 145).reverted(5.0, "pg1").over(6.0, 4, None));
        assert_ne!(result.verdict, RunVerdict::Invalid);
        assert_eq!(result.assessment().warnings().len(), usize::from(has_warning), "{without_observers:?}");
    }
}

#[test]
fn the_verdict_of_a_record() {
    let cut = || Story::healthy().step(-0.1, 0, "apply", "begin").applied(0.0, "pg1");
    for (story, verdict, reason) in [
        (Story::failover(), RunVerdict::Fail, "not as expected: no-acknowledged-write-lost"),
        (Story::default(), RunVerdict::Error, "the record ends before the run did"),
        (cut().hit(1.0, "pg1", 0.5, 1), RunVerdict::Error, "the record ends before the run did"),
        (
            cut().reverted(5.0, "pg1").over(6.0, 4, None),
            RunVerdict::Invalid,
            "the cut `primary-5432-drop` hit no",
        ),
        // A hit by netsplit's own probe shows nothing about the cluster.
        (
            cut()
                .probed(2.0, "pg2", "silence", true)
                .hit(3.0, "pg1", 1.9, 1)
                .reverted(5.0, "pg1")
                .over(6.0, 4, None),
            RunVerdict::Invalid,
            "the cut `primary-5432-drop` hit no more packets than netsplit's own probes",
        ),
        (
            cut().hit(1.0, "pg1", 0.5, 9).probed(2.0, "pg2", "passes", false).over(6.0, 4, None),
            RunVerdict::Invalid,
            "traffic got through `primary-5432-drop` on pg2 ↔ pg1 (10.88.0.11:5432): a probe got through",
        ),
        (cut().over(6.0, 4, Some("interrupted")), RunVerdict::Error, "interrupted"),
        (cut().hit(1.0, "pg1", 0.5, 1).over(6.0, 4, Some("no BPF")), RunVerdict::Error, "no BPF"),
        (
            Story::default().applied(0.0, "pg1").over(6.0, 4, None),
            RunVerdict::Error,
            "does not describe the cluster",
        ),
    ] {
        let result = judged(&story);
        assert_eq!(result.verdict, verdict, "{:?}", result.reason);
        assert!(result.reason.as_deref().is_some_and(|said| said.contains(reason)), "{:?}", result.reason);
    }
}

#[test]
fn a_pass_needs_what_is_acceptable_as_well_as_what_was_expected() {
    let any = "[accept]\nlost_writes = 'any'\nsplit_brain = 'any'\nbecause = 'It is a laboratory.'";
    let short = "[accept]\noutage = '20s'\nlost_writes = 1\nsplit_brain = 'any'\nbecause = 'x'";
    let long = "[accept]\nlost_writes = 1\nsplit_brain = '1m'\nbecause = 'x'";
    let mut blind = Story::failover();
    blind.events.retain(|event| !matches!(event.kind(), EventKind::Write | EventKind::RowsFound));
    for (accept, story, verdict, reason) in [
        (
            "",
            Story::failover(),
            RunVerdict::NotAcceptable,
            "acknowledged writes lost: 1, and none is acceptable",
        ),
        (any, Story::failover(), RunVerdict::Pass, ""),
        (
            short,
            Story::failover(),
            RunVerdict::NotAcceptable,
            "clients could not write: 25.0 s, and 20.0 s is acceptable",
        ),
        // The split brain lasted until the revert: a longer cut might have shown a longer one.
        (
            long,
            Story::failover(),
            RunVerdict::Unknown,
            "two writable primaries: at least 22.0 s, and 60.0 s is acceptable",
        ),
        (
            long,
            blind.clone(),
            RunVerdict::Unknown,
            "acknowledged writes lost: unknown, since no client wrote",
        ),
    ] {
        let result = judged_by(&format!("{}\n{accept}", met()), &story);
        assert_eq!(result.verdict, verdict, "{accept}: {:?}", result.reason);
        assert!(result.reason.as_deref().unwrap_or_default().starts_with(reason), "{reason}");
        let passes = verdict == RunVerdict::Pass;
        for report in [
            terminal(&result, Paint::Plain),
            closing(&result, Paint::Plain),
            markdown(&result),
            html(&result, &[]),
        ] {
            assert_eq!(report.contains("PASS"), passes, "{report}");
            assert_eq!(report.contains("It is a laboratory."), passes, "{report}");
            assert!(report.contains("at least 22.0 s"), "{report}");
        }
        assert_eq!(
            junit(&result).expect("plain text").contains("<failure"),
            verdict == RunVerdict::NotAcceptable
        );
    }
}

#[test]
fn a_run_that_leaves_a_patroni_stopped_does_not_pass_and_says_how_to_start_it() {
    let text = "title = 'x'\nexpect = []\n[[step]]\nstop = 'patroni'\nnode = 'db1'\n";
    let left = LeftBehind {
        what: "Patroni is stopped".to_owned(),
        node: Some("db1".to_owned()),
        command: "systemctl restart patroni".to_owned(),
    };
    let run = |left_behind| {
        let (what, phase) = ("put back".to_owned(), "end".to_owned());
        let mark = StepMark { index: 1, what, phase, left_behind, ..StepMark::default() };
        let story = Story::healthy().writing(-8.0, 20.0).acted(0.0, 1.0, "pg1");
        let story = story.rows(20.0, &[]).tell(21.0, "", Source::Scenario, mark).over(22.0, 1, None);
        judged_by(text, &story)
    };
    assert_eq!(run(Vec::new()).verdict, RunVerdict::Pass);
    let result = run(vec![left]);
    assert_eq!(result.verdict, RunVerdict::NotAcceptable);
    assert_eq!(result.reason.as_deref(), Some("Patroni is stopped on db1"));
    let last = terminal(&result, Paint::Plain);
    let last = last.lines().skip_while(|line| !line.starts_with("NOT ACCEPTABLE")).nth(1).expect("lines");
    assert_eq!(last, "Left behind: db1: Patroni is stopped; fix it with `systemctl restart patroni`");
    assert!(markdown(&result).contains("systemctl restart patroni"));
    assert!(junit(&result).expect("XML").contains("failures=\"1\""));
}

#[test]
fn a_deviation_is_reported_in_every_report_and_only_a_pass_has_measured_it() {
    let deviation = "[[deviation]]\ninstead = 'two leaders'\nbecause = 'the old one was not told'\n\
                     [[deviation]]\nwhen = { local = 'socket' }\ninstead = 'x'\nbecause = 'y'\n";
    let judged = |text: &str| judged_by(&format!("{text}\n{deviation}"), &Story::failover());
    for (result, sentence) in [
        (
            judged(&met()),
            "document claims «Leader lost. New leader promoted.»; measured: two leaders (leader lost: after 20.0 s; \
             new leader: pg2 after 22.0 s), because the old one was not told",
        ),
        (
            judged(SCENARIO),
            "expected: two leaders, because the old one was not told; this run did not show it (",
        ),
    ] {
        assert_eq!(result.deviations.len(), 1, "the other is not for this cluster");
        for report in [terminal(&result, Paint::Plain), markdown(&result), html(&result, &[])] {
            assert!(report.contains(sentence), "{sentence}\n{report}");
        }
    }
}

#[test]
fn every_number_and_every_change_leads_to_its_event() {
    let story = Story::failover();
    let page = html(&judged(&story), &story.events);
    let section = |id: &str| {
        let (_, rest) = page.split_once(&format!("<section id=\"{id}\"")).expect("a section");
        rest.split_once("</section>").expect("its end").0
    };
    let has_no_value = |row: &&str| row.contains("td class=\"n\">–<") || row.contains("not judged");
    for (id, begins_row) in [("numbers", "<tr"), ("timeline", "<tr"), ("expectations", "<dt")] {
        let rows: Vec<_> = section(id).split(begins_row).skip(2).filter(|row| !has_no_value(row)).collect();
        assert!(rows.len() > 2, "{id}: {rows:?}");
        for row in rows {
            let (_, line) =
                row.split_once("href=\"#event-").unwrap_or_else(|| panic!("{id}: {row} leads nowhere"));
            let (line, _) = line.split_once('"').expect("an attribute");
            assert!(section("events").contains(&format!("id=\"event-{line}\"")), "{id}: {line}");
        }
    }
}

/// Every record must have a report, even an empty one.
#[test]
fn empty_records_have_reports_too() {
    let result = judged(&Story::default());
    insta::assert_snapshot!(terminal(&result, Paint::Plain));
    assert!(junit(&result).is_ok() && json(&result).is_ok());
    assert!(markdown(&result).starts_with("# primary-5432-drop: ERROR"));
}

#[test]
fn a_page_has_a_row_for_each_measure_that_comparisons_link_to() {
    let story = Story::failover();
    let page = html(&judged(&story), &story.events);
    for measure in MEASURES {
        let row = format!("<tr id=\"{}\"><th scope=\"row\">{}</th>", anchor(measure.row()), measure.row());
        assert!(page.contains(&row), "{}: no {row}", measure.name);
    }
}
