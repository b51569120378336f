//! Runs a hunt: one worker for each lab, all with the same journal.

use std::{
    path::Path,
    sync::{Mutex, MutexGuard, OnceLock, PoisonError},
    time::{Duration, Instant},
};

use jiff::Timestamp;

use super::{
    HuntJournalEntry, HuntResult, HuntSearch, HuntSettings, HuntTrial, JOURNAL, TrialOutcome, Wait,
    WorstHarm,
    journal::tried,
    read_journal,
    system::{hunted, tolerable},
};
use crate::{
    crew::{
        ClusterPool,
        search::{self, Cause, NoOutcome, Searching, TrialRun},
    },
    journal::{Journal, JournalError},
    migration::as_meant_by_hunt,
    rebuild::name,
};
use netsplit_base::threads::lock;
use netsplit_check::verdict::{Criterion, RunResult};
use netsplit_history::{Accepted, FigureKind, Harm, OutageEnd, first_fault, in_order, longest_wait_before};
use netsplit_protocol::events::{Event, Revision, Watched};
use netsplit_scenario::LabNeeds;
use netsplit_spec::cluster::{Inventory, healing_patience};

/// The part of its time that a hunt spends on confirming and shrinking its finds.
const LAST_PART: f64 = 0.35;

/// The receiver of a hunt's notices. Several threads call it, one at a time.
pub trait HuntListener: Send {
    fn notice(&mut self, notice: HuntNotice<'_>);
}

#[derive(Clone, Copy, Debug)]
pub enum HuntNotice<'a> {
    /// What happens to a lab.
    Lab(&'a str),
    /// A trial begins, or is over. `all` are the trials so far; those without an outcome are under way.
    Trial { trial: &'a HuntTrial, all: &'a [HuntTrial], left: Duration },
}

/// The state that all workers share.
struct HuntState<'s> {
    journal: Journal<HuntJournalEntry>,
    trials: Vec<HuntTrial>,
    progress: &'s mut dyn HuntListener,
    /// The error of the journal, after which nothing more can be recorded.
    broken: Option<JournalError>,
}

struct Hunt<'h> {
    settings: &'h HuntSettings,
    directory: &'h Path,
    stop: &'h (dyn Fn() -> bool + Sync),
    began: Instant,
    /// Set when the first cluster exists.
    search: OnceLock<HuntSearch>,
    shared: Mutex<HuntState<'h>>,
}

/// Hunts in this directory until the settings' time is over or `stop` returns true. Goes on with the hunt that the directory has, if it
/// has one. Each pool makes one run at a time.
pub fn run(
    settings: &HuntSettings,
    directory: &Path,
    pools: &mut [&mut dyn ClusterPool],
    stop: &(dyn Fn() -> bool + Sync),
    progress: &mut dyn HuntListener,
) -> Result<HuntResult, JournalError> {
    let mut journal = if directory.join(JOURNAL).exists() {
        Journal::reopen(directory, JOURNAL, read_journal(directory)?)?
    } else {
        Journal::create(directory, JOURNAL)?
    };
    let revision = Revision::CURRENT.number;
    journal.append(HuntJournalEntry::Begun { at: Timestamp::now(), settings: settings.clone(), revision })?;
    let trials = tried(journal.entries());
    let shared = Mutex::new(HuntState { journal, trials, progress, broken: None });
    let hunt = Hunt { settings, directory, stop, began: Instant::now(), search: OnceLock::new(), shared };
    search::work(&hunt, pools);
    let took_s = hunt.began.elapsed().as_secs_f64();
    let HuntState { mut journal, broken, .. } =
        hunt.shared.into_inner().unwrap_or_else(PoisonError::into_inner);
    broken.map_or(Ok(()), Err)?;
    journal.append(HuntJournalEntry::Ended { took_s })?;
    Ok(HuntResult::of(&name(directory), journal.entries()))
}

impl HuntState<'_> {
    fn append(&mut self, entry: HuntJournalEntry) {
        if let Err(error) = self.journal.append_masked(entry) {
            self.broken.get_or_insert(error);
        }
    }
}

