//! Tries once what a run needs of a cluster, for `netsplit doctor --cluster`. Nothing is stopped or cut.

use std::{sync::Arc, time::Duration};

use super::{
    commands::commands,
    patroni::{log::log, rest::from_outside, rewind::rewind},
    postgres::{client, from_inside, roles_by_sql},
};
use crate::{
    access::Access,
    act::{ServiceManager, left_behind, manager_of},
    host::{NamespaceError, Process, ProcessError, block_on, is_here, within},
    observe::{Members, ObserveError, OwnCluster, inspect_haproxy},
};
use netsplit_model::{
    agent::{Ability, CheckResult},
    at_once,
    causes::in_a_line,
    clients::ClusterIdentity,
    cluster::{Inventory, LogLocation, Node, Server},
    events::LeftBehind,
    system::SystemKind,
};

pub(super) const PATIENCE: Duration = Duration::from_secs(2);

/// Tries everything that this process can: the nodes that it can enter, and the views from outside that start here. `identity` says which
/// cluster the client has to reach.
pub(crate) fn inspect(
    cluster: &Inventory,
    services: Option<&Arc<dyn ServiceManager>>,
    identity: impl FnOnce() -> Option<ClusterIdentity>,
) -> Result<Vec<CheckResult>, ObserveError> {
    let access = Access::of(cluster);
    // This also removes the notes of what an operator has undone by hand. Every run begins with it.
    let left = left_behind(false).failed;
    let mut findings = Vec::new();
    for machine in cluster.machines().into_iter().filter(|machine| is_here(&machine.transport)) {
        let (mut found, mut has_session) = (Vec::new(), false);
        if let Some(node) = cluster.node(&machine.name).filter(|_| cluster.kind().has_sql()) {
            let inside = block_on(from_inside(node, &access))?;
            has_session = inside.verdict == Ability::Works;
            found.push(inside);
            let reads_log =
                cluster.kind() == SystemKind::Patroni && node.patroni_log != Some(LogLocation::Kubectl);
            found.extend(reads_log.then(|| log(cluster, node)));
            if cluster.kind() == SystemKind::Patroni && has_session {
                found.extend(block_on(rewind(cluster, node, &access))?);
            }
        }
        let servers = cluster.servers_on(&machine.name);
        if !servers.is_empty() {
            found.push(processes(machine, &servers, &left, has_session));
            found.push(service_manager(machine, services));
        }
        findings.extend(found.into_iter().map(|finding| finding.of(&machine.name)));
    }
    findings.extend(commands(cluster));
    if !cluster.kind().has_sql() {
        return Ok(findings);
    }
    findings.extend(block_on(inspect_haproxy(cluster))?);
    // Without `[observer]`, a run watches from a node that its scenario does not touch, so each node must be able to.
    let views: Vec<_> = match &cluster.observer {
        Some(observer) => vec![(observer.transport.to_string(), &observer.transport)],
        None => cluster.nodes.iter().map(|node| (node.name.clone(), &node.transport)).collect(),
    };
    // A node's container may be stopped.
    let not_entered = |what, table, error: NamespaceError| {
        let fix = match error {
            NamespaceError::Enter { .. } => "run netsplit as root".to_owned(),
            _ => format!("start it, or name another place in [{table}]"),
        };
        vec![CheckResult::fails(what, Ability::Missing, in_a_line(&error), &fix)]
    };
    let views = views.into_iter().filter(|(_, place)| is_here(place));
    let seen = at_once(views, |(name, place)| {
        let seen = within(place, || block_on(outside_view(cluster, &access))?);
        let seen = seen.unwrap_or_else(|error| Ok(not_entered(CheckResult::REST, "observer", error)))?;
        Ok::<Vec<_>, ObserveError>(seen.into_iter().map(|finding| finding.of(&name)).collect())
    });
    for seen in seen {
        findings.extend(seen?);
    }
    if is_here(cluster.written_from()) {
        let own = OwnCluster::new(cluster, &access, identity());
        let client = within(cluster.written_from(), || block_on(client(cluster, &access, &own))?);
        findings
            .extend(client.unwrap_or_else(|error| Ok(not_entered(CheckResult::CLIENT, "client", error)))?);
    }
    if findings.iter().any(|finding| finding.verdict != Ability::Works) {
        let fix = "correct the inventory, or let netsplit read Patroni's configuration on the host";
        let trouble =
            |why: &String| CheckResult::fails("logins and certificates", Ability::Lacking, why.clone(), fix);
        findings.extend(access.troubles.iter().map(trouble));
    }
    Ok(findings)
}

/// Asks over the network who leads: the nodes themselves, or else Patroni.
async fn outside_view(cluster: &Inventory, access: &Access) -> Result<Vec<CheckResult>, ObserveError> {
    match Members::of(cluster, access) {
        Some(members) => Ok(roles_by_sql(&members).await),
        None => from_outside(cluster, access).await,
    }
}

/// No run can begin while a node's Patroni or PostgreSQL is down, because the cluster is not healthy then. `has_session` says whether
/// PostgreSQL accepted a session. Then it runs, even if its process is not found, for example because `data_dir` is out of date.
fn processes(machine: &Node, servers: &[Server], left: &[LeftBehind], has_session: bool) -> CheckResult {
    const WHAT: &str = CheckResult::PROCESSES;
    let (mut verdict, mut missing) = (Ability::Lacking, Vec::new());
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
    CheckResult::fails(WHAT, verdict, missing.join("; "), &fix)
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
    use crate::host::fakes::Postmaster;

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
