//! The parts of a run's document that the command prints on a terminal.

use super::{
    document::{WHOLE_SUMMARY, document},
    happened, top,
};
use crate::{
    Paint,
    document::{Block, Text, terminal::Terminal},
    summary::{Detail, Summary},
    text::trimmed,
    timeline::{Line, is_main, timeline, timeline_of},
};
use netsplit_check::verdict::RunResult;

/// The width of tables, in columns.
const WIDTH: u16 = 140;

fn on(paint: Paint) -> Terminal {
    Terminal { paint, width: WIDTH }
}

/// Returns the whole report: the timeline, the details, and the summary.
pub fn terminal(result: &RunResult, paint: Paint) -> String {
    before_summary(result, paint) + &closing(result, paint)
}

/// Returns the title, the timeline and the details.
pub fn before_summary(result: &RunResult, paint: Paint) -> String {
    let title = Text::join([Text::from(&result.scenario).strong(), Text::from(&result.title)], "  ");
    let lines = if result.has_begun() { in_lines(&timeline(result), paint) } else { String::new() };
    format!("{}\n{lines}{}", on(paint).line("", &title), details(result, paint))
}

/// Returns the main changes of a run, after an empty line.
pub fn main_timeline(result: &RunResult, paint: Paint) -> String {
    in_lines(&timeline_of(result, is_main), paint)
}

fn in_lines(timeline: &[Line], paint: Paint) -> String {
    let table = Block::Table(happened::table_of(timeline, |_| None));
    format!("\n{}", trimmed(on(paint).block(&table, "  ")))
}

/// Returns all that stands between the timeline and the summary: expectations, clients, evidence, numbers and proof.
pub fn details(result: &RunResult, paint: Paint) -> String {
    if !result.has_begun() {
        return String::new();
    }
    let mut sections = document(result, &[]).sections;
    sections.retain(|section| ![happened::ID, WHOLE_SUMMARY].contains(&section.id));
    on(paint).sections(&sections)
}

/// Returns the summary, after an empty line: the verdict, the figures, how the cluster ended, and the explanations.
pub fn closing(result: &RunResult, paint: Paint) -> String {
    summary(result, paint, Detail::Whole)
}

/// Returns the same without what is minor. It leaves more out if only that makes the text one that `fits`.
pub fn first_screen(result: &RunResult, paint: Paint, fits: &dyn Fn(&str) -> bool) -> String {
    let mut details = vec![Detail::FirstScreen, Detail::Short, Detail::Shortest];
    if result.reasons.iter().filter(|reason| !reason.is_minor).count() <= 1 {
        details.push(Detail::Bare);
    }
    let fitting = details.into_iter().find(|detail| fits(&summary(result, Paint::Plain, *detail)));
    summary(result, paint, fitting.unwrap_or(Detail::FirstScreen))
}

fn summary(result: &RunResult, paint: Paint, detail: Detail) -> String {
    on(paint).summary(&top::blocks(&Summary::new(result, detail), None))
}
