//! Actions on a cluster's servers and machines, and how the end of a run undoes them.

mod containers;
mod context;
mod error;
mod holders;
mod kubelet;
mod left_behind;
mod link;
mod notes;
mod patroni;
mod reboot;
mod reserve;
mod server;
mod services;
mod systemd;
mod undo;

use std::{process::Command, sync::Arc};

pub(crate) use containers::manager_of;
use context::ActionContext;
use error::ActError;
pub(crate) use holders::Presence;
pub(crate) use kubelet::Kubelet;
pub(crate) use left_behind::left_behind;
pub use link::keep_link;
pub(crate) use reserve::reserve;
pub use services::ServiceManager;
pub use systemd::Systemd;
pub(crate) use systemd::{unit_of, unit_of_process};
use undo::Undone;
pub(crate) use undo::UntilEnd;

use crate::host::{Program, within};
use netsplit_model::{
    agent::{ActionOutcome, ActionRequest, Operation, StopCheck},
    cluster::{Inventory, Server},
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
        Operation::Pause(server) => server::pause(*server, false, &context),
        Operation::PausePostmaster => server::pause(Server::Postgres, true, &context),
        Operation::Link(request) => link::change(request, &context),
        Operation::Resume(server) => server::resume(*server, &context),
        Operation::Stop(server) => server::stop(*server, &context),
        Operation::Start(server) => server::start(*server, &context),
        Operation::Reboot { clean, off } => reboot::reboot(*clean, *off, &context),
        Operation::DeletePod { .. } | Operation::RehearseDeletePod => {
            Err(ActError::Impossible(format!("{} is not a pod", context.named()?.name)))
        }
        Operation::Run(words) => run(words, &context),
        Operation::Patroni(request) => patroni::ask(request, &context),
    }
}

/// Runs a program of this host in a node's network namespace, and waits for its end. The program must succeed.
fn run(words: &[String], context: &ActionContext<'_>) -> Result<ActionOutcome, ActError> {
    let [program, arguments @ ..] = words else {
        return Err(ActError::Impossible("there is nothing to run".to_owned()));
    };
    let mut command = Command::new(program);
    command.args(arguments);
    let program = Program::new(command);
    let succeeded = format!("`{}` succeeded", program.words);
    within(context.place(), || program.succeed(context.timeout, context.stop))??;
    Ok(said(succeeded))
}

fn said(words: String) -> ActionOutcome {
    ActionOutcome { said: words, request: None }
}
