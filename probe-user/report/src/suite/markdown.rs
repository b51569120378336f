//! A suite's `report.md`.

use std::fmt::Write;

use super::table::{HEADER, cells, healings, notes, reasons, sections, summary, worst};
use crate::{directory::link, figures, markdown::in_markdown, table::plain};
use netsplit_judge::{
    scenario::ExpectationVerdict,
    suite::{ScenarioRecord, SuiteResult, SuiteVerdict},
};

/// Returns the report in Markdown, with links to files in the same directory.
pub(super) fn markdown(result: &SuiteResult) -> String {
    let mut out = String::new();
    let mut say = |text: &str| {
        // Writing to a string cannot fail.
        let _ = writeln!(out, "{text}");
    };
    say(&format!("# {}: {}\n", plain(&result.title), result.verdict));
    say(&format!("{}\n", figures::in_markdown(&worst(result))));
    for line in reasons(result).into_iter().chain(summary(result)) {
        say(&format!("{}  ", plain(&line)));
    }
    say("");
    if let Some(description) = &result.description {
        say(&format!("{description}\n"));
    }
    if let Some(source) = &result.source {
        say(&format!("Source: *{}*\n", plain(source)));
    }
    if let Some(begun) = result.begun {
        say(&format!("Suite `{}`, begun {begun:.0}.\n", result.id));
    }
    for section in sections(result) {
        if let Some(title) = section.title {
            say(&format!("## {}\n", plain(title)));
        }
        say(&format!("| {} |\n|{}", HEADER.join(" | "), "---|".repeat(HEADER.len())));
        for one in &section.scenarios {
            let cells =
                cells(one).map(|lines| lines.iter().map(|line| plain(line)).collect::<Vec<_>>().join("<br>"));
            let [first @ .., verdict] = cells;
            say(&format!("| {} | {} |", first.join(" | "), linked(one, &verdict)));
        }
        say("");
        for note in notes(&section) {
            say(&format!("- {}", plain(&note)));
        }
        say("");
    }
    failures(result, &mut say);
    let healings = healings(result);
    if !healings.is_empty() {
        say("\n## The cluster between scenarios\n");
        for line in healings {
            say(&format!("- {}", plain(&line)));
        }
    }
    runs(result, &mut say);
    for environment in &result.environments {
        let lab = environment.lab.as_ref().map(|lab| format!("lab {}", lab.name));
        let name = lab.as_ref().unwrap_or(&environment.cluster);
        say(&format!("\n## Environment: {}\n\n{}", plain(name), in_markdown(environment)));
    }
    out
}

fn failures(result: &SuiteResult, say: &mut impl FnMut(&str)) {
    let failed =
        result.scenarios.iter().filter(|one| one.verdict != SuiteVerdict::Pass && !one.runs.is_empty());
    let failed: Vec<_> = failed.collect();
    if !failed.is_empty() {
        say("## What did not pass\n");
    }
    for one in failed {
        for run in one.runs.iter().filter(|run| run.verdict != SuiteVerdict::Pass) {
            let times = if result.repeat > 1 { format!(" (run {})", run.repetition) } else { String::new() };
            let reason = run.reason.as_deref().unwrap_or_default();
            say(&format!("- **{} {}**{times}: {}", run.verdict, plain(&one.id), plain(reason)));
            for judged in run.expectations.iter().filter(|judged| judged.verdict != ExpectationVerdict::Pass)
            {
                say(&format!(
                    "  - expected {}; observed: {}",
                    plain(&judged.expected),
                    plain(&judged.observed)
                ));
            }
        }
    }
}

fn runs(result: &SuiteResult, say: &mut impl FnMut(&str)) {
    say("\n## Runs\n\n| Scenario | Verdict | Seconds | Waiting | Healing |\n|---|---|---:|---:|---:|");
    for one in &result.scenarios {
        for run in &one.runs {
            let name = run.directory.as_ref().map_or_else(
                || plain(&one.id),
                |directory| format!("[{}]({})", plain(directory), link(directory, "report.md")),
            );
            let healing =
                run.healing.as_ref().map_or("–".to_owned(), |healing| format!("{:.1}", healing.seconds));
            say(&format!(
                "| {name} | {} | {:.1} | {:.1} | {healing} |",
                run.verdict, run.seconds, run.waiting_s
            ));
        }
    }
    if !result.labs.is_empty() {
        say("\n## Labs\n\n| Lab | What for | Seconds | |\n|---|---|---:|---|");
        for lab in &result.labs {
            let error = plain(lab.error.as_deref().unwrap_or_default());
            say(&format!("| {} | {} | {:.1} | {error} |", plain(&lab.lab), plain(&lab.why), lab.seconds));
        }
    }
}

fn linked(one: &ScenarioRecord, verdict: &str) -> String {
    let decided = one.runs.iter().find(|run| run.verdict == one.verdict);
    match decided.and_then(|run| run.directory.as_ref()) {
        Some(directory) => format!("[{verdict}]({})", link(directory, "report.md")),
        None => verdict.to_owned(),
    }
}
