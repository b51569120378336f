//! The one table of a folder's comparison: a row for each scenario, and a column for each combination of settings.

use super::table::{lacks_an_outage, readings, spread};
use crate::text::grouped;
use netsplit_judge::{
    compare::{Combination, Comparison, Factor, Unit},
    record::{Figure, FigureKind, Figures},
    verdict::{RunVerdict, figures::all_rows},
};
use netsplit_model::clock::in_seconds;

pub(super) const LEGEND: &str = "Each cell has the outage as the median of its runs, with the lowest and the highest value. Lost writes, \
    split brain and runs that did not pass follow, if there were any.";

pub(super) struct Overview {
    pub(super) columns: Vec<String>,
    pub(super) rows: Vec<Vec<String>>,
}

/// Returns `None` for the comparison of one scenario.
pub(super) fn overview(comparison: &Comparison) -> Option<Overview> {
    let (last, varied) = comparison.factors.split_last().filter(|(last, _)| last.key == Factor::SCENARIO)?;
    let scenarios = grouped(comparison.cells.iter().filter_map(|cell| Some((cell.levels.last()?, cell))));
    let heading = |cell: &&Combination| {
        let settings =
            varied.iter().zip(&cell.levels).map(|(factor, level)| format!("{}={level}", factor.key));
        settings.collect::<Vec<_>>().join(" ")
    };
    let columns = [last.key.clone()].into_iter().chain(scenarios.first()?.1.iter().map(heading)).collect();
    let rows = scenarios
        .into_iter()
        .map(|(id, cells)| [id.clone()].into_iter().chain(cells.into_iter().map(in_words)).collect());
    Some(Overview { columns, rows: rows.collect() })
}

fn in_words(cell: &Combination) -> String {
    let counted = || cell.runs.iter().filter(|run| run.counts);
    if counted().next().is_none() {
        return "no valid run".to_owned();
    }
    let figures = || counted().filter_map(|run| run.figures.as_ref());
    let bound =
        |of: fn(&Figures) -> &Figure| if figures().any(|it| of(it).at_least) { "at least " } else { "" };
    let outage = cell
        .spreads
        .get("writes_stopped")
        .map(|it| format!("{}{}", bound(Figures::outage_of_the_cluster), spread(it, Unit::Seconds)));
    let mut parts = vec![outage.unwrap_or_else(|| "outage unknown".to_owned())];
    if let Some(outage) = cell.spreads.get("application_outage") {
        parts.push(format!("application back: {}", spread(outage, Unit::Seconds)));
    }
    if lacks_an_outage(cell) {
        parts.push("an application's outage unknown".to_owned());
    }
    let lost = figures().filter_map(|it| it.lost_writes.value).fold(0.0, f64::max);
    let anywhere = readings(cell, "lost_anywhere").filter_map(|it| it.counted()).fold(0.0, f64::max);
    let split = figures().filter_map(|it| it.split_brain.value).fold(0.0, f64::max);
    parts.extend((lost > 0.0).then(|| format!("{}{lost} lost in one run", bound(|it| &it.lost_writes))));
    if anywhere > lost {
        parts.push(format!("{anywhere} lost by all clients together"));
    }
    parts.extend(
        (split > 0.0)
            .then(|| format!("split brain for {}{}", bound(|it| &it.split_brain), in_seconds(split))),
    );
    for kind in FigureKind::ALL.iter().filter(|kind| !FigureKind::MAIN.contains(kind)) {
        let rows = figures().flat_map(all_rows).filter(|row| row.kind == *kind && row.shows_harm());
        let worst = rows.reduce(|worst, row| if row.figure.value > worst.figure.value { row } else { worst });
        parts.extend(worst.map(|row| format!("{}: {}", row.name, row.value())));
    }
    let is_open = |figure: &Figure| figure.value.is_none_or(|value| value == 0.0 && figure.at_least);
    parts.extend(figures().any(|it| is_open(&it.lost_writes)).then(|| "lost writes unknown".to_owned()));
    parts.extend(figures().any(|it| is_open(&it.split_brain)).then(|| "split brain unknown".to_owned()));
    let with = |verdict| counted().filter(|run| run.verdict == Some(verdict)).count();
    for (count, words) in [
        (with(RunVerdict::Fail), "not as expected"),
        (with(RunVerdict::NotAcceptable), "not acceptable"),
        (with(RunVerdict::Unknown), "unknown"),
        (cell.runs.len() - counted().count(), "left out"),
    ] {
        parts.extend((count > 0).then(|| format!("{count} of {} {words}", cell.runs.len())));
    }
    parts.join("; ")
}
