//! docker and podman as the service managers of their containers.

use std::{ffi::OsStr, process::Command, sync::Arc, time::Duration};

use super::ServiceManager;
use crate::{Container, ContainerError, PatroniProcess, Process, Program, command_of};
use netsplit_base::errors::Failure;
use netsplit_spec::cluster::{Node, Server, Target};

/// How long docker and podman may take to start or kill a container.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(30);

/// How many seconds a container has to end before docker and podman kill it: longer than any step waits.
const GRACE: &str = "3600";

/// All containers of this machine. netsplit assumes that each container runs exactly as long as its Patroni, or as its etcd or `HAProxy` if
/// it has no Patroni.
struct Containers;

/// Returns a command for a node's container, such as `docker stop NAME`. The container may be stopped.
fn command(node: &Node, verb: impl IntoIterator<Item: AsRef<OsStr>>) -> Result<Command, Failure> {
    let Target::Container(name) = &node.transport else {
        return Err(format!("{} is not a container", node.name).into());
    };
    let engine = match Container::named(name) {
        Ok(container) => container.engine,
        Err(ContainerError::Stopped { engine, .. }) => engine,
        Err(error) => return Err(error.into()),
    };
    let mut command = command_of(engine);
    command.args(verb).arg(name);
    Ok(command)
}

fn succeed(command: Command) -> Result<(), Failure> {
    Program::new(command).succeed(COMMAND_TIMEOUT, &|| false)?;
    Ok(())
}

/// Returns whether the container ends with this server: it is the container's first process, or the only server there.
fn is_first_process(server: Server, node: &Node) -> bool {
    let Target::Container(name) = &node.transport else { return false };
    let first = Container::named(name).ok().map(|container| container.pid);
    node.server.len() == 1
        || first.is_some() && Process::of(server, node).ok().map(|process| process.pid()) == first
}

impl ServiceManager for Containers {
    fn manages(&self, node: &Node) -> bool {
        matches!(node.transport, Target::Container(_))
    }

    fn restarts(&self) -> bool {
        true
    }

    /// Stops the container with its server, because a restart policy would start it again after SIGTERM.
    fn stop(&self, server: Server, node: &Node) -> Option<Command> {
        let has_patroni = || Process::of(Server::Patroni, node).is_ok();
        let is_main = match server {
            _ if node.described(server).is_some() => is_first_process(server, node),
            Server::Patroni => true,
            Server::Postgres | Server::Named(_) => false,
            Server::Etcd | Server::Haproxy => !has_patroni(),
        };
        is_main.then(|| command(node, ["stop", "-t", GRACE]).ok())?
    }

    fn start(&self, server: Server, node: &Node) -> Result<(), Failure> {
        // Only the container's own command knows how to start one of its several servers.
        let runs = matches!(&node.transport, Target::Container(name) if Container::named(name).is_ok());
        if runs && (node.described(server).is_some() || matches!(server, Server::Named(_))) {
            return succeed(command(node, ["restart"])?);
        }
        succeed(command(node, ["start"])?)
    }

    fn switch(&self, node: &Node, on: bool) -> Result<(), Failure> {
        let Target::Container(name) = &node.transport else { return Ok(()) };
        match Container::named(name) {
            Err(ContainerError::Stopped { .. }) if !on => Ok(()),
            _ => succeed(command(node, [if on { "start" } else { "kill" }])?),
        }
    }

    fn patronictl(&self, node: &Node, arguments: &[String]) -> Result<Command, Failure> {
        let setup = PatroniProcess::of(Process::of(Server::Patroni, node)?.pid())?;
        let mut command = command(node, setup.exec())?;
        command.arg(&setup.program).args(arguments).envs(setup.environment);
        Ok(command)
    }

    fn remedy(&self, _: Server, node: &Node) -> String {
        let restart = command(node, ["restart"]).map(|restart| Program::new(restart).words);
        restart.unwrap_or_else(|error| format!("make the container again: {error}"))
    }
}

/// Returns what manages a node's servers: docker or podman for a container, or else the cluster's own manager.
pub fn manager_of(
    node: &Node,
    services: Option<&Arc<dyn ServiceManager>>,
) -> Option<Arc<dyn ServiceManager>> {
    if let Target::Container(_) = node.transport {
        return Some(Arc::new(Containers));
    }
    services.filter(|services| services.manages(node)).cloned()
}
