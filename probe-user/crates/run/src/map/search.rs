//! Decides what a map tries next. A function of the journal, so a map can go on where it was stopped.
//!
//! For example, a leader and two followers have four cuts in the tier `links`. The map begins with `leader ✂ all others`. If that run
//! shows nothing, the cut needs another one. The map then goes on in this order, as [`TaskTurn`] decides:
//!
//! 1. `leader ✂ follower` and `follower ✂ other follower`, which have the rank 0;
//! 2. `follower ✂ all others`, which has the rank 1;
//! 3. `leader ✂ all others` again. It has the rank 0, but a repetition waits for the first runs of the next rank.

use std::{
    collections::{BTreeMap, HashMap},
    time::Duration,
};

use super::{
    CutHarm, LeaderLoss, MapJournalEntry, MapOutcome, MapSettings, MapTrial, Shape, Survey, Tier,
    cuts::TierCuts,
    failover::UsualFailover,
    pace::Pace,
    runs::{MOST_WITHOUT_CUT, Runs, WITHOUT_CUT},
};
use crate::hunt::CutAction;
use crate::policy_run::RunTimes;

/// The cuts of a map, and their runs.
pub(super) struct MapSearch<'s> {
    /// The tier `failovers` has no cuts of its own.
    pub(super) tiers: BTreeMap<Tier, TierCuts>,
    runs: HashMap<Tier, HashMap<Shape, Runs>>,
    survey: &'s Survey,
    settings: &'s MapSettings,
}

/// The run that a map makes next.
pub(super) struct NextRun {
    pub(super) tier: Tier,
    pub(super) shape: Shape,
    pub(super) times: RunTimes,
}

/// How far a map is with the cuts that it wants.
pub(super) struct MapProgress {
    /// The number of cuts that need no further run in any tier.
    pub(super) done: usize,
    pub(super) all: usize,
}

/// A cut to try in a tier. The same cut can be a task of its own tier, and one of the tier `failovers`.
#[derive(Clone, Copy)]
struct MapTask<'s> {
    tier: Tier,
    shape: &'s Shape,
}

impl MapTask<'_> {
    /// The loss of the leader without a cut.
    const WITHOUT_CUT: Self = Self { tier: Tier::Failovers, shape: &Shape::NO_CUT };

    fn has_cut(self) -> bool {
        *self.shape != Shape::NO_CUT
    }

    /// Returns whether its runs are judged by those without a cut.
    fn is_compared(self) -> bool {
        self.tier == Tier::Failovers && self.has_cut()
    }
}

/// The position of a task in the queue. The fields decide in their order, and `false` or the smaller number comes first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct TaskTurn {
    /// The runs without a cut come first, because the tier `failovers` waits for them.
    has_cut: bool,
    is_in_tier_all: bool,
    /// The cut's [rank](Shape::rank), and 1 more for a repetition. So a repetition waits for the first runs of the next rank.
    rank: usize,
    earlier_runs: usize,
    /// The loss of the leader under a survived cut comes before the next cut.
    is_without_leader_loss: bool,
}

