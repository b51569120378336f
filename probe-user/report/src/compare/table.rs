//! The tables of a comparison: the first factor's levels are the columns, and each setting of the other factors has its own
//! table.

use std::collections::BTreeSet;

use crate::{Paint, figures, suite::tone, system::meanings, text::grouped};
use netsplit_judge::compare::{
    Combination, Comparison, Difference, Given, Named, Reading, Spread, Strength, Unit,
};
use netsplit_judge::{record::Figure, suite::SuiteVerdict};
use netsplit_model::{clock::in_seconds, policy::Action};

pub(super) struct Section<'c> {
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

impl Section<'_> {
    pub(super) fn columns(&self) -> Vec<&str> {
        let levels = self.cells.iter().map(|cell| cell.level());
        [self.factor].into_iter().chain(levels).chain(["differs"]).collect()
    }
}

pub(super) fn sections(comparison: &Comparison) -> Vec<Section<'_>> {
    let Some(first) = comparison.factors.first() else { return Vec::new() };
    let by_others = comparison.cells.iter().map(|cell| (cell.levels.get(1..).unwrap_or_default(), cell));
    let given = |others: &[String]| -> Vec<Given> {
        let set = comparison.factors.iter().skip(1).zip(others);
        set.map(|(factor, level)| Given { key: factor.key.clone(), level: level.clone() }).collect()
    };
    let tables = grouped(by_others).into_iter();
    tables.map(|(others, cells)| table(comparison, &first.key, &given(others), cells)).collect()
}

fn table<'c>(
    comparison: &'c Comparison,
    factor: &'c str,
    given: &[Given],
    cells: Vec<&'c Combination>,
) -> Section<'c> {
    let (mut rows, mut all, mut quiet) = (Vec::new(), Vec::new(), Vec::new());
    for measure in &comparison.measures {
        if cells.iter().all(|cell| is_quiet(cell, &measure.name)) {
            let mut values = cells.iter().flat_map(|cell| readings(cell, &measure.name)).peekable();
            let is_zero =
                values.peek().is_some() && values.all(|reading| matches!(reading, Reading::Number(_)));
            let label =
                if is_zero { "Zero in all runs" } else { "No value in some or all runs, and else zero" };
            quiet.push((label, measure.title.as_str()));
            continue;
        }
        let differences = comparison.differences.iter();
        let differences: Vec<_> = differences
            .filter(|one| one.measure == measure.name && one.factor == factor && one.given == given)
            .collect();
        let words = |cell: &&Combination| {
            cell.spreads.get(&measure.name).map_or_else(
                || "–".to_owned(),
                |one| format!("{}{}", bound(cell, &measure.name), spread(one, measure.unit)),
            )
        };
        rows.push(Row {
            measure,
            cells: cells.iter().map(words).collect(),
            differs: differs(&differences),
            larger: differences.iter().any(|one| one.strength == Strength::Larger),
        });
        all.extend(differences);
    }
    let heading = given.iter().map(|one| format!("{} {}", one.key, one.level)).collect::<Vec<_>>().join(", ");
    let quiet = grouped(quiet)
        .into_iter()
        .map(|(label, titles)| format!("{label}: {}.", titles.join(", ")))
        .collect();
    Section { factor, heading, cells, rows, differences: all, quiet }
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
    let all = cell.runs.iter().filter(|run| run.counts).filter_map(|run| run.figures.as_ref());
    all.filter_map(move |figures| match measure {
        "writes_stopped" => Some(figures.outage_of_the_cluster()),
        "stranded" => figures.stranded.as_ref(),
        "unreplicated" => figures.unreplicated.as_ref(),
        "read_outage" => figures.read_outage.as_ref(),
        "two_primaries" => Some(&figures.split_brain),
        "writes_lost" | "lost_anywhere" => Some(&figures.lost_writes),
        _ => None,
    })
}

/// Returns the sign for a median of which some values are only lower bounds.
pub(super) fn bound(cell: &Combination, measure: &str) -> &'static str {
    if figures_behind(cell, measure).any(|figure| figure.at_least) { "≥ " } else { "" }
}

