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
mod boots;
mod clients;
mod cluster;
mod commands;
mod connector;
mod cuts;
mod environment;
mod grounds;
mod kept;
mod listening;
mod live;
mod logs;
mod moves;
mod pair;
mod preamble;
mod reading;
mod recording;
mod rehearsal;
mod roles;
mod sides;
mod silence;
mod stalls;
mod start;
#[cfg(test)]
mod tests;
mod typos;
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
use connector::{Connector, place_observer};
pub use listening::typos_of;
use live::Unheard;
pub use live::{RunListener, RunNotice};
pub use logs::{Logs, OutputFilter};
pub(crate) use moves::resolve_by;
pub use rehearsal::rehearse_steps;
pub use sides::observer_warning;

use crate::{
    folder::Taken,
    journal::JournalError,
    recorder::{RecordError, Recorder},
};
use netsplit_base::{
    clock::BootInstant,
    errors::{Failure, full_disk},
};
use netsplit_check::verdict::RunResult;
use netsplit_history::{in_order, outdated_cuts};
use netsplit_protocol::events::{Event, StepMark, Trouble};
use netsplit_scenario::PreparedScenario;
use netsplit_spec::cluster::{Inventory, InventoryError};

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
    #[error(transparent)]
    #[diagnostic(transparent)]
    Taken(#[from] Taken),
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
            kept::begin(directory, prepared.scenario(), inventory, &applications, cluster.connect.logs())?;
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
pub(crate) fn run_in_memory_for(
    prepared: &PreparedScenario,
    cluster: &Cluster<'_>,
    progress: &mut dyn RunListener,
) -> Vec<Event> {
    run_in_memory_until(prepared, cluster, &|| false, progress)
}

/// Does the same until `stop` returns true, which a recording needs.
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
    let until = BootInstant::now() + waits.for_health(cluster.inventory);
    let mut connector = Connector::new(until, waits.pause, stop, progress);
    let located = connector.locate(cluster);
    let inventory = inventory_of_run(prepared, cluster, located.as_ref().ok(), &mut connector);
    let cluster = &Cluster { inventory: &inventory, ..*cluster };

    // From here on, an error goes into the record and becomes the verdict.
    let recorder = begin(cluster.inventory)?;
    let sink = recorder.sink();
    if let Some(recording) = cluster.connect.recording() {
        sink.send(event(recording));
    }
    let agent = located.and_then(|_| connector.connect(cluster, &sink));
    let unmet = unmet_needs(prepared, cluster);
    let in_force = preamble::write(prepared, cluster, agent.as_deref().ok(), stop, &sink);
    let cluster = &Cluster { inventory: &in_force, ..*cluster };

    let outcome = match agent {
        Ok(agent) => {
            // Nothing is done to a cluster that the record would not show.
            let stop = || stop() || recorder.has_failed();
            let mut attempt = Attempt::new(prepared, cluster, &recorder, &*agent, &stop, progress, waits);
            if cluster.connect.recording().is_some() {
                attempt.record()
            } else {
                run_and_revert(attempt, until, &unmet)
            }
        }
        Err(refused) => Err(EarlyEnd::from(refused)),
    };
    end_record(&recorder, prepared, cluster.inventory, outcome);
    Ok(recorder)
}

/// Returns the inventory with the current addresses, an observer, and the scenario's clients.
///
/// `located` is `None` if the current addresses are unknown. Then only the clients are added.
fn inventory_of_run(
    prepared: &PreparedScenario,
    cluster: &Cluster<'_>,
    located: Option<&Inventory>,
    connector: &mut Connector<'_>,
) -> Inventory {
    let clients = &prepared.scenario().clients;
    let Some(located) = located else { return cluster.inventory.with_clients(clients) };
    let with_observer = place_observer(prepared, &Cluster { inventory: located, ..*cluster }, connector);
    with_observer.as_ref().unwrap_or(located).with_clients(clients)
}

/// Returns what the scenario needs and the cluster lacks, in words.
fn unmet_needs(prepared: &PreparedScenario, cluster: &Cluster<'_>) -> Vec<String> {
    let mut unmet = prepared.unmet(cluster.inventory);
    for mistake in prepared.mistakes_with_sites(cluster.inventory) {
        unmet.push(format!("{mistake}; {}", mistake.fix));
    }
    unmet
}

/// Runs the steps, unless a need of the scenario is unmet. Then reverts the faults in any case. Returns the first error.
///
/// The cluster has time to become healthy until `until`.
fn run_and_revert(mut attempt: Attempt<'_>, until: BootInstant, unmet: &[String]) -> Result<(), EarlyEnd> {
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
}

/// Writes the last events of a record: its gaps, its outdated cuts, and the mark that says how the run has ended.
fn end_record(
    recorder: &Recorder,
    prepared: &PreparedScenario,
    inventory: &Inventory,
    outcome: Result<(), EarlyEnd>,
) {
    let sink = recorder.sink();
    for gap in recorder.read(|events| sides::gaps(inventory, events)) {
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
    sink.send(event(StepMark {
        index: prepared.scenario().steps.len(),
        what: StepMark::END_OF_RUN.to_owned(),
        phase: "end".to_owned(),
        error,
        ..StepMark::default()
    }));
}
