//! The machines of a cluster with their roles. Machines with the same role, site and tags are interchangeable.

use std::{collections::BTreeMap, net::IpAddr};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use netsplit_spec::{
    cluster::{Inventory, Server, endpoint_address},
    policy::Roles,
};

/// The tag of the machine whose member leads a store of several.
const STORE_LEADER: &str = "etcd leader";

/// The name of Kubernetes' API server. It has several addresses, and is one machine.
const API_SERVER: &str = "@dcs";

/// The index of a machine in a [`Layout`], from 0.
pub(super) type MachineIndex = usize;

/// Begins the tag of a node from which a standby of a cascade replicates.
const UPSTREAM_OF: &str = "upstream of ";

/// The machines of a cluster at one moment. Interchangeable ones stand side by side.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Layout(pub Vec<Machine>);

/// A machine of the cluster.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, JsonSchema, Serialize, Deserialize)]
pub struct Machine {
    /// What it does in the cluster.
    pub role: MachineRole,
    /// The site that it stands in. `null` if it is in none.
    pub site: Option<String>,
    /// What else makes it differ from other machines: Patroni's tags, further servers or ports, its shards, and the lead of etcd or of a shard.
    pub tags: Vec<String>,
    /// Whether netsplit can put rules on it.
    pub is_entered: bool,
    /// Its name in the inventory, or else its address.
    pub name: String,
}

/// What a machine does in the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum MachineRole {
    /// The node that leads. Among peers, the first one.
    Leader,
    /// A node that leads a shard, but not the first one.
    ShardLeader,
    /// A standby under Patroni that is not synchronous.
    Standby,
    /// A synchronous standby.
    Sync,
    /// A node of a `[system]` that has data and does not lead.
    Follower,
    /// A node without data.
    Witness,
    /// A machine of the configuration store that is no node.
    Store,
    /// A load balancer that is no node.
    Proxy,
}

impl MachineRole {
    pub fn name(self) -> &'static str {
        match self {
            Self::Leader | Self::ShardLeader => "leader",
            Self::Standby => "standby",
            Self::Sync => "sync",
            Self::Follower => "follower",
            Self::Witness => "witness",
            Self::Store => "store",
            Self::Proxy => "proxy",
        }
    }

    /// Returns whether `@replica` means a machine with this role.
    pub(super) fn is_replica(self) -> bool {
        matches!(self, Self::Standby | Self::Sync | Self::Follower)
    }

    pub(super) fn is_node(self) -> bool {
        !matches!(self, Self::Store | Self::Proxy)
    }
}

impl Machine {
    /// Returns whether both are interchangeable.
    pub(crate) fn is_like(&self, other: &Self) -> bool {
        (self.role, &self.site, &self.tags, self.is_entered)
            == (other.role, &other.site, &other.tags, other.is_entered)
    }

    /// Returns the addresses that the inventory has for it.
    pub(super) fn addresses(&self, cluster: &Inventory) -> Vec<IpAddr> {
        match cluster.with_lab_machines().machine(&self.name) {
            Some(machine) => machine.addresses().collect(),
            None if self.name == API_SERVER => cluster.api_server().unwrap_or_default().to_vec(),
            None => self.name.parse().into_iter().collect(),
        }
    }
}

