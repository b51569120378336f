//! A suite's `report.md`.

use super::{
    cover::{self, Fact, Remark},
    environment,
    limits::Limits,
    sentence::sentence,
    table::{
        about_quotations, cells, decided_by, failures, healings, notes, reasons, repetition, runs, sections,
        test_name, times, unmet, worst,
    },
};
use crate::{
    directory::link,
    figures,
    table::{plain, row},
    text::{capitalised, code, paragraphs},
};
use netsplit_judge::suite::{ScenarioRecord, SuiteResult};

const HEADER: [&str; 9] = [
    "ID",
    "Test",
    "Commands (quoted, not run)",
    "Claim (quoted)",
    "Result",
    "RTO",
    "RPO",
    "Split brain",
    "Verdict",
];

/// Returns the report in Markdown, with links to files in the same directory.
pub(super) fn markdown(result: &SuiteResult, limits: &Limits) -> String {
    let item = |text: &String| format!("- {}", plain(text));
    let mut lines = top(result, limits);
    lines.push("## The table\n".to_owned());
    lines.extend(result.description.iter().map(|description| paragraphs(description)));
    lines.extend(result.source.iter().map(|source| format!("Source: *{}*\n", plain(source))));
    lines.extend(about_quotations(result).map(|note| format!("{note}\n")));
    for (title, scenarios) in sections(result) {
        lines.extend(title.map(|title| format!("### {}\n", plain(title))));
        lines.push(format!("{}\n|{}", row(&HEADER), "---|".repeat(HEADER.len())));
        lines.extend(scenarios.iter().map(scenario));
        lines.push(String::new());
        lines.extend(notes(scenarios).iter().map(item));
        lines.push(String::new());
    }
    let reasons = reasons(result);
    if !reasons.is_empty() {
        lines.push("## Notes on the results\n".to_owned());
        lines.extend(reasons.iter().map(item));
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
    lines.push(format!("\n## Runs\n\nSuite {}: {}.\n", code(&result.id), plain(&times(result).join(". "))));
    lines.push("| Scenario | Verdict | Seconds | Waiting | Healing |".to_owned());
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
    drop(facts);
    lines.join("\n") + "\n"
}

fn top(result: &SuiteResult, limits: &Limits) -> Vec<String> {
    let mut lines = vec![format!("# {}: {}\n", plain(&result.title), result.verdict)];
    for Fact { name, value } in cover::facts(result, limits) {
        lines.push(format!("- **{name}:** {}", plain(&value)));
    }
    lines.push(String::new());
    let verdict = cover::verdict(result, &cover::doubtful(result, limits));
    lines.extend(verdict.iter().map(|line| format!("{}.  ", plain(&capitalised(line)))));
    lines.extend(remarks(cover::NOT_PASSED, &cover::not_passed(result), with_verdict));
    lines.extend(remarks(cover::LOOSENED, &cover::loosened(result, limits), names));
    lines.extend(remarks(cover::HARMED, &cover::harmed(result), names));
    lines.extend(remarks(cover::INCOMPLETE, &cover::incomplete(result), names));
    lines.push(format!("\n{}\n", figures::in_markdown(&worst(result))));
    lines
}

fn remarks(title: &str, list: &[Remark<'_>], subject: fn(&[&ScenarioRecord]) -> String) -> Vec<String> {
    if list.is_empty() {
        return Vec::new();
    }
    let mut lines = vec![format!("\n## {title}\n")];
    lines.extend(
        list.iter().map(|remark| format!("- {}: {}", subject(&remark.rows), plain(&remark.sentence))),
    );
    lines
}

fn names(rows: &[&ScenarioRecord]) -> String {
    rows.iter().map(|one| linked(&plain(&one.id), decided_by(one))).collect::<Vec<_>>().join(", ")
}

fn with_verdict(rows: &[&ScenarioRecord]) -> String {
    let subject = format!("**{}** {}", rows[0].verdict, names(rows));
    if let [one] = rows { format!("{subject}, {}", plain(&test_name(one))) } else { subject }
}

fn scenario(one: &ScenarioRecord) -> String {
    let cell = |lines: Vec<String>| lines.iter().map(|line| plain(line)).collect::<Vec<_>>().join("<br>");
    let quotation = |text: Option<&String>| vec![text.map_or("–".to_owned(), |text| format!("“{text}”"))];
    let mut columns = cells(one);
    let [_, test, commands, claim, outcome, ..] = &mut columns;
    test[0] = test_name(one);
    *commands = quotation(one.row.as_ref().map(|row| &row.commands));
    *claim = quotation(one.document.as_ref());
    *outcome = vec![sentence(one)];
    if cover::warnings_of(one).is_some() {
        outcome.push(cover::IS_INCOMPLETE.to_owned());
    }
    let [first @ .., verdict] = columns.map(cell);
    format!("| {} | {} |", first.join(" | "), linked(&verdict, decided_by(one)))
}

/// Links a text to the report of a run, if the run has a directory.
fn linked(text: &str, directory: Option<&str>) -> String {
    directory
        .map_or_else(|| text.to_owned(), |directory| format!("[{text}]({})", link(directory, "report.md")))
}
