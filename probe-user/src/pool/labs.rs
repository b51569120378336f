//! The labs that a suite, a comparison, a hunt or a map runs on.

use std::{
    collections::BTreeMap,
    ops::ControlFlow,
    path::Path,
    sync::Arc,
    time::{Duration, Instant},
};

use super::{needs::like, room::Room};
use crate::agents::HostConnector;
use netsplit_base::errors::Failure;
use netsplit_check::verdict::RunResult;
use netsplit_lab::{Lab, LabError, LabName, Options};
use netsplit_protocol::{agent::Connection, events::Event};
use netsplit_report::write;
use netsplit_run::{
    crew::{ClusterPool, Job},
    map::{self, Layout, MapPool, Survey, Surveyed},
    runner::{self, Cluster, Cutting, RunError, RunListener},
};
use netsplit_scenario::LabNeeds;
use netsplit_spec::{
    application::Application,
    cluster::{Healed, Inventory},
    system::Period,
};

/// The main cluster, which exists already or is a lab to be made, and extra labs for runs with other needs.
///
/// Dropping this removes the labs that it made.
pub(crate) struct Labs<'s> {
    /// The main cluster, if it is a lab.
    main: Option<Main>,
    /// The operator's inventory of the main cluster, if that cluster existed already. It may say more than a lab's own inventory.
    pub(crate) given: Option<Inventory>,
    /// Extra labs, by the needs that they meet.
    beside: Vec<(LabNeeds, Lab)>,
    /// The labs that have had a run since they were made.
    used: Vec<LabNeeds>,
    pub(crate) stop: &'s (dyn Fn() -> bool + Sync),
    pub(crate) cutting: Cutting,
    /// The shortest time between two writes of a client that starts a command for each.
    pub(crate) pace: Duration,
    /// If set, a run waits until the processors have room for it.
    pub(crate) room: Option<Arc<Room>>,
    /// The applications of every run.
    pub(crate) applications: Vec<Application>,
    /// What the user wants a record to keep of logs.
    pub(crate) chosen_logs: runner::Logs,
    /// The further application of each job's id, if a comparison varies it.
    pub(crate) varied: BTreeMap<String, Application>,
    /// Whether a run on a lab begins only when the primary's machine also leads etcd.
    pub(crate) joins_leaders: bool,
}

/// A lab that was up before, or one that is made for this run only.
struct Main {
    lab: Option<Lab>,
    options: Options,
    ours: bool,
}

impl<'s> Labs<'s> {
    /// Uses an existing cluster. It counts as a lab only if netsplit made it and it is up.
    pub(crate) fn on(inventory: Inventory, cutting: Cutting, stop: &'s (dyn Fn() -> bool + Sync)) -> Self {
        let lab = standing_lab(&inventory);
        let main = lab.map(|lab| Main { options: lab.options(), lab: Some(lab), ours: false });
        let mut labs = Self::new(main, cutting, stop);
        labs.given = Some(inventory);
        labs
    }

    /// Prepares a lab that [`Labs::make_main`] makes and that is removed at the end.
    pub(crate) fn of(options: Options, cutting: Cutting, stop: &'s (dyn Fn() -> bool + Sync)) -> Self {
        Self::new(Some(Main { lab: None, options, ours: true }), cutting, stop)
    }

    fn new(main: Option<Main>, cutting: Cutting, stop: &'s (dyn Fn() -> bool + Sync)) -> Self {
        Self {
            main,
            given: None,
            beside: Vec::new(),
            used: Vec::new(),
            stop,
            cutting,
            pace: Duration::ZERO,
            room: None,
            applications: Vec::new(),
            chosen_logs: runner::Logs::default(),
            varied: BTreeMap::new(),
            joins_leaders: false,
        }
    }

    /// Returns the main cluster, if it exists.
    pub(crate) fn main(&self) -> Option<&Inventory> {
        let Some(main) = &self.main else { return self.given.as_ref() };
        main.lab.as_ref().map(|lab| self.given.as_ref().unwrap_or_else(|| lab.inventory()))
    }

    /// Returns the kind of the main cluster, also before it is made.
    pub(crate) fn kind(&self) -> netsplit_spec::system::SystemKind {
        let planned = || self.main.as_ref().map(|main| main.options.inventory().kind());
        self.main().map(Inventory::kind).or_else(planned).unwrap_or_default()
    }

