//! The seam between the runner and the kinds of system.

use super::{
    attempt::{Attempt, EarlyEnd},
    patroni,
};
use netsplit_model::{
    agent::HostFacts,
    cluster::{Inventory, Setup},
    events::{Environment, Event},
    system::SystemKind,
};
use netsplit_record::{View, in_order};
use netsplit_scenario::Scenario;

impl Attempt<'_> {
    /// Refuses a cluster that would not react to a fault.
    pub(super) fn check_system(&mut self) -> Result<(), EarlyEnd> {
        match self.inventory.kind() {
            SystemKind::Patroni => self.check_maintenance(),
            SystemKind::Postgres | SystemKind::Commands | SystemKind::Nodes => {
                // The agent's answer can overtake its events, and a cluster of which nothing is known lacks nothing.
                let (nodes, has_roles) = (self.inventory.names(), self.inventory.why_no_roles().is_none());
                let has_ready = self.inventory.system.as_ref().is_some_and(|system| system.ready.is_some());
                self.wait_for_arrival(|events| {
                    let view = View::after(in_order(events));
                    (!has_roles || view.roles.iter().count() == nodes.len())
                        && (!has_ready || view.commands.len() == nodes.len())
                });
                Ok(())
            }
        }
    }
}

/// Returns the nodes beside which a client has to write before the first step.
pub(super) fn must_be_writable(view: &View) -> Vec<String> {
    if view.kind.has_sql() { view.writable() } else { view.holder().map(str::to_owned).into_iter().collect() }
}

/// Returns whether the clients beside the nodes have shown which nodes are writable, if only they can.
pub(super) fn knows_who_is_writable(events: &[Event]) -> bool {
    let view = View::after(in_order(events));
    view.kind.has_sql() || view.accepts.len() == view.roles.iter().count()
}

/// Returns the versions and settings of the run's environment.
pub(super) fn environment(scenario: &Scenario, inventory: &Inventory, host: HostFacts) -> Environment {
    let mut versions = host.servers;
    match inventory.kind() {
        SystemKind::Patroni => versions = patroni::versions(inventory, versions),
        // A host can have programs that the cluster does not use.
        _ => versions
            .retain(|name, _| name == "postgresql" || name == "haproxy" && inventory.haproxy.is_some()),
    }
    versions.insert("netsplit".to_owned(), env!("CARGO_PKG_VERSION").to_owned());
    Environment {
        scenario: scenario.id.clone(),
        file: scenario.file.clone(),
        kernel: host.kernel,
        versions,
        cluster: inventory.name().to_owned(),
        system: inventory.system_facts(),
        timings: inventory.timings,
        patroni: match inventory.kind() {
            // What is known of a lab follows from `lab`.
            SystemKind::Patroni if inventory.lab.is_some() => inventory.patroni.clone(),
            SystemKind::Patroni => inventory.setup(),
            _ => Setup { haproxy: inventory.haproxy.as_ref().map(|_| true), ..Setup::default() },
        },
        store: inventory.store_in_words(),
        lab: inventory.lab.clone(),
        nodes: inventory.nodes.iter().map(|node| node.name.clone()).collect(),
        hosts: host.hosts,
        accept: Some(scenario.accept.or(&inventory.accept)),
    }
}
