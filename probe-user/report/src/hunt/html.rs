//! `report.html` of a hunt: one self-contained page. The pages of the runs are in subdirectories.

use std::path::Path;

use maud::{Markup, html};

use super::{map, scenario_link, summary, times, worst};
use crate::{
    directory::link,
    figures::{in_html, of_find},
    html::facts,
    lanes::lanes,
    page::{Chart, Panel, Section, chart, code, page, table},
};
use netsplit_judge::{
    hunt::{Find, HuntResult},
    recorder::{EVENTS_FILE, read_events},
};

/// Returns the report as a self-contained page. `directory` has the records that the pictures are drawn from.
pub(super) fn html(result: &HuntResult, directory: &Path) -> String {
    let mut parts = Vec::new();
    if !result.finds.is_empty() {
        let finds = html! { @for one in &result.finds { (find(one, directory)) } };
        parts.push(Section::new("finds", "Findings, the worst first", finds));
    }
    parts.push(Section::new("map", "Cuts that were tried", tried(result)));
    if let Some(environment) = &result.environment {
        parts.push(Section::new("environment", "What it ran on", facts(environment)));
    }
    let header = html! {
        h1 { "A hunt for the cuts that hurt" }
        (in_html(&worst(result)))
        @for line in summary(result) { p { (line) } }
        @if let Some(line) = super::warned(directory) { p.change { (code(&line)) } }
        @if let Some(begun) = result.begun { p.quiet { "Hunt " code { (result.id) } ", begun " (format!("{begun:.0}")) "." } }
    };
    page("A hunt", &header, &parts)
}

fn find(find: &Find, directory: &Path) -> Markup {
    let events = read_events(&directory.join(&find.directory).join(EVENTS_FILE)).unwrap_or_default();
    let page = link(&find.directory, "report.html");
    let panel = Panel { lanes: lanes(&events), events_in: page.clone(), ..Panel::default() };
    html! {
        h3 id=(find.id) { (find.title) }
        p { (find.harm.in_words()) ". " (times(find)) "." }
        (in_html(&of_find(&find.figures, &find.directory)))
        p { a href=(scenario_link(find)) { "The scenario that shows it" } ", " a href=(page) { "its worst run" } "." }
        @if !find.variants.is_empty() {
            details {
                summary { "Other faults with the same result (" (find.variants.len()) ")" }
                ul { @for one in &find.variants { li { a href=(link(&one.directory, "report.html")) { (one.title) } } } }
            }
        }
        (chart(&Chart {
            id: &format!("time-{}", find.id),
            label: &format!("The worst run of {}", find.id),
            zero: "Second 0 is the first packet that a cut hit, or the first action.",
            panels: &[panel],
        }))
    }
}

fn tried(result: &HuntResult) -> Markup {
    let rows = html! {
        @for row in map::rows(result) {
            tr { th scope="row" { (row[0]) } @for cell in &row[1..] { td { (cell) } } }
        }
    };
    html! { p { (map::LEGEND) } (table("Cuts that were tried", &map::headings(result), &rows)) }
}
