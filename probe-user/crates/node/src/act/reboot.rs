//! Switches a machine off, with or without a clean shutdown of its services, and on again after a while.

use std::{sync::Arc, time::Duration};

use crate::act::{
    context::ActionContext,
    error::ActError,
    said,
    server::{is_started, runs_again, shut_down, started},
};
use netsplit_base::clock::wait_until;
use netsplit_cut::cut;
use netsplit_host::{Process, ProcessError, is_own, reboot_soon};
use netsplit_protocol::{
    agent::{ActionOutcome, Operation},
    cut::CutStatus,
    events::{LastingFault, LeftBehind},
};
use netsplit_spec::cluster::{Node, Server, Target};

/// How often a wait checks whether it should end.
const GLANCE: Duration = Duration::from_millis(50);

/// Switches a machine off for `span`. Without a clean shutdown, its link goes down and all its processes are killed at
/// once. The power returns even if the action fails; then the enabled services start again (Patroni, and etcd if the
/// machine has a member).
///
/// If the machine is the agent's own host, it reboots by itself, and is off as long as that takes. The action then ends
/// before the host goes down.
pub(crate) fn reboot(
    clean: bool,
    span: Duration,
    context: &ActionContext<'_>,
) -> Result<ActionOutcome, ActError> {
    let node = context.named()?;
    let servers = context.cluster.servers_on(&node.name);
    let first = servers.first().copied();
    if first.is_none() && context.cluster.node(&node.name).is_none() && !has_only_clients(node, context) {
        let why = format!("{} is a machine of a lab, and only the nodes there can reboot", node.name);
        return Err(ActError::Impossible(why));
    }
    // On another host, the agent knows its own node by the name of that host.
    if node.transport == Target::Local {
        return Err(ActError::Impossible(format!(
            "{} is the machine that netsplit itself runs on, and its reboot would end the run: start the run on another host",
            node.name
        )));
    }
    // A container that starts again gets a new network namespace, unless it shares that of another one.
    if let Target::Container(_) = node.transport
        && let Some(CutStatus { id, .. }) = cut::status()
            .unwrap_or_default()
            .into_iter()
            .find(|cut| !cut.expired && cut.target == node.transport)
    {
        return Err(ActError::Impossible(format!(
            "netsplit cannot reboot {}: the cut {id} would end there; revert the cut first",
            node.name
        )));
    }
    let (what, instead) = if clean {
        ("reboot it", "write a step such as run = [\"ssh\", \"HOST\", \"reboot\"]")
    } else {
        ("cut its power", "write a step such as run = [\"virsh\", \"reset\", \"HOST\"]")
    };
    let manager = context.needed_manager(what, instead)?;
    if is_own(&node.transport) {
        let reboot = reboot_soon(clean);
        let name = node.name.clone();
        // The controller may ask the agent to end as soon as the agent has answered.
        context.until_end.push(None, move || match reboot.join() {
            Ok(Err(error)) => Err(LeftBehind {
                what: format!("{name} did not reboot: {error}"),
                node: Some(name),
                command: "systemctl reboot".to_owned(),
            }),
            _ => Ok(None),
        });
        let how = if clean { "" } else { " without a shutdown" };
        return Ok(said(format!("the reboot of {}{how} has begun", node.name)));
    }
    if span >= context.timeout {
        let (off, bound) = (span.as_secs_f64(), context.timeout.as_secs_f64());
        return Err(ActError::Impossible(format!(
            "a machine that is off for {off} s cannot be back within {bound} s: write a longer `timeout`"
        )));
    }
    // What is registered here is needed if the run ends before the machine is on again.
    if clean {
        // Patroni stops first: it needs its etcd to release the leader key. `HAProxy` is the first server of a machine without them.
        let of_patroni = [Server::Patroni, Server::Etcd].into_iter().chain(first);
        let order: Vec<_> =
            if node.server.is_empty() { of_patroni.collect() } else { servers.into_iter().rev().collect() };
        for server in order {
            match Process::of(server, node) {
                Err(ProcessError::NotRunning { .. }) => {}
                process => {
                    runs_again(server, context, node);
                    shut_down(server, context, node, &process?)?;
                }
            }
        }
    } else if let Some(first) = first {
        runs_again(first, context, node);
    }
    if let Err(error) = manager.switch(node, false) {
        if let Err(error) = manager.switch(node, true) {
            tracing::error!(node = node.name, %error, "a machine cannot be switched on again");
        }
        return Err(error.into());
    }
    let (lasting, look) = (&context.until_end.lasting, first.map(|first| is_started(first, node)));
    lasting.watch(&node.name, LastingFault::Power, Some(span), move || look.as_ref()?());
    wait_until(span, GLANCE, context.stop);
    lasting.make_way(&node.name, &Operation::Power(true));
    manager.switch(node, true)?;
    let Some(first) = first else { return Ok(said(format!("{} is on again", node.name))) };
    let pid = started(first, node, context.timeout, context.stop)?;
    Ok(said(format!("{} is on again, and {first} (pid {pid}) is started", node.name)))
}

