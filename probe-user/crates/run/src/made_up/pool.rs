//! A simulated pool for the tests of suites and comparisons. Everything goes as planned, except for the faults that a test sets.

use std::{
    collections::{HashMap, VecDeque},
    io,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use crate::{
    crew::{ClusterPool, Job},
    made_up::comparison::made_up,
    runner::{RunError, RunListener, RunNotice},
};
use netsplit_base::errors::Failure;
use netsplit_check::verdict::{RunResult, RunVerdict};
use netsplit_fakes::host::INVENTORY;
use netsplit_scenario::LabNeeds;
use netsplit_spec::cluster::{Healed, Inventory, LocalConnection};

/// What goes wrong in a run.
#[derive(Clone, Copy)]
pub(crate) enum Fault {
    /// An expectation is not met.
    Fails,
    /// The operator presses Ctrl-C, and the run has this verdict.
    Interrupted(RunVerdict),
    /// The cluster does not become healthy, so no step begins.
    NotHealthy,
    /// The disk is full.
    NoRecord,
}

#[derive(Default)]
pub(crate) struct MadeUp {
    /// The calls so far, in order.
    pub(crate) asked: Vec<String>,
    /// The faults, by the number of the run, from 1.
    pub(crate) faults: HashMap<u32, Fault>,
    /// The results of healing, in order; later calls succeed.
    pub(crate) heals: VecDeque<Result<Healed, &'static str>>,
    /// How many attempts to make a lab succeed; by default all.
    pub(crate) room: Option<usize>,
    /// Whether the cluster is no lab.
    pub(crate) is_foreign: bool,
    /// Whether the operator has pressed Ctrl-C.
    pub(crate) pressed: Arc<AtomicBool>,
    pub(crate) standing: Vec<(LabNeeds, Inventory)>,
    pub(crate) ran: u32,
}

impl MadeUp {
    /// Makes a pool on an existing cluster that is not a lab.
    pub(crate) fn foreign() -> Self {
        let inventory = Inventory::parse(INVENTORY, "x.toml").expect("a good inventory");
        Self { is_foreign: true, standing: vec![(LabNeeds::default(), inventory)], ..Self::default() }
    }

    /// Returns the same pool with a fault in this run.
    pub(crate) fn with(self, run: u32, fault: Fault) -> Self {
        Self { faults: [(run, fault)].into(), ..self }
    }

    /// Counts the calls that begin with this text.
    pub(crate) fn count(&self, what: &str) -> usize {
        self.asked.iter().filter(|asked| asked.starts_with(what)).count()
    }
}

impl ClusterPool for MadeUp {
    fn inventory(&self, cluster: &LabNeeds) -> Option<&Inventory> {
        self.standing.iter().find(|(known, _)| known == cluster).map(|(_, inventory)| inventory)
    }

    fn is_lab(&self) -> bool {
        !self.is_foreign
    }

    fn is_ours(&self) -> bool {
        !self.is_foreign
    }

    fn name(&self, cluster: &LabNeeds) -> String {
        match cluster.local {
            _ if *cluster == LabNeeds::default() => "main",
            Some(LocalConnection::Socket) => "side",
            _ => "other",
        }
        .to_owned()
    }

    fn make(&mut self, cluster: &LabNeeds) -> Result<(), Failure> {
        self.asked.push(format!("make {}", self.name(cluster)));
        self.standing.retain(|(known, _)| known != cluster);
        if self.room.is_some_and(|room| self.count("make ") > room) {
            return Err("there is no room".into());
        }
        let mut inventory = Inventory::parse(INVENTORY, "x.toml")?;
        inventory.timings.ttl = cluster.ttl.unwrap_or(inventory.timings.ttl);
        if let Some(lab) = &mut inventory.lab {
            lab.local = cluster.local.or(lab.local);
        }
        self.standing.push((cluster.clone(), inventory));
        Ok(())
    }

    fn remove(&mut self, cluster: &LabNeeds) -> Result<(), Failure> {
        self.asked.push(format!("remove {}", self.name(cluster)));
        self.standing.retain(|(known, _)| known != cluster);
        Ok(())
    }

    fn heal(&mut self, cluster: &LabNeeds, _: Duration) -> Result<Healed, Failure> {
        self.asked.push(format!("heal {}", self.name(cluster)));
        self.heals.pop_front().unwrap_or_else(|| Ok(well())).map_err(Failure::from)
    }

    fn run(
        &mut self,
        cluster: &LabNeeds,
        job: &Job<'_>,
        directory: &Path,
        progress: &mut dyn RunListener,
    ) -> Result<RunResult, RunError> {
        let name = directory.file_name().expect("a name").to_string_lossy();
        self.asked.push(format!("run {name} on {}", self.name(cluster)));
        self.ran += 1;
        progress.notice(RunNotice::Waiting("waiting for a healthy cluster"));
        progress.notice(RunNotice::Phase("wait 1s"));
        let result = made_up(&name, job.id, job.prepared.scenario(), f64::from(self.ran) / 10.0);
        match self.faults.get(&self.ran) {
            None => Ok(result),
            Some(Fault::Fails) => Ok(RunResult { verdict: RunVerdict::Fail, ..result }),
            Some(&Fault::Interrupted(verdict)) => {
                self.pressed.store(true, Ordering::Relaxed);
                Ok(RunResult { interrupted: true, verdict, ..result })
            }
            Some(Fault::NotHealthy) => {
                let reason = Some("not healthy".to_owned());
                Ok(RunResult { verdict: RunVerdict::Error, reason, steps: Vec::new(), ..result })
            }
            Some(Fault::NoRecord) => {
                Err(RunError::Keep { path: directory.to_owned(), source: io::Error::other("no space left") })
            }
        }
    }
}

/// Returns the result for a cluster that needed no repair.
pub(crate) fn well() -> Healed {
    Healed { took: Duration::ZERO, repaired: Vec::new() }
}
