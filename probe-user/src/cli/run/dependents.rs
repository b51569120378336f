//! Refuses a run whose clients would disturb what depends on the database, such as a subscriber.

use super::{inspect::with_fix, reserve::no_run};
use crate::{
    agents::{reachable, refused},
    cli::output::say,
};
use netsplit_protocol::agent::{Ability, Agent, CheckResult, Request, TO_THE_END};
use netsplit_scenario::PreparedScenario;
use netsplit_spec::cluster::Inventory;

/// Fails if the inventory's clients would disturb a dependent, and warns of what a failover would break. `agent` is connected to the cluster.
pub(in crate::cli) fn refuse_harm_to_dependents(
    cluster: &Inventory,
    agent: &dyn Agent,
) -> miette::Result<()> {
    for warning in warnings(cluster, agent)? {
        say(&format!("warning: {}", with_fix(&warning)));
    }
    Ok(())
}

/// Does the same for the clients of scenarios that have a route of their own.
pub(super) fn refuse_harm_by_scenarios(
    scenarios: &[&PreparedScenario],
    cluster: &Inventory,
) -> miette::Result<()> {
    let mut lists: Vec<_> = scenarios.iter().map(|it| &it.scenario().clients).collect();
    lists.retain(|clients| clients.iter().any(|it| it.connect.is_some()));
    lists.dedup();
    lists.into_iter().try_for_each(|clients| {
        let cluster = cluster.with_clients(clients);
        warnings(&cluster, &*reachable(&cluster).0).map(drop)
    })
}

fn warnings(cluster: &Inventory, agent: &dyn Agent) -> miette::Result<Vec<CheckResult>> {
    let mut found: Vec<CheckResult> = agent.call(Request::Dependents, TO_THE_END).map_err(refused)?;
    if let Some(harm) = found.iter().find(|it| it.verdict == Ability::Missing) {
        return Err(no_run(cluster, &harm.seen, harm.fix.clone()));
    }
    found.retain(|it| it.verdict == Ability::Lacking);
    Ok(found)
}
