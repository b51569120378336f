//! The connections of applications and poolers.

use super::proxies::candidates;
use crate::{
    cluster::KnownCluster,
    finding::Finding,
    need::{Carries, Need, Purpose},
    settings::Settings,
};
use netsplit_protocol::paths::{Endpoint, Handshake, PooledDatabase};
use netsplit_spec::{
    clients::Does,
    cluster::{Node, Server},
    document::in_a_row,
    libpq,
};

/// The clients on one machine.
pub(super) struct Clients<'c> {
    pub(super) cluster: &'c KnownCluster,
    pub(super) settings: &'c Settings,
    pub(super) from: &'c str,
}

pub(super) fn needs(cluster: &KnownCluster, settings: &Settings) -> Vec<Need> {
    let mut all = Vec::new();
    for machine in cluster.machines() {
        let clients = Clients { cluster, settings, from: &machine.name };
        all.extend(clients.of_applications());
        all.extend(clients.of_pooler());
    }
    all
}

/// Reads a connection string without the service file of its host.
fn hosts_in(connect: &str) -> Result<Vec<Endpoint>, String> {
    let read = libpq::Settings::parse(connect).and_then(|settings| libpq::Parameters::of(&settings));
    Ok(Endpoint::of_hosts(read.map_err(|mistake| mistake.why)?.hosts()))
}

