//! How long clients may be unable to write while a scenario runs.

use std::time::Duration;

use crate::{Check, Expectation, Expression, Scenario, Scope, Step, StepKind, TimeOrigin};
use netsplit_history::WRITE_PAUSE;
use netsplit_spec::{accept::Accept, cluster::PatroniSetup};

/// The part of a lease beyond the longest time that the scenario can take.
pub const LEASE_MARGIN: Duration = Duration::from_secs(30);

/// Returns the latest moments at which each of these steps begins, and at which the last one ends, counted from the first step.
fn latest_moments<'s>(
    steps: impl IntoIterator<Item = &'s Step>,
    on: Scope,
    accept: &Accept,
) -> Vec<Duration> {
    let mut moments = vec![Duration::ZERO];
    let mut now = Duration::ZERO;
    for step in steps {
        // A cut cannot have lasted longer than all steps before.
        let scope = Scope { cut: Some(now), ..on };
        now = now.saturating_add(step.longest(&scope, accept).unwrap_or_default());
        moments.push(now);
    }
    moments
}

/// Returns how long clients may be unable to write, if the cluster does what the scenario expects.
///
/// Each of these expectations limits every outage, so the strictest one counts:
///
/// - `writes-continue`, and `writes-stop` with `at_most`.
/// - `writes-back`, if no step disturbs the cluster after the moment from which it counts. The outage may have begun with the first step
///   that disturbs the cluster. Reverts and restarted servers are not expected to stop writes.
///
/// Without such an expectation, clients may be unable to write until the last step ends. If no step reverts a cut, they may be unable to
/// write until the last expectation is decided.
pub(crate) fn longest_outage(scenario: &Scenario, on: Scope, setup: &PatroniSetup) -> Duration {
    let schedule = Schedule::of(scenario, on, setup);
    let expectations = scenario.expectations.iter().filter(|expectation| expectation.when.holds(setup));
    let checks: Vec<&Check> = expectations.clone().map(|expectation| &expectation.check).collect();
    match expectations.filter_map(|expectation| schedule.outage_limit(expectation)).min() {
        Some(strictest) => strictest,
        None => schedule.end_of_faults(&checks),
    }
}

/// Returns how long the faults can last, from the first step on. An action, and a cut that no step reverts, stay until the expectations are
/// decided.
pub(crate) fn longest_faults(scenario: &Scenario, on: Scope, setup: &PatroniSetup) -> Duration {
    let steps = scenario.steps.iter().filter(|step| step.is_for(setup));
    let of_steps = latest_moments(steps, on, &scenario.accept).into_iter().max().unwrap_or_default();
    let expectations = scenario.expectations.iter().filter(|expectation| expectation.when.holds(setup));
    let checks: Vec<&Check> = expectations.map(|expectation| &expectation.check).collect();
    let schedule = Schedule::of(scenario, on, setup);
    let has_an_action = schedule.steps.iter().any(|step| matches!(step.kind, StepKind::Act(_)));
    let end = if has_an_action { schedule.end_of_watch(&checks) } else { schedule.end_of_faults(&checks) };
    let watched = end.saturating_sub(schedule.moments[schedule.steps.len()]);
    // A window can begin late, so only the lease is a bound.
    if watched.is_zero() { of_steps } else { of_steps + watched + LEASE_MARGIN }
}

/// The steps of a scenario from the first one that disturbs the cluster, with their latest times. All times count from that step.
struct Schedule<'s> {
    steps: Vec<&'s Step>,
    /// When each step begins at the latest. One more entry says when the last step ends.
    moments: Vec<Duration>,
    /// The index in `moments` of the last revert of all cuts. Without such a step, cuts last until the end.
    revert: usize,
    scope: Scope,
}

