//! `report.html` of a suite: one self-contained page. The pages of the runs are in subdirectories.

use maud::{Markup, html as markup, html};

use super::{
    table::{HEADER, cells, healings, notes, reasons, sections, summary, worst},
    terminal::tone,
};
use crate::{
    directory::link as address,
    figures::in_html,
    html::{facts, signature},
    page::{Section, page, paragraphs, prose, table},
};
use netsplit_judge::{
    record::Metrics,
    scenario::ExpectationVerdict,
    suite::{ScenarioRecord, SuiteResult, SuiteVerdict},
};

/// Returns the report as a self-contained page, with links to files in the same directory.
pub(super) fn html(result: &SuiteResult) -> String {
    let failed = result.scenarios.iter().any(|one| one.verdict != SuiteVerdict::Pass && !one.runs.is_empty());
    let healings = healings(result);
    let mut parts = vec![Section::new("table", "The table", tables(result))];
    if failed {
        parts.push(Section::new("failed", "What did not pass", not_passed(result)));
    }
    parts.push(Section::new("runs", "Runs", runs(result)));
    if !healings.is_empty() {
        let lines = markup! { ul { @for line in &healings { li { (line) } } } };
        parts.push(Section::new("healing", "The cluster between scenarios", lines));
    }
    if !result.labs.is_empty() {
        parts.push(Section::new("labs", "Labs", labs(result)));
    }
    if !result.environments.is_empty() {
        parts.push(Section::new("environment", "What it ran on", environments(result)));
    }
    page(&format!("{}: {}", result.title, result.verdict), &header(result), &parts)
}

fn header(result: &SuiteResult) -> Markup {
    markup! {
        h1 { (result.title) ": " span class=(class(result.verdict)) { (result.verdict) } }
        @if let Some(source) = &result.source { p.asked { "Source: " (prose(source)) } }
        (in_html(worst(result)))
        @for reason in reasons(result) { p.change { (prose(&reason)) } }
        div class={ "verdict " (class(result.verdict)) } {
            @for (index, line) in summary(result).iter().enumerate() {
                p.told { @if index == 0 { strong class=(class(result.verdict)) { (result.verdict) } } (line) "." }
            }
        }
        @if let Some(description) = &result.description { (paragraphs(description)) }
        @if let Some(begun) = result.begun { p.quiet { "Suite " code { (result.id) } ", begun " (format!("{begun:.0}")) "." } }
        (signature(&result.environments))
    }
}

fn tables(result: &SuiteResult) -> Markup {
    markup! {
        @for section in sections(result) {
            @if let Some(title) = section.title { h3 { (title) } }
            (table(section.title.unwrap_or("Scenarios"), &HEADER, &markup! {
                @for one in &section.scenarios { (row(one)) }
            }))
            @for note in &notes(&section) { p.change { (prose(note)) } }
        }
    }
}

fn row(one: &ScenarioRecord) -> Markup {
    let [id, test, commands, claim, measured, figures @ .., verdict] = cells(one);
    let decided = one.runs.iter().find(|run| run.verdict == one.verdict);
    let directory = decided.and_then(|run| run.directory.as_deref());
    markup! {
        tr {
            th scope="row" { (broken(&id)) }
            @for lines in [test, commands, claim, measured] { td { (broken(&lines)) } }
            @for lines in &figures { td.nowrap { (broken(lines)) } }
            td class={ "nowrap " (class(one.verdict)) } { (link(directory, &verdict.join(", "))) }
        }
    }
}

fn not_passed(result: &SuiteResult) -> Markup {
    let failed = || result.scenarios.iter().filter(|one| one.verdict != SuiteVerdict::Pass);
    markup! {
        @for one in failed() { @for run in one.runs.iter().filter(|run| run.verdict != SuiteVerdict::Pass) {
            p {
                span class=(class(run.verdict)) { (run.verdict) } " " strong { (link(run.directory.as_deref(), &one.id)) }
                @if result.repeat > 1 { " (run " (run.repetition) ")" }
                ": " (run.reason.as_deref().unwrap_or_default())
            }
            ul { @for judged in run.expectations.iter().filter(|judged| judged.verdict != ExpectationVerdict::Pass) {
                li { "expected " (judged.expected) "; observed: " span.bad { (judged.observed) } }
            } }
        } }
    }
}

fn runs(result: &SuiteResult) -> Markup {
    let all = result.scenarios.iter().flat_map(|one| &one.runs);
    let scale_s = scale_s(all.filter_map(|run| run.metrics.as_ref()));
    let rows = markup! {
        @for one in &result.scenarios { @for run in &one.runs {
            tr {
                th scope="row" { (link(run.directory.as_deref(), run.directory.as_deref().unwrap_or(&one.id))) }
                td class={ "nowrap " (class(run.verdict)) } { (run.verdict) }
                td { @if let Some(metrics) = &run.metrics { (small(metrics, scale_s)) } @else { "–" } }
                td.n { (format!("{:.1}", run.seconds)) }
                td.n { (format!("{:.1}", run.waiting_s)) }
                td.n { @if let Some(healing) = &run.healing { (format!("{:.1}", healing.seconds)) } }
            }
        } }
    };
    markup! {
        p.quiet {
            "The pictures begin at each run's first packet hit, or action, and are " (format!("{scale_s:.0}")) " s wide: "
            "the upper strip is when clients could not write, the middle one when no node led, the lower one when two nodes were writable."
        }
        (table("Runs", &["Run", "Verdict", "What happened", ">Seconds", ">Waiting", ">Healing"], &rows))
    }
}

fn labs(result: &SuiteResult) -> Markup {
    let rows = markup! {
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

fn environments(result: &SuiteResult) -> Markup {
    markup! {
        @for environment in &result.environments {
            h3 { (environment.lab.as_ref().map_or(&environment.cluster, |lab| &lab.name)) }
            (facts(environment))
        }
    }
}

fn broken(lines: &[String]) -> Markup {
    markup! { @for (index, line) in lines.iter().enumerate() { @if index > 0 { br; } (prose(line)) } }
}

fn link(directory: Option<&str>, text: &str) -> Markup {
    markup! {
        @if let Some(directory) = directory { a href=(address(directory, "report.html")) { (text) } }
        @else { (text) }
    }
}

fn class(verdict: SuiteVerdict) -> &'static str {
    tone(verdict).class()
}

const WIDTH: f64 = 240.0;

/// Returns the common length of all pictures of a suite, in seconds: that of the longest phase.
fn scale_s<'m>(all: impl Iterator<Item = &'m Metrics>) -> f64 {
    let ends = all.flat_map(|metrics| phases(metrics).into_iter().map(|phase| phase.to_s));
    ends.fold(1.0, f64::max)
}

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
pub(super) fn small(metrics: &Metrics, scale_s: f64) -> Markup {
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
