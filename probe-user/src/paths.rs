//! Lets the agents read and try a cluster's paths, for `netsplit paths` and `netsplit doctor`.

use std::collections::{BTreeMap, BTreeSet};

use netsplit_model::{
    agent::{Agent, Refused, Request, TO_THE_END},
    at_once,
    causes::in_a_line,
    cluster::{Node, Target},
    paths::{Attempt, MachineFacts, Outcome, Tried},
    secrets::KNOWN,
};
use netsplit_paths::{KnownCluster, Need, PathsResult, judge, needs};

/// `away` has the hosts that the agent could not reach.
pub(crate) fn check(mut cluster: KnownCluster, agent: &dyn Agent, away: &[(Target, Refused)]) -> PathsResult {
    let machines = cluster.machines().to_vec();
    let read = at_once(&machines, |machine| {
        if let Some((_, why)) = away.iter().find(|(host, _)| *host == machine.transport) {
            return Err(why.clone());
        }
        let connects = cluster.connects_on(&machine.name);
        agent.call::<Box<MachineFacts>>(
            Request::ReadMachine { machine: Box::new(machine.clone()), connects },
            TO_THE_END,
        )
    });
    for (machine, facts) in machines.iter().zip(read) {
        cluster.learn(&machine.name, facts.map(|facts| *facts).map_err(|why| in_a_line(&why)));
    }

    let needs = needs(&cluster);
    let tried = at_once(&machines, |machine| (machine.name.as_str(), try_from(machine, &needs, agent)));
    let tried = BTreeMap::from_iter(tried);
    let outcomes = |need: &Need| tried.get(need.from.as_str())?.get(need.attempt.as_ref()?).cloned();
    let mut result = judge(&cluster, needs, &|need| outcomes(need).unwrap_or_default());
    let secrets = KNOWN.now();
    for path in &mut result.paths {
        path.seen = secrets.in_data(path.seen.take());
    }
    result
}

/// Makes each different attempt of a machine once.
fn try_from(machine: &Node, needs: &[Need], agent: &dyn Agent) -> BTreeMap<Attempt, Vec<Tried>> {
    let own = needs.iter().filter(|need| need.from == machine.name);
    let attempts: BTreeSet<Attempt> = own.filter_map(|need| need.attempt.clone()).collect();
    if attempts.is_empty() {
        return BTreeMap::new();
    }
    let request = Request::TryPaths {
        machine: Box::new(machine.clone()),
        attempts: attempts.iter().cloned().collect(),
    };
    let outcomes: Vec<Vec<Tried>> = agent
        .call(request, TO_THE_END)
        .unwrap_or_else(|why| vec![vec![Outcome::Unknown(in_a_line(&why)).into()]; attempts.len()]);
    attempts.into_iter().zip(outcomes).collect()
}
