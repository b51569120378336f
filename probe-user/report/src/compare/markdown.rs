//! `report.md` of a comparison.

use super::{
    short::short,
    table::{LEGEND, exceptions, introduction, sections, worst},
};
use crate::figures::in_markdown;
use netsplit_judge::compare::Comparison;

pub fn markdown(comparison: &Comparison) -> String {
    let mut lines = vec![format!("# {}\n", cell(&comparison.title))];
    lines.extend(comparison.description.iter().map(|description| format!("{description}\n")));
    lines.push(in_markdown(&worst(comparison)) + "\n");
    lines.extend(introduction(comparison).into_iter().map(|line| line + "\n"));
    for section in sections(comparison) {
        if !section.heading.is_empty() {
            lines.push(format!("## {}\n", cell(&section.heading)));
        }
        lines.push(cell(&short(&section)) + "\n");
        lines.extend([row(section.columns()), row(section.columns().iter().map(|_| "---"))]);
        for one in &section.rows {
            let differs = if one.larger { format!("**{}**", one.differs) } else { one.differs.clone() };
            let cells = one.cells.iter().map(String::as_str);
            lines.push(row([one.measure.title.as_str()].into_iter().chain(cells).chain([differs.as_str()])));
        }
        if !section.quiet.is_empty() {
            lines.push(format!("\nZero or unknown in all runs: {}.", section.quiet.join(", ")));
        }
        lines.push(String::new());
    }
    let exceptions = exceptions(comparison);
    if !exceptions.is_empty() {
        lines.push("## Not as expected, or not acceptable\n".to_owned());
        lines.extend(exceptions.iter().map(|line| format!("- {}", cell(line))));
        lines.push(String::new());
    }
    lines.push(LEGEND.to_owned());
    lines.join("\n") + "\n"
}

fn row<'a>(cells: impl IntoIterator<Item = &'a str>) -> String {
    format!("| {} |", cells.into_iter().map(cell).collect::<Vec<_>>().join(" | "))
}

fn cell(text: &str) -> String {
    text.replace('|', "\\|").replace(['\n', '\r'], " ")
}
