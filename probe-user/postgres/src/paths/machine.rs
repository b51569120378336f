//! Reads the sockets and the configuration of one machine.

use std::{collections::BTreeSet, io, time::Duration};

use super::{names::resolve_all, patroni, pooler, store};
use crate::{
    access::{Access, hosts_of},
    discover::haproxy::haproxies,
    examine::postgres::session_inside,
    system::has_patroni,
};
use netsplit_host::{Process, ProcessError, addresses_held, block_on, within};
use netsplit_model::{
    agent::{RefusalReason, Refused},
    cluster::{Inventory, Node, Server},
    paths::{Endpoint, Hba, MachineFacts},
};
use netsplit_observe::connections::{listening, udp_ports};

const QUERY_TIMEOUT: Duration = Duration::from_secs(2);

/// The query for [`Hba`]. Only a superuser may run it. A file's time has whole seconds.
const HBA: &str = "SELECT json_build_object(\
    'lines', (SELECT coalesce(json_agg(line), '[]') FROM \
        (SELECT type, database, user_name, address, netmask, auth_method FROM pg_hba_file_rules WHERE error IS NULL) line), \
    'is_changed', (pg_stat_file(current_setting('hba_file'))).modification >= date_trunc('second', pg_conf_load_time()), \
    'is_of_primary', NOT pg_is_in_recovery())";

/// Reads a machine of the cluster, or a host of clients. `connects` has the connection strings of the clients there.
pub fn read_machine(
    cluster: &Inventory,
    machine: &Node,
    connects: &[String],
) -> Result<MachineFacts, Refused> {
    within(&machine.transport, || read_inside(cluster, machine, connects))
        .map_err(|error| Refused::because(RefusalReason::Namespace, &error))?
        .map_err(|error| Refused::because(RefusalReason::Host, &error))
}

fn read_inside(cluster: &Inventory, machine: &Node, connects: &[String]) -> io::Result<MachineFacts> {
    let mut facts = MachineFacts {
        addresses: addresses_held(&machine.transport).into_iter().map(|(_, address)| address).collect(),
        listening: listening()?,
        udp_ports: udp_ports()?,
        routes: connects.iter().map(|connect| hosts_of(connect).map(Endpoint::of_hosts)).collect(),
        ..MachineFacts::default()
    };
    let has_postgres = cluster.profile().knows(Server::Postgres);
    if let Some(node) = cluster.node(&machine.name) {
        let is_stopped =
            |server: &Server| matches!(Process::of(*server, node), Err(ProcessError::NotRunning { .. }));
        facts.stopped = cluster.described_servers(node).into_iter().filter(is_stopped).collect();
        let access = Access::of(cluster);
        if has_patroni(cluster) {
            let both = async {
                tokio::join!(hba(node, &access), patroni::read(cluster, node, &access, &mut facts)).0
            };
            facts.hba = block_on(both)?;
        } else if has_postgres && !cluster.witnesses().contains(&node.name) {
            facts.hba = block_on(hba(node, &access))?;
        }
    }
    if has_postgres {
        facts.haproxies = haproxies(machine, &mut Vec::new()).into_iter().map(|found| found.config).collect();
        facts.pooled = pooler::databases(machine);
        facts.store_members.extend(store::zookeeper_members(cluster, machine));
    }
    facts.names = resolve_all(&machine.transport, hosts_in(&facts));
    Ok(facts)
}

async fn hba(node: &Node, access: &Access) -> Option<Hba> {
    let rows = session_inside(node, access).await.ok()?.run_within(QUERY_TIMEOUT, HBA).await.ok()?;
    serde_json::from_str(rows.first()?.get(0)?).ok()
}

/// Returns the hosts whose machine the controller has to find.
fn hosts_in(facts: &MachineFacts) -> BTreeSet<String> {
    let mut endpoints: Vec<&Endpoint> =
        facts.routes.iter().flatten().chain(&facts.pooled).flatten().collect();
    for member in &facts.store_members {
        endpoints.extend(member.for_clients.iter().chain(&member.for_peers));
    }
    let mut hosts = BTreeSet::new();
    if let Some(Ok(patroni)) = &facts.patroni {
        endpoints.extend(&patroni.store.endpoints);
        hosts.extend(patroni.rest.allowlist.iter().filter(|entry| !entry.contains('/')).cloned());
    }
    hosts.extend(endpoints.into_iter().map(|endpoint| endpoint.host.clone()));
    hosts
}
