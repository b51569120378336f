//! What is known of a cluster's machines.

use std::{
    collections::BTreeMap,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    sync::OnceLock,
};

use crate::{list::proxies::backends_on, need::Need};
use netsplit_protocol::paths::{
    ClientRoute, Endpoint, MachineFacts, Member, PatroniFacts, Pooler, PostgresFacts,
};
use netsplit_spec::{
    clients::Does,
    cluster::{HaproxyBackend, Inventory, Node, Server, StandbySection, Target},
    system::Word,
};

pub struct KnownCluster {
    pub(crate) inventory: Inventory,
    /// The machines of the inventory, and then the hosts that have only clients.
    machines: Vec<Node>,
    /// The connection strings of the clients, by their machine. A system without connection strings has empty lists.
    pub(crate) clients: BTreeMap<String, Vec<Client>>,
    /// What was read on each machine, or why netsplit could not enter it.
    facts: BTreeMap<String, Result<MachineFacts, String>>,
    /// The backends of `HAProxy` that lead to the cluster, by their machine. They follow from the facts of all machines.
    backends: OnceLock<BTreeMap<String, Vec<HaproxyBackend>>>,
    /// Whether the clients' logins are tried with their passwords.
    pub completes_logins: bool,
    /// If it is one site of a pair: how it would replay the other one. Its machines and facts are still those of both.
    pub(crate) as_standby: Option<StandbySection>,
    /// If it is one site of a pair: the nodes of both sites.
    pub(crate) nodes_of_pair: Vec<Node>,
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
        Self {
            inventory,
            machines,
            clients,
            facts: BTreeMap::new(),
            backends: OnceLock::new(),
            completes_logins: false,
            as_standby: None,
            nodes_of_pair: Vec::new(),
        }
    }

    /// Returns each site of a pair as a cluster under Patroni, without clients.
    pub(crate) fn sites(&self) -> Vec<(Word, Self)> {
        let mut all = Vec::new();
        for (name, site) in self.inventory.paired_sites() {
            let inventory = self.inventory.as_cluster(site);
            let mut patronis = inventory.nodes.iter().filter_map(|node| self.patroni(&node.name));
            let former = patronis.find_map(|it| it.standby_section().or_else(|| it.former_section()));
            let written = site.standby_cluster.clone().unwrap_or_default();
            let own = Self {
                as_standby: Some(written.or(former.unwrap_or_else(|| self.inventory.standby_section(site)))),
                nodes_of_pair: self.inventory.nodes.clone(),
                inventory,
                machines: self.machines.clone(),
                clients: BTreeMap::new(),
                facts: self.facts.clone(),
                backends: OnceLock::new(),
                completes_logins: self.completes_logins,
            };
            all.push((name, own));
        }
        all
    }

    /// Returns whether it is one site of a pair.
    pub(crate) fn is_a_site(&self) -> bool {
        self.as_standby.is_some()
    }

    pub fn machines(&self) -> &[Node] {
        &self.machines
    }

    pub fn connects_on(&self, machine: &str) -> Vec<String> {
        self.clients.get(machine).into_iter().flatten().map(|client| client.connect.clone()).collect()
    }

    pub fn learn(&mut self, machine: &str, facts: Result<MachineFacts, String>) {
        self.facts.insert(machine.to_owned(), facts);
        self.backends.take();
    }

    pub(crate) fn machine(&self, name: &str) -> Option<&Node> {
        self.machines.iter().find(|machine| machine.name == name)
    }

    pub(crate) fn facts(&self, machine: &str) -> Option<&MachineFacts> {
        self.facts.get(machine)?.as_ref().ok()
    }

    /// One site of a pair leaves out the machines of the other one.
    pub(crate) fn all_facts(&self) -> impl Iterator<Item = &MachineFacts> {
        let is_own =
            |name: &str| !self.is_a_site() || self.inventory.machine(name).is_some_and(|it| it.name == name);
        self.facts.iter().filter(move |(name, _)| is_own(name)).flat_map(|(_, facts)| facts)
    }

    pub(crate) fn why_not_entered(&self, machine: &str) -> Option<&String> {
        self.facts.get(machine)?.as_ref().err()
    }

    pub(crate) fn has_patroni(&self) -> bool {
        self.inventory.profile().knows(Server::Patroni)
    }

    /// Returns the same, and also `true` for a pair.
    pub(crate) fn has_any_patroni(&self) -> bool {
        self.has_patroni() || self.inventory.is_pair()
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

    /// Returns whether a node's PostgreSQL has answered, and its Patroni if it has one.
    pub(crate) fn has_seen_servers(&self, node: &str) -> bool {
        let has_status = self.patroni(node).is_some_and(|patroni| patroni.status.is_some());
        self.postgres(node).is_some() && (has_status || !self.has_any_patroni())
    }

    pub(crate) fn node_started_at(&self, start_time: &str) -> Option<&str> {
        let mut nodes = self.inventory.nodes.iter().map(|node| node.name.as_str());
        nodes.find(|node| self.postgres(node).is_some_and(|postgres| postgres.start_time == start_time))
    }

    /// Returns what a host has read of the connection string at this place among its clients.
    pub(crate) fn route(&self, host: &str, client: usize) -> Option<&ClientRoute> {
        self.facts(host)?.routes.get(client)?.as_ref().ok()
    }

    /// Without `from`, a node plays the applications. Returns that node, and the one that tries the path to it.
    pub(crate) fn stand_in(&self) -> Option<(&str, &str)> {
        if self.inventory.client.as_ref().is_some_and(|client| client.from.is_some()) {
            return None;
        }
        let place = self.inventory.written_from();
        let observer = self.inventory.nodes.iter().find(|node| node.transport == *place)?;
        self.clients.get(&observer.name)?;
        let mut others = self.inventory.nodes.iter().filter(|node| node.name != observer.name);
        Some((&observer.name, &others.find(|node| self.facts(&node.name).is_some())?.name))
    }

    pub(crate) fn is_stopped(&self, machine: &str, server: Server) -> bool {
        self.facts(machine).is_some_and(|facts| facts.stopped.contains(&server))
    }

    pub(crate) fn is_patroni_down(&self, node: &str) -> bool {
        self.is_stopped(node, Server::Patroni)
            && self.inventory.node(node).is_some_and(|own| !self.listens(node, own.rest_port))
    }

    pub(crate) fn listens(&self, machine: &str, port: u16) -> bool {
        self.facts(machine).is_some_and(|facts| facts.listening.iter().any(|socket| socket.port() == port))
    }

    pub(crate) fn pooler_at(&self, machine: &str, port: u16) -> Option<&Pooler> {
        self.facts(machine)?.poolers.iter().find(|pooler| pooler.port == port)
    }

    /// Returns whether a port leads to a node's own PostgreSQL or pooler.
    pub(crate) fn is_direct(&self, machine: &str, port: u16) -> bool {
        self.inventory.node(machine).is_some() && !self.is_proxy(machine, port)
    }

    /// Returns whether a need goes to a pgbouncer, or to another port of a node that is neither PostgreSQL's nor a proxy's.
    pub(crate) fn is_pooler(&self, need: &Need) -> bool {
        self.pooler_at(&need.to, need.port).is_some()
            || self.is_direct(&need.to, need.port) && !self.is_postgres(&need.to, need.port)
    }

    /// Returns whether a node's PostgreSQL or pgbouncer has the port.
    pub(crate) fn is_server_of_node(&self, machine: &str, port: u16) -> bool {
        self.is_postgres(machine, port)
            || self.inventory.node(machine).is_some() && self.pooler_at(machine, port).is_some()
    }

    pub(crate) fn is_postgres(&self, machine: &str, port: u16) -> bool {
        let mut nodes = self.inventory.nodes.iter().chain(&self.nodes_of_pair);
        nodes.any(|node| node.name == machine && node.postgres_port == port)
    }

    pub(crate) fn backends(&self, machine: &str) -> &[HaproxyBackend] {
        let all = self.backends.get_or_init(|| {
            self.facts.keys().map(|machine| (machine.clone(), backends_on(self, machine))).collect()
        });
        all.get(machine).map_or(&[], Vec::as_slice)
    }

    /// Returns the addresses at which the files of a machine's `HAProxy` bind a port.
    pub(crate) fn binds(&self, machine: &str, port: u16) -> impl Iterator<Item = IpAddr> {
        let configs = self.facts(machine).into_iter().flat_map(|facts| &facts.haproxies);
        let binds = configs.flat_map(|config| &config.sections).flat_map(|section| &section.binds);
        binds.filter(move |bind| bind.port() == port).map(SocketAddr::ip)
    }

    /// Returns whether netsplit has read the file of an `HAProxy` of this cluster that has the port.
    pub(crate) fn is_haproxy(&self, machine: &str, port: u16) -> bool {
        self.binds(machine, port).next().is_some() && !self.backends(machine).is_empty()
    }

    /// Also takes the inventory's word for it, because the file of a stopped `HAProxy` can be unknown.
    pub(crate) fn is_proxy(&self, machine: &str, port: u16) -> bool {
        let Some(haproxy) = &self.inventory.haproxy else { return self.is_haproxy(machine, port) };
        let is_entry =
            haproxy.primary.port() == port || haproxy.replica.is_some_and(|entry| entry.port() == port);
        self.is_haproxy(machine, port) || is_entry && self.is_named_for_haproxy(machine)
    }

    pub(crate) fn is_named_for_haproxy(&self, machine: &str) -> bool {
        self.inventory.haproxy.iter().flat_map(|haproxy| &haproxy.on).any(|named| named.name == machine)
    }

    /// Returns whether the clients of a port get the node's own PostgreSQL, whichever role that has.
    pub(crate) fn ends_on_its_node(&self, node: &str, port: u16) -> bool {
        let Some(pooler) = self.pooler_at(node, port) else { return self.is_postgres(node, port) };
        let mut hosts = pooler.databases.iter().flat_map(|database| &database.hosts);
        hosts.all(|host| self.name_of(host, node) == node && self.is_postgres(node, host.port))
    }

    /// Returns whether the attempt of a need goes to this address.
    pub(crate) fn leads_to(&self, need: &Need, address: IpAddr) -> bool {
        let host = need.attempt.as_ref().map(|attempt| &attempt.to.host);
        host.is_some_and(|host| self.resolved(&need.from, host).contains(&address))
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
    for declared in cluster.declared_clients() {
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
