//! What an agent reads on one machine. **Invariant: it has no key, and no password but that of a client for `--login`.**

use std::{
    collections::BTreeMap,
    net::{IpAddr, SocketAddr},
    time::Duration,
};

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::{ClientRoute, Endpoint, FailedLogin, Fingerprint, HbaLine, HbaLogin, Pooler};
use crate::events::{ClusterView, CommandResult, NodeRole, Standbys, TimelineHistory};
use netsplit_spec::cluster::{HaproxyConfig, Server, StandbySection, Store, replayed_hosts};

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct MachineFacts {
    pub addresses: Vec<IpAddr>,
    /// The TCP sockets that listen.
    pub listening: Vec<SocketAddr>,
    /// The ports at which connections pile up, because their server does not take them.
    pub congested_ports: Vec<u16>,
    pub udp_ports: Vec<u16>,
    /// On a node of a system with `links`: what that command has printed, or why it has failed.
    pub links: Option<Result<String, String>>,
    /// The same for `warnings`.
    pub warnings: Option<Result<String, String>>,
    /// On a node of a system of commands with `ready`: how that has ended.
    pub ready: Option<CommandResult>,
    /// On a node of a system of commands with `role`: its role in each group.
    pub roles: Vec<NodeRole>,
    /// The servers that are seen not to run: those of `[system]`, or else all that a cluster under Patroni can have.
    pub stopped: Vec<Server>,
    /// The addresses that this machine finds for the names in the other fields.
    pub names: BTreeMap<String, Vec<IpAddr>>,
    /// On a node under Patroni: its configuration, or why that cannot be read.
    pub patroni: Option<Result<PatroniFacts, String>>,
    /// On a node with PostgreSQL: what it says, or why netsplit cannot ask it.
    pub postgres: Option<Result<PostgresFacts, String>>,
    /// The words with which that PostgreSQL has refused Patroni's own login.
    pub refusal_of_patroni: Option<String>,
    /// The logins that have failed from this machine in earlier calls.
    pub failed_logins: Vec<FailedLogin>,
    /// The members of the configuration store, if this machine could find them out.
    pub store_members: Vec<StoreMember>,
    /// Why the store is not healthy, if each member that has answered this machine says so. The reason can be empty.
    pub store_trouble: Option<String>,
    pub haproxies: Vec<HaproxyConfig>,
    pub proxy_checks: ProxyChecks,
    pub poolers: Vec<Pooler>,
    /// Each connection string of the request, or why it cannot be read.
    pub routes: Vec<Result<ClientRoute, String>>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct PatroniFacts {
    pub own: Member,
    /// `None` if it has not answered.
    pub status: Option<NodeStatus>,
    /// All members as the store lists them. Only the leader is asked for them.
    pub members: BTreeMap<String, Member>,
    /// Their roles and states, from the same answer.
    pub list: Option<ClusterView>,
    /// The keys of the dynamic configuration on which paths depend, if it could be read.
    pub dynamic: Option<Map<String, Value>>,
    pub replication: Option<HbaLogin>,
    /// `None` if Patroni never rewinds this node.
    pub rewind: Option<HbaLogin>,
    /// The login with which a standby copies permanent logical slots, if the cluster has some.
    pub for_slots: Option<HbaLogin>,
    /// Its logins to its own PostgreSQL.
    pub local_logins: Vec<LocalLogin>,
    /// The name and the password of each user that has a password in the configuration.
    pub passwords: BTreeMap<PatroniUser, Fingerprint>,
    /// Whether it starts a program when the node's role changes.
    pub has_callback: bool,
    pub rest: RestAccess,
    pub store: StoreClient,
}

/// A user with which Patroni logs in to another node's PostgreSQL.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum PatroniUser {
    Replication,
    /// The user for `pg_rewind`, or else the superuser. It also copies logical slots.
    Rewind,
}

impl PatroniUser {
    pub const ALL: [Self; 2] = [Self::Replication, Self::Rewind];

    pub fn making(login: &HbaLogin) -> Self {
        if login.database.is_none() { Self::Replication } else { Self::Rewind }
    }
}

/// Whether a password in Patroni's configuration fits the verifier of its role.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PasswordMatch {
    Right,
    Wrong,
    /// It fits, but Patroni still uses an earlier one that does not.
    NotReloaded,
}

/// The key of [`PatroniFacts::dynamic`] with the permanent physical slots that the cluster has as a primary one.
pub const PRIMARY_SLOTS: &str = "slots_of_a_primary";

impl PatroniFacts {
    /// Returns the login that it makes as this user, if it makes one.
    pub fn login_of(&self, user: PatroniUser) -> Option<&HbaLogin> {
        match user {
            PatroniUser::Replication => self.replication.as_ref(),
            PatroniUser::Rewind => self.rewind.as_ref().or(self.for_slots.as_ref()),
        }
    }

    /// Returns the names in [`PRIMARY_SLOTS`], if the dynamic configuration is known.
    pub fn slots_of_a_primary(&self) -> Option<Vec<&str>> {
        Some(
            self.dynamic.as_ref()?.get(PRIMARY_SLOTS)?.as_array()?.iter().filter_map(Value::as_str).collect(),
        )
    }

    /// Returns how the cluster replays another one, if it is known to be a standby cluster.
    pub fn standby_section(&self) -> Option<StandbySection> {
        let dynamic = self.dynamic.as_ref().filter(|dynamic| replayed_hosts(dynamic).is_some())?;
        Some(StandbySection::read(&dynamic["standby_cluster"]))
    }

