//! Checks that the cuts of a file without mistakes fit into the kernel's tables, and that a cluster has the names in it.

use std::{collections::BTreeSet, path::Path};

use super::file::FileKind;
use crate::cli::{output::say, run::applications};
use netsplit_run::suite::{Suite, SuiteError};
use netsplit_scenario::{Impossible, PreparedScenario, Scenario};
use netsplit_spec::{
    application::Application,
    cluster::{Inventory, lab_setting::is_of_sites},
    document::{LoadError, Problem, Problems},
    policy::{self, Policy, too_large},
};

pub(super) fn check(
    kind: FileKind,
    name: &str,
    file: Option<&Path>,
    text: &str,
    cluster: Option<&Inventory>,
) -> Result<(), SuiteError> {
    let found: Vec<Problem> = match (kind, file) {
        (FileKind::Inventory | FileKind::System, _) | (FileKind::Suite, None) => Vec::new(),
        (FileKind::Application, _) => {
            let application = Application::parse(name, name.into(), text).map_err(LoadError::from)?;
            applications::mistake(&application, cluster).into_iter().map(as_problem).collect()
        }
        (FileKind::Policy, _) => {
            let policy = policy::parse(name, text).map_err(LoadError::from)?;
            notice(name, cluster, policy.names_of_a_system());
            policy_problems(&policy, cluster)
        }
        (FileKind::Scenario, None) => {
            let scenario = Scenario::parse(name, "stdin", text).map_err(LoadError::from)?;
            // On stdin, there is no folder with the files that it names.
            let prepared = PreparedScenario::reading(scenario, |_| Ok(Policy::default()))?;
            notice(name, cluster, prepared.names_of_a_system());
            mistakes(&prepared, cluster).into_iter().map(as_problem).collect()
        }
        (FileKind::Scenario, Some(file)) => {
            let suite = Suite::load(&[file.to_owned()])?;
            notice(name, cluster, suite.scenarios().flat_map(PreparedScenario::names_of_a_system).collect());
            suite.scenarios().flat_map(|prepared| mistakes(prepared, cluster)).map(as_problem).collect()
        }
        // The scenarios of a suite are checked as files of their own, and get their notices then.
        (FileKind::Suite, Some(file)) => suite_problems(&Suite::load(&[file.to_owned()])?, cluster),
    };
    let problems = Problems::default();
    for problem in found {
        problems.report(problem);
    }
    Ok(problems.conclude(name, text, Ok(())).map_err(LoadError::from)?)
}

fn policy_problems(policy: &Policy, cluster: Option<&Inventory>) -> Vec<Problem> {
    let mut problems = Vec::new();
    if let Some((why, fix)) = too_large(&[policy], cluster) {
        problems.push(Problem::new(why).help(fix));
    }
    if let Some(cluster) = cluster
        && let Some(why) = policy.impossible_on(cluster)
    {
        problems.push(Problem::new(why));
    }
    problems
}

/// Returns the mistakes of all scenarios, each with its scenario's id.
fn suite_problems(suite: &Suite, cluster: Option<&Inventory>) -> Vec<Problem> {
    let mut problems = Vec::new();
    for prepared in suite.scenarios() {
        for Impossible { why, fix } in mistakes(prepared, cluster) {
            problems.push(Problem::new(format!("in `{}`, {why}", prepared.scenario().id)).help(fix));
        }
    }
    problems
}

fn mistakes(prepared: &PreparedScenario, cluster: Option<&Inventory>) -> Vec<Impossible> {
    let Some(cluster) = cluster else { return prepared.mistakes(None) };
    let mut mistakes = prepared.mistakes(Some(cluster));
    // A scenario's own lab can have other sites than the inventory.
    let has_own_sites = prepared.scenario().lab.set.iter().any(|setting| is_of_sites(setting));
    if !has_own_sites {
        mistakes.extend(prepared.mistakes_with_sites(cluster));
    }
    mistakes
}

fn as_problem(Impossible { why, fix }: Impossible) -> Problem {
    Problem::new(why).help(fix)
}

/// Says which names cannot be checked without a cluster. Such a name can also be a typing error.
fn notice(file: &str, cluster: Option<&Inventory>, names: BTreeSet<String>) {
    if cluster.is_some() {
        return;
    }
    for name in names {
        say(&format!(
            "{file}: only a [system] can have {name}; `--system FILE` or `--cluster FILE` checks that"
        ));
    }
}
