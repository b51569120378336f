//! The result of a hunt, as it is written in `result.json`. It is a function of the hunt's journal.

use std::collections::HashSet;

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    Disruption, Harm, HarmKind, HarmTrials, HuntJournalEntry, RecipeCut, Trial, finds, journal::tried,
    scenario::FindFacts, system::hunted,
};
use netsplit_model::events::Environment;
use netsplit_record::{Accepted, Figure, FigureKind, Figures};

/// What a hunt tried and found.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct HuntResult {
    /// The hunt's own id: the name of its directory.
    pub id: String,
    /// When the hunt first began.
    pub begun: Option<Timestamp>,
    /// How long the hunt searched, in seconds. If the hunt was continued, this is the sum of all its parts.
    pub took_s: f64,
    /// The seed of the random choices.
    pub seed: u64,
    /// The number of labs that the hunt used at the same time.
    pub labs: u32,
    /// The number of runs that have an outcome.
    pub runs: usize,
    /// The number of runs that netsplit could not make or judge.
    pub errors: usize,
    /// How the labs spent their time, in seconds, all labs together.
    pub time: Spent,
    /// The longest time in seconds without an acknowledged write before netsplit did anything: the median of all runs. A high value shows
    /// that there were too many labs.
    pub pause_s: Option<f64>,
    /// Each harm that the hunt found, the worst first.
    pub finds: Vec<Find>,
    /// Each cut that the hunt tried, and the harm that it did.
    pub map: Vec<CutSummary>,
    /// The environment of the runs, such as the kernel, the versions and the timings.
    pub environment: Option<Environment>,
}

/// How the labs of a hunt spent their time.
#[derive(Clone, Copy, Debug, Default, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct Spent {
    /// The time in seconds for the steps of the runs. The cluster needs this time for its reactions.
    pub steps_s: f64,
    /// The time in seconds for everything else: observers, reports, and repairs of the labs.
    pub around_s: f64,
}

/// A harm that the hunt found: all trials that did the same harm in the same way.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct Find {
    /// The name of the scenario file that shows this harm, without `.toml`.
    pub id: String,
    /// The smallest recipe that did this harm, in words.
    pub title: String,
    /// The harm that the recipe does to the cluster.
    pub harm: Harm,
    /// The number of runs of the smallest recipe that did this harm.
    pub did: usize,
    /// The number of runs of the smallest recipe.
    pub ran: usize,
    /// The figures of the worst run of the smallest recipe.
    pub figures: Figures,
    /// The directory of the worst run of the smallest recipe.
    pub directory: String,
    /// The text of the scenario file that shows this harm.
    pub scenario: String,
    /// Other recipes that did the same harm, in the order in which the hunt found them.
    pub variants: Vec<SimilarFind>,
}

/// Another recipe that did the same harm.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct SimilarFind {
    /// The recipe in words.
    pub title: String,
    /// The directory of the first run of this recipe.
    pub directory: String,
}

/// A cut, and the worst harm of the runs with it. The recipes of these runs can also have other steps.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct CutSummary {
    /// The cut that the hunt tried.
    pub cut: RecipeCut,
    /// The number of runs with this cut.
    pub ran: usize,
    /// The number of runs with this cut that did harm.
    pub hurt: usize,
    /// The worst kind of harm in the runs with this cut. `null` if none did harm.
    pub worst: Option<HarmKind>,
}

