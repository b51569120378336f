//! A suite's report on a terminal.

use std::fmt::Write;

use comfy_table::{Attribute, Cell, Color, ColumnConstraint, ContentArrangement, Table, Width, presets};
use owo_colors::Style;

use super::table::{HEADER, cells, healings, notes, reasons, sections, summary, worst};
use crate::{Paint, Tone, figures::in_terminal};
use netsplit_judge::{
    scenario::ExpectationVerdict,
    suite::{ScenarioRecord, SuiteResult, SuiteVerdict},
};

/// Returns the whole report, wrapped to `width` columns: the table, the failures with their reasons, and a summary.
pub fn terminal(result: &SuiteResult, paint: Paint, width: u16) -> String {
    let mut out = String::new();
    let bold = Style::new().bold();
    let mut say = |text: String| {
        // Writing to a string cannot fail.
        let _ = writeln!(out, "{}", text.trim_end());
    };
    say(paint.text(&result.title, bold));
    if let Some(source) = &result.source {
        say(format!("Source: {source}"));
    }
    for section in sections(result) {
        say(String::new());
        if let Some(title) = section.title {
            say(paint.text(title, bold));
        }
        say(table(&section.scenarios, paint, width).to_string());
        for note in notes(&section) {
            say(paint.tone(&note, Tone::Change));
        }
    }
    for one in result.scenarios.iter().filter(|one| one.verdict != SuiteVerdict::Pass && !one.runs.is_empty())
    {
        say(String::new());
        details(one, result.repeat, paint, &mut say);
    }
    let healings = healings(result);
    if !healings.is_empty() {
        say(String::new());
        say(paint.text("The cluster between scenarios", bold));
        for line in healings {
            say(format!("  {line}"));
        }
    }
    say(String::new());
    in_terminal(&worst(result), paint).into_iter().chain(reasons(result)).for_each(&mut say);
    say(String::new());
    let verdict = paint.tone(&result.verdict.to_string(), tone(result.verdict));
    let mut summary = summary(result).into_iter();
    say(format!("{verdict}  {}", summary.next().unwrap_or_default()));
    for line in summary {
        say(format!("  {line}"));
    }
    out
}

pub(super) fn tone(verdict: SuiteVerdict) -> Tone {
    match verdict {
        SuiteVerdict::Pass => Tone::Good,
        SuiteVerdict::NotAcceptable | SuiteVerdict::Fail | SuiteVerdict::Error => Tone::Bad,
        SuiteVerdict::Unknown | SuiteVerdict::Invalid | SuiteVerdict::Interrupted => Tone::Change,
        SuiteVerdict::NotRun => Tone::Step,
    }
}

fn table(scenarios: &[&ScenarioRecord], paint: Paint, width: u16) -> Table {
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
        let color = match tone(one.verdict) {
            Tone::Good => Color::Green,
            Tone::Bad => Color::Red,
            Tone::Change => Color::Yellow,
            _ => Color::DarkGrey,
        };
        table.add_row(first.into_iter().map(Cell::new).chain([Cell::new(verdict).fg(color)]));
    }
    // Some columns must not be wrapped. The others share the remaining width, and the measurements get most of it.
    let share = |percent| ColumnConstraint::UpperBoundary(Width::Percentage(percent));
    table.set_constraints([
        ColumnConstraint::UpperBoundary(Width::Fixed(24)),
        share(18),
        share(18),
        share(20),
        share(30),
        ColumnConstraint::UpperBoundary(Width::Fixed(11)),
        ColumnConstraint::UpperBoundary(Width::Fixed(7)),
        ColumnConstraint::UpperBoundary(Width::Fixed(11)),
        ColumnConstraint::UpperBoundary(Width::Fixed(12)),
    ]);
    table
}

/// Lists the failed expectations of a scenario, and the report with the details.
fn details(one: &ScenarioRecord, repeat: u32, paint: Paint, say: &mut impl FnMut(String)) {
    for run in one.runs.iter().filter(|run| run.verdict != SuiteVerdict::Pass) {
        let times = if repeat > 1 { format!(" (run {})", run.repetition) } else { String::new() };
        let verdict = paint.tone(&run.verdict.to_string(), tone(run.verdict));
        say(format!("{verdict} {}{times}: {}", one.id, run.reason.as_deref().unwrap_or_default()));
        for judged in run.expectations.iter().filter(|judged| judged.verdict != ExpectationVerdict::Pass) {
            let (symbol, tone) = match judged.verdict {
                ExpectationVerdict::Error => ("?", Tone::Change),
                _ => ("✗", Tone::Bad),
            };
            let observed = paint.tone(&judged.observed, tone);
            say(format!("  {} {} — {observed}", paint.tone(symbol, tone), judged.expected));
        }
        if let Some(directory) = &run.directory {
            say(format!("  more in {directory}/report.md"));
        }
    }
}
