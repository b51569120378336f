//! Reads the sockets and the configuration of one machine.

use std::{collections::BTreeSet, io, time::Duration};

use super::{checks, names::resolve_all, notes::Notes, patroni, pooler, server, store};
use crate::{access::Access, discover::haproxy::haproxies, system::has_patroni};
use netsplit_host::{Ended, Process, ProcessError, Shell, addresses_held, block_on, within};
use netsplit_node::observe::{
    connections::{congested_ports, listening, udp_ports},
    node_role,
};
use netsplit_protocol::{
    agent::{RefusalReason, Refused},
    events::{CommandResult, NodeRole},
    paths::{Endpoint, MachineFacts, PATIENCE},
};
use netsplit_spec::cluster::{Inventory, Node, Server};

/// The servers that a machine of a cluster under Patroni can have.
const UNDER_PATRONI: [Server; 6] =
    [Server::Patroni, Server::Postgres, Server::PGBOUNCER, Server::Etcd, Server::Haproxy, Server::KEEPALIVED];

/// Reads a machine of the cluster, or a host of clients. `connects` has the connection strings of the clients there.
pub fn read_machine(
    cluster: &Inventory,
    machine: &Node,
    connects: &[String],
    with_passwords: bool,
) -> Result<MachineFacts, Refused> {
    let mut facts = within(&machine.transport, || read_inside(cluster, machine, connects))
        .map_err(|error| Refused::because(RefusalReason::Namespace, &error))?
        .map_err(|error| Refused::because(RefusalReason::Host, &error))?;
    if let Some((system, node)) = cluster.system.as_ref().zip(cluster.node(&machine.name)) {
        let run = |command: &String, limit| Shell::on(cluster, node).succeed(command, limit, &|| false);
        facts.links = system.links.as_ref().map(|command| run(command, system.patience()));
        facts.warnings = system.warnings.as_ref().map(|command| run(command, PATIENCE));
        if !cluster.profile().knows(Server::Postgres) {
            let patience = system.patience().max(PATIENCE);
            if let Some(command) = &system.ready {
                let ended = Shell::on(cluster, node).run(command, patience, &|| false);
                facts.ready = Some(Ended::result(CommandResult::READY, ended));
            }
            facts.roles = cluster.by_group().iter().filter_map(|group| role(group, node, patience)).collect();
        }
    }
    if !with_passwords {
        for host in facts.routes.iter_mut().flatten().flat_map(|route| &mut route.logins).flatten() {
            host.password = None;
        }
    }
    Ok(facts)
}

/// A tool can fail once although its server is well.
fn role(cluster: &Inventory, node: &Node, patience: Duration) -> Option<NodeRole> {
    match node_role(cluster, node, patience)? {
        NodeRole::Down(_) => node_role(cluster, node, patience),
        role => Some(role),
    }
}

fn read_inside(cluster: &Inventory, machine: &Node, connects: &[String]) -> io::Result<MachineFacts> {
    let access = Access::of(cluster);
    let mut facts = MachineFacts {
        addresses: addresses_held(&machine.transport).into_iter().map(|(_, address)| address).collect(),
        listening: listening()?,
        udp_ports: udp_ports()?,
        stopped: stopped(cluster, machine),
        routes: connects.iter().map(|connect| access.described_client(connect, cluster)).collect(),
        failed_logins: Notes::of_this_host().all(),
        ..MachineFacts::default()
    };
    let has_postgres = cluster.profile().knows(Server::Postgres);
    if let Some(node) = cluster.node(&machine.name) {
        if has_patroni(cluster) {
            let both = async {
                tokio::join!(server::ask(cluster, node), patroni::read(cluster, node, &access, &mut facts)).0
            };
            let asked = block_on(both)?;
            facts.postgres = Some(asked.facts);
            facts.refusal_of_patroni = asked.refusal_of_patroni;
        } else if has_postgres && !cluster.witnesses().contains(&node.name) {
            facts.postgres = Some(block_on(server::ask(cluster, node))?.facts);
        }
    }
    if has_postgres {
        facts.haproxies = haproxies(machine, &mut Vec::new()).into_iter().map(|found| found.config).collect();
        facts.proxy_checks = checks::read(machine, &facts.haproxies);
        facts.poolers = pooler::poolers(machine);
        facts.store_members.extend(store::zookeeper_members(cluster, machine));
    }
    facts.names = resolve_all(&machine.transport, hosts_in(&facts));
    // The queue of a server that hangs has filled while netsplit waited for it.
    facts.congested_ports = congested_ports()?;
    Ok(facts)
}

fn stopped(cluster: &Inventory, machine: &Node) -> Vec<Server> {
    let mut servers = match cluster.node(&machine.name) {
        _ if has_patroni(cluster) => UNDER_PATRONI.to_vec(),
        Some(node) => cluster.described_servers(node),
        None => Vec::new(),
    };
    servers.retain(|server| matches!(Process::of(*server, machine), Err(ProcessError::NotRunning { .. })));
    servers
}

/// Returns the hosts whose machine the controller has to find.
fn hosts_in(facts: &MachineFacts) -> BTreeSet<String> {
    let mut endpoints: Vec<&Endpoint> =
        facts.routes.iter().flatten().flat_map(|route| &route.hosts).collect();
    for database in facts.poolers.iter().flat_map(|pooler| &pooler.databases) {
        endpoints.extend(&database.hosts);
    }
    for member in &facts.store_members {
        endpoints.extend(member.for_clients.iter().chain(&member.for_peers));
    }
    let mut hosts = BTreeSet::new();
    if let Some(Ok(patroni)) = &facts.patroni {
        endpoints.extend(&patroni.store.endpoints);
        hosts.extend(patroni.rest.allowlist.iter().filter(|entry| !entry.contains('/')).cloned());
    }
    hosts.extend(
        endpoints.into_iter().filter(|endpoint| !endpoint.is_socket()).map(|endpoint| endpoint.host.clone()),
    );
    hosts
}
