//! Starts the applications of a run, and waits for them.

use std::time::Duration;

use super::{
    RunNotice,
    attempt::{Attempt, EarlyEnd, event},
};
use netsplit_base::clock::BootInstant;
use netsplit_history::{
    ApplicationHistory, History, LONGEST_PROOF, STEADY, WRITE_PAUSE, in_order, put_back, zero,
};
use netsplit_protocol::{
    agent::Request,
    events::{AppCommand, AppExit, AppLine, AppPlan, AppProbe, AppRounds, Environment, Event},
};
use netsplit_spec::{application::ApplicationOrder, policy::Roles};

/// How long an application may need to become steady, after its first good probe.
const WARM_UP: Duration = Duration::from_secs(20);

/// A load with a wrong option ends within this time.
const FALSE_START: Duration = Duration::from_secs(2);

/// How long rounds of concurrent requests may take, beside `within`.
const LONGEST_ROUNDS: Duration = Duration::from_mins(1);

/// How long an application without a probe is watched when the cluster takes writes again.
const WITHOUT_PROBE: Duration = Duration::from_secs(15);

/// The number of lines of an application that an error has.
const LAST_LINES: usize = 5;

impl Attempt<'_> {
    pub(super) fn start_applications(&mut self, roles: &Roles) -> Result<(), EarlyEnd> {
        for application in self.applications.clone() {
            self.progress
                .notice(RunNotice::Waiting(&format!("waiting for the application {}", application.name)));
            let place = application.place(self.inventory, roles).map_err(EarlyEnd::Failed)?;
            self.sink.send(event(AppPlan {
                application: application.name.clone(),
                argument: application.argument(),
                from: place.clone(),
                probe: application
                    .outlines()
                    .find(|(key, _)| ["url", "probe"].contains(key))
                    .map(|(_, shown)| shown),
                timeout_ms: u64::try_from(application.timeout.as_millis()).unwrap_or(u64::MAX),
                within_ms: application.within.as_millis().try_into().ok(),
            }));
            let order = ApplicationOrder { application, place, quotes_output: self.logs == super::Logs::All };
            self.agent.call::<()>(Request::StartApplication(Box::new(order)), self.stop)?;
        }
        if !self.applications.is_empty() {
            self.wait(FALSE_START, |_| false)?;
        }
        let with_rounds =
            self.applications.iter().filter(|application| application.gets_rounds(self.inventory)).count();
        if with_rounds > 0 {
            self.wait(LONGEST_ROUNDS, |events| rounds_in(events) >= with_rounds)?;
        }
        // A step can time the first fault, so the check before that fault must not have to wait.
        self.check_applications()
    }

    /// Fails unless each application works steadily without a fault.
    pub(super) fn check_applications(&mut self) -> Result<(), EarlyEnd> {
        if self.applications.is_empty() {
            return Ok(());
        }
        self.wait(WARM_UP, |events| false_start(events).is_some() || unsteady(events).is_none())?;
        let events = self.live.events();
        false_start(events).or_else(|| unsteady(events)).map_or(Ok(()), |why| Err(EarlyEnd::Failed(why)))
    }

    /// Returns the longest that one wait for the applications can take.
    fn longest_wait_for_applications(&self) -> Duration {
        self.patience().map_or_default(|patience| patience + 2 * STEADY)
    }

    /// Returns the longest that the applications can be watched after the last step.
    pub(super) fn longest_watch_of_applications(&self) -> Duration {
        let for_defects = self.longest_within().map(|within| 2 * within + LONGEST_ROUNDS + WITHOUT_PROBE);
        self.longest_wait_for_applications() + for_defects.unwrap_or_default()
    }

    /// Returns the longest `within` of the applications that netsplit starts.
    fn longest_within(&self) -> Option<Duration> {
        self.applications
            .iter()
            .filter(|application| application.start.is_some())
            .map(|application| application.within)
            .max()
    }

    /// Looks for what single probes miss: it sends the second rounds of concurrent requests, and waits for connections that hang.
    fn look_for_defects(&mut self) -> Result<(), EarlyEnd> {
        let Some(within) = self.longest_within() else { return Ok(()) };
        let history = history(self.live.events());
        let mut expected = rounds_in(self.live.events());
        for application in
            history.applications.iter().filter(|application| needs_rounds(application, &history))
        {
            let (application, place) = (application.name().to_owned(), application.plan.from.clone());
            self.progress
                .notice(RunNotice::Waiting(&format!("sending concurrent requests to {application}")));
            self.agent.call::<()>(Request::SendRounds { application, place }, self.stop)?;
            expected += 1;
        }
        self.wait(within + LONGEST_ROUNDS, |events| rounds_in(events) >= expected)?;
        self.wait(within + WITHOUT_PROBE, |events| in_doubt(events).is_empty())?;
        Ok(())
    }

    /// Returns how long the applications get when the cluster writes again. An outage that `[accept]` allows is waited for, too.
    fn patience(&self) -> Option<Duration> {
        let probed = self.applications.iter().filter(|application| application.probe.is_some());
        let within = probed.map(|application| application.within).max()?;
        let environment = self.live.events().iter().find_map(Event::after::<Environment>);
        let limit = environment.and_then(|on| on.accept.as_ref()?.outage_s());
        Some(within.max(limit.map_or_default(Duration::from_secs_f64)))
    }

    /// Waits until each application has worked steadily after `from`, or has had its time. The wait takes `at_most`.
    pub(super) fn wait_for_applications(
        &mut self,
        from: BootInstant,
        at_most: Duration,
    ) -> Result<(), EarlyEnd> {
        let Some(patience) = self.patience() else { return Ok(()) };
        let awaited = |events: &[Event]| awaited(events, from, patience, BootInstant::now());
        let at_most = at_most.min(self.longest_wait_for_applications());
        let quiet = at_most.min(STEADY + FALSE_START);
        if !self.wait(quiet, |events| awaited(events).is_empty())? {
            let names = awaited(self.live.events()).join(", ");
            if !names.is_empty() {
                self.progress.notice(RunNotice::Waiting(&format!("waiting for steady probes of {names}")));
            }
            self.wait(at_most.saturating_sub(quiet), |events| awaited(events).is_empty())?;
        }
        Ok(())
    }

    /// Waits at the end of the run, until each application is back for good or has had its time.
    pub(super) fn let_applications_settle(&mut self) -> Result<(), EarlyEnd> {
        if self.applications.is_empty() {
            return Ok(());
        }
        self.wait_for_applications(BootInstant::now(), Duration::MAX)?;
        self.look_for_defects()?;
        self.wait(2 * LONGEST_PROOF, |events| {
            let history = history(events);
            history.applications.iter().all(|application| {
                is_down(application)
                    || application.defect(&history).is_some()
                    || application.has_settled(&history)
            })
        })?;
        Ok(())
    }

    /// Waits after the last step, because the clean-up can end an outage that the application would not. The record gets a step for that.
    pub(super) fn watch_applications(&mut self) -> Result<(), EarlyEnd> {
        if self.applications.is_empty() {
            return Ok(());
        }
        let patience = self.patience().unwrap_or_default();
        let from = put_back(&in_order(self.live.events())).unwrap_or_default();
        let mut names = awaited(self.live.events(), from, patience, BootInstant::now());
        names.extend(in_doubt(self.live.events()));
        names.sort_unstable();
        names.dedup();
        if names.is_empty() {
            return Ok(());
        }
        self.extra_step(format!("watch {}", names.join(", ")), |this| {
            this.wait_for_applications(from, Duration::MAX)?;
            this.look_for_defects()
        })
    }
}

