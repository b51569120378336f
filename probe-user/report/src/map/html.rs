//! `report.html` of a map: one self-contained page. The pages of the runs are in subdirectories.

use maud::{Markup, html};

use super::{
    CUTS,
    cell::{self, Grade},
    classes::{self, Classes},
    drawing,
    summary::{self, FlowRow},
};
use crate::{
    directory::link,
    html::facts,
    page::{Section, code, page, table},
};
use netsplit_judge::map::{CutResult, MapResult, Tier};

pub(super) fn html(result: &MapResult) -> String {
    let (flows, smallest) = (summary::flows(result), summary::smallest(result));
    let mut parts = Vec::new();
    if !result.machines.0.is_empty() {
        let picture = html! {
            figure.overview {
                div.wide role="region" aria-label="The machines and their flows" tabindex="0" { (drawing::overview(&result.machines, &flows)) }
                figcaption {
                    ul.key { @for grade in Grade::EACH { li { span class={ "grade " (grade.class()) } { (grade.sign()) } (grade.meaning()) } } }
                    p { "An arrow points to the port. Each flow has the worst result of the actions that were tried. The next failover is tried by drop." }
                }
            }
        };
        parts.push(Section::new("picture", "The machines and their flows", picture).bare());
    }
    let classes = Classes::of(result);
    if classes.hurt_now > 0 {
        let harmful = flows.iter().filter(|row| cell::worst(&row.cuts).is_harm());
        let cards = html! {
            p.quiet { "The smallest partitions that hurt, and the single connections." }
            div #smallest .cards {
                @for cut in &smallest { (card(result, cut, &[cut])) }
                @for row in harmful { (card(result, row.cuts[0], &row.cuts)) }
            }
        };
        parts.push(Section::new("now", classes::HURTS_NOW, cards));
    }
    if !classes.latent.is_empty() {
        let cards = html! {
            p { "Clients can write under these cuts, until the leader fails. " (code(classes::PATHS)) }
            div.cards { @for cut in &classes.latent { (card(result, cut, &[cut])) } }
        };
        parts.push(Section::new("latent", classes::HURTS_LATER, cards));
    }
    for (id, name, cuts) in [("safe", classes::SAFE, &classes.safe), ("open", classes::OPEN, &classes.open)] {
        if !cuts.is_empty() {
            parts.push(Section::new(id, name, list_of_failovers(cuts)));
        }
    }
    if !flows.is_empty() {
        parts.push(Section::new("flows", "All connections", table_of_flows(result, &flows)));
    }
    let tried = summary::tried_partitions(result);
    if !tried.is_empty() {
        parts.push(Section::new("partitions", "All partitions that were tried", table_of_partitions(&tried)));
    }
    if let Some(environment) = &result.environment {
        parts.push(Section::new("environment", "What it ran on", facts(environment)).folded(false));
    }
    let title = format!("The map of {}", summary::subject(result));
    let header = html! {
        h1 { (title) }
        p.asked { (summary::effort(result)) @if let Some(begun) = result.begun { " Begun " (format!("{begun:.0}")) "." } }
        ul.classes { @for (grade, name, size) in classes.sizes() { li { span class={ "grade " (grade.class()) } { (grade.sign()) } " " b { (name) ": " } (size) } } }
        ul.tiers { @for tier in &result.tiers { li { (summary::heading(tier.tier)) ": " (code(&summary::state(result, tier))) } } }
        @if let Some(caveat) = summary::caveat(result) { p.change { (caveat) } }
        @if let Some(line) = summary::warned(result) { p.change { (code(&line)) } }
    };
    page(&title, &header, &parts)
}

