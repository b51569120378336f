//! The result of a comparison, which is the content of its `result.json`.

use std::collections::BTreeMap;

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    ComparisonJournalEntry, ComparisonSettings, Factor, Measure, Reading, SIGNIFICANCE, Spread, Unit,
    application,
    statistics::{chance, holm, least_chance},
    system::{are_alike, measures},
};
use netsplit_check::verdict::{RunResult, RunVerdict};
use netsplit_history::FigureKind;
use netsplit_history::Figures;
use netsplit_protocol::events::Environment;

pub(crate) const SCHEMA: u32 = 1;

/// The result of a comparison: its runs, and the differences between the combinations.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct Comparison {
    /// The version of this file format.
    pub schema: u32,
    /// The name of the comparison's directory.
    pub id: String,
    /// The scenario's id.
    pub scenario: String,
    /// The question that the scenario answers, in one line.
    pub title: String,
    /// More about the scenario.
    pub description: Option<String>,
    /// When the comparison began.
    #[schemars(with = "Option<String>", extend("format" = "date-time"))]
    pub begun: Option<Timestamp>,
    /// How long the comparison took, in seconds. `null` if netsplit was killed.
    pub took_s: Option<f64>,
    /// Whether the comparison was interrupted.
    pub interrupted: bool,
    /// Why the comparison ended early. `null` if it did not, or if it was interrupted.
    pub stopped: Option<String>,
    /// The factors: the settings that the comparison varied. Tables show the levels of the first factor side by side.
    pub factors: Vec<Factor>,
    /// The planned number of runs for each combination.
    pub repeat: u32,
    /// The seed for the random order of the runs. The same seed gives the same order.
    pub seed: u64,
    /// The number of labs that made runs in parallel.
    pub labs: u32,
    /// The clusters that the comparison ran on. Clusters with the same system, timings, versions and kind of lab have one entry.
    pub environments: Vec<Environment>,
    /// The measures: the numbers that netsplit compares.
    pub measures: Vec<Named>,
    /// The limit for `chance_holm`. If `chance_holm` is below this limit, the difference is larger than the noise.
    pub significance: f64,
    /// All combinations of the factors' levels, with their runs.
    pub cells: Vec<Combination>,
    /// The comparison of each pair of combinations that differ in only one factor, with one entry for each measure that both have.
    pub differences: Vec<Difference>,
}

/// A measure: a number that netsplit compares between runs.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct Named {
    /// The measure's name in files, such as `new_leader`.
    pub name: String,
    /// The measure's name in reports, such as `new leader`.
    pub title: String,
    /// The measure's unit.
    pub unit: Unit,
}

/// A combination: one level of each factor.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct Combination {
    /// The level of each factor, in the order of `factors`.
    pub levels: Vec<String>,
    /// The runs of this combination, in the order in which they began.
    pub runs: Vec<ComparedRun>,
    /// The statistics of the runs that count, by measure. A measure is left out if none of these runs has a value for it.
    pub spreads: BTreeMap<String, Spread>,
}

impl Combination {
    /// Returns the first factor's level, which names the column in tables.
    pub fn level(&self) -> &str {
        self.levels.first().map_or_default(String::as_str)
    }
}

/// A run of a comparison.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct ComparedRun {
    /// The number of this repetition of the combination, from 1.
    pub repetition: u32,
    /// The run's position among all runs, from 1, in the order in which they began.
    pub turn: usize,
    /// The name of the lab or cluster that the run used.
    pub lab: String,
    /// The run's directory, relative to the comparison's directory.
    pub directory: String,
    /// How long the run took, in seconds.
    pub took_s: f64,
    /// The run's verdict. `null` if the run has no record.
    pub verdict: Option<RunVerdict>,
    /// Why the verdict is not `pass`, or why the run has no record.
    pub reason: Option<String>,
    /// Whether the run counts in the statistics. It does not if it was interrupted, is invalid, ended with an error or has no record.
    pub counts: bool,
    /// The run's RTO, RPO and split brain, and whether they are acceptable. `null` if the run has no record.
    #[serde(default)]
    pub figures: Option<Figures>,
    /// The run's value for each measure.
    pub readings: BTreeMap<String, Reading>,
}

/// A factor that has the same level in both combinations.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct Given {
    /// The factor's name, such as `ttl`.
    pub key: String,
    /// The factor's level in both combinations.
    pub level: String,
}

