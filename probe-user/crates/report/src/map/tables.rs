//! The tables with the result of each cut.

use super::{
    cell,
    grade::Grade,
    outcome::remarks,
    scenario_link,
    summary::{self, FlowRow},
};
use crate::{
    Tone,
    document::{Block, Cell, Link, Table, Text},
};
use netsplit_run::map::{CutResult, MapResult, MapTrial};

/// Drop, reject and reset.
const ACTIONS: usize = 3;

pub(super) fn flows(result: &MapResult) -> Vec<Block> {
    let rows = summary::flows(result);
    if rows.is_empty() {
        return Vec::new();
    }
    let columns = ["Who connects to whom", "drop", "reject", "reset", "drop, then the leader fails"];
    let mut table =
        Table { class: "cells actions", ..Table::new("The flows, and each action", columns).ruled() };
    for row in &rows {
        let mut cells = vec![title_of_flow(row).into()];
        cells.extend(row.cuts.iter().map(|cut| result_cell(cut)));
        if row.cuts.len() < ACTIONS {
            cells.push(quiet("only TCP has resets"));
        }
        cells.push(failover_cell(row.cuts[0]));
        table.add(cells).id = Some(row.cuts[0].id.clone());
    }
    vec![Block::Table(table), Block::Paragraph(key(result).small())]
}

pub(super) fn partitions(result: &MapResult) -> Block {
    let columns = ["Cut links", "drop", "then the leader fails"];
    let mut table = Table { class: "cells", ..Table::new("The partitions that were tried", columns).ruled() };
    for cut in summary::tried_partitions(result) {
        table.add([Cell::from(&cut.title), result_cell(cut), failover_cell(cut)]).id = Some(cut.id.clone());
    }
    Block::Table(table)
}

/// Explains the signs and the words that the cells have.
fn key(result: &MapResult) -> Text {
    let grades: Vec<_> = result.cuts.iter().map(Grade::of).collect();
    let used = Grade::EACH.into_iter().filter(|grade| grades.contains(grade));
    let signs = Text::join(used.map(|grade| format!("{} {}.", grade.sign(), grade.meaning())), " ");
    let words = "`*` is everyone, the machine itself included. A time is the longest in which clients could not write.";
    let has_idle = result.cuts.iter().any(is_idle);
    let idle = if has_idle { "idle: the cluster sent nothing there under the cut." } else { "" };
    Text::lines([signs, Text::with_code(words), idle.into()])
}

fn is_idle(cut: &CutResult) -> bool {
    cut.is_survived() && cut.worst_run().is_some_and(|(_, outcome)| outcome.is_idle)
}

fn title_of_flow(row: &FlowRow<'_>) -> Text {
    let mut lines = vec![Text::from(row.title())];
    if row.only_in_a_failover {
        lines.push(Text::from("seen only in a failover").small());
    }
    if row.actions_differ() {
        lines.push(Text::from("the actions differ").small().tone(Tone::Cut));
    }
    Text::lines(lines)
}

fn quiet(words: &str) -> Cell {
    Cell { class: "quiet", ..words.into() }
}

fn failover_cell(cut: &CutResult) -> Cell {
    match cut.at_next_failover() {
        Some(next) => result_cell(&next),
        None if Grade::of(cut) == Grade::Survived => quiet("not tried"),
        None => quiet("–"),
    }
}

/// Returns a cut's result with a link to the worst run. A second line has remarks, the other runs and the scenario.
fn result_cell(cut: &CutResult) -> Cell {
    let (words, second_line) = match (cut.worst_run(), cut.runs.last()) {
        (Some((worst, outcome)), _) => {
            let mut parts: Vec<_> = remarks(outcome).into_iter().map(Text::from).collect();
            for run in cut.runs.iter().filter(|run| run.has_begun && run.directory != worst.directory) {
                parts.push(Text::from(format!("also run {}", run.directory)).link(report(run)));
            }
            parts.push(scenario_link(cut));
            (Text::from(cell::of_cut(cut)).link(report(worst)), Text::join(parts, " · "))
        }
        (None, Some(last)) => {
            (Text::from("unknown").link(report(last)), Text::with_code(last.doubt().unwrap_or_default()))
        }
        (None, None) => (cell::of_cut(cut).into(), Text::default()),
    };
    let grade = Grade::of(cut);
    Cell { class: grade.class(), ..Text::lines([grade.mark(words), second_line.small()]).into() }
}

/// A run that never began has no report.
fn report(run: &MapTrial) -> Option<Link> {
    run.has_begun.then(|| Link::Report(run.directory.clone()))
}
