//! `report.html` of a suite: one self-contained page. The pages of the runs are in subdirectories.

use maud::{Markup, html};

use super::{
    cover::{self, Fact, Remark},
    environment,
    limits::Limits,
    sentence::sentence,
    table::{
        DIFFERS, about_quotations, cells, decided_by, failures, healings, reasons, repetition, run_tone,
        runs, sections, test_name, times, tone, tone_of, unmet, worst,
    },
};
use crate::{
    directory::link as address,
    figures::in_html,
    html::{signature, table_of_facts},
    page::{Section, page, paragraphs, prose, table},
    text::capitalised,
};
use netsplit_judge::{
    record::Metrics,
    suite::{ScenarioRecord, SuiteResult},
};

const HEADER: [&str; 7] = ["ID", "Test", "Result", "RTO", "RPO", "Split brain", "Verdict"];

/// Returns the report as a self-contained page, with links to files in the same directory.
pub(super) fn html(result: &SuiteResult, limits: &Limits) -> String {
    let healings = healings(result);
    let mut parts = vec![Section::new("table", "The table", tables(result, limits))];
    let reasons = reasons(result);
    if !reasons.is_empty() {
        let lines = html! { ul { @for reason in &reasons { li { (prose(reason)) } } } };
        parts.push(Section::new("notes", "Notes on the results", lines));
    }
    if result.left_out.iter().any(|one| !one.is_unselected()) {
        parts.push(Section::new("left-out", "What was left out", not_tested(result)));
    }
    if !failures(result).is_empty() {
        parts.push(Section::new("failed", "What did not pass", not_passed(result)));
    }
    let environment = environment::rows(result);
    if !environment.is_empty() {
        parts.push(Section::new("environment", "What it ran on", table_of_facts(&environment)));
    }
    parts.push(Section::new("runs", "Runs", all_runs(result)));
    if !healings.is_empty() {
        let lines = html! { ul { @for line in &healings { li { (line) } } } };
        parts.push(Section::new("healing", "The cluster between scenarios", lines));
    }
    if !result.labs.is_empty() {
        parts.push(Section::new("labs", "Labs", labs(result)));
    }
    page(&format!("{}: {}", result.title, result.verdict), &header(result, limits), &parts)
}

fn header(result: &SuiteResult, limits: &Limits) -> Markup {
    let doubtful = cover::doubtful(result, limits);
    let class = tone(result.verdict).with_warning(!doubtful.is_empty()).class();
    html! {
        div.cover {
            h1 { (result.title) ": " span class=(class) { (result.verdict) } }
            dl.facts { @for Fact { name, value } in cover::facts(result, limits) { dt { (name) } dd { (value) } } }
            div class={ "verdict brief " (class) } {
                @for (index, line) in cover::verdict(result, &doubtful).iter().enumerate() {
                    p.told.sentence[index == 0] { (prose(&capitalised(line))) "." }
                }
            }
            (remarks(cover::NOT_PASSED, &cover::not_passed(result), with_verdict))
            (remarks(cover::LOOSENED, &cover::loosened(result, limits), names))
            (remarks(cover::HARMED, &cover::harmed(result), names))
            (remarks(cover::INCOMPLETE, &cover::incomplete(result), names))
            (in_html(&worst(result)))
            // The facts above already say what was tested.
            (signature(&[]))
        }
    }
}

