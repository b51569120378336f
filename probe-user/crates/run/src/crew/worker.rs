//! A worker takes a job, runs it, brings the cluster back to health, and takes the next job.

use std::{
    collections::BTreeMap,
    mem,
    sync::{Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use super::{
    ClusterPool, Crew, CrewListener, CrewNotice, Forecast, GoOn, Job,
    false_starts::{FalseStarts, is_false_start},
    forecast::guess,
    labs::{WorkerLabs, work_on_each},
};
use crate::{journal::JournalError, runner::RunNotice};
use netsplit_base::{errors::in_a_line, threads::lock};
use netsplit_check::verdict::{RunResult, RunVerdict};
use netsplit_scenario::LabNeeds;
use netsplit_spec::cluster::healing_patience;

/// The result of a crew's work.
pub(crate) struct CrewResult {
    /// The runs by directory.
    pub(crate) runs: BTreeMap<String, RunResult>,
    /// Why jobs were left out, unless the operator interrupted.
    pub(crate) stopped: Option<String>,
}

impl Crew<'_> {
    /// Runs all jobs, one at a time on each pool. `write` writes the journal; if it fails, this fails.
    pub(crate) fn work(
        &self,
        pools: &mut [&mut dyn ClusterPool],
        write: &mut (dyn FnMut(&CrewNotice<'_>) -> Result<(), JournalError> + Send),
        progress: &mut dyn CrewListener,
    ) -> Result<CrewResult, JournalError> {
        let workers = u32::try_from(pools.len()).unwrap_or(u32::MAX);
        let shared = Mutex::new(Shared {
            begun: 0,
            write,
            progress,
            forecast: None,
            missing: Vec::new(),
            runs: BTreeMap::new(),
            stopped: None,
            without_cluster: None,
            broken: None,
        });
        work_on_each(pools, &|notice| lock(&shared).tell(notice), self.stop, &|labs| {
            let (beside, false_starts) = (Vec::new(), FalseStarts::default());
            Worker { crew: self, labs, shared: &shared, workers, beside, false_starts }.work();
        });
        let shared = shared.into_inner().unwrap_or_else(PoisonError::into_inner);
        if let Some(broken) = shared.broken {
            return Err(broken);
        }
        // Without a cluster, the remaining jobs cannot run.
        let without_cluster = shared.without_cluster.filter(|_| shared.begun < self.jobs.len());
        let stopped = shared.stopped.or(without_cluster).filter(|_| !(self.stop)());
        Ok(CrewResult { runs: shared.runs, stopped })
    }
}

/// The state that all workers share.
struct Shared<'s> {
    /// How many jobs have begun.
    begun: usize,
    write: &'s mut (dyn FnMut(&CrewNotice<'_>) -> Result<(), JournalError> + Send),
    progress: &'s mut dyn CrewListener,
    /// `None` until the first cluster exists.
    forecast: Option<Forecast>,
    /// Clusters that could not be made, and why.
    missing: Vec<(LabNeeds, String)>,
    /// The runs by directory.
    runs: BTreeMap<String, RunResult>,
    /// Why all workers end.
    stopped: Option<String>,
    /// Why a worker has no cluster any more.
    without_cluster: Option<String>,
    /// The error of the journal, after which nothing more can be recorded.
    broken: Option<JournalError>,
}

impl Shared<'_> {
    fn tell(&mut self, notice: CrewNotice<'_>) {
        if let Err(error) = (self.write)(&notice) {
            self.broken.get_or_insert(error);
        }
        self.progress.notice(notice);
    }
}

struct Worker<'w, 'l, 's, Pool: ?Sized> {
    crew: &'w Crew<'w>,
    labs: &'w mut WorkerLabs<'l, Pool>,
    shared: &'w Mutex<Shared<'s>>,
    /// How many workers there are.
    workers: u32,
    /// The labs that exist besides the main one.
    beside: Vec<LabNeeds>,
    false_starts: FalseStarts,
}

