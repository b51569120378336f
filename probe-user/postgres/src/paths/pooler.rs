//! Reads the servers of a machine's pgbouncer from its configuration.

use std::{collections::BTreeSet, fs, path::Path};

use netsplit_host::{Process, arguments, file_of};
use netsplit_model::{
    cluster::{Node, Server},
    libpq::Settings,
    paths::Endpoint,
};

/// Stands for pgbouncer's own folder of sockets.
const USUAL_FOLDER: &str = "/";

/// Returns the hosts of each database. Leaves out a folder in which the node's PostgreSQL has no socket.
pub(super) fn databases(machine: &Node) -> Vec<Vec<Endpoint>> {
    let mut all = BTreeSet::new();
    for process in Process::all(Server::PGBOUNCER, machine).unwrap_or_default() {
        let read = |file: &str| fs::read_to_string(file_of(process.pid(), Path::new(file.trim()))).ok();
        let config = arguments(process.pid()).iter().skip(1).find_map(|word| read(word)).unwrap_or_default();
        let lines = config
            .lines()
            .map(|line| line.strip_prefix("%include").and_then(read).unwrap_or(line.to_owned()));
        let is_missing = |host: &Endpoint| {
            let socket = Path::new(&host.host).join(format!(".s.PGSQL.{}", host.port));
            host.host != USUAL_FOLDER && socket.is_absolute() && !file_of(process.pid(), &socket).exists()
        };
        for mut hosts in databases_in(&lines.collect::<Vec<_>>().join("\n")) {
            hosts.retain(|host| !is_missing(host) || host.port != machine.postgres_port);
            all.insert(hosts);
        }
    }
    all.into_iter().collect()
}

pub(super) fn databases_in(config: &str) -> Vec<Vec<Endpoint>> {
    let (mut all, mut section) = (Vec::new(), "");
    for line in config.lines().map(str::trim).filter(|line| !line.starts_with([';', '#'])) {
        if line.starts_with('[') {
            section = line;
        } else if section == "[databases]"
            && let Some((_, connect)) = line.split_once('=')
            && let Ok(settings) = Settings::parse(connect.trim())
        {
            let port = settings.get("port").and_then(|port| port.parse().ok()).unwrap_or(5432);
            // Without a host, pgbouncer uses a Unix socket.
            let hosts = settings.get("host").unwrap_or(USUAL_FOLDER).split(',');
            all.push(hosts.map(|host| Endpoint::new(host, port)).collect());
        }
    }
    all
}
