//! The kinds of system, and in what they differ.
//!
//! Code that serves every system reads a kind's [`Profile`], and does not ask which kind it is.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{System, SystemFacts};
use crate::{
    clients::{ClientOrder, DeclaredClient, Does},
    cluster::{Inventory, Server},
    libpq::{self, Mistake},
    policy::Roles,
};

/// How netsplit watches a cluster, and writes to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DeclaredKind {
    /// By the commands in the table.
    Commands,
    /// By SQL. The cluster is PostgreSQL under another manager than Patroni.
    Postgres,
}

/// The kind of a cluster. It selects the observers, the clients and the rules of health.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SystemKind {
    /// PostgreSQL under Patroni.
    #[default]
    Patroni,
    /// PostgreSQL under another manager.
    Postgres,
    /// A system that commands describe.
    Commands,
    /// The inventory has only nodes.
    Nodes,
}

/// Returns the built-in clients, and then these declared ones, for a run that begins with these roles.
type PlanClients = fn(&Inventory, &[DeclaredClient], &Roles) -> Result<Vec<ClientOrder>, String>;

/// What a kind of system has.
#[derive(Debug)]
pub struct Profile {
    /// The kind's name in reports.
    pub word: &'static str,
    /// What shows which node leads.
    pub lead: Lead,
    /// The servers that netsplit knows without `[system.server]`.
    pub servers: &'static [Server],
    /// Whether observers watch it over the network, from the observer's place.
    pub is_watched_from_outside: bool,
    /// Whether only the clients beside the nodes show which nodes are writable.
    pub is_probed_by_writes: bool,
    /// Whether a follower replays the leader's log. It can show a commit before the leader does, and catches up by itself.
    pub replays_a_log: bool,
    /// The parts that its inventory can have, beside those of every kind.
    pub tables: &'static [&'static str],
    /// The keys of `[[node]]` that mean nothing to it.
    pub(crate) unused_keys: &'static [&'static str],
    pub(crate) clients: PlanClients,
    /// Checks a client's connection string. Commands read one as they like.
    pub(crate) check_connect: fn(&str, Does) -> Option<Mistake>,
    /// The options that make a lab of it.
    pub lab_option: &'static str,
    /// What a message calls its nodes, after their number.
    pub nodes: &'static str,
    /// The names of the time spans that scenarios can compute with.
    pub spans: &'static [&'static str],
    /// Why netsplit can see nothing of it, if that is so.
    pub unwatched: Option<&'static str>,
    /// What a message calls a node, to tell it from other machines.
    pub a_node: &'static str,
    /// The machines of its lab, besides the nodes.
    pub lab_machines: &'static [&'static str],
    /// The fix for a client that does not write steadily.
    pub slow_client: &'static str,
    /// The fix for a member of which it is unknown whether it is writable.
    pub unseen_member: Option<&'static str>,
}

/// What shows which node leads, with the words for it.
#[derive(Debug)]
pub struct Lead {
    /// Whether a key in a configuration store shows it. Otherwise each node says its own role.
    pub is_in_store: bool,
    /// What a leader has.
    pub name: &'static str,
    /// What a leader does. A node keeps a key for a while, also without power.
    pub does: &'static str,
    /// Why `@leader` means no node.
    pub no_leader: &'static str,
    /// Why `@old-leader` means no node.
    pub no_old_leader: &'static str,
    /// Why `@new-leader` means no node.
    pub no_new_leader: &'static str,
}

const COMMANDS: Profile = Profile {
    word: "commands",
    lead: Lead {
        is_in_store: false,
        name: "the lead",
        does: "leads",
        no_leader: "no node leads",
        no_old_leader: "no node led before",
        no_new_leader: "no other node has led since",
    },
    servers: &[],
    is_watched_from_outside: false,
    is_probed_by_writes: true,
    replays_a_log: false,
    tables: &[],
    unused_keys: &["rest_port", "postgres_port"],
    clients: Inventory::clients_by_commands,
    check_connect: |_, _| None,
    lab_option: "--system FILE",
    nodes: "nodes",
    spans: &["failover"],
    unwatched: None,
    a_node: "a node",
    lab_machines: &["mon"],
    slow_client: "Use a `write` that starts faster, raise `timeout` in [system], or use a machine with less load",
    unseen_member: None,
};

