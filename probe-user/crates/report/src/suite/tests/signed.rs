//! Tests that the reports of a suite do not mislead the person who signs them.

use netsplit_history::{RuleName, Warning};

use super::{Suite, exposition, html, interrupted, junit, markdown, run, suite, terminal};
use crate::{Paint, closing, directory::json, prometheus::tests::assert_exposition};
use netsplit_check::verdict::{RunResult, RunVerdict};
use netsplit_protocol::events::{ClockOffset, HostSeen};
use netsplit_run::suite::{LeftOut, SuiteResult};
use netsplit_scenario::Scenario;
use netsplit_spec::{accept::Accept, cluster::LocalConnection};
use netsplit_stories::Story;

fn for_people(result: &SuiteResult) -> [String; 3] {
    [terminal(result, Paint::Plain, 150), markdown(result), html(result)]
}

#[test]
fn the_top_has_the_facts_and_each_row_that_did_not_pass() {
    let page = html(&super::result().0);
    let (top, rest) = page.split_once("</header>").expect("a header");
    for part in [
        "main (pg1, pg2, pg3)",
        "2026-09-21 14:13 UTC",
        "patroni 4.1.5",
        "Patroni 3.0.2 is not installed",
        "late-1",
        "with looser limits",
        "2 tests lost acknowledged writes",
    ] {
        assert!(top.contains(part), "{part}: {top}");
    }
    assert!(rest.contains("split brain at most 0 s") && rest.contains("Loosened:"), "{rest}");
    assert!(rest.contains("<summary>pg2 took over after 22 s"), "{rest}");
    assert!(rest.contains("(not run):</strong> “iptables"), "{rest}");
}

#[test]
fn a_rule_without_real_traffic_is_named_although_another_one_hit() {
    let mut passed = run("half", "", &Story::failover());
    assert!(!closing(&passed, Paint::Plain).contains("tested nothing"));
    passed.figures.warnings.push(Warning::UnusedRule {
        rule: RuleName { cut: None, index: 1, name: "rule 2".to_owned() },
        node: "pg1".to_owned(),
        in_words: "drop tcp to 2379".to_owned(),
        hit_monitoring: false,
    });
    let of_run = closing(&passed, Paint::Plain);
    let (result, runs) = suite(vec![passed], Vec::new());
    let folder = tempfile::tempdir().unwrap();
    crate::suite::write(folder.path(), &result, &runs).unwrap();
    let [page, text] =
        ["report.html", "report.md"].map(|name| std::fs::read_to_string(folder.path().join(name)).unwrap());
    let shown = crate::suite::closing(folder.path(), &result, &runs, Paint::Plain, 120, false);
    for report in [of_run, page, text, shown] {
        assert!(
            report.contains("Rule 2, which has «drop tcp to 2379» on pg1, may have tested nothing"),
            "{report}"
        );
    }
}

#[test]
fn no_pass_on_a_page_is_green_with_an_unused_rule() {
    let cut = Story::healthy().step(-0.1, 0, "apply", "begin").applied(0.0, "pg1").hit(1.0, "pg1", 0.0, 9);
    let story = cut.writing(-8.0, 5.0).reverted(4.0, "pg1").rows(5.5, &[]).over(6.0, 1, None);
    let scenario = Scenario::parse("s", "s", "title = 't'\nexpect = []\n[[step]]\napply = 'a.toml'").unwrap();
    let mut passed = RunResult::of("half", &scenario, &story.events);
    for (is_green, has_warning) in [(true, false), (false, true)] {
        if has_warning {
            passed.figures.warnings.push(crate::tests::warnings::typo());
        }
        let (result, _) = suite(vec![passed.clone()], Vec::new());
        let page = html(&result);
        for class in ["<span class=\"good", "verdict brief good"] {
            assert_eq!(page.contains(class), is_green, "{class}");
        }
        let text = markdown(&result);
        for words in ["The test may be incomplete.", "may have tested nothing"] {
            assert_eq!([&page, &text].map(|report| report.contains(words)), [has_warning; 2], "{words}");
        }
        let headline = if has_warning {
            "The run passes, but the test may be incomplete."
        } else {
            "What happened is acceptable."
        };
        assert_eq!(crate::verdict::sentence(&passed), headline);
    }
}

