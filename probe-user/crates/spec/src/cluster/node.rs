//! The machines of a cluster: nodes, and those of etcd and `HAProxy`. Code that enters a machine uses a [`Node`] for it, with or
//! without PostgreSQL.

use std::{collections::BTreeMap, fmt, iter, net::IpAddr, path::PathBuf};

use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::Target;
use crate::system::{ServerSpec, Word};

/// One node of the cluster.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Node {
    /// The node's name. Under Patroni, it is its member name.
    #[schemars(regex(pattern = "^[^@]"))]
    pub name: String,
    /// The host where the node runs. netsplit cuts the node's network there, and watches its processes there.
    pub transport: Target,
    /// The IP address at which the other nodes reach this node.
    pub address: IpAddr,
    /// PostgreSQL's TCP port.
    #[serde(default = "default_postgres_port")]
    pub postgres_port: u16,
    /// The port of Patroni's REST API.
    #[serde(default = "default_rest_port")]
    pub rest_port: u16,
    /// The IP address of Patroni's REST API, if it is not `address`. Rules that name the node mean both addresses.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rest_address: Option<IpAddr>,
    /// The DNS names by which Patroni reaches this node: those in its `connect_address`. A certificate for one of them, or for `name`, is
    /// the node's.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub host_names: Vec<String>,
    /// The folder of PostgreSQL's Unix socket. netsplit watches PostgreSQL through it during a cut, because no cut affects this
    /// socket.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub socket_dir: Option<PathBuf>,
    /// The Unix socket of the node's pgbouncer, such as `/run/postgresql/.s.PGSQL.6432`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pgbouncer: Option<PathBuf>,
    /// PostgreSQL's data directory.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub data_dir: Option<PathBuf>,
    /// Patroni's log: the path of a file, `journal:` and the name of Patroni's systemd unit, `/dev/stderr` for the output of a container, or
    /// `kubectl` for that of a pod.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub patroni_log: Option<LogLocation>,
    /// Patroni's configuration file, or a folder with such files. The default is the path that the running Patroni process uses. If several
    /// Patronis run on the node's host, `data_dir` or this path says which one is the node's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub patroni_config: Option<PathBuf>,
    /// The folder in which the commands of `[system]` run on this node. They get it as `NETSPLIT_DIR`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dir: Option<PathBuf>,
    /// The servers that only this node has, and the keys in which its servers differ from `[system.server]`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub server: BTreeMap<Word, ServerSpec>,
}

impl Node {
    /// Returns a node with the usual ports, of which nothing else is known.
    pub fn new(name: &str, transport: Target, address: IpAddr) -> Self {
        Self {
            name: name.to_owned(),
            transport,
            address,
            postgres_port: default_postgres_port(),
            rest_port: default_rest_port(),
            rest_address: None,
            host_names: Vec::new(),
            socket_dir: None,
            pgbouncer: None,
            data_dir: None,
            patroni_log: None,
            patroni_config: None,
            dir: None,
            server: BTreeMap::new(),
        }
    }

    /// Returns the addresses at which the other nodes reach this node.
    pub fn addresses(&self) -> impl Iterator<Item = IpAddr> {
        let of_rest = self.rest_address.filter(|address| *address != self.address);
        iter::once(self.address).chain(of_rest)
    }

    /// Returns the names that its certificates may have.
    pub fn certified_names(&self) -> Vec<String> {
        iter::once(&self.name).chain(&self.host_names).cloned().collect()
    }

    /// Returns the ports of PostgreSQL and of Patroni.
    pub(crate) fn ports(&self) -> [u16; 2] {
        [self.postgres_port, self.rest_port]
    }

    /// Returns the port of its pgbouncer, which ends the name of the socket. Without one, returns the usual port.
    pub fn pgbouncer_port(&self) -> u16 {
        const USUAL: u16 = 6432;
        self.pgbouncer.as_ref().and_then(|socket| socket.extension()?.to_str()?.parse().ok()).unwrap_or(USUAL)
    }

    /// Returns the systemd unit that probably runs a server: the one that Patroni's log belongs to, or else the usual one.
    pub fn unit(&self, server: Server) -> String {
        match &self.patroni_log {
            Some(LogLocation::Journal(unit)) if server == Server::Patroni => unit.clone(),
            _ => self
                .described(server)
                .and_then(ServerSpec::service)
                .unwrap_or_else(|| format!("{}.service", server.word())),
        }
    }
}

fn default_postgres_port() -> u16 {
    5432
}

