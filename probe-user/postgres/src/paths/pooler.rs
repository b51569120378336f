//! Reads the configuration of each pgbouncer that runs on a machine.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::Path,
};

use netsplit_host::{Process, arguments, file_of};
use netsplit_model::{
    cluster::{Node, Server},
    libpq::Settings,
    paths::{ClientTls, Endpoint, PooledDatabase, Pooler},
};

/// How deep pgbouncer nests `%include`.
const DEEPEST_INCLUDE: usize = 10;

pub(super) fn poolers(machine: &Node) -> Vec<Pooler> {
    let mut all = BTreeSet::new();
    for process in Process::all(Server::PGBOUNCER, machine).unwrap_or_default() {
        let read = |file: &str| fs::read_to_string(file_of(process.pid(), Path::new(file))).ok();
        if let Some(config) = arguments(process.pid()).iter().skip(1).find_map(|word| read(word)) {
            all.insert(pooler_in(&with_includes(&config, &read, DEEPEST_INCLUDE)));
        }
    }
    all.into_iter().collect()
}

pub(super) fn with_includes(config: &str, read: &dyn Fn(&str) -> Option<String>, depth: usize) -> String {
    let mut whole = String::new();
    for line in config.lines().map(str::trim) {
        match line.strip_prefix("%include") {
            Some(file) if depth > 0 => {
                whole += &with_includes(&read(file.trim()).unwrap_or_default(), read, depth - 1);
            }
            _ => whole += line,
        }
        whole.push('\n');
    }
    whole
}

pub(super) fn pooler_in(config: &str) -> Pooler {
    let settings = section(config, "[pgbouncer]");
    let setting = |name: &str| settings.get(name).copied().filter(|value| !value.is_empty());
    // Without a host, pgbouncer looks for PostgreSQL's socket beside its own.
    let own_folder = setting("unix_socket_dir").unwrap_or("/tmp");
    let mut databases = Vec::new();
    for (name, connect) in section(config, "[databases]") {
        let Ok(entry) = Settings::parse(connect) else { continue };
        let port = entry.get("port").and_then(|port| port.parse().ok()).unwrap_or(5432);
        let hosts = entry.get("host").unwrap_or(own_folder).split(',');
        databases.push(PooledDatabase {
            name: name.to_owned(),
            hosts: hosts.map(|host| Endpoint::new(host, port)).collect(),
            database: entry.get("dbname").map(str::to_owned),
            user: entry.get("user").map(str::to_owned),
        });
    }
    let tls = match setting("server_tls_sslmode") {
        Some("disable") => Some(ClientTls::Never),
        _ if setting("server_tls_cert_file").is_some() => None,
        Some("require" | "verify-ca" | "verify-full") => Some(ClientTls::Required),
        _ => Some(ClientTls::IfOffered),
    };
    let port = setting("listen_port").and_then(|port| port.parse().ok()).unwrap_or(6432);
    Pooler { port, databases, tls }
}

/// Returns the keys and values below a heading. The last line of a key counts.
fn section<'c>(config: &'c str, wanted: &str) -> BTreeMap<&'c str, &'c str> {
    let mut all = BTreeMap::new();
    let mut is_inside = false;
    for line in config.lines().map(str::trim).filter(|line| !line.starts_with([';', '#'])) {
        if line.starts_with('[') {
            is_inside = line.starts_with(wanted);
        } else if is_inside && let Some((key, value)) = line.split_once('=') {
            all.insert(key.trim().trim_matches(['"', '\'']), value.trim());
        }
    }
    all
}
