//! Tries once what a run needs of a cluster, for `netsplit doctor --cluster`. Nothing is stopped or cut.

use std::sync::Arc;

use crate::system::observed;
use netsplit_base::errors::in_a_line;
use netsplit_host::{Process, ProcessError, ServiceManager, is_here, manager_of};
use netsplit_node::{
    act::{left_behind, scripts_left},
    observe::{Identity, ObserveError, examine_commands},
};
use netsplit_postgres::PATRONI;
use netsplit_protocol::{
    agent::{Ability, CheckResult, Risk},
    events::LeftBehind,
};
use netsplit_spec::cluster::{Inventory, Node, Server};

/// Tries everything that this process can: the nodes that it can enter, and the views from outside that start here. `identity` says which
/// cluster the client has to reach.
pub(crate) fn inspect(
    cluster: &Inventory,
    services: Option<&Arc<dyn ServiceManager>>,
    identity: Identity<'_>,
) -> Result<Vec<CheckResult>, ObserveError> {
    let system = observed(cluster);
    // This also removes the notes of what an operator has undone by hand. Every run begins with it.
    let left = left_behind(false, PATRONI).failed;
    let mut findings = Vec::new();
    for machine in cluster.machines().into_iter().filter(|machine| is_here(&machine.transport)) {
        let inside = cluster
            .node(&machine.name)
            .map(|node| system.examine_node(node))
            .transpose()?
            .unwrap_or_default();
        let (mut found, has_session) = (inside.findings, inside.has_session);
        let servers = cluster.servers_on(&machine.name);
        if !servers.is_empty() {
            found.push(processes(machine, &servers, &left, has_session));
            found.push(service_manager(machine, services));
        }
        for script in scripts_left(std::slice::from_ref(&machine.transport), false).failed {
            let fix = format!("run `{}`", script.command);
            found.push(CheckResult::fails("earlier runs", Ability::Missing, script.what, &fix));
        }
        findings.extend(found.into_iter().map(|finding| finding.of(&machine.name)));
    }
    findings.extend(examine_commands(cluster));
    system.examine(&mut findings, identity)?;
    Ok(findings)
}

/// No run can begin while a node's Patroni or PostgreSQL is down, because the cluster is not healthy then. `has_session` says whether
/// PostgreSQL accepted a session. Then it runs, even if its process is not found, for example because `data_dir` is out of date.
fn processes(machine: &Node, servers: &[Server], left: &[LeftBehind], has_session: bool) -> CheckResult {
    const WHAT: &str = CheckResult::PROCESSES;
    let (mut verdict, mut missing) = (Ability::Lacking, Vec::new());
    let mut lacks_described_server = false;
    for server in servers {
        let (is_down, why) = match Process::of(*server, machine) {
            Ok(process) if process.is_paused() => (true, format!("{server} on {} is paused", machine.name)),
            Ok(_) => continue,
            // After any other error, the server may run.
            Err(error) => (matches!(error, ProcessError::NotRunning { .. }), in_a_line(&error)),
        };
        if is_down && (*server == Server::Patroni || *server == Server::Postgres && !has_session) {
            verdict = Ability::Missing;
        }
        lacks_described_server |= is_down && matches!(server, Server::Named(_));
        missing.push(why);
    }
    if missing.is_empty() {
        let names: Vec<_> = servers.iter().map(ToString::to_string).collect();
        let run = if names.len() == 1 { "runs" } else { "run" };
        return CheckResult::works(WHAT, format!("{} {run}", names.join(" and ")));
    }
    let left = left.iter().find(|left| left.node.as_ref() == Some(&machine.name));
    let fix = left.map_or_else(
        || {
            let keys = if machine.server.is_empty() {
                "`data_dir` and `transport`"
            } else {
                "`unit` or `program` in [system.server]"
            };
            format!("start or resume them; if they run, correct {keys}")
        },
        |left| format!("a killed run had stopped them: `{}` lets them run again", left.command),
    );
    let finding = CheckResult::fails(WHAT, verdict, missing.join("; "), &fix);
    // The paths show whether etcd and HAProxy work. It is unknown whether a failover needs a server of `[system.server]`.
    if lacks_described_server { finding.with_risk(Risk::Unseen) } else { finding }
}

fn service_manager(node: &Node, services: Option<&Arc<dyn ServiceManager>>) -> CheckResult {
    const WHAT: &str = "stop and start";
    match manager_of(node, services) {
        Some(_) if node.transport.pod().is_some() => CheckResult::fails(
            WHAT,
            Ability::Lacking,
            "a pod's servers start again by themselves".to_owned(),
            "netsplit leaves out the scenarios that stop, start or reboot; `kill`, `pause` and `delete_pod` work",
        ),
        Some(_) => CheckResult::works(WHAT, "netsplit can stop and start its servers".to_owned()),
        None => CheckResult::fails(
            WHAT,
            Ability::Lacking,
            "neither systemd nor a container engine runs its servers".to_owned(),
            "scenarios that stop, start or reboot cannot run; cuts can",
        ),
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use netsplit_fakes::host::Postmaster;

    #[test]
    fn no_run_can_begin_without_postgresql() {
        let (postmaster, empty) = (Postmaster::start(), tempfile::tempdir().expect("a folder"));
        for (data_dir, has_session, verdict) in [
            (Some(postmaster.data_dir()), false, Ability::Works),
            (Some(empty.path()), false, Ability::Missing),
            (Some(empty.path()), true, Ability::Lacking),
            // It is unknown whether PostgreSQL runs.
            (None, false, Ability::Lacking),
        ] {
            let node = Node { data_dir: data_dir.map(Path::to_owned), ..postmaster.node() };
            let found = processes(&node, &[Server::Postgres], &[], has_session);
            assert_eq!(found.verdict, verdict, "{data_dir:?} {has_session}");
        }
    }
}
