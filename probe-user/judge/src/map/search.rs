//! Decides what a map tries next. A function of the journal, so a map can go on where it was stopped.

use std::{collections::HashMap, time::Duration};

use super::{
    Layout, MapJournalEntry, MapSettings, MapTrial, Shape, Survey, Tier, Times, cuts::TierCuts,
    journal::last_settings,
};

/// How many runs of a cut may show nothing, each time that a map begins or continues.
const MOST_DOUBTS: usize = 3;

/// How many runs a cut needs if it strands a place only for a short time. The chance of an election often decides how that ends.
const CLOSE_CALLS: usize = 4;

/// How many runs a cut needs if it leaves a leader alone that goes on. A race at the end of the cut decides whether its writes stay.
/// If they stay in half of the runs, as under Sentinel, one map in 256 misses the loss.
const LONE_LEADER_RUNS: usize = 8;

/// What a run needs beside its steps, before one is measured: observers, clients, the recovery, reports, and the lab.
const AROUND_S: u64 = 15;

/// The share of cuts that need a second run, before any is tried.
const USUAL_REPEATS: f64 = 0.3;

/// The cuts of a map, and their runs.
pub(super) struct Search {
    pub(super) tiers: Vec<(Tier, TierCuts)>,
    runs: HashMap<Shape, Runs>,
    machines: Layout,
}

/// The runs of one cut.
#[derive(Default)]
pub(super) struct Runs {
    pub(super) trials: Vec<MapTrial>,
    /// How many showed nothing since the map last began or continued.
    doubts: usize,
    is_under_way: bool,
    isolates_leader: bool,
}

impl Runs {
    /// Returns whether the cut has the runs that it needs: a calm one, several close calls, or else two.
    fn is_settled(&self) -> bool {
        let decided: Vec<_> = self.trials.iter().filter_map(MapTrial::decided).collect();
        let has_stranded = decided.iter().flat_map(|it| &it.figures.places).any(|place| place.stranded > 0.0);
        let leads_alone = self.isolates_leader && decided.iter().any(|it| it.is_calm());
        if (has_stranded || leads_alone) && !self.trials.iter().any(MapTrial::has_harm) {
            return decided.len() >= if leads_alone { LONE_LEADER_RUNS } else { CLOSE_CALLS };
        }
        decided.len() > 1 || decided.first().is_some_and(|only| only.is_calm())
    }

    fn needs_a_run(&self) -> bool {
        !self.is_settled() && self.doubts < MOST_DOUBTS
    }

    /// Returns whether the map is done with the cut, and has applied it.
    pub(super) fn is_finished(&self) -> bool {
        !self.needs_a_run() && self.trials.iter().any(|trial| trial.has_begun)
    }
}

impl Search {
    pub(super) fn of(survey: &Survey, entries: &[MapJournalEntry]) -> Self {
        let mut search = Self {
            tiers: Tier::EACH.map(|tier| (tier, survey.cuts(tier))).into(),
            runs: HashMap::new(),
            machines: survey.machines.clone(),
        };
        let hold_s = last_settings(entries).map_or(0, |settings| settings.times.hold_s);
        for entry in entries {
            match entry {
                MapJournalEntry::Begun { .. } => search.runs.values_mut().for_each(|runs| runs.doubts = 0),
                // A map can go on with longer cuts. Of a shorter cut, only its harm still holds.
                MapJournalEntry::Tried(trial) if trial.times.hold_s >= hold_s || trial.has_harm() => {
                    search.end((**trial).clone());
                }
                _ => {}
            }
        }
        search
    }

    pub(super) fn runs(&self, shape: &Shape) -> Option<&Runs> {
        self.runs.get(shape)
    }

    /// Returns whether the settings ask for a tier. Without a time limit, `all` is tried only if it is no larger than `links`.
    pub(super) fn wants(&self, tier: Tier, settings: &MapSettings) -> bool {
        if !settings.tiers.is_empty() {
            return settings.tiers.contains(&tier);
        }
        let size = |tier| self.tiers.iter().find(|(own, _)| *own == tier).map(|(_, cuts)| cuts.shapes.len());
        tier != Tier::All || settings.for_s.is_some() || size(Tier::All) <= size(Tier::Links)
    }

