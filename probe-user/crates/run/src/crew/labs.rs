//! The workers of suites, comparisons, hunts and maps: one thread for each pool, which makes, heals and removes its labs.

use std::{
    thread,
    time::{Duration, Instant},
};

use super::{ClusterPool, CrewNotice, Job, LabWork};
use netsplit_base::errors::{Failure, in_a_line};
use netsplit_scenario::LabNeeds;
use netsplit_spec::cluster::Healed;

type Tell<'l> = &'l (dyn Fn(CrewNotice<'_>) + Sync);
type Stop<'l> = &'l (dyn Fn() -> bool + Sync);

/// The clusters of one worker.
pub(super) struct WorkerLabs<'l, Pool: ?Sized> {
    pub(super) pool: &'l mut Pool,
    tell: Tell<'l>,
    stop: Stop<'l>,
}

/// Does the work on all pools at once, and then removes each main lab that was made for it.
pub(super) fn work_on_each<Pool: ClusterPool + ?Sized>(
    pools: &mut [&mut Pool],
    tell: Tell<'_>,
    stop: Stop<'_>,
    work: &(impl Fn(&mut WorkerLabs<'_, Pool>) + Sync),
) {
    thread::scope(|scope| {
        for pool in pools {
            scope.spawn(move || {
                let mut labs = WorkerLabs { pool: &mut **pool, tell, stop };
                work(&mut labs);
                if labs.pool.is_ours() {
                    labs.remove(&LabNeeds::default(), "the suite is over");
                }
            });
        }
    });
}

impl<Pool: ClusterPool + ?Sized> WorkerLabs<'_, Pool> {
    /// Makes a lab, or replaces it.
    pub(super) fn make(&mut self, cluster: &LabNeeds, why: &str) -> Result<(), String> {
        let lab = self.pool.name(cluster);
        self.timed(LabWork { lab: &lab, why, makes: true }, |pool| pool.make(cluster))
            .map_err(|error| format!("the lab `{lab}` cannot be made: {error}"))
    }

    /// Removes a lab if it exists. A failure is reported in the notice only.
    pub(super) fn remove(&mut self, cluster: &LabNeeds, why: &str) {
        if self.pool.inventory(cluster).is_some() {
            let lab = self.pool.name(cluster);
            let _ = self.timed(LabWork { lab: &lab, why, makes: false }, |pool| pool.remove(cluster));
        }
    }

    /// Makes or removes a lab, and reports the result.
    fn timed(
        &mut self,
        lab: LabWork<'_>,
        work: impl FnOnce(&mut Pool) -> Result<(), Failure>,
    ) -> Result<(), String> {
        (self.tell)(CrewNotice::LabBegins(lab));
        let began = Instant::now();
        let done = work(self.pool).map_err(|error| in_a_line(&*error));
        (self.tell)(CrewNotice::LabEnds(lab, began.elapsed(), done.as_ref().err().map(String::as_str)));
        done
    }

    /// Brings a cluster back to health, or returns the reason why it is not healthy.
    pub(super) fn heal(
        &mut self,
        cluster: &LabNeeds,
        patience: Duration,
        after: Option<&Job<'_>>,
    ) -> Result<Healed, String> {
        (self.tell)(CrewNotice::HealingBegins);
        let began = Instant::now();
        let healed = self.pool.heal(cluster, patience).or_else(|error| {
            // After an interrupt, netsplit does not wait for the cluster, so the cluster does not count as lost.
            let unknown = Healed { took: began.elapsed(), repaired: Vec::new() };
            if (self.stop)() { Ok(unknown) } else { Err(in_a_line(&*error)) }
        });
        (self.tell)(CrewNotice::HealingEnds {
            after,
            lab: &self.pool.name(cluster),
            took: began.elapsed(),
            healed: healed.as_ref().map_err(String::as_str),
        });
        healed
    }

    /// Heals the main lab, and replaces it if that fails.
    pub(super) fn heal_or_replace(&mut self, patience: Duration) -> Result<(), String> {
        let main = LabNeeds::default();
        if self.heal(&main, patience, None).is_ok() || (self.stop)() {
            return Ok(());
        }
        self.make(&main, "the one before was not healthy")
    }
}
