//! Signals, stops and starts a server, and starts it again at the end of a run.

use std::time::Duration;

use rustix::process::Signal as Number;

use crate::act::{
    context::ActionContext,
    error::ActError,
    notes::{Note, NotedChange},
    said,
    undo::Undone,
};
use netsplit_base::{clock::wait_for, errors::in_a_line};
use netsplit_host::{Process, ProcessError, Program, ServiceManager, revert_command};
use netsplit_protocol::{
    agent::{ActionOutcome, Signal},
    events::{EndedBy, LastingFault, LeftBehind},
};
use netsplit_spec::cluster::{Node, Server};

/// How long the end of a run waits for a server to end, and for one to start.
const SERVER_TIMEOUT: Duration = Duration::from_secs(20);

/// How long a process may take to obey SIGSTOP or SIGKILL.
const SETTLING: Duration = Duration::from_secs(2);

/// Sends a signal. After SIGKILL it waits until the process has ended; after other signals it does not wait. If the
/// server is not running at the end of the run, it is started again.
pub(crate) fn kill(
    server: Server,
    signal: Signal,
    context: &ActionContext<'_>,
) -> Result<ActionOutcome, ActError> {
    let (name, number) = match signal {
        Signal::Term => ("TERM", Number::TERM),
        Signal::Int => ("INT", Number::INT),
        Signal::Quit => ("QUIT", Number::QUIT),
        Signal::Hup => ("HUP", Number::HUP),
        Signal::Abrt => ("ABRT", Number::ABORT),
        Signal::Kill => ("KILL", Number::KILL),
    };
    let node = home(server, context)?;
    let process = Process::of(server, node)?;
    // SIGHUP does not end a server: it only reloads the configuration.
    if signal != Signal::Hup {
        runs_again(server, context, node);
    }
    process.signal(number)?;
    let what = named(server, node, &process);
    if signal == Signal::Kill {
        context.wait_for_end(&process, &what)?;
        return Ok(said(format!("{what} is dead")));
    }
    Ok(said(format!("SIG{name} was sent to {what}")))
}

/// Pauses a server with SIGSTOP: its first process `alone`, or its children, too. They are resumed at the end of the run at the latest.
pub(crate) fn pause(
    server: Server,
    alone: bool,
    context: &ActionContext<'_>,
) -> Result<ActionOutcome, ActError> {
    let node = home(server, context)?;
    let process = Process::of(server, node)?;
    let what = named(server, node, &process);
    let record = Note::of(&NotedChange::of_server(server, node, None), context.cluster);
    let watched = Process::of(server, node)?;
    let paused = if alone { process.pause_alone() } else { process.pause() }?;
    let stopped = match paused.count() {
        _ if alone => format!("{what} is stopped, and its children go on"),
        1 => format!("{what} is stopped"),
        several => format!("{what} is stopped, {several} processes in all"),
    };
    context
        .until_end
        .push_pause(record, move || Ok((paused.resume() > 0).then(|| format!("{what} goes on"))));
    context.until_end.lasting.watch(&node.name, LastingFault::Pause(server), None, move || {
        // A process runs for a moment before it stops, and before it dies.
        if watched.ended_within(SETTLING, &|| watched.is_paused()) {
            return Some(EndedBy::Exit);
        }
        (!watched.is_paused()).then_some(EndedBy::Other)
    });
    Ok(said(stopped))
}

/// Resumes a server and its children.
pub(crate) fn resume(server: Server, context: &ActionContext<'_>) -> Result<ActionOutcome, ActError> {
    let node = home(server, context)?;
    let process = Process::of(server, node)?;
    process.resume()?;
    Ok(said(format!("{} goes on", named(server, node, &process))))
}

/// Shuts a server down and waits for its end: PostgreSQL as `pg_ctl stop -m fast` does, others by their service manager or
/// with SIGTERM.
pub(crate) fn stop(server: Server, context: &ActionContext<'_>) -> Result<ActionOutcome, ActError> {
    let node = home(server, context)?;
    let process = Process::of(server, node)?;
    runs_again(server, context, node);
    let what = named(server, node, &process);
    shut_down(server, context, node, &process)?;
    // If a manager of the cluster starts PostgreSQL again, the scenario is about that.
    let has_unit = || context.manager(node).is_some_and(|manager| manager.stop(server, node).is_some());
    if server != Server::Postgres || !node.leaves_to_manager(server) && has_unit() {
        context.until_end.lasting.watch(
            &node.name,
            LastingFault::Stop(server),
            None,
            is_started(server, node),
        );
    }
    Ok(said(format!("{what} has ended")))
}