/// Cuts a machine's power, or gives it back. The end of the run gives it back, too.
pub(crate) fn power(on: bool, context: &ActionContext<'_>) -> Result<ActionOutcome, ActError> {
    let node = context.named()?;
    if has_only_clients(node, context) {
        return power_of_clients(on, node, context);
    }
    let first = context.cluster.servers_on(&node.name).first().copied().filter(|_| !is_own(&node.transport));
    let first = first
        .ok_or_else(|| ActError::Impossible(format!("netsplit could not switch {} on again", node.name)))?;
    let manager = context
        .needed_manager("switch it", "write a step such as run = [\"virsh\", \"destroy\", \"HOST\"]")?;
    if on {
        if is_off(first, node) {
            manager.switch(node, true)?;
        }
        let pid = started(first, node, context.timeout, context.stop)?;
        return Ok(said(format!("{} is on, and {first} (pid {pid}) is started", node.name)));
    }
    runs_again(first, context, node);
    let (own, switch, timeout) = (node.clone(), Arc::clone(&manager), context.timeout);
    context.until_end.push(None, move || {
        if !is_off(first, &own) {
            return Ok(None);
        }
        // Whatever is undone next has to find the server running, or it would start a second one.
        let on = switch
            .switch(&own, true)
            .map_err(ActError::from)
            .and_then(|()| started(first, &own, timeout, &|| false));
        on.map(|_| Some(format!("{} is on again", own.name))).map_err(|error| LeftBehind {
            what: format!("{} is not on again: {error}", own.name),
            node: Some(own.name.clone()),
            command: switch.remedy(first, &own),
        })
    });
    manager.switch(node, false)?;
    context.until_end.lasting.watch(&node.name, LastingFault::Power, None, is_started(first, node));
    Ok(said(format!("{} is off", node.name)))
}

/// Returns whether this is a machine of a lab on which only the client of a site runs.
fn has_only_clients(node: &Node, context: &ActionContext<'_>) -> bool {
    let cluster = context.cluster;
    cluster.lab.is_some()
        && cluster.machine(&node.name).is_none()
        && cluster.declared_clients().iter().any(|client| client.target().as_ref() == Some(&node.transport))
}

/// Switches such a machine. It has no server to wait for.
fn power_of_clients(on: bool, node: &Node, context: &ActionContext<'_>) -> Result<ActionOutcome, ActError> {
    let manager = context.needed_manager("switch it", "name the site's other machines")?;
    if !on {
        let (own, switch) = (node.clone(), Arc::clone(&manager));
        context.until_end.push(None, move || {
            switch.switch(&own, true).map(|()| None).map_err(|error| LeftBehind {
                what: format!("{} is not on again: {error}", own.name),
                node: Some(own.name.clone()),
                command: switch.remedy(Server::Haproxy, &own),
            })
        });
    }
    manager.switch(node, on)?;
    Ok(said(format!("{} is {}", node.name, if on { "on" } else { "off" })))
}

fn is_off(first: Server, node: &Node) -> bool {
    Process::of(first, node).is_err_and(|error| !matches!(error, ProcessError::Several { .. }))
}
