//! What an agent finds out about a cluster, for `netsplit discover`.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    net::{IpAddr, SocketAddr},
    path::{Path, PathBuf},
    time::Duration,
};

use serde::{Deserialize, Serialize};

use netsplit_spec::cluster::{HaproxyConfig, Inventory, Node, Protected, Target};

/// What an agent found out about a cluster. It has no password.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Discovered {
    /// The cluster. Its first node is the one that was asked. Of the others, and of etcd's own machines, only name, address and ports are
    /// known. It has no node if the target has only etcd or `HAProxy`, or if the choice does not fit exactly one of its Patronis. In a
    /// pod without Patroni, the node is the PostgreSQL that runs there.
    pub cluster: Inventory,
    /// All Patronis that run at the target.
    pub patronis: Vec<FoundPatroni>,
    /// Each `HAProxy` of the target.
    pub haproxies: Vec<FoundHaproxy>,
    /// The addresses of the target, except those of other Patronis. `HAProxy` may reach the node by any of them.
    pub addresses: Vec<IpAddr>,
    /// The address at which SSH has entered the target, if it may move to another machine.
    pub movable_entry: Option<IpAddr>,
    /// The operator's way to this host, by SSH.
    pub way_in: Vec<Protected>,
    /// Where other members may be.
    pub neighbours: Vec<Target>,
    /// The replication slots that the target's PostgreSQL has for members. Patroni 4 keeps a slot for some time after the member is gone.
    pub slots: Vec<String>,
    /// The addresses of the servers with which the target's PostgreSQL replicates. They are only looked for if there is a `refusal`,
    /// or no Patroni.
    pub peers: Vec<IpAddr>,
    /// The names that the target's host has for the addresses of the cluster's other machines.
    pub names: Vec<(IpAddr, String)>,
    /// The target's pgbouncer, if other hosts can use it.
    pub pgbouncer: Option<FoundPgbouncer>,
    /// The virtual address that vip-manager or keepalived has given to the target.
    pub virtual_address: Option<IpAddr>,
    /// What only a node in a pod says.
    #[serde(default)]
    pub pod: FoundInPod,
    /// Why the target's Patroni did not give the cluster's members or settings by its REST API.
    pub refusal: Option<String>,
    /// What else could not be found out, and why.
    pub unknown: Vec<String>,
}

impl Discovered {
    /// Returns an answer that says nothing except this cluster.
    pub fn of(cluster: Inventory) -> Self {
        Self {
            cluster,
            patronis: Vec::new(),
            haproxies: Vec::new(),
            addresses: Vec::new(),
            movable_entry: None,
            way_in: Vec::new(),
            neighbours: Vec::new(),
            slots: Vec::new(),
            peers: Vec::new(),
            names: Vec::new(),
            pgbouncer: None,
            virtual_address: None,
            pod: FoundInPod::default(),
            refusal: None,
            unknown: Vec::new(),
        }
    }
}

/// What a machine says about itself, if a file describes its system.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FoundMachine {
    /// The name of a host. A container and a network namespace have none.
    pub host_name: Option<String>,
    /// The addresses at which other hosts can reach it.
    pub addresses: Vec<IpAddr>,
    /// The one of them that its name leads to.
    pub named: Option<IpAddr>,
    /// Those that were added to an interface that has another one. They may move to another machine.
    pub added: Vec<IpAddr>,
    /// The one that vip-manager or keepalived has given to it.
    pub virtual_address: Option<IpAddr>,
    /// The address at which SSH has entered it.
    pub entry: Option<IpAddr>,
    /// The operator's way to this host, by SSH.
    pub way_in: Vec<Protected>,
    /// Each PostgreSQL that runs there.
    pub postgres: Vec<FoundPostgres>,
}

/// A PostgreSQL that runs on a machine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FoundPostgres {
    pub port: u16,
    pub socket_dir: Option<PathBuf>,
    pub is_primary: bool,
}

/// What a node says for a twin. Only values from a list of harmless ones leave its host.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Survey {
    /// The settings in force, by their keys in Patroni's dynamic configuration.
    pub settings: BTreeMap<String, String>,
    /// The tags of each member.
    pub tags: BTreeMap<String, BTreeMap<String, String>>,
    /// The names of the other settings and tags.
    pub withheld: BTreeSet<String>,
    /// The round trip to each server of the request. `None` if it did not answer.
    pub round_trips: Vec<Option<Duration>>,
    /// PostgreSQL's major version, if it runs.
    pub postgres_major: Option<u32>,
    /// Whether the other members reach it by a name that its `/etc/hosts` lacks.
    pub needs_dns: bool,
}

