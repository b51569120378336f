//! `--then crash` for a scenario: its leader loses its power before the last fault ends.

use super::{LeaderEvent, RunTimes, limits};
use netsplit_scenario::{
    Condition, Scenario, Step, StepKind,
    draft::{DraftSpan, DraftStep, ScenarioDraft},
};
use netsplit_spec::cluster::Inventory;

/// Returns the text of a scenario with the same faults and a crash. It has none of the expectations, because they are about another run.
pub fn with_a_crash(scenario: &Scenario, cluster: &Inventory) -> String {
    let mut cluster = Inventory {
        accept: scenario.accept.strictest(&cluster.accept, cluster.writers()),
        ..cluster.clone()
    };
    // The cluster has one more node to bring back.
    cluster.accept.recovery = None;
    let times = RunTimes::of(&cluster, None).longer();
    let crash = ScenarioDraft {
        title: format!("{}; then the leader crashes", scenario.title.trim_end_matches('.')),
        accept: limits::of_a_policy(&cluster, times, Some(LeaderEvent::Crash)),
        steps: vec![
            DraftStep::power_off_the_leader(),
            DraftStep::wait(DraftSpan::whole_seconds(times.outage_s)),
            DraftStep::until(Condition::Writing, DraftSpan::whole_seconds(times.after_s)),
        ],
        ..ScenarioDraft::default()
    };
    crash.text_after(scenario, steps_before_the_crash(&scenario.steps))
}

/// Returns the number of steps before those that end the last fault. That is all of them if none ends it.
fn steps_before_the_crash(steps: &[Step]) -> usize {
    let restores = |step: &Step| match &step.kind {
        StepKind::Act(act) => act.action.restores(),
        kind => matches!(kind, StepKind::Revert(_)),
    };
    let Some(last) = steps.iter().rposition(restores) else { return steps.len() };
    steps[..last].iter().rposition(|step| !restores(step)).map_or(0, |index| index + 1)
}

#[cfg(test)]
mod tests {
    use std::{fs, path::Path};

    use super::*;
    use crate::map::tests::patroni;

    fn crashed(scenario: &Scenario) -> Scenario {
        let text = with_a_crash(scenario, &patroni());
        Scenario::parse("s", "s", &text).unwrap_or_else(|error| panic!("{text}\n{error:?}"))
    }

    #[test]
    fn the_crash_comes_before_the_last_fault_ends() {
        const CUT: &str = "{ as = 'a', rule = [{ node = '@leader', action = 'drop' }] }, { wait = '9s' }";
        const STOP: &str = "{ stop = 'patroni', node = '@any-replica' }";
        for (steps, before) in [
            (CUT.to_owned(), 2),
            (format!("{CUT}, {{ revert = true }}, {{ wait = '1s' }}"), 2),
            (format!("{STOP}, {CUT}, {{ revert = 'a' }}, {{ start = 'patroni', node = '@any-replica' }}"), 3),
            (
                format!(
                    "{STOP}, {CUT}, {{ revert = 'a' }}, {{ wait = '5s' }}, {{ start = 'patroni', node = '@any-replica' }}"
                ),
                5,
            ),
        ] {
            let text = format!("title = 't'\nstep = [{steps}]\nexpect = [{{ that = 'leader-unchanged' }}]");
            let scenario = crashed(&Scenario::parse("s", "s", &text).unwrap());
            let crash = scenario.steps.iter().position(|step| step.in_words().starts_with("power"));
            assert_eq!((crash, scenario.expectations.len()), (Some(before), 0), "{}", scenario.text);
        }
    }

    #[test]
    fn each_row_of_the_procedure_can_end_with_a_crash() {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../policies/patroni-ha");
        for path in fs::read_dir(folder).unwrap().map(|file| file.unwrap().path()) {
            if !path.ends_with("suite.toml") {
                assert!(crashed(&Scenario::load(&path).unwrap()).title.ends_with("then the leader crashes"));
            }
        }
    }
}