/// The comparison of two combinations by one measure. The combinations differ in only one factor.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct Difference {
    /// The measure's name, such as `new_leader`.
    pub measure: String,
    /// The name of the factor in which the two combinations differ.
    pub factor: String,
    /// The levels of all other factors. They are the same in both combinations.
    pub given: Vec<Given>,
    /// The factor's level in the first combination.
    pub one: String,
    /// The factor's level in the second combination.
    pub other: String,
    /// The probability that chance alone causes a difference at least as large: the p-value of the two-sided Mann–Whitney U test.
    pub chance: f64,
    /// `chance` after Holm's correction for all pairs of this factor's levels, with the same measure and the same `given`.
    pub chance_holm: f64,
    /// How the difference compares with the noise.
    pub strength: Strength,
}

/// How a difference compares with the noise.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Strength {
    /// All runs of both combinations have the same value.
    Alike,
    /// The difference is larger than the noise.
    Larger,
    /// The difference is within the noise.
    Noise,
    /// There are too few runs: no difference could be larger than the noise.
    TooFew,
}

impl Comparison {
    /// Builds the result from the journal, which begins with [`ComparisonJournalEntry::Begun`], and from the runs by directory.
    pub fn of(id: &str, entries: &[ComparisonJournalEntry], runs: &BTreeMap<String, RunResult>) -> Self {
        let begun = entries.iter().find_map(|entry| match entry {
            ComparisonJournalEntry::Begun { at, settings } => Some((*at, settings.clone())),
            _ => None,
        });
        let (begun, settings) = begun.unzip();
        let settings = settings.unwrap_or_default();
        let Ending { took_s, interrupted, stopped } = Ending::read(entries);
        let measures = measures_of(runs);
        let cells: Vec<Combination> = (0..settings.cells.len())
            .map(|cell| cell_of(cell, &settings, entries, runs, &measures))
            .collect();
        Self {
            schema: SCHEMA,
            id: id.to_owned(),
            scenario: settings.scenario,
            title: settings.title,
            description: settings.description,
            begun,
            took_s,
            interrupted,
            stopped,
            differences: differences(&settings.factors, &cells, &measures),
            factors: settings.factors,
            repeat: settings.repeat,
            seed: settings.seed,
            labs: settings.labs,
            environments: distinct_environments(runs),
            measures: measures.iter().map(named).collect(),
            significance: SIGNIFICANCE,
            cells,
        }
    }

    /// Returns the number of runs that count, and of all runs.
    pub fn counted(&self) -> (usize, usize) {
        let runs = || self.cells.iter().flat_map(|cell| &cell.runs);
        (runs().filter(|run| run.counts).count(), runs().count())
    }
}

/// How a comparison ended.
struct Ending {
    /// `None` if netsplit was killed.
    took_s: Option<f64>,
    interrupted: bool,
    /// Why it ended early.
    stopped: Option<String>,
}

impl Ending {
    /// Reads the last end in the journal. A journal without one shows that netsplit was killed.
    fn read(entries: &[ComparisonJournalEntry]) -> Self {
        for entry in entries.iter().rev() {
            if let ComparisonJournalEntry::Ended { took_s, interrupted, stopped } = entry {
                return Self { took_s: Some(*took_s), interrupted: *interrupted, stopped: stopped.clone() };
            }
        }
        Self {
            took_s: None,
            interrupted: false,
            stopped: Some("netsplit was killed before it ended".to_owned()),
        }
    }
}

/// Returns the measures of the runs' system, and those of each further figure that a run has.
fn measures_of(runs: &BTreeMap<String, RunResult>) -> Vec<Measure> {
    let mut measures = measures(runs.values().find_map(|run| run.environment.as_ref()));
    if runs.values().any(|run| run.figures.cluster_outage.is_some()) {
        measures.extend(application::MEASURES);
    }
    for measure in super::further::MEASURES {
        let has_it = |run: &RunResult| measure.figure_in(&run.figures).is_some();
        // Without a limit, only the slow runs have a latency. Their median would mislead.
        let is_partial = measure.figure == Some(FigureKind::Latency) && !runs.values().all(has_it);
        if runs.values().any(has_it) && !is_partial {
            measures.push(*measure);
        }
    }
    measures
}

/// Returns the environments of the runs. Of those that are alike, it keeps the first.
fn distinct_environments(runs: &BTreeMap<String, RunResult>) -> Vec<Environment> {
    let mut environments: Vec<Environment> = Vec::new();
    for environment in runs.values().filter_map(|run| run.environment.as_ref()) {
        if !environments.iter().any(|known| are_alike(known, environment)) {
            environments.push(environment.clone());
        }
    }
    environments
}

fn named(measure: &Measure) -> Named {
    Named { name: measure.name.to_owned(), title: measure.title.to_owned(), unit: measure.unit }
}