const NODES: Profile =
    Profile { word: "only nodes", spans: &[], unwatched: Some("the inventory has only nodes"), ..COMMANDS };

const POSTGRES: Profile = Profile {
    word: "postgres",
    servers: &[Server::Postgres, Server::Haproxy],
    is_watched_from_outside: true,
    is_probed_by_writes: false,
    replays_a_log: true,
    tables: &["[postgres]", "[haproxy]"],
    unused_keys: &["rest_port"],
    clients: Inventory::clients_by_sql,
    check_connect: |connect, does| libpq::check(connect, does).err(),
    nodes: "nodes of PostgreSQL without Patroni",
    slow_client: "Check its route with `netsplit doctor --cluster`, and the load of its machine",
    unseen_member: Some("the inventory needs a [[node]] with its `socket_dir` for each member"),
    ..COMMANDS
};

const PATRONI: Profile = Profile {
    word: "patroni",
    lead: Lead {
        is_in_store: true,
        name: "the leader key",
        does: "has the leader key",
        no_leader: "the leader key is not held",
        no_old_leader: "no node held the leader key before",
        no_new_leader: "no other node has held the leader key since",
    },
    servers: &Server::ALL,
    tables: &["[postgres]", "[haproxy]", "[timings]", "[patroni]", "[etcd]", "citus_group"],
    unused_keys: &[],
    lab_option: "--lab fast",
    nodes: "nodes under Patroni",
    spans: &["ttl", "loop_wait", "retry_timeout", "failover"],
    a_node: "a node with PostgreSQL",
    lab_machines: &["dcs", "ha", "mon"],
    ..POSTGRES
};

impl Profile {
    /// Returns whether netsplit knows this server without `[system.server]`.
    pub fn knows(&self, server: Server) -> bool {
        self.servers.contains(&server)
    }

    /// Returns whether its inventory can have this part, such as `[postgres]`.
    pub fn has(&self, table: &str) -> bool {
        self.tables.contains(&table)
    }
}

impl SystemKind {
    pub fn profile(self) -> &'static Profile {
        match self {
            Self::Patroni => &PATRONI,
            Self::Postgres => &POSTGRES,
            Self::Commands => &COMMANDS,
            Self::Nodes => &NODES,
        }
    }
}

impl From<DeclaredKind> for SystemKind {
    fn from(kind: DeclaredKind) -> Self {
        match kind {
            DeclaredKind::Commands => Self::Commands,
            DeclaredKind::Postgres => Self::Postgres,
        }
    }
}

impl System {
    pub fn profile(&self) -> &'static Profile {
        SystemKind::from(self.kind).profile()
    }
}

impl Inventory {
    pub fn kind(&self) -> SystemKind {
        match &self.system {
            Some(system) => system.kind.into(),
            None if self.timings.is_none() => SystemKind::Nodes,
            None => SystemKind::Patroni,
        }
    }

    pub fn profile(&self) -> &'static Profile {
        self.kind().profile()
    }

    /// Returns what a record says of the system. It says nothing there of Patroni.
    pub fn system_facts(&self) -> Option<SystemFacts> {
        let kind = self.kind();
        if kind == SystemKind::Patroni {
            return None;
        }
        let witnesses = self.witnesses().to_vec();
        let Some(system) = &self.system else {
            // The inventory has only nodes.
            return Some(SystemFacts {
                kind,
                name: None,
                failover: None,
                every: None,
                groups: Vec::new(),
                witnesses,
                roles: false,
                writes: false,
                reads: false,
                fencing: false,
            });
        };
        // netsplit needs no commands for PostgreSQL.
        let by_sql = kind == SystemKind::Postgres;
        Some(SystemFacts {
            kind,
            name: system.name.clone(),
            failover: Some(system.failover),
            every: system.every,
            groups: system.groups.clone(),
            witnesses,
            roles: by_sql || system.role.is_some(),
            writes: by_sql || system.write.is_some() || system.driver.is_some(),
            reads: by_sql || system.read.is_some(),
            fencing: system.fencing,
        })
    }
}
