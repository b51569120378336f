//! The versions of the servers that are installed on this machine.

use std::{collections::BTreeMap, fs, path::Path, process::Command, sync::OnceLock};

use crate::{is_here, path_on};
use netsplit_spec::cluster::{Inventory, Node};

/// Read once: the versions do not change during a suite, and starting three programs for each run takes time.
static SERVERS: OnceLock<BTreeMap<String, String>> = OnceLock::new();

/// Returns the versions of the installed servers, by program. A program that does not answer is left out.
pub(crate) fn installed_servers() -> BTreeMap<String, String> {
    SERVERS.get_or_init(ask).clone()
}

/// Returns the same for the cluster that runs here. Its data can be of another PostgreSQL than the newest one.
pub fn servers_of(cluster: &Inventory) -> BTreeMap<String, String> {
    let mut servers = installed_servers();
    let major_of = |node: &Node| {
        let file = path_on(&node.transport, &node.data_dir.as_ref()?.join("PG_VERSION")).ok()?;
        fs::read_to_string(file).ok()?.trim().parse::<u32>().ok()
    };
    if let Some(major) = cluster.nodes.iter().filter(|node| is_here(&node.transport)).find_map(major_of) {
        let running = format!("postgres (PostgreSQL) {major}");
        if !servers.get("postgresql").is_some_and(|newest| newest.starts_with(&running)) {
            servers.insert("postgresql".to_owned(), running);
        }
    }
    servers
}

fn ask() -> BTreeMap<String, String> {
    let postgres = newest_postgres();
    let programs = [
        ("postgresql", postgres.as_str(), "--version"),
        ("etcd", "etcd", "--version"),
        ("haproxy", "haproxy", "-v"),
    ];
    let versions = programs.map(|(name, program, flag)| Some((name.to_owned(), first_line(program, flag)?)));
    versions.into_iter().flatten().collect()
}

/// Returns the newest PostgreSQL. Debian keeps each version in a folder of its own, outside of PATH.
fn newest_postgres() -> String {
    let folders = fs::read_dir("/usr/lib/postgresql").into_iter().flatten().flatten();
    let newest = folders.filter_map(|folder| folder.file_name().to_str()?.parse::<u32>().ok()).max();
    let path = newest.map(|version| format!("/usr/lib/postgresql/{version}/bin/postgres"));
    path.filter(|path| Path::new(path).exists()).unwrap_or_else(|| "postgres".to_owned())
}

fn first_line(program: &str, flag: &str) -> Option<String> {
    let output = Command::new(program).arg(flag).output().ok().filter(|output| output.status.success())?;
    Some(String::from_utf8_lossy(&output.stdout).lines().next()?.trim().to_owned())
}
