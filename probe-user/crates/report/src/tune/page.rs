//! `report.html` of a tuning: the answer, a plot, and links to the comparisons below it.

use maud::{Html, html};

use crate::{
    page::{Section, code, page, round_step, table},
    tune::{
        answer::{Answer, LACKED, State},
        row::{COLUMNS, LEGEND, Row, outage},
    },
};
use netsplit_run::tune::model::{Candidate, Goal};

const LEFT: f64 = 56.0;
const RIGHT: f64 = 620.0;
const TOP: f64 = 24.0;
const BOTTOM: f64 = 330.0;

pub fn html(answer: &Answer) -> String {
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
        p { "Patroni " (lab.patroni.as_deref().unwrap_or_default()) @for setting in lab.set.iter().chain(&lab.tags) { ", " code { (setting) } } "." }
    };
    let sections = [
        Section::new("measured", "What was measured", measured),
        Section::new("twin", "What it ran on", twin),
        Section::new("runs", "The runs", runs(answer)),
    ];
    page(&title, &header, &sections)
}

fn runs(answer: &Answer) -> Html {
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

/// The ranges of the plot's axes, in seconds. Both begin at 0.
#[derive(Clone, Copy)]
struct Scale {
    /// The interruption at the right edge.
    widest: f64,
    /// The outage at the top.
    highest: f64,
}

impl Scale {
    /// Makes room for the goal and all rows, with a margin.
    fn fitting(goal: &Goal, rows: &[Row]) -> Self {
        let (mut widest, mut highest) = (goal.survive_s, goal.outage_s);
        for row in rows {
            widest = widest.max(row.model_survives_s);
            highest = highest.max(row.model_outage_s).max(worst_outage_s(row).unwrap_or_default());
        }
        Self { widest: widest * 1.4, highest: highest * 1.1 }
    }

    fn x(self, interruption_s: f64) -> f64 {
        (LEFT + (RIGHT - LEFT) * interruption_s / self.widest).round()
    }

    fn y(self, outage_s: f64) -> f64 {
        (BOTTOM - (BOTTOM - TOP) * outage_s / self.highest).round()
    }
}

fn worst_outage_s(row: &Row) -> Option<f64> {
    row.worst_failover()?.outage_s
}

/// Returns round values from 0 to `most`, at most nine.
fn ticks(most: f64) -> Vec<f64> {
    let step = round_step((most / 8.0).max(1.0));
    (0..=8).map(|index| f64::from(index) * step).filter(|tick| *tick <= most).collect()
}

fn axes(scale: Scale) -> Html {
    html! {
        g.axis {
            @for tick in ticks(scale.widest) {
                @let x = scale.x(tick);
                line x1=(x) x2=(x) y1=(TOP) y2=(BOTTOM) {}
                text x=(x) y=(BOTTOM + 16.0) text-anchor="middle" { (tick) " s" }
            }
            @for tick in ticks(scale.highest) {
                @let y = scale.y(tick);
                line x1=(LEFT) x2=(RIGHT) y1=(y) y2=(y) {}
                text x=(LEFT - 6.0) y=(y + 4.0) text-anchor="end" { (tick) " s" }
            }
            text x="4" y="14" { "outage" }
            text x=(RIGHT) y=(BOTTOM + 36.0) text-anchor="end" { "interruption that is survived, by the model" }
        }
    }
}

/// Returns the points of the dashed line: for each interruption, the best worst case that the model allows.
fn model_limit(today: &Candidate, scale: Scale) -> String {
    let mut points = Vec::new();
    for step in 0..=200 {
        let interruption_s = scale.widest * f64::from(step) / 200.0;
        let outage_s = today.least_outage_s(interruption_s);
        if outage_s <= scale.highest {
            points.push(format!("{},{}", scale.x(interruption_s), scale.y(outage_s)));
        }
    }
    points.join(" ")
}

/// Draws a row's worst failover, with a line to the model's worst case. Draws nothing if the row has no measured failover.
fn dot(number: usize, row: &Row, scale: Scale) -> Html {
    let Some(outage_s) = worst_outage_s(row) else { return html! {} };
    let (x, y) = (scale.x(row.model_survives_s), scale.y(outage_s));
    let has_missed = row.runs.iter().any(|run| run.met == Some(false));
    let (colour, fill) = if has_missed {
        ("var(--fail)", "var(--ground)")
    } else if row.chosen {
        ("var(--good)", "var(--good)")
    } else {
        ("var(--link)", "var(--link)")
    };
    let (side, anchor) = if number.is_multiple_of(2) { (10.0, "start") } else { (-10.0, "end") };
    html! {
        path d={ "M" (x) " " (y) "V" (scale.y(row.model_outage_s)) "m-4 0h8" } stroke=(colour) {}
        circle cx=(x) cy=(y) r="5" stroke=(colour) stroke-width="2" fill=(fill) {}
        text x=(x + side) y=(y + 4.0) text-anchor=(anchor) {
            (number) @if row.changes.is_empty() { ": today" } @else if row.chosen { ": chosen" }
        }
    }
}

/// Plots the outage against the interruption that is survived.
fn plot(Answer { question, measured, .. }: &Answer) -> Html {
    let goal = &question.goal;
    let scale = Scale::fitting(goal, measured);
    let (goal_x, goal_y) = (scale.x(goal.survive_s), scale.y(goal.outage_s));
    html! {
        figure.strip style="max-width: 46rem" {
            figcaption { "The outage against the interruption that is survived" }
            svg viewBox="0 0 640 376" role="img" aria-label="A plot of the table above" {
                rect x=(goal_x) y=(goal_y) width=(RIGHT - goal_x) height=(BOTTOM - goal_y)
                    fill="var(--good)" fill-opacity=".13" {}
                text x=(RIGHT - 8.0) y=(BOTTOM - 8.0) text-anchor="end" { "your goals" }
                (axes(scale))
                polyline points=(model_limit(&question.today, scale)) fill="none" stroke="var(--quiet)" stroke-dasharray="5 4" {}
                @for (number, row) in (1..).zip(measured) { (dot(number, row, scale)) }
            }
        }
        p.quiet {
            "A dot is the worst failover of one row, and its line ends at the model's worst case. A hollow dot missed a goal. "
            "The dashed line is the best worst case that the model allows. The runs tried only an interruption of " (goal.survive_s) " s."
        }
    }
}
