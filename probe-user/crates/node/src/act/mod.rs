//! Actions on a cluster's servers and machines, and how the end of a run undoes them.

mod context;
mod error;
mod exec;
mod holders;
mod lasting;
mod left_behind;
mod link;
mod manager;
mod notes;
mod reboot;
mod reserve;
mod server;
mod undo;

use std::sync::Arc;

pub use context::ActionContext;
pub use error::ActError;
pub use exec::{forget_scripts, scripts_left, undo_script};
pub use holders::Presence;
pub use left_behind::left_behind;
pub use link::keep_link;
pub use manager::ClusterManager;
pub use notes::{Note, NotedChange};
pub use reserve::reserve;
pub use undo::{Undone, UntilEnd, summary};

use netsplit_host::{Program, ServiceManager, Shell, script, within};
use netsplit_protocol::agent::{ActionOutcome, ActionRequest, Operation, StopCheck};
use netsplit_spec::cluster::{Inventory, Server};

/// Performs an action on the cluster and returns when it is done, or early if `stop` returns true. Adds what must be
/// undone at the end of the run to `until_end`.
pub fn perform(
    act: &ActionRequest,
    cluster: &Inventory,
    services: Option<&Arc<dyn ServiceManager>>,
    until_end: &UntilEnd,
    stop: &StopCheck<'_>,
    manager: &dyn ClusterManager,
) -> Result<ActionOutcome, ActError> {
    let node = act.node.as_ref().map(|name| context::node_of(name, cluster, services)).transpose()?;
    let context =
        ActionContext { cluster, services, node: node.as_ref(), timeout: act.timeout, stop, until_end };
    if let Some(node) = &node {
        until_end.lasting.make_way(&node.name, &act.operation);
    }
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
        Operation::Exec(scripts) => exec::run(scripts, &context),
        Operation::RehearseExec(scripts) => exec::rehearse(scripts, &context),
        Operation::FindServer(server) => server::find(*server, &context),
        Operation::Power(on) => reboot::power(*on, &context),
        operation => manager.perform(operation, &context),
    }
}

/// Runs a program of this host in a node's network namespace, and waits for its end. The program must succeed.
fn run(words: &[String], context: &ActionContext<'_>) -> Result<ActionOutcome, ActError> {
    let [program, arguments @ ..] = words else {
        return Err(ActError::Impossible("there is nothing to run".to_owned()));
    };
    let shell = match context.node {
        Some(node) => Some(Shell::on(context.cluster, node)),
        None => context.cluster.nodes.first().map(|first| Shell::on(context.cluster, first).about_no_node()),
    };
    let command = script::command_of_words(program, arguments, shell.as_ref());
    let program = Program { command, words: netsplit_spec::secrets::outline_of_arguments(words) };
    let succeeded = format!("`{}` succeeded", program.words);
    within(context.place(), || program.succeed(context.timeout, context.stop))??;
    Ok(said(succeeded))
}

fn said(words: String) -> ActionOutcome {
    ActionOutcome { said: words, request: None }
}