impl Layout {
    /// Returns the layout of a cluster with these roles. `tags` has those of each node.
    pub fn of(cluster: &Inventory, roles: &Roles, tags: &BTreeMap<String, BTreeMap<String, String>>) -> Self {
        let cluster = cluster.with_lab_machines().into_owned().spelled_out();
        let has_store_leader = cluster.etcd.endpoints.len().max(cluster.etcd.on.len()) > 1;
        let mut all = Vec::new();
        for machine in cluster.machines() {
            let name = &machine.name;
            let role = role_of(name, &cluster, roles);
            let mut own = Vec::new();
            let is_member = |endpoint: &String| endpoint_address(endpoint) == Some(machine.address);
            let servers = cluster.servers_on(name);
            if has_store_leader && roles.store_leader.as_ref() == Some(name) {
                own.push(STORE_LEADER.to_owned());
            } else if role.is_node()
                && (servers.contains(&Server::Etcd) || cluster.etcd.endpoints.iter().any(is_member))
            {
                own.push(if cluster.other_store().is_some() { "store" } else { "etcd" }.to_owned());
            }
            if role != MachineRole::Proxy && servers.contains(&Server::Haproxy) {
                own.push("HAProxy".to_owned());
            }
            if let Some(node) = cluster.node(name) {
                let servers = node.server.keys();
                let rare = servers
                    .filter(|server| cluster.nodes.iter().any(|other| !other.server.contains_key(server)));
                own.extend(rare.map(ToString::to_string));
            }
            own.extend(tags_of_shards(name, roles));
            let behind = tags.iter().filter(|(_, tags)| tags.get("replicatefrom") == Some(name));
            own.extend(behind.map(|(standby, _)| format!("{UPSTREAM_OF}{standby}")));
            for (key, value) in tags.get(name).into_iter().flatten().filter(|(_, value)| *value != "false") {
                own.push(if value == "true" { key.clone() } else { format!("{key}={value}") });
            }
            let site =
                cluster.sites.iter().find(|(_, site)| site.has(name)).map(|(site, _)| site.to_string());
            all.push(Machine { role, site, tags: own, is_entered: true, name: name.clone() });
        }
        all.extend(not_entered(&cluster));
        all.sort();
        all.dedup();
        Self(all)
    }

    /// Adds tags to the machines with these names.
    #[must_use]
    pub(super) fn with_tags(mut self, tags: &BTreeMap<String, Vec<String>>) -> Self {
        for machine in &mut self.0 {
            machine.tags.extend(tags.get(&machine.name).into_iter().flatten().cloned());
        }
        self.0.sort();
        self
    }

    /// Returns whether it has a cascade, and does not tell its upstream from other nodes. Only stored maps have such a layout.
    pub fn lacks_upstreams(&self) -> bool {
        let has_tag =
            |start| self.0.iter().flat_map(|machine| &machine.tags).any(|tag| tag.starts_with(start));
        has_tag("replicatefrom=") && !has_tag(UPSTREAM_OF)
    }

    /// Leaves out what the layout of a stored map does not know, so that such a map can go on.
    pub(super) fn reduced_to(mut self, stored: &Self) -> Self {
        if stored.lacks_upstreams() {
            for machine in &mut self.0 {
                machine.tags.retain(|tag| !tag.starts_with(UPSTREAM_OF));
            }
            self.0.sort();
        }
        self
    }

    /// Returns the index of the first machine that is interchangeable with this one.
    pub fn class(&self, index: usize) -> usize {
        self.0.iter().position(|other| other.is_like(&self.0[index])).unwrap_or(index)
    }

    /// Returns whether the machine at each index is interchangeable with the one at that index of the other layout.
    pub(super) fn is_like(&self, other: &Self) -> bool {
        self.0.len() == other.0.len() && self.0.iter().zip(&other.0).all(|(own, other)| own.is_like(other))
    }

    pub(super) fn index_of(&self, name: &str) -> Option<usize> {
        self.0.iter().position(|machine| machine.name == name)
    }

    pub(super) fn leader(&self) -> Option<&Machine> {
        self.0.iter().find(|machine| machine.role == MachineRole::Leader)
    }

    /// Returns a standby whose promotion would make this layout like the wanted one.
    pub(super) fn successor_for(&self, wanted: &Self) -> Option<&Machine> {
        let leader = self.index_of(&self.leader()?.name)?;
        let fits = |(index, machine): &(usize, &Machine)| {
            let mut then = self.clone();
            (then.0[leader].role, then.0[*index].role) = (machine.role, MachineRole::Leader);
            then.0.sort();
            machine.role.is_replica() && then.is_like(wanted)
        };
        self.0.iter().enumerate().find(fits).map(|(_, machine)| machine)
    }

    /// Returns whether the roles of a policy can name each node. Otherwise a scenario needs their names.
    pub(super) fn has_only_roles(&self) -> bool {
        let mut nodes = self.0.iter().filter(|it| it.role.is_node() && it.role != MachineRole::Witness);
        let first = nodes.next().map(|node| &node.tags);
        nodes.all(|node| Some(&node.tags) == first)
            && self.0.iter().all(|it| it.site.is_none() && !it.tags.iter().any(|tag| tag == STORE_LEADER))
    }

