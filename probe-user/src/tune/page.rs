//! `report.html` of a tuning: the answer, a plot, and links to the comparisons below it.

use maud::{Markup, html};

use super::answer::{Answer, COLUMNS, LACKED, LEGEND, Row, State, outage};
use netsplit_report::page::{Section, code, page, round_step, table};

const LEFT: f64 = 56.0;
const RIGHT: f64 = 620.0;
const TOP: f64 = 24.0;
const BOTTOM: f64 = 330.0;

pub(crate) fn html(answer: &Answer) -> String {
    let (title, lab) = (format!("Settings for {}", answer.question.cluster), &answer.question.lab);
    let colour = match answer.state {
        State::Found if answer.measured.iter().any(|row| row.chosen && row.has_lost_writes()) => "change",
        State::Found => "pass",
        _ => "fail",
    };
    let header = html! {
        h1 { (title) }
        p.asked { (answer.goal()) }
        div.verdict.(colour) {
            p.sentence { (code(&answer.summary[0])) }
            @for line in &answer.summary[1..] { p.told { (code(line)) } }
        }
        @if !answer.question.lacks.is_empty() { p { (LACKED) } ul { @for it in &answer.question.lacks { li { (code(it)) } } } }
        @for (place, line) in answer.instructions() { p { (code(&place)) br; code { (line) } } }
        @if let Some(line) = &answer.confirm { p { (answer.how_to_confirm()) br; code { (line) } } }
    };
    let rows = html! { @for (number, row) in (1..).zip(&answer.measured) {
        @let [name, cells @ ..] = row.cells();
        tr { th.good[row.chosen] scope="row" { (number) ": " (name) } @for cell in cells { td.nowrap { (cell) } } }
    } };
    let measured = html! { p { (answer.today()) } (table("Settings that were measured", &COLUMNS, &rows)) p.quiet { (LEGEND) } (plot(answer)) };
    let twin = html! {
        p { "Patroni " (lab.patroni) @for setting in lab.set.iter().chain(&lab.tags) { ", " code { (setting) } } "." }
    };
    let sections = [
        Section::new("measured", "What was measured", measured),
        Section::new("twin", "What it ran on", twin),
        Section::new("runs", "The runs", runs(answer)),
    ];
    page(&title, &header, &sections)
}

fn runs(answer: &Answer) -> Markup {
    let rows = html! { @for row in &answer.measured { @for run in &row.runs {
        @let (comparison, name) = run.directory.split_once('/').unwrap_or_default();
        tr {
            th scope="row" { a href={ "./" (run.directory) "/report.html" } { (name) } }
            td { a href={ "./" (comparison) "/report.html" } { (row.name()) } }
            td.nowrap { (outage(Some(run))) }
            td.good[run.met == Some(true)].bad[run.met == Some(false)] {
                (run.met.map_or("unknown", |met| if met { "met" } else { "missed" }))
                @if let Some(reason) = &run.reason { ": " (code(reason)) }
            }
        }
    } } };
    table("Every run", &["run", "comparison", "outage", "goal"], &rows)
}

/// Plots the outage against the interruption that is survived.
fn plot(Answer { question, measured, .. }: &Answer) -> Markup {
    let (goal, worst) = (&question.goal, |row: &Row| row.worst_failover()?.outage_s);
    let widest = measured.iter().map(|row| row.model_survives_s).fold(goal.survive_s, f64::max) * 1.4;
    let highest = measured
        .iter()
        .map(|row| row.model_outage_s.max(worst(row).unwrap_or_default()))
        .fold(goal.outage_s, f64::max)
        * 1.1;
    let x = |seconds: f64| (LEFT + (RIGHT - LEFT) * seconds / widest).round();
    let y = |seconds: f64| (BOTTOM - (BOTTOM - TOP) * seconds / highest).round();
    let ticks = |most: f64| {
        (0..=8).map(move |it| f64::from(it) * round_step((most / 8.0).max(1.0))).filter(move |it| *it <= most)
    };
    let limit = (0..=200)
        .map(|step| widest * f64::from(step) / 200.0)
        .map(|it| (it, question.today.least_outage_s(it)));
    let limit: Vec<_> = limit
        .filter(|(_, least)| *least <= highest)
        .map(|(it, least)| format!("{},{}", x(it), y(least)))
        .collect();
    html! {
        figure.strip style="max-width: 46rem" {
            figcaption { "The outage against the interruption that is survived" }
            svg viewBox="0 0 640 376" role="img" aria-label="A plot of the table above" {
                rect x=(x(goal.survive_s)) y=(y(goal.outage_s)) width=(RIGHT - x(goal.survive_s)) height=(BOTTOM - y(goal.outage_s))
                    fill="var(--good)" fill-opacity=".13" {}
                text x=(RIGHT - 8.0) y=(BOTTOM - 8.0) text-anchor="end" { "your goals" }
                g.axis {
                    @for it in ticks(widest) {
                        line x1=(x(it)) x2=(x(it)) y1=(TOP) y2=(BOTTOM) {}
                        text x=(x(it)) y=(BOTTOM + 16.0) text-anchor="middle" { (it) " s" }
                    }
                    @for it in ticks(highest) {
                        line x1=(LEFT) x2=(RIGHT) y1=(y(it)) y2=(y(it)) {}
                        text x=(LEFT - 6.0) y=(y(it) + 4.0) text-anchor="end" { (it) " s" }
                    }
                    text x="4" y="14" { "outage" }
                    text x=(RIGHT) y=(BOTTOM + 36.0) text-anchor="end" { "interruption that is survived, by the model" }
                }
                polyline points=(limit.join(" ")) fill="none" stroke="var(--quiet)" stroke-dasharray="5 4" {}
                @for (number, row) in (1..).zip(measured) { @if let Some(seconds) = worst(row) {
                    @let at = x(row.model_survives_s);
                    @let has_missed = row.runs.iter().any(|run| run.met == Some(false));
                    @let colour = if has_missed { "var(--fail)" } else if row.chosen { "var(--good)" } else { "var(--link)" };
                    path d={ "M" (at) " " (y(seconds)) "V" (y(row.model_outage_s)) "m-4 0h8" } stroke=(colour) {}
                    circle cx=(at) cy=(y(seconds)) r="5" stroke=(colour) stroke-width="2" fill=(if has_missed { "var(--ground)" } else { colour }) {}
                    @let (side, anchor) = if number % 2 == 0 { (10.0, "start") } else { (-10.0, "end") };
                    text x=(at + side) y=(y(seconds) + 4.0) text-anchor=(anchor) {
                        (number) @if row.changes.is_empty() { ": today" } @else if row.chosen { ": chosen" }
                    }
                } }
            }
        }
        p.quiet {
            "A dot is the worst failover of one row, and its line ends at the model's worst case. A hollow dot missed a goal. "
            "The dashed line is the best worst case that the model allows. The runs tried only an interruption of " (goal.survive_s) " s."
        }
    }
}
