//! Runs a hunt: one worker for each lab, all with the same journal.

use std::{
    path::Path,
    sync::{Mutex, MutexGuard, PoisonError},
    thread,
    time::{Duration, Instant},
};

use jiff::Timestamp;

use super::{
    Harm, HuntJournalEntry, HuntResult, HuntSettings, JOURNAL, Search, Trial, TrialOutcome,
    journal::tried,
    read_journal,
    scenario::prepare,
    system::{Hunted, hunted},
};
use crate::{
    crew::{ClusterPool, Job},
    journal::{Journal, JournalError},
    recorder::{EVENTS_FILE, read_events},
    runner::RunNotice,
    verdict::{RunResult, RunVerdict, name},
};
use netsplit_model::{
    causes::in_a_line,
    cluster::healing_patience,
    events::{Event, EventKind},
    lock,
};
use netsplit_record::{in_order, lacks_now, longest_wait_before, zero};
use netsplit_scenario::LabNeeds;

/// The part of its time that a hunt spends on confirming and shrinking its finds.
const LAST_PART: f64 = 0.35;

/// How many runs in a row may fail to begin on a healthy cluster. One of them may only have a recipe that the cluster refuses.
const MOST_REFUSALS: usize = 3;

/// The receiver of a hunt's notices. Several threads call it, one at a time.
pub trait HuntListener: Send {
    fn notice(&mut self, notice: HuntNotice<'_>);
}

#[derive(Clone, Copy, Debug)]
pub enum HuntNotice<'a> {
    /// What happens to a lab.
    Lab(&'a str),
    /// A trial begins, or is over. `all` are the trials so far; those without an outcome are under way.
    Trial { trial: &'a Trial, all: &'a [Trial], left: Duration },
}

/// The state that all workers share.
struct Shared<'s> {
    journal: Journal<HuntJournalEntry>,
    trials: Vec<Trial>,
    progress: &'s mut dyn HuntListener,
    /// The error of the journal, after which nothing more can be recorded.
    broken: Option<JournalError>,
}

struct Hunt<'h> {
    settings: &'h HuntSettings,
    directory: &'h Path,
    stop: &'h (dyn Fn() -> bool + Sync),
    began: Instant,
    shared: Mutex<Shared<'h>>,
}

/// Hunts in this directory until the settings' time is over or `stop` returns true. Goes on with the hunt that the directory has, if it
/// has one. Each pool makes one run at a time.
pub fn run(
    settings: &HuntSettings,
    directory: &Path,
    pools: &mut [&mut dyn ClusterPool],
    stop: &(dyn Fn() -> bool + Sync),
    progress: &mut dyn HuntListener,
) -> Result<HuntResult, JournalError> {
    let mut journal = if directory.join(JOURNAL).exists() {
        Journal::reopen(directory, JOURNAL, read_journal(directory)?)?
    } else {
        Journal::create(directory, JOURNAL)?
    };
    journal.append(HuntJournalEntry::Begun { at: Timestamp::now(), settings: settings.clone() })?;
    let trials = tried(journal.entries());
    let shared = Mutex::new(Shared { journal, trials, progress, broken: None });
    let hunt = Hunt { settings, directory, stop, began: Instant::now(), shared };
    thread::scope(|scope| {
        for pool in pools {
            let hunt = &hunt;
            scope.spawn(move || hunt.work(&mut **pool));
        }
    });
    let took_s = hunt.began.elapsed().as_secs_f64();
    let Shared { mut journal, broken, .. } = hunt.shared.into_inner().unwrap_or_else(PoisonError::into_inner);
    broken.map_or(Ok(()), Err)?;
    journal.append(HuntJournalEntry::Ended { took_s })?;
    Ok(HuntResult::of(&name(directory), journal.entries()))
}

impl Shared<'_> {
    fn append(&mut self, entry: HuntJournalEntry) {
        if let Err(error) = self.journal.append_masked(entry) {
            self.broken.get_or_insert(error);
        }
    }
}

impl<'h> Hunt<'h> {
    fn shared(&self) -> MutexGuard<'_, Shared<'h>> {
        // Each change to the shared state is complete, even if a worker panicked.
        lock(&self.shared)
    }

    fn left(&self) -> Duration {
        Duration::from_secs(self.settings.for_s).saturating_sub(self.began.elapsed())
    }