    /// Returns the options of the main cluster, if it is a lab.
    pub(crate) fn options(&self) -> Option<&Options> {
        self.main.as_ref().map(|main| &main.options)
    }

    /// Changes variables of the main lab's system, before that lab is made for a single scenario. Leaves Patroni's lab unchanged.
    pub(crate) fn set(&mut self, settings: &[String]) {
        if let Some(system) = self.main.as_mut().and_then(|main| main.options.system.as_mut()) {
            system.set.extend_from_slice(settings);
        }
    }

    /// Makes the main lab, or replaces it if it exists. Leaves a cluster that is not a lab unchanged.
    pub(crate) fn make_main(&mut self) -> Result<(), LabError> {
        let Some(Main { lab, options, .. }) = &mut self.main else { return Ok(()) };
        let stop = self.stop;
        *lab = Some(match lab.take() {
            Some(old) => old.rebuild(&mut |_| heed(stop))?,
            None => up(options, stop)?,
        });
        Ok(())
    }

    /// Removes every lab that was made for this run.
    pub(crate) fn clear(&mut self) -> Result<(), LabError> {
        let main = match &mut self.main {
            Some(Main { lab, ours: true, .. }) => lab.take(),
            _ => None,
        };
        let labs = self.beside.drain(..).map(|(_, lab)| lab).chain(main);
        labs.map(Lab::down).fold(Ok(()), Result::and)
    }

    /// Returns whether a lab is replaced after each run, and not repaired. A system's lab is up in seconds, and netsplit cannot know what
    /// its servers remember of a run. A lab that was up before this command is the operator's, and keeps its data.
    fn is_for_one_run(&self, cluster: &LabNeeds) -> bool {
        self.main.as_ref().is_some_and(|main| {
            main.options.system.is_some() && (main.ours || *cluster != LabNeeds::default())
        })
    }

    /// Returns what the record of a run keeps of logs.
    pub(crate) fn logs(&self) -> runner::Logs {
        if self.is_lab() { self.chosen_logs.in_a_lab() } else { self.chosen_logs }
    }

    fn on_main<T>(&self, look: impl FnOnce(&Cluster<'_>) -> Result<T, Failure>) -> Result<T, Failure> {
        let connect = &HostConnector::default();
        let inventory = self.main().ok_or("there is no cluster")?;
        look(&Cluster { inventory, connect, cutting: &self.cutting })
    }

    fn lab(&self, cluster: &LabNeeds) -> Option<&Lab> {
        match &self.main {
            Some(Main { lab, .. }) if *cluster == LabNeeds::default() => lab.as_ref(),
            _ => self.beside.iter().find(|(known, _)| known == cluster).map(|(_, lab)| lab),
        }
    }
}

impl Drop for Labs<'_> {
    fn drop(&mut self) {
        if let Err(error) = self.clear() {
            tracing::error!(%error, "a lab that was made for this run could not be removed");
        }
    }
}

