//! Decides what a map tries next. A function of the journal, so a map can go on where it was stopped.

use std::{collections::HashMap, time::Duration};

use super::{
    LeaderLoss, MapHarm, MapJournalEntry, MapSettings, MapTrial, Shape, Survey, Tier, Times,
    cuts::TierCuts,
    failover::UsualFailover,
    runs::{MOST_WITHOUT_CUT, Runs, WITHOUT_CUT},
};
use crate::hunt::CutAction;

/// What a run needs beside its steps, before one is measured: observers, clients, the recovery, reports, and the lab.
const AROUND_S: u64 = 15;

/// The share of cuts that need a second run, before any is tried.
const USUAL_REPEATS: f64 = 0.3;

/// The share of cuts that get runs in the tier `failovers`, and the further runs that each then needs.
const USUAL_SURVIVALS: f64 = 0.55;
const USUAL_FAILOVER_REPEATS: f64 = 2.0;

/// The cuts of a map, and their runs.
pub(super) struct Search<'s> {
    /// The tier `failovers` has no cuts of its own.
    pub(super) tiers: Vec<(Tier, TierCuts)>,
    runs: HashMap<Tier, HashMap<Shape, Runs>>,
    survey: &'s Survey,
    settings: &'s MapSettings,
}

impl<'s> Search<'s> {
    pub(super) fn of(survey: &'s Survey, settings: &'s MapSettings, entries: &[MapJournalEntry]) -> Self {
        let tiers = Tier::EACH.map(|tier| (tier, survey.cuts(tier))).into();
        let mut search = Self { tiers, runs: HashMap::new(), survey, settings };
        for entry in entries {
            match entry {
                MapJournalEntry::Begun { .. } => {
                    search.runs.values_mut().flat_map(HashMap::values_mut).for_each(|runs| runs.doubts = 0);
                    if !search.usual_failover().was_seen() {
                        *search.runs_mut(Tier::Failovers, &Shape::NO_CUT) = Runs::NONE;
                    }
                }
                // A map can go on with longer cuts. Of a shorter cut, only its harm still holds.
                MapJournalEntry::Tried(trial)
                    if trial.times.hold_s >= settings.times.hold_s || trial.has_harm() =>
                {
                    search.end((**trial).clone());
                }
                _ => {}
            }
        }
        search
    }

    pub(super) fn runs(&self, tier: Tier, shape: &Shape) -> &Runs {
        self.runs.get(&tier).and_then(|runs| runs.get(shape)).unwrap_or(const { &Runs::NONE })
    }

    fn runs_mut(&mut self, tier: Tier, shape: &Shape) -> &mut Runs {
        self.runs.entry(tier).or_default().entry(shape.clone()).or_insert(Runs::NONE)
    }

    /// Returns the runs that lose the leader without a cut.
    pub(super) fn without_cut(&self) -> &Runs {
        self.runs(Tier::Failovers, &Shape::NO_CUT)
    }

    pub(super) fn usual_failover(&self) -> UsualFailover {
        UsualFailover::of(&self.without_cut().trials)
    }

    /// Returns whether the settings ask for a tier. Without a time limit, `all` is tried only if it is no larger than `links`.
    pub(super) fn wants(&self, tier: Tier) -> bool {
        if !self.settings.tiers.is_empty() {
            return self.settings.tiers.contains(&tier);
        }
        match tier {
            Tier::Flows | Tier::Links => true,
            Tier::Failovers => self.settings.leader_loss == Some(LeaderLoss::PowerOff),
            Tier::All => {
                self.settings.for_s.is_some() || self.cuts(tier).count() <= self.cuts(Tier::Links).count()
            }
        }
    }

    fn cuts(&self, tier: Tier) -> impl Iterator<Item = (Tier, &Shape)> {
        let own = self.tiers.iter().filter(move |(own, _)| *own == tier);
        own.flat_map(|(tier, cuts)| cuts.shapes.iter().map(|shape| (*tier, shape)))
    }

