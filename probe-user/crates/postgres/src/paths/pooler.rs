//! Reads the configuration of each pgbouncer that runs on a machine.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::Path,
};

use netsplit_host::{Process, arguments, file_of};
use netsplit_protocol::paths::{Endpoint, Fingerprint, PooledDatabase, Pooler, PoolerTls};
use netsplit_spec::{
    cluster::{Node, Server},
    libpq::is_name,
};

/// How deep pgbouncer nests `%include`.
const DEEPEST_INCLUDE: usize = 10;

/// The first version whose `server_tls_sslmode` is `prefer` by default, and not `disable`.
const PREFERS_TLS: Version = (1, 20);

type Version = (u32, u32);

/// Returns the text of a file as the pooler sees it.
type Read<'r> = &'r dyn Fn(&str) -> Option<String>;

pub(super) fn poolers(machine: &Node) -> Vec<Pooler> {
    let mut all = BTreeSet::new();
    for process in Process::all(Server::PGBOUNCER, machine).unwrap_or_default() {
        let pid = process.pid();
        let read = |file: &str| {
            Some(String::from_utf8_lossy(&fs::read(file_of(pid, Path::new(file))).ok()?).into_owned())
        };
        if let Some(config) = arguments(pid).iter().skip(1).find_map(|word| read(word)) {
            let version = fs::read(format!("/proc/{pid}/exe")).ok().and_then(|program| version_in(&program));
            all.insert(pooler_in(&config, &read, version));
        }
    }
    all.into_iter().collect()
}

/// Finds the text of `pgbouncer --version` in the program. netsplit does not start a program that it has found in a container.
pub(super) fn version_in(program: &[u8]) -> Option<Version> {
    program.split(|byte| *byte == 0).find_map(|text| {
        let mut numbers = str::from_utf8(text.strip_prefix(b"PgBouncer ")?).ok()?.split(['.', '\n']);
        Some((numbers.next()?.parse().ok()?, numbers.next()?.parse().ok()?))
    })
}

fn with_includes(config: &str, read: Read<'_>, depth: usize, unread: &mut Vec<String>) -> String {
    let mut whole = String::new();
    for line in config.lines().map(str::trim) {
        match line.strip_prefix("%include").map(str::trim) {
            Some(file) => match read(file).filter(|_| depth > 0) {
                Some(text) => whole += &with_includes(&text, read, depth - 1, unread),
                None => unread.push(format!("the file {file}")),
            },
            None => whole += line,
        }
        whole.push('\n');
    }
    whole
}

pub(super) fn pooler_in(config: &str, read: Read<'_>, version: Option<Version>) -> Pooler {
    let mut unread = Vec::new();
    let config = with_includes(config, read, DEEPEST_INCLUDE, &mut unread);
    let settings = section(&config, "[pgbouncer]");
    let setting = |name: &str| settings.get(name).copied().filter(|value| !value.is_empty());
    // Without a host, pgbouncer looks for PostgreSQL's socket beside its own.
    let own_folder = setting("unix_socket_dir").unwrap_or("/tmp");
    let mut databases = Vec::new();
    for (name, connect) in section(&config, "[databases]") {
        match database_in(name, connect, own_folder) {
            Some(database) => databases.push(database),
            // The value can have a password.
            None => unread.push(format!("the entry `{name}`")),
        }
    }
    let usual_mode = version.map(|version| if version < PREFERS_TLS { "disable" } else { "prefer" });
    let tls = match setting("server_tls_sslmode").or(usual_mode).map(str::to_ascii_lowercase).as_deref() {
        Some("disable") => PoolerTls::Never,
        _ if setting("server_tls_cert_file").is_some() => PoolerTls::Untried,
        // pgbouncer does the same for both.
        Some("allow" | "prefer") => PoolerTls::IfOffered,
        Some("require") => PoolerTls::Required,
        Some("verify-ca" | "verify-full") => PoolerTls::Verified,
        _ => PoolerTls::Untried,
    };
    let port = setting("listen_port").and_then(|port| port.parse().ok()).unwrap_or(6432);
    let of_users: String =
        ["auth_file", "auth_hba_file"].into_iter().filter_map(|name| read(setting(name)?)).collect();
    Pooler { port, databases, unread, tls, files: Fingerprint::of_text(&format!("{config}{of_users}")) }
}

fn database_in(name: &str, connect: &str, own_folder: &str) -> Option<PooledDatabase> {
    let mut entry = settings_in(connect)?;
    let port = entry.get("port").map_or(Some(5432), |port| port.parse().ok())?;
    let hosts = entry.get("host").map_or(own_folder, String::as_str).split(',');
    let hosts = hosts.map(|host| Endpoint::new(host, port)).collect();
    Some(PooledDatabase {
        name: name.to_owned(),
        hosts,
        database: entry.remove("dbname"),
        user: entry.remove("user"),
    })
}

/// Reads `NAME=VALUE …`. Unlike libpq, pgbouncer writes a quote in a value as `''`, and gives `\` no meaning.
fn settings_in(connect: &str) -> Option<BTreeMap<&str, String>> {
    let (mut all, mut rest) = (BTreeMap::new(), connect.trim());
    while !rest.is_empty() {
        let (name, after) = rest.split_once('=').filter(|(name, _)| is_name(name.trim()))?;
        let (value, after) = first_value(after.trim_start())?;
        all.insert(name.trim(), value);
        rest = after.trim_start();
    }
    Some(all)
}

/// Returns the value at the beginning of `text`, and what follows it.
fn first_value(text: &str) -> Option<(String, &str)> {
    let Some(mut rest) = text.strip_prefix('\'') else {
        let (value, rest) = text.split_once(' ').unwrap_or((text, ""));
        return Some((value.to_owned(), rest));
    };
    let mut value = String::new();
    loop {
        let (part, after) = rest.split_once('\'')?;
        value += part;
        let Some(after_second) = after.strip_prefix('\'') else { return Some((value, after)) };
        value.push('\'');
        rest = after_second;
    }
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
