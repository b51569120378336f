//! A suite's `report.md`.

use super::{
    environment,
    table::{
        HEADER, cells, decided_by, failures, healings, left_out, notes, reasons, repetition, runs, sections,
        summary, unmet, worst,
    },
};
use crate::{
    directory::link,
    figures,
    markdown::{self, row},
    table::plain,
    text::{code, paragraphs},
};
use netsplit_judge::suite::{ScenarioRecord, SuiteResult};

/// Returns the report in Markdown, with links to files in the same directory.
pub(super) fn markdown(result: &SuiteResult) -> String {
    let item = |text: &String| format!("- {}", plain(text));
    let mut lines = vec![format!("# {}: {}\n", plain(&result.title), result.verdict)];
    lines.push(format!("{}\n", figures::in_markdown(&worst(result))));
    let sentences = [reasons(result), summary(result), left_out(result)].concat();
    lines.extend(sentences.iter().map(|line| format!("{}  ", plain(line))));
    lines.push(String::new());
    lines.extend(result.description.iter().map(|description| paragraphs(description)));
    lines.extend(result.source.iter().map(|source| format!("Source: *{}*\n", plain(source))));
    lines.extend(result.begun.map(|begun| format!("Suite {}, begun {begun:.0}.\n", code(&result.id))));
    for (title, scenarios) in sections(result) {
        lines.extend(title.map(|title| format!("## {}\n", plain(title))));
        lines.push(format!("{}\n|{}", row(&HEADER), "---|".repeat(HEADER.len())));
        lines.extend(scenarios.iter().map(scenario));
        lines.push(String::new());
        lines.extend(notes(scenarios).iter().map(item));
        lines.push(String::new());
    }
    let failures = failures(result);
    if !failures.is_empty() {
        lines.push("## What did not pass\n".to_owned());
    }
    for (one, run) in failures {
        let reason = plain(run.reason.as_deref().unwrap_or_default());
        lines.push(format!("- **{} {}**{}: {reason}", run.verdict, plain(&one.id), repetition(result, run)));
        for judged in unmet(run) {
            let (expected, observed) = (plain(&judged.expected), plain(&judged.observed));
            lines.push(format!("  - expected {expected}; observed: {observed}"));
        }
    }
    let healings = healings(result);
    if !healings.is_empty() {
        lines.push("\n## The cluster between scenarios\n".to_owned());
    }
    lines.extend(healings.iter().map(item));
    lines.push("\n## Runs\n\n| Scenario | Verdict | Seconds | Waiting | Healing |".to_owned());
    lines.push("|---|---|---:|---:|---:|".to_owned());
    for (one, run) in runs(result) {
        let directory = run.directory.as_deref();
        let name = linked(&plain(directory.unwrap_or(&one.id)), directory);
        let healing =
            run.healing.as_ref().map_or("–".to_owned(), |healing| format!("{:.1}", healing.seconds));
        lines.push(format!(
            "| {name} | {} | {:.1} | {:.1} | {healing} |",
            run.verdict, run.seconds, run.waiting_s
        ));
    }
    if !result.labs.is_empty() {
        lines.push("\n## Labs\n\n| Lab | What for | Seconds | |\n|---|---|---:|---|".to_owned());
    }
    for lab in &result.labs {
        let error = lab.error.as_deref().unwrap_or_default();
        lines.push(row(&[&lab.lab, &lab.why, &format!("{:.1}", lab.seconds), error]));
    }
    let facts = environment::rows(result);
    lines.extend((!facts.is_empty()).then(|| markdown::environment(&facts)));
    lines.join("\n") + "\n"
}

fn scenario(one: &ScenarioRecord) -> String {
    let cell = |lines: Vec<String>| lines.iter().map(|line| plain(line)).collect::<Vec<_>>().join("<br>");
    let [first @ .., verdict] = cells(one).map(cell);
    format!("| {} | {} |", first.join(" | "), linked(&verdict, decided_by(one)))
}

/// Links a text to the report of a run, if the run has a directory.
fn linked(text: &str, directory: Option<&str>) -> String {
    directory
        .map_or_else(|| text.to_owned(), |directory| format!("[{text}]({})", link(directory, "report.md")))
}
