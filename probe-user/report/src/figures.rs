//! The three figures in the form that reports show: those of one run, or the worst of several.

mod run;

use super::{
    Tone,
    document::{Link, Tile},
    text::capitalised,
};
use netsplit_judge::{
    map::lost_writes,
    record::{Accepted, FigureKind, Figures, PlaceResult},
    verdict::figures::{InWords, all_rows, compare, lost_elsewhere, rows, waited_longer},
};

pub(crate) use run::of_run;

fn tone(row: &InWords<'_>) -> Tone {
    match row.figure.accepted {
        _ if row.is_about_pods() => Tone::Alarm,
        Accepted::No => Tone::Bad,
        Accepted::Unknown => Tone::Change,
        // A lost write is not good news, even if a reason makes it acceptable.
        Accepted::Yes if row.figure.value.is_none() || row.shows_harm() => Tone::Change,
        // Nothing says that it is acceptable.
        Accepted::Yes
            if row.figure.limit.is_none()
                && (row.figure.at_least || row.is_about_reads() || row.is_about_latency()) =>
        {
            Tone::Change
        }
        Accepted::Yes => Tone::Good,
    }
}

impl Tile {
    fn of(row: &InWords<'_>, note: String, needed: bool, link: Option<Link>) -> Self {
        let (name, value) = (capitalised(row.name), vec![(row.value(), String::new())]);
        Self { name, term: row.term, value, total: None, tone: tone(row), note, needed, link }
    }

    fn add_note(&mut self, also: String) {
        self.note = if self.needed { format!("{}; {also}", self.note) } else { also };
        self.needed = true;
    }

    /// Adds what clients met that the figure does not contain.
    fn with(mut self, also: Option<String>) -> Self {
        let Some(also) = also else { return self };
        self.add_note(also);
        if self.tone == Tone::Good {
            self.tone = Tone::Change;
        }
        self
    }
}

/// Returns the figures of a run whose result is not at hand. Each links to the report in its directory.
pub(super) fn of_find(figures: &Figures, directory: &str) -> Vec<Tile> {
    let mut also = [waited_longer(figures), lost_elsewhere(figures)].into_iter();
    let each = all_rows(figures).map(|row| {
        Tile::of(
            &row,
            row.figure.rests_on.clone(),
            row.figure.at_least,
            Some(Link::Report(directory.to_owned())),
        )
        .with(also.next().flatten())
        .with(if row.kind == FigureKind::Stranded {
            PlaceResult::in_words(&figures.places)
        } else {
            None
        })
    });
    each.collect()
}