/// What the database's container says of its PostgreSQL, and of Kubernetes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FoundInPod {
    /// PostgreSQL's system identifier. A primary and its standbys have the same one.
    pub identifier: Option<u64>,
    /// Whether PostgreSQL runs, and is no standby.
    pub is_primary: bool,
    /// The label that Patroni's configuration gives to the leader's pod, such as `role=primary`.
    pub primary_label: Option<String>,
    /// Where the pod reaches the API server.
    pub api: Vec<SocketAddr>,
    /// Why PostgreSQL refuses netsplit's own login.
    pub no_login: Option<String>,
}

/// A Patroni that runs on a machine.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FoundPatroni {
    pub scope: String,
    pub citus_group: Option<u32>,
    /// The name of its member.
    pub name: String,
    pub config: Option<PathBuf>,
    pub data_dir: Option<PathBuf>,
}

impl FoundPatroni {
    /// Returns `SCOPE`, or `SCOPE/GROUP` for a group of a Citus cluster.
    pub fn scope_and_group(&self) -> String {
        self.citus_group.map_or_else(|| self.scope.clone(), |group| format!("{}/{group}", self.scope))
    }

    /// Returns whether a word is its scope, with or without the group, its member's name, its configuration or its data directory.
    pub fn is_called(&self, word: &str) -> bool {
        [&self.scope, &self.scope_and_group(), &self.name].iter().any(|own| *own == word)
            || self.config.iter().chain(&self.data_dir).any(|path| path == Path::new(word))
    }
}

impl fmt::Display for FoundPatroni {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "`{}` (member {}", self.scope_and_group(), self.name)?;
        for path in self.config.iter().chain(&self.data_dir) {
            write!(f, ", {}", path.display())?;
        }
        f.write_str(")")
    }
}

/// Which Patroni of a machine is meant, in words for [`FoundPatroni::is_called`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PatroniChoice {
    /// A Patroni that is not called so is never taken.
    pub required: Option<String>,
    /// The words that decide between several Patronis, the most important one first.
    pub preferred: Vec<String>,
}

impl PatroniChoice {
    /// Returns the choice of a node's own Patroni.
    pub fn of(node: &Node) -> Self {
        let paths = node.data_dir.iter().chain(&node.patroni_config).map(|path| path.display().to_string());
        Self { required: None, preferred: paths.chain([node.name.clone()]).collect() }
    }

    /// Returns the choice of any Patroni of a cluster, preferably of the member with this name.
    pub fn in_cluster(cluster: &Inventory, member: &str) -> Self {
        let required = Some(cluster.scope_and_group()).filter(|scope| !scope.is_empty());
        Self { required, preferred: vec![member.to_owned()] }
    }

    /// Returns the Patronis that fit.
    pub fn among<'p>(&self, all: &'p [FoundPatroni]) -> Vec<&'p FoundPatroni> {
        let is_allowed = |one: &&FoundPatroni| self.required.as_ref().is_none_or(|word| one.is_called(word));
        let mut fitting: Vec<_> = all.iter().filter(is_allowed).collect();
        for word in &self.preferred {
            if fitting.iter().any(|one| one.is_called(word)) {
                fitting.retain(|one| one.is_called(word));
            }
        }
        fitting
    }
}

/// `HAProxy` on a machine, as its configuration describes it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FoundHaproxy {
    /// The machine. It may be a node of the cluster.
    pub machine: Node,
    /// The first file of the configuration.
    pub file: PathBuf,
    /// The configuration, with addresses instead of names.
    pub config: HaproxyConfig,
}

/// pgbouncer on a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FoundPgbouncer {
    /// The name of the node.
    pub node: String,
    /// The port at which pgbouncer listens.
    pub port: u16,
    /// The names of its databases. With a fallback for all databases (`*`), only those that clients have used are known.
    pub databases: Vec<String>,
}

impl FoundInPod {
    /// What `no_login` begins with if the login works at the Unix socket.
    pub const OVER_TCP: &str = "over TCP";
}
