//! Patroni's configuration, and the daemon that reads it.
//!
//! It is written as JSON, which is valid YAML. The settings are Patroni's own:
//! <https://patroni.readthedocs.io/en/latest/yaml_configuration.html>.

use std::path::{Path, PathBuf};

use serde::Serialize;
use serde_json::{Value, json};

use super::{Shape, daemon::Daemon, dnsmasq, etcd, servers::Servers};
use crate::{Layout, Options, layout::Machine};
use netsplit_spec::cluster::{LocalConnection, Timings, merge};

/// The cluster's name in the DCS.
pub(crate) const SCOPE: &str = "netsplit";

/// The name of the cluster in the second site of a pair.
pub(crate) const SECOND_SCOPE: &str = "netsplit-b";

/// The permanent slot from which one site of a pair replays the other.
pub(crate) const SLOT: &str = "other_site";

/// The prefix of its keys.
pub(crate) const NAMESPACE: &str = "/service/";

/// The role with which the lab and its users log in.
pub(crate) const SUPERUSER: Login = Login { username: "postgres", password: "netsplit" };

const REPLICATION: Login = Login { username: "replicator", password: "netsplit" };
const REWIND: Login = Login { username: "rewinder", password: "netsplit" };

#[derive(Clone, Copy, Debug, Serialize)]
pub(crate) struct Login {
    pub username: &'static str,
    pub password: &'static str,
}

/// One node's `patroni.yml`.
#[derive(Debug, Serialize)]
pub(crate) struct Config {
    scope: &'static str,
    namespace: &'static str,
    name: &'static str,
    restapi: RestApi,
    etcd3: Etcd,
    bootstrap: Bootstrap,
    postgresql: Postgresql,
    #[serde(skip_serializing_if = "Option::is_none")]
    watchdog: Option<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    tags: Option<Value>,
}

/// The configuration of `patronictl`.
#[derive(Debug, Serialize)]
pub(crate) struct CtlConfig {
    scope: &'static str,
    namespace: &'static str,
    etcd3: Etcd,
}

#[derive(Debug, Serialize)]
struct RestApi {
    listen: String,
    connect_address: String,
}

#[derive(Debug, Serialize)]
struct Etcd {
    hosts: Vec<String>,
}

#[derive(Debug, Serialize)]
struct Bootstrap {
    /// The dynamic configuration. Patroni keeps it in the DCS after the cluster was created.
    dcs: Value,
    initdb: Value,
}

#[derive(Debug, Serialize)]
struct Postgresql {
    listen: String,
    connect_address: String,
    data_dir: PathBuf,
    bin_dir: PathBuf,
    pgpass: PathBuf,
    use_unix_socket: bool,
    use_unix_socket_repl: bool,
    authentication: Authentication,
    basebackup: Value,
    parameters: Value,
    pg_hba: Vec<String>,
}

#[derive(Debug, Serialize)]
struct Authentication {
    superuser: Login,
    replication: Login,
    rewind: Login,
}

impl Config {
    pub(crate) fn new(layout: &Layout, servers: &Servers, options: &Options, host: Machine) -> Self {
        let by_socket = options.local == LocalConnection::Socket;
        let mut dcs = json!({
            "maximum_lag_on_failover": 1 << 20,
            "postgresql": {
                "use_pg_rewind": true,
                "use_slots": true,
                "parameters": {
                    "wal_log_hints": "on",
                    "max_connections": 50,
                    "shared_buffers": "32MB",
                    "wal_keep_size": "128MB",
                    RETRY: "100ms",
                },
            },
        });
        let shape = Shape::of(options);
        let nodes = shape.nodes.len();
        if nodes > 4 {
            // All replicas are copied at once, and each copy needs two senders and a slot of its own.
            merge(
                &mut dcs,
                json!({"postgresql": {"parameters": {"max_wal_senders": 3 * nodes, "max_replication_slots": 3 * nodes}}}),
            );
        }
        let cluster = shape.cluster_of(host);
        if shape.is_pair {
            merge(&mut dcs, json!({"slots": {SLOT: {"type": "physical", "cluster_type": "primary"}}}));
        }
        if cluster.scope == SECOND_SCOPE {
            let sources: Vec<_> = shape.sites[0].nodes.iter().map(|node| shape.host(*node)).collect();
            let section = json!({"host": sources.join(","), "port": 5432, "primary_slot_name": SLOT});
            merge(&mut dcs, json!({"standby_cluster": section}));
        }
        options.settings.change(&mut dcs);
        merge(&mut dcs, json!(hurried(options.timings)));
        Self {
            scope: cluster.scope,
            namespace: NAMESPACE,
            name: host.name,
            restapi: RestApi {
                listen: "0.0.0.0:8008".to_owned(),
                connect_address: format!("{}:8008", shape.host(host)),
            },
            etcd3: Etcd { hosts: etcd::addresses(&cluster) },
            bootstrap: Bootstrap {
                dcs,
                // The data need not survive a crash of the machine, so the first sync to disk would only take time.
                initdb: json!([
                    {"encoding": "UTF8"},
                    {"locale": "C.UTF-8"},
                    "data-checksums",
                    "no-sync",
                    // Each SCRAM login takes milliseconds, and observers and clients log in all the time.
                    {"auth-host": "md5"},
                ]),
            },
            postgresql: Postgresql {
                listen: "0.0.0.0:5432".to_owned(),
                connect_address: format!("{}:5432", shape.host(host)),
                data_dir: layout.on(host).data_dir(),
                bin_dir: servers.postgres_bin.clone(),
                pgpass: layout.on(host).home.join("pgpass"),
                use_unix_socket: by_socket,
                use_unix_socket_repl: by_socket,
                authentication: Authentication {
                    superuser: SUPERUSER,
                    replication: REPLICATION,
                    rewind: REWIND,
                },
                // Without it, pg_basebackup waits for the next checkpoint, which is spread over minutes.
                basebackup: json!([{"checkpoint": "fast"}, "no-sync"]),
                parameters: json!({
                    "unix_socket_directories": layout.on(host).socket_dir(),
                    // Servers are killed, never the machine. If each commit waited for the disk, whatever else uses it would stop the
                    // clients' writes for seconds, and the figures would be those of the disk.
                    "fsync": "off",
                    // PostgreSQL would compile pg_rewind's query, which takes longer than to run it.
                    "jit": "off",
                    // Files in the data directory are removed with it; segments in /dev/shm survive a SIGKILL.
                    "dynamic_shared_memory_type": "mmap",
                    // PostgreSQL's log is a file of its own, separate from Patroni's.
                    "logging_collector": "on",
                    "log_directory": layout.on(host).home,
                    "log_filename": "postgresql.log",
                    "log_rotation_age": 0,
                    "log_rotation_size": 0,
                    "log_line_prefix": "%m [%p] %q%u@%d %h ",
                }),
                pg_hba: pg_hba(&shape),
            },
            watchdog: options.watchdog.then(|| watchdog(&layout.on(host).watchdog())),
            tags: options.settings.by_node().remove(host.name),
        }
    }
}