    /// Returns the cuts from which the tier `failovers` takes the survived ones. By itself, it has those of both tiers.
    fn drops(&self) -> impl Iterator<Item = (Tier, &Shape)> {
        let is_alone = !self.wants(Tier::Flows) && !self.wants(Tier::Links);
        let tiers = [Tier::Flows, Tier::Links].into_iter().filter(move |tier| is_alone || self.wants(*tier));
        tiers.flat_map(|tier| self.cuts(tier)).filter(|(_, shape)| shape.action() == CutAction::Drop)
    }

    /// Returns whether the map has given up on seeing a failover without a cut.
    fn lacks_usual_failover(&self) -> bool {
        !self.without_cut().needs_a_run() && !self.usual_failover().was_seen()
    }

    /// Returns what a tier has to try, as far as that is known by now.
    fn work(&self, tier: Tier) -> Vec<(Tier, &Shape)> {
        if tier != Tier::Failovers {
            return self.cuts(tier).collect();
        }
        let mut work = vec![(tier, const { &Shape::NO_CUT })];
        if !self.lacks_usual_failover() {
            work.extend(self.drops().filter(|(own, _)| !self.wants(*own)));
            let survived = self.drops().filter(|(own, shape)| self.runs(*own, shape).can_be_latent());
            work.extend(survived.map(|(_, shape)| (tier, shape)));
        }
        work
    }

    fn wanted(&self) -> impl Iterator<Item = (Tier, &Shape)> {
        Tier::EACH.into_iter().filter(|tier| self.wants(*tier)).flat_map(|tier| self.work(tier))
    }

    pub(super) fn is_complete(&self, tier: Tier) -> bool {
        let mut work = self.work(tier);
        if tier == Tier::Failovers {
            if self.lacks_usual_failover() {
                return false;
            }
            // Further runs without a cut can only take a finding back.
            if self.has_first_runs_without_cut() {
                work.retain(|(_, shape)| **shape != Shape::NO_CUT);
            }
            work.extend(self.drops());
        }
        let has_more = |tier| self.tiers.iter().any(|(own, cuts)| *own == tier && cuts.has_more);
        work.into_iter().all(|(tier, shape)| !has_more(tier) && self.runs(tier, shape).is_finished())
    }

    /// Returns whether a run is under way after which several others can begin.
    pub(super) fn will_have_work(&self) -> bool {
        self.without_cut().is_under_way
    }

    /// Returns the place of a cut's next run in the queue. A repetition waits for the first runs of the next rank.
    fn turn(&self, tier: Tier, shape: &Shape) -> impl Ord + use<> {
        let runs = self.runs(tier, shape).trials.len();
        let rank = shape.rank(&self.survey.machines) + runs.min(1);
        (*shape != Shape::NO_CUT, tier == Tier::All, rank, runs, tier != Tier::Failovers)
    }

    /// Chooses the next cut and its times, and notes that it is under way.
    pub(super) fn begin(&mut self) -> Option<(Tier, Shape, Times)> {
        let is_compared = |tier, shape: &Shape| tier == Tier::Failovers && *shape != Shape::NO_CUT;
        let can_begin = |(tier, shape): &(Tier, &Shape)| {
            let runs = self.runs(*tier, shape);
            let waits = is_compared(*tier, shape)
                && self.without_cut().needs_a_run()
                && !self.has_first_runs_without_cut();
            runs.needs_a_run() && !runs.is_under_way && !waits
        };
        let (tier, shape) =
            self.wanted().filter(can_begin).min_by_key(|(tier, shape)| self.turn(*tier, shape))?;
        let (shape, mut times) = (shape.clone(), self.settings.times);
        if is_compared(tier, &shape) {
            times = self.usual_failover().times(times);
        }
        let runs = self.runs_mut(tier, &shape);
        runs.is_under_way = true;
        // An outage that began late shows its length only under a longer cut.
        let mut outcomes = runs.trials.iter().flat_map(|trial| &trial.outcome);
        if outcomes.any(|outcome| !outcome.is_decided() && outcome.outage_reaches_the_end) {
            times = times.longer();
        }
        Some((tier, shape, times))
    }

