//! The result of a hunt, as it is written in `result.json`. It is a function of the hunt's journal.

use std::{cmp::Ordering, collections::HashSet};

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    Disruption, HarmTrials, HuntJournalEntry, HuntSettings, HuntTrial, RecipeCut, TrialOutcome, WorstHarm,
    finds,
    harm::{kind_in_words, kind_of_find},
    journal::tried,
    scenario::FindFacts,
    stored_harm::{self, StoredHuntHarm},
    system::hunted,
};
use crate::migration::as_meant_by_hunt;
use netsplit_base::consequence::Consequence;
use netsplit_history::{Accepted, Figure, FigureKind, Figures, Harm};
use netsplit_protocol::events::Environment;
use netsplit_spec::accept::Accept;

/// What a hunt tried and found.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct HuntResult {
    /// The hunt's own id: the name of its directory.
    pub id: String,
    /// When the hunt first began.
    #[schemars(with = "Option<String>", extend("format" = "date-time"))]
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
    pub harm: WorstHarm,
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
    #[serde(
        serialize_with = "stored_harm::serialize_optional",
        deserialize_with = "stored_harm::deserialize_optional"
    )]
    #[schemars(with = "Option<StoredHuntHarm>")]
    pub worst: Option<Harm>,
}

impl HuntResult {
    /// Calculates the result from the journal.
    pub fn of(id: &str, entries: &[HuntJournalEntry]) -> Self {
        let trials = tried(entries);
        let outcomes: Vec<_> = trials.iter().flat_map(|trial| &trial.outcome).collect();
        let JournalParts { begun, settings, environment, took_s } = JournalParts::of(entries);
        // The `sum` of no numbers is -0.0.
        let steps_s = outcomes.iter().fold(0.0, |sum, outcome| sum + outcome.steps_s);
        let all_s = trials.iter().fold(0.0, |sum, trial| sum + trial.took_s);
        let numbered = (1..).zip(finds(&trials));
        Self {
            id: id.to_owned(),
            begun,
            took_s,
            seed: settings.map_or(0, |settings| settings.seed),
            labs: settings.map_or(0, |settings| settings.labs),
            runs: outcomes.len(),
            errors: trials.len() - outcomes.len(),
            time: Spent { steps_s, around_s: all_s - steps_s },
            pause_s: median_pause_s(&outcomes),
            finds: numbered.map(|(number, found)| find(number, &found, environment, entries)).collect(),
            map: map(&trials),
            environment: environment.cloned(),
        }
    }

    /// Returns what the hunt says of the cluster. It has no answer without a run, or beside a run that netsplit could not make or judge.
    pub fn consequence(&self) -> Consequence {
        if !self.finds.is_empty() {
            Consequence::Harm
        } else if self.runs == 0 || self.errors > 0 {
            Consequence::Unknown
        } else {
            Consequence::Note
        }
    }
}

/// What a journal says besides its trials. A hunt that was continued has several parts.
#[derive(Default)]
struct JournalParts<'j> {
    /// When the first part began.
    begun: Option<Timestamp>,
    /// The settings of the first part.
    settings: Option<&'j HuntSettings>,
    /// The first environment.
    environment: Option<&'j Environment>,
    /// The time in seconds of all parts. A part that was killed has no last line, so its runs give its time.
    took_s: f64,
}

impl<'j> JournalParts<'j> {
    fn of(entries: &'j [HuntJournalEntry]) -> Self {
        let mut parts = Self::default();
        let mut earlier_parts_s = 0.0;
        let mut labs = 1;
        for entry in entries {
            match entry {
                HuntJournalEntry::Begun { at, settings, .. } => {
                    parts.begun.get_or_insert(*at);
                    parts.settings.get_or_insert(settings);
                    earlier_parts_s = parts.took_s;
                    labs = settings.labs.max(1);
                }
                HuntJournalEntry::On(environment) => {
                    parts.environment.get_or_insert(environment);
                }
                HuntJournalEntry::Tried(trial) => parts.took_s += trial.took_s / f64::from(labs),
                HuntJournalEntry::Ended { took_s } => parts.took_s = earlier_parts_s + took_s,
            }
        }
        parts
    }
}

fn median_pause_s(outcomes: &[&TrialOutcome]) -> Option<f64> {
    let mut pauses: Vec<_> = outcomes.iter().map(|outcome| outcome.pause_s).collect();
    pauses.sort_by(f64::total_cmp);
    pauses.get(pauses.len() / 2).copied()
}

/// Returns the worst broken figure of a kind of harm.
fn broken(figures: &Figures, harm: Harm) -> Option<(FigureKind, &Figure)> {
    let all = figures
        .all()
        .filter(|(kind, figure)| figure.accepted == Accepted::No && kind_of_find(kind.row().harm) == harm);
    all.min_by_key(|(kind, _)| kind.row().harm)
}