/// Returns whether two needs lead to the same lab. Every lab meets some needs.
fn is_same_lab(one: &LabNeeds, other: &LabNeeds) -> bool {
    *one == LabNeeds { stays_off: one.stays_off, haproxy: one.haproxy, ..other.clone() }
}

/// Why a worker takes no more jobs.
enum StopReason {
    /// All workers end. After an interrupt the reason is not used.
    Crew(String),
    WithoutCluster(String),
}

impl StopReason {
    fn interrupted() -> Self {
        Self::Crew("interrupted".to_owned())
    }
}

impl<'w, 's, Pool: ClusterPool + ?Sized> Worker<'w, '_, 's, Pool> {
    /// Works from making the first cluster to removing the extra ones.
    fn work(&mut self) {
        match self.go() {
            Ok(()) => {}
            Err(StopReason::Crew(why)) => _ = self.shared().stopped.get_or_insert(why),
            Err(StopReason::WithoutCluster(why)) => _ = self.shared().without_cluster.get_or_insert(why),
        }
        self.remove_beside();
    }

    fn shared(&self) -> MutexGuard<'w, Shared<'s>> {
        lock(self.shared)
    }

    fn tell(&self, notice: CrewNotice<'_>) {
        self.shared().tell(notice);
    }

    fn stopped(&self) -> bool {
        (self.crew.stop)()
    }

    fn go(&mut self) -> Result<(), StopReason> {
        let main = LabNeeds::default();
        if self.crew.go_on != GoOn::WhileAllLabsStand {
            self.make_main().map_err(StopReason::WithoutCluster)?;
        }
        self.estimate(&main);
        if self.labs.pool.is_lab() && self.labs.pool.inventory(&main).is_some() {
            self.labs.heal_or_replace(self.patience(&main)).map_err(StopReason::WithoutCluster)?;
        }
        while let Some((number, job)) = self.next() {
            self.do_job(number, job)?;
        }
        Ok(())
    }

    /// Returns the next job with its number, from 1.
    fn next(&self) -> Option<(usize, &'w Job<'w>)> {
        let mut shared = self.shared();
        if self.stopped() || shared.stopped.is_some() || shared.broken.is_some() {
            return None;
        }
        let job = self.crew.jobs.get(shared.begun)?;
        shared.begun += 1;
        Some((shared.begun, job))
    }

    /// Runs one job, and brings the cluster back to health.
    fn do_job(&mut self, number: usize, job: &Job<'_>) -> Result<(), StopReason> {
        let of = self.crew.jobs.len();
        let forecast = self.shared().forecast.clone().unwrap_or_default();
        self.tell(CrewNotice::Begins { number, of, job, forecast: &forecast });
        let began = Instant::now();
        let cluster = match self.cluster(job) {
            Ok(cluster) => cluster,
            Err(_) if self.stopped() => return Err(StopReason::interrupted()),
            Err(why) => return self.without_cluster(number, job, began.elapsed(), why),
        };
        self.estimate(&cluster);
        let (outcome, took) = self.run(&cluster, number, job);
        let heals = self.labs.pool.is_lab() && !self.stopped();
        let healed = heals.then(|| self.labs.heal(&cluster, self.patience(&cluster), Some(job)));
        self.tell(CrewNotice::Over {
            number,
            of,
            job,
            run: outcome.as_ref().map_err(String::as_str),
            took,
            healed: healed.as_ref().map(|healed| healed.as_ref().map_err(String::as_str)),
            left: self.left_after(number, began.elapsed()),
        });
        let not_ready = outcome.as_ref().ok().and_then(|run| self.not_ready(&cluster, job, run));
        let false_start = outcome.as_ref().ok().filter(|run| is_false_start(run));
        let does_not_start = self.false_starts.count(false_start.and_then(|run| run.reason.as_deref()));
        let lost = matches!(healed, Some(Err(_)));
        let passed = outcome.as_ref().is_ok_and(|run| run.verdict == RunVerdict::Pass) && !lost;
        if let Ok(result) = outcome {
            self.shared().runs.insert(job.directory.clone(), result);
        }
        if self.stopped() {
            return Err(StopReason::interrupted());
        }
        if self.crew.go_on == GoOn::UntilFailure && !passed {
            return Err(StopReason::Crew(format!(
                "`{}` did not pass, and the suite was to end there",
                job.id
            )));
        }
        if let Some(why) = does_not_start
            && self.crew.go_on != GoOn::Always
        {
            return Err(StopReason::Crew(why));
        }
        if let Some(why) = not_ready.filter(|_| self.crew.go_on != GoOn::Always) {
            // Comparisons have no such option.
            let is_suite = self.crew.go_on == GoOn::WhileThereIsACluster;
            let rule = if is_suite { "without `--keep-going`, a suite ends if " } else { "" };
            return Err(StopReason::Crew(format!("{rule}the cluster is not ready for another run: {why}")));
        }
        if lost {
            let why = format!("the one before did not come back after {}", job.id);
            return self.labs.make(&cluster, &why).or_else(|why| self.go_on_without(why));
        }
        Ok(())
    }

    /// Returns why a run did not begin, if the next one would not begin, either: netsplit can repair only labs. If only the scenario does not
    /// fit the cluster, the next one may.
    fn not_ready(&self, cluster: &LabNeeds, job: &Job<'_>, run: &RunResult) -> Option<String> {
        let there = self.labs.pool.inventory(cluster).filter(|_| !self.labs.pool.is_lab())?;
        if run.has_begun() || is_false_start(run) || !job.prepared.unmet(there).is_empty() {
            None
        } else {
            run.reason.clone()
        }
    }

    /// Runs a job. Returns the result, or why there is no record of it, and the time that it took.
    fn run(
        &mut self,
        cluster: &LabNeeds,
        number: usize,
        job: &Job<'_>,
    ) -> (Result<RunResult, String>, Duration) {
        self.tell(CrewNotice::Runs(job));
        let began = Instant::now();
        let (shared, alone) = (self.shared, self.workers == 1);
        let (mut waiting_since, mut health) = (None::<Instant>, Duration::ZERO);
        let mut listener = |notice: RunNotice<'_>| {
            match notice {
                RunNotice::Waiting(_) => _ = waiting_since.get_or_insert_with(Instant::now),
                RunNotice::Phase(_) => {
                    health += waiting_since.take().map_or(Duration::ZERO, |since| since.elapsed());
                }
                _ => {}
            }
            // Messages of several runs at the same time would be mixed up.
            if alone || matches!(notice, RunNotice::Unknown(_)) {
                lock(shared).tell(CrewNotice::Run(notice));
            }
        };
        let outcome =
            self.labs.pool.run(cluster, job, &self.crew.directory.join(&job.directory), &mut listener);
        let took = began.elapsed();
        if let Some(full) = outcome.as_ref().err().and_then(|error| error.ends_all(self.crew.directory)) {
            self.shared().broken.get_or_insert(full);
        }
        let outcome = outcome.map_err(|error| in_a_line(&error));
        let (lab, error) = (self.labs.pool.name(cluster), outcome.as_ref().err().map(String::as_str));
        self.tell(CrewNotice::Ran { number, job, lab: Some(&lab), took, health, error });
        (outcome, took)
    }

    /// Returns the remaining time after a job that took this long.
    fn left_after(&self, number: usize, took: Duration) -> Duration {
        let mut shared = self.shared();
        let Some(forecast) = &mut shared.forecast else { return Duration::ZERO };
        forecast.took(number, took);
        forecast.left(Duration::ZERO)
    }

    /// Reports a job for which there is no cluster.
    fn without_cluster(
        &self,
        number: usize,
        job: &Job<'_>,
        took: Duration,
        why: String,
    ) -> Result<(), StopReason> {
        let (of, left, zero) = (self.crew.jobs.len(), self.left_after(number, took), Duration::ZERO);
        self.tell(CrewNotice::Ran { number, job, lab: None, took: zero, health: zero, error: Some(&why) });
        self.tell(CrewNotice::Over { number, of, job, run: Err(&why), took, healed: None, left });
        self.go_on_without(why)
    }

    /// Decides whether to go on after a lab could not be made.
    fn go_on_without(&self, why: String) -> Result<(), StopReason> {
        match self.crew.go_on {
            GoOn::UntilFailure | GoOn::WhileAllLabsStand => Err(StopReason::Crew(why)),
            GoOn::WhileThereIsACluster if self.labs.pool.inventory(&LabNeeds::default()).is_none() => {
                Err(StopReason::WithoutCluster(why))
            }
            GoOn::WhileThereIsACluster | GoOn::Always => Ok(()),
        }
    }

    /// Returns the cluster for a job, and makes it if necessary. This is the main cluster if it fits, or if no other is possible.
    fn cluster(&mut self, job: &Job<'_>) -> Result<LabNeeds, String> {
        let needs = &job.prepared.scenario().lab;
        let main = LabNeeds::default();
        let all_stay = self.crew.go_on == GoOn::WhileAllLabsStand;
        if !all_stay || *needs == main {
            self.make_main()?;
        }
        let fits = |one: &&LabNeeds| {
            let there = self.labs.pool.inventory(one);
            there.is_some_and(|there| !self.labs.pool.is_lab() || needs.unmet(there).is_empty())
        };
        // A lab that was made for other needs can have more settings, and a comparison would measure those, too.
        let beside = self.beside.iter().filter(|one| !all_stay || is_same_lab(one, needs));
        let fitting = [&main].into_iter().chain(beside).find(fits).cloned();
        // Two labs disturb each other's timing, so an extra lab exists only while it is needed.
        if !all_stay && fitting.as_ref().is_none_or(|one| *one == main) {
            self.remove_beside();
        }
        if let Some(fitting) = fitting {
            return Ok(fitting);
        }
        if self.crew.go_on != GoOn::Always
            && let Some((_, why)) = self.shared().missing.iter().find(|(missing, _)| missing == needs)
        {
            return Err(why.clone());
        }
        self.remove_unneeded();
        let asks = self.labs.pool.inventory(&main).map_or_default(|main| needs.differences(main));
        self.labs
            .make(needs, &format!("for {}: {}", job.id, asks.join("; ")))
            .inspect_err(|why| self.shared().missing.push((needs.clone(), why.clone())))?;
        self.beside.push(needs.clone());
        Ok(needs.clone())
    }

    fn make_main(&mut self) -> Result<(), String> {
        let main = LabNeeds::default();
        if self.labs.pool.inventory(&main).is_some() {
            Ok(())
        } else {
            self.labs.make(&main, "the suite runs on it")
        }
    }

    /// Removes the extra labs that no later job can use.
    fn remove_unneeded(&mut self) {
        let later = &self.crew.jobs[self.shared().begun..];
        for cluster in mem::take(&mut self.beside) {
            let fits = |there| later.iter().any(|job| job.prepared.scenario().lab.unmet(there).is_empty());
            if self.labs.pool.inventory(&cluster).is_some_and(fits) {
                self.beside.push(cluster);
            } else {
                self.labs.remove(&cluster, "nothing needs it any more");
            }
        }
    }

    fn remove_beside(&mut self) {
        for cluster in mem::take(&mut self.beside) {
            self.labs.remove(&cluster, "nothing needs it any more");
        }
    }

    fn patience(&self, cluster: &LabNeeds) -> Duration {
        healing_patience(self.labs.pool.inventory(cluster))
    }

    /// Estimates the time of all jobs, based on the first cluster that exists.
    fn estimate(&self, cluster: &LabNeeds) {
        let Some(cluster) = self.labs.pool.inventory(cluster) else { return };
        let jobs = self.crew.jobs.iter();
        let guesses = jobs.map(|job| {
            (job.id.to_owned(), guess(job.prepared.scenario(), &job.prepared.limits_on(cluster), cluster))
        });
        self.shared().forecast.get_or_insert_with(|| Forecast::new(guesses.collect(), self.workers));
    }
}
