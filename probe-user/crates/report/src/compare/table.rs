//! The tables of a comparison: the first factor's levels are the columns, and each setting of the other factors has its own
//! table.

use crate::{
    document::{Block, Cell, Table, Text},
    text::grouped,
};
use netsplit_base::clock::in_seconds;
use netsplit_history::{Figure, Figures};
use netsplit_run::compare::Measure;
use netsplit_run::compare::{
    Combination, ComparedRun, Comparison, Difference, Given, Named, Reading, Spread, Strength, Unit,
};

pub(super) struct MedianTable<'c> {
    /// The key of the first factor.
    pub(super) factor: &'c str,
    /// The levels of the other factors in words; empty if there are none.
    pub(super) heading: String,
    pub(super) cells: Vec<&'c Combination>,
    /// One row for each measure that is not in `quiet`.
    pub(super) rows: Vec<Row<'c>>,
    /// The comparison of each pair of cells, for each measure that has a row.
    pub(super) differences: Vec<&'c Difference>,
    /// The sentences about the measures that are zero or have no value in all runs of the table.
    pub(super) quiet: Vec<String>,
}

/// A measure, and its value in each cell.
pub(super) struct Row<'c> {
    pub(super) measure: &'c Named,
    /// The values as text, in the order of the cells.
    pub(super) cells: Vec<String>,
    /// The differences as text.
    pub(super) differs: String,
    /// Whether any difference is larger than the noise.
    pub(super) larger: bool,
}

impl MedianTable<'_> {
    /// Makes a table of these rows. `label` describes it for screen readers.
    pub(super) fn block<'r>(&self, label: &str, rows: impl IntoIterator<Item = &'r Row<'r>>) -> Block {
        let mut columns = vec![self.factor];
        columns.extend(self.cells.iter().map(|cell| cell.level()));
        columns.push("differs");
        let mut table = Table::new(&self.label(label), columns);
        for row in rows {
            let differs = Text::from(&row.differs);
            let mut cells = vec![Cell::from(&row.measure.title)];
            cells.extend(row.cells.iter().map(|value| Cell { class: "nowrap", ..value.into() }));
            cells.push(if row.larger { differs.strong() } else { differs.small() }.into());
            table.add(cells);
        }
        Block::Table(table)
    }

    pub(super) fn row(&self, measure: &str) -> Option<&Row<'_>> {
        self.rows.iter().find(|row| row.measure.name == measure)
    }

    /// Adds the levels of the other factors to the name of a table or a picture.
    pub(super) fn label(&self, name: &str) -> String {
        if self.heading.is_empty() { name.to_owned() } else { format!("{name}, with {}", self.heading) }
    }
}

impl<'c> Row<'c> {
    fn of(measure: &'c Named, cells: &[&Combination], differences: &[&Difference]) -> Self {
        let value = |cell: &&Combination| match cell.spreads.get(&measure.name) {
            Some(values) => format!("{}{}", bound(cell, &measure.name), spread(values, measure.unit)),
            None => "–".to_owned(),
        };
        Self {
            measure,
            cells: cells.iter().map(value).collect(),
            differs: differs(differences),
            larger: differences.iter().any(|one| one.strength == Strength::Larger),
        }
    }
}

pub(super) fn median_tables(comparison: &Comparison) -> Vec<MedianTable<'_>> {
    let Some((first, others)) = comparison.factors.split_first() else { return Vec::new() };
    let by_others = comparison.cells.iter().map(|cell| (cell.levels.get(1..).unwrap_or_default(), cell));
    let mut tables = Vec::new();
    for (levels, cells) in grouped(by_others) {
        let settings = others.iter().zip(levels);
        let given: Vec<_> =
            settings.map(|(factor, level)| Given { key: factor.key.clone(), level: level.clone() }).collect();
        tables.push(table(comparison, &first.key, &given, cells));
    }
    tables
}

fn table<'c>(
    comparison: &'c Comparison,
    factor: &'c str,
    given: &[Given],
    cells: Vec<&'c Combination>,
) -> MedianTable<'c> {
    let (mut rows, mut differences, mut quiet) = (Vec::new(), Vec::new(), Vec::new());
    for measure in &comparison.measures {
        if cells.iter().all(|cell| is_quiet(cell, &measure.name)) {
            quiet.push((why_quiet(&cells, &measure.name), measure.title.as_str()));
            continue;
        }
        let of_row: Vec<_> = comparison
            .differences
            .iter()
            .filter(|one| one.measure == measure.name && one.factor == factor && one.given == given)
            .collect();
        rows.push(Row::of(measure, &cells, &of_row));
        differences.extend(of_row);
    }
    let heading = given.iter().map(|one| format!("{} {}", one.key, one.level)).collect::<Vec<_>>().join(", ");
    let quiet = grouped(quiet)
        .into_iter()
        .map(|(label, titles)| format!("{label}: {}.", titles.join(", ")))
        .collect();
    MedianTable { factor, heading, cells, rows, differences, quiet }
}

/// Says why a measure has no row.
fn why_quiet(cells: &[&Combination], measure: &str) -> &'static str {
    let values: Vec<_> = cells.iter().flat_map(|cell| readings(cell, measure)).collect();
    if values.is_empty() || values.contains(&&Reading::Nothing) {
        "No value in some or all runs, and else zero"
    } else if cells.iter().flat_map(|cell| figures_behind(cell, measure)).any(Figure::is_open) {
        "Zero as far as it was seen"
    } else {
        "Zero in all runs"
    }
}