fn cell_of(
    cell: usize,
    settings: &ComparisonSettings,
    entries: &[ComparisonJournalEntry],
    results: &BTreeMap<String, RunResult>,
    measures: &[Measure],
) -> Combination {
    let mut runs = Vec::new();
    for entry in entries {
        if let ComparisonJournalEntry::Ran { cell: of, repetition, turn, lab, directory, took_s, error } =
            entry
            && *of == cell
        {
            let result = results.get(directory);
            runs.push(ComparedRun {
                repetition: *repetition,
                turn: *turn,
                lab: lab.clone(),
                directory: directory.clone(),
                took_s: *took_s,
                verdict: result.map(|result| result.verdict),
                reason: error.clone().or_else(|| result?.reason.clone()),
                counts: result.is_some_and(|result| result.is_valid() && !result.interrupted),
                figures: result.map(|result| result.figures.clone()),
                readings: result.map_or_default(|result| readings(result, measures)),
            });
        }
    }
    runs.sort_by_key(|run| run.turn);
    let spread = |measure: &Measure| {
        let spread = Spread::of(&numbers(&runs, measure.name))?;
        Some((measure.name.to_owned(), spread))
    };
    Combination {
        levels: settings.cells[cell].clone(),
        spreads: measures.iter().filter_map(spread).collect(),
        runs,
    }
}

fn readings(result: &RunResult, measures: &[Measure]) -> BTreeMap<String, Reading> {
    measures.iter().map(|measure| (measure.name.to_owned(), measure.of(result))).collect()
}

/// Returns the values of a measure in the runs that count, in the form that the statistics need.
fn numbers(runs: &[ComparedRun], measure: &str) -> Vec<f64> {
    let counted = runs.iter().filter(|run| run.counts);
    counted.filter_map(|run| run.readings.get(measure)?.counted()).collect()
}

fn differences(factors: &[Factor], cells: &[Combination], measures: &[Measure]) -> Vec<Difference> {
    let mut all = Vec::new();
    // Two scenarios answer different questions.
    for (place, factor) in factors.iter().enumerate().filter(|(_, it)| it.key != Factor::SCENARIO) {
        for family in families(place, factor, cells) {
            for measure in measures {
                all.extend(of_family(place, factors, &family, measure.name));
            }
        }
    }
    all
}

/// Groups the combinations that differ in this factor alone, in the order of its levels.
fn families<'c>(place: usize, factor: &Factor, cells: &'c [Combination]) -> Vec<Vec<&'c Combination>> {
    let first = factor.levels.first();
    let heads = cells.iter().filter(|cell| cell.levels.get(place) == first);
    let like = |head: &'c Combination| {
        let same = move |cell: &&Combination| {
            let pairs = cell.levels.iter().zip(&head.levels).enumerate();
            pairs.filter(|(index, _)| *index != place).all(|(_, (one, other))| one == other)
        };
        cells.iter().filter(same).collect()
    };
    heads.map(like).collect()
}

/// Compares every pair of a family by one measure.
fn of_family(place: usize, factors: &[Factor], family: &[&Combination], measure: &str) -> Vec<Difference> {
    let mut tested = Vec::new();
    for (index, one) in family.iter().enumerate() {
        for other in &family[index + 1..] {
            let (a, b) = (numbers(&one.runs, measure), numbers(&other.runs, measure));
            if let Some(chance) = chance(&a, &b) {
                tested.push((*one, *other, chance, a, b));
            }
        }
    }
    let adjusted = holm(&tested.iter().map(|(_, _, chance, ..)| *chance).collect::<Vec<_>>());
    let count = tested.len();
    let given = |cell: &Combination| {
        let levels = factors.iter().zip(&cell.levels).enumerate().filter(|(index, _)| *index != place);
        levels.map(|(_, (factor, level))| Given { key: factor.key.clone(), level: level.clone() }).collect()
    };
    tested
        .into_iter()
        .zip(adjusted)
        .map(|((one, other, chance, a, b), chance_holm)| Difference {
            measure: measure.to_owned(),
            factor: factors[place].key.clone(),
            given: given(one),
            one: one.levels[place].clone(),
            other: other.levels[place].clone(),
            chance: millionths(chance),
            chance_holm: millionths(chance_holm),
            strength: strength(&a, &b, chance_holm, count),
        })
        .collect()
}

fn millionths(chance: f64) -> f64 {
    (chance * 1e6).round() / 1e6
}

fn strength(one: &[f64], other: &[f64], chance_holm: f64, pairs: usize) -> Strength {
    if one.iter().chain(other).all(|number| number.total_cmp(&one[0]).is_eq()) {
        Strength::Alike
    } else if chance_holm < SIGNIFICANCE {
        Strength::Larger
    } else if least_chance(one.len(), other.len(), pairs) >= SIGNIFICANCE {
        Strength::TooFew
    } else {
        Strength::Noise
    }
}