fn remarks(title: &str, list: &[Remark<'_>], subject: fn(&[&ScenarioRecord]) -> Markup) -> Markup {
    html! {
        @if !list.is_empty() {
            h2 { (title) }
            ul { @for remark in list { li { (subject(&remark.rows)) ": " (prose(&remark.sentence)) } } }
        }
    }
}

fn names(rows: &[&ScenarioRecord]) -> Markup {
    html! { @for (index, one) in rows.iter().enumerate() { @if index > 0 { ", " } (link(decided_by(one), &one.id)) } }
}

fn with_verdict(rows: &[&ScenarioRecord]) -> Markup {
    html! {
        strong class=(tone(rows[0].verdict).class()) { (rows[0].verdict) } " " (names(rows))
        @if let [one] = rows { ", " (prose(&test_name(one))) }
    }
}

fn tables(result: &SuiteResult, limits: &Limits) -> Markup {
    html! {
        @if let Some(description) = &result.description { (paragraphs(description)) }
        @if let Some(source) = &result.source { p { "Source: " (prose(source)) } }
        @if let Some(note) = about_quotations(result) { p.quiet { (note) } }
        @for (title, scenarios) in sections(result) {
            @if let Some(title) = title { h3 { (title) } }
            div.rows { (table(title.unwrap_or("Scenarios"), &HEADER, &html! { @for one in scenarios { (row(one, limits)) } })) }
        }
    }
}

fn row(one: &ScenarioRecord, limits: &Limits) -> Markup {
    let [id, _, _, _, measured, figures @ .., mut verdict] = cells(one);
    verdict.retain(|word| word != DIFFERS);
    html! {
        tr {
            th scope="row" { (broken(&id)) }
            td { (prose(&test_name(one))) @if one.row.is_some() { br; small.quiet { (one.id) } } }
            td {
                details { summary { (prose(&sentence(one))) } (details(one, &measured)) }
                @if cover::warnings_of(one).is_some() { small.change { (cover::IS_INCOMPLETE) " " } }
                @if let Some(loosening) = limits.loosened_by(one) {
                    small.change { "Loosened: " (loosening.limits.join(", ")) "." }
                }
            }
            @for lines in &figures { td { (broken(lines)) } }
            td class=(tone_of(one).class()) {
                (link(decided_by(one), &verdict.join(", ")))
                @if one.differs { br; strong.change { (DIFFERS) } }
            }
        }
    }
}

fn details(one: &ScenarioRecord, measured: &[String]) -> Markup {
    html! {
        p { b { "Measured: " } (prose(&measured.join("; "))) }
        @if let Some(row) = &one.row { p { b { "The procedure's commands (quoted, not run): " } q { (prose(&row.commands)) } } }
        @if let Some(claim) = &one.document { p { b { "The procedure's claim (quoted): " } q { (prose(claim)) } } }
        @for deviation in &one.deviations { p.change { b { "Difference: " } (prose(deviation)) } }
    }
}

fn not_passed(result: &SuiteResult) -> Markup {
    html! {
        @for (one, run) in failures(result) {
            p {
                span class=(run_tone(run.verdict, run.figures.as_ref()).class()) { (run.verdict) } " " strong { (link(run.directory.as_deref(), &one.id)) }
                (repetition(result, run)) ": " (run.reason.as_deref().unwrap_or_default())
            }
            ul { @for judged in unmet(run) { li { "expected " (judged.expected) "; observed: " span.bad { (judged.observed) } } } }
        }
    }
}

fn all_runs(result: &SuiteResult) -> Markup {
    // All pictures have the length of the longest phase.
    let phases = runs(result).filter_map(|(_, run)| run.metrics.as_ref()).flat_map(phases);
    let scale_s = phases.map(|phase| phase.to_s).fold(1.0, f64::max);
    let rows = html! {
        @for (one, run) in runs(result) {
            tr {
                th scope="row" { (link(run.directory.as_deref(), run.directory.as_deref().unwrap_or(&one.id))) }
                td class={ "nowrap " (run_tone(run.verdict, run.figures.as_ref()).class()) } { (run.verdict) }
                td { @if let Some(metrics) = &run.metrics { (small(metrics, scale_s)) } @else { "–" } }
                td.n { (format!("{:.1}", run.seconds)) }
                td.n { (format!("{:.1}", run.waiting_s)) }
                td.n { @if let Some(healing) = &run.healing { (format!("{:.1}", healing.seconds)) } }
            }
        }
    };
    html! {
        p { "Suite " code { (result.id) } ": " (times(result).join(". ")) "." }
        p.quiet {
            "The pictures begin at each run's first packet hit, or action, and are " (format!("{scale_s:.0}")) " s wide: "
            "the upper strip is when clients could not write, the middle one when no node led, the lower one when two nodes were writable."
        }
        (table("Runs", &["Run", "Verdict", "What happened", ">Seconds", ">Waiting", ">Healing"], &rows))
    }
}

fn labs(result: &SuiteResult) -> Markup {
    let rows = html! {
        @for lab in &result.labs {
            tr {
                th scope="row" { (lab.lab) }
                td { (lab.why) }
                td.n { (format!("{:.1}", lab.seconds)) }
                td.bad { (lab.error.as_deref().unwrap_or_default()) }
            }
        }
    };
    table("Labs", &["Lab", "What for", ">Seconds", "Error"], &rows)
}

fn not_tested(result: &SuiteResult) -> Markup {
    let rows = html! {
        @for one in result.left_out.iter().filter(|one| !one.is_unselected()) {
            tr {
                th scope="row" { (one.row.as_ref().map_or("–", |row| &row.id)) }
                td { (prose(one.row.as_ref().map_or(&one.title, |row| &row.test))) " (" (one.id) ")" }
                td { (prose(&one.reason)) }
            }
        }
    };
    table("What was left out", &["ID", "Test scenario", "Why"], &rows)
}

fn broken(lines: &[String]) -> Markup {
    html! { @for (index, line) in lines.iter().enumerate() { @if index > 0 { br; } (prose(line)) } }
}

fn link(directory: Option<&str>, text: &str) -> Markup {
    html! {
        @if let Some(directory) = directory { a href=(address(directory, "report.html")) { (text) } }
        @else { (text) }
    }
}

const WIDTH: f64 = 240.0;

/// A phase of a run. Each kind of phase has its own strip.
struct Phase {
    class: &'static str,
    words: &'static str,
    from_s: f64,
    to_s: f64,
    /// The number of its strip from the top; there are three.
    strip: u8,
}

/// Returns the phases of a run. Leaves out phases without a known end; the run's own page has the details.
fn phases(metrics: &Metrics) -> Vec<Phase> {
    let phase = |class, words, from: Option<f64>, to: Option<f64>, strip| {
        let (from_s, to_s) = from.zip(to)?;
        (to_s > from_s).then_some(Phase { class, words, from_s: from_s.max(0.0), to_s, strip })
    };
    let windows = metrics.two_writable_primaries.iter().flatten();
    let windows =
        windows.map(|one| phase("alarm", "two nodes writable", Some(one.from_s), Some(one.to_s), 2));
    [
        phase("bad", "no writes", metrics.writes_stopped_s, metrics.writes_back_s, 0),
        phase("odd", "no leader", metrics.leader_lost_s, metrics.new_leader_s, 1),
    ]
    .into_iter()
    .chain(windows)
    .flatten()
    .collect()
}

/// Draws the phases; the whole width stands for `scale_s`. The text beside the picture says the same.
fn small(metrics: &Metrics, scale_s: f64) -> Markup {
    let phases = phases(metrics);
    let x = |at_s: f64| at_s / scale_s * WIDTH;
    let words: Vec<String> =
        phases.iter().map(|one| format!("{} {:.1} s", one.words, one.to_s - one.from_s)).collect();
    html! {
        @if phases.is_empty() { span.quiet { "none of these" } }
        @else {
            svg.small viewBox={ "0 0 " (WIDTH) " 18" } preserveAspectRatio="none" aria-hidden="true" {
                rect.bed width=(WIDTH) height="18" {}
                @for one in &phases {
                    g class={ "span " (one.class) } {
                        rect x=(format!("{:.1}", x(one.from_s))) y=(f64::from(one.strip) * 6.0)
                            width=(format!("{:.1}", x(one.to_s - one.from_s).max(1.0))) height="6" {}
                    }
                }
            }
            (words.join(", "))
        }
    }
}
