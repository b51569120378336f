//! Checks that the cuts of a file without mistakes fit into the kernel's tables, and that a cluster has the names in it.

use std::{collections::BTreeSet, path::Path};

use super::file::FileKind;
use crate::cli::output::say;
use netsplit_judge::{
    scenario::{Impossible, PreparedScenario, Scenario},
    suite::{Suite, SuiteError},
};
use netsplit_model::{
    cluster::Inventory,
    document::{LoadError, Problem, Problems},
    policy::{self, too_large},
};

pub(super) fn check(
    kind: FileKind,
    name: &str,
    file: Option<&Path>,
    text: &str,
    cluster: Option<&Inventory>,
) -> Result<(), SuiteError> {
    let problem = |Impossible { why, fix }| Problem::new(why).help(fix);
    let found: Vec<Problem> = match (kind, file) {
        (FileKind::Inventory | FileKind::System, _) | (FileKind::Suite, None) => Vec::new(),
        (FileKind::Policy, _) => {
            let policy = policy::parse(name, text).map_err(LoadError::from)?;
            notice(name, cluster, policy.names_of_a_system());
            let large = too_large(&[&policy], cluster).map(|(why, fix)| Problem::new(why).help(fix));
            let impossible = cluster.and_then(|cluster| policy.impossible_on(cluster)).map(Problem::new);
            large.into_iter().chain(impossible).collect()
        }
        (FileKind::Scenario, None) => {
            let scenario = Scenario::parse(name, "stdin", text).map_err(LoadError::from)?;
            // On stdin, there is no folder with the files that it names.
            let prepared = PreparedScenario::reading(scenario, |_| Ok(policy::Policy::default()))?;
            notice(name, cluster, prepared.names_of_a_system());
            prepared.mistakes(cluster).into_iter().map(problem).collect()
        }
        (FileKind::Scenario | FileKind::Suite, Some(file)) => {
            let suite = Suite::load(&[file.to_owned()])?;
            // The scenarios of a suite are checked as files of their own.
            let own = suite.scenarios().filter(|_| kind == FileKind::Scenario);
            notice(name, cluster, own.flat_map(PreparedScenario::names_of_a_system).collect());
            let of_one = |prepared: &PreparedScenario| {
                let within = if kind == FileKind::Suite {
                    format!("in `{}`, ", prepared.scenario().id)
                } else {
                    String::new()
                };
                let mistakes = prepared.mistakes(cluster).into_iter();
                mistakes.map(move |it| problem(Impossible { why: format!("{within}{it}"), ..it }))
            };
            suite.scenarios().flat_map(of_one).collect()
        }
    };
    let problems = Problems::default();
    for problem in found {
        problems.report(problem);
    }
    Ok(problems.conclude(name, text, Ok(())).map_err(LoadError::from)?)
}

/// Says which names cannot be checked without a cluster. Such a name can also be a typing error.
fn notice(file: &str, cluster: Option<&Inventory>, names: BTreeSet<String>) {
    for name in names.into_iter().filter(|_| cluster.is_none()) {
        say(&format!(
            "{file}: only a [system] can have {name}; `--system FILE` or `--cluster FILE` checks that"
        ));
    }
}
