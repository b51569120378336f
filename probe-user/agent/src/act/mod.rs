//! Actions on a cluster's servers and machines, and how the end of a run undoes them.

mod containers;
mod context;
mod error;
mod left_behind;
mod notes;
mod patroni;
mod reboot;
mod reserve;
mod run;
mod server;
mod services;
mod systemd;
mod undo;

use std::sync::Arc;

pub(crate) use containers::manager_of;
use context::ActionContext;
use error::ActError;
pub(crate) use left_behind::left_behind;
#[cfg(test)]
pub(crate) use patroni::fakes::patroni as made_up_patroni;
pub(crate) use reserve::reserve;
pub use services::ServiceManager;
pub use systemd::Systemd;
pub(crate) use systemd::unit_of;
pub(crate) use undo::UntilEnd;
use undo::{Undo, Undone};

use netsplit_model::{
    agent::{ActionOutcome, ActionRequest, Operation, StopCheck},
    cluster::Inventory,
};

/// Performs an action on the cluster and returns when it is done, or early if `stop` returns true. Adds what must be
/// undone at the end of the run to `until_end`.
pub(crate) fn perform(
    act: &ActionRequest,
    cluster: &Inventory,
    services: Option<&Arc<dyn ServiceManager>>,
    until_end: &UntilEnd,
    stop: &StopCheck<'_>,
) -> Result<ActionOutcome, ActError> {
    let node = act.node.as_ref().map(|name| context::node_of(name, cluster, services)).transpose()?;
    let context =
        ActionContext { cluster, services, node: node.as_ref(), timeout: act.timeout, stop, until_end };
    match &act.operation {
        Operation::Kill { server, signal } => server::kill(*server, *signal, &context),
        Operation::Pause(server) => server::pause(*server, &context),
        Operation::Resume(server) => server::resume(*server, &context),
        Operation::Stop(server) => server::stop(*server, &context),
        Operation::Start(server) => server::start(*server, &context),
        Operation::Reboot { clean, off } => reboot::reboot(*clean, *off, &context),
        Operation::Run(words) => run::run(words, &context),
        Operation::Patroni(request) => patroni::ask(request, &context),
    }
}
