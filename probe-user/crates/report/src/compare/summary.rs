//! The summary of a comparison: what went wrong, the main rows of each table, and the worst figures.

use std::collections::BTreeSet;

use super::{
    overview::overview,
    short::{beside_the_table, conclusions, is_main},
    table::{MedianTable, all_runs, lacks_an_outage},
};
use crate::{
    Tone, WarnedRuns,
    document::{Block, Text, Verdict},
    figures,
    suite::tone,
    text::grouped,
};
use netsplit_history::Figures;
use netsplit_run::{
    compare::{ComparedRun, Comparison},
    suite::SuiteVerdict,
};
use netsplit_spec::document::{counted, in_a_row};

pub(super) fn blocks(comparison: &Comparison, tables: &[MedianTable<'_>]) -> Vec<Block> {
    let mut blocks = not_passed(comparison);
    blocks.extend(deviations_from_plan(comparison).into_iter().map(Block::paragraph));
    let valid = figures_that_count(comparison);
    if let Some(warned) = WarnedRuns::among(valid.iter().map(|&(name, figures)| (name.to_owned(), figures))) {
        blocks.push(Block::Paragraph(Text::with_code(&warned.with_next_step()).tone(Tone::Change)));
    }
    match overview(comparison) {
        Some(overview) => blocks.extend(overview),
        None => blocks.extend(tables.iter().flat_map(main_findings)),
    }
    let linked = valid.iter().map(|&(name, figures)| (name, Some(name), figures));
    blocks.push(Block::Figures(figures::worst(&linked)));
    blocks
}

pub(super) fn verdict_of(run: &ComparedRun) -> SuiteVerdict {
    run.verdict.map_or(SuiteVerdict::Error, SuiteVerdict::of_run)
}

/// Returns the directory and the figures of each run that counts.
fn figures_that_count(comparison: &Comparison) -> Vec<(&str, &Figures)> {
    let counted = all_runs(comparison).filter(|run| run.counts);
    counted.filter_map(|run| Some((run.directory.as_str(), run.figures.as_ref()?))).collect()
}

/// Says under which variants each verdict but PASS came, and gives the reason of its first run.
fn not_passed(comparison: &Comparison) -> Vec<Block> {
    let with_reason = all_runs(comparison)
        .filter_map(|run| Some((verdict_of(run), (&run.directory, run.reason.as_ref()?))));
    let mut blocks = Vec::new();
    for (verdict, runs) in grouped(with_reason) {
        let (name, reason) = runs[0];
        let word = Text::from(verdict.to_string()).tone(tone(verdict)).strong();
        let share = format!("  in {}. In {name}: ", share_by_variant(comparison, verdict));
        blocks.push(Block::Paragraph(word + share + Text::with_code(reason)));
    }
    blocks
}

/// Counts the runs with a verdict: `4 of 4 runs with action drop; 1 of 4 runs with action reject`.
fn share_by_variant(comparison: &Comparison, verdict: SuiteVerdict) -> String {
    let made = all_runs(comparison).count();
    if all_runs(comparison).all(|run| verdict_of(run) == verdict) {
        return format!("{made} of {}", counted(made, "run"));
    }
    let mut shares = Vec::new();
    for cell in &comparison.cells {
        let count = cell.runs.iter().filter(|run| verdict_of(run) == verdict).count();
        if count == 0 {
            continue;
        }
        let mut share = format!("{count} of {}", counted(cell.runs.len(), "run"));
        if comparison.cells.len() > 1 {
            let levels = comparison.factors.iter().zip(&cell.levels);
            let settings = levels.map(|(factor, level)| format!("{} {level}", factor.key));
            share = format!("{share} with {}", in_a_row(settings, "and"));
        }
        shares.push(share);
    }
    shares.join("; ")
}

fn deviations_from_plan(comparison: &Comparison) -> Vec<String> {
    let mut lines = Vec::new();
    let timings = timings_in_force(comparison);
    // Patroni can have changed timings that were not varied.
    if timings.len() > 1 {
        lines.push(format!("In force as ttl/loop_wait/retry_timeout: {}.", timings.join(", ")));
    }
    let (counted, made) = comparison.counted();
    let planned = comparison.cells.len() * comparison.repeat as usize;
    if made < planned {
        lines.push(format!("{made} of {planned} runs were made."));
    }
    if counted < made {
        lines.push(format!(
            "{} of {made} runs are left out: their cut hit nothing or let traffic through, or the run was not completed.",
            made - counted
        ));
    }
    if comparison.cells.iter().any(lacks_an_outage) {
        lines.push("Some runs have only a lower bound for an application's outage, or no result. Its row leaves them out.".to_owned());
    }
    if let Some(stopped) = &comparison.stopped {
        lines.push(format!("Some runs are missing: {stopped}."));
    }
    if comparison.interrupted {
        lines.push("It was interrupted.".to_owned());
    }
    lines
}

/// Returns each distinct set of timings, such as `30/10/10`.
fn timings_in_force(comparison: &Comparison) -> Vec<String> {
    let mut distinct = BTreeSet::new();
    for environment in &comparison.environments {
        let timings = environment.timings;
        distinct.insert(format!("{}/{}/{}", timings.ttl, timings.loop_wait, timings.retry_timeout));
    }
    distinct.into_iter().collect()
}

/// Shows the main rows of a table, and names the other rows that differ.
fn main_findings(table: &MedianTable<'_>) -> Vec<Block> {
    let mut blocks = Vec::new();
    let mut lines = conclusions(table);
    if !table.heading.is_empty() {
        lines.insert(0, Text::from(&table.heading).strong());
    }
    if !lines.is_empty() {
        let sentence = lines.remove(0);
        blocks.push(Block::Verdict(Verdict { word: String::new(), tone: Tone::Step, sentence, also: lines }));
    }
    let (main, others): (Vec<_>, Vec<_>) = table.rows.iter().partition(|row| is_main(&row.measure.name));
    if !main.is_empty() {
        blocks.push(table.block("Main medians", main));
        blocks.push(Block::Paragraph(
            Text::from("Each cell has the median of its runs, and their range.").small(),
        ));
    }
    blocks.push(Block::paragraph(beside_the_table(table)));
    let differing: Vec<_> =
        others.iter().filter(|row| row.larger).map(|row| row.measure.title.as_str()).collect();
    if !differing.is_empty() {
        blocks.push(Block::paragraph(format!("These differ, too: {}.", differing.join("; "))));
    }
    blocks
}
