//! Runs a map: a survey on the first cluster, and then one worker for each, all with the same journal.

use std::{
    path::Path,
    sync::{Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use jiff::Timestamp;

use super::{
    End, Flow, JOURNAL, Layout, MapJournalEntry, MapOutcome, MapResult, MapSettings, MapTrial, Shape, Survey,
    Surveyed, Tier,
    aim::{Aimed, CutAim},
    driver::{has_several_writable_nodes, has_used},
    failover::UsualFailover,
    journal::{last_settings, surveyed},
    read_journal,
    scenario::CutScenario,
    search::{MapProgress, MapSearch, NextRun},
};
use crate::{
    crew::{
        ClusterPool,
        search::{self, Cause, NoOutcome, Searching, TrialRun},
    },
    hunt::{Refusal, check_sight},
    journal::{Journal, JournalError},
    rebuild::name,
};
use netsplit_base::{
    clock::sleep,
    errors::{Failure, in_a_line},
    threads::lock,
};
use netsplit_protocol::{agent::Connection, events::Revision};
use netsplit_scenario::LabNeeds;
use netsplit_spec::cluster::{Inventory, LocalConnection};

/// How long a lab may need to be healthy before it is replaced. Each run has waited for its recovery already.
const PATIENCE: Duration = Duration::from_secs(20);

const TURNED: &str = "the cut hit nothing, because the other node had opened the connection this time";

const ELSEWHERE: &str = "the cut was not seen to hit the application, whose driver can have used another node; let it answer `ok ID ADDRESS`, and use each node";

/// The clusters of one worker, which a map can also watch.
pub trait MapPool: ClusterPool {
    /// Returns the machines of the main cluster, with their roles now.
    fn layout(&self) -> Result<Layout, Failure>;

    /// Returns the connections that are open in the main cluster now.
    fn connections(&self) -> Result<Vec<Connection>, Failure>;

    /// Watches who connects to whom in the main cluster. `tell` gets what netsplit does meanwhile.
    fn survey(&mut self, what: Surveyed, tell: &mut dyn FnMut(&str)) -> Result<Survey, Failure>;
}

/// The receiver of a map's notices. Several threads call it, one at a time.
pub trait MapListener: Send {
    fn notice(&mut self, notice: MapNotice<'_>);
}

#[derive(Clone, Copy, Debug)]
pub enum MapNotice<'a> {
    /// What happens to a cluster.
    Cluster(&'a str),
    /// The map is about to begin its runs.
    Planned(&'a MapResult),
    /// A run is over. `done` of `all` cuts need no further run.
    Tried { trial: &'a MapTrial, survey: &'a Survey, done: usize, all: usize, left: Duration },
}

/// Why a map has no result.
#[derive(Debug, thiserror::Error, miette::Diagnostic)]
pub enum MapError {
    #[error(transparent)]
    #[diagnostic(transparent)]
    Journal(#[from] JournalError),
    #[error("netsplit could not watch the cluster's connections: {0}")]
    Survey(String),
}

impl MapSettings {
    /// Returns the settings with which a stored map goes on. It keeps its tiers, unless these name others.
    fn after(&self, stored: Option<&Self>) -> Self {
        match stored {
            Some(stored) if self.tiers.is_empty() => {
                Self { tiers: stored.tiers.clone(), leader_loss: stored.leader_loss, ..self.clone() }
            }
            _ => self.clone(),
        }
    }

    /// Returns a checksum of all in an inventory that decides what a cut does. It is FNV-1a, which stays the same in every release.
    pub fn checksum(cluster: &Inventory) -> String {
        let lab = cluster.lab.as_ref().map(|lab| {
            // The checksums of stored maps have these values for a lab without Patroni.
            let local = lab.local.unwrap_or(LocalConnection::Tcp);
            (&lab.set, &lab.tags, local, lab.patroni.as_deref().unwrap_or(""), lab.etcd_members.unwrap_or(0))
        });
        let facts = (
            &cluster.scope,
            cluster.names(),
            cluster.timings,
            &cluster.system,
            lab,
            cluster.setup().watchdog,
        );
        let mut bytes = serde_json::to_vec(&facts).unwrap_or_default();
        let clients = cluster.declared_clients();
        // The stored maps of other clusters have checksums without these.
        if cluster.lab.is_some()
            && cluster.system.is_some()
            && !(cluster.accept.is_default() && clients.is_empty())
        {
            bytes.extend(serde_json::to_vec(&(&cluster.accept, &clients)).unwrap_or_default());
        }
        let step = |sum: u64, byte: u8| (sum ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
        format!("{:016x}", bytes.into_iter().fold(0xcbf2_9ce4_8422_2325, step))
    }
}

/// Checks that a map can see roles and lost writes on this cluster, and that `directory` has no map of another one.
pub fn check(cluster: &Inventory, is_lab: bool, directory: &Path) -> Result<(), Refusal> {
    check_sight("map", cluster, is_lab)?;
    // The map itself reports a journal that it cannot read.
    let entries = read_journal(directory).unwrap_or_default();
    let earlier = surveyed(&entries).and(last_settings(&entries));
    if earlier.is_some_and(|earlier| earlier.cluster != MapSettings::checksum(cluster)) {
        return Err(Refusal {
            why: format!(
                "{} has the map of another cluster, or of one with other settings",
                directory.display()
            ),
            fix: "go on with the same options and files, or name another directory with `--out`".to_owned(),
        });
    }
    Ok(())
}

/// Returns the map that a cluster would get, with no cut tried. Makes no fault, and writes no file.
pub fn list(
    settings: &MapSettings,
    pool: &mut dyn MapPool,
    progress: &mut dyn MapListener,
) -> Result<MapResult, MapError> {
    let survey = watch(pool, Surveyed::Calm, progress)?;
    Ok(MapResult::of("", &[begun(settings), MapJournalEntry::Surveyed(survey)]))
}

fn begun(settings: &MapSettings) -> MapJournalEntry {
    MapJournalEntry::Begun {
        at: Timestamp::now(),
        settings: settings.clone(),
        revision: Revision::CURRENT.number,
    }
}

/// Makes the lab if there is none yet, and watches it.
fn watch(pool: &mut dyn MapPool, what: Surveyed, progress: &mut dyn MapListener) -> Result<Survey, MapError> {
    let (main, failed) = (LabNeeds::default(), |error: Failure| MapError::Survey(in_a_line(&*error)));
    if pool.inventory(&main).is_none() {
        pool.make(&main).map_err(failed)?;
    }
    pool.survey(what, &mut |text| progress.notice(MapNotice::Cluster(text))).map_err(failed)
}

/// Maps a cluster into this directory, until all wanted cuts are tried, the time is over, or `stop` returns true. Goes on with the map that
/// the directory has, if it has one. Each pool makes one run at a time.
pub fn run(
    settings: &MapSettings,
    directory: &Path,
    pools: &mut [&mut dyn MapPool],
    stop: &(dyn Fn() -> bool + Sync),
    progress: &mut dyn MapListener,
) -> Result<MapResult, MapError> {
    let (began, id) = (Instant::now(), name(directory));
    let mut journal = if directory.join(JOURNAL).exists() {
        Journal::reopen(directory, JOURNAL, read_journal(directory)?)?
    } else {
        Journal::create(directory, JOURNAL)?
    };
    let settings = &settings.after(last_settings(journal.entries()));
    journal.append(begun(settings))?;
    if surveyed(journal.entries()).is_none()
        && let Some(first) = pools.first_mut()
    {
        match watch(*first, Surveyed::AlsoAFailover(settings.times), progress) {
            Ok(survey) => journal.append(MapJournalEntry::Surveyed(survey))?,
            Err(_) if stop() => {}
            Err(error) => return Err(error),
        }
        let main = LabNeeds::default();
        if first.is_lab() && !stop() && first.heal(&main, PATIENCE).is_err() {
            first.make(&main).map_err(|error| MapError::Survey(in_a_line(&*error)))?;
        }
    }
    if let Some(survey) = surveyed(journal.entries()).cloned() {
        progress.notice(MapNotice::Planned(&MapResult::of(&id, journal.entries())));
        let search = MapSearch::of(&survey, settings, journal.entries());
        let shared = Mutex::new(MapState { journal, search, begun: 0, progress, broken: None });
        let map = Map { settings, survey: &survey, directory, stop, began, shared };
        search::work(&map, pools);
        let shared = map.shared.into_inner().unwrap_or_else(PoisonError::into_inner);
        shared.broken.map_or(Ok(()), Err)?;
        journal = shared.journal;
    }
    journal.append(MapJournalEntry::Ended { took_s: began.elapsed().as_secs_f64() })?;
    Ok(MapResult::of(&id, journal.entries()))
}

struct Map<'m> {
    settings: &'m MapSettings,
    survey: &'m Survey,
    directory: &'m Path,
    stop: &'m (dyn Fn() -> bool + Sync),
    began: Instant,
    shared: Mutex<MapState<'m>>,
}

/// The state that all workers share.
struct MapState<'s> {
    journal: Journal<MapJournalEntry>,
    search: MapSearch<'s>,
    /// The number of the last run that began.
    begun: usize,
    progress: &'s mut dyn MapListener,
    /// The error of the journal, after which nothing more can be recorded.
    broken: Option<JournalError>,
}

impl MapState<'_> {
    fn append(&mut self, entry: MapJournalEntry) {
        if let Err(error) = self.journal.append_masked(entry) {
            self.broken.get_or_insert(error);
        }
    }
}

impl<'m> Map<'m> {
    fn shared(&self) -> MutexGuard<'_, MapState<'m>> {
        lock(&self.shared)
    }

    /// A cut from everyone also hits the client beside its node. So only the same cut from the clients alone shows what a driver does.
    fn may_have_missed_the_driver(&self, shape: &Shape, is_unnoticed: bool) -> bool {
        let Shape::Flow(flow, action) = *shape else { return false };
        let kind = Flow { from: End::Client, ..flow }.representative(&self.survey.machines);
        let is_of_clients = |other: &&Shape| matches!(other, Shape::Flow(own, by) if *by == action && own.representative(&self.survey.machines) == kind);
        match flow.from {
            End::Client => is_unnoticed,
            End::Everyone => {
                let shapes = self.survey.cuts(Tier::Flows).shapes;
                shapes.iter().find(is_of_clients).is_some_and(|other| {
                    self.shared().search.runs(Tier::Flows, other).decided().next().is_none()
                })
            }
            _ => false,
        }
    }

    /// Returns the time in which runs may still begin.
    fn time_to_begin(&self) -> Duration {
        self.settings.for_s.map_or(Duration::MAX, Duration::from_secs).saturating_sub(self.began.elapsed())
    }
}

impl<'p> Searching<dyn MapPool + 'p> for Map<'_> {
    type Trial = MapTrial;
    /// With the text of a scenario that repeats the run.
    type Outcome = (MapOutcome, String);

    const NAME: &'static str = "map";

    fn is_stopped(&self) -> bool {
        (self.stop)()
    }

    fn tell(&self, text: &str) {
        self.shared().progress.notice(MapNotice::Cluster(text));
    }

    fn patience(&self, _: &Inventory) -> Duration {
        PATIENCE
    }

    fn begin(&self, _: &Inventory) -> Option<MapTrial> {
        let (mut shared, NextRun { tier, shape, times }) = loop {
            let mut shared = self.shared();
            if self.time_to_begin().is_zero() || (self.stop)() || shared.broken.is_some() {
                return None;
            }
            match shared.search.begin() {
                Some(next) => break (shared, next),
                None if shared.search.will_have_work() => drop(shared),
                None => return None,
            }
            sleep(Duration::from_millis(200));
        };
        // An earlier part of the map keeps its directories, also those of runs that were interrupted.
        let directory = loop {
            shared.begun += 1;
            let name = format!("{:04}", shared.begun);
            if !self.directory.join(&name).exists() {
                break name;
            }
        };
        Some(MapTrial {
            directory,
            tier,
            shape,
            times,
            outcome: None,
            error: None,
            has_begun: false,
            scenario: None,
            took_s: 0.0,
        })
    }

    fn outcome(
        &self,
        pool: &mut (dyn MapPool + 'p),
        trial: &MapTrial,
    ) -> Result<(MapOutcome, String), NoOutcome> {
        let earlier = self.shared().search.runs(trial.tier, &trial.shape).decided().count();
        let aim = CutAim { survey: self.survey, directory: self.directory, stop: self.stop };
        let Aimed { ref layout, ref shape, has_turned, opened_by } = aim.at(pool, trial, earlier)?;
        let then = if trial.tier == Tier::Failovers { self.settings.leader_loss } else { None };
        let cluster = pool.inventory(&LabNeeds::default()).cloned();
        let cluster = cluster.ok_or_else(|| Cause::NotReady.with("there is no cluster".to_owned()))?;
        let cut = CutScenario { survey: self.survey, shape, layout, times: trial.times, then };
        let run = TrialRun {
            scenario: &cut.draft(&cluster, None, None),
            accept: &cluster.accept,
            directory: self.directory,
            id: &trial.directory,
        };
        let (result, events) = run.on(pool, |full| _ = self.shared().broken.get_or_insert(full))?;
        let cut_inside = match *shape {
            Shape::Flow(flow @ Flow { to: End::Machine(index), .. }, _) if flow.is_on_lo() => {
                Some(&*layout.0[index].name)
            }
            _ => None,
        };
        let (environment, is_valid) = (result.environment.clone(), result.is_valid());
        let may_write_elsewhere = has_several_writable_nodes(&result)
            && matches!(*shape, Shape::Flow(Flow { to: End::Machine(index), .. }, _) if !has_used(&layout.0[index].name, &result, &events));
        let mut outcome = if then.is_some() {
            let usual = if *shape == Shape::NO_CUT {
                UsualFailover::default()
            } else {
                self.shared().search.usual_failover()
            };
            usual.judge(result, &events, &cluster, trial.times, cut_inside)
        } else {
            MapOutcome::of(result, &cluster, trial.times, cut_inside)
        };
        outcome.opened_by = opened_by;
        if let Some(takeover) = &mut outcome.takeover {
            let index = takeover.successor.as_ref().and_then(|name| layout.index_of(name));
            takeover.successor_in_cut =
                index.and_then(|index| trial.shape.index_before_rotation(shape, index, layout));
        }
        if !is_valid && let Some(doubt) = outcome.doubt {
            return Err(Cause::Unjudged.with(doubt));
        }
        let has_driver = cluster.system.as_ref().is_some_and(|system| system.driver.is_some());
        if has_turned && outcome.is_idle && outcome.harm.is_empty() {
            outcome.doubt = Some(TURNED.to_owned());
        } else if has_driver
            && outcome.is_calm()
            && self.may_have_missed_the_driver(&trial.shape, outcome.is_idle || may_write_elsewhere)
        {
            outcome.doubt = Some(ELSEWHERE.to_owned());
        }
        let scenario = cut.draft(&cluster, Some(&outcome), environment.as_ref()).text();
        let mut shared = self.shared();
        let is_recorded =
            shared.journal.entries().iter().any(|entry| matches!(entry, MapJournalEntry::On(_)));
        if !is_recorded && let Some(environment) = environment {
            shared.append(MapJournalEntry::On(Box::new(environment)));
        }
        Ok((outcome, scenario))
    }

    fn end(&self, mut trial: MapTrial, outcome: Result<(MapOutcome, String), NoOutcome>, took: Duration) {
        trial.took_s = took.as_secs_f64();
        trial.has_begun = outcome.as_ref().err().is_none_or(|why| why.cause == Cause::Unjudged);
        match outcome {
            Ok((outcome, scenario)) => (trial.outcome, trial.scenario) = (Some(outcome), Some(scenario)),
            Err(why) => trial.error = Some(why.said),
        }
        let mut shared = self.shared();
        shared.append(MapJournalEntry::Tried(Box::new(trial.clone())));
        let MapState { search, progress, .. } = &mut *shared;
        search.end(trial.clone());
        let MapProgress { done, all } = search.progress();
        let wanted = Tier::EACH.into_iter().filter(|tier| search.wants(*tier));
        let left = wanted.map(|tier| search.time_left(tier)).sum::<Duration>().min(self.time_to_begin());
        progress.notice(MapNotice::Tried { trial: &trial, survey: self.survey, done, all, left });
    }

    /// The journal has no line of the trial, so the map makes it again when it goes on.
    fn forget(&self, _: &MapTrial) {}
}