/// Returns a look at whether something has started a server. A process that is only slow to end does not count.
pub(crate) fn is_started(server: Server, node: &Node) -> impl Fn() -> Option<EndedBy> + Send + use<> {
    let node = node.clone();
    move || {
        let process = Process::of(server, &node).ok()?;
        (!process.ended_within(SETTLING / 4, &|| false)).then_some(EndedBy::Other)
    }
}

/// Shuts a server down as its service manager does, and waits for its end.
pub(crate) fn shut_down(
    server: Server,
    context: &ActionContext<'_>,
    node: &Node,
    process: &Process,
) -> Result<(), ActError> {
    let command = context.manager(node).and_then(|manager| manager.stop(server, node));
    match (server, command) {
        (_, Some(command)) if !node.leaves_to_manager(server) => {
            Program::new(command).succeed(context.timeout, context.stop)?;
        }
        (Server::Postgres, _) => process.signal(Number::INT)?,
        _ => process.signal(Number::TERM)?,
    }
    hurry(server, process)?;
    context.wait_for_end(process, &named(server, node, process))
}

/// Ends a pgbouncer that was asked to end. Since version 1.23, it waits for its clients to leave, until it gets a second SIGTERM.
fn hurry(server: Server, process: &Process) -> Result<(), ProcessError> {
    if server == Server::PGBOUNCER && !process.ended_within(SETTLING, &|| false) {
        process.signal(Number::TERM)?;
    }
    Ok(())
}

/// Fails if a server does not run.
pub(crate) fn find(server: Server, context: &ActionContext<'_>) -> Result<ActionOutcome, ActError> {
    let node = home(server, context)?;
    Ok(said(format!("{} runs", named(server, node, &Process::of(server, node)?))))
}

/// Starts a server with the service manager. If the server runs already, that is a mistake, unless the manager may have started it.
pub(crate) fn start(server: Server, context: &ActionContext<'_>) -> Result<ActionOutcome, ActError> {
    let node = home(server, context)?;
    let instead = &format!(
        "write a step such as run = [\"ssh\", \"HOST\", \"systemctl\", \"start\", \"{}\"]",
        server.word()
    );
    let manager = context.needed_manager(&format!("start {server} there"), instead)?;
    if let Ok(process) = Process::of(server, node) {
        let runs = format!("{} runs already", named(server, node, &process));
        return if manager.restarts() { Ok(said(runs)) } else { Err(ActError::Impossible(runs)) };
    }
    manager.start(server, node)?;
    let pid = started(server, node, context.timeout, context.stop)?;
    Ok(said(format!("{server} on {} (pid {pid}) is started", node.name)))
}

fn named(server: Server, node: &Node, process: &Process) -> String {
    format!("{server} on {} (pid {})", node.name, process.pid())
}

/// Returns the node on which the step's server runs.
fn home<'a>(server: Server, context: &ActionContext<'a>) -> Result<&'a Node, ActError> {
    let node = context.named()?;
    if node.described(server).is_some() || server == Server::PGBOUNCER && node.pgbouncer.is_some() {
        return Ok(node);
    }
    if server == Server::KEEPALIVED && context.cluster.virtual_address.is_some() {
        return Ok(node);
    }
    if let Server::Named(name) = server {
        return Err(ActError::Impossible(format!(
            "{} has no server `{name}`: add [system.server.{name}]",
            node.name
        )));
    }
    if matches!(server, Server::Postgres | Server::Patroni) {
        return context.member(&node.name);
    }
    let names = context.services.map_or_default(|services| services.machines_with(server));
    if names.is_empty() || names.contains(&node.name.as_str()) {
        return Ok(node);
    }
    Err(ActError::Impossible(format!(
        "{server} does not run on {} in this lab: write node = \"{}\"",
        node.name,
        names.join("\", \"")
    )))
}

