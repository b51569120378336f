//! The three figures in the form that reports show: those of one run, or the worst of several.

mod losses;
mod others;
mod run;
#[cfg(test)]
mod tests;
mod worst;

use super::{
    Tone,
    document::{Link, Tile, Weight},
    text::capitalised,
    verdict::is_noticed,
};
use netsplit_check::verdict::figures::{InWords, all_rows};
use netsplit_history::{Accepted, FigureKind, Figures, PlaceResult, WRITE_PAUSE};

pub(crate) use run::of_run;
pub(crate) use worst::worst;

/// A shorter RTO reads `0.0 s`.
const SHOWN_FROM_S: f64 = 0.05;

/// Returns whether a reader sees a 0. That can be a lower bound.
fn is_zero(row: &InWords<'_>) -> bool {
    match row.figure.value {
        Some(seconds) if row.kind == FigureKind::Outage => seconds < SHOWN_FROM_S,
        value => value == Some(0.0),
    }
}

/// Returns whether it is 2 s or more, and no limit says that this is acceptable.
fn is_unjudged(row: &InWords<'_>) -> bool {
    row.figure.limit.is_none() && row.figure.value >= Some(WRITE_PAUSE.as_secs_f64())
}

fn weight(row: &InWords<'_>) -> Weight {
    let harm = row.kind.row().harm;
    match (row.figure.accepted, row.kind) {
        (Accepted::No, _) => Weight::BreaksItsLimit(harm),
        (Accepted::Unknown, _) => Weight::Undecided(harm),
        _ if is_noticed(row) => Weight::Harm(harm),
        (_, kind) if FigureKind::MAIN.contains(&kind) => Weight::Main,
        _ => Weight::Further,
    }
}

fn tone(row: &InWords<'_>) -> Tone {
    let figure = row.figure;
    if row.is_about_pods() {
        return Tone::Alarm;
    }
    if figure.accepted == Accepted::No {
        return Tone::Bad;
    }
    let needs_a_limit = figure.at_least || row.is_about_reads() || row.is_about_latency();
    let is_in_doubt = figure.accepted == Accepted::Unknown
        || figure.value.is_none()
        || (needs_a_limit && figure.limit.is_none());
    // A lost write is not good news, even if a reason makes it acceptable.
    if !is_in_doubt && !row.shows_harm() {
        return Tone::Good;
    }
    if is_zero(row) { Tone::Step } else { Tone::Change }
}

impl Tile {
    fn of(row: &InWords<'_>, note: String, needed: bool, link: Option<Link>) -> Self {
        let (name, value) = (capitalised(row.name), row.value());
        Self {
            name,
            term: row.term,
            value,
            limit: None,
            weight: weight(row),
            tone: tone(row),
            note,
            needed,
            link,
            is_lost_by_others: false,
        }
    }

    fn add_note(&mut self, also: String) {
        self.note = if self.needed { format!("{}; {also}", self.note) } else { also };
        self.needed = true;
    }

    /// Makes it amber, unless it is worse.
    fn warn(&mut self) {
        if matches!(self.tone, Tone::Good | Tone::Step) {
            self.tone = Tone::Change;
        }
    }

    fn remove_green(&mut self) {
        if self.tone == Tone::Good {
            self.tone = Tone::Step;
        }
    }
}

/// Returns the figures of a run whose result is not at hand. Each links to the report in its directory.
pub(super) fn of_find(figures: &Figures, directory: &str) -> Vec<Tile> {
    let (mut tiles, mut further) = (Vec::new(), Vec::new());
    let link = Some(Link::Report(directory.to_owned()));
    for row in all_rows(figures) {
        let mut tile = Tile::of(&row, row.figure.rests_on.clone(), row.figure.at_least, link.clone());
        if let Some(met) = others::met(row.kind, figures) {
            further.extend(tile.add_others(&row, Tile { link: link.clone(), ..met }));
        }
        if row.kind == FigureKind::Stranded
            && let Some(places) = PlaceResult::in_words(&figures.places)
        {
            tile.add_note(places);
        }
        tiles.push(tile);
    }
    tiles.extend(further);
    tiles
}
