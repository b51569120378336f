//! The context of an action.

use std::{sync::Arc, time::Duration};

use crate::act::{error::ActError, undo::UntilEnd};
use netsplit_host::{Process, ServiceManager, manager_of, observer};
use netsplit_protocol::agent::StopCheck;
use netsplit_spec::cluster::{Inventory, Node, Target};

/// The cluster when an action begins, and the action's limits.
#[derive(Clone, Copy)]
pub struct ActionContext<'a> {
    pub cluster: &'a Inventory,
    /// The service manager, if netsplit can start the cluster's servers.
    pub services: Option<&'a Arc<dyn ServiceManager>>,
    /// The node that the step names.
    pub node: Option<&'a Node>,
    /// How long the action may take.
    pub timeout: Duration,
    /// Returns whether the run was interrupted.
    pub stop: &'a StopCheck<'a>,
    /// Collects what must be undone at the end of the run.
    pub until_end: &'a UntilEnd,
}

/// Returns the inventory's node or machine with this name, or else the service manager's machine.
pub(crate) fn node_of(
    name: &str,
    cluster: &Inventory,
    services: Option<&Arc<dyn ServiceManager>>,
) -> Result<Node, ActError> {
    let machine = || services.and_then(|services| services.machine(name));
    cluster
        .machine(name)
        .cloned()
        .or_else(machine)
        .ok_or_else(|| ActError::NoNode(cluster.unknown_machine(name)))
}

impl<'a> ActionContext<'a> {
    /// Returns the node or lab machine that the step names.
    pub(crate) fn named(&self) -> Result<&'a Node, ActError> {
        self.node.ok_or_else(|| ActError::NoNode("the step names no node".to_owned()))
    }

    /// Returns the PostgreSQL node with this name.
    pub fn member(&self, name: &str) -> Result<&'a Node, ActError> {
        let none = || format!("{name} has no PostgreSQL and no Patroni: name another node");
        self.cluster.node(name).ok_or_else(|| ActError::Impossible(none()))
    }

    /// Returns the target that the step names, or else the observer's.
    pub fn place(&self) -> &'a Target {
        self.node.map_or_else(|| observer(self.cluster), |node| &node.transport)
    }

    /// Waits for a process to end. `what` is its name in messages.
    pub(crate) fn wait_for_end(&self, process: &Process, what: &str) -> Result<(), ActError> {
        if process.ended_within(self.timeout, &self.stop) {
            return Ok(());
        }
        if (self.stop)() {
            return Err(ActError::Interrupted);
        }
        Err(ActError::TimedOut { what: format!("{what} did not end"), seconds: self.timeout.as_secs_f64() })
    }

    /// Returns the service manager of a node's servers, if netsplit can reach one.
    pub fn manager(&self, node: &Node) -> Option<Arc<dyn ServiceManager>> {
        manager_of(node, self.services)
    }

    /// Returns the service manager of the step's node. If there is none, the error says what netsplit cannot do
    /// (`what`, such as `reboot it`), and how to do it otherwise (`instead`).
    pub(crate) fn needed_manager(
        &self,
        what: &str,
        instead: &str,
    ) -> Result<Arc<dyn ServiceManager>, ActError> {
        let node = self.named()?;
        self.manager(node).ok_or_else(|| {
            ActError::Impossible(format!(
                "{} is no machine of a lab, no container, and no host with systemd, so netsplit cannot {what}: {instead}",
                node.name
            ))
        })
    }
}
