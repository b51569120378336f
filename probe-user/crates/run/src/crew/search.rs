//! The workers of a search, which chooses each run from the results so far: the common part of hunts and maps.

use std::{
    path::Path,
    time::{Duration, Instant},
};

use super::{
    ClusterPool, CrewNotice, Job,
    false_starts::{FalseStarts, is_false_start},
    labs::{WorkerLabs, work_on_each},
};
use crate::{
    journal::JournalError,
    recorder::{EVENTS_FILE, read_events},
    runner::RunNotice,
    trial_scenario::prepare,
};
use netsplit_base::errors::in_a_line;
use netsplit_check::verdict::{RunResult, RunVerdict};
use netsplit_history::{in_order, lacks_now};
use netsplit_protocol::events::Event;
use netsplit_scenario::{LabNeeds, draft::ScenarioDraft};
use netsplit_spec::{accept::Accept, clients::APP, cluster::Inventory};

/// How many runs in a row may fail to begin on a healthy cluster. One of them may only have a fault that the cluster refuses.
const MOST_REFUSALS: usize = 3;

/// A search on clusters of the type `Pool`. All workers share it.
pub(crate) trait Searching<Pool: ClusterPool + ?Sized>: Sync {
    type Trial;
    type Outcome;

    /// Its name in messages, such as `hunt`.
    const NAME: &'static str;

    fn is_stopped(&self) -> bool;

    /// Tells the operator what happens to a cluster.
    fn tell(&self, text: &str);

    /// Returns how long a lab that the worker did not make may need to be healthy again.
    fn patience(&self, cluster: &Inventory) -> Duration;

    /// Chooses the next trial, unless the search is over.
    fn begin(&self, cluster: &Inventory) -> Option<Self::Trial>;

    fn outcome(&self, pool: &mut Pool, trial: &Self::Trial) -> Result<Self::Outcome, NoOutcome>;

    /// Records a trial that is over, with its outcome or with the reason why it has none.
    fn end(&self, trial: Self::Trial, outcome: Result<Self::Outcome, NoOutcome>, took: Duration);

    /// Drops a trial that was interrupted. Its run does not show what its fault does.
    fn forget(&self, trial: &Self::Trial);
}

/// Makes trials until the search is over, one at a time on each pool.
pub(crate) fn work<Pool: ClusterPool + ?Sized>(search: &impl Searching<Pool>, pools: &mut [&mut Pool]) {
    let tell = |notice: CrewNotice<'_>| match notice {
        CrewNotice::LabEnds(work, _, Some(error)) if !work.makes || !search.is_stopped() => {
            search.tell(&format!(
                "{} cannot be {}: {error}",
                work.lab,
                if work.makes { "made" } else { "removed" }
            ));
        }
        _ => {}
    };
    work_on_each(pools, &tell, &|| search.is_stopped(), &|labs| work_on(search, labs));
}

fn work_on<Pool: ClusterPool + ?Sized, Search: Searching<Pool>>(
    search: &Search,
    labs: &mut WorkerLabs<'_, Pool>,
) {
    let main = LabNeeds::default();
    // A lab that needs longer than this to be healthy again is replaced by a new one.
    let patience = if let Some(cluster) = labs.pool.inventory(&main) {
        search.patience(cluster)
    } else {
        let began = Instant::now();
        if labs.make(&main, "the search runs on it").is_err() {
            return;
        }
        began.elapsed()
    };
    let mut refusals = 0;
    let mut false_starts = FalseStarts::default();
    while let Some(trial) = labs.pool.inventory(&main).and_then(|cluster| search.begin(cluster)) {
        let began = Instant::now();
        let outcome = search.outcome(labs.pool, &trial);
        let false_start = outcome.as_ref().err().filter(|failed| failed.cause == Cause::FalseStart);
        let does_not_start = false_starts.count(false_start.map(|failed| &*failed.said));
        let is_ready = if search.is_stopped() {
            true
        } else if let Some(why) = does_not_start {
            search.tell(&format!("the {} ends on {}, because {why}", Search::NAME, labs.pool.name(&main)));
            false
        } else if labs.pool.is_lab() {
            labs.heal_or_replace(patience).is_ok()
        } else if let Some(why) = why_to_end(outcome.as_ref().err(), &mut refusals) {
            search.tell(&format!("the {} ends, because {why}", Search::NAME));
            false
        } else {
            true
        };
        if search.is_stopped() {
            search.forget(&trial);
        } else {
            search.end(trial, outcome, began.elapsed());
        }
        if !is_ready {
            return;
        }
    }
}