fn default_rest_port() -> u16 {
    8008
}

/// The place of a log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub enum LogLocation {
    File(PathBuf),
    /// A unit whose output systemd keeps in its journal: `journal:patroni.service`.
    Journal(String),
    /// The output of the database's container in a pod: `kubectl`. The controller reads it.
    Kubectl,
}

const JOURNAL: &str = "journal:";
const KUBECTL: &str = "kubectl";

impl From<String> for LogLocation {
    fn from(text: String) -> Self {
        if text == KUBECTL {
            return Self::Kubectl;
        }
        text.strip_prefix(JOURNAL)
            .map_or_else(|| Self::File(text.clone().into()), |unit| Self::Journal(unit.to_owned()))
    }
}

impl From<LogLocation> for String {
    fn from(log: LogLocation) -> Self {
        log.to_string()
    }
}

impl fmt::Display for LogLocation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Kubectl => f.write_str(KUBECTL),
            Self::File(path) if path.as_os_str() == KUBECTL => write!(f, "./{KUBECTL}"),
            Self::File(path) => path.display().fmt(f),
            Self::Journal(unit) => write!(f, "{JOURNAL}{unit}"),
        }
    }
}

/// A machine on which the store or `HAProxy` runs. Scenarios and policies name it as they name nodes.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Machine {
    /// The machine's name.
    #[schemars(regex(pattern = "^[^@]"))]
    name: String,
    /// The host where the machine runs. netsplit cuts the machine's network there, and stops and starts its servers there.
    transport: Target,
    /// The IP address at which the nodes reach the machine.
    address: IpAddr,
}

impl From<&Node> for Machine {
    fn from(node: &Node) -> Self {
        Self { name: node.name.clone(), transport: node.transport.clone(), address: node.address }
    }
}

/// Writes machines as a file has them, for `#[serde(with)]`.
pub(super) fn serialize<S: Serializer>(machines: &[Node], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(machines.iter().map(Machine::from))
}

/// Reads what [`serialize`] writes.
pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<Node>, D::Error> {
    let machines = Vec::<Machine>::deserialize(deserializer)?;
    Ok(machines.into_iter().map(|one| Node::new(&one.name, one.transport, one.address)).collect())
}

/// A server program of the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Server {
    /// PostgreSQL. Its first process is the postmaster.
    Postgres,
    /// Patroni.
    Patroni,
    /// One member of etcd.
    Etcd,
    /// `HAProxy`.
    Haproxy,
    /// A server of `[system.server]`, by its name there.
    #[serde(untagged)]
    Named(Word),
}

impl Server {
    /// The words for the servers that need no description.
    pub const WORDS: [(&'static str, Self); 5] = [
        ("postgres", Self::Postgres),
        ("postmaster", Self::Postgres),
        ("patroni", Self::Patroni),
        ("etcd", Self::Etcd),
        ("haproxy", Self::Haproxy),
    ];

    /// The pooler on a node. It needs no description if the node has the key `pgbouncer`.
    pub const PGBOUNCER: Self = Self::Named(Word::PGBOUNCER);

    /// The server that moves a virtual address. It needs no description if the cluster has such an address.
    pub const KEEPALIVED: Self = Self::Named(Word::KEEPALIVED);

    /// Returns the server with this name.
    pub fn named(name: Word) -> Self {
        Self::WORDS
            .iter()
            .find(|(word, _)| *word == name.as_str())
            .map_or(Self::Named(name), |(_, server)| *server)
    }

    /// Returns the server's name in files.
    pub fn word(&self) -> &str {
        match self {
            Self::Named(name) => name.as_str(),
            known => Self::WORDS.iter().find(|(_, server)| server == known).map_or("", |(word, _)| word),
        }
    }

    /// The servers that need no description.
    pub const ALL: [Self; 4] = [Self::Postgres, Self::Patroni, Self::Etcd, Self::Haproxy];

    /// Returns the machine that runs only this server, in a lab with one etcd.
    pub fn own_machine(self) -> Option<&'static str> {
        match self {
            Self::Postgres | Self::Patroni | Self::Named(_) => None,
            Self::Etcd => Some("dcs"),
            Self::Haproxy => Some("ha"),
        }
    }
}

impl fmt::Display for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Postgres => "PostgreSQL",
            Self::Patroni => "Patroni",
            Self::Etcd => "etcd",
            Self::Haproxy => "HAProxy",
            Self::Named(name) => name.as_str(),
        })
    }
}
