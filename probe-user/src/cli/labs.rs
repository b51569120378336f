//! The labs that a suite, a comparison, a hunt or a map runs on.

use std::{
    collections::BTreeMap,
    hash::{DefaultHasher, Hash, Hasher},
    ops::ControlFlow,
    path::Path,
    sync::Arc,
    time::{Duration, Instant},
};

use super::{agent::HostConnector, lab::set_etcd, room::Room};
use netsplit_judge::{
    crew::{ClusterPool, Job},
    map::{self, Layout, MapPool, Survey, Surveyed},
    runner::{self, Cluster, Cutting, RunError, RunListener},
    scenario::LabNeeds,
    verdict::RunResult,
};
use netsplit_lab::{Lab, LabError, LabName, Options, Settings};
use netsplit_model::{
    agent::Connection,
    application::Application,
    causes::Failure,
    cluster::{Healed, Inventory, InventoryFile, Sites, lab_setting},
    events::Event,
    system::Period,
};
use netsplit_report::write;

/// Says that a lab is left over, and how to remove it.
pub(super) fn not_removed(lab: &str, error: &str) -> String {
    format!("the lab {lab} cannot be removed: {error}; `netsplit lab down --name {lab}` tries again")
}

/// The main cluster, which exists already or is a lab to be made, and extra labs for runs with other needs.
///
/// Dropping this removes the labs that it made.
pub(super) struct Labs<'s> {
    /// The main cluster, if it is a lab.
    main: Option<Main>,
    /// The operator's inventory of the main cluster, if that cluster existed already. It may say more than a lab's own inventory.
    pub(super) given: Option<Inventory>,
    /// The sites in that inventory.
    given_sites: Sites,
    /// Extra labs, by the needs that they meet.
    beside: Vec<(LabNeeds, Lab)>,
    /// The labs that have had a run since they were made.
    used: Vec<LabNeeds>,
    pub(super) stop: &'s (dyn Fn() -> bool + Sync),
    pub(super) cutting: Cutting,
    /// The shortest time between two writes of a client that starts a command for each.
    pub(super) pace: Duration,
    /// If set, a run waits until the processors have room for it.
    pub(super) room: Option<Arc<Room>>,
    /// The applications of every run.
    pub(super) applications: Vec<Application>,
    /// The further application of each job's id, if a comparison varies it.
    pub(super) varied: BTreeMap<String, Application>,
    /// Whether a run on a lab begins only when the primary's machine also leads etcd.
    pub(super) joins_leaders: bool,
}

/// A lab that was up before, or one that is made for this run only.
struct Main {
    lab: Option<Lab>,
    options: Options,
    ours: bool,
}

impl<'s> Labs<'s> {
    /// Uses an existing cluster. It counts as a lab only if netsplit made it and it is up.
    pub(super) fn on(
        InventoryFile { inventory, sites }: InventoryFile,
        cutting: Cutting,
        stop: &'s (dyn Fn() -> bool + Sync),
    ) -> Self {
        let lab = standing_lab(&inventory);
        let main = lab.map(|lab| Main { options: lab.options(), lab: Some(lab), ours: false });
        Self {
            main,
            given: Some(inventory),
            given_sites: sites,
            beside: Vec::new(),
            used: Vec::new(),
            stop,
            cutting,
            pace: Duration::ZERO,
            room: None,
            applications: Vec::new(),
            varied: BTreeMap::new(),
            joins_leaders: false,
        }
    }

    /// Prepares a lab that [`Labs::make_main`] makes and that is removed at the end.
    pub(super) fn of(options: Options, cutting: Cutting, stop: &'s (dyn Fn() -> bool + Sync)) -> Self {
        let main = Some(Main { lab: None, options, ours: true });
        Self {
            main,
            given: None,
            given_sites: Sites::new(),
            beside: Vec::new(),
            used: Vec::new(),
            stop,
            cutting,
            pace: Duration::ZERO,
            room: None,
            applications: Vec::new(),
            varied: BTreeMap::new(),
            joins_leaders: false,
        }
    }

    /// Returns the main cluster, if it exists.
    pub(super) fn main(&self) -> Option<&Inventory> {
        let Some(main) = &self.main else { return self.given.as_ref() };
        main.lab.as_ref().map(|lab| self.given.as_ref().unwrap_or_else(|| lab.inventory()))
    }

