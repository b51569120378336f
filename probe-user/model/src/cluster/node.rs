//! The machines of a cluster: nodes, and those of etcd and `HAProxy`. Code that enters a machine uses a [`Node`] for it, with or
//! without PostgreSQL.

use std::{fmt, iter, net::IpAddr, path::PathBuf};

use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::Target;

/// One PostgreSQL node under Patroni.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Node {
    /// The node's name, which is its member name in Patroni.
    #[schemars(regex(pattern = "^[^@]"))]
    pub name: String,
    /// The place where the node runs. netsplit cuts the node's network there, and watches its processes there.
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
    /// Patroni's log: the path of a file, or `journal:` and the name of Patroni's systemd unit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub patroni_log: Option<LogLocation>,
    /// Patroni's configuration file, or a folder with such files. The default is the path that the running Patroni process uses. If several
    /// Patronis run on the node's host, `data_dir` or this path says which one is the node's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub patroni_config: Option<PathBuf>,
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
            socket_dir: None,
            pgbouncer: None,
            data_dir: None,
            patroni_log: None,
            patroni_config: None,
        }
    }

    /// Returns the addresses at which the other nodes reach this node.
    pub fn addresses(&self) -> impl Iterator<Item = IpAddr> {
        let of_rest = self.rest_address.filter(|address| *address != self.address);
        iter::once(self.address).chain(of_rest)
    }

    /// Returns the systemd unit that probably runs a server: the one that Patroni's log belongs to, or else the usual one.
    pub fn unit(&self, server: Server) -> String {
        match &self.patroni_log {
            Some(LogLocation::Journal(unit)) if server == Server::Patroni => unit.clone(),
            _ => format!("{}.service", server.to_string().to_lowercase()),
        }
    }
}

fn default_postgres_port() -> u16 {
    5432
}

fn default_rest_port() -> u16 {
    8008
}

/// A log file, or a unit whose output systemd keeps in its journal: `journal:patroni.service`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub enum LogLocation {
    File(PathBuf),
    Journal(String),
}

const JOURNAL: &str = "journal:";

impl From<String> for LogLocation {
    fn from(text: String) -> Self {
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
            Self::File(path) => path.display().fmt(f),
            Self::Journal(unit) => write!(f, "{JOURNAL}{unit}"),
        }
    }
}

/// A machine on which etcd or `HAProxy` runs. Scenarios and policies name it as they name nodes.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Machine {
    /// The machine's name.
    #[schemars(regex(pattern = "^[^@]"))]
    name: String,
    /// The place where the machine runs. netsplit cuts the machine's network there, and stops and starts its servers there.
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
}

impl Server {
    /// Every server.
    pub const ALL: [Self; 4] = [Self::Postgres, Self::Patroni, Self::Etcd, Self::Haproxy];

    /// Returns the machine that runs only this server, in a lab with one etcd.
    pub fn own_machine(self) -> Option<&'static str> {
        match self {
            Self::Postgres | Self::Patroni => None,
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
        })
    }
}
