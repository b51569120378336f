//! Reads the sockets and the configuration of one machine.

use std::{collections::BTreeSet, io, time::Duration};

use super::{checks, names::resolve_all, patroni, pooler, store};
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
    paths::{Endpoint, MachineFacts, PostgresFacts},
};
use netsplit_observe::connections::{listening, udp_ports};

const QUERY_TIMEOUT: Duration = Duration::from_secs(2);

/// The query for [`PostgresFacts`]. Only a superuser may run it. A file's time has whole seconds.
const QUERY: &str = "
    WITH users AS (SELECT * FROM pg_authid
            WHERE rolcanlogin AND (rolsuper OR rolconnlimit <> 0) AND coalesce(rolvaliduntil > now(), true)),
        rules AS (SELECT line_number, type, database, user_name, address, netmask, auth_method, error FROM pg_hba_file_rules)
    SELECT json_build_object(
        'is_primary', NOT pg_is_in_recovery(),
        'lines', array(SELECT row_to_json(rules) FROM rules WHERE error IS NULL AND type IS NOT NULL),
        'hba_mistake', (SELECT concat_ws(': ', 'line ' || line_number, error) FROM rules WHERE type IS NULL LIMIT 1),
        'is_hba_changed', (pg_stat_file(current_setting('hba_file'))).modification >= date_trunc('second', pg_conf_load_time()),
        'next_listen', (SELECT nullif(setting, current_setting(name)) FROM pg_file_settings
            WHERE name = 'listen_addresses' ORDER BY seqno DESC LIMIT 1),
        'users', array(SELECT rolname FROM users),
        'replicators', array(SELECT rolname FROM users WHERE rolreplication OR rolsuper),
        'without_password', array(SELECT rolname FROM users WHERE rolpassword IS NULL),
        'with_md5', array(SELECT rolname FROM users WHERE rolpassword LIKE 'md5%'),
        'without_rewind', array(SELECT rolname FROM users, pg_database base
            WHERE datname = 'postgres' AND (NOT has_database_privilege(users.oid, base.oid, 'CONNECT')
                OR datname = current_database() AND NOT has_function_privilege(users.oid, 'pg_read_binary_file(text)', 'EXECUTE'))))";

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
            // Patroni's login is a superuser's, and in use. The password in the inventory can be out of date.
            let of_patroni =
                Access::of(&Inventory { postgres: None, nodes: vec![node.clone()], ..cluster.clone() });
            let both = async {
                tokio::join!(postgres(node, &of_patroni), patroni::read(cluster, node, &access, &mut facts)).0
            };
            let mut read = block_on(both)?;
            if read.is_err() && cluster.postgres.is_some() {
                read = block_on(postgres(node, &access))?;
            }
            facts.postgres = Some(read);
        } else if has_postgres && !cluster.witnesses().contains(&node.name) {
            facts.postgres = Some(block_on(postgres(node, &access))?);
        }
    }
    if has_postgres {
        facts.haproxies = haproxies(machine, &mut Vec::new()).into_iter().map(|found| found.config).collect();
        facts.proxy_checks = checks::read(&machine.transport, &facts.haproxies);
        facts.pooled = pooler::databases(machine);
        facts.store_members.extend(store::zookeeper_members(cluster, machine));
    }
    facts.names = resolve_all(&machine.transport, hosts_in(&facts));
    Ok(facts)
}

async fn postgres(node: &Node, access: &Access) -> Result<PostgresFacts, String> {
    let rows = session_inside(node, access).await?.run_within(QUERY_TIMEOUT, QUERY).await?;
    serde_json::from_str(rows.first().and_then(|row| row.get(0)).unwrap_or_default())
        .map_err(|error| error.to_string())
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
    hosts.extend(
        endpoints.into_iter().filter(|endpoint| !endpoint.is_socket()).map(|endpoint| endpoint.host.clone()),
    );
    hosts
}