    /// Returns the sites of the cluster with these needs.
    pub(super) fn sites(&self, cluster: &LabNeeds) -> Sites {
        if self.given.is_some() && *cluster == LabNeeds::default() {
            return self.given_sites.clone();
        }
        self.lab(cluster).map(|lab| lab.options().sites()).unwrap_or_default()
    }

    /// Returns the kind of the main cluster, also before it is made.
    pub(super) fn kind(&self) -> netsplit_model::system::SystemKind {
        let planned = || self.main.as_ref().map(|main| main.options.inventory().kind());
        self.main().map(Inventory::kind).or_else(planned).unwrap_or_default()
    }

    /// Returns the options of the main cluster, if it is a lab.
    pub(super) fn options(&self) -> Option<&Options> {
        self.main.as_ref().map(|main| &main.options)
    }

    /// Changes variables of the main lab's system, before that lab is made for a single scenario. Leaves Patroni's lab unchanged.
    pub(super) fn set(&mut self, settings: &[String]) {
        if let Some(system) = self.main.as_mut().and_then(|main| main.options.system.as_mut()) {
            system.set.extend_from_slice(settings);
        }
    }

    /// Makes the main lab, or replaces it if it exists. Leaves a cluster that is not a lab unchanged.
    pub(super) fn make_main(&mut self) -> Result<(), LabError> {
        let Some(Main { lab, options, .. }) = &mut self.main else { return Ok(()) };
        let stop = self.stop;
        *lab = Some(match lab.take() {
            Some(old) => old.rebuild(&mut |_| heed(stop))?,
            None => up(options, stop)?,
        });
        Ok(())
    }