    /// Tries one recipe after the other on this pool.
    fn work(&self, pool: &mut dyn ClusterPool) {
        let main = LabNeeds::default();
        // A lab that needs longer than this to be healthy again is replaced by a new one.
        let mut patience = healing_patience(pool.inventory(&main));
        if pool.inventory(&main).is_none() {
            let began = Instant::now();
            if !self.make(pool) {
                return;
            }
            patience = began.elapsed();
        }
        let Some(cluster) = pool.inventory(&main) else { return };
        let faults = hunted(cluster.system_facts().as_ref()).faults(cluster);
        let search = Search::among(faults, self.settings.seed, self.settings.by_chance);
        let mut refusals = 0;
        while let Some(trial) = self.begin(&search) {
            let began = Instant::now();
            let outcome = self.outcome(pool, &trial);
            let is_ready = (self.stop)()
                || if pool.is_lab() {
                    pool.heal(&main, patience).is_ok() || self.make(pool)
                } else {
                    self.can_go_on(&trial, &outcome, &mut refusals)
                };
            // An interrupted run does not show what its recipe does.
            if (self.stop)() {
                self.shared().trials.retain(|other| other.number != trial.number);
            } else {
                let (outcome, error) =
                    outcome.map_or_else(|why| (None, Some(why.said)), |it| (Some(it), None));
                self.end(&Trial { outcome, error, took_s: began.elapsed().as_secs_f64(), ..trial });
            }
            if !is_ready {
                return;
            }
        }
        if pool.is_ours()
            && let Err(error) = pool.remove(&main)
        {
            self.tell(&format!("{} cannot be removed: {}", pool.name(&main), in_a_line(&*error)));
        }
    }

    /// Makes or replaces the lab. Returns whether there is one now.
    fn make(&self, pool: &mut dyn ClusterPool) -> bool {
        let main = LabNeeds::default();
        let made = pool.make(&main);
        if let Err(error) = &made {
            self.tell(&format!("{} cannot be made: {}", pool.name(&main), in_a_line(&**error)));
        }
        made.is_ok()
    }

    fn tell(&self, text: &str) {
        self.shared().progress.notice(HuntNotice::Lab(text));
    }

    /// Chooses the next trial, unless the hunt is over.
    fn begin(&self, search: &Search) -> Option<Trial> {
        let mut shared = self.shared();
        if self.left().is_zero() || (self.stop)() || shared.broken.is_some() {
            return None;
        }
        let last_part =
            self.left().as_secs_f64() < LAST_PART * Duration::from_secs(self.settings.for_s).as_secs_f64();
        let recipe = search.next(&shared.trials, last_part);
        // The journal has the trials in the order in which they ended.
        let number = shared.trials.iter().map(|trial| trial.number).max().unwrap_or_default() + 1;
        let mut trial = Trial { number, recipe, outcome: None, error: None, took_s: 0.0 };
        // A run that was interrupted, or whose line of the journal is damaged, keeps its directory.
        while self.directory.join(trial.directory()).exists() {
            trial.number += 1;
        }
        shared.trials.push(trial.clone());
        let Shared { trials, progress, .. } = &mut *shared;
        progress.notice(HuntNotice::Trial { trial: &trial, all: trials, left: self.left() });
        Some(trial)
    }

    fn end(&self, trial: &Trial) {
        let mut shared = self.shared();
        shared.append(HuntJournalEntry::Tried(Box::new(trial.clone())));
        if let Some(place) = shared.trials.iter_mut().find(|other| other.number == trial.number) {
            *place = trial.clone();
        }
        let Shared { trials, progress, .. } = &mut *shared;
        progress.notice(HuntNotice::Trial { trial, all: trials, left: self.left() });
    }

    /// Returns whether the hunt goes on after a trial on a cluster that netsplit cannot repair. If not, says why. `refusals` counts the last
    /// runs that did not begin.
    fn can_go_on(&self, trial: &Trial, last: &Result<TrialOutcome, NoOutcome>, refusals: &mut usize) -> bool {
        let failed = last.as_ref().err();
        let is_refused = failed.is_some_and(|failed| failed.cause == Cause::Refused);
        *refusals = if is_refused { *refusals + 1 } else { 0 };
        let Some(NoOutcome { said, cause }) = failed else { return true };
        let why = match cause {
            Cause::NotReady => "the cluster is not ready for another run".to_owned(),
            Cause::Refused if *refusals >= MOST_REFUSALS => format!("the last {refusals} runs did not begin"),
            Cause::Own => format!("netsplit cannot write or read the files of run {}", trial.directory()),
            Cause::Refused | Cause::Unjudged => return true,
        };
        self.tell(&format!("the hunt ends, because {why}: {said}"));
        false
    }