pub(super) fn all_runs(comparison: &Comparison) -> impl Iterator<Item = &ComparedRun> {
    comparison.cells.iter().flat_map(|cell| &cell.runs)
}

/// Returns the runs that count. Reports take no result from the others.
pub(super) fn counted_runs(cell: &Combination) -> impl Iterator<Item = &ComparedRun> {
    cell.runs.iter().filter(|run| run.counts)
}

pub(super) fn counted_figures(cell: &Combination) -> impl Iterator<Item = &Figures> {
    counted_runs(cell).filter_map(|run| run.figures.as_ref())
}

/// Returns whether a measure is zero or unknown in all runs of a cell.
fn is_quiet(cell: &Combination, measure: &str) -> bool {
    readings(cell, measure).all(|reading| match reading {
        Reading::Number(number) => number.abs() < 1e-9,
        Reading::Never(_) => false,
        Reading::Nothing => true,
    })
}

/// Returns the figures behind a measure, in the runs that count.
pub(super) fn figures_behind<'c>(
    cell: &'c Combination,
    measure: &'c str,
) -> impl Iterator<Item = &'c Figure> {
    let measure = Measure::all().find(|known| known.name == measure);
    counted_figures(cell).filter_map(move |figures| measure?.figure_in(figures))
}

/// Returns the sign for a median of which some values are only lower bounds.
pub(super) fn bound(cell: &Combination, measure: &str) -> &'static str {
    if figures_behind(cell, measure).any(|figure| figure.at_least) { "≥ " } else { "" }
}

/// Returns a measure's readings in the runs that count.
pub(super) fn readings<'c>(cell: &'c Combination, measure: &'c str) -> impl Iterator<Item = &'c Reading> {
    counted_runs(cell).filter_map(move |run| run.readings.get(measure))
}

/// Returns whether a run that counts has no time for the outage of its applications.
pub(super) fn lacks_an_outage(cell: &Combination) -> bool {
    readings(cell, "application_outage").any(|reading| *reading == Reading::Nothing)
}

/// Lists the levels that differ by more than the noise, such as `drop from reset, reject`, or says why there are none.
fn differs(differences: &[&Difference]) -> String {
    let larger = differences.iter().filter(|one| one.strength == Strength::Larger);
    let others = grouped(larger.map(|one| (&one.one, one.other.as_str())));
    let all = |strength| !differences.is_empty() && differences.iter().all(|one| one.strength == strength);
    if !others.is_empty() {
        let words = others.iter().map(|(level, others)| format!("{level} from {}", others.join(", ")));
        words.collect::<Vec<_>>().join("; ")
    } else if all(Strength::Alike) {
        "alike".to_owned()
    } else if differences.is_empty() {
        "–".to_owned()
    } else if differences.iter().any(|one| one.strength == Strength::TooFew) {
        "too few runs to tell".to_owned()
    } else {
        "within the noise".to_owned()
    }
}

pub(super) fn number(number: f64, unit: Unit) -> String {
    match unit {
        Unit::Count => format!("{number:.0}"),
        Unit::SecondsUntil | Unit::Seconds => in_seconds(number),
    }
}

pub(super) fn median(spread: &Spread, unit: Unit) -> String {
    spread.median.map_or_else(|| "never".to_owned(), |median| number(median, unit))
}

/// Describes how often each combination runs.
pub fn each(times: u32) -> String {
    match times {
        1 => "once each".to_owned(),
        many => format!("{many} times each"),
    }
}

/// Returns the median, the least and the most. If the event did not happen in all runs, also says in how many it did.
pub(super) fn spread(spread: &Spread, unit: Unit) -> String {
    let bare = |one: f64| number(one, unit).trim_end_matches(" s").to_owned();
    let always = spread.happened == spread.runs;
    let range = match (spread.least, spread.most) {
        (Some(least), Some(most)) if bare(least) == bare(most) && always => String::new(),
        (Some(least), Some(most)) => {
            format!(" ({}–{})", bare(least), if always { bare(most) } else { "never".to_owned() })
        }
        _ => String::new(),
    };
    let happened = if always || spread.happened == 0 {
        String::new()
    } else {
        format!(", {} of {}", spread.happened, spread.runs)
    };
    format!("{}{range}{happened}", median(spread, unit))
}

#[cfg(test)]
mod tests {
    use super::*;

    const NEVER: f64 = f64::INFINITY;

    fn of(numbers: &[f64], unit: Unit) -> String {
        Spread::of(numbers).map_or_default(|one| spread(&one, unit))
    }

    #[test]
    fn a_spread_has_its_median_and_its_range() {
        let until = Unit::SecondsUntil;
        assert_eq!(of(&[21.0, 22.04, 24.1], until), "22.0 s (21.0–24.1)");
        assert_eq!(of(&[21.0, NEVER, 24.1], until), "24.1 s (21.0–never), 2 of 3");
        assert_eq!(of(&[NEVER, NEVER, 24.1], until), "never (24.1–never), 1 of 3");
        assert_eq!(of(&[NEVER, NEVER], until), "never");
        assert_eq!(of(&[0.0, 0.0], Unit::Count), "0");
        assert_eq!(of(&[2.0, 5.0, 3.0], Unit::Count), "3 (2–5)");
    }
}