/// Returns a measure's readings in the runs that count.
pub(super) fn readings<'c>(cell: &'c Combination, measure: &'c str) -> impl Iterator<Item = &'c Reading> {
    cell.runs.iter().filter(|run| run.counts).filter_map(move |run| run.readings.get(measure))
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

/// Explains the comparison, and how to read its tables.
pub(super) fn introduction(comparison: &Comparison) -> Vec<String> {
    let varied =
        comparison.factors.iter().map(|factor| format!("{} ({})", factor.key, factor.levels.join(", ")));
    let mut lines = vec![format!(
        "Varied: {}. {} combinations, {}, in random order (seed {}), on {}.",
        varied.collect::<Vec<_>>().join(" × "),
        comparison.cells.len(),
        each(comparison.repeat),
        comparison.seed,
        if comparison.labs == 1 {
            "one cluster".to_owned()
        } else {
            format!("{} labs side by side", comparison.labs)
        },
    )];
    let actions = comparison.factors.iter().filter(|factor| factor.key == "action");
    lines.extend(actions.flat_map(|factor| &factor.levels).filter_map(|level| what_it_does(level)));
    lines.extend(warnings(comparison));
    lines
}

/// Says where the runs were not as planned.
pub(super) fn warnings(comparison: &Comparison) -> Vec<String> {
    let mut lines = Vec::from_iter(timings_in_force(comparison));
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

/// Names the timings if they differ. Patroni can have changed some that were not varied.
fn timings_in_force(comparison: &Comparison) -> Option<String> {
    let all = comparison.environments.iter().map(|on| on.timings);
    let all: BTreeSet<_> =
        all.map(|it| format!("{}/{}/{}", it.ttl, it.loop_wait, it.retry_timeout)).collect();
    (all.len() > 1)
        .then(|| format!("In force as ttl/loop_wait/retry_timeout: {}.", Vec::from_iter(all).join(", ")))
}

/// Describes the effect of an action, after its word.
fn what_it_does(action: &str) -> Option<String> {
    let (word, action) = Action::WORDS.iter().find(|(word, _)| *word == action)?;
    Some(format!("{word}: {}", action.effect()))
}

pub(super) fn worst(comparison: &Comparison) -> Vec<crate::document::Tile> {
    let runs = comparison.cells.iter().flat_map(|cell| &cell.runs).filter(|run| run.counts);
    let known = runs.filter_map(|run| {
        Some((run.directory.as_str(), Some(run.directory.as_str()), run.figures.as_ref()?))
    });
    figures::worst(&known)
}

/// Explains how to read the numbers.
pub(super) fn legend(comparison: &Comparison) -> String {
    format!(
        "Each number is the median of its runs, with the lowest and the highest value if \
        they differ; “2 of 5” says in how many runs it happened. Seconds count from the first packet that the cut hit; “never” did not happen \
        during the run, and ranks as later than any time. {}Reported differences have \
        p < 0.05: Mann–Whitney U, two-sided, after Holm for the pairs of levels in a row. Rows are not corrected for each other, so \
        one in twenty may differ by chance. “Within the noise” means no proven difference; “alike” means the same in all runs.",
        meanings(comparison.environments.first())
    )
}

/// Counts the runs of each verdict but PASS, and gives the reason of the first one.
pub(super) fn not_passed(comparison: &Comparison, paint: Paint) -> Vec<String> {
    let runs = || comparison.cells.iter().flat_map(|cell| &cell.runs);
    let unusual = runs().filter_map(|run| {
        Some((
            run.verdict.map_or(SuiteVerdict::Error, SuiteVerdict::of_run),
            (&run.directory, run.reason.as_ref()?),
        ))
    });
    let line = |(verdict, same): (SuiteVerdict, Vec<(&String, &String)>)| {
        let (word, (name, reason)) = (paint.tone(&verdict.to_string(), tone(verdict)), same[0]);
        format!("{word}  in {} of {} runs. In {name}: {reason}", same.len(), runs().count())
    };
    grouped(unusual).into_iter().map(line).collect()
}

/// Returns a line about the runs that count, and have a warning.
pub(super) fn warned(comparison: &Comparison) -> Option<String> {
    let runs = comparison.cells.iter().flat_map(|cell| &cell.runs).filter(|run| run.counts);
    let figures = runs.filter_map(|run| Some((run.directory.clone(), run.figures.as_ref()?)));
    Some(crate::WarnedRuns::among(figures)?.with_next_step())
}

/// Lists the runs that did not go as their scenario expects, or that do not count: one line each.
pub(super) fn exceptions(comparison: &Comparison) -> Vec<String> {
    let runs = comparison.cells.iter().flat_map(|cell| &cell.runs);
    let lines = runs.filter_map(|run| {
        let reason = run.reason.as_deref()?;
        let counts = if run.counts { "" } else { " (left out)" };
        Some(format!("{}{counts}: {reason}", run.directory))
    });
    lines.collect()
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
        Spread::of(numbers).map(|one| spread(&one, unit)).unwrap_or_default()
    }

    #[test]
    fn each_action_is_described_under_its_name() {
        for (word, _) in Action::WORDS {
            let text = what_it_does(word);
            assert_eq!(text.as_deref().and_then(|text| text.split(':').next()), Some(*word));
        }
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