/// Waits until the server runs, and returns its process id. Wrapper programs that start the server do not count.
pub(crate) fn started(
    server: Server,
    node: &Node,
    timeout: Duration,
    stop: &dyn Fn() -> bool,
) -> Result<u32, ActError> {
    let look = || match Process::of(server, node) {
        // A server that starts can be several processes for a moment.
        Err(ProcessError::NotRunning { .. } | ProcessError::Several { .. }) => {
            stop().then_some(Err(ActError::Interrupted))
        }
        found => Some(found.map_err(ActError::from)),
    };
    let found = wait_for(timeout, Duration::from_millis(20), look);
    Ok(found.unwrap_or_else(|| Ok(Process::of(server, node)?))?.pid())
}

/// Registers that a server is started again at the end of the run, unless it is running then. Call it before the server
/// is stopped. Under Patroni, PostgreSQL is left to Patroni, which starts it.
pub(crate) fn runs_again(server: Server, context: &ActionContext<'_>, node: &Node) {
    if node.leaves_to_manager(server) {
        return;
    }
    let manager = context.manager(node);
    let unit = manager.as_ref().and_then(|manager| manager.remember(server, node));
    let record = Note::of(&NotedChange::of_server(server, node, unit), context.cluster);
    let (node, before) = (node.clone(), Process::of(server, node).ok());
    context.until_end.push(record, move || start_again(server, &node, manager.as_deref(), before.as_ref()));
}

/// Lets a server run again that another agent has left stopped or paused. Without `start`, only says that it does not run.
pub(crate) fn recover(
    server: Server,
    node: &Node,
    manager: Option<&dyn ServiceManager>,
    start: bool,
) -> Undone {
    let left = |what: String| LeftBehind { what, node: Some(node.name.clone()), command: revert_command() };
    match Process::of(server, node) {
        Ok(process) if !process.is_paused() => Ok(None),
        Ok(process) if start => {
            process.resume().map_err(|error| left(in_a_line(&error)))?;
            Ok(Some(format!("{} goes on", named(server, node, &process))))
        }
        Ok(_) => Err(left(format!("{server} is paused: netsplit paused it, and could not resume it"))),
        // Patroni starts it.
        Err(ProcessError::NotRunning { .. }) if node.leaves_to_manager(server) => Ok(None),
        Err(error) if error.is_without_node() => Ok(None),
        Err(ProcessError::NotRunning { .. }) if start => start_again(server, node, manager, None),
        Err(ProcessError::NotRunning { .. }) => {
            Err(left(format!("{server} is stopped: netsplit stopped it, and could not start it again")))
        }
        Err(error) => Err(left(in_a_line(&error))),
    }
}

fn start_again(
    server: Server,
    node: &Node,
    manager: Option<&dyn ServiceManager>,
    before: Option<&Process>,
) -> Undone {
    let left = |what: String| LeftBehind {
        what,
        node: Some(node.name.clone()),
        command: manager.map_or_else(
            || format!("systemctl restart {}", server.to_string().to_lowercase()),
            |manager| manager.remedy(server, node),
        ),
    };
    if let Some(process) = before {
        // A paused process reacts to no signal but SIGKILL until it is resumed.
        process.signal(Number::CONT).map_err(|error| left(in_a_line(&error)))?;
        hurry(server, process).map_err(|error| left(in_a_line(&error)))?;
        if !process.ended_within(SERVER_TIMEOUT, &|| false) {
            return Err(left(format!("netsplit asked {server} to end, and it has not ended yet")));
        }
    }
    match Process::of(server, node) {
        Ok(_) => return Ok(None),
        Err(ProcessError::NotRunning { .. }) => {}
        Err(error) => return Err(left(in_a_line(&error))),
    }
    let Some(manager) = manager else { return Err(left(format!("{server} is stopped"))) };
    let failed = |why: String| left(format!("{server} is stopped and cannot be started: {why}"));
    if let Err(error) = manager.start(server, node) {
        // Without a command or a unit of its own, another server may be about to start it, as `pg_autoctl` starts PostgreSQL.
        let may_be_supervised =
            node.described(server).is_some_and(|spec| spec.start.is_none() && spec.unit.is_none());
        if may_be_supervised && started(server, node, SERVER_TIMEOUT, &|| false).is_ok() {
            return Ok(None);
        }
        return Err(failed(in_a_line(&*error)));
    }
    let pid = started(server, node, SERVER_TIMEOUT, &|| false).map_err(|error| failed(in_a_line(&error)))?;
    Ok(Some(format!("{server} on {} (pid {pid}) is started again", node.name)))
}