/// Describes the find with this number, from 1. `on` is the environment of the runs.
fn find(
    number: usize,
    found: &HarmTrials<'_>,
    on: Option<&Environment>,
    journal: &[HuntJournalEntry],
) -> Find {
    let &HarmTrials { harm, smallest, did, ran, .. } = found;
    let worst = WorstRun::of(found);
    let facts = FindFacts {
        harm,
        times: format!("Seen in {did} of {ran} runs"),
        lab: on.and_then(|on| on.lab.as_ref()),
        watchdog: on.is_some_and(|on| on.setup().watchdog == Some(true)),
        outage: on.and_then(|on| on.accept.as_ref()?.outage),
        limit: broken_limit(worst.figures, harm.kind),
    };
    let scenario = hunted(on.and_then(|on| on.system.as_ref())).scenario(smallest, Some(&facts));
    Find {
        id: format!("{number:02}-{}", kind_in_words(harm.kind).replace(' ', "-")),
        title: smallest.in_words(),
        harm: harm.clone(),
        did,
        ran,
        figures: worst.figures.clone(),
        directory: worst.trial.directory(),
        scenario: as_meant_by_hunt(journal, scenario).text(),
        variants: variants(found),
    }
}

/// The run of a find's smallest recipe that did the most harm.
struct WorstRun<'t> {
    trial: &'t HuntTrial,
    figures: &'t Figures,
}

impl<'t> WorstRun<'t> {
    /// Finds that run. Of equal runs, it takes the last.
    fn of(found: &HarmTrials<'t>) -> Self {
        let kind = found.harm.kind;
        let trials = found.trials.iter().filter(|trial| trial.recipe == *found.smallest);
        let runs = trials.filter_map(|trial| Some(Self { trial, figures: &trial.outcome.as_ref()?.figures }));
        let worst =
            runs.max_by(|a, b| a.amount(kind).partial_cmp(&b.amount(kind)).unwrap_or(Ordering::Equal));
        let Some(worst) = worst else { unreachable!("a find has a run") };
        worst
    }

    /// Returns the value of the broken figure that shows a harm. If no limit was broken, returns the main figure of that harm.
    fn amount(&self, harm: Harm) -> Option<f64> {
        match (broken(self.figures, harm), harm) {
            (Some((_, figure)), _) => figure.value,
            (None, Harm::WrongData) => self.figures.lost_writes.value,
            (None, Harm::SplitBrain) => self.figures.split_brain.value,
            (None, _) => self.figures.outage.value,
        }
    }
}

/// Returns the limit that a harm has broken. `None` for the main figures, which have expectations.
fn broken_limit(figures: &Figures, harm: Harm) -> Option<Accept> {
    let (kind, figure) = broken(figures, harm)?;
    if FigureKind::MAIN.contains(&kind) {
        return None;
    }
    let mut accept =
        Accept { because: Some("This is the limit of the hunt.".to_owned()), ..Accept::default() };
    kind.row().limit?.set(&mut accept, figure.limit?);
    Some(accept)
}

/// Returns each recipe of a find except the smallest, with its first run that did the harm.
fn variants(found: &HarmTrials<'_>) -> Vec<SimilarFind> {
    let mut seen = HashSet::from([found.smallest]);
    let mut variants = Vec::new();
    for trial in &found.trials {
        if seen.insert(&trial.recipe) {
            variants.push(SimilarFind { title: trial.recipe.in_words(), directory: trial.directory() });
        }
    }
    variants
}

fn map(trials: &[HuntTrial]) -> Vec<CutSummary> {
    let mut cells: Vec<CutSummary> = Vec::new();
    for trial in trials.iter().filter(|trial| trial.outcome.is_some()) {
        let kind = trial.harm().map(|harm| harm.kind);
        for step in &trial.recipe.0 {
            let Disruption::Cut(cut) = step.disruption else { continue };
            let index = cells.iter().position(|cell| cell.cut == cut).unwrap_or_else(|| {
                cells.push(CutSummary { cut, ran: 0, hurt: 0, worst: None });
                cells.len() - 1
            });
            let cell = &mut cells[index];
            cell.ran += 1;
            cell.hurt += usize::from(kind.is_some());
            cell.worst = cell.worst.into_iter().chain(kind).min();
        }
    }
    cells
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::made_up::hunt::sample;

    #[test]
    fn a_hunt_without_finds_is_good_only_if_each_run_has_a_result() {
        let harmful = HuntResult::of("hunt", &sample());
        assert_eq!(HuntResult { errors: 1, ..harmful.clone() }.consequence(), Consequence::Harm);
        for (runs, errors, consequence) in
            [(5, 0, Consequence::Note), (5, 1, Consequence::Unknown), (0, 0, Consequence::Unknown)]
        {
            let result = HuntResult { finds: Vec::new(), runs, errors, ..harmful.clone() };
            assert_eq!(result.consequence(), consequence, "{runs} runs, {errors} errors");
        }
    }

    #[test]
    fn the_runs_of_a_killed_part_give_its_time() {
        // Two labs make five runs of 40 s each, and the hunt ends after 300 s.
        let whole = sample();
        let (begun, killed, ended) = (&whole[..1], &whole[..6], &whole[6..]);
        for (parts, took_s) in [
            (vec![begun], "0"),
            (vec![killed], "100"),
            (vec![killed, ended], "300"),
            (vec![killed, begun, ended], "400"),
            (vec![begun, ended, killed], "400"),
        ] {
            assert_eq!(HuntResult::of("hunt", &parts.concat()).took_s.to_string(), took_s);
        }
        let Spent { steps_s, around_s } = HuntResult::of("hunt", begun).time;
        assert_eq!(format!("{steps_s} {around_s}"), "0 0");
    }
}