impl ClusterPool for Labs<'_> {
    fn inventory(&self, cluster: &LabNeeds) -> Option<&Inventory> {
        if *cluster == LabNeeds::default() { self.main() } else { self.lab(cluster).map(Lab::inventory) }
    }

    fn is_lab(&self) -> bool {
        self.main.is_some()
    }

    fn is_ours(&self) -> bool {
        matches!(self.main, Some(Main { ours: true, .. }))
    }

    fn name(&self, cluster: &LabNeeds) -> String {
        match &self.main {
            None => self.main().map_or_default(|cluster| cluster.name().to_owned()),
            Some(Main { options, .. }) => like(options, cluster).name.to_string(),
        }
    }

    fn make(&mut self, cluster: &LabNeeds) -> Result<(), Failure> {
        self.used.retain(|used| used != cluster);
        if *cluster == LabNeeds::default() {
            return self.make_main().map_err(with_help);
        }
        if cluster.standby_cluster {
            return Err("a lab has no other cluster to replay; `netsplit lab hosts --standby` has one".into());
        }
        self.remove(cluster)?;
        let Some(Main { options, .. }) = &self.main else {
            return Err("only a lab can have a second one beside it".into());
        };
        let of_any_lab =
            LabNeeds { set: cluster.set.clone(), stays_off: cluster.stays_off, ..LabNeeds::default() };
        if options.system.is_some() && *cluster != of_any_lab {
            return Err("the scenario's [lab] asks for what only Patroni's lab has; use `--lab fast`".into());
        }
        let lab = up(&like(options, cluster), self.stop).map_err(with_help)?;
        self.beside.push((cluster.clone(), lab));
        Ok(())
    }

    fn remove(&mut self, cluster: &LabNeeds) -> Result<(), Failure> {
        if *cluster == LabNeeds::default() {
            return self.clear().map_err(with_help);
        }
        let beside = self.beside.extract_if(.., |(known, _)| known == cluster);
        beside.map(|(_, lab)| lab.down()).fold(Ok(()), Result::and).map_err(with_help)
    }

    fn heal(&mut self, cluster: &LabNeeds, patience: Duration) -> Result<Healed, Failure> {
        if self.is_for_one_run(cluster) && self.used.contains(cluster) {
            let began = Instant::now();
            self.make(cluster)?;
            return Ok(Healed { took: began.elapsed(), repaired: vec!["made a new lab".to_owned()] });
        }
        let lab = self.lab(cluster).ok_or("netsplit can repair only a lab")?;
        Ok(lab.heal(patience, self.stop)?)
    }

    fn run(
        &mut self,
        cluster: &LabNeeds,
        job: &Job<'_>,
        directory: &Path,
        progress: &mut dyn RunListener,
    ) -> Result<RunResult, RunError> {
        if !self.used.contains(cluster) {
            self.used.push(cluster.clone());
        }
        if self.joins_leaders
            && let Some(lab) = self.lab(cluster)
        {
            // Only this variant can carry an error of another crate.
            lab.join_leaders(self.stop).map_err(|error| RunError::Report(error.into()))?;
        }
        let mut inventory =
            self.inventory(cluster).unwrap_or_else(|| unreachable!("a run has a cluster")).clone();
        if let Some(system) = &mut inventory.system
            && system.write.is_some()
            && system.every() < self.pace
        {
            system.every = Some(Period(self.pace));
        }
        let choice = job.backend.unwrap_or(self.cutting.choice);
        let cutting = Cutting { choice, ..self.cutting.clone() };
        let applications = self.applications.iter().chain(self.varied.get(job.id)).cloned().collect();
        let connect = &HostConnector { applications, logs: self.logs() };
        let cluster = Cluster { inventory: &inventory, connect, cutting: &cutting };
        let _turn = self.room.as_ref().map(|room| room.enter(self.stop));
        runner::run(job.prepared, &cluster, directory, write_reports, self.stop, progress)
    }
}

impl MapPool for Labs<'_> {
    fn layout(&self) -> Result<Layout, Failure> {
        self.on_main(|cluster| map::layout_now(cluster, self.stop))
    }

    fn connections(&self) -> Result<Vec<Connection>, Failure> {
        self.on_main(|cluster| map::connections_now(cluster, self.stop))
    }

    fn survey(&mut self, what: Surveyed, tell: &mut dyn FnMut(&str)) -> Result<Survey, Failure> {
        self.used.push(LabNeeds::default());
        self.on_main(|cluster| map::survey(cluster, what, self.stop, tell))
    }
}

/// Returns the lab that an inventory describes, if it is up.
pub(crate) fn standing_lab(inventory: &Inventory) -> Option<Lab> {
    // Any inventory can have a [lab] table. The cluster is a lab only if its nodes are those of the lab that is up.
    let lab = Lab::open(&LabName::of(inventory)?).ok()?;
    (lab.inventory().nodes == inventory.nodes).then_some(lab)
}

pub(crate) fn pools<'l>(labs: &'l mut [Labs<'_>]) -> Vec<&'l mut dyn ClusterPool> {
    labs.iter_mut().map(|labs| labs as &mut dyn ClusterPool).collect()
}

/// Writes the reports of a run that has just ended.
pub(crate) fn write_reports(directory: &Path, result: &RunResult, events: &[Event]) -> Result<(), Failure> {
    Ok(write(directory, result, events)?)
}

fn up(options: &Options, stop: &(dyn Fn() -> bool + Sync)) -> Result<Lab, LabError> {
    Lab::up(options, &mut |_| heed(stop))
}

fn heed(stop: &(dyn Fn() -> bool + Sync)) -> ControlFlow<()> {
    if stop() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
}

/// Converts an error with its fix to one line.
pub(crate) fn with_help(error: LabError) -> Failure {
    match error.help() {
        Some(help) => format!("{}; {help}", netsplit_base::errors::in_a_line(&error)).into(),
        None => error.into(),
    }
}