fn table_of_flows(result: &MapResult, flows: &[FlowRow<'_>]) -> Markup {
    let rows = html! {
        @for row in flows {
            tr id=(row.cuts[0].id) {
                th scope="row" {
                    (row.title())
                    @if row.only_in_a_failover { small { "seen only in a failover" } }
                    @if row.actions_differ() { small.differ { "the actions differ" } }
                }
                @for cut in &row.cuts { (result_cell(cut)) }
                @if row.cuts.len() < 3 { td.quiet { "only TCP has resets" } }
                (failover_cell(row.cuts[0]))
            }
        }
    };
    html! {
        div.cells.actions { (table("The flows, and each action", &["Who connects to whom", "drop", "reject", "reset", "drop, then the leader fails"], &rows)) }
        p.quiet { (summary::scope(result).join(" ")) " " code { "*" } " is everyone, the machine itself included. A time is the longest in which clients could not write." }
        @if summary::has_idle(result) { p.quiet { (summary::IDLE) } }
    }
}

fn table_of_partitions(tried: &[&CutResult]) -> Markup {
    let rows = html! { @for cut in tried { tr id=(cut.id) { th scope="row" { (cut.title) } (result_cell(cut)) (failover_cell(cut)) } } };
    html! { div.cells { (table("The partitions that were tried", &["Cut links", "drop", "then the leader fails"], &rows)) } }
}

fn list_of_failovers(cuts: &[&CutResult]) -> Markup {
    let words = |cut: &CutResult| {
        cut.at_next_failover().as_ref().map_or_else(|| "not tried".to_owned(), cell::of_cut)
    };
    html! { ul { @for cut in cuts { li { a href={ "#" (cut.id) } { (cut.title) } ": " (words(cut)) } } } }
}

fn failover_cell(cut: &CutResult) -> Markup {
    match cut.at_next_failover() {
        Some(next) => result_cell(&next),
        None if Grade::of(cut) == Grade::Survived => html! { td.quiet { "not tried" } },
        None => html! { td.quiet { "–" } },
    }
}

/// Returns the cell of a cut: its result with a link to the worst run, and then its other runs and its scenario.
fn result_cell(cut: &CutResult) -> Markup {
    let (grade, worst) = (Grade::of(cut), cut.worst_run());
    let shown = worst.map(|(run, _)| run).or(cut.runs.last());
    html! {
        td class=(grade.class()) {
            span aria-hidden="true" { (grade.sign()) " " }
            @match shown {
                Some(run) if run.has_begun => a href=(link(&run.directory, "report.html")) { (cell::of_cut(cut)) },
                _ => (cell::of_cut(cut)),
            }
            @if let Some((run, outcome)) = worst {
                small {
                    @for remark in cell::remarks(outcome) { (remark) " · " }
                    @for other in cut.runs.iter().filter(|other| other.has_begun && other.directory != run.directory) {
                        a href=(link(&other.directory, "report.html")) title=(cell::of_run(other)) { "also run " (other.directory) } " · "
                    }
                    a href=(scenario_link(cut)) { "scenario" }
                }
            } @else if let Some(why) = shown.and_then(|run| run.doubt()) {
                small { (why) }
            }
        }
    }
}

fn scenario_link(cut: &CutResult) -> String {
    link(CUTS, &format!("{}.toml", cut.id))
}

/// Returns a small drawing of a cut, with the reason and the setting of each harmful result. `cuts` differ from it only in their actions.
fn card(result: &MapResult, cut: &CutResult, cuts: &[&CutResult]) -> Markup {
    html! {
        article class={ "card " (cell::worst(cuts).class()) } {
            (drawing::partition(&result.machines, cut))
            div {
                h3 { (cut.title) }
                @if classes::is_hidden(cut) && cut.tier == Tier::Failovers { p.hidden-cut { (classes::HIDDEN) } }
                @for (words, cut) in cell::by_result(cuts) {
                    @let grade = Grade::of(cut);
                    p.result { span class={ "grade " (grade.class()) } { (grade.sign()) } " " (words) }
                    @if let Some((run, outcome)) = cut.worst_run() && !outcome.harm.is_empty() {
                        @for reason in &outcome.reasons { p { (code(reason)) } }
                        @for advice in &outcome.advice { p.advice { code { (advice.setting) } " " (code(&advice.effect)) } }
                        p.quiet {
                            @if outcome.advice.is_empty() { "No setting is known for this. " }
                            a href=(link(&run.directory, "report.html")) { "Its run" } " · "
                            a href=(scenario_link(cut)) { "the scenario that repeats it" }
                        }
                    }
                }
            }
        }
    }
}
