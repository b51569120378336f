//! Finds the clusters that a suite ran on.

use std::collections::BTreeMap;

use super::ScenarioRecord;
use netsplit_check::verdict::RunResult;
use netsplit_protocol::events::{ClockOffset, Environment};

/// Returns the environments that differ, each as its first run found it. Writes into each run which of them it had.
pub(super) fn environments(
    scenarios: &mut [ScenarioRecord],
    results: &BTreeMap<String, RunResult>,
) -> Vec<Environment> {
    let mut found: Vec<Environment> = Vec::new();
    for run in scenarios.iter_mut().flat_map(|one| &mut one.runs) {
        let result = run.directory.as_ref().and_then(|directory| results.get(directory));
        let Some(environment) = result.and_then(|result| result.environment.as_ref()) else { continue };
        let known = found.iter().position(|known| lasting(known) == lasting(environment));
        run.environment = Some(known.unwrap_or(found.len()));
        found.extend(known.is_none().then(|| environment.clone()));
    }
    found
}

/// Returns an environment without what differs between runs on the same kind of cluster.
fn lasting(environment: &Environment) -> Environment {
    let mut lasting =
        Environment { scenario: String::new(), file: None, accept: None, ..environment.clone() };
    for host in lasting.hosts.values_mut() {
        host.clock = ClockOffset::default();
    }
    if let Some(lab) = &mut lasting.lab {
        lab.name.clear();
    }
    lasting
}
