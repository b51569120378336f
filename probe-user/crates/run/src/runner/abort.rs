//! Finds out during a run that an expectation or a limit with `abort` can no longer be met.

use std::{
    sync::{Mutex, OnceLock},
    time::Duration,
};

use super::{live::rest_after, silence};
use crate::recorder::Recorder;
use netsplit_base::{clock::BootInstant, threads::lock};
use netsplit_history::{Digest, Figures, by_group, setup};
use netsplit_protocol::{
    agent::Agent,
    events::{Environment, Event},
};
use netsplit_scenario::{Amount, Check, Evidence, Scenario};
use netsplit_spec::{
    accept::{Limit, TimeLimit},
    cluster::Timings,
};

/// The shortest time between two looks at the record.
const PAUSE: Duration = Duration::from_millis(200);

/// The watch over a run's steps. Each thread that waits can ask it.
pub(super) struct Abort<'run> {
    scenario: &'run Scenario,
    timings: Timings,
    recorder: &'run Recorder,
    agent: &'run dyn Agent,
    /// When the next look is due, and the record until the last one. `None` before the first fault and after the last step.
    next: Mutex<Option<(BootInstant, Digest)>>,
    why: OnceLock<String>,
}

impl<'run> Abort<'run> {
    pub(super) fn new(
        scenario: &'run Scenario,
        timings: Timings,
        recorder: &'run Recorder,
        agent: &'run dyn Agent,
    ) -> Self {
        Self { scenario, timings, recorder, agent, next: Mutex::default(), why: OnceLock::new() }
    }

    /// Begins to watch, if the run has something with `abort`.
    pub(super) fn begin(&self, events: &[Event]) {
        let accept = events.iter().find_map(Event::after::<Environment>).and_then(|on| on.accept.as_ref());
        let is_wanted = accept.is_some_and(|it| it.abort == Some(true))
            || self.scenario.expectations.iter().any(|it| it.abort);
        *lock(&self.next) = is_wanted.then(|| {
            let evidence = Evidence::new(events, self.timings);
            let ages = self.scenario.expectations.iter().filter_map(|one| match &one.check {
                Check::StaleReads { at_most: Some(age), .. }
                | Check::Lag { at_most: Some(Amount::Time(age)), .. } => evidence.span(age).ok(),
                _ => None,
            });
            let limits = [Limit::STALE_READS, Limit::UNREPLICATED, Limit::READ_OUTAGE];
            let limits = limits.into_iter().filter_map(|limit| limit.in_force(accept?));
            let oldest = ages.chain(limits.map(Duration::from_secs_f64)).max();
            (BootInstant::now(), Digest::remembering(oldest.unwrap_or_default()))
        });
    }

    pub(super) fn end(&self) {
        *lock(&self.next) = None;
    }

    /// Returns what can no longer be met, while the steps go on.
    pub(super) fn reason(&self) -> Option<&str> {
        let mut next = lock(&self.next);
        let (due, digest) = next.as_mut()?;
        if *due <= BootInstant::now() && self.why.get().is_none() {
            digest.extend(self.recorder.events_since(digest.taken()), BootInstant::now());
            if let Some(why) = self.look(digest.events()) {
                self.why.get_or_init(|| why);
            }
            *due = BootInstant::now() + PAUSE + rest_after(digest.events()).min(25 * PAUSE);
        }
        self.why.get().map(String::as_str)
    }

    fn look(&self, events: &[Event]) -> Option<String> {
        let on = events.iter().find_map(Event::after::<Environment>)?;
        let mut accept = on.accept.clone().filter(|it| it.abort == Some(true));
        let is_split_in_doubt = !silence::unconfirmed(events, self.agent, BootInstant::now()).is_empty();
        if let Some(accept) = accept.as_mut().filter(|_| is_split_in_doubt) {
            accept.split_brain = Some(TimeLimit::Any);
        }
        by_group(events).iter().enumerate().find_map(|(place, group)| {
            let mut evidence = Evidence::new(&group.events, self.timings);
            // Observers report only changes, so the last event can be old. Events of other hosts are under way for a moment.
            evidence.end = evidence.end.max(BootInstant::now() - PAUSE);
            let setup = setup(&evidence.events);
            let failed = self.scenario.expectations.iter().find(|one| {
                let is_meant = one.is_for(&setup, &evidence)
                    && group.name.is_none_or(|name| one.is_about(name, place == 0));
                let is_in_doubt =
                    is_split_in_doubt && matches!(one.check, Check::TwoWritablePrimaries { .. });
                one.abort && is_meant && !is_in_doubt && one.has_failed_for_good(&evidence)
            });
            failed.map(|one| format!("the expectation `{}`", one.name)).or_else(|| {
                let (accept, zero) = accept.as_ref().zip(evidence.zero)?;
                let key = Figures::broken_limit(&evidence.history, zero, accept)?;
                Some(format!("the limit `{key}`"))
            })
        })
    }
}
