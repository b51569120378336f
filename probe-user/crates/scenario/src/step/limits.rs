//! `until = "limits-decided"`: keeps a fault until each harm has ended, or one has outlasted its limit.

use std::time::Duration;

use netsplit_history::{ApplicationHistory, ClientHistory, Figure, Figures, History, in_order, zero};
use netsplit_protocol::events::{Environment, Event};
use netsplit_spec::accept::{Accept, TimeLimit};

/// The time in which a client reports the attempt that passes a limit.
const LAST_ATTEMPT: Duration = Duration::from_secs(5);

/// Returns how long a harm that has begun can leave these limits undecided.
pub(super) fn longest_wait(accept: &Accept) -> Duration {
    let limits = [accept.outage, accept.total_outage, accept.stranded, accept.split_brain];
    let longest = limits.into_iter().flatten().filter_map(TimeLimit::seconds).fold(0.0, f64::max);
    if longest > 0.0 { Duration::from_secs_f64(longest) + LAST_ATTEMPT } else { Duration::ZERO }
}

/// Returns whether the fault can end now, without cutting short a harm that is still within its limit.
pub(super) fn are_decided(events: &[Event]) -> bool {
    let environment = events.iter().find_map(Event::after::<Environment>);
    let accept = environment.and_then(|on| on.accept.as_ref());
    let (Some(accept), Some(zero)) = (accept, zero(events)) else { return true };
    if longest_wait(accept).is_zero() {
        return true;
    }
    let history = History::of(&in_order(events), zero);
    let figures = Figures::so_far(&history, zero, accept);

    let mut growing = Vec::new();
    if has_open_outage(&history) {
        growing.push(&figures.outage);
        growing.extend(&figures.total_outage);
    }
    if history.clients.iter().any(is_waiting) {
        growing.extend(&figures.stranded);
    }
    if history.two_reachable_holders().iter().any(|(_, window)| window.end.is_none()) {
        growing.extend(&figures.two_holders);
    }
    if history.roles.two_writable.iter().any(|window| window.end.is_none()) {
        growing.push(&figures.split_brain);
    }
    growing.retain(|figure| figure.at_least && figure.limit.is_some());
    // One broken limit decides the run, so a longer fault would only do more harm.
    growing.is_empty() || growing.iter().any(|Figure { value, limit, .. }| value > limit)
}

fn has_open_outage(history: &History) -> bool {
    let mut of_applications = history.applications.iter().flat_map(ApplicationHistory::stops);
    history.behind_the_rto().any(is_waiting) || of_applications.any(|stop| stop.end.is_none())
}

fn is_waiting(client: &ClientHistory) -> bool {
    client.waits().iter().any(|(_, wait)| wait.is_stop() && wait.end.is_none())
}

#[cfg(test)]
mod tests {
    use std::{fs, path::Path};

    use super::*;
    use crate::{Condition, Scenario, Scope, StepKind};
    use netsplit_protocol::events::Source;
    use netsplit_spec::cluster::Timings;
    use netsplit_stories::Story;

    fn scenario(accept: &str) -> Scenario {
        let step = "step = [{ until = 'limits-decided', within = '2m' }]";
        Scenario::parse("s", "s", &format!("title = 't'\nexpect = []\n{step}\n[accept]\n{accept}")).unwrap()
    }

    fn cut(accept: &str) -> Story {
        let mut story = Story::healthy();
        let mut environment = story.events.remove(0).after::<Environment>().unwrap().clone();
        environment.accept = Some(scenario(accept).accept);
        let story = story.tell(-10.0, "", Source::Scenario, environment);
        story.writing(-8.0, 0.1).applied(0.0, "pg1").hit(1.0, "pg1", 0.2, 9)
    }

    #[test]
    fn a_fault_stays_while_an_outage_is_within_its_limit() {
        for (accept, seconds, is_decided) in [
            ("", 28.0, true),
            ("outage = '35s'", 28.0, false),
            ("outage = '35s'", 36.0, true),
            ("total_outage = '35s'", 28.0, false),
            ("outage = '20s'\ntotal_outage = '5m'", 28.0, true),
        ] {
            let stopped = cut(accept).write(seconds, seconds - 0.1, "failed");
            assert_eq!(are_decided(&stopped.events), is_decided, "{accept} after {seconds} s");
            assert!(are_decided(&stopped.writing(seconds + 0.1, seconds + 3.0).events), "{accept}");
        }
        assert!(are_decided(&cut("outage = '35s'").writing(0.2, 10.0).events));
    }

    #[test]
    fn a_fault_stays_while_a_split_brain_is_within_its_limit() {
        let until = |seconds| {
            cut("split_brain = '20s'\nbecause = 'b'").inside(5.0, "pg2", true, 2).writing(0.2, seconds).events
        };
        assert!(!are_decided(&until(15.0)));
        assert!(are_decided(&until(30.0)));
    }

    #[test]
    fn the_limits_bound_the_step_and_so_its_lease_and_its_briefing() {
        for (accept, seconds) in [("", 0), ("outage = '35s'", 40), ("outage = '1h'", 120)] {
            let Scenario { steps, accept, .. } = scenario(accept);
            let longest = steps[0].longest(&Scope::with(Timings::DEFAULT), &accept);
            assert_eq!(longest, Ok(Duration::from_secs(seconds)));
        }
    }

    #[test]
    fn shipped_rows_decide_their_limits_before_they_end_their_fault() {
        for suite in ["patroni-ha", "partitions", "sites", "kubernetes"] {
            let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../policies").join(suite);
            let paths = fs::read_dir(folder).unwrap().map(|file| file.unwrap().path());
            for path in paths.filter(|path| !path.ends_with("suite.toml")) {
                let steps = Scenario::load(&path).unwrap().steps;
                let end = steps.iter().position(|step| match &step.kind {
                    StepKind::Act(act) => act.action.restores(),
                    kind => matches!(kind, StepKind::Revert(_)),
                });
                let Some(end) = end else { continue };
                let before = &steps[end - 1].kind;
                let decides =
                    matches!(before, StepKind::Until(until) if until.condition == Condition::LimitsDecided);
                assert!(decides, "{}", path.display());
            }
        }
    }
}
