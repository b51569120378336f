//! One execution of a scenario, from the first look at the cluster to the last revert.

use std::time::Duration;

use super::{
    Waits,
    abort::Abort,
    actions::{Disturbed, joined, rehearse},
    clients,
    cluster::Cluster,
    cuts::Cuts,
    live::{LiveEvents, RunListener, RunNotice, rest_after},
    reading::Reading,
    roles::{RolesAtStart, roles_now},
    sides,
    undecided::{Undecided, cuts_have_ended, undecided},
};
use crate::recorder::Recorder;
use netsplit_base::{
    clock::{BootInstant, sleep, wait_until},
    errors::in_a_line,
    threads::at_once,
};
use netsplit_check::verdict::INTERRUPTED;
use netsplit_history::{blind_spots, in_any_group, in_order, setup};
use netsplit_protocol::{
    agent::{self, ActionOutcome, Agent, PutBack, RefusalReason, Refused, Request, TO_THE_END},
    cut::DEFAULT_LEASE,
    events::{Acted, Answered, Checkpoint, Event, EventSink, LeftBehind, OfKind, Source, StepMark, Trouble},
};
use netsplit_scenario::{
    ActionStep, ApplyStep, Check, Condition, Evidence, Expectation, Expression, LEASE_MARGIN,
    PreparedScenario, Scope, Step, StepContext, StepKind, UntilStep,
};
use netsplit_spec::{
    application::Application,
    cluster::{Inventory, PatroniSetup, SiteChange},
    policy::{Role, Roles},
};

/// How often a waiting step reads the record.
pub(super) const GLANCE: Duration = Duration::from_millis(250);

/// The time limits for reading the rows back: at the end of a complete run, and after a run that ended early, whose verdict does
/// not depend on them.
pub(super) const LAST_CHECK: Duration = Duration::from_secs(20);
const HASTY_CHECK: Duration = Duration::from_secs(3);

/// The time limit for an event to reach the record.
pub(super) const ARRIVAL: Duration = Duration::from_secs(2);

/// What is said if a host that may still have to be restored does not answer.
const UNKNOWN: &str = "it is unknown what is left to undo";

/// Why a run ended before its last step.
#[derive(Debug, thiserror::Error)]
pub(super) enum EarlyEnd {
    #[error("{INTERRUPTED}")]
    Interrupted,
    #[error("{0}")]
    Failed(String),
    #[error("aborted, because {0} can no longer be met")]
    Aborted(String),
    /// The next steps would harm a pair of clusters. The run ends as an aborted one does.
    #[error("{0}")]
    Stopped(String),
}

pub(super) struct Attempt<'run> {
    pub(super) prepared: &'run PreparedScenario,
    pub(super) inventory: &'run Inventory,
    pub(super) agent: &'run dyn Agent,
    pub(super) stop: &'run (dyn Fn() -> bool + Sync),
    pub(super) progress: &'run mut dyn RunListener,
    pub(super) live: LiveEvents<'run>,
    pub(super) sink: EventSink,
    pub(super) waits: Waits,
    pub(super) applications: Vec<Application>,
    pub(super) logs: super::Logs,
    /// The result of the current step's action.
    acted: Option<Acted>,
    /// The roles when something was first done to the cluster.
    at_start: Option<RolesAtStart>,
    disturbed: Disturbed,
    abort: Abort<'run>,
    is_aborted: bool,
    /// The cuts in force. Dropping them reverts them, also in a panic. The agent restores everything else when it ends.
    pub(super) cuts: Cuts<'run>,
    pub(super) is_watched: bool,
    /// Whether a silent host has had its time to boot. The run does not wait for it again.
    pub(super) has_given_up_a_host: bool,
    /// For each group: how the controller reads the rows back, if it has seen that work.
    pub(super) readings: Vec<Option<Reading>>,
}