impl HuntResult {
    /// Calculates the result from the journal.
    pub fn of(id: &str, entries: &[HuntJournalEntry]) -> Self {
        let trials = tried(entries);
        let environment = entries.iter().find_map(|entry| match entry {
            HuntJournalEntry::On(environment) => Some((**environment).clone()),
            _ => None,
        });
        let begun = entries.iter().find_map(|entry| match entry {
            HuntJournalEntry::Begun { at, settings } => Some((*at, settings)),
            _ => None,
        });
        let outcomes = || trials.iter().filter_map(|trial| trial.outcome.as_ref());
        let steps_s: f64 = outcomes().map(|outcome| outcome.steps_s).sum();
        let all_s: f64 = trials.iter().map(|trial| trial.took_s).sum();
        let mut pauses: Vec<_> = outcomes().map(|outcome| outcome.pause_s).collect();
        pauses.sort_by(f64::total_cmp);
        let took = entries.iter().filter_map(|entry| {
            if let HuntJournalEntry::Ended { took_s } = entry { Some(*took_s) } else { None }
        });
        Self {
            id: id.to_owned(),
            begun: begun.map(|(at, _)| at),
            took_s: took.sum(),
            seed: begun.map_or(0, |(_, settings)| settings.seed),
            labs: begun.map_or(0, |(_, settings)| settings.labs),
            runs: outcomes().count(),
            errors: trials.iter().filter(|trial| trial.outcome.is_none()).count(),
            time: Spent { steps_s, around_s: all_s - steps_s },
            pause_s: pauses.get(pauses.len() / 2).copied(),
            finds: finds(&trials)
                .iter()
                .enumerate()
                .map(|(index, found)| find(index, found, environment.as_ref()))
                .collect(),
            map: map(&trials),
            environment,
        }
    }
}

/// Returns the worst broken figure of a kind of harm.
fn broken(figures: &Figures, harm: HarmKind) -> Option<(FigureKind, &Figure)> {
    let all = figures.all().filter(|(kind, figure)| {
        figure.accepted == Accepted::No && HarmKind::nearest(kind.row().severity) == harm
    });
    all.min_by_key(|(kind, _)| kind.row().severity)
}

fn find(index: usize, found: &HarmTrials<'_>, on: Option<&Environment>) -> Find {
    let &HarmTrials { harm, smallest, did, ran, .. } = found;
    let runs = found.trials.iter().filter(|trial| trial.recipe == *smallest);
    let worst =
        runs.filter_map(|trial| Some((trial, &trial.outcome.as_ref()?.figures))).max_by(|(_, a), (_, b)| {
            let values = |figures: &Figures| {
                broken(figures, harm.kind).map_or(&figures.outage, |(_, figure)| figure).value
            };
            values(a).partial_cmp(&values(b)).unwrap_or(std::cmp::Ordering::Equal)
        });
    let Some((worst, figures)) = worst else { unreachable!("a find has a run") };
    let facts = FindFacts {
        harm,
        times: format!("Seen in {did} of {ran} runs"),
        lab: on.and_then(|on| on.lab.as_ref()),
        watchdog: on.is_some_and(|on| on.setup().watchdog == Some(true)),
        outage: on.and_then(|on| on.accept.as_ref()?.outage),
        limit: broken(figures, harm.kind).filter(|(kind, _)| !FigureKind::MAIN.contains(kind)).and_then(
            |(kind, figure)| {
                Some(format!(
                    "[accept]\n{}\nbecause = \"This is the limit of the hunt.\"",
                    kind.row().limit?.line(figure.limit?)
                ))
            },
        ),
    };
    let mut seen = HashSet::from([smallest]);
    let others = found.trials.iter().filter(|trial| seen.insert(&trial.recipe));
    let variants =
        others.map(|trial| SimilarFind { title: trial.recipe.in_words(), directory: trial.directory() });
    Find {
        id: format!("{:02}-{}", index + 1, harm.kind.to_string().replace(' ', "-")),
        title: smallest.in_words(),
        harm: harm.clone(),
        did,
        ran,
        figures: figures.clone(),
        directory: worst.directory(),
        scenario: hunted(on.and_then(|on| on.system.as_ref())).scenario(smallest, Some(&facts)),
        variants: variants.collect(),
    }
}

fn map(trials: &[Trial]) -> Vec<CutSummary> {
    let mut cells: Vec<CutSummary> = Vec::new();
    for trial in trials.iter().filter(|trial| trial.outcome.is_some()) {
        let kind = trial.harm().map(|harm| harm.kind);
        for step in &trial.recipe.0 {
            let Disruption::Cut(cut) = step.disruption else { continue };
            let place = cells.iter().position(|cell| cell.cut == cut).unwrap_or_else(|| {
                cells.push(CutSummary { cut, ran: 0, hurt: 0, worst: None });
                cells.len() - 1
            });
            let cell = &mut cells[place];
            cell.ran += 1;
            cell.hurt += usize::from(kind.is_some());
            cell.worst = cell.worst.into_iter().chain(kind).min();
        }
    }
    cells
}
