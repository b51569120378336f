//! How the cluster's servers are reached, and from where.

use std::{collections::BTreeMap, net::SocketAddr, path::PathBuf};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    Node, Target,
    node::{self, Machine},
};

/// The host from which netsplit watches the cluster over the network.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Observer {
    /// The host where netsplit's probes start. Its client writes start here, too, unless `client.from` names another location.
    pub transport: Target,
}

/// The login for PostgreSQL, over TCP and over the Unix socket.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Postgres {
    /// The PostgreSQL role. It needs the right to create the schema `netsplit` with one table, and to write to this table. With the role
    /// `pg_read_all_stats`, it sees which standbys stream.
    pub user: String,
    /// The role's password.
    pub password: String,
    /// The database that netsplit connects to.
    pub database: String,
}

/// How an application connects to the cluster. netsplit's client connects in the same way.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Client {
    /// The application's connection string in libpq's format. It names one or several hosts, a virtual address, pgbouncer or
    /// `HAProxy`. The user, the password and the database are optional. If it is empty, netsplit writes nothing.
    pub connect: String,
    /// The host where the application runs. The default is the observer's host.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<Target>,
}

impl Client {
    /// Returns the connection string, or only a remark if it contains a password.
    pub fn without_password(&self) -> String {
        without_password(&self.connect)
    }
}

/// The remark that stands for a connection string with a password.
pub(crate) const NOT_KEPT: &str = "(not kept, because it contains a password)";

/// Returns a connection string, or only a remark if it contains a password.
pub(crate) fn without_password(connect: &str) -> String {
    let login = connect.split_once("://").and_then(|(_, rest)| rest.rsplit_once('@')).map(|(login, _)| login);
    let contains = connect.contains("password") || login.is_some_and(|login| login.contains(':'));
    if contains { NOT_KEPT.to_owned() } else { connect.to_owned() }
}

/// Files in PEM format for TLS connections.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Certificates {
    /// The certificate of the authority that signed the servers' certificates. The default is the one in Patroni's configuration, or else
    /// those that the system trusts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cacert: Option<PathBuf>,
    /// The client certificate that netsplit shows to the servers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cert: Option<PathBuf>,
    /// The private key of the client certificate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<PathBuf>,
    /// Whether netsplit accepts every certificate of Patroni, of etcd and of an application's probe, and sends their passwords to
    /// whoever answers. It does not apply to PostgreSQL. The default is `false`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub insecure: bool,
}

/// The members of the configuration store. netsplit watches etcd 3 itself, and every other store through Patroni's REST API.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EtcdEndpoints {
    /// One for each member: a client URL of etcd, such as `https://10.88.0.20:2379`, or `ADDRESS:PORT` with another store.
    #[schemars(inner(regex(pattern = "^https?://|:[0-9]+$")))]
    pub endpoints: Vec<String>,
    /// The DNS names by which Patroni reaches the members of etcd. With a login, a member's certificate must be for one of them, or for
    /// the host of its endpoint.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub host_names: Vec<String>,
    /// The login for etcd. The default is Patroni's own login, which the agent reads from Patroni's configuration on its host.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub login: Option<Login>,
    /// The machines of the store that netsplit may enter, except nodes. Rules can be put there, and steps can stop etcd there.
    #[serde(default, with = "node", skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "Vec<Machine>")]
    pub on: Vec<Node>,
}

/// A user's name and password.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Login {
    /// The user's name.
    pub user: String,
    /// The user's password.
    pub password: String,
}

impl EtcdEndpoints {
    pub fn at(endpoints: Vec<String>) -> Self {
        Self { endpoints, ..Self::default() }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.endpoints.is_empty() && self.on.is_empty()
    }
}

/// `HAProxy`: its addresses for clients, and where netsplit reads its view of the nodes.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HaproxyEndpoints {
    /// The address and port where clients reach the primary.
    pub primary: SocketAddr,
    /// The address and port where clients reach a replica.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replica: Option<SocketAddr>,
    /// The path of `HAProxy`'s admin socket (`stats socket`) on the machine with `HAProxy`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stats_socket: Option<PathBuf>,
    /// The URL of `HAProxy`'s statistics (`stats uri`) on the machine with `HAProxy`, such as `http://127.0.0.1:7000/`. netsplit uses it
    /// if there is no `stats_socket`. If it needs a login, the agent there reads `stats auth` in `haproxy.cfg`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(regex(pattern = "^http://"))]
    pub stats_url: Option<String>,
    /// The name of each proxy in `HAProxy`'s configuration, by the role that it leads to: `primary` or `replica`.
    pub proxies: BTreeMap<String, String>,
    /// The node behind each server in `HAProxy`'s configuration, if the server does not have its node's name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub servers: BTreeMap<String, String>,
    /// The machines on which `HAProxy` runs. Steps can stop `HAProxy` there, and rules can cut these machines. netsplit records the
    /// statistics of each, and expectations use those of the first one. Without any, the observer's machine counts as the first.
    #[serde(default, with = "node", skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "Vec<Machine>")]
    pub on: Vec<Node>,
}

impl HaproxyEndpoints {
    /// Returns an `HAProxy` of which nothing else is known.
    pub fn at(primary: SocketAddr) -> Self {
        Self {
            primary,
            replica: None,
            stats_socket: None,
            stats_url: None,
            proxies: BTreeMap::new(),
            servers: BTreeMap::new(),
            on: Vec::new(),
        }
    }
}