impl CtlConfig {
    /// Returns the configuration, which is the same for every machine of a cluster.
    pub(crate) fn new(shape: &Shape) -> Self {
        Self { scope: shape.scope, namespace: NAMESPACE, etcd3: Etcd { hosts: etcd::addresses(shape) } }
    }
}

/// Returns the timings for the start. A new replica waits one or two rounds for its turn, and rounds of ten seconds
/// would take most of the start. Only `loop_wait` differs, so no lease changes when [`settled`] restores it.
fn hurried(timings: Timings) -> Timings {
    Timings { loop_wait: 1, ..timings }
}

/// A new replica asks for its slot before the leader has created it. By default it would ask again only after 5 s.
const RETRY: &str = "wal_retrieve_retry_interval";

/// Returns the change that gives a complete cluster its final settings.
pub(crate) fn settled(options: &Options) -> Value {
    let retry = &Value::from(options.settings.changes())["postgresql"]["parameters"][RETRY];
    // At the start, Patroni has stored the timings as it had adjusted them to the short `loop_wait`.
    let mut change = json!(options.timings);
    change["postgresql"] = json!({"parameters": {RETRY: retry}});
    change
}

/// Returns Patroni's configuration for the watchdog. With the driver `testing`, Patroni writes to a pipe what it would send to the kernel.
pub(crate) fn watchdog(device: &Path) -> Value {
    json!({"mode": "required", "driver": "testing", "device": device})
}

/// Returns who may connect: each user who can enter the folder of the socket, and clients over TCP with a password, from the node itself and the
/// lab's network. For a name, PostgreSQL looks up each client's address. The observer must see the servers without DNS, so its address comes first.
fn pg_hba(shape: &Shape) -> Vec<String> {
    let mut sources = vec!["127.0.0.1/32".to_owned()];
    if shape.has_names {
        sources.extend([format!("{}/32", Machine::MON.address), format!(".{}", dnsmasq::DOMAIN)]);
    } else {
        sources.push(Machine::NETWORK.to_owned());
    }
    let mut rules = vec!["local all all trust".to_owned(), "local replication all trust".to_owned()];
    for source in sources {
        rules.push(format!("host all all {source} md5"));
        rules.push(format!("host replication {} {source} md5", REPLICATION.username));
    }
    rules
}

pub(crate) fn config_file(layout: &Layout, host: Machine) -> PathBuf {
    layout.on(host).home.join("patroni.yml")
}

/// Returns the file with which `patronictl` finds a cluster.
pub(crate) fn ctl_file(layout: &Layout, cluster: &Shape) -> PathBuf {
    if cluster.scope == SCOPE { layout.patronictl_config() } else { layout.root().join("patronictl-b.yml") }
}

pub(crate) fn daemon(layout: &Layout, servers: &Servers, host: Machine) -> Daemon {
    Daemon {
        name: "patroni",
        host,
        program: servers.patroni_bin.join("patroni"),
        args: vec![config_file(layout, host).into()],
        needs_root: false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::EtcdMembers;

    fn json(options: &Options) -> String {
        let layout = Layout::of(&options.name);
        serde_json::to_string_pretty(&Config::new(&layout, &Servers::example(), options, Machine::PG1))
            .unwrap()
    }

    #[test]
    fn over_tcp_with_one_etcd() {
        insta::assert_snapshot!(json(&Options::default()));
    }

    #[test]
    fn over_the_socket_with_three_etcds_and_fast() {
        let options = Options {
            name: "two".parse().unwrap(),
            timings: Timings::FAST,
            local: LocalConnection::Socket,
            etcd: EtcdMembers::Three,
            ..Options::default()
        };
        insta::assert_snapshot!(json(&options));
    }

    #[test]
    fn patronictl_finds_every_etcd() {
        let config = |etcd| {
            serde_json::to_string(&CtlConfig::new(&Shape::of(&Options { etcd, ..Options::default() })))
                .unwrap()
        };
        insta::assert_snapshot!(
            config(EtcdMembers::One),
            @r#"{"scope":"netsplit","namespace":"/service/","etcd3":{"hosts":["10.88.0.20:2379"]}}"#
        );
        assert!(config(EtcdMembers::Three).contains("10.88.0.13:2379"));
    }
}