impl<'run> Attempt<'run> {
    pub(super) fn new(
        prepared: &'run PreparedScenario,
        cluster: &'run Cluster<'run>,
        recorder: &'run Recorder,
        agent: &'run dyn Agent,
        stop: &'run (dyn Fn() -> bool + Sync),
        progress: &'run mut dyn RunListener,
        waits: Waits,
    ) -> Self {
        Self {
            prepared,
            inventory: cluster.inventory,
            agent,
            stop,
            progress,
            live: LiveEvents::new(recorder, agent),
            sink: recorder.sink(),
            waits,
            applications: cluster.connect.applications(),
            logs: cluster.connect.logs(),
            acted: None,
            at_start: None,
            disturbed: Disturbed::default(),
            abort: Abort::new(prepared.scenario(), cluster.inventory.timings, recorder, agent),
            is_aborted: false,
            cuts: Cuts::new(agent, cluster, recorder),
            is_watched: false,
            has_given_up_a_host: false,
            readings: Vec::new(),
        }
    }

    /// Returns what is known of the cluster. Only its record shows whether the client goes through a pooler.
    fn setup(&self) -> PatroniSetup {
        let PatroniSetup { pooled, probed, .. } = setup(&in_order(self.live.events()));
        PatroniSetup { pooled, probed, ..self.inventory.setup() }
    }

    /// Waits for a healthy cluster until this moment, then runs the steps.
    pub(super) fn go(&mut self, until: BootInstant) -> Result<(), EarlyEnd> {
        self.wait_for_health(until)?;
        let roles = roles_now(self.live.events(), &mut None);
        rehearse(self.prepared.scenario(), self.inventory, self.cuts.cluster.cutting, &roles, self.agent)
            .map_err(EarlyEnd::Failed)?;
        self.rehearse_steps(&roles)?;
        if let Some(warning) = sides::observer_warning(self.prepared, self.inventory, &roles) {
            self.progress
                .notice(RunNotice::Unknown(&format!("what a cut hides from the observer: {warning}")));
        }
        self.start_clients()?;
        self.start_commands(&roles)?;
        self.try_reading_back();
        self.start_applications(&roles)?;
        let done = self.steps();
        self.abort.end();
        match done {
            Err(aborted @ EarlyEnd::Aborted(_)) => {
                self.is_aborted = true;
                self.sink.send(event(Checkpoint::Aborted));
                self.sink.send(event(Trouble(format!("the run was {aborted}"))));
                self.progress.notice(RunNotice::Waiting(&aborted.to_string()));
                Ok(())
            }
            Err(EarlyEnd::Stopped(why)) => {
                self.is_aborted = true;
                self.sink.send(event(Checkpoint::Aborted));
                self.progress.notice(RunNotice::Waiting(&format!("no further step runs: {why}")));
                Ok(())
            }
            other => other,
        }
    }

    fn steps(&mut self) -> Result<(), EarlyEnd> {
        let setup = self.setup();
        let mut first = true;
        let steps = self.prepared.scenario().steps.iter().enumerate().filter(|(_, step)| step.is_for(&setup));
        let is_fault =
            |(_, step): &(usize, &Step)| matches!(step.kind, StepKind::Apply(_) | StepKind::Act(_));
        let first_fault = steps.clone().find(is_fault).or(steps.clone().next()).map(|(index, _)| index);
        for (index, step) in steps {
            if first_fault == Some(index) {
                self.check_applications()?;
                self.check_baseline()?;
                self.abort.begin(self.live.events());
            }
            let what = step.in_words();
            self.progress.notice(RunNotice::Phase(&what));
            self.mark(mark_of(index, step, "begin", None));
            // The record has everything that was seen before the mark.
            if std::mem::take(&mut first) {
                for what in in_any_group(self.live.events(), |own| blind_spots(&in_order(own))) {
                    self.progress.notice(RunNotice::Unknown(&what));
                }
            }
            let outcome = self.step(index, step).and_then(|note| self.check_containers().map(|()| note));
            let error = outcome.as_ref().map_or_else(|end| Some(end.to_string()), Clone::clone);
            self.mark(mark_of(index, step, "end", error));
            outcome.map_err(|stop| match stop {
                EarlyEnd::Failed(why) => EarlyEnd::Failed(format!("{what}: {why}")),
                other => other,
            })?;
        }
        // Undoing a fault would change what these expectations are about. Nodes can come back only when it is undone.
        let is_cut = !self.cuts.is_empty();
        self.watch_until_decided(|one| {
            !(matches!(one.check, Check::MemberBack(_)) || is_cut && one.check.follows_the_revert())
        })?;
        self.watch_applications()
    }

