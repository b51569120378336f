//! The report of a comparison on a terminal.

use comfy_table::{Attribute, Cell, Table, TableComponent, presets};

use super::{
    overview::{LEGEND, overview},
    short::{beside_the_table, differences, is_main, short, survival},
    table::{Section, exceptions, introduction, legend, not_passed, sections, warnings, worst},
};
use crate::{
    Paint,
    figures::in_terminal,
    table::{fit, ruled},
    text::trimmed,
};
use netsplit_judge::compare::Comparison;

/// Returns the tables, at most `width` columns wide.
pub fn terminal(comparison: &Comparison, paint: Paint, width: u16) -> String {
    let mut lines = findings(comparison, paint, width, |section| {
        [vec![short(&section), table(&section, paint, width).trim_fmt()], section.quiet].concat()
    });
    if overview(comparison).is_none() {
        lines.push(format!("\n{}", legend(comparison)));
    }
    lines.extend(introduction(comparison));
    let exceptions = exceptions(comparison);
    if !exceptions.is_empty() {
        lines.push("\nRuns that did not pass:".to_owned());
    }
    lines.extend(exceptions.iter().map(|line| format!("  {line}")));
    trimmed(lines)
}

/// Returns the same with only the main rows of each table.
#[doc(hidden)]
pub fn closing(comparison: &Comparison, paint: Paint, width: u16) -> String {
    let mut lines = findings(comparison, paint, width, |mut section| {
        let mut lines = Vec::from_iter(survival(&section));
        lines.extend(differences(&section));
        let others = section.rows.extract_if(.., |row| !is_main(&row.measure.name));
        let differing: Vec<_> =
            others.filter(|row| row.larger).map(|row| row.measure.title.as_str()).collect();
        if !section.rows.is_empty() {
            lines.push(table(&section, paint, width).trim_fmt());
            lines.push("Each cell has the median of its runs, and their range.".to_owned());
        }
        lines.extend(beside_the_table(&section));
        if !differing.is_empty() {
            lines.push(format!("These differ, too: {}.", differing.join("; ")));
        }
        lines
    });
    lines.splice(1..1, not_passed(comparison, paint).into_iter().chain(warnings(comparison)));
    trimmed(lines)
}

/// Returns the title, the tables and the worst figures. `draw` makes the lines of one table.
fn findings(
    comparison: &Comparison,
    paint: Paint,
    width: u16,
    draw: impl Fn(Section<'_>) -> Vec<String>,
) -> Vec<String> {
    let Comparison { scenario, title, .. } = comparison;
    let mut lines = vec![if title == scenario {
        format!("A comparison of {title}")
    } else {
        format!("{scenario}  {title}")
    }];
    lines.extend(super::table::warned(comparison));
    if let Some(all) = overview(comparison) {
        lines.push(format!(
            "\n{}\n{LEGEND} The page has all measures.",
            ruled(all.columns, all.rows, width).trim_fmt()
        ));
    } else {
        for section in sections(comparison) {
            lines.push(String::new());
            if !section.heading.is_empty() {
                lines.push(paint.bold(&section.heading));
            }
            lines.extend(draw(section));
        }
    }
    lines.push(String::new());
    lines.extend(in_terminal(&worst(comparison), paint));
    lines
}

fn table(section: &Section<'_>, paint: Paint, width: u16) -> Table {
    let mut table = Table::new();
    table.load_preset(presets::UTF8_HORIZONTAL_ONLY);
    for between_rows in [
        TableComponent::HorizontalLines,
        TableComponent::MiddleIntersections,
        TableComponent::LeftBorderIntersections,
        TableComponent::RightBorderIntersections,
    ] {
        table.remove_style(between_rows);
    }
    match paint {
        Paint::Colors => table.enforce_styling(),
        Paint::Plain => table.force_no_tty(),
    };
    table.set_header(section.columns());
    for row in &section.rows {
        let differs = Cell::new(&row.differs);
        let differs = if row.larger { differs.add_attribute(Attribute::Bold) } else { differs };
        let cells = [row.measure.title.clone()].into_iter().chain(row.cells.iter().cloned()).map(Cell::new);
        table.add_row(cells.chain([differs]));
    }
    fit(&mut table, width);
    table
}