    fn wanted(&self, settings: &MapSettings) -> impl Iterator<Item = (Tier, &Shape)> {
        let tiers = self.tiers.iter().filter(|(tier, _)| self.wants(*tier, settings));
        tiers.flat_map(|(tier, cuts)| cuts.shapes.iter().map(|shape| (*tier, shape)))
    }

    /// Chooses the next cut and its times, and notes that it is under way. In a tier, all first runs come before the second ones.
    pub(super) fn begin(&mut self, settings: &MapSettings) -> Option<(Tier, Shape, Times)> {
        let open = self.wanted(settings).filter_map(|(tier, shape)| match self.runs(shape) {
            Some(runs) if runs.is_under_way || !runs.needs_a_run() => None,
            runs => Some((tier, runs.map_or(0, |runs| runs.trials.len()), shape)),
        });
        let (tier, _, shape) = open.min_by_key(|(tier, count, _)| (*tier, *count))?;
        let shape = shape.clone();
        let runs = self.runs.entry(shape.clone()).or_default();
        runs.is_under_way = true;
        // An outage that began late shows its length only under a longer cut.
        let was_too_short = |trial: &MapTrial| {
            trial
                .outcome
                .as_ref()
                .is_some_and(|outcome| !outcome.is_decided() && outcome.outage_reaches_the_end)
        };
        let times =
            if runs.trials.iter().any(was_too_short) { settings.times.longer() } else { settings.times };
        Some((tier, shape, times))
    }

    pub(super) fn end(&mut self, trial: MapTrial) {
        let runs = self.runs.entry(trial.shape.clone()).or_default();
        runs.is_under_way = false;
        runs.isolates_leader = trial.shape.isolates_leader(&self.machines);
        runs.doubts += usize::from(trial.decided().is_none());
        runs.trials.push(trial);
    }

    /// Returns how many of the wanted cuts need no further run, and how many there are.
    pub(super) fn progress(&self, settings: &MapSettings) -> (usize, usize) {
        let done =
            self.wanted(settings).filter(|(_, shape)| self.runs(shape).is_some_and(|it| !it.needs_a_run()));
        (done.count(), self.wanted(settings).count())
    }

    /// Estimates how long the cuts of a tier still take, from the runs so far.
    #[expect(clippy::cast_precision_loss, reason = "counts of runs are small")]
    pub(super) fn time_left(&self, tier: Tier, settings: &MapSettings) -> Duration {
        let Times { hold_s, after_s, .. } = settings.times;
        let trials = || self.runs.values().flat_map(|runs| &runs.trials);
        // The guess counts as much as a few runs, so that the first runs do not decide alone.
        let weight = f64::from(settings.labs);
        let guess_s = (hold_s + after_s + AROUND_S) as f64;
        let mean_s = (trials().map(|trial| trial.took_s).sum::<f64>() + weight * guess_s)
            / (trials().count() as f64 + weight);
        let begun = || self.runs.values().filter(|runs| !runs.trials.is_empty());
        let with_a_second = begun().filter(|runs| runs.trials.len() > 1 || runs.needs_a_run()).count() as f64;
        let repeats = (with_a_second + 20.0 * USUAL_REPEATS) / (begun().count() as f64 + 20.0);
        let shapes = self.tiers.iter().filter(|(own, _)| *own == tier).flat_map(|(_, cuts)| &cuts.shapes);
        let needed = shapes.map(|shape| match self.runs(shape) {
            Some(runs) if !runs.trials.is_empty() => f64::from(u8::from(runs.needs_a_run())),
            _ => 1.0 + repeats,
        });
        Duration::from_secs_f64((needed.fold(0.0, |sum, runs| sum + runs) / weight).ceil() * mean_s)
    }
}
