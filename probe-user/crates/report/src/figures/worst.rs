//! The worst of each figure over several runs.

use std::cmp::Ordering;

use super::{is_unjudged, is_zero, others, run::repeats_the_rto};
use crate::{
    document::{Link, Tile},
    text::grouped,
};
use netsplit_check::verdict::figures::{InWords, all_rows, rows};
use netsplit_history::{Accepted, FigureKind, Figures};

#[derive(Clone, Copy)]
struct RunFigures<'r> {
    name: &'r str,
    directory: Option<&'r str>,
    figures: &'r Figures,
}

/// One figure of one run.
struct Sample<'r> {
    run: RunFigures<'r>,
    row: InWords<'r>,
}

impl RunFigures<'_> {
    fn link(self) -> Option<Link> {
        Some(Link::Report(self.directory?.to_owned()))
    }

    /// Returns what other clients met in this run, and the figure leaves out.
    fn others(self, kind: FigureKind) -> Option<Tile> {
        let met = others::met(kind, self.figures)?;
        Some(Tile { note: format!("in {}, {}", self.name, met.note), link: self.link(), ..met })
    }
}

/// Returns the worst of each figure over several runs. Each run has its name, its directory and its figures. Empty without runs.
///
/// The caller leaves out the runs that [have no results](crate::verdict::has_results).
pub(crate) fn worst<'r>(
    runs: &(impl DoubleEndedIterator<Item = (&'r str, Option<&'r str>, &'r Figures)> + Clone),
) -> Vec<Tile> {
    let runs: Vec<_> =
        runs.clone().map(|(name, directory, figures)| RunFigures { name, directory, figures }).collect();
    let (mut tiles, mut further) = (Vec::new(), Vec::new());
    for (index, kind) in FigureKind::MAIN.into_iter().enumerate() {
        let samples: Vec<_> = runs.iter().map(|&run| Sample { run, row: rows(run.figures)[index] }).collect();
        let Some(worst) = first_worst(&samples, by_judgement) else { continue };
        let mut tile = of_main_figure(worst, &samples);
        if let Some(met) = worst_for_other_clients(kind, &runs).and_then(|run| run.others(kind)) {
            further.extend(tile.add_others(&worst.row, met));
        }
        tiles.push(tile);
    }
    tiles.extend(of_further_figures(&runs));
    tiles.extend(further);
    tiles
}

/// Returns the greatest, and the first of equal ones.
fn first_worst<T>(all: &[T], compare: impl Fn(&T, &T) -> Ordering) -> Option<&T> {
    all.iter().rev().max_by(|one, other| compare(one, other))
}

/// Orders by the judgement, and then by the value. A 0 that is undecided hides no larger value of another run.
fn by_judgement(one: &Sample<'_>, other: &Sample<'_>) -> Ordering {
    let judgement = |row: &InWords<'_>| match row.figure.accepted {
        Accepted::Unknown if is_zero(row) => Accepted::Yes,
        accepted => accepted,
    };
    let value = |row: &InWords<'_>| row.figure.value.unwrap_or(-1.0);
    judgement(&one.row)
        .cmp(&judgement(&other.row))
        .then(value(&one.row).total_cmp(&value(&other.row)))
        .then(is_open_zero(&one.row).cmp(&is_open_zero(&other.row)))
}

fn is_open_zero(row: &InWords<'_>) -> bool {
    is_zero(row) && row.figure.at_least
}

fn of_main_figure(worst: &Sample<'_>, all: &[Sample<'_>]) -> Tile {
    let mut tile = if is_zero(&worst.row) {
        Tile::of(&worst.row, "in every run".to_owned(), false, None)
    } else {
        Tile::of(&worst.row, format!("worst in {}", worst.run.name), true, worst.run.link())
    };
    let unknown = all.iter().filter(|sample| sample.row.figure.value.is_none()).count();
    let open = all.iter().filter(|sample| is_open_zero(&sample.row)).count();
    for (doubt, count) in [("unknown", unknown), ("only a lower bound", open)] {
        match count {
            0 => {}
            1 => tile.add_note(format!("{doubt} in 1 run")),
            _ => tile.add_note(format!("{doubt} in {count} runs")),
        }
    }
    if is_unjudged(&worst.row)
        || unknown > 0
        || all.iter().any(|sample| sample.row.figure.accepted == Accepted::Unknown)
    {
        tile.remove_green();
    }
    tile
}

/// Returns the run that was worst for the clients that this figure leaves out.
fn worst_for_other_clients<'r>(kind: FigureKind, runs: &[RunFigures<'r>]) -> Option<RunFigures<'r>> {
    let wait = |run: &RunFigures<'_>| others::longest_wait(run.figures);
    let lost = |run: &RunFigures<'_>| (others::lost_writes(run.figures), others::vanished_rows(run.figures));
    match kind {
        FigureKind::Outage => first_worst(runs, |one, other| wait(one).total_cmp(&wait(other))).copied(),
        FigureKind::LostWrites => first_worst(runs, |one, other| lost(one).cmp(&lost(other))).copied(),
        _ => None,
    }
}

/// Returns the worst run of each further figure that shows harm or stale reads, or is not known to be acceptable.
fn of_further_figures(runs: &[RunFigures<'_>]) -> Vec<Tile> {
    let mut samples = Vec::new();
    for &run in runs {
        for row in all_rows(run.figures) {
            if !FigureKind::MAIN.contains(&row.kind) && !repeats_the_rto(&row, run.figures) {
                samples.push((row.name, Sample { run, row }));
            }
        }
    }
    let mut by_name = grouped(samples);
    by_name.sort_by(|(one, _), (other, _)| other.cmp(one));
    let mut tiles = Vec::new();
    for (_, samples) in by_name {
        if samples.iter().any(needs_a_look)
            && let Some(Sample { run, row }) = first_worst(&samples, by_breach)
        {
            let words = match (is_zero(row), row.figure.at_least) {
                (true, true) => "only a lower bound in",
                (true, false) => "in",
                (false, _) => "worst in",
            };
            tiles.push(Tile::of(row, format!("{words} {}", run.name), true, run.link()));
        }
    }
    tiles
}

fn needs_a_look(Sample { row, .. }: &Sample<'_>) -> bool {
    row.shows_harm() || row.is_about_reads() || row.figure.accepted != Accepted::Yes
}

/// Orders by value. But a broken limit is worst, and an unknown value is worse than an exact 0.
fn by_breach(one: &Sample<'_>, other: &Sample<'_>) -> Ordering {
    let rank =
        |row: &InWords<'_>| (row.figure.accepted == Accepted::No, !is_zero(row) || row.figure.at_least);
    let value = |row: &InWords<'_>| row.figure.value.unwrap_or_default();
    rank(&one.row).cmp(&rank(&other.row)).then(value(&one.row).total_cmp(&value(&other.row)))
}
