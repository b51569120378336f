//! Actions on the cluster itself: turns a step's table into the [`Operation`](netsplit_protocol::agent::Operation) for an agent.
//!
//! A new action needs an [`spec::ActionSpec`] here with its line in [`model::ACTIONS`], an `Operation`, and the agent's function that does it.

mod exec;
mod link;
mod model;
mod patroni;
mod pod;
mod process;
mod reboot;
mod run;
mod site;
mod spec;
#[cfg(test)]
mod tests;

pub use model::ActionStep;
pub(crate) use process::{read_server, server_schema};
pub use spec::{ClusterAction, StepContext};
