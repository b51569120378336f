//! Jobs that wait for a cluster, and the workers that run them: the common part of suites and comparisons.
//!
//! Each worker has its own [`ClusterPool`], its only access to the clusters. It takes one [`Job`] after another, and brings its cluster
//! back to health between them. Every [`CrewNotice`] goes to the journal first, then to the progress display.

mod forecast;
#[cfg(test)]
pub(crate) mod made_up;
mod pool;
mod progress;
mod worker;

use std::{
    collections::BTreeMap,
    sync::{Mutex, PoisonError},
    thread,
};

pub use forecast::{Forecast, about};
pub(crate) use pool::Crew;
pub use pool::{ClusterPool, GoOn, Job};
pub use progress::{CrewListener, CrewNotice, LabWork};
use worker::{Shared, Worker};

use crate::{journal::JournalError, verdict::RunResult};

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
        let labs = u32::try_from(pools.len()).unwrap_or(u32::MAX);
        let shared = Mutex::new(Shared::new(write, progress));
        thread::scope(|scope| {
            for pool in pools {
                let mut worker = Worker::new(self, &mut **pool, &shared, labs);
                scope.spawn(move || worker.work());
            }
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
