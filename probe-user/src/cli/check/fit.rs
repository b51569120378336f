//! Checks that the cuts of a file without mistakes fit into the kernel's tables, and that a cluster has the names in it.

use std::{collections::BTreeSet, path::Path};

use super::file::FileKind;
use crate::cli::{output::say, run::applications};
use netsplit_judge::{
    scenario::{Impossible, PreparedScenario, Scenario},
    suite::{Suite, SuiteError},
};
use netsplit_model::{
    application::Application,
    cluster::{Inventory, InventoryFile, lab_setting::is_of_sites},
    document::{LoadError, Problem, Problems},
    policy::{self, too_large},
};

pub(super) fn check(
    kind: FileKind,
    name: &str,
    file: Option<&Path>,
    text: &str,
    described: Option<&InventoryFile>,
) -> Result<(), SuiteError> {
    let cluster = described.map(|file| &file.inventory);
    let mistakes = |prepared: &PreparedScenario| {
        let mut all = prepared.mistakes(cluster);
        // A scenario's own lab can have other sites.
        let described = described.filter(|_| !prepared.scenario().lab.set.iter().any(|it| is_of_sites(it)));
        all.extend(
            described.into_iter().flat_map(|file| prepared.mistakes_with_sites(&file.inventory, &file.sites)),
        );
        all
    };
    let problem = |Impossible { why, fix }| Problem::new(why).help(fix);
    let found: Vec<Problem> = match (kind, file) {
        (FileKind::Inventory | FileKind::System, _) | (FileKind::Suite, None) => Vec::new(),
        (FileKind::Application, _) => {
            let application = Application::parse(name, name.into(), text).map_err(LoadError::from)?;
            applications::mistake(&application, cluster).into_iter().map(problem).collect()
        }
        (FileKind::Policy, _) => {
            let policy = policy::parse(name, text).map_err(LoadError::from)?;
            notice(name, cluster, policy.names_of_a_system());
            let large = too_large(&[&policy], cluster).map(|(why, fix)| Problem::new(why).help(fix));
            let impossible = described
                .and_then(|file| policy.impossible_with_sites(&file.inventory, &file.sites))
                .map(Problem::new);
            large.into_iter().chain(impossible).collect()
        }
        (FileKind::Scenario, None) => {
            let scenario = Scenario::parse(name, "stdin", text).map_err(LoadError::from)?;
            // On stdin, there is no folder with the files that it names.
            let prepared = PreparedScenario::reading(scenario, |_| Ok(policy::Policy::default()))?;
            notice(name, cluster, prepared.names_of_a_system());
            mistakes(&prepared).into_iter().map(problem).collect()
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
                let mistakes = mistakes(prepared).into_iter();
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
