//! The runner: executes a scenario, and always reverts its cuts.
//!
//! 1. The cluster must have what the scenario needs, be watched, be healthy, and react to faults. Then all clients start.
//!    The first fault begins only when they write steadily.
//! 2. The steps run in order. If a step waits for an event that does not come, the run goes on and the expectations judge it,
//!    unless the step is `required`. After the last step, the run watches until each expectation is decided.
//! 3. Every cut is reverted, and the effects of actions are undone (paused processes continue, stopped ones are started,
//!    maintenance mode is switched off): at the end, on an error, on an interrupt, on a panic (by drop). A complete run then watches
//!    until the expectations about the time after the revert are decided, too, and until the cluster is healthy.
//! 4. The observers end; the client's rows are read back.
//! 5. The record is judged and the caller writes the reports, even if the run failed.

mod abort;
mod actions;
mod applications;
mod attempt;
mod clients;
mod cluster;
mod commands;
mod cuts;
mod environment;
mod grounds;
mod kept;
mod live;
mod moves;
mod reading;
mod recording;
mod rehearsal;
mod roles;
mod sides;
mod stalls;
mod start;
#[cfg(test)]
mod tests;
mod undecided;

use std::{
    convert::Infallible,
    io,
    path::{Path, PathBuf},
    time::Duration,
};

pub use actions::{needs_rehearsal, rehearse};
use attempt::{Attempt, EarlyEnd, event};
pub(crate) use clients::order as order_of_clients;
pub use cluster::{Cluster, Connect, Cutting};
use live::Unheard;
pub use live::{RunListener, RunNotice};
pub(crate) use moves::resolve_by;
pub use rehearsal::rehearse_steps;
#[doc(hidden)]
pub use sides::observer_warning;

use crate::{
    journal::JournalError,
    recorder::{RecordError, Recorder},
    verdict::RunResult,
};
use netsplit_model::{
    agent::{Agent, HostFacts, RefusalReason, Refused, Request, StopCheck, TO_THE_END},
    causes::{Failure, full_disk, in_a_line},
    clock::{BootInstant, sleep},
    cluster::{Inventory, InventoryError, Observer},
    events::{Configured, Event, EventSink, Hosts, MadeFrom, StepEffects, StepMark, Trouble},
    policy::Roles,
};
use netsplit_record::{in_order, outdated_cuts};
use netsplit_scenario::{Briefing, PreparedScenario, Step};

/// How long a run waits.
#[derive(Clone, Copy)]
struct Waits {
    /// For a cluster to become healthy, in addition to the time in which it notices a failure.
    health: Duration,
    /// With a cut in force, in a step that waits for writes although no client writes.
    without_client: Duration,
    /// Between two attempts to reach a host, or to find a leader.
    pause: Duration,
}

impl Waits {
    const USUAL: Self = Self {
        health: Duration::from_mins(1),
        without_client: Duration::from_secs(10),
        pause: Duration::from_secs(2),
    };

    /// Returns how long a run waits until all hosts answer, a node leads, and the cluster is healthy.
    fn for_health(self, inventory: &Inventory) -> Duration {
        inventory.detection() + self.health
    }
}

