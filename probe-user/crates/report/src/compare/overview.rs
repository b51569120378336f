//! The one table of a folder's comparison: a row for each scenario, and a column for each combination of settings.

use super::table::{counted_figures, counted_runs, lacks_an_outage, readings, spread};
use crate::{
    document::{Block, Table, Text},
    text::grouped,
};
use netsplit_base::clock::in_seconds;
use netsplit_check::verdict::{
    RunVerdict,
    figures::{InWords, all_rows},
};
use netsplit_history::{Figure, FigureKind, Figures};
use netsplit_run::compare::{Combination, Comparison, Factor, Spread, Unit};

const LEGEND: &str = "Each cell has the outage as the median of its runs, with the lowest and the highest value. Lost writes, \
    split brain and runs that did not pass follow, if there were any. The full report has all measures.";

pub(super) fn is_of_a_folder(comparison: &Comparison) -> bool {
    comparison.factors.last().is_some_and(|factor| factor.key == Factor::SCENARIO)
}

/// Returns the table and its legend, or `None` for the comparison of one scenario.
pub(super) fn overview(comparison: &Comparison) -> Option<[Block; 2]> {
    if !is_of_a_folder(comparison) {
        return None;
    }
    let (_, varied) = comparison.factors.split_last()?;
    let scenarios = grouped(comparison.cells.iter().filter_map(|cell| Some((cell.levels.last()?, cell))));
    let (_, first_row) = scenarios.first()?;
    let mut columns = vec![Factor::SCENARIO.to_owned()];
    columns.extend(first_row.iter().map(|cell| settings(varied, cell)));
    let mut table = Table::new("Settings against scenarios", columns.iter().map(String::as_str)).ruled();
    for (scenario, cells) in scenarios {
        let mut row = vec![scenario.clone()];
        for cell in cells {
            row.push(CellSummary::of(cell).map_or("no valid run".to_owned(), |outcome| outcome.in_words()));
        }
        table.add(row);
    }
    Some([Block::Table(table), Block::Paragraph(Text::from(LEGEND).small())])
}

fn settings(varied: &[Factor], cell: &Combination) -> String {
    let each = varied.iter().zip(&cell.levels).map(|(factor, level)| format!("{}={level}", factor.key));
    each.collect::<Vec<_>>().join(" ")
}

/// What the runs of one combination have shown. Only `runs` includes those that do not count.
struct CellSummary<'c> {
    outage: Option<&'c Spread>,
    worst_outage: Worst,
    application_outage: Option<&'c Spread>,
    lacks_application_outage: bool,
    lost_writes: Worst,
    /// The most writes that all clients together lost in one run.
    lost_anywhere: f64,
    split_brain: Worst,
    /// The worst value of each further figure that shows harm.
    other_harm: Vec<InWords<'c>>,
    runs: RunCounts,
}

/// The largest value of a figure in several runs.
#[derive(Default)]
struct Worst {
    value: f64,
    /// Whether a run has only a lower bound.
    is_lower_bound: bool,
    /// Whether a run leaves open if there was any harm.
    is_unknown_in_a_run: bool,
}

#[derive(Default)]
struct RunCounts {
    all: usize,
    failed: usize,
    not_acceptable: usize,
    unknown: usize,
    left_out: usize,
}

impl<'c> CellSummary<'c> {
    /// Returns `None` if no run counts.
    fn of(cell: &'c Combination) -> Option<Self> {
        counted_runs(cell).next()?;
        let lost_anywhere = readings(cell, "lost_anywhere").filter_map(|reading| reading.counted());
        let further_kinds = FigureKind::ALL.iter().filter(|kind| !FigureKind::MAIN.contains(kind));
        Some(Self {
            outage: cell.spreads.get("writes_stopped"),
            worst_outage: Worst::of(counted_figures(cell).map(Figures::outage_of_the_cluster)),
            application_outage: cell.spreads.get("application_outage"),
            lacks_application_outage: lacks_an_outage(cell),
            lost_writes: Worst::of(counted_figures(cell).map(|figures| &figures.lost_writes)),
            lost_anywhere: lost_anywhere.fold(0.0, f64::max),
            split_brain: Worst::of(counted_figures(cell).map(|figures| &figures.split_brain)),
            other_harm: further_kinds.filter_map(|kind| worst_harm(cell, *kind)).collect(),
            runs: RunCounts::of(cell),
        })
    }

