//! What an agent reads on one machine. **Invariant: it has no password and no key.**

use std::{
    collections::BTreeMap,
    net::{IpAddr, SocketAddr},
};

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::{Endpoint, HbaLine, HbaLogin};
use netsplit_core::cluster::{HaproxyConfig, Server, Store};

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct MachineFacts {
    pub addresses: Vec<IpAddr>,
    /// The TCP sockets that listen.
    pub listening: Vec<SocketAddr>,
    pub udp_ports: Vec<u16>,
    /// The servers of `[system]` that do not run.
    pub stopped: Vec<Server>,
    /// The addresses that this machine finds for the names in the other fields.
    pub names: BTreeMap<String, Vec<IpAddr>>,
    /// On a node under Patroni: its configuration, or why that cannot be read.
    pub patroni: Option<Result<PatroniFacts, String>>,
    pub hba: Option<Hba>,
    /// The members of the configuration store, if this machine could find them out.
    pub store_members: Vec<StoreMember>,
    pub haproxies: Vec<HaproxyConfig>,
    /// The hosts of each database of a pgbouncer. The list of a database is empty if it has only Unix sockets.
    pub pooled: Vec<Vec<Endpoint>>,
    /// The hosts of each connection string of the request, or why it cannot be read.
    pub routes: Vec<Result<Vec<Endpoint>, String>>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct PatroniFacts {
    pub own: Member,
    /// All members as the store lists them. Only the leader is asked for them.
    pub members: BTreeMap<String, Member>,
    /// The keys of the dynamic configuration on which paths depend, if it could be read.
    pub dynamic: Option<Map<String, Value>>,
    pub replication: Option<HbaLogin>,
    /// `None` if Patroni never rewinds this node.
    pub rewind: Option<HbaLogin>,
    pub rest: RestAccess,
    pub store: StoreClient,
}

/// What a Patroni publishes about its node.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Member {
    pub postgres: Option<Endpoint>,
    pub rest: Option<Endpoint>,
    /// `None` if they are unknown.
    pub tags: Option<Map<String, Value>>,
    pub is_leader: bool,
}

/// Whom a Patroni's REST API admits, and what this Patroni shows to the others.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct RestAccess {
    pub allowlist: Vec<String>,
    pub wants_certificate: ClientCertificate,
    pub shows_certificate: bool,
}

/// The requests that need a client certificate: Patroni's `restapi.verify_client`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ClientCertificate {
    #[default]
    Never,
    ForChanges,
    Always,
}

/// How a Patroni reaches its configuration store.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct StoreClient {
    pub kind: Option<Store>,
    pub endpoints: Vec<Endpoint>,
    /// Whether the node also connects to each member, at the endpoints that the member advertises.
    pub uses_members: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct StoreMember {
    pub for_clients: Vec<Endpoint>,
    pub for_peers: Vec<Endpoint>,
    /// The endpoint for peers on which the member listens only while it leads the store.
    pub as_leader: Option<Endpoint>,
}

/// A node's `pg_hba.conf`, as it is on the disk.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Hba {
    pub lines: Vec<HbaLine>,
    /// Whether the file may have changed since PostgreSQL loaded it.
    pub is_changed: bool,
    pub is_of_primary: bool,
}