/// Why a run could not begin, or why its reports could not be written.
#[derive(Debug, thiserror::Error, miette::Diagnostic)]
pub enum RunError {
    /// The record cannot be written.
    #[error(transparent)]
    Record(#[from] RecordError),
    /// The inventory cannot be saved beside the record.
    #[error(transparent)]
    #[diagnostic(transparent)]
    Inventory(#[from] InventoryError),
    /// The scenario cannot be saved beside the record.
    #[error("{path} cannot be written")]
    Keep { path: PathBuf, source: io::Error },
    /// The reports cannot be written.
    #[error(transparent)]
    Report(Failure),
}

impl RunError {
    /// Returns the error that ends all runs into this directory, if the disk is full.
    pub(crate) fn ends_all(&self, directory: &Path) -> Option<JournalError> {
        Some(JournalError::Write { path: directory.to_owned(), source: full_disk(self)?.into() })
    }
}

/// Writes the reports of a run into its directory, from its result and events.
pub type WriteReports = fn(&Path, &RunResult, &[Event]) -> Result<(), Failure>;

/// Runs a scenario into a new run directory.
///
/// Errors after the record was begun become a verdict. `stop` is called often; once it returns true, the run reverts its cuts,
/// reports its results so far, and ends. `write_reports` is called once, even if the run failed.
pub fn run(
    prepared: &PreparedScenario,
    cluster: &Cluster<'_>,
    directory: &Path,
    write_reports: WriteReports,
    stop: &(dyn Fn() -> bool + Sync),
    progress: &mut dyn RunListener,
) -> Result<RunResult, RunError> {
    run_with(Waits::USUAL, prepared, cluster, directory, write_reports, stop, progress)
}

fn run_with(
    waits: Waits,
    prepared: &PreparedScenario,
    cluster: &Cluster<'_>,
    directory: &Path,
    write_reports: WriteReports,
    stop: &(dyn Fn() -> bool + Sync),
    progress: &mut dyn RunListener,
) -> Result<RunResult, RunError> {
    let (mut masked, mut stalls) = (None, None);
    let applications = cluster.connect.applications();
    let begin = |inventory: &Inventory| {
        let (recorder, scenario) =
            kept::begin(directory, prepared.scenario(), inventory, cluster.connect.sites(), &applications)?;
        (masked, stalls) = (Some(scenario), Some(stalls::watch(recorder.sink())));
        Ok::<_, RunError>(recorder)
    };
    let recorder = record(waits, prepared, cluster, begin, stop, progress)?;
    let scenario = masked.as_ref().unwrap_or(prepared.scenario());
    drop(stalls);
    let (mut events, kept) = recorder.into_events();
    events.sort_by_key(|event| event.boot_ns);
    let id = directory.file_name().unwrap_or_default().to_string_lossy();
    let result = RunResult::of(&id, scenario, &events);
    let written = write_reports(directory, &result, &events).map_err(RunError::Report);
    kept.map_err(RunError::from).and(written).map(|()| result)
}

/// Runs a scenario as [`run`] does, and writes no file. Returns the record, in the order of arrival.
pub fn run_in_memory(prepared: &PreparedScenario, cluster: &Cluster<'_>) -> Vec<Event> {
    run_in_memory_for(prepared, cluster, &mut Unheard)
}

/// Does the same, and reports the progress.
pub fn run_in_memory_for(
    prepared: &PreparedScenario,
    cluster: &Cluster<'_>,
    progress: &mut dyn RunListener,
) -> Vec<Event> {
    run_in_memory_until(prepared, cluster, &|| false, progress)
}

/// Does the same until `stop` returns true, which a recording needs.
#[doc(hidden)]
pub fn run_in_memory_until(
    prepared: &PreparedScenario,
    cluster: &Cluster<'_>,
    stop: &(dyn Fn() -> bool + Sync),
    progress: &mut dyn RunListener,
) -> Vec<Event> {
    let begin = |_: &Inventory| Ok::<_, Infallible>(Recorder::in_memory());
    let Ok(recorder) = record(Waits::USUAL, prepared, cluster, begin, stop, progress);
    recorder.into_events().0
}

/// Runs a scenario into the recorder that `begin` makes. `begin` gets the inventory of the run.
fn record<E>(
    waits: Waits,
    prepared: &PreparedScenario,
    cluster: &Cluster<'_>,
    begin: impl FnOnce(&Inventory) -> Result<Recorder, E>,
    stop: &(dyn Fn() -> bool + Sync),
    progress: &mut dyn RunListener,
) -> Result<Recorder, E> {
    let scenario = prepared.scenario();
    let until = BootInstant::now() + waits.for_health(cluster.inventory);
    let mut connector = Connector { until, pause: waits.pause, stop, progress, said: String::new() };
    let locate = || cluster.connect.locate(cluster.inventory);
    let located = locate().or_else(|_| connector.retry(locate));
    let cluster = &Cluster { inventory: located.as_ref().unwrap_or(cluster.inventory), ..*cluster };
    let placed = located.as_ref().ok().and_then(|_| place_observer(prepared, cluster, &mut connector));
    let inventory = &placed.as_ref().unwrap_or(cluster.inventory).with_clients(&scenario.clients);
    let cluster = &Cluster { inventory, ..*cluster };
    let recorder = begin(cluster.inventory)?;
    let sink = recorder.sink();
    if let Some(recording) = cluster.connect.recording() {
        sink.send(event(recording));
    }
    let agent = located.as_ref().map_err(Clone::clone).and_then(|_| connector.connect(cluster, &sink));
    let facts = agent.as_ref().ok().and_then(|agent| agent.call(Request::Describe, TO_THE_END).ok());
    let sites = cluster.connect.sites();
    let mut unmet = prepared.unmet(inventory);
    unmet
        .extend(prepared.mistakes_with_sites(inventory, &sites).iter().map(|it| format!("{it}; {}", it.fix)));
    let asked = agent.as_ref().ok().filter(|_| !inventory.timings.is_none());
    let configured = asked.and_then(|agent| agent.call::<Configured>(Request::Settings, stop).ok());
    let (in_force, differences) =
        configured.as_ref().map(|it| netsplit_patroni::in_force(inventory, it)).unzip();
    if let Some(all) = differences.filter(|all| !all.is_empty()) {
        tracing::warn!(
            "the inventory differs from the settings in force, by which this run is judged: {}",
            all.join("; ")
        );
    }
    let cluster = &Cluster { inventory: in_force.as_ref().unwrap_or(inventory), ..*cluster };
    let environment = environment::environment(scenario, cluster.inventory, facts.unwrap_or_default());
    sink.send(event(environment));
    sink.send(event(Hosts { hosts: inventory.hosts(&sites) }));
    for event in what_is_planned(prepared) {
        sink.send(event);
    }
    if let Some(configured) = configured {
        sink.send(event(configured));
    }

    let outcome = agent.map_err(EarlyEnd::from).and_then(|agent| {
        // Nothing is done to a cluster that the record would not show.
        let stop = || stop() || recorder.has_failed();
        let mut attempt = Attempt::new(prepared, cluster, &recorder, &*agent, &stop, progress, waits);
        if cluster.connect.recording().is_some() {
            return attempt.record();
        }
        let outcome = if unmet.is_empty() {
            attempt.go(until)
        } else {
            Err(EarlyEnd::Failed(format!(
                "the cluster is not the one that the scenario needs: {}",
                unmet.join("; ")
            )))
        };
        let ended = attempt.end(outcome.is_ok());
        outcome.and(ended)
    });
    for gap in recorder.read(|events| sides::gaps(cluster.inventory, events)) {
        sink.send(gap);
    }
    for outdated in recorder.read(|events| outdated_cuts(&in_order(events))) {
        sink.send(event(Trouble(outdated.to_string())).seen_at(outdated.at));
    }
    let error = if recorder.has_failed() {
        Some("the record could not be written".to_owned())
    } else {
        outcome.err().map(|end| end.to_string())
    };
    let index = scenario.steps.len();
    let what = StepMark::END_OF_RUN.to_owned();
    let mark = StepMark { index, what, phase: "end".to_owned(), error, ..StepMark::default() };
    sink.send(event(mark));
    Ok(recorder)
}

/// Returns the events that say what the judge has to know of the scenario.
fn what_is_planned(prepared: &PreparedScenario) -> Vec<Event> {
    let steps = prepared.scenario().steps.iter().map(Step::effect).collect();
    let mut events = vec![event(StepEffects { steps })];
    if let Some(file) = prepared.made_from() {
        events.push(event(MadeFrom { file: file.to_owned() }));
    }
    events
}

/// Connects to the hosts of a cluster. After an earlier run, a host may still boot, or no node may lead. So this waits until the moment by
/// which the cluster must be healthy.
struct Connector<'run> {
    until: BootInstant,
    pause: Duration,
    stop: &'run StopCheck<'run>,
    progress: &'run mut dyn RunListener,
    /// What the operator was told last.
    said: String,
}

impl Connector<'_> {
    fn connect<'c>(
        &mut self,
        cluster: &Cluster<'c>,
        events: &EventSink,
    ) -> Result<Box<dyn Agent + 'c>, Refused> {
        self.retry(|| cluster.connect.connect(cluster.inventory, events.clone()))
    }

    /// Calls `attempt` again while it fails because of a host.
    fn retry<T>(&mut self, attempt: impl Fn() -> Result<T, Refused>) -> Result<T, Refused> {
        loop {
            if (self.stop)() {
                return Err(Refused::of(RefusalReason::Interrupted, "interrupted".to_owned()));
            }
            match attempt() {
                Err(refused)
                    if refused.reason == RefusalReason::Host
                        && self.waits(format!("waiting until all hosts answer: {}", in_a_line(&refused))) => {
                }
                outcome => return outcome,
            }
        }
    }

    /// Says what the run waits for, and pauses. Returns whether there is time for another attempt.
    fn waits(&mut self, what: String) -> bool {
        if BootInstant::now() >= self.until {
            return false;
        }
        if self.said != what {
            self.progress.notice(RunNotice::Waiting(&what));
            self.said = what;
        }
        sleep(self.pause);
        true
    }
}

