//! What is known of a cluster's machines.

use std::{
    collections::BTreeMap,
    net::{IpAddr, Ipv4Addr},
};

use netsplit_model::{
    clients::Does,
    cluster::{Inventory, Node, Server, Target},
    paths::{Endpoint, MachineFacts, Member, PatroniFacts, PostgresFacts},
};

pub struct KnownCluster {
    pub(crate) inventory: Inventory,
    /// The machines of the inventory, and then the hosts that have only clients.
    machines: Vec<Node>,
    /// The connection strings of the clients, by their machine. A system without connection strings has empty lists.
    pub(crate) clients: BTreeMap<String, Vec<Client>>,
    /// What was read on each machine, or why netsplit could not enter it.
    facts: BTreeMap<String, Result<MachineFacts, String>>,
}

#[derive(Clone, PartialEq)]
pub(crate) struct Client {
    pub(crate) connect: String,
    pub(crate) does: Does,
}

impl KnownCluster {
    pub fn new(inventory: &Inventory) -> Self {
        let inventory = inventory.with_lab_machines().into_owned();
        let mut machines: Vec<Node> = inventory.machines().into_iter().cloned().collect();
        let mut clients: BTreeMap<String, Vec<Client>> = BTreeMap::new();
        for (place, client) in clients_of(&inventory) {
            let name = inventory.name_of_host(&place);
            if machines.iter().all(|machine| machine.name != name) {
                machines.push(Node::new(&name, place, Ipv4Addr::UNSPECIFIED.into()));
            }
            let there = clients.entry(name).or_default();
            if inventory.profile().knows(Server::Postgres)
                && !client.connect.is_empty()
                && !there.contains(&client)
            {
                there.push(client);
            }
        }
        Self { inventory, machines, clients, facts: BTreeMap::new() }
    }

    pub fn machines(&self) -> &[Node] {
        &self.machines
    }

    pub fn connects_on(&self, machine: &str) -> Vec<String> {
        self.clients.get(machine).into_iter().flatten().map(|client| client.connect.clone()).collect()
    }

    pub fn learn(&mut self, machine: &str, facts: Result<MachineFacts, String>) {
        self.facts.insert(machine.to_owned(), facts);
    }

    pub(crate) fn machine(&self, name: &str) -> Option<&Node> {
        self.machines.iter().find(|machine| machine.name == name)
    }

    pub(crate) fn facts(&self, machine: &str) -> Option<&MachineFacts> {
        self.facts.get(machine)?.as_ref().ok()
    }

    pub(crate) fn all_facts(&self) -> impl Iterator<Item = &MachineFacts> {
        self.facts.values().flatten()
    }

    pub(crate) fn why_not_entered(&self, machine: &str) -> Option<&String> {
        self.facts.get(machine)?.as_ref().err()
    }

    pub(crate) fn has_patroni(&self) -> bool {
        self.inventory.profile().knows(Server::Patroni)
    }

    pub(crate) fn patroni(&self, node: &str) -> Option<&PatroniFacts> {
        self.facts(node)?.patroni.as_ref()?.as_ref().ok()
    }

    pub(crate) fn patronis(&self) -> impl Iterator<Item = &PatroniFacts> {
        self.inventory.nodes.iter().filter_map(|node| self.patroni(&node.name))
    }

    pub(crate) fn postgres(&self, node: &str) -> Option<&PostgresFacts> {
        self.facts(node)?.postgres.as_ref()?.as_ref().ok()
    }

    /// Returns what the store says of a node, and then what the node says itself.
    pub(crate) fn member(&self, node: &str) -> impl Iterator<Item = &Member> {
        let listed = self.patronis().find_map(|patroni| patroni.members.get(node));
        listed.into_iter().chain(self.patroni(node).map(|patroni| &patroni.own))
    }

    pub(crate) fn postgres_endpoint(&self, node: &Node) -> Endpoint {
        let published = self.member(&node.name).find_map(|member| member.postgres.clone());
        published.unwrap_or_else(|| Endpoint::new(node.address, node.postgres_port))
    }