#[test]
fn rows_that_were_not_selected_are_one_number() {
    let reason = "not selected by `--only`";
    let rows = ["other-1", "other-2"].map(|id| LeftOut {
        id: id.to_owned(),
        title: String::new(),
        row: None,
        reason: reason.to_owned(),
    });
    let (result, _) = suite(vec![run("a", "", &Story::failover())], rows.into());
    for report in [html(&result), markdown(&result)] {
        assert!(report.contains("safe; 2 more were not selected") && !report.contains("other-1"), "{report}");
    }
}

#[test]
fn a_row_loosens_what_it_would_inherit_whatever_most_rows_do() {
    let text = |id: &str| {
        let accept = match id {
            "usual" => "",
            "strict" => "accept.outage = '10s'",
            "suite" => "accept.outage = '35s'",
            _ => "accept = { outage = '60s', recovery = 'any' }",
        };
        format!("title = 'x'\nexpect = []\nstep.wait = '1s'\n{accept}")
    };
    let accept = |id: &str| Scenario::parse("s.toml", id, &text(id)).expect("a good scenario").accept;
    let results = ["a", "b", "strict", "usual"].map(|id| {
        let mut result = run(id, "", &Story::failover());
        result.environment.as_mut().expect("an environment").accept = Some(accept(id).or(&accept("suite")));
        result
    });
    let (result, runs) = suite(results.into(), Vec::new());
    let limits = Suite::new(&result, &runs, |id, _| Some(text(id))).limits;
    let words = limits.in_words().expect("records");
    assert!(words.starts_with("outage (RTO) at most 35 s (stricter in strict), "), "{words}");
    let loosened: Vec<_> = result.scenarios.iter().map(|row| limits.loosened_by(row)).collect();
    assert_eq!(loosened.iter().map(Option::is_some).collect::<Vec<_>>(), [true, true, false, false]);
    assert_eq!(
        loosened[0].as_ref().expect("looser").limits,
        ["outage (RTO) at most 60 s", "recovery without a limit"]
    );
}

#[test]
fn every_format_names_what_was_left_out_and_why() {
    let reason = "for another cluster: Patroni must be 3.0.2, but is 4.1.5";
    let left_out =
        LeftOut { id: "log-1".to_owned(), title: String::new(), row: None, reason: reason.to_owned() };
    let (result, runs) = suite(vec![run("a", "", &Story::failover())], vec![left_out]);
    for report in for_people(&result) {
        assert!(report.contains("0 of 1 were safe; 1 more was left out and not tested"), "{report}");
    }
    let for_programs = [
        json(&result).expect("plain data"),
        junit(&result, &runs).expect("plain text"),
        assert_exposition(|| exposition(&result, &runs)),
    ];
    for report in for_people(&result).into_iter().chain(for_programs) {
        assert!(report.contains("log-1") && report.contains(reason), "{report}");
    }
}

#[test]
fn a_row_that_contradicts_the_procedure_says_so_beside_its_verdict() {
    let (entries, runs) = interrupted();
    let result = SuiteResult::of("x", &entries, &runs);
    // The second scenario has the same deviation, but its run failed and has not shown it.
    let differs: Vec<_> = result.scenarios.iter().map(|one| one.differs).collect();
    assert_eq!(differs, [true, false, false, false]);
    assert!(markdown(&result).contains("<br>**DIFFERS**"));
    let page = html(&result);
    let (_, table) = page.split_once("<table").unwrap();
    let unfolded = table.split("<summary>").nth(1).and_then(|rest| rest.split_once("</summary>")).unwrap().0;
    for part in ["pg2 took over after 22 s", "“No failover at all.”", "a new leader after the ttl"] {
        assert!(unfolded.contains(part), "{part}: {unfolded}");
    }
    let shown = terminal(&result, Paint::Plain, 150);
    assert!(shown.contains("DIFFERS") && shown.contains("1 test differed from the procedure"), "{shown}");
}