/// Returns why a search ends after a trial on a cluster that netsplit cannot repair. `refusals` counts the last runs that did not begin.
fn why_to_end(failed: Option<&NoOutcome>, refusals: &mut usize) -> Option<String> {
    let is_refused = failed.is_some_and(|failed| failed.cause == Cause::Refused);
    *refusals = if is_refused { *refusals + 1 } else { 0 };
    let NoOutcome { said, cause } = failed?;
    let why = match cause {
        Cause::NotReady => "the cluster is not ready for another run".to_owned(),
        Cause::Refused if *refusals >= MOST_REFUSALS => format!("the last {refusals} runs did not begin"),
        Cause::Own(run) => format!("netsplit cannot write or read the files of run {run}"),
        Cause::Refused | Cause::FalseStart | Cause::Unjudged => return None,
    };
    Some(format!("{why}: {said}"))
}

/// One run of a search.
pub(crate) struct TrialRun<'r> {
    pub(crate) scenario: &'r ScenarioDraft,
    /// The limits that count beside those of the scenario.
    pub(crate) accept: &'r Accept,
    /// The directory of the search.
    pub(crate) directory: &'r Path,
    /// The name of the run's directory in it.
    pub(crate) id: &'r str,
}

impl TrialRun<'_> {
    /// Makes the run, and returns its result and record if it has a verdict. `on_full_disk` gets the error that ends the search.
    pub(crate) fn on<Pool: ClusterPool + ?Sized>(
        &self,
        pool: &mut Pool,
        on_full_disk: impl FnOnce(JournalError),
    ) -> Result<(RunResult, Vec<Event>), NoOutcome> {
        let id = self.id;
        let prepared = prepare(self.scenario, id).map_err(|why| Cause::Refused.with(why))?;
        let prepared = prepared.accepting(self.accept);
        let job = Job { id, prepared: &prepared, backend: None, repetition: 1, directory: id.to_owned() };
        let directory = self.directory.join(id);
        // The notices of several runs at the same time are too much to read.
        let mut silent = |_: RunNotice<'_>| {};
        let result = pool.run(&LabNeeds::default(), &job, &directory, &mut silent);
        if let Some(full) = result.as_ref().err().and_then(|error| error.ends_all(self.directory)) {
            on_full_disk(full);
        }
        let own = |said| Cause::Own(id.to_owned()).with(said);
        let result = result.map_err(|error| own(in_a_line(&error)))?;
        let events = read_events(&directory.join(EVENTS_FILE)).map_err(|error| own(in_a_line(&error)))?;
        if result.verdict == RunVerdict::Error {
            let said = result.reason.clone().unwrap_or_else(|| "the run did not end".to_owned());
            return Err(Cause::of_error(&result, &events).with(said));
        }
        Ok((result, events))
    }
}

/// Why a run has no outcome.
pub(crate) struct NoOutcome {
    pub(crate) said: String,
    pub(crate) cause: Cause,
}

#[derive(Clone, PartialEq, Eq)]
pub(crate) enum Cause {
    /// The run did not begin, and the cluster was not seen to be healthy.
    NotReady,
    /// The run did not begin on a healthy cluster.
    Refused,
    /// The run tried to start an application, and did not begin.
    FalseStart,
    /// The run began, and cannot be judged.
    Unjudged,
    /// netsplit cannot write or read the files of this run.
    Own(String),
}

impl Cause {
    pub(crate) fn with(self, said: String) -> NoOutcome {
        NoOutcome { said, cause: self }
    }

    /// Returns the cause of a run's ERROR.
    fn of_error(result: &RunResult, events: &[Event]) -> Self {
        if is_false_start(result) {
            return Self::FalseStart;
        }
        if result.has_begun() {
            return Self::Unjudged;
        }
        let nodes: Vec<_> = result.environment.iter().flat_map(|on| &on.nodes).map(String::as_str).collect();
        let has_written = events.iter().any(|event| event.write_by(APP).is_some());
        if has_written && lacks_now(&in_order(events), &nodes).is_empty() {
            Self::Refused
        } else {
            Self::NotReady
        }
    }
}