impl<'h> Hunt<'h> {
    fn shared(&self) -> MutexGuard<'_, HuntState<'h>> {
        // Each change to the shared state is complete, even if a worker panicked.
        lock(&self.shared)
    }

    fn left(&self) -> Duration {
        Duration::from_secs(self.settings.for_s).saturating_sub(self.began.elapsed())
    }
}

impl<Pool: ClusterPool + ?Sized> Searching<Pool> for Hunt<'_> {
    type Trial = HuntTrial;
    type Outcome = TrialOutcome;

    const NAME: &'static str = "hunt";

    fn is_stopped(&self) -> bool {
        (self.stop)()
    }

    fn tell(&self, text: &str) {
        self.shared().progress.notice(HuntNotice::Lab(text));
    }

    fn patience(&self, cluster: &Inventory) -> Duration {
        healing_patience(Some(cluster))
    }

    fn begin(&self, cluster: &Inventory) -> Option<HuntTrial> {
        let search = self.search.get_or_init(|| {
            let faults = hunted(cluster.system_facts().as_ref()).faults(cluster);
            HuntSearch::among(faults, self.settings.seed, self.settings.by_chance)
        });
        let mut shared = self.shared();
        if self.left().is_zero() || (self.stop)() || shared.broken.is_some() {
            return None;
        }
        let last_part =
            self.left().as_secs_f64() < LAST_PART * Duration::from_secs(self.settings.for_s).as_secs_f64();
        let recipe = search.next(&shared.trials, last_part);
        // The journal has the trials in the order in which they ended.
        let number = shared.trials.iter().map(|trial| trial.number).max().unwrap_or_default() + 1;
        let mut trial = HuntTrial { number, recipe, outcome: None, error: None, took_s: 0.0 };
        // A run that was interrupted, or whose line of the journal is damaged, keeps its directory.
        while self.directory.join(trial.directory()).exists() {
            trial.number += 1;
        }
        shared.trials.push(trial.clone());
        let HuntState { trials, progress, .. } = &mut *shared;
        progress.notice(HuntNotice::Trial { trial: &trial, all: trials, left: self.left() });
        Some(trial)
    }

    fn outcome(&self, pool: &mut Pool, trial: &HuntTrial) -> Result<TrialOutcome, NoOutcome> {
        let inventory = &pool
            .inventory(&LabNeeds::default())
            .cloned()
            .ok_or_else(|| Cause::NotReady.with("there is no cluster".to_owned()))?;
        let hunted = hunted(inventory.system_facts().as_ref());
        let scenario =
            as_meant_by_hunt(self.shared().journal.entries(), hunted.scenario(&trial.recipe, None));
        let run = TrialRun {
            scenario: &scenario,
            accept: &tolerable(inventory),
            directory: self.directory,
            id: &trial.directory(),
        };
        let (result, events) = run.on(pool, |full| _ = self.shared().broken.get_or_insert(full))?;
        let environment = result.environment.clone();
        let is_brief = trial.recipe.0.iter().any(|step| step.wait == Wait::Brief);
        let outcome = TrialOutcome::of_recipe(result, &events, inventory, is_brief)
            .map_err(|why| Cause::Unjudged.with(why))?;
        let mut shared = self.shared();
        let is_recorded =
            shared.journal.entries().iter().any(|entry| matches!(entry, HuntJournalEntry::On(_)));
        if !is_recorded && let Some(environment) = environment {
            shared.append(HuntJournalEntry::On(Box::new(environment)));
        }
        Ok(outcome)
    }

    fn end(&self, trial: HuntTrial, outcome: Result<TrialOutcome, NoOutcome>, took: Duration) {
        let (outcome, error) = outcome.map_or_else(|why| (None, Some(why.said)), |it| (Some(it), None));
        let trial = &HuntTrial { outcome, error, took_s: took.as_secs_f64(), ..trial };
        let mut shared = self.shared();
        shared.append(HuntJournalEntry::Tried(Box::new(trial.clone())));
        if let Some(place) = shared.trials.iter_mut().find(|other| other.number == trial.number) {
            *place = trial.clone();
        }
        let HuntState { trials, progress, .. } = &mut *shared;
        progress.notice(HuntNotice::Trial { trial, all: trials, left: self.left() });
    }

    fn forget(&self, trial: &HuntTrial) {
        self.shared().trials.retain(|other| other.number != trial.number);
    }
}