impl<'s> MapSearch<'s> {
    /// Returns the search after the runs of this journal.
    pub(super) fn of(survey: &'s Survey, settings: &'s MapSettings, entries: &[MapJournalEntry]) -> Self {
        let tiers = Tier::EACH.map(|tier| (tier, survey.cuts(tier))).into();
        let mut search = Self { tiers, runs: HashMap::new(), survey, settings };
        for entry in entries {
            match entry {
                MapJournalEntry::Begun { .. } => search.retry_unknown_cuts(),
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

    /// Gives new runs to the cuts whose runs showed nothing. Forgets the runs without a cut, unless one of them showed a failover.
    fn retry_unknown_cuts(&mut self) {
        for runs in self.runs.values_mut().flat_map(HashMap::values_mut) {
            runs.doubts = 0;
        }
        if !self.usual_failover().was_seen() {
            *self.runs_mut(Tier::Failovers, &Shape::NO_CUT) = Runs::NONE;
        }
    }

    pub(super) fn runs(&self, tier: Tier, shape: &Shape) -> &Runs {
        self.runs.get(&tier).and_then(|runs| runs.get(shape)).unwrap_or(const { &Runs::NONE })
    }

    fn runs_of(&self, task: MapTask<'_>) -> &Runs {
        self.runs(task.tier, task.shape)
    }

    fn runs_mut(&mut self, tier: Tier, shape: &Shape) -> &mut Runs {
        self.runs.entry(tier).or_default().entry(shape.clone()).or_insert(Runs::NONE)
    }

    /// Returns the runs that lose the leader without a cut.
    pub(super) fn without_cut(&self) -> &Runs {
        self.runs_of(MapTask::WITHOUT_CUT)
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

    /// Returns the cuts that a tier lists.
    fn cuts(&self, tier: Tier) -> impl Iterator<Item = MapTask<'_>> {
        self.tiers[&tier].shapes.iter().map(move |shape| MapTask { tier, shape })
    }

    /// Returns the drops from which the tier `failovers` takes the survived ones, each in its own tier. They are those of `flows` or
    /// `links`, whichever is wanted. If neither is, they are those of both.
    fn drops(&self) -> impl Iterator<Item = MapTask<'_>> {
        let sources: &[Tier] = match (self.wants(Tier::Flows), self.wants(Tier::Links)) {
            (true, false) => &[Tier::Flows],
            (false, true) => &[Tier::Links],
            _ => &[Tier::Flows, Tier::Links],
        };
        sources.iter().flat_map(|tier| self.cuts(*tier)).filter(|task| task.shape.action() == CutAction::Drop)
    }

    /// Returns whether the map has given up on seeing a failover without a cut.
    fn lacks_usual_failover(&self) -> bool {
        !self.without_cut().needs_a_run() && !self.usual_failover().was_seen()
    }

    fn has_first_runs_without_cut(&self) -> bool {
        self.without_cut().decided().count() >= WITHOUT_CUT
    }

    /// Returns what a tier has to try, as far as that is known by now. Finished tasks are among them.
    fn tasks(&self, tier: Tier) -> Vec<MapTask<'_>> {
        if tier != Tier::Failovers {
            return self.cuts(tier).collect();
        }
        let mut tasks = vec![MapTask::WITHOUT_CUT];
        if self.lacks_usual_failover() {
            return tasks;
        }
        // If no other tier tries a drop, this one has to find out whether the cluster survives it.
        tasks.extend(self.drops().filter(|task| !self.wants(task.tier)));
        let survived = self.drops().filter(|task| self.runs_of(*task).can_be_latent());
        tasks.extend(survived.map(|task| MapTask { tier: Tier::Failovers, ..task }));
        tasks
    }

    fn wanted_tasks(&self) -> impl Iterator<Item = MapTask<'_>> {
        Tier::EACH.into_iter().filter(|tier| self.wants(*tier)).flat_map(|tier| self.tasks(tier))
    }

    /// Returns whether each cut of a tier has had its runs.
    pub(super) fn is_complete(&self, tier: Tier) -> bool {
        let mut tasks = self.tasks(tier);
        if tier == Tier::Failovers {
            if self.lacks_usual_failover() {
                return false;
            }
            // Further runs without a cut can only take a finding back.
            if self.has_first_runs_without_cut() {
                tasks.retain(|task| task.has_cut());
            }
            // An unfinished drop can still turn out to be survived.
            tasks.extend(self.drops());
        }
        tasks.into_iter().all(|task| !self.tiers[&task.tier].has_more && self.runs_of(task).is_finished())
    }

    /// Returns whether a run is under way after which several others can begin.
    pub(super) fn will_have_work(&self) -> bool {
        self.without_cut().is_under_way
    }

    /// Chooses the next cut and its times, and notes that it is under way. Of tasks with the same turn, it takes the first.
    pub(super) fn begin(&mut self) -> Option<NextRun> {
        let ready = self.wanted_tasks().filter(|task| self.can_begin(*task));
        let task = ready.min_by_key(|task| self.turn(*task))?;
        let next = NextRun { tier: task.tier, shape: task.shape.clone(), times: self.times(task) };
        self.runs_mut(next.tier, &next.shape).is_under_way = true;
        Some(next)
    }

    fn can_begin(&self, task: MapTask<'_>) -> bool {
        let runs = self.runs_of(task);
        let waits_for_usual_failover =
            task.is_compared() && self.without_cut().needs_a_run() && !self.has_first_runs_without_cut();
        runs.needs_a_run() && !runs.is_under_way && !waits_for_usual_failover
    }

    fn turn(&self, task: MapTask<'_>) -> TaskTurn {
        let earlier_runs = self.runs_of(task).trials.len();
        TaskTurn {
            has_cut: task.has_cut(),
            is_in_tier_all: task.tier == Tier::All,
            rank: task.shape.rank(&self.survey.machines) + usize::from(earlier_runs > 0),
            earlier_runs,
            is_without_leader_loss: task.tier != Tier::Failovers,
        }
    }

    /// Returns the times of a task's next run.
    fn times(&self, task: MapTask<'_>) -> RunTimes {
        let mut times = self.settings.times;
        if task.is_compared() {
            times = self.usual_failover().times(times);
        }
        // An outage that began late shows its length only under a longer cut.
        let mut outcomes = self.runs_of(task).trials.iter().flat_map(|trial| &trial.outcome);
        if outcomes.any(|outcome| !outcome.is_decided() && outcome.outage_reaches_the_end) {
            times = times.longer();
        }
        times
    }