fn history(events: &[Event]) -> History {
    zero(events).map_or_default(|zero| History::of(&in_order(events), zero))
}

fn is_down(application: &ApplicationHistory) -> bool {
    application.stops().iter().any(|stop| stop.end.is_none() && stop.length() >= STEADY)
}

fn rounds_in(events: &[Event]) -> usize {
    events.iter().filter_map(Event::after::<AppRounds>).count()
}

fn needs_rounds(application: &ApplicationHistory, history: &History) -> bool {
    matches!(&application.rounds[..], [(_, before)] if before.failed == 0)
        && !is_down(application)
        && application.defect(history).is_none()
        && history.writing_since(application.seen_until).is_some()
}

/// Returns the applications that can still show a defect.
fn in_doubt(events: &[Event]) -> Vec<String> {
    let history = history(events);
    let is_in_doubt = |application: &&ApplicationHistory| {
        let now = application.seen_until;
        let Some(back) = history.writing_since(now) else { return false };
        let is_unseen = application.plan.probe.is_none()
            && application.exit().is_none()
            && now.since(back) < WITHOUT_PROBE;
        let hangs = application
            .hangs_since(&history, now)
            .is_some_and(|since| now.since(since) < application.within());
        is_unseen || hangs && !is_down(application) || needs_rounds(application, &history)
    };
    history.applications.iter().filter(is_in_doubt).map(|application| application.name().to_owned()).collect()
}

