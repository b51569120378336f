//! The first events of a record. They describe the cluster and the scenario to the judge.

use super::{attempt::event, cluster::Cluster, environment::environment};
use netsplit_protocol::{
    agent::{Agent, HostFacts, Request, StopCheck, TO_THE_END},
    events::{Configured, EventSink, Hosts, MadeFrom, PairedSite, Revision, StepEffects},
};
use netsplit_scenario::{PreparedScenario, Step};
use netsplit_spec::cluster::{Inventory, SiteChange};

/// Asks the cluster for its versions and settings, and writes the first events. Returns the inventory with the settings in force.
///
/// Without an agent, or without its answers, the events say only what the inventory says.
pub(super) fn write(
    prepared: &PreparedScenario,
    cluster: &Cluster<'_>,
    agent: Option<&dyn Agent>,
    stop: &StopCheck<'_>,
    sink: &EventSink,
) -> Inventory {
    let inventory = cluster.inventory;
    let mut facts = HostFacts::default();
    let mut configured = None;
    if let Some(agent) = agent {
        facts = agent.call(Request::Describe, TO_THE_END).unwrap_or_default();
        if !inventory.timings.is_none() {
            configured = agent.call::<Configured>(Request::Settings, stop).ok();
        }
    }
    let in_force = match &configured {
        Some(configured) => with_settings_in_force(inventory, configured),
        None => inventory.clone(),
    };

    sink.send(event(environment(prepared, &in_force, facts.clone())));
    for (site, written) in inventory.paired_sites() {
        let own = inventory.as_cluster(written);
        sink.send(event(PairedSite {
            site,
            environment: Box::new(environment(prepared, &own, facts.clone())),
            to_promote: inventory.command_for(SiteChange::Promote, written),
            to_demote: inventory.command_for(SiteChange::Demote, written),
        }));
    }
    sink.send(event(Hosts { hosts: inventory.hosts() }));
    sink.send(event(Revision::CURRENT));
    let steps = prepared.scenario().steps.iter().map(Step::effect).collect();
    sink.send(event(StepEffects { steps }));
    if let Some(file) = prepared.made_from() {
        sink.send(event(MadeFrom { file: file.to_owned() }));
    }
    if let Some(configured) = configured {
        sink.send(event(configured));
    }
    in_force
}

/// Returns the inventory with the settings that the cluster has now. Warns if they differ from the written ones.
fn with_settings_in_force(written: &Inventory, configured: &Configured) -> Inventory {
    let (in_force, differences) = netsplit_check::patroni::in_force(written, configured);
    if !differences.is_empty() {
        tracing::warn!(
            "the inventory differs from the settings in force, by which this run is judged: {}",
            differences.join("; ")
        );
    }
    in_force
}
