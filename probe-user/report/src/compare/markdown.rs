//! `report.md` of a comparison.

use super::{
    overview::{LEGEND, overview},
    short::short,
    table::{exceptions, introduction, legend, not_passed, sections, warned, worst},
};
use crate::{
    Paint,
    figures::in_markdown,
    table::plain,
    text::{paragraphs, with_code},
};
use netsplit_judge::compare::Comparison;

pub fn markdown(comparison: &Comparison) -> String {
    let mut lines = vec![format!("# {}\n", plain(&comparison.title))];
    lines.extend(comparison.description.iter().map(|description| paragraphs(description)));
    lines.extend(not_passed(comparison, Paint::Plain).iter().map(|line| plain(line) + "\n"));
    lines.extend(warned(comparison).map(|line| with_code(&line) + "\n"));
    lines.push(in_markdown(&worst(comparison)) + "\n");
    lines.extend(introduction(comparison).into_iter().map(|line| with_code(&line) + "\n"));
    if let Some(all) = overview(comparison) {
        let escaped = |cells: &[String]| row(cells.iter().map(|cell| plain(cell)));
        lines.extend([escaped(&all.columns), row(all.columns.iter().map(|_| "---".to_owned()))]);
        lines.extend(all.rows.iter().map(|cells| escaped(cells)));
        lines.push(format!("\n{LEGEND}\n"));
    }
    for section in sections(comparison) {
        if !section.heading.is_empty() {
            lines.push(format!("## {}\n", plain(&section.heading)));
        }
        lines.push(with_code(&short(&section)) + "\n");
        let columns = section.columns();
        lines
            .extend([row(columns.iter().copied().map(plain)), row(columns.iter().map(|_| "---".to_owned()))]);
        for one in &section.rows {
            let differs =
                if one.larger { format!("**{}**", plain(&one.differs)) } else { plain(&one.differs) };
            let cells = [&one.measure.title].into_iter().chain(&one.cells);
            lines.push(row(cells.map(|cell| plain(cell)).chain([differs])));
        }
        for sentence in &section.quiet {
            lines.push(format!("\n{}", plain(sentence)));
        }
        lines.push(String::new());
    }
    let exceptions = exceptions(comparison);
    if !exceptions.is_empty() {
        lines.push("## Not as expected, or not acceptable\n".to_owned());
        lines.extend(exceptions.iter().map(|line| format!("- {}", with_code(line))));
        lines.push(String::new());
    }
    lines.push(legend(comparison));
    lines.join("\n") + "\n"
}

/// Returns a row of cells that are escaped already.
fn row(cells: impl Iterator<Item = String>) -> String {
    format!("| {} |", cells.collect::<Vec<_>>().join(" | "))
}