    /// Removes every lab that was made for this run.
    pub(super) fn clear(&mut self) -> Result<(), LabError> {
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

    fn on_main<T>(&self, look: impl FnOnce(&Cluster<'_>) -> Result<T, Failure>) -> Result<T, Failure> {
        let connect = &HostConnector { sites: self.sites(&LabNeeds::default()), applications: Vec::new() };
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
            None => self.main().map(|cluster| cluster.name().to_owned()).unwrap_or_default(),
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
        let connect = &HostConnector { sites: self.sites(cluster), applications };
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
pub(super) fn standing_lab(inventory: &Inventory) -> Option<Lab> {
    // Any inventory can have a [lab] table. The cluster is a lab only if its nodes are those of the lab that is up.
    let lab = Lab::open(&LabName::of(inventory)?).ok()?;
    (lab.inventory().nodes == inventory.nodes).then_some(lab)
}

pub(super) fn pools<'l>(labs: &'l mut [Labs<'_>]) -> Vec<&'l mut dyn ClusterPool> {
    labs.iter_mut().map(|labs| labs as &mut dyn ClusterPool).collect()
}

/// Writes the reports of a run that has just ended.
pub(super) fn write_reports(directory: &Path, result: &RunResult, events: &[Event]) -> Result<(), Failure> {
    Ok(write(directory, result, events)?)
}

fn up(options: &Options, stop: &(dyn Fn() -> bool + Sync)) -> Result<Lab, LabError> {
    Lab::up(options, &mut |_| heed(stop))
}

fn heed(stop: &(dyn Fn() -> bool + Sync)) -> ControlFlow<()> {
    if stop() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
}

/// Converts an error with its fix to one line.
pub(super) fn with_help(error: LabError) -> Failure {
    match error.help() {
        Some(help) => format!("{}; {help}", netsplit_model::causes::in_a_line(&error)).into(),
        None => error.into(),
    }
}

/// Returns the options for a lab that differs from this one only in its needs. Its name says how it differs.
pub(super) fn like(options: &Options, needs: &LabNeeds) -> Options {
    let mut like = options.clone();
    let mut short = Vec::new();
    if let Some(local) = needs.local {
        like.local = local;
        short.push(local.to_string());
    }
    if let Some(patroni) = &needs.patroni {
        like.patroni.clone_from(patroni);
        short.push(patroni.to_lowercase().replace(|c: char| !c.is_ascii_alphanumeric(), ""));
    }
    if let Some(watchdog) = needs.watchdog {
        like.watchdog = watchdog;
        short.push(if watchdog { "watchdog" } else { "plain" }.to_owned());
    }
    if let Some(members) = needs.etcd_members {
        set_etcd(&mut like, members);
        short.push(format!("etcd{members}"));
    }
    if !needs.set.is_empty() {
        // The scenario's reader has checked them.
        let dynamic = needs.set.iter().filter_map(|setting| setting.parse().ok()).collect();
        let more = Settings { dynamic, tags: Vec::new() };
        like.timings = more.timings(like.timings);
        // A scenario that says how many nodes each site has replaces the lab's machines.
        if lab_setting::value(&needs.set, lab_setting::SITES).is_some_and(|sizes| sizes.contains('+')) {
            like.settings.dynamic.retain(|it| {
                ![lab_setting::NODES, lab_setting::ETCD].contains(&lab_setting::key(&it.to_string()))
            });
        }
        like.settings.dynamic.extend(more.dynamic);
        if let Some(system) = &mut like.system {
            system.set.extend_from_slice(&needs.set);
        }
        let mut hasher = DefaultHasher::new();
        needs.set.hash(&mut hasher);
        short.push(format!("{:06x}", hasher.finish() >> 40));
    }
    for (letter, wanted, is) in [
        ("t", needs.ttl, &mut like.timings.ttl),
        ("l", needs.loop_wait, &mut like.timings.loop_wait),
        ("r", needs.retry_timeout, &mut like.timings.retry_timeout),
    ] {
        if let Some(wanted) = wanted {
            *is = wanted;
            short.push(format!("{letter}{wanted}"));
        }
    }
    let timings = std::mem::replace(&mut like.timings, options.timings);
    like.set_timings(timings);
    if !short.is_empty() {
        like.name = options.name.with(&short.join("-"));
    }
    like
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_model::cluster::{LocalConnection, Timings};

    #[test]
    fn a_second_lab_differs_from_the_main_one_only_as_asked() {
        let main = |name: &str| Options {
            name: name.parse().expect("a good name"),
            timings: Timings::FAST,
            ..Options::default()
        };
        let socket = LabNeeds { local: Some(LocalConnection::Socket), ..LabNeeds::default() };
        let side = like(&main("default"), &socket);
        assert_eq!((side.name.as_str(), side.local), ("default-socket", LocalConnection::Socket));
        assert_eq!((side.timings, side.patroni.as_str()), (Timings::FAST, Options::PATRONI));

        let old = LabNeeds { patroni: Some("3.0.2".to_owned()), ttl: Some(30), ..LabNeeds::default() };
        let side = like(&main("two"), &old);
        assert_eq!(
            (side.name.as_str(), side.patroni.as_str(), side.timings.ttl),
            ("two-302-t30", "3.0.2", 30)
        );

        let with = |setting: &str| {
            like(&main("two"), &LabNeeds { set: vec![setting.to_owned()], ..LabNeeds::default() })
        };
        let (on, off) = (with("failsafe_mode=true"), with("failsafe_mode=false"));
        assert_eq!(on.settings.dynamic, ["failsafe_mode=true".parse().expect("a setting")]);
        assert_ne!(on.name, off.name);
        assert_eq!(with("ttl=45").timings.ttl, 45);
    }

    #[test]
    fn a_second_lab_of_a_system_has_the_variables_of_the_scenario() {
        let text =
            "[system]\nkind = 'commands'\nfailover = '5s'\nenv = { A = '0', B = '0' }\nserver.s.start = 's'";
        let system = netsplit_model::system::SystemFile::parse(text, "s.toml").expect("a good file");
        let system = netsplit_lab::SystemOptions { system, set: vec!["A=1".to_owned()], file: String::new() };
        let main = Options { system: Some(system), ..Options::default() };
        let needs = LabNeeds { set: vec!["B=2".to_owned()], ..LabNeeds::default() };
        let side = like(&main, &needs).inventory();
        assert_eq!(needs.unmet(&side), [""; 0]);
        assert_ne!(LabName::of(&side), Some(main.name));
        assert!(side.system.expect("a system").env.values().eq(["1", "2"]));
    }
}