impl<'s> Schedule<'s> {
    fn of(scenario: &'s Scenario, on: Scope, setup: &PatroniSetup) -> Self {
        let steps = scenario.steps.iter().filter(|step| step.is_for(setup));
        let steps: Vec<&Step> = steps.skip_while(|step| !step.disturbs()).collect();
        let moments = latest_moments(steps.iter().copied(), on, &scenario.accept);
        let revert = steps.iter().rposition(|step| matches!(step.kind, StepKind::Revert(None)));
        let revert = revert.unwrap_or(steps.len());
        let scope = Scope { cut: Some(moments[revert]), ..on };
        Self { steps, moments, revert, scope }
    }

    /// Returns the longest outage that a condition allows. `None` if it does not limit every outage.
    fn outage_limit(&self, expectation: &Expectation) -> Option<Duration> {
        match &expectation.check {
            Check::WritesContinue { unless_address_moves: None } => Some(WRITE_PAUSE),
            Check::WritesContinue { unless_address_moves: Some(span) }
            | Check::WritesStop { at_most: Some(span), .. } => self.deadline(&TimeOrigin::Hit, span),
            Check::WritesBack(window) => {
                let last_fault = self.steps.iter().rposition(|step| step.disturbs()).unwrap_or_default();
                // A later fault may stop writes again.
                if self.index_of(&window.after)? < last_fault {
                    return None;
                }
                self.deadline(&window.after, &window.within)
            }
            _ => None,
        }
    }

    /// Returns when the last step ends. If a cut is still in force then, it stays until these conditions are decided.
    fn end_of_faults(&self, checks: &[&Check]) -> Duration {
        if self.leaves_a_cut() { self.end_of_watch(checks) } else { self.moments[self.steps.len()] }
    }

    /// Returns when the last step has ended, and these conditions are decided.
    fn end_of_watch(&self, checks: &[&Check]) -> Duration {
        let mut end = self.moments[self.steps.len()];
        for check in checks {
            if !check.follows_the_revert()
                && let Some((origin, span)) = check.watched_for()
                && let Some(decided) = self.deadline(origin, span)
            {
                end = end.max(decided);
            }
        }
        end
    }

    /// Returns whether there is a cut that no step reverts.
    fn leaves_a_cut(&self) -> bool {
        let mut in_force = Vec::new();
        for step in &self.steps {
            match &step.kind {
                StepKind::Apply(apply) => in_force.push(&apply.name),
                StepKind::Revert(Some(name)) => in_force.retain(|cut| *cut != name),
                StepKind::Revert(None) => in_force.clear(),
                StepKind::Wait(_) | StepKind::Until(_) | StepKind::Act(_) => {}
            }
        }
        !in_force.is_empty()
    }

    /// Returns when a time span that counts from `origin` ends at the latest.
    fn deadline(&self, origin: &TimeOrigin, span: &Expression) -> Option<Duration> {
        let from = self.moments[self.index_of(origin)?];
        Some(from.saturating_add(span.evaluate(&self.scope).ok()?))
    }