impl TrialOutcome {
    /// Returns what a run on a cluster showed, or why it shows neither harm nor that there is none.
    pub fn of(result: RunResult, events: &[Event], cluster: &Inventory) -> Result<Self, String> {
        Self::of_recipe(result, events, cluster, false)
    }

    /// Does the same. A fault that `is_brief` is meant to end before the cluster reacts, so its end may also end the outage.
    fn of_recipe(
        mut result: RunResult,
        events: &[Event],
        cluster: &Inventory,
        is_brief: bool,
    ) -> Result<Self, String> {
        if let (None, Some(most)) = (cluster.accept.stranded, result.figures.outage.limit) {
            result.figures.limit_by_default(FigureKind::Stranded, most);
        }
        let harm = WorstHarm::of(&result, events, cluster);
        if harm.is_none()
            && !(is_brief && is_only_cut_short(&result))
            && let Some(doubt) = result.doubt()
        {
            return Err(doubt);
        }
        let steps_s = result.steps.iter().filter_map(|step| Some(step.to_s? - step.from_s)).sum();
        let ordered = in_order(events);
        let pause_s = longest_wait_before(&ordered, first_fault(&ordered).unwrap_or_default()).as_secs_f64();
        Ok(Self { harm, figures: result.figures, steps_s, pause_s })
    }
}

/// Returns whether netsplit saw a run to its end, and it leaves open only how long clients would have waited under a longer fault.
fn is_only_cut_short(result: &RunResult) -> bool {
    let figures = &result.figures;
    let has_ended_with_fault = matches!(
        figures.outage_end,
        Some(OutageEnd::Revert | OutageEnd::Step { .. } | OutageEnd::Several { .. })
    );
    // Another gap makes its own figure unknown.
    let mut unseen = result.grounds.gaps.iter().flat_map(|gap| &gap.of);
    let is_seen = result.is_valid()
        && !unseen.any(|of| matches!(of, Watched::Client(_)))
        && result.other_cuts.is_empty()
        && figures.lost_writes.value.is_some();
    let is_a_wait = |criterion: &Criterion<'_>| match criterion {
        Criterion::Figure(row) => {
            row.figure.value.is_some() && matches!(criterion.harm(), Harm::Outage | Harm::PartialOutage)
        }
        _ => false,
    };
    has_ended_with_fault && is_seen && result.assessment().judged(Accepted::Unknown).iter().all(is_a_wait)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::made_up::system;
    use netsplit_history::app;
    use netsplit_protocol::events::GapCause;
    use netsplit_scenario::Scenario;
    use netsplit_stories::Story;

    #[test]
    fn an_outage_that_ends_with_a_brief_fault_is_no_harm_if_it_was_seen_whole() {
        let text = "title = 't'\nexpect = []\nstep = [{ wait = '1s' }]\naccept = { outage = '20s' }";
        let scenario = Scenario::parse("s", "s", text).unwrap();
        for (is_brief, has_gap, is_harmless) in
            [(true, false, true), (false, false, false), (true, true, false)]
        {
            let mut story = Story::healthy().writing(-8.0, 0.0).applied(0.0, "pg1").hit(1.0, "pg1", 0.1, 9);
            story = story.write(5.1, 5.0, "failed").reverted(5.0, "pg1").writing(5.5, 30.0).rows(30.5, &[]);
            if has_gap {
                story = story.gap(10.0, Some(15.0), GapCause::Client, &app());
            }
            let events = story.over(31.0, 1, None).events;
            let result = RunResult::of("1", &scenario, &events);
            let outcome = TrialOutcome::of_recipe(result, &events, &system::cluster(), is_brief);
            assert_eq!(outcome.as_ref().is_ok_and(|seen| seen.harm.is_none()), is_harmless, "{outcome:?}");
        }
    }
}