    /// Watches until the `wanted` expectations are decided. If that takes any time, the record has an extra step for it.
    fn watch_until_decided(&mut self, wanted: impl Fn(&Expectation) -> bool) -> Result<(), EarlyEnd> {
        let is_cut = !self.cuts.is_empty();
        self.wait_for_arrival(|events| is_cut || cuts_have_ended(events));
        let (scenario, timings) = (self.prepared.scenario(), self.inventory.timings);
        let open = |events: &[Event]| undecided(scenario, events, timings, BootInstant::now(), &wanted);
        let Some(Undecided { names, left }) = open(self.live.events()) else { return Ok(()) };
        let (names, left) = (names.join(", "), left.as_secs_f64().ceil());
        let cut = if is_cut { ", with the cut in force" } else { "" };
        let what = format!("watch for at most {left} s more{cut}, to decide {names}");
        self.progress.notice(RunNotice::Waiting(&what));
        self.extra_step(what, |this| {
            // Each window ends by itself. The first hit can move their beginning, so the time above is no limit.
            while !this.wait(LEASE_MARGIN, |events| open(events).is_none())? {}
            Ok(())
        })
    }

    /// Records a wait as a step after those of the scenario.
    pub(super) fn extra_step(
        &mut self,
        what: String,
        wait: impl FnOnce(&mut Self) -> Result<(), EarlyEnd>,
    ) -> Result<(), EarlyEnd> {
        let index = self.prepared.scenario().steps.len();
        let mark = StepMark { index, what, phase: "begin".to_owned(), ..StepMark::default() };
        self.mark(mark.clone());
        let waited = wait(self);
        let error = waited.as_ref().err().map(ToString::to_string);
        self.mark(StepMark { phase: "end".to_owned(), error, ..mark });
        waited
    }

    /// Restores the cluster, and ends the observers, even if the attempt failed. Only a complete attempt waits for hosts that boot.
    pub(super) fn end(&mut self, is_complete: bool) -> Result<(), EarlyEnd> {
        let mut restored = self.restore(is_complete);
        if is_complete && restored.is_ok() {
            self.sink.send(event(Checkpoint::PutBack));
            let is_aborted = self.is_aborted;
            restored = self
                .check_containers()
                .and_then(|()| self.watch_until_decided(|_| !is_aborted))
                .and_then(|()| self.wait_for_recovery())
                // A node that had come back can have stopped working meanwhile.
                .and_then(|()| {
                    self.watch_until_decided(|one| !is_aborted && matches!(one.check, Check::MemberBack(_)))
                })
                .and_then(|()| self.let_applications_settle());
        }
        self.sink.send(event(Checkpoint::End));
        let last_check = if is_complete && restored.is_ok() { LAST_CHECK } else { HASTY_CHECK };
        let watched = if std::mem::take(&mut self.is_watched) {
            if self.inventory.system_facts().is_none_or(|system| system.why_unread().is_none()) {
                self.progress.notice(RunNotice::Phase("reading the rows back"));
            }
            self.read_back(last_check, is_complete && restored.is_ok());
            self.agent.call(Request::EndWatch { last_check }, TO_THE_END).map_err(EarlyEnd::from)
        } else {
            Ok(())
        };
        self.live.look(self.progress);
        restored.and(watched)
    }