/// Returns the applications that are worth waiting for. Their time counts from the last change of the cluster.
fn awaited(events: &[Event], from: BootInstant, patience: Duration, now: BootInstant) -> Vec<String> {
    let history = history(events);
    let ends: Option<Vec<_>> = history.stops_of_the_cluster().iter().map(|stop| stop.end).collect();
    // No application can come back before the cluster.
    let Some(ends) = ends else { return Vec::new() };
    let began = history.cuts.iter().map(|(begin, _)| *begin).chain(zero(events).map(|zero| zero.at));
    let last_change = began.chain(ends).chain(put_back(&in_order(events))).max().unwrap_or(now);
    let deadline = last_change + patience;
    let is_awaited = |application: &&ApplicationHistory| {
        let has_ended = application.exit().is_some();
        // A probe that hangs has no event yet.
        let is_fresh =
            application.probes.last().is_some_and(|last| now.since(last.end) < WRITE_PAUSE + last.took());
        let works_for = if is_fresh { application.has_worked_for(from) } else { Duration::ZERO };
        // It may be coming back, or may just have begun to fail.
        let is_undecided = !is_down(application) || !works_for.is_zero();
        application.plan.probe.is_some()
            && works_for < STEADY
            && (is_undecided || now < deadline && !has_ended)
    };
    history.applications.iter().filter(is_awaited).map(|application| application.name().to_owned()).collect()
}

/// Says which command has failed before the first fault.
fn false_start(events: &[Event]) -> Option<String> {
    let mut all = history(events).applications.into_iter().flat_map(|application| application.ended);
    let (_, ended) =
        all.find(|(_, ended)| ended.command == AppCommand::Start || ended.exit != AppExit::Code(0))?;
    let key = if ended.command == AppCommand::Start { "start" } else { "load" };
    Some(format!(
        "`{key}` of the application {} has ended with {}, so no fault began.{} Correct that command",
        ended.application,
        ended.exit,
        quoted(&ended.last_lines)
    ))
}

/// Says which application does not work steadily.
fn unsteady(events: &[Event]) -> Option<String> {
    let history = history(events);
    let mut with_probe = history.applications.iter().filter(|application| application.plan.probe.is_some());
    let name = with_probe
        .find(|application| {
            application.has_worked_for(BootInstant::default()) < STEADY
                || application.probes.last().is_some_and(|last| last.took() >= WRITE_PAUSE)
        })?
        .name();
    let probes = events.iter().rev().filter_map(Event::after::<AppProbe>);
    let error = probes.filter(|probe| probe.application == name).find_map(|probe| probe.error.as_deref());
    let lines = events.iter().filter_map(Event::after::<AppLine>);
    let own = lines.filter(|line| {
        line.application == name && line.command == AppCommand::Start && line.unquoted.is_none()
    });
    let own: Vec<_> = own.map(|line| line.text.clone()).collect();
    Some(format!(
        "the probe of {name} did not succeed for {} s in a row on the healthy cluster, so no fault began: {}.{} Mend the application, or \
         choose a quicker probe",
        STEADY.as_secs(),
        error.unwrap_or("a probe takes 2 s or more"),
        quoted(&own[own.len().saturating_sub(LAST_LINES)..])
    ))
}

fn quoted(lines: &[String]) -> String {
    if lines.is_empty() { String::new() } else { format!(" Its last lines: «{}».", lines.join("» «")) }
}

#[cfg(test)]
mod tests {
    use netsplit_stories::{Story, boot};

    use super::*;

    #[test]
    fn a_run_waits_while_the_application_can_still_come_back_in_time() {
        // Writes are back at 25.2 s, and the cut ends at 40.2 s.
        let down =
            |until| Story::failover().application().probing(-8.0, 0.0, None).probing(0.0, until, Some("500"));
        for (story, now, is_awaited) in [
            (down(20.0), 20.0, false),
            (down(30.0), 30.0, true),
            (down(0.0).probing(0.0, 20.0, None), 30.0, true),
            (down(38.0), 38.0, false),
            (down(48.0), 48.0, true),
            (down(49.0).probing(49.0, 52.0, None), 52.0, true),
            (down(26.0).probing(26.0, 32.0, None), 32.0, false),
            (down(30.0).exited(1.0, AppCommand::Start), 30.0, false),
        ] {
            let events = story.without(|event| event.boot_ns > boot(now)).events;
            let names = awaited(&events, boot(0.0), Duration::from_secs(10), boot(now));
            assert_eq!(names == ["shop"], is_awaited, "{now}");
        }
    }

    #[test]
    fn no_fault_begins_while_an_application_fails_by_itself() {
        let steady = Story::healthy().application().probing(-8.0, -2.0, None);
        assert_eq!(unsteady(&steady.events).or(false_start(&steady.events)), None);
        let flaky = steady
            .clone()
            .probing(-2.0, -1.8, Some("500"))
            .printed(-1.9, "no such table")
            .probing(-1.5, 0.0, None);
        assert!(unsteady(&flaky.events).unwrap().contains("500. Its last lines: «no such table»."));
        let said = false_start(&steady.exited(-1.0, AppCommand::Load).events).unwrap();
        assert!(said.starts_with("`load`") && said.contains("exit code 2") && said.contains("«aborted»"));
    }
}