/// Chooses where the outside view is taken from, if the inventory leaves it open: a node that the scenario does not touch.
fn place_observer(
    prepared: &PreparedScenario,
    cluster: &Cluster<'_>,
    connector: &mut Connector<'_>,
) -> Option<Inventory> {
    if cluster.inventory.observer.is_some() {
        return None;
    }
    // If the cluster cannot be asked, the run itself reports that.
    let agent = connector.connect(cluster, &EventSink::discard()).ok()?;
    let roles =
        || Some(agent.call::<Roles>(Request::Roles, TO_THE_END).ok()?.with_sites(cluster.connect.sites()));
    let mut now = roles()?;
    // Before a node leads, it is unknown which nodes the scenario touches.
    while now.leader.is_none()
        && cluster.inventory.why_no_roles().is_none()
        && !(connector.stop)()
        && connector.waits("waiting for a leader".to_owned())
    {
        now = roles()?;
    }
    let facts: HostFacts = agent.call(Request::Describe, TO_THE_END).ok()?;
    let briefing = Briefing::of(prepared, cluster.inventory, &now);
    let sorted = sides::best_last(prepared, cluster.inventory, &now, &briefing.nodes(false));
    let transport = briefing.observer_host(&sorted, &facts.hosts)?.clone();
    Some(Inventory { observer: Some(Observer { transport }), ..cluster.inventory.clone() })
}
