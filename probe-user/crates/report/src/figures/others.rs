//! What clients met that the RTO and the RPO leave out.

use super::is_zero;
use crate::{
    Tone,
    document::{Tile, Weight},
};
use netsplit_base::clock::in_seconds;
use netsplit_check::verdict::figures::{InWords, lost_elsewhere, waited_longer};
use netsplit_history::{FigureKind, Figures, Harm, WRITE_PAUSE};

const LOST_BY_OTHERS: &str = "Lost by other clients";

/// Returns the longest wait that the RTO leaves out, in seconds.
pub(super) fn longest_wait(figures: &Figures) -> f64 {
    figures.uncounted.iter().filter_map(|client| client.outage).fold(0.0, f64::max)
}

/// Returns the number of lost writes that the RPO leaves out.
pub(super) fn lost_writes(figures: &Figures) -> u64 {
    figures.uncounted.iter().map(|client| client.lost_writes).sum()
}

/// Returns the number of rows that clients had read, and that are gone.
pub(super) fn vanished_rows(figures: &Figures) -> u64 {
    figures.uncounted.iter().map(|client| client.seen_then_lost).sum()
}

/// Returns what this figure leaves out, as a tile of its own.
pub(super) fn met(kind: FigureKind, figures: &Figures) -> Option<Tile> {
    match kind {
        FigureKind::Outage => {
            let is_bound = figures.uncounted.iter().any(|met| met.outage.is_some() && met.outage_at_least);
            let at_least = if is_bound { "at least " } else { "" };
            let wait = format!("{at_least}{}", in_seconds(longest_wait(figures)));
            Some(amber("Other clients waited", "not in the RTO", wait, waited_longer(figures)?))
        }
        FigureKind::LostWrites => Some(of_losses(figures, lost_elsewhere(figures)?)),
        _ => None,
    }
}

/// Returns the tile of the lost writes that the RPO leaves out, or else that of the rows that were read and are gone.
pub(super) fn of_losses(figures: &Figures, note: String) -> Tile {
    let (name, number) = match lost_writes(figures) {
        0 => ("Rows read and then lost", vanished_rows(figures).to_string()),
        lost if figures.lost_writes.at_least => (LOST_BY_OTHERS, format!("at least {lost}")),
        lost => (LOST_BY_OTHERS, lost.to_string()),
    };
    Tile {
        weight: Weight::Harm(Harm::WrongData),
        is_lost_by_others: lost_writes(figures) > 0,
        ..amber(name, "not in the RPO", number, note)
    }
}

fn amber(name: &str, term: &'static str, value: String, note: String) -> Tile {
    let (name, weight) = (name.to_owned(), Weight::Harm(Harm::PartialOutage));
    Tile {
        name,
        term,
        value,
        limit: None,
        weight,
        tone: Tone::Change,
        note,
        needed: true,
        link: None,
        is_lost_by_others: false,
    }
}

impl Tile {
    /// Adds what other clients met as a warning. If the figure itself shows no harm, it gets none, and `others` is returned as a
    /// further tile. So are lost writes, because the RPO has only one number.
    pub(super) fn add_others(&mut self, row: &InWords<'_>, others: Self) -> Option<Self> {
        let is_short_pause = row.kind == FigureKind::Outage
            && row.figure.value.is_some_and(|seconds| seconds < WRITE_PAUSE.as_secs_f64());
        if is_zero(row) || is_short_pause || row.is_about_lost_writes() {
            if others.is_lost_by_others {
                "Lost by applications".clone_into(&mut self.name);
                // A reader must not take the other number for the RPO.
                self.weight = self.weight.min(Weight::Harm(Harm::StaleReads));
            }
            self.remove_green();
            return Some(others);
        }
        self.add_note(others.note);
        self.warn();
        None
    }
}
