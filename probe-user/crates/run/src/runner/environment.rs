//! The environment of a run, as its record has it.

use crate::system::judged;
use netsplit_protocol::{agent::HostFacts, events::Environment};
use netsplit_scenario::PreparedScenario;
use netsplit_spec::cluster::Inventory;

pub(super) fn environment(
    prepared: &PreparedScenario,
    inventory: &Inventory,
    host: HostFacts,
) -> Environment {
    let scenario = prepared.scenario();
    let system = judged(inventory.kind());
    let mut versions = system.versions(inventory, host.servers);
    versions.insert("netsplit".to_owned(), env!("CARGO_PKG_VERSION").to_owned());
    Environment {
        scenario: scenario.id.clone(),
        file: scenario.file.clone(),
        kernel: host.kernel,
        versions,
        cluster: inventory.name().to_owned(),
        system: inventory.system_facts(),
        timings: inventory.timings,
        patroni: system.setup(inventory),
        store: inventory.store_in_words(),
        lab: inventory.lab.clone(),
        nodes: inventory.nodes.iter().map(|node| node.name.clone()).collect(),
        hosts: host.hosts,
        accept: Some(prepared.limits_on(inventory)),
    }
}
