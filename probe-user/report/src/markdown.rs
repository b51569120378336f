//! `report.md`.

use crate::{
    causes, clients, figures,
    html::facts_of_run,
    numbers,
    summary::{Summary, cited, proposed},
    table::{plain, row},
    text::{code, paragraphs, with_code},
    timeline::{Line, signed, timeline, together},
    traffic::{self, TrafficTable},
    verdict::expectation_sign,
};
use netsplit_judge::verdict::{RunResult, deviations, proof};

pub(super) fn markdown(result: &RunResult) -> String {
    let mut lines = summary(result);
    lines.push("## Expectations\n\n| | Expected | Observed | At |\n|---|---|---|---:|".to_owned());
    for one in &result.expectations {
        let (symbol, _) = expectation_sign(one.verdict);
        let at = one.at_s.map(|at_s| format!("{} s", signed(at_s))).unwrap_or_default();
        lines.push(row(&[symbol, &one.expected, &one.observed, &at]));
    }
    lines.push("\n## Timeline\n\n| Seconds | | Subject | What happened |\n|---:|---|---|---|".to_owned());
    for Line { at_s, tone, subject, text } in timeline(result) {
        lines.push(row(&[&signed(at_s), tone.symbol(), &subject, &text]));
    }
    lines.push("\n## Numbers\n\n| | |\n|---|---:|".to_owned());
    lines.extend(numbers::rows(result).iter().map(|(name, value, _)| row(&[name, value])));
    lines.push("\n## Cuts\n\n| Node | Rule | Hook | Packets | Bytes | First hit | Last hit |".to_owned());
    lines.push("|---|---|---|---:|---:|---:|---:|".to_owned());
    for cut in &result.cuts {
        let at = |at_s: Option<f64>| at_s.map_or("–".to_owned(), |at_s| format!("{} s", signed(at_s)));
        let (packets, bytes) = (cut.packets.to_string(), cut.bytes.to_string());
        let (first, last) = (at(cut.first_hit_s), at(cut.last_hit_s));
        lines.push(row(&[&cut.node, &cut.rule, &cut.hook, &packets, &bytes, &first, &last]));
    }
    if proof::rows(result).next().is_some() {
        lines.push("\n## Proof\n\n| | Hosts | Rule | Why |\n|---|---|---|---|".to_owned());
    }
    for line in proof::lines(result) {
        lines.push(row(&[&line.proven.to_string(), &line.edge, &line.rules, &line.why]));
    }
    if let Some(table) = TrafficTable::of_run(result) {
        lines.push(format!(
            "\n## {}\n\n{}\n|---|---|---|---|---:|---:|",
            traffic::HEADING,
            row(&TrafficTable::COLUMNS)
        ));
        lines.extend(table.rows.iter().map(|cells| row(&cells.each_ref().map(String::as_str))));
        lines.extend(table.notes.iter().map(|note| format!("\n{}", plain(note))));
    }
    if result.grounds.gaps.len() > 1 {
        lines.push(format!("\n## {}\n", crate::grounds::GAPS));
        lines.extend(crate::grounds::each_gap(result).map(|gap| format!("- {}", plain(&gap))));
    }
    if !result.troubles.is_empty() {
        lines.push("\n## Problems of the observers\n".to_owned());
    }
    lines.extend(result.troubles.iter().map(|trouble| format!("- {}", plain(trouble))));
    lines.extend(result.environment.iter().map(|on| environment(&facts_of_run(on))));
    lines.join("\n") + "\n"
}

/// Returns the paragraphs before the first table's heading.
fn summary(result: &RunResult) -> Vec<String> {
    let summary = Summary::of(result);
    let mut lines = vec![
        format!("# {}: {}\n", plain(&result.scenario), summary.word),
        format!("{}\n", plain(&result.title)),
        format!("**{}**\n", plain(&summary.sentence)),
    ];
    lines.extend(summary.left_behind.iter().map(|line| format!("**{}**\n", plain(line))));
    lines.extend(
        summary.also.iter().chain(&summary.ending).map(|(_, sentence)| format!("{}\n", plain(sentence))),
    );
    lines.extend(summary.figures.first().map(|_| figures::in_markdown(&summary.figures) + "\n"));
    lines.extend(summary.why.first().map(|_| "## Why\n".to_owned()));
    for one in &summary.why {
        lines.extend(one.bar.first().map(|_| format!("The phases of {}:\n", one.name.to_lowercase())));
        for note in &one.notes {
            lines.push(format!("- **{}**: {}", plain(&note.label), with_code(&note.text)));
            lines.extend(note.evidence.iter().map(|quote| format!("  - Seen: {}", plain(&cited(quote)))));
            lines.extend(
                note.changes.iter().map(|advice| format!("  - Change: {}", with_code(&proposed(advice)))),
            );
        }
        lines.push(String::new());
    }
    lines.push("## The run\n".to_owned());
    lines.extend(result.started.map(|started| format!("Run {}, begun {started:.0}.\n", code(&result.id))));
    lines.extend(result.description.iter().map(|description| paragraphs(description)));
    lines.extend(result.document.iter().map(|claim| format!("The procedure says: *{}*\n", plain(claim))));
    for sentence in deviations(result) {
        lines.push(format!("{}\n", plain(&sentence)));
    }
    lines.extend(together(result).iter().map(|sentence| format!("{}\n", plain(sentence))));
    lines.extend(clients::in_markdown(result));
    lines.extend(causes::in_markdown(result));
    lines
}

/// Returns the section on the environment without its last line break.
pub(super) fn environment(facts: &[(String, String)]) -> String {
    let rows: Vec<_> = facts.iter().map(|(name, value)| row(&[name, value])).collect();
    format!("\n## Environment\n\n| | |\n|---|---|\n{}", rows.join("\n"))
}
