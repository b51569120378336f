//! The jobs of a crew, and the interface to the clusters that they run on.

use std::{path::Path, time::Duration};

use crate::runner::{RunError, RunListener};
use netsplit_base::errors::Failure;
use netsplit_check::verdict::RunResult;
use netsplit_protocol::cut::BackendChoice;
use netsplit_scenario::{LabNeeds, PreparedScenario};
use netsplit_spec::cluster::{Healed, Inventory};

/// A run that waits for a cluster.
#[derive(Clone, Debug)]
pub struct Job<'j> {
    /// The scenario's id. Jobs with the same id take about as long.
    pub id: &'j str,
    pub prepared: &'j PreparedScenario,
    /// The backend that enforces its cuts, if it differs between jobs.
    pub backend: Option<BackendChoice>,
    /// The number of this repetition, from 1.
    pub repetition: u32,
    /// The run directory within the crew's.
    pub directory: String,
}

/// The condition on which a crew ends early, apart from interrupts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum GoOn {
    /// The first run that does not pass.
    UntilFailure,
    /// No cluster is left to run on: the lab cannot be replaced, or another cluster is not ready for a run.
    #[default]
    WhileThereIsACluster,
    /// A lab cannot be made, or another cluster is not ready for a run. Each lab is kept until the end, because other jobs need it.
    WhileAllLabsStand,
    /// No condition: each job tries again to make the cluster that it needs.
    Always,
}

/// The jobs to run, and when to stop.
pub(crate) struct Crew<'c> {
    pub(crate) jobs: Vec<Job<'c>>,
    /// Each job has a directory in this one.
    pub(crate) directory: &'c Path,
    pub(crate) go_on: GoOn,
    /// Called often. Once it returns true, the current runs revert their cuts and report, and no other run begins.
    pub(crate) stop: &'c (dyn Fn() -> bool + Sync),
}

/// The clusters of one worker, and the runs on them. After an interrupt, long operations end early with an error.
///
/// `LabNeeds` identifies a cluster: the default is the main cluster, and any other value says how an extra lab differs from it.
pub trait ClusterPool: Send {
    /// Returns the cluster's inventory, if the cluster exists.
    fn inventory(&self, cluster: &LabNeeds) -> Option<&Inventory>;

    /// Returns whether the clusters are labs, which netsplit can make and repair.
    fn is_lab(&self) -> bool;

    /// Returns whether the main cluster is made for this crew and removed afterwards.
    fn is_ours(&self) -> bool;

    /// Returns the cluster's name, also before the cluster exists.
    fn name(&self, cluster: &LabNeeds) -> String;

    /// Makes the cluster, or replaces it if it exists.
    fn make(&mut self, cluster: &LabNeeds) -> Result<(), Failure>;

    /// Removes the cluster if it exists and was made for this crew.
    fn remove(&mut self, cluster: &LabNeeds) -> Result<(), Failure>;

    /// Brings the cluster back to health within `patience`.
    fn heal(&mut self, cluster: &LabNeeds, patience: Duration) -> Result<Healed, Failure>;

    /// Runs the job on the cluster, which must exist, into a new run directory.
    fn run(
        &mut self,
        cluster: &LabNeeds,
        job: &Job<'_>,
        directory: &Path,
        progress: &mut dyn RunListener,
    ) -> Result<RunResult, RunError>;
}