    fn in_words(&self) -> String {
        [self.outages(), self.harm(), self.runs.exceptions()].concat().join("; ")
    }

    fn outages(&self) -> Vec<String> {
        let mut parts = vec![match self.outage {
            Some(outage) => format!("{}{}", self.worst_outage.bound(), spread(outage, Unit::Seconds)),
            None => "outage unknown".to_owned(),
        }];
        if let Some(outage) = self.application_outage {
            parts.push(format!("application back: {}", spread(outage, Unit::Seconds)));
        }
        if self.lacks_application_outage {
            parts.push("an application's outage unknown".to_owned());
        }
        parts
    }

    fn harm(&self) -> Vec<String> {
        let Self { lost_writes, lost_anywhere, split_brain, .. } = self;
        let mut parts = Vec::new();
        if lost_writes.value > 0.0 {
            parts.push(format!("{}{} lost in one run", lost_writes.bound(), lost_writes.value));
        }
        if *lost_anywhere > lost_writes.value {
            parts.push(format!("{lost_anywhere} lost by all clients together"));
        }
        if split_brain.value > 0.0 {
            parts.push(format!("split brain for {}{}", split_brain.bound(), in_seconds(split_brain.value)));
        }
        parts.extend(self.other_harm.iter().map(|row| format!("{}: {}", row.name, row.value())));
        if lost_writes.is_unknown_in_a_run {
            parts.push("lost writes unknown".to_owned());
        }
        if split_brain.is_unknown_in_a_run {
            parts.push("split brain unknown".to_owned());
        }
        parts
    }
}

fn worst_harm(cell: &Combination, kind: FigureKind) -> Option<InWords<'_>> {
    let harmful = counted_figures(cell).flat_map(all_rows).filter(|row| row.kind == kind && row.shows_harm());
    harmful.reduce(|worst, row| if row.figure.value > worst.figure.value { row } else { worst })
}

impl Worst {
    fn of<'f>(figures: impl Iterator<Item = &'f Figure>) -> Self {
        let mut worst = Self::default();
        for figure in figures {
            let value = figure.value.unwrap_or_default();
            worst.value = worst.value.max(value);
            worst.is_lower_bound |= figure.at_least;
            worst.is_unknown_in_a_run |= figure.is_open() && value == 0.0;
        }
        worst
    }

    fn bound(&self) -> &'static str {
        if self.is_lower_bound { "at least " } else { "" }
    }
}

impl RunCounts {
    fn of(cell: &Combination) -> Self {
        let mut counts = Self { all: cell.runs.len(), ..Self::default() };
        for run in &cell.runs {
            match run.verdict {
                _ if !run.counts => counts.left_out += 1,
                Some(RunVerdict::Fail) => counts.failed += 1,
                Some(RunVerdict::NotAcceptable) => counts.not_acceptable += 1,
                Some(RunVerdict::Unknown) => counts.unknown += 1,
                _ => {}
            }
        }
        counts
    }

    fn exceptions(&self) -> Vec<String> {
        let kinds = [
            (self.failed, "not as expected"),
            (self.not_acceptable, "not acceptable"),
            (self.unknown, "unknown"),
            (self.left_out, "left out"),
        ];
        let occurred = kinds.iter().filter(|(count, _)| *count > 0);
        occurred.map(|(count, words)| format!("{count} of {} {words}", self.all)).collect()
    }
}