impl Clients<'_> {
    fn of_applications(&self) -> Vec<Need> {
        let Self { cluster, from, .. } = *self;
        let Some(clients) = cluster.clients.get(from) else { return Vec::new() };
        if !cluster.inventory.profile().knows(Server::Postgres) {
            return self.of_other_system();
        }
        let mut all = Vec::new();
        for (place, client) in clients.iter().enumerate() {
            let read = cluster.facts(from).and_then(|facts| facts.routes.get(place).cloned());
            match read.map_or_else(|| hosts_in(&client.connect), |route| Ok(route?.hosts)) {
                Ok(hosts) => {
                    let mut needs = self.of_route(place, &hosts, client.does);
                    needs.extend(self.unlisted(&needs));
                    if cluster.route(from, place).is_some_and(|route| !route.looks_for_primary) {
                        needs.extend(self.without_search(&needs));
                    }
                    all.extend(needs.iter().filter_map(|need| self.by_stand_in(need)));
                    all.extend(needs);
                }
                Err(why) => {
                    let need = |node: &Node| {
                        Need::untried(
                            from,
                            &node.name,
                            node.postgres_port,
                            Purpose::ListedNode,
                            Finding::NotTried(why.clone()),
                        )
                    };
                    all.extend(candidates(cluster, self.settings).map(need));
                }
            }
        }
        all
    }

    /// A connection within one machine does not meet its firewall. So another node tries it, if netsplit only plays the application there.
    fn by_stand_in(&self, need: &Need) -> Option<Need> {
        let (observer, other) = self.cluster.stand_in()?;
        let mut attempt = need.attempt.clone().filter(|attempt| !attempt.to.is_local())?;
        if need.from != observer || need.to != observer {
            return None;
        }
        let address = self.cluster.resolved(observer, &attempt.to.host).into_iter().next()?;
        // Debian's `/etc/hosts` gives a host's own name a loopback address.
        let address = if address.is_loopback() { self.cluster.machine(observer)?.address } else { address };
        attempt.to.host = address.to_string();
        let carries = Carries::InsteadOf(observer.to_owned());
        Some(Need { from: other.to_owned(), attempt: Some(attempt), carries, ..need.clone() })
    }

    /// Finds the nodes that can lead, and that a connection string with only nodes lacks.
    fn unlisted(&self, needs: &[Need]) -> Vec<Need> {
        let is_fixed = |need: &Need| {
            need.purpose == Purpose::Entry
                && need.to != need.from
                && self.cluster.ends_on_its_node(&need.to, need.port)
        };
        let port = match needs {
            [only] if is_fixed(only) => only.port,
            [first, _, ..] if needs.iter().all(|need| need.purpose == Purpose::ListedNode) => first.port,
            _ => return Vec::new(),
        };
        let missing = candidates(self.cluster, self.settings)
            .filter(|node| needs.iter().all(|need| need.to != node.name));
        missing
            .map(|node| Need::untried(self.from, &node.name, port, Purpose::ListedNode, Finding::NotListed))
            .collect()
    }

    /// Finds the nodes that a writer does not reach as the primary, because it takes the first host of its list that answers.
    fn without_search(&self, needs: &[Need]) -> Vec<Need> {
        let mut all = Vec::new();
        let listed =
            needs.iter().filter(|need| need.purpose == Purpose::ListedNode && need.attempt.is_some());
        for Need { to, port, .. } in listed.skip(1) {
            if self.settings.can_lead(to) && self.cluster.ends_on_its_node(to, *port) {
                all.push(Need::untried(
                    self.from,
                    to,
                    *port,
                    Purpose::ListedNode,
                    Finding::NoSessionAttributes,
                ));
            }
        }
        all
    }

    fn of_other_system(&self) -> Vec<Need> {
        let inventory = &self.cluster.inventory;
        let mut all = Vec::new();
        if inventory.node(self.from).is_none() {
            for (name, port) in inventory.system.iter().flat_map(|system| &system.ports) {
                let need = |node: &Node| {
                    Need::new(
                        self.from,
                        &node.name,
                        Endpoint::new(node.address, *port),
                        Purpose::SystemClient(*name),
                        Handshake::Nothing,
                    )
                };
                all.extend(inventory.nodes.iter().map(need));
            }
        }
        all
    }

    /// A pooler can serve other clusters, too. Only its databases that lead to this one count.
    fn of_pooler(&self) -> Vec<Need> {
        let mut all = Vec::new();
        let Some(facts) = self.cluster.facts(self.from) else { return all };
        if facts.poolers.iter().all(|pooler| pooler.unread.is_empty()) {
            all.extend(self.cluster.inventory.node(self.from).and_then(|node| self.pooler_to_own_node(node)));
        }
        for pooler in &facts.poolers {
            if !pooler.unread.is_empty() {
                let finding = Finding::PoolerLineUnread(in_a_row(&pooler.unread, "and"));
                all.push(Need::untried(self.from, self.from, pooler.port, Purpose::Pooler, finding));
            }
            for database in &pooler.databases {
                let mut needs = self.of_database(database);
                for need in needs.iter_mut().filter(|need| need.from == self.from) {
                    need.carries =
                        Carries::ClientsOfPooler { entry: pooler.port, database: database.name.clone() };
                }
                all.extend(needs);
            }
        }
        all.into_iter().map(|need| need.opened_by(Server::PGBOUNCER, None)).collect()
    }

    /// pgbouncer takes the hosts of a list in turn, and looks for no primary. So it needs exactly those hosts.
    fn of_database(&self, database: &PooledDatabase) -> Vec<Need> {
        let mut all = Vec::new();
        for host in database.hosts.iter().filter(|host| self.is_ours(host, self.from)) {
            let to = self.cluster.name_of(host, self.from);
            all.push(self.need(&to, host.clone(), Purpose::Pooler));
            if !host.is_socket() && database.hosts.len() == 1 {
                all.extend(self.behind(&to, host));
                // A callback or confd writes the primary's address into such a configuration.
                if all.len() == 1
                    && to != self.from
                    && self.settings.is_primary(&to)
                    && self.cluster.is_server_of_node(&to, host.port)
                {
                    let port = Some(host.port).filter(|port| !self.cluster.is_postgres(&to, *port));
                    all.extend(self.to_each_candidate(port, Purpose::FollowedPrimary));
                }
            }
        }
        all
    }

    pub(super) fn hosts_of_poolers(&self, machine: &str) -> impl Iterator<Item = &Endpoint> {
        let poolers = self.cluster.facts(machine).into_iter().flat_map(|facts| &facts.poolers);
        poolers.flat_map(|pooler| &pooler.databases).flat_map(|database| &database.hosts)
    }

    /// Finds a node's pooler that will not lead to that node when it is the primary.
    fn pooler_to_own_node(&self, node: &Node) -> Option<Need> {
        let found = |port, finding| Some(Need::untried(self.from, self.from, port, Purpose::Pooler, finding));
        let machine = |host: &Endpoint| self.cluster.name_of(host, self.from);
        let (ours, others): (Vec<_>, Vec<_>) =
            self.hosts_of_poolers(self.from).partition(|host| self.is_ours(host, self.from));
        if let Some(first) = ours.first() {
            let is_other_standby = |host: &&Endpoint| {
                let to = machine(host);
                to != self.from
                    && self.cluster.is_direct(&to, host.port)
                    && self.cluster.ends_on_its_node(&to, host.port)
                    && !self.settings.is_primary(&to)
            };
            return if ours.iter().all(is_other_standby) {
                found(node.postgres_port, Finding::PoolerLeadsAway(machine(first)))
            } else {
                None
            };
        }
        let is_dead_end =
            |host: &&Endpoint| machine(host) == self.from && !self.cluster.listens(self.from, host.port);
        match others.into_iter().find(is_dead_end) {
            Some(host) => found(host.port, Finding::NotListening { stopped: Vec::new() }),
            None if node.pgbouncer.is_none() => None,
            None if self.cluster.is_stopped(self.from, Server::PGBOUNCER) => {
                found(node.postgres_port, Finding::ClientDown(Server::PGBOUNCER))
            }
            None => found(node.postgres_port, Finding::PoolerUnread),
        }
    }

    pub(super) fn is_ours(&self, endpoint: &Endpoint, pooler: &str) -> bool {
        let to = self.cluster.name_of(endpoint, pooler);
        let is_other_pooler = to != pooler && self.cluster.is_server_of_node(&to, endpoint.port);
        is_other_pooler
            || self.cluster.is_postgres(&to, endpoint.port)
            || self.cluster.is_haproxy(&to, endpoint.port)
    }

    pub(super) fn need(&self, to: &str, endpoint: Endpoint, purpose: Purpose) -> Need {
        // Through a proxy, a request would try the paths behind it again.
        let is_direct = self.cluster.is_direct(to, endpoint.port);
        Need::new(
            self.from,
            to,
            endpoint,
            purpose,
            if is_direct { Handshake::Postgres } else { Handshake::Nothing },
        )
    }

    /// `port` is `None` for that of each node's PostgreSQL.
    pub(super) fn to_each_candidate(&self, port: Option<u16>, purpose: Purpose) -> Vec<Need> {
        let need = |node: &Node| {
            self.need(&node.name, Endpoint::new(node.address, port.unwrap_or(node.postgres_port)), purpose)
        };
        candidates(self.cluster, self.settings).map(need).collect()
    }

    /// `client` is the application's place among those of its machine.
    fn of_route(&self, client: usize, hosts: &[Endpoint], does: Does) -> Vec<Need> {
        let mut endpoints = Vec::new();
        for (host, named) in hosts.iter().enumerate() {
            endpoints.extend(self.spread(named).into_iter().map(|endpoint| (host, endpoint)));
        }
        let mut all = Vec::new();
        for (host, endpoint) in &endpoints {
            for mut need in self.of_endpoint(endpoint, does, endpoints.len() > 1) {
                if need.from == self.from {
                    need.carries = Carries::Application { client, host: *host };
                }
                all.push(need);
            }
        }
        all
    }

    fn of_endpoint(&self, endpoint: &Endpoint, does: Does, is_in_list: bool) -> Vec<Need> {
        let to = self.cluster.name_of(endpoint, self.from);
        let mut behind = self.behind(&to, endpoint);
        let purpose = if does == Does::Read {
            behind.retain(|need| matches!(need.purpose, Purpose::VirtualAddress(_)));
            Purpose::Reads
        } else if is_in_list && self.cluster.is_direct(&to, endpoint.port) {
            behind.clear();
            Purpose::ListedNode
        } else {
            Purpose::Entry
        };
        [vec![self.need(&to, endpoint.clone(), purpose)], behind].concat()
    }

    /// Replaces a name that stands for several machines by their addresses.
    fn spread(&self, host: &Endpoint) -> Vec<Endpoint> {
        let addresses = self.cluster.resolved(self.from, &host.host);
        let mut machines: Vec<_> =
            addresses.iter().filter_map(|address| self.cluster.machine_at(*address)).collect();
        machines.dedup();
        if machines.len() < 2 {
            return vec![host.clone()];
        }
        addresses.into_iter().map(|address| Endpoint::new(address, host.port)).collect()
    }
}