/// Returns the worst of each figure over several runs. Each run has its name, its directory and its figures. Empty without runs.
pub(super) fn worst<'r>(
    runs: &(impl DoubleEndedIterator<Item = (&'r str, Option<&'r str>, &'r Figures)> + Clone),
) -> Vec<Tile> {
    let worst = |place: usize| {
        let unknown = runs.clone().filter(|(.., figures)| figures.each()[place].value.is_none()).count();
        // Of equal figures, take the first.
        let (name, directory, figures) =
            runs.clone().rev().max_by(|(.., one), (.., other)| compare(one, other, place))?;
        let elsewhere = match unknown {
            0 => None,
            1 => Some("unknown in 1 run".to_owned()),
            many => Some(format!("unknown in {many} runs")),
        };
        let rows = rows(figures);
        let row = &rows[place];
        if row.figure.value == Some(0.0) {
            let needed = elsewhere.is_some();
            let note = elsewhere.unwrap_or_else(|| "in every run".to_owned());
            return Some(Tile::of(row, note, needed, None));
        }
        let note: Vec<String> = std::iter::once(format!("worst in {name}")).chain(elsewhere).collect();
        let link = directory.map(|directory| Link::Report(directory.to_owned()));
        Some(Tile::of(row, note.join("; "), true, link))
    };
    let most_lost = runs.clone().rev().max_by_key(|(.., figures)| {
        figures
            .uncounted
            .iter()
            .fold((0, 0), |(lost, seen), met| (lost + met.lost_writes, seen + met.seen_then_lost))
    });
    let longest =
        |figures: &Figures| figures.uncounted.iter().filter_map(|met| met.outage).fold(0.0, f64::max);
    let longest_wait = runs.clone().rev().max_by(|one, other| longest(one.2).total_cmp(&longest(other.2)));
    let also = [
        longest_wait.and_then(|(name, _, figures)| Some(format!("in {name}, {}", waited_longer(figures)?))),
        most_lost.and_then(|(name, _, figures)| Some(format!("in {name}, {}", lost_elsewhere(figures)?))),
        None,
    ];
    let elsewhere: u64 =
        most_lost.iter().flat_map(|(.., figures)| &figures.uncounted).map(|met| met.lost_writes).sum();
    let three = also.into_iter().enumerate().filter_map(|(place, also)| {
        let mut figure = worst(place)?.with(also);
        if place == 1 && elsewhere > 0 {
            figure.total = most_lost_in_a_run(runs.clone().map(|(.., figures)| figures));
            "from applications".clone_into(&mut figure.value[0].1);
            figure.value.push((elsewhere.to_string(), "from other clients".to_owned()));
        }
        Some(figure)
    });
    three.chain(worst_of_others(runs.clone())).collect()
}

/// Returns what all clients together lost in the worst run.
fn most_lost_in_a_run<'r>(runs: impl Iterator<Item = &'r Figures> + Clone) -> Option<String> {
    let bound = if runs.clone().any(|figures| figures.lost_writes.is_open()) { "≥ " } else { "" };
    Some(format!("{bound}{} in one run", runs.map(lost_writes).reduce(f64::max)?))
}

/// Returns the worst run of each further figure that shows harm or stale reads, or is not known to be acceptable.
fn worst_of_others<'r>(runs: impl Iterator<Item = (&'r str, Option<&'r str>, &'r Figures)>) -> Vec<Tile> {
    let rows = runs.flat_map(|(name, directory, figures)| {
        all_rows(figures)
            .filter(|row| !run::repeats_the_rto(row, figures))
            .map(move |row| (row, name, directory))
    });
    let mut rows: Vec<_> = rows.filter(|(row, ..)| !FigureKind::MAIN.contains(&row.kind)).collect();
    let of_note = rows
        .iter()
        .filter(|(row, ..)| row.shows_harm() || row.is_about_reads() || row.figure.accepted != Accepted::Yes);
    let of_note: Vec<_> = of_note.map(|(row, ..)| row.kind).collect();
    rows.retain(|(row, ..)| of_note.contains(&row.kind));
    // A broken limit comes first, and an unknown value before 0.
    let rank = |row: &InWords<'_>| {
        (row.figure.accepted == Accepted::No, row.figure.value != Some(0.0) || row.figure.at_least)
    };
    let value = |row: &InWords<'_>| row.figure.value.unwrap_or_default();
    rows.sort_by(|(one, ..), (other, ..)| {
        other.name.cmp(one.name).then(rank(other).cmp(&rank(one))).then(value(other).total_cmp(&value(one)))
    });
    rows.dedup_by_key(|(row, ..)| row.name);
    let each = rows.iter().map(|(row, name, directory)| {
        let link = directory.map(|directory| Link::Report(directory.to_owned()));
        Tile::of(row, format!("worst in {name}"), true, link)
    });
    each.collect()
}

// TEMPORARY: these go when no result writes a format itself.
pub(crate) fn in_terminal(tiles: &[Tile], paint: crate::Paint) -> Vec<String> {
    crate::document::terminal::Terminal { paint, width: 100 }
        .block(&crate::document::Block::Figures(tiles.to_vec()), "")
}
pub(crate) fn in_markdown(_: &[Tile]) -> String {
    String::new()
}
pub(crate) fn in_html(_: &[Tile]) -> maud::Markup {
    maud::html! {}
}