#[test]
fn an_outage_until_the_revert_is_not_called_acceptable_without_a_limit() {
    let cut = Story::healthy().writing(-8.0, 0.1).step(-0.1, 0, "apply", "begin").applied(0.0, "pg1");
    let stopped = cut.hit(1.0, "pg1", 0.2, 9).write(2.2, 2.0, "unknown").reverted(30.0, "pg1");
    let story = stopped.writing(31.0, 32.0).rows(33.0, &[]).over(34.0, 1, None);
    let text = "title = 'x'\nexpect = []\n[[step]]\napply = 'cut.toml'\n";
    let scenario = Scenario::parse("s.toml", "a", text).expect("a good scenario");
    let result = RunResult::of("a", &scenario, &story.events);
    assert_eq!(result.verdict, RunVerdict::Pass, "{:?}", result.reason);
    let of_run = closing(&result, Paint::Plain);
    assert!(!of_run.contains("acceptable") && of_run.contains("no limit is set for the outage"), "{of_run}");
    for report in for_people(&suite(vec![result], Vec::new()).0) {
        assert!(report.contains("only after the cut was reverted. No limit was set"), "{report}");
    }
    for (limit, expected) in [
        (
            "10s",
            "the cluster did not end the outage within the limit of 10.0 s: writes came back only after the cut was reverted.",
        ),
        (
            "60s",
            "the limit of 60.0 s for the outage was not decided: writes came back only after the cut was reverted; \
             make the cut longer, or put the step `{ until = \"limits-decided\", within = \"60s\" }` before the revert.",
        ),
    ] {
        let scenario = Scenario::parse("s.toml", "a", &format!("accept.outage = '{limit}'\n{text}"));
        let result = RunResult::of("a", &scenario.expect("a good scenario"), &story.events);
        let report = markdown(&suite(vec![result], Vec::new()).0);
        assert!(report.contains(&format!("Reason: {expected}")), "{report}");
        assert!(report.contains("1 test had an outage that the cluster did not end by itself"), "{report}");
    }
}

#[test]
fn the_environment_stands_once_with_its_settings_and_its_differences() {
    let on_hosts = |(ahead_us, id): (i64, &str)| {
        let mut result = run(id, "", &Story::failover());
        let on = result.environment.as_mut().expect("an environment");
        let clock = ClockOffset { ahead_us, error_us: 5 };
        on.hosts.insert("ssh:db1".to_owned(), HostSeen { kernel: "6.1.7".to_owned(), clock, through: None });
        on.accept.insert(Accept::default()).because = Some(id.to_owned());
        (on.patroni.failsafe, on.patroni.local) = (Some(id != "a"), Some(LocalConnection::Socket));
        result
    };
    let (result, _) = suite((1..).zip(["a", "b", "c", "d"]).map(on_hosts).collect(), Vec::new());
    assert_eq!(result.environments.len(), 2);
    let page = html(&result);
    for once in ["Cluster main", "6.1.0-test", "Linux 6.1.7", "Unix socket", "failsafe_mode: off"] {
        assert_eq!(page.matches(once).count(), 1, "{once}: {page}");
    }
    let text = markdown(&result).replace('\\', "");
    for row in [
        "| failsafe_mode | on |",
        "| different for a | failsafe_mode: off |",
        "| acceptable | RTO without a limit, RPO at most 1, split brain without a limit |",
    ] {
        assert_eq!(text.matches(row).count(), 1, "{row}: {text}");
    }
}