    /// Adds a run that has ended.
    pub(super) fn end(&mut self, trial: MapTrial) {
        if trial.shape == Shape::NO_CUT
            && let Some(outcome) = trial.recovered()
        {
            self.take_back_usual_harm(outcome);
        }
        let (survey, tier) = (self.survey, trial.tier);
        self.runs_mut(tier, &trial.shape).add(trial, survey);
        if tier == Tier::Failovers && self.needs_more_runs_without_cut() {
            self.runs_mut(tier, &Shape::NO_CUT).is_settled = false;
        }
    }

    /// Takes back the failovers under a cut whose late harm this run without a cut has shown, too.
    fn take_back_usual_harm(&mut self, usual: &MapOutcome) {
        for (shape, runs) in self.runs.entry(Tier::Failovers).or_default() {
            if *shape != Shape::NO_CUT {
                runs.take_back(usual);
            }
        }
    }

    /// Returns whether a failover did harm only after the healing, and further runs without a cut may still show the same harm. An old
    /// leader can do harm in only some of the runs in which it comes back, with or without a cut.
    fn needs_more_runs_without_cut(&self) -> bool {
        if self.without_cut().decided().count() >= MOST_WITHOUT_CUT {
            return false;
        }
        let Some(failovers) = self.runs.get(&Tier::Failovers) else { return false };
        let late = failovers.values().flat_map(Runs::decided).filter(|outcome| outcome.has_only_late_harm());
        late.flat_map(|outcome| &outcome.harm).any(|harm| !self.came_without_cut(*harm))
    }

    fn came_without_cut(&self, harm: CutHarm) -> bool {
        let mut usual = self.without_cut().trials.iter().filter_map(MapTrial::recovered);
        usual.any(|outcome| outcome.harm.contains(&harm))
    }

    /// Counts the wanted cuts. A cut that two tiers try counts once.
    pub(super) fn progress(&self) -> MapProgress {
        let mut is_done = HashMap::new();
        for task in self.wanted_tasks().filter(|task| task.has_cut()) {
            *is_done.entry(task.shape).or_insert(true) &= !self.runs_of(task).needs_a_run();
        }
        MapProgress { done: is_done.values().filter(|is_done| **is_done).count(), all: is_done.len() }
    }

    /// Estimates how long the cuts of a tier still take, from the runs so far.
    pub(super) fn time_left(&self, tier: Tier) -> Duration {
        let pace = Pace::of(tier, &self.begun_like(tier), self.settings);
        let mut runs_left = 0.0;
        for task in self.tasks(tier) {
            runs_left += pace.runs_left(self.runs_of(task));
        }
        if tier == Tier::Failovers && !self.lacks_usual_failover() {
            let untried = self.drops().filter(|task| self.runs_of(*task).trials.is_empty());
            runs_left += pace.failovers_under(untried.count());
        }
        pace.time_for(runs_left)
    }

    /// Returns the runs of each cut that has some, in the tiers whose runs take as long as those of this one. Only the tier `failovers`
    /// differs from the others.
    fn begun_like(&self, tier: Tier) -> Vec<&Runs> {
        let mut begun = Vec::new();
        for (other, cuts) in &self.runs {
            if (*other == Tier::Failovers) == (tier == Tier::Failovers) {
                begun.extend(cuts.values().filter(|runs| !runs.trials.is_empty()));
            }
        }
        begun
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::map::{
        MachineRole::{Follower, Leader},
        tests::survey,
    };

    #[test]
    fn a_repetition_waits_for_the_first_runs_of_the_next_rank() {
        let survey = survey(&[Leader, Follower, Follower]);
        let settings = MapSettings {
            cluster: String::new(),
            for_s: None,
            tiers: vec![Tier::Links],
            labs: 1,
            times: RunTimes { outage_s: 20, hold_s: 20, after_s: 4, recovery_s: 60 },
            leader_loss: None,
        };
        let mut search = MapSearch::of(&survey, &settings, &[]);
        let NextRun { tier, shape, times } = search.begin().unwrap();
        assert_eq!(shape.in_words(&survey), "leader ✂ all others");
        search.end(MapTrial {
            directory: "0001".to_owned(),
            tier,
            shape,
            times,
            outcome: None,
            error: Some("the run is invalid".to_owned()),
            has_begun: true,
            scenario: None,
            took_s: 40.0,
        });
        let order: Vec<_> =
            std::iter::from_fn(|| search.begin()).map(|next| next.shape.in_words(&survey)).collect();
        assert_eq!(
            order,
            [
                "leader ✂ follower",
                "follower ✂ other follower",
                "follower ✂ all others",
                "leader ✂ all others"
            ]
        );
    }
}