    /// Returns what a policy calls each machine.
    pub(super) fn words(&self) -> Vec<String> {
        let (has_only_roles, mut replicas) = (self.has_only_roles(), 0);
        let word = |machine: &Machine| match machine.role {
            MachineRole::Leader if has_only_roles => "@leader".to_owned(),
            // `@replica:N` also counts the synchronous standbys last.
            role if has_only_roles && role.is_replica() => {
                replicas += 1;
                format!("@replica:{replicas}")
            }
            _ => machine.name.clone(),
        };
        self.0.iter().map(word).collect()
    }

    /// Returns the role of a machine, and what tells it from others with that role, such as `standby (site b)`.
    pub fn label(&self, index: usize) -> String {
        let machine = &self.0[index];
        let others = || self.0.iter().filter(|other| other.role.name() == machine.role.name());
        let mut marks = Vec::new();
        if others().any(|other| other.site != machine.site) {
            marks.push(
                machine.site.as_ref().map_or_else(|| "no site".to_owned(), |site| format!("site {site}")),
            );
        }
        marks.extend(
            machine
                .tags
                .iter()
                .filter(|tag| *tag == STORE_LEADER || others().any(|other| !other.tags.contains(tag)))
                .cloned(),
        );
        if !machine.is_entered && others().any(|other| other.is_entered) {
            marks.push("not entered".to_owned());
        }
        let role = machine.role.name();
        if marks.is_empty() { role.to_owned() } else { format!("{role} ({})", marks.join(", ")) }
    }
}

fn role_of(name: &String, cluster: &Inventory, roles: &Roles) -> MachineRole {
    if cluster.node(name).is_none() {
        let is_store = cluster.etcd.on.iter().any(|member| member.name == *name);
        return if is_store { MachineRole::Store } else { MachineRole::Proxy };
    }
    if roles.leader.as_ref() == Some(name) {
        MachineRole::Leader
    } else if roles.of_groups.values().any(|leader| leader == name) {
        MachineRole::ShardLeader
    } else if roles.groups_on.contains_key(name) {
        MachineRole::Follower
    } else if roles.without_data.contains(name) || cluster.nodes_with_data().all(|node| node.name != *name) {
        MachineRole::Witness
    } else if roles.sync.contains(name) {
        MachineRole::Sync
    } else if cluster.system.is_some() {
        MachineRole::Follower
    } else {
        MachineRole::Standby
    }
}

/// Returns a tag for each shard that a node has. If it has several, further tags say which of them it leads.
fn tags_of_shards(node: &String, roles: &Roles) -> Vec<String> {
    let Some(shards) = roles.groups_on.get(node) else { return Vec::new() };
    let mut tags: Vec<_> = shards.iter().map(|shard| format!("shard {shard}")).collect();
    if shards.len() > 1 {
        let led = shards.iter().filter(|shard| roles.of_groups.get(*shard) == Some(node));
        tags.extend(led.map(|shard| format!("leads {shard}")));
    }
    tags
}

/// Returns the stores and proxies of which the inventory has only an address.
fn not_entered(cluster: &Inventory) -> Vec<Machine> {
    let machine = |role, name| Machine { role, site: None, tags: Vec::new(), is_entered: false, name };
    let stores = cluster.store_members_apart().into_iter();
    let mut all: Vec<_> = stores.map(|address| machine(MachineRole::Store, address.to_string())).collect();
    if let Some(haproxy) = cluster.haproxy.as_ref().filter(|haproxy| haproxy.on.is_empty()) {
        let address: IpAddr = haproxy.primary.ip();
        let is_known =
            cluster.machines().iter().flat_map(|known| known.addresses()).any(|own| own == address);
        if !address.is_loopback() && !is_known {
            all.push(machine(MachineRole::Proxy, address.to_string()));
        }
    }
    if cluster.api_server().is_some_and(|addresses| !addresses.is_empty()) {
        all.push(machine(MachineRole::Store, API_SERVER.to_owned()));
    }
    all
}
