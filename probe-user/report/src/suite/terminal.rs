//! A suite's report on a terminal.

use std::path::Path;

use comfy_table::{Attribute, Cell, Color, ColumnConstraint, ContentArrangement, Table, Width, presets};

use super::cover::{NOT_PASSED, Remark, doubtful, not_passed, warning_count};
use super::table::{
    HEADER, cells, counts, early_end, failures, healings, left_out, notes, reasons, repetition, sections,
    times, tone, tone_of, unmet, worst,
};
use super::{Runs, limits::Limits};
use crate::{Paint, Tone, figures::in_terminal, text::trimmed};
use netsplit_judge::suite::{ScenarioRecord, SuiteResult, SuiteVerdict};

/// Returns the whole report, wrapped to `width` columns: the table, the failures with their reasons, and a summary.
pub fn terminal(result: &SuiteResult, paint: Paint, width: u16) -> String {
    details(result, paint, width) + &summary(result, &Limits::default(), paint)
}

/// Returns all that stands before the summary.
#[doc(hidden)]
pub fn details(result: &SuiteResult, paint: Paint, width: u16) -> String {
    let painted = |verdict: SuiteVerdict| paint.tone(&verdict.to_string(), tone(verdict));
    let mut lines = vec![paint.bold(&result.title)];
    lines.extend(result.source.iter().map(|source| format!("Source: {source}")));
    for (title, scenarios) in sections(result) {
        lines.push(String::new());
        lines.extend(title.map(|title| paint.bold(title)));
        lines.push(table(scenarios, paint, width).to_string());
        lines.extend(notes(scenarios).iter().map(|note| paint.tone(note, Tone::Change)));
    }
    for of_scenario in failures(result).chunk_by(|(one, _), (other, _)| one.id == other.id) {
        lines.push(String::new());
        for (one, run) in of_scenario {
            let reason = run.reason.as_deref().unwrap_or_default();
            lines.push(format!("{} {}{}: {reason}", painted(run.verdict), one.id, repetition(result, run)));
            lines.extend(unmet(run).map(|judged| crate::run::expectation(judged).text.words()));
            lines.extend(run.directory.iter().map(|directory| format!("  more in {directory}/report.md")));
        }
    }
    let healings = healings(result);
    if !healings.is_empty() {
        lines.extend([String::new(), paint.bold("The cluster between scenarios")]);
    }
    lines.extend(healings.iter().map(|line| format!("  {line}")));
    lines.push(String::new());
    lines.extend(reasons(result));
    lines.extend(times(result));
    trimmed(lines)
}

/// Returns the verdict, the scenarios that need a look, and the worst figures.
#[doc(hidden)]
pub fn closing(directory: &Path, result: &SuiteResult, runs: &Runs, paint: Paint) -> String {
    summary(result, &Limits::read(directory, result, runs), paint)
}

pub(super) fn summary(result: &SuiteResult, limits: &Limits, paint: Paint) -> String {
    let (mut counts, doubtful) = (counts(result, result.left_out.len()), doubtful(result, limits));
    counts[0] += &warning_count(&doubtful);
    let verdict =
        paint.tone(&result.verdict.to_string(), tone(result.verdict).with_warning(!doubtful.is_empty()));
    let mut lines = vec![format!("\n{verdict}  {}", counts.join("\n  "))];
    lines.extend(early_end(result).map(|reason| format!("  {reason}")));
    for (heading, remarks) in
        [(NOT_PASSED, not_passed(result)), ("Scenarios that passed with a warning", doubtful)]
    {
        if !remarks.is_empty() {
            lines.push(format!("\n{}", paint.bold(heading)));
        }
        for Remark { rows, sentence } in remarks {
            let names: Vec<_> = rows.iter().map(|row| row.id.as_str()).collect();
            let verdict = match rows[0].verdict {
                SuiteVerdict::Pass => String::new(),
                other => paint.tone(&format!("{other} "), tone(other)),
            };
            lines.push(format!("  -  {verdict}{}: {sentence}", names.join(", ")));
        }
    }
    lines.push(String::new());
    lines.extend(in_terminal(&worst(result), paint));
    lines.extend(left_out(result).iter().map(|line| paint.tone(line, Tone::Change)));
    trimmed(lines)
}

fn table(scenarios: &[ScenarioRecord], paint: Paint, width: u16) -> Table {
    let mut table = Table::new();
    table.load_preset(presets::UTF8_FULL_CONDENSED);
    table.set_content_arrangement(ContentArrangement::Dynamic).set_width(width);
    match paint {
        Paint::Colors => table.enforce_styling(),
        Paint::Plain => table.force_no_tty(),
    };
    table.set_header(HEADER.map(|name| Cell::new(name).add_attribute(Attribute::Bold)));
    for one in scenarios {
        let [first @ .., verdict] = cells(one).map(|lines| lines.join("\n"));
        let color = match tone_of(one) {
            Tone::Good => Color::Green,
            Tone::Bad => Color::Red,
            Tone::Change => Color::Yellow,
            _ => Color::DarkGrey,
        };
        table.add_row(first.into_iter().map(Cell::new).chain([Cell::new(verdict).fg(color)]));
    }
    // Some columns must not be wrapped. The others share the remaining width, and the measurements get most of it.
    let share = |percent| ColumnConstraint::UpperBoundary(Width::Percentage(percent));
    let fixed = |columns| ColumnConstraint::UpperBoundary(Width::Fixed(columns));
    table.set_constraints([
        fixed(24),
        share(18),
        share(18),
        share(20),
        share(30),
        fixed(11),
        ColumnConstraint::Absolute(Width::Fixed(9)),
        fixed(11),
        fixed(12),
    ]);
    table
}
