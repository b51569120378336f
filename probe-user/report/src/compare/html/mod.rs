//! `report.html` of a comparison: one self-contained page. The pages of the runs are in subdirectories.

mod overlay;
mod strip;

use maud::{Markup, html};

use super::{
    overview::{LEGEND, overview},
    short::short,
    table::{Section as Table, exceptions, introduction, legend, not_passed, sections, worst},
};
use crate::{
    Paint,
    directory::link,
    figures::in_html,
    html::facts,
    page::{Section, page, paragraphs, prose, table},
};
use netsplit_judge::{compare::Comparison, verdict::RunVerdict};

pub(super) use overlay::{Pictures, essence};

/// Returns the report as a self-contained page.
pub(super) fn html(comparison: &Comparison, pictures: &Pictures) -> String {
    let tables = sections(comparison);
    let mut parts = vec![
        Section::new(
            "differs",
            "What differs",
            html! { (medians(&tables)) p.quiet { (legend(comparison)) } },
        ),
        Section::new("numbers", "Every run's numbers", strip::section(&tables)),
    ];
    if !pictures.is_empty() {
        parts.push(Section::new("time", "The runs by time", overlay::section(&tables, pictures)));
    }
    parts.push(Section::new("runs", "The runs", runs(comparison)));
    let environments = html! { @for environment in &comparison.environments { (facts(environment)) } };
    parts.push(Section::new("environment", "What they ran on", environments));
    page(&format!("{}: a comparison", comparison.scenario), &header(comparison, &tables), &parts)
}

fn header(comparison: &Comparison, tables: &[Table<'_>]) -> Markup {
    html! {
        h1 { "A comparison: " (comparison.scenario) }
        p.asked { (prose(&comparison.title)) }
        @for line in not_passed(comparison, Paint::Plain) { p { strong { (prose(&line)) } } }
        @if let Some(line) = super::table::warned(comparison) { p { strong.change { (prose(&line)) } } }
        (in_html(&worst(comparison)))
        @if let Some(all) = overview(comparison) {
            (table("Settings against scenarios", &all.columns.iter().map(String::as_str).collect::<Vec<_>>(), &html! {
                @for row in &all.rows { tr { th scope="row" { (row[0]) } @for cell in &row[1..] { td { (cell) } } } }
            }))
            p.quiet { (LEGEND) }
        }
        div.verdict {
            @for one in tables { p.told { @if !one.heading.is_empty() { strong { (one.heading) } } (prose(&short(one))) } }
        }
        @for line in introduction(comparison) { p { (line) } }
        @if let Some(description) = &comparison.description { (paragraphs(description)) }
        @if let Some(begun) = comparison.begun {
            p.quiet { "Comparison " code { (comparison.id) } ", begun " (format!("{begun:.0}"))
                @if let Some(took_s) = comparison.took_s { ", in " (format!("{:.0} min", took_s / 60.0)) } "." }
        }
    }
}

/// Returns the tables of medians, with the differences that are larger than the noise.
fn medians(tables: &[Table<'_>]) -> Markup {
    html! {
        @for one in tables {
            @if !one.heading.is_empty() { h3 { (one.heading) } }
            @let label = if one.heading.is_empty() { "Medians".to_owned() } else { format!("Medians with {}", one.heading) };
            (table(&label, &one.columns(), &html! {
                @for row in &one.rows {
                    tr {
                        th scope="row" { (row.measure.title) }
                        @for cell in &row.cells { td.nowrap { (cell) } }
                        td { @if row.larger { strong { (row.differs) } } @else { span.quiet { (row.differs) } } }
                    }
                }
            }))
            @for sentence in &one.quiet { p.quiet { (sentence) } }
        }
    }
}

/// Lists every run with its verdict and a link to its report.
fn runs(comparison: &Comparison) -> Markup {
    let factors = comparison.factors.iter().map(|factor| factor.key.as_str());
    let columns: Vec<&str> =
        ["run"].into_iter().chain(factors).chain(["verdict", "lab", "order", "seconds"]).collect();
    let rows = html! {
        @for cell in &comparison.cells { @for run in &cell.runs {
            tr {
                th scope="row" {
                    @if run.verdict.is_some() { a href=(link(&run.directory, "report.html")) { (run.directory) } }
                    @else { (run.directory) }
                }
                @for level in &cell.levels { td { (level) } }
                @let (class, word) = verdict(run.verdict);
                td class=(class) { (word) @if !run.counts { ", left out" } }
                td { (run.lab) } td.n { (run.turn) } td.n { (format!("{:.0}", run.took_s)) }
            }
        } }
    };
    let exceptions = exceptions(comparison);
    html! {
        @if !exceptions.is_empty() {
            p { "Not as their scenario expects, or not to be counted:" }
            ul { @for line in &exceptions { li { (line) } } }
        }
        (table("Every run", &columns, &rows))
    }
}

fn verdict(verdict: Option<RunVerdict>) -> (&'static str, &'static str) {
    match verdict {
        Some(RunVerdict::Pass) => ("good", "as expected"),
        Some(RunVerdict::Unknown) => ("change", "as expected; acceptable is unknown"),
        Some(RunVerdict::NotAcceptable) => ("bad", "as expected, not acceptable"),
        Some(RunVerdict::Fail) => ("bad", "not as expected"),
        Some(RunVerdict::Invalid) => ("change", "invalid"),
        Some(RunVerdict::Error) | None => ("bad", "error"),
    }
}