    /// Reverts all cuts, and undoes what actions changed. If there was anything to undo, the record has an extra step for it after the
    /// scenario's own.
    fn restore(&mut self, waits_for_boots: bool) -> Result<(), EarlyEnd> {
        let (began, mut all) = (BootInstant::now(), PutBack::default());
        let restored = self.until_booted(waits_for_boots, |this| {
            let mut refusals = this.cuts.revert(None);
            let PutBack { done, failed, unknown } = this
                .agent
                .call(Request::PutBack, TO_THE_END)
                .unwrap_or_else(|refused| PutBack { unknown: Some(refused), ..PutBack::default() });
            all.done.extend(done);
            // Each answer says again whether maintenance mode is still on.
            all.failed.retain(|left| !left.is_maintenance());
            all.failed.extend(failed);
            all.unknown.clone_from(&unknown);
            refusals.extend(unknown.map(|refused| (UNKNOWN.to_owned(), refused)));
            refusals
        });
        let PutBack { done, mut failed, mut unknown } = all;
        if !self.prepared.scenario().steps.iter().any(|step| matches!(step.kind, StepKind::Act(_))) {
            unknown.take_if(|_| self.inventory.is_fencing());
        }
        failed.extend(unknown.map(|refused| LeftBehind {
            what: format!("{UNKNOWN}: {}", in_a_line(&refused)),
            node: None,
            command: "netsplit doctor".to_owned(),
        }));
        if !done.is_empty() || !failed.is_empty() {
            let index = self.prepared.scenario().steps.len();
            let what = StepMark::UNDO.to_owned();
            let mark = StepMark { index, what, phase: "begin".to_owned(), ..StepMark::default() };
            self.sink.send(event(mark.clone()).seen_at(began));
            let said = |words: &[String]| (!words.is_empty()).then(|| words.join("; "));
            self.acted =
                Some(Acted { began, node: None, nodes: Vec::new(), outcome: said(&done), request: None });
            let error = said(&failed.iter().map(ToString::to_string).collect::<Vec<_>>());
            self.mark(StepMark { phase: "end".to_owned(), error, left_behind: failed, ..mark });
        }
        if let Some(failed) = restored? {
            self.sink.send(event(Trouble(failed)));
        }
        Ok(())
    }

    /// Runs a step. Returns a note if the step went on without the event that it waited for.
    fn step(&mut self, index: usize, step: &Step) -> Result<Option<String>, EarlyEnd> {
        self.check_interrupt()?;
        match &step.kind {
            StepKind::Apply(apply) => self.apply(index, apply).map(|()| None),
            StepKind::Wait(span) => self.wait(self.span(span)?, |_| false).map(|_| None),
            StepKind::Until(until) => self.until(until, self.longest(step)?),
            StepKind::Revert(name) => self.until_booted(true, |this| this.cuts.revert(name.as_deref())),
            StepKind::Act(act) => self.act(index, act).map(|()| None),
        }
    }