    pub(super) fn end(&mut self, trial: MapTrial) {
        if trial.shape == Shape::NO_CUT
            && let Some(outcome) = trial.recovered()
        {
            for (shape, runs) in self.runs.entry(Tier::Failovers).or_default() {
                if *shape != Shape::NO_CUT {
                    runs.take_back(outcome);
                }
            }
        }
        let (survey, tier) = (self.survey, trial.tier);
        self.runs_mut(tier, &trial.shape).add(trial, survey);
        if tier == Tier::Failovers && self.may_be_usual_by_chance() {
            self.runs_mut(tier, &Shape::NO_CUT).is_settled = false;
        }
    }

    fn has_first_runs_without_cut(&self) -> bool {
        self.without_cut().decided().count() >= WITHOUT_CUT
    }

    fn is_usual(&self, harm: MapHarm) -> bool {
        self.without_cut()
            .trials
            .iter()
            .filter_map(MapTrial::recovered)
            .any(|outcome| outcome.harm.contains(&harm))
    }

    /// An old leader can do harm in only some of the runs in which it comes back, with or without a cut.
    fn may_be_usual_by_chance(&self) -> bool {
        let all =
            self.runs.get(&Tier::Failovers).into_iter().flat_map(HashMap::values).flat_map(Runs::decided);
        let mut late = all.filter(|outcome| outcome.has_only_late_harm()).flat_map(|outcome| &outcome.harm);
        self.without_cut().decided().count() < MOST_WITHOUT_CUT && late.any(|harm| !self.is_usual(*harm))
    }

    /// Returns how many of the wanted cuts need no further run in any tier, and how many there are.
    pub(super) fn progress(&self) -> (usize, usize) {
        let mut is_done = HashMap::new();
        for (tier, shape) in self.wanted().filter(|(_, shape)| **shape != Shape::NO_CUT) {
            *is_done.entry(shape).or_insert(true) &= !self.runs(tier, shape).needs_a_run();
        }
        (is_done.values().filter(|is_done| **is_done).count(), is_done.len())
    }

    /// Estimates how long the cuts of a tier still take, from the runs so far.
    #[expect(clippy::cast_precision_loss, reason = "counts of runs are small")]
    pub(super) fn time_left(&self, tier: Tier) -> Duration {
        let Times { hold_s, after_s, .. } = self.settings.times;
        let is_failover = tier == Tier::Failovers;
        let (holds, usual_repeats) =
            if is_failover { (2, USUAL_FAILOVER_REPEATS) } else { (1, USUAL_REPEATS) };
        let alike = self.runs.iter().filter(|(own, _)| (**own == Tier::Failovers) == is_failover);
        let begun: Vec<_> =
            alike.flat_map(|(_, runs)| runs.values()).filter(|runs| !runs.trials.is_empty()).collect();
        let trials = || begun.iter().flat_map(|runs| &runs.trials);
        // The guess counts as much as a few runs, so that the first runs do not decide alone.
        let weight = f64::from(self.settings.labs);
        let guess_s = (holds * hold_s + after_s + AROUND_S) as f64;
        let mean_s = (trials().map(|trial| trial.took_s).sum::<f64>() + weight * guess_s)
            / (trials().count() as f64 + weight);
        let further: usize =
            begun.iter().map(|runs| runs.trials.len() - 1 + usize::from(runs.needs_a_run())).sum();
        let per_cut = 1.0 + (further as f64 + 20.0 * usual_repeats) / (begun.len() as f64 + 20.0);
        let mut needed = 0.0;
        for runs in self.work(tier).into_iter().map(|(tier, shape)| self.runs(tier, shape)) {
            if runs.needs_a_run() {
                needed += (per_cut - runs.trials.len() as f64).max(1.0);
            }
        }
        if is_failover && !self.lacks_usual_failover() {
            let untried = self.drops().filter(|(tier, shape)| self.runs(*tier, shape).trials.is_empty());
            needed += untried.count() as f64 * USUAL_SURVIVALS * per_cut;
        }
        Duration::from_secs_f64((needed / weight).ceil() * mean_s)
    }
}