    /// Returns the index of an origin in `moments`. `None` if it names a step that is not in the schedule.
    fn index_of(&self, origin: &TimeOrigin) -> Option<usize> {
        match origin {
            TimeOrigin::Hit => Some(0),
            TimeOrigin::Revert => Some(self.revert),
            TimeOrigin::Step { name, end } => {
                let step = self.steps.iter().position(|step| step.name.as_ref() == Some(name))?;
                Some(step + usize::from(*end))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::{fs, path::Path};

    use super::*;
    use netsplit_spec::cluster::{LocalConnection, Timings};

    const CUT: &str = "[[step]]
wait = '10s'
[[step]]
[[step.rule]]
node = '@leader'
action = 'drop'
[[step]]
wait = '2 * ttl'
[[step]]
revert = true
";
    const TWO_CUTS: &str = "[[step]]
as = 'a'
rule = [{ node = 'pg1', action = 'drop' }]
[[step]]
as = 'b'
rule = [{ node = 'pg2', action = 'drop' }]
[[step]]
wait = '60s'
[[step]]
revert = 'a'
";
    const STOP: &str = "[[step]]
stop = 'patroni'
as = 'stop'
node = '@leader'
timeout = '20s'
[[step]]
start = 'patroni'
node = '@old-leader'
timeout = '30s'
";

    #[test]
    fn the_strictest_expectation_limits_the_outage() {
        for (steps, expected, seconds) in [
            ([CUT, ""], "that = 'writes-continue'", 2),
            ([CUT, STOP], "that = 'writes-stop'\nat_most = '40s'", 40),
            ([CUT, ""], "that = 'writes-back'\nwithin = 'ttl + 20s'", 50),
            ([CUT, ""], "that = 'writes-back'\nafter = 'revert'\nwithin = 'cut + 5s'", 60 + 65),
            ([STOP, ""], "that = 'writes-back'\nwithin = '15s'", 15),
            // The stop may stop writes again.
            ([CUT, STOP], "that = 'writes-back'\nwithin = 'ttl + 20s'", 60 + 20 + 30),
            ([CUT, STOP], "that = 'writes-back'\nafter = 'stop'\nwithin = '15s'", 60 + 15),
            ([CUT, ""], "that = 'leader-unchanged'", 60),
            ([CUT, ""], "that = 'new-leader'\nwithin = '90s'", 60),
            // The cut stays in force until the expectation is decided.
            ([&CUT.replace("revert = true", "wait = '1s'"), ""], "that = 'new-leader'\nwithin = '90s'", 90),
            // A revert with a name leaves the other cut in force.
            ([TWO_CUTS, ""], "that = 'new-leader'\nwithin = '90s'", 90),
            ([TWO_CUTS, "[[step]]\nrevert = 'b'\n"], "that = 'new-leader'\nwithin = '90s'", 60),
        ] {
            let text = format!("title = 'x'\n{}[[expect]]\n{expected}\n", steps.concat());
            let scenario = Scenario::parse("s.toml", "s", &text).expect("a good scenario");
            let outage = longest_outage(&scenario, Scope::with(Timings::DEFAULT), &PatroniSetup::default());
            assert_eq!(outage, Duration::from_secs(seconds), "{text}");
        }
    }

    #[test]
    fn no_row_of_the_procedure_is_expected_to_stop_writes_for_more_than_three_minutes() {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../policies/patroni-ha");
        for (local, haproxy) in [(LocalConnection::Tcp, true), (LocalConnection::Socket, false)] {
            let setup = PatroniSetup {
                version: Some("4.1.5".to_owned()),
                local: Some(local),
                haproxy: Some(haproxy),
                failsafe: Some(false),
                synchronous: Some(false),
                ..PatroniSetup::default()
            };
            let files = fs::read_dir(&folder).expect("the folder is there");
            let paths = files.map(|file| file.expect("a file").path());
            for path in paths.filter(|path| !path.ends_with("suite.toml")) {
                let scenario = Scenario::load(&path).unwrap_or_else(|error| panic!("{error:?}"));
                let outage = longest_outage(&scenario, Scope::with(Timings::DEFAULT), &setup);
                assert!(outage <= Duration::from_mins(3), "{}: {outage:?}", scenario.id);
            }
        }
    }

    #[test]
    fn a_fault_that_no_step_ends_stays_until_the_expectations_are_decided() {
        let scope = Scope { timings: Timings::FAST, failover: Duration::ZERO, cut: None };
        let cut = "{ rule = [{ node = 'pg1', action = 'drop' }] }";
        let action = "{ exec = 'true', node = 'pg1', timeout = '5s' }";
        for (steps, seconds) in
            [(cut.to_owned(), 330), (format!("{cut}, {{ revert = true }}"), 0), (action.to_owned(), 330)]
        {
            let text =
                format!("title = 't'\nstep = [{steps}]\nexpect = [{{ that = 'fenced', within = '300s' }}]");
            let scenario = Scenario::parse("s.toml", "s", &text).unwrap();
            assert_eq!(
                longest_faults(&scenario, scope, &PatroniSetup::default()).as_secs(),
                seconds,
                "{steps}"
            );
        }
    }
}
