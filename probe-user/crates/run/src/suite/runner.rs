//! Runs a suite: runs a scenario, brings the cluster back to health, and takes the next one.

use std::{collections::BTreeMap, path::Path, time::Instant};

use jiff::Timestamp;

use super::{JOURNAL, Outline, Suite, SuiteJournalEntry, SuiteResult};
use crate::{
    crew::{ClusterPool, Crew, CrewListener, CrewNotice, GoOn, Job},
    journal::{Journal, JournalError},
    rebuild::name,
};
use netsplit_check::verdict::RunResult;
use netsplit_scenario::PreparedScenario;

/// The options for running a suite.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SuiteOptions {
    /// How often the whole suite runs, at least once.
    pub repeat: u32,
    pub go_on: GoOn,
}

/// Runs a suite into a new directory, one scenario at a time on each pool. Also returns the runs by directory.
///
/// Errors after the journal was begun become part of the result. `stop` is called often; once it returns true, the current runs
/// revert their cuts and report, and the result covers the runs made so far.
pub fn run(
    suite: &Suite,
    options: SuiteOptions,
    directory: &Path,
    pools: &mut [&mut dyn ClusterPool],
    stop: &(dyn Fn() -> bool + Sync),
    progress: &mut dyn CrewListener,
) -> Result<(SuiteResult, BTreeMap<String, RunResult>), JournalError> {
    let began = Instant::now();
    let mut journal = Journal::create(directory, JOURNAL)?;
    let labs = u32::try_from(pools.len()).unwrap_or(u32::MAX);
    journal.append_masked(SuiteJournalEntry::Begun {
        at: Timestamp::now(),
        suite: Outline::of(suite, options.repeat, labs),
    })?;
    let job = |repetition, prepared| {
        let id = &PreparedScenario::scenario(prepared).id;
        Job { id, prepared, backend: None, repetition, directory: directory_of(suite, id, repetition) }
    };
    let jobs = (1..=options.repeat).flat_map(|time| suite.scenarios().map(move |one| job(time, one)));
    let crew = Crew { jobs: jobs.collect(), directory, go_on: options.go_on, stop };
    let mut write =
        |notice: &CrewNotice<'_>| entry_of(notice).map_or(Ok(()), |entry| journal.append_masked(entry));
    let outcome = crew.work(pools, &mut write, progress)?;
    let took_s = began.elapsed().as_secs_f64();
    journal.append_masked(SuiteJournalEntry::Ended {
        took_s,
        interrupted: stop(),
        stopped: outcome.stopped,
    })?;
    Ok((SuiteResult::of(&name(directory), journal.entries(), &outcome.runs), outcome.runs))
}

/// Returns the name of a run's directory: `a`, then `a-2`. If the suite has a scenario `a-2`, too, the repetition gets `a-2_`.
fn directory_of(suite: &Suite, id: &str, repetition: u32) -> String {
    if repetition == 1 {
        return id.to_owned();
    }
    let mut name = format!("{id}-{repetition}");
    while suite.scenarios().any(|other| other.scenario().id == name) {
        name.push('_');
    }
    name
}

/// Returns the journal's entry for a notice, if it has one.
fn entry_of(notice: &CrewNotice<'_>) -> Option<SuiteJournalEntry> {
    Some(match *notice {
        CrewNotice::LabEnds(work, took, error) => SuiteJournalEntry::Lab {
            lab: work.lab.to_owned(),
            why: work.why.to_owned(),
            stands: work.makes == error.is_none(),
            took_s: took.as_secs_f64(),
            error: error.map(str::to_owned),
        },
        CrewNotice::Runs(job) => SuiteJournalEntry::Runs {
            scenario: job.id.to_owned(),
            repetition: job.repetition,
            directory: job.directory.clone(),
        },
        CrewNotice::Ran { job, lab, took, health, error, .. } => SuiteJournalEntry::Ran {
            scenario: job.id.to_owned(),
            repetition: job.repetition,
            directory: lab.map(|_| job.directory.clone()),
            took_s: took.as_secs_f64(),
            health_s: health.as_secs_f64(),
            error: error.map(str::to_owned),
        },
        CrewNotice::HealingEnds { after, took, healed, .. } => SuiteJournalEntry::Healed {
            after: after.map(|job| job.id.to_owned()),
            repetition: after.map_or(1, |job| job.repetition),
            took_s: took.as_secs_f64(),
            repaired: healed.map_or_default(|healed| healed.repaired.clone()),
            lost: healed.err().map(str::to_owned),
        },
        _ => return None,
    })
}