    pub(crate) fn rest_endpoint(&self, node: &Node) -> Endpoint {
        self.member(&node.name).find_map(|member| member.rest.clone()).unwrap_or_else(|| Endpoint {
            has_tls: self.inventory.patroni.https,
            ..Endpoint::new(node.rest_address.unwrap_or(node.address), node.rest_port)
        })
    }

    /// Returns the addresses that the inventory names for a machine, and those that it holds.
    pub(crate) fn addresses_of(&self, machine: &str) -> Vec<IpAddr> {
        let named = self.machine(machine).into_iter().flat_map(Node::addresses);
        let held = self.facts(machine).into_iter().flat_map(|facts| facts.addresses.clone());
        named.chain(held).filter(|address| !address.is_unspecified()).collect()
    }

    pub(crate) fn machine_at(&self, address: IpAddr) -> Option<&Node> {
        let named = self.machines.iter().find(|machine| machine.addresses().any(|own| own == address));
        named.or_else(|| {
            self.machines.iter().find(|machine| self.addresses_of(&machine.name).contains(&address))
        })
    }

    /// Returns the addresses that a machine has found for a name.
    pub(crate) fn resolved(&self, machine: &str, host: &str) -> Vec<IpAddr> {
        if let Ok(address) = host.parse() {
            return vec![address];
        }
        self.facts(machine).and_then(|facts| facts.names.get(host).cloned()).unwrap_or_default()
    }

    /// Returns the name of the machine that an endpoint means, or else its host. A name can be wrong on one machine, so the majority decides.
    pub(crate) fn name_of(&self, endpoint: &Endpoint, from: &str) -> String {
        if endpoint.is_local() || endpoint.is_socket() {
            return from.to_owned();
        }
        if let Some(address) = endpoint.address() {
            return self.machine_at(address).map_or(&endpoint.host, |machine| &machine.name).clone();
        }
        let mut votes: BTreeMap<&str, usize> = BTreeMap::new();
        for voter in &self.machines {
            // Debian's `/etc/hosts` gives a host's own name a loopback address.
            let owner =
                |address: IpAddr| if address.is_loopback() { Some(voter) } else { self.machine_at(address) };
            let mut owners: Vec<_> =
                self.resolved(&voter.name, &endpoint.host).into_iter().filter_map(owner).collect();
            owners.dedup();
            if let [only] = owners[..] {
                *votes.entry(&only.name).or_default() += 1;
            }
        }
        votes.into_iter().max_by_key(|(_, votes)| *votes).map_or(&*endpoint.host, |(name, _)| name).to_owned()
    }
}

/// Returns the clients that the inventory describes. Without `[client]` and `[observer]`, it does not say where applications run.
fn clients_of(cluster: &Inventory) -> Vec<(Target, Client)> {
    let replica = cluster.haproxy.as_ref().and_then(|haproxy| haproxy.replica);
    let reads = replica.map(|entry| format!("host={} port={}", entry.ip(), entry.port()));
    let reads = reads.or_else(|| cluster.kubernetes.as_ref()?.reads.clone()).unwrap_or_default();
    let usual = |does| if does == Does::Write { cluster.written_to() } else { reads.clone() };
    let mut all = Vec::new();
    let has_application = match &cluster.client {
        Some(client) => !client.connect.is_empty(),
        None => cluster.observer.is_some(),
    };
    if has_application {
        let both = [Does::Write, Does::Read];
        all.extend(both.map(|does| (cluster.written_from().clone(), Client { connect: usual(does), does })));
    }
    for declared in &cluster.clients {
        let places = match &declared.from {
            None => vec![cluster.written_from().clone()],
            Some(_) if let Some(target) = declared.target() => vec![target],
            Some(name) if let Some(machine) = cluster.machine(name) => vec![machine.transport.clone()],
            // Each node can get a role such as `@leader`.
            Some(_) => cluster.nodes.iter().map(|node| node.transport.clone()).collect(),
        };
        let connect = declared.connect.clone().unwrap_or_else(|| usual(declared.does));
        let client = Client { connect, does: declared.does };
        all.extend(places.into_iter().map(|place| (place, client.clone())));
    }
    all
}