    /// Runs the trial's recipe.
    fn outcome(&self, pool: &mut dyn ClusterPool, trial: &Trial) -> Result<TrialOutcome, NoOutcome> {
        let main = LabNeeds::default();
        let inventory =
            pool.inventory(&main).ok_or_else(|| Cause::NotReady.with("there is no cluster".to_owned()))?;
        let hunted = hunted(inventory.system_facts().as_ref());
        let id = trial.directory();
        let prepared =
            prepare(&hunted.scenario(&trial.recipe, None), &id).map_err(|why| Cause::Refused.with(why))?;
        let prepared = prepared.accepting(&hunted.tolerable(inventory));
        let job = Job { id: &id, prepared: &prepared, backend: None, repetition: 1, directory: id.clone() };
        let directory = self.directory.join(&id);
        // The notices of several runs at the same time are too much to read.
        let mut silent = |_: RunNotice<'_>| {};
        let result = pool.run(&main, &job, &directory, &mut silent);
        if let Some(full) = result.as_ref().err().and_then(|error| error.ends_all(self.directory)) {
            self.shared().broken.get_or_insert(full);
        }
        let result = result.map_err(|error| Cause::Own.with(in_a_line(&error)))?;
        let events =
            read_events(&directory.join(EVENTS_FILE)).map_err(|error| Cause::Own.with(in_a_line(&error)))?;
        let outcome = TrialOutcome::of(&result, &events, &*hunted)?;
        let mut shared = self.shared();
        let is_recorded =
            shared.journal.entries().iter().any(|entry| matches!(entry, HuntJournalEntry::On(_)));
        if let Some(environment) = result.environment.filter(|_| !is_recorded) {
            shared.append(HuntJournalEntry::On(Box::new(environment)));
        }
        Ok(outcome)
    }
}

/// Why a run has no outcome.
struct NoOutcome {
    said: String,
    cause: Cause,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Cause {
    /// The run did not begin, and the cluster was not seen to be healthy.
    NotReady,
    /// The run did not begin on a healthy cluster.
    Refused,
    /// The run began, and cannot be judged.
    Unjudged,
    /// netsplit cannot write or read the run's files.
    Own,
}

impl Cause {
    fn with(self, said: String) -> NoOutcome {
        NoOutcome { said, cause: self }
    }

    /// Returns the cause of a run's ERROR.
    fn of_error(result: &RunResult, events: &[Event]) -> Self {
        if result.has_begun() {
            return Self::Unjudged;
        }
        let nodes: Vec<_> = result.environment.iter().flat_map(|on| &on.nodes).map(String::as_str).collect();
        let has_written = events.iter().any(|event| event.kind() == EventKind::Write);
        if has_written && lacks_now(&in_order(events), &nodes).is_empty() {
            Self::Refused
        } else {
            Self::NotReady
        }
    }
}

impl TrialOutcome {
    /// Returns what a run showed.
    fn of(result: &RunResult, events: &[Event], hunted: &dyn Hunted) -> Result<Self, NoOutcome> {
        if result.verdict == RunVerdict::Error {
            let said = result.reason.clone().unwrap_or_else(|| "the run did not end".to_owned());
            return Err(Cause::of_error(result, events).with(said));
        }
        let steps_s = result.steps.iter().filter_map(|step| Some(step.to_s? - step.from_s)).sum();
        let zero = zero(events).ok_or_else(|| Cause::Own.with("nothing was recorded".to_owned()))?;
        let pause_s = longest_wait_before(&in_order(events), zero.at).as_secs_f64();
        let harm = Harm::of(result, events, hunted);
        if let Some(said) = hunted.unseen(&result.figures).filter(|_| harm.is_none()) {
            return Err(Cause::Unjudged.with(said));
        }
        Ok(Self { harm, figures: result.figures.clone(), steps_s, pause_s })
    }
}
