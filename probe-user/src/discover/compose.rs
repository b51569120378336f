//! The containers of a project of Docker Compose or podman-compose.

use std::net::Ipv4Addr;

use miette::miette;

use super::Notify;
use netsplit_host::{Process, containers_of_project};
use netsplit_spec::cluster::{Node, Server, Target};

/// Returns the containers that run, and notes the others as `unknown`.
pub(super) fn running(project: &str, unknown: &mut Vec<String>) -> miette::Result<Vec<Target>> {
    let (runs, stopped): (Vec<_>, Vec<_>) =
        containers_of_project(project).into_iter().partition(|(_, runs)| *runs);
    if runs.is_empty() {
        return Err(miette!(
            help = "start it as root, with `docker compose up -d`; `docker compose ls` prints the projects' names",
            "no container of the project `{project}` runs"
        ));
    }
    for (name, _) in stopped {
        unknown.push(format!("whether the container {name} is a part of the cluster: it does not run"));
    }
    Ok(runs.into_iter().map(|(name, _)| Target::Container(name)).collect())
}

/// Returns the containers with Patroni, and then those with etcd or `HAProxy`.
pub(super) fn with_patroni(
    project: &str,
    unknown: &mut Vec<String>,
    notify: Notify<'_>,
) -> miette::Result<Vec<Target>> {
    let mut found = Vec::new();
    for target in running(project, unknown)? {
        let machine = Node::new(&target.to_string(), target.clone(), Ipv4Addr::LOCALHOST.into());
        // If its processes cannot be seen, asking the container says why.
        let may_run = |server: &Server| !Process::all(*server, &machine).is_ok_and(|all| all.is_empty());
        match [Server::Patroni, Server::Etcd, Server::Haproxy].iter().position(may_run) {
            Some(rank) => found.push((rank, target)),
            None => notify(&format!("leaving out {target}: it runs neither Patroni, nor etcd, nor HAProxy")),
        }
    }
    found.sort();
    if found.first().is_none_or(|(rank, _)| *rank > 0) {
        return Err(miette!(
            help = super::WITHOUT_PATRONI,
            "Patroni does not run in the project `{project}`"
        ));
    }
    Ok(found.into_iter().map(|(_, target)| target).collect())
}
