//! What actions have to know of the program that manages a cluster.

use crate::act::{ActError, ActionContext, Undone};
use netsplit_protocol::agent::{ActionOutcome, Operation};
use netsplit_spec::cluster::Inventory;

/// A cluster manager that takes requests, and has a maintenance mode.
pub trait ClusterManager: Sync {
    /// Carries out an operation that is about no process, link or machine. Every answer to a request is a valid outcome; the controller
    /// decides whether it is the expected one.
    fn perform(&self, operation: &Operation, context: &ActionContext<'_>) -> Result<ActionOutcome, ActError>;

    /// Ends the maintenance mode that a run has switched on, and no other. Without `undo`, only says that it is on.
    fn end_maintenance(&self, cluster: &Inventory, undo: bool) -> Undone;
}

/// A manager for tests that must not need one.
#[cfg(test)]
pub(crate) struct Unused;

#[cfg(test)]
impl ClusterManager for Unused {
    fn perform(&self, _: &Operation, _: &ActionContext<'_>) -> Result<ActionOutcome, ActError> {
        unreachable!("a request")
    }

    fn end_maintenance(&self, _: &Inventory, _: bool) -> Undone {
        unreachable!("maintenance mode")
    }
}