    /// Returns the section that netsplit has kept at the cluster's promotion.
    pub fn former_section(&self) -> Option<StandbySection> {
        self.dynamic.as_ref()?.get(StandbySection::FORMER).map(StandbySection::read)
    }
}

/// What a Patroni publishes about its node.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Member {
    pub postgres: Option<Endpoint>,
    pub rest: Option<Endpoint>,
    /// `None` if they are unknown.
    pub tags: Option<Map<String, Value>>,
    pub is_leader: bool,
    /// Whether it is a synchronous standby, or a voter of quorum commit.
    pub is_synchronous: bool,
}

/// What a Patroni answers to `GET /patroni`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "each is an answer of its own")]
pub struct NodeStatus {
    /// Whether its PostgreSQL runs, and answers.
    pub is_running: bool,
    pub is_paused: bool,
    /// Whether it requires a watchdog, and cannot use it.
    pub has_failed_watchdog: bool,
    /// Whether it has read the store within `ttl`.
    pub has_store: bool,
    pub timeline: Option<u64>,
    /// The end of its WAL, in bytes.
    pub position: Option<u64>,
}

/// Whom a Patroni's REST API admits, and what this Patroni shows to the others.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct RestAccess {
    pub allowlist: Vec<String>,
    pub wants_certificate: ClientCertificate,
    pub shows_certificate: bool,
    pub wants_login: Option<Fingerprint>,
    pub shows_login: Option<Fingerprint>,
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
    /// A learner of etcd gets all data, and has no vote.
    pub is_learner: bool,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct LocalLogin {
    pub login: HbaLogin,
    /// The addresses from which it may come. `None` stands for the Unix socket.
    pub sources: Vec<Option<IpAddr>>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "each is an answer of its own")]
pub struct PostgresFacts {
    pub is_primary: bool,
    pub start_time: String,
    /// Whether `default_transaction_read_only` is on.
    pub is_read_only: bool,
    /// Whether it streams from another server.
    pub is_receiving: bool,
    /// What the check of health needs. The observers' own query reads it.
    #[serde(default)]
    pub wal: WalFacts,
    /// The bytes of WAL that each of its standbys lacks.
    pub lags: BTreeMap<String, u64>,
    /// The bytes of WAL that it has received as a standby, and not replayed.
    pub not_replayed: u64,
    pub physical_slots: Vec<String>,
    pub system_identifier: String,
    /// The valid lines of `pg_hba.conf`, as it is on the disk.
    pub lines: Vec<HbaLine>,
    /// The first line with which PostgreSQL would not start, in words.
    pub hba_mistake: Option<String>,
    /// Whether the file may have changed since PostgreSQL loaded it.
    pub is_hba_changed: bool,
    /// A hash of `pg_hba.conf` and `pg_ident.conf`. `None` if PostgreSQL has not loaded them since their last change.
    pub hba_hash: Option<String>,
    /// A number for each role that changes with the role, for example with its password.
    pub role_versions: BTreeMap<String, String>,
    /// Whether it reports its role at a login, as PostgreSQL does since version 14.
    pub reports_role: bool,
    /// The value of `listen_addresses` that waits for a restart.
    pub next_listen: Option<String>,
    /// The roles that can log in to a database.
    pub users: Vec<String>,
    /// The roles that may replicate.
    pub replicators: Vec<String>,
    /// Those that lack a right that `pg_rewind` needs in the database `postgres`.
    pub without_rewind: Vec<String>,
    pub without_password: Vec<String>,
    /// Those whose password is past its `VALID UNTIL`. That does not stop a login without a password.
    pub expired: Vec<String>,
    /// Those whose password is stored for MD5, which SCRAM cannot check.
    pub with_md5: Vec<String>,
    /// How the passwords of this node's Patroni fit this server's roles. A user is missing if netsplit could not compare them.
    #[serde(default)]
    pub passwords: BTreeMap<PatroniUser, PasswordMatch>,
}

/// How long a standby may get no further while its source is ahead.
pub const STANDSTILL: Duration = Duration::from_secs(3);

/// Which WAL a PostgreSQL has, and who streams it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct WalFacts {
    pub timeline: u32,
    /// `None` on timeline 1, and if the file cannot be read.
    pub history: Option<TimelineHistory>,
    pub standbys: Standbys,
    /// Whether it has replayed more WAL than the server from which it streams has.
    pub is_ahead_of_source: bool,
    /// Its standbys that have received nothing for [`STANDSTILL`], although it has more WAL.
    pub standing_standbys: Vec<String>,
}

/// What the running `HAProxy` says of its health checks.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum ProxyChecks {
    /// It has neither an admin socket that netsplit can use, nor a page that shows the servers of its file in service.
    #[default]
    Unread,
    Silent,
    Read(Vec<ServerCheck>),
}

/// The last health check of a server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerCheck {
    pub backend: String,
    pub server: String,
    pub answer: CheckAnswer,
    /// `HAProxy`'s own words, such as `L7STS 503`.
    pub status: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CheckAnswer {
    /// The server is up, and gets clients.
    Passes,
    /// The server is down, because its node lacks the role that the check asks for.
    OtherRole,
    /// The answer is none of Patroni's.
    Broken,
}