    /// Returns the roles when a step begins. The record does not say who leads etcd, so etcd is asked if the step needs that.
    fn roles_for<'r>(&mut self, mut named: impl Iterator<Item = &'r Role>) -> Result<Roles, EarlyEnd> {
        let mut roles = roles_now(self.live.events(), &mut self.at_start);
        if named.any(|role| *role == Role::StoreLeader) {
            roles.store_leader =
                self.agent.call::<Roles>(Request::Roles, self.stop).ok().and_then(|it| it.store_leader);
            self.check_interrupt()?;
        }
        Ok(roles)
    }

    fn apply(&mut self, index: usize, step: &ApplyStep) -> Result<(), EarlyEnd> {
        let policy = self.prepared.policies[index].as_ref();
        let policy = policy.ok_or_else(|| EarlyEnd::Failed("no policy was read for it".to_owned()))?;
        self.live.look(self.progress);
        let roles = self.roles_for(policy.roles())?;
        let located = self.locate(policy, &roles)?;
        let lease = match &step.lease {
            Some(lease) => self.span(lease)?,
            None => self.rest_of_scenario(index, Some(&step.name)),
        };
        self.cuts.apply(&step.name, &located, lease)?;
        self.check_located(&located)
    }

    /// Returns the longest time that the scenario can take from a step to the revert of its cut, plus a margin. Without a cut's
    /// name, that is the time to the end of the run.
    fn rest_of_scenario(&self, index: usize, name: Option<&str>) -> Duration {
        let setup = self.setup();
        let rest = self.prepared.scenario().steps[index + 1..].iter().filter(|step| step.is_for(&setup));
        let keeps_it = |step: &&Step| match (&step.kind, name) {
            (StepKind::Revert(reverted), Some(name)) => {
                reverted.as_deref().is_some_and(|reverted| reverted != name)
            }
            _ => true,
        };
        let under_the_cut = rest.clone().take_while(keeps_it);
        // If no step reverts the cut, it stays in force while the run watches for the expectations.
        let stays = rest.clone().all(|step| keeps_it(&step));
        let checks = self.prepared.scenario().expectations.iter().map(|one| &one.check);
        let windows = checks
            .filter(|check| stays && (name.is_none() || !check.follows_the_revert()))
            .filter_map(Check::watched_for);
        let mut watched = windows.filter_map(|(_, span)| self.span(span).ok()).max().unwrap_or_default();
        if stays {
            watched += self.longest_watch_of_applications();
        }
        // A span that is not known yet depends on the length of an earlier cut.
        under_the_cut.map(|step| self.longest(step).unwrap_or(DEFAULT_LEASE)).sum::<Duration>()
            + watched
            + LEASE_MARGIN
    }

    fn until(&mut self, step: &UntilStep, mut within: Duration) -> Result<Option<String>, EarlyEnd> {
        let no_client = step.condition.needs_client() && self.inventory.why_no_client().is_some();
        if no_client && !self.cuts.in_force().is_empty() {
            within = within.min(self.waits.without_client);
        }
        let began = BootInstant::now();
        if self.wait_for(&step.condition, within)? {
            if matches!(step.condition, Condition::WritesBack | Condition::Writing | Condition::Healthy) {
                self.wait(clients::CATCH_UP, clients::have_caught_up)?;
            }
            if matches!(step.condition, Condition::WritesBack | Condition::Writing) {
                self.wait_for_applications(
                    BootInstant::default(),
                    (began + within).since(BootInstant::now()),
                )?;
            }
            return Ok(None);
        }
        let missed = if no_client {
            "unknown, because no client writes".to_owned()
        } else {
            // The record gets the gaps of an observer behind a cut only when the run ends.
            let events = [self.live.events(), &sides::gaps(self.inventory, self.live.events())].concat();
            match step.condition.missed(&events, self.inventory.timings, began, within) {
                Some(missed) => missed,
                None => return Ok(None),
            }
        };
        if step.required { Err(EarlyEnd::Failed(missed)) } else { Ok(Some(missed)) }
    }

    fn act(&mut self, index: usize, act: &ActionStep) -> Result<(), EarlyEnd> {
        let timeout = self.span(&act.timeout)?;
        self.live.look(self.progress);
        let roles = self.roles_for(act.node.iter().flat_map(Role::entries))?;
        let rest = self.rest_of_scenario(index, None) + timeout;
        let context = StepContext { rest, ..StepContext::new(self.inventory, &roles) };
        let site = act.action.changes_site().map(|(change, site)| Ok((change, context.paired_site(site)?.0)));
        let site = site.transpose().map_err(EarlyEnd::Failed)?;
        if let Some((SiteChange::Demote, site)) = site {
            self.check_before_demotion(site)?;
        }
        let nodes = self.disturbed.nodes(act, &context).map_err(EarlyEnd::Failed)?;
        let (node, several) = match nodes.as_slice() {
            [only] => (only.clone(), Vec::new()),
            several => (None, several.iter().flatten().cloned().collect()),
        };
        let acted = Acted { began: BootInstant::now(), node, nodes: several, outcome: None, request: None };
        if self.prepared.policies.iter().all(Option::is_none) || !cuts_have_ended(self.live.events()) {
            self.live.acted.get_or_insert(acted.began);
        }
        let acted = self.acted.insert(acted);
        let protect = self.cuts.cluster.cutting.protected(self.inventory);
        let request = |node: Option<String>| {
            let all = act.action.operations(&StepContext { node: node.as_deref(), ..context })?.into_iter();
            Ok(all
                .map(|operation| {
                    let operation = operation.protecting(&protect);
                    Request::Act(agent::ActionRequest { node: node.clone(), timeout, operation })
                })
                .collect())
        };
        let requests =
            nodes.into_iter().map(request).collect::<Result<Vec<Vec<_>>, _>>().map_err(EarlyEnd::Failed)?;
        let (agent, interrupted, abort) = (self.agent, self.stop, &self.abort);
        let stop = || interrupted() || abort.reason().is_some();
        match joined(at_once(requests.concat(), |request| agent.call(request, &stop))) {
            Ok(ActionOutcome { said, request }) => {
                acted.outcome = Some(said);
                acted.request = request;
                if let Some(crash) = acted.request.as_ref().and_then(Answered::crash) {
                    return Err(EarlyEnd::Failed(crash));
                }
                // A site whose Patroni does not run changes only when that starts.
                let (began, runs) =
                    (acted.began, acted.request.as_ref().is_some_and(|it| it.status.is_some()));
                site.filter(|_| runs).map_or(Ok(()), |site| self.wait_for_site(site, began, timeout))
            }
            Err(refused) => {
                // Without such a node, nothing was done.
                self.acted
                    .take_if(|acted| acted.nodes.is_empty() && refused.reason == RefusalReason::NoSuchNode);
                Err(self
                    .abort
                    .reason()
                    .map_or_else(|| refused.into(), |why| EarlyEnd::Aborted(why.to_owned())))
            }
        }
    }

    /// Waits until the condition holds; returns `false` after the timeout.
    fn wait_for(&mut self, condition: &Condition, within: Duration) -> Result<bool, EarlyEnd> {
        let (nodes, timings) = (self.inventory.names(), self.inventory.timings);
        self.wait(within, |events| condition.holds(events, &nodes, timings))
    }

    pub(super) fn wait(
        &mut self,
        within: Duration,
        holds: impl Fn(&[Event]) -> bool,
    ) -> Result<bool, EarlyEnd> {
        let (deadline, mut due) = (BootInstant::now() + within, BootInstant::default());
        loop {
            self.live.look(self.progress);
            let now = BootInstant::now();
            if now >= due.min(deadline) {
                if holds(self.live.events()) {
                    return Ok(true);
                }
                due = now + rest_after(self.live.events());
            }
            if now >= deadline {
                return Ok(false);
            }
            self.nap(GLANCE.min(deadline.since(BootInstant::now())))?;
        }
    }

    /// Waits until an event that was already sent has reached the record. An interrupt does not end this.
    pub(super) fn wait_for_arrival(&mut self, has_arrived: impl Fn(&[Event]) -> bool) {
        wait_until(ARRIVAL, Duration::from_millis(5), || {
            self.live.look(self.progress);
            has_arrived(self.live.events())
        });
    }

    pub(super) fn nap(&self, span: Duration) -> Result<(), EarlyEnd> {
        sleep(span);
        self.check_interrupt()
    }

    pub(super) fn check_interrupt(&self) -> Result<(), EarlyEnd> {
        if (self.stop)() {
            return Err(EarlyEnd::Interrupted);
        }
        self.abort.reason().map_or(Ok(()), |why| Err(EarlyEnd::Aborted(why.to_owned())))
    }

    fn span(&self, expression: &Expression) -> Result<Duration, EarlyEnd> {
        expression.evaluate(&self.scope_for(expression)).map_err(|error| EarlyEnd::Failed(error.to_string()))
    }

    fn longest(&self, step: &Step) -> Result<Duration, EarlyEnd> {
        let Some(bound) = step.bound() else { return Ok(Duration::ZERO) };
        let accept = self.prepared.limits_on(self.inventory);
        step.longest(&self.scope_for(bound), &accept).map_err(|error| EarlyEnd::Failed(error.to_string()))
    }

    fn scope_for(&self, expression: &Expression) -> Scope {
        if expression.needs_cut() {
            Evidence::new(self.live.events(), self.inventory.timings).scope
        } else {
            Scope::of(self.inventory)
        }
    }

    /// Records a mark, and waits until the record has it. Later steps then see every event before it.
    pub(super) fn mark(&mut self, mark: StepMark) {
        let mark = event(StepMark { action: self.acted.take(), ..mark });
        self.sink.send(mark.clone());
        // Compare time and content, because the recorder adds a line number.
        let here = |event: &Event| event.boot_ns == mark.boot_ns && event.observation == mark.observation;
        self.wait_for_arrival(|events| events.iter().rev().any(here));
    }
}

impl From<Refused> for EarlyEnd {
    fn from(refused: Refused) -> Self {
        match refused.reason {
            RefusalReason::Interrupted => Self::Interrupted,
            _ => Self::Failed(in_a_line(&refused)),
        }
    }
}

fn mark_of(index: usize, step: &Step, phase: &str, error: Option<String>) -> StepMark {
    let (name, what, phase) = (step.name.clone(), step.in_words(), phase.to_owned());
    StepMark { index, name, what, phase, error, ..StepMark::default() }
}

pub(super) fn event(payload: impl OfKind) -> Event {
    Event::now(None, Source::Scenario, None, payload)
}
