//! The connections of applications and poolers.

use std::net::{IpAddr, SocketAddr};

use super::proxies::{backends_on, candidates, of_unread_proxy};
use crate::{
    cluster::KnownCluster,
    finding::Finding,
    need::{Carries, Need, Purpose},
    settings::Settings,
};
use netsplit_model::{
    clients::Does,
    cluster::{Node, Server},
    libpq,
    paths::{Endpoint, Handshake, PooledDatabase},
};

/// The clients on one machine.
struct Clients<'c> {
    cluster: &'c KnownCluster,
    settings: &'c Settings,
    from: &'c str,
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
                    let mut needs = self.of_route(&hosts, client.does);
                    needs.extend(self.unlisted(&needs));
                    if cluster.route(from, place).is_some_and(|route| !route.looks_for_primary) {
                        needs.extend(self.without_search(&needs));
                    }
                    for need in needs.iter_mut().filter(|need| need.from == from) {
                        need.carries = Carries::Application(place);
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
        all.extend(self.cluster.inventory.node(self.from).and_then(|node| self.pooler_to_own_node(node)));
        for pooler in &facts.poolers {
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
                    && self.cluster.is_postgres(&to, host.port)
                {
                    all.extend(self.to_each_candidate(None, Purpose::FollowedPrimary));
                }
            }
        }
        all
    }

    fn hosts_of_poolers(&self, machine: &str) -> impl Iterator<Item = &Endpoint> {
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
                to != self.from && self.cluster.is_postgres(&to, host.port) && !self.settings.is_primary(&to)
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

    fn is_ours(&self, endpoint: &Endpoint, pooler: &str) -> bool {
        let to = self.cluster.name_of(endpoint, pooler);
        self.cluster.is_postgres(&to, endpoint.port) || self.cluster.is_haproxy(&to, endpoint.port)
    }

    /// Returns the paths to the `HAProxy` of each machine that can get a virtual address.
    fn to_each_holder(&self, address: IpAddr, port: u16) -> Vec<Need> {
        let purpose = Purpose::VirtualAddress(address);
        let serves = |machine: &str| {
            backends_on(self.cluster, machine).iter().any(|backend| backend.entry == Some(port))
        };
        let is_served = self.cluster.inventory.machines().iter().any(|machine| serves(&machine.name));
        let mut all = Vec::new();
        for Node { name, address: own, .. } in self.cluster.inventory.machines() {
            let is_named = self
                .cluster
                .inventory
                .haproxy
                .iter()
                .flat_map(|haproxy| &haproxy.on)
                .any(|it| it.name == *name);
            let sockets = self.cluster.facts(name).into_iter().flat_map(|facts| &facts.listening);
            let at_port: Vec<_> =
                sockets.filter(|socket| socket.port() == port).map(SocketAddr::ip).collect();
            // An `HAProxy` that listens at another virtual address serves other clients. An address that no machine has is a typing error.
            let is_meant = |bound: &IpAddr| {
                bound.is_unspecified()
                    || [address, *own].contains(bound)
                    || self.cluster.machine_at(*bound).is_none()
            };
            let can_get_it = if self.cluster.is_haproxy(name, port) {
                at_port.is_empty() || at_port.iter().any(is_meant)
            } else {
                at_port.is_empty() && is_named
            };
            if is_served && !serves(name) && self.binds(name, address, port) {
                all.push(Need::untried(self.from, name, port, purpose, Finding::ProxyLeadsNowhere));
            } else if can_get_it {
                all.push(self.need(name, Endpoint::new(own, port), purpose));
            }
        }
        all
    }

    /// Returns whether a running `HAProxy` on a machine would take the clients of this address.
    fn binds(&self, machine: &str, address: IpAddr, port: u16) -> bool {
        let configs = self.cluster.facts(machine).into_iter().flat_map(|facts| &facts.haproxies);
        let mut binds = configs.flat_map(|config| &config.sections).flat_map(|section| &section.binds);
        self.cluster.listens(machine, port)
            && binds.any(|bind| bind.port() == port && (bind.ip() == address || bind.ip().is_unspecified()))
    }

    fn need(&self, to: &str, endpoint: Endpoint, purpose: Purpose) -> Need {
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
    fn to_each_candidate(&self, port: Option<u16>, purpose: Purpose) -> Vec<Need> {
        let need = |node: &Node| {
            self.need(&node.name, Endpoint::new(node.address, port.unwrap_or(node.postgres_port)), purpose)
        };
        candidates(self.cluster, self.settings).map(need).collect()
    }

    fn of_route(&self, hosts: &[Endpoint], does: Does) -> Vec<Need> {
        let hosts: Vec<Endpoint> = hosts.iter().flat_map(|host| self.spread(host)).collect();
        let mut all = Vec::new();
        for endpoint in &hosts {
            let to = self.cluster.name_of(endpoint, self.from);
            if does == Does::Read {
                all.push(self.need(&to, endpoint.clone(), Purpose::Reads));
                all.extend(
                    self.behind(&to, endpoint)
                        .into_iter()
                        .filter(|need| matches!(need.purpose, Purpose::VirtualAddress(_))),
                );
            } else if self.cluster.is_direct(&to, endpoint.port) && hosts.len() > 1 {
                all.push(self.need(&to, endpoint.clone(), Purpose::ListedNode));
            } else {
                all.push(self.need(&to, endpoint.clone(), Purpose::Entry));
                all.extend(self.behind(&to, endpoint));
            }
        }
        all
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

    /// Returns what an entry needs under another primary, unless the configuration of a proxy says that.
    fn behind(&self, to: &str, entry: &Endpoint) -> Vec<Need> {
        let Self { cluster, settings, from } = *self;
        let is_in_front_of_haproxy =
            cluster.inventory.haproxy.as_ref().is_some_and(|haproxy| !haproxy.on.is_empty());
        let addresses = cluster.resolved(from, &entry.host);
        if let Some(address) = cluster.inventory.virtual_address.filter(|address| addresses.contains(address))
        {
            // Its present holder can be away, or be the one with the mistake.
            if cluster
                .inventory
                .machines()
                .iter()
                .any(|machine| cluster.is_haproxy(&machine.name, entry.port))
            {
                return self.to_each_holder(address, entry.port);
            }
            if cluster.machine(to).is_none() && cluster.inventory.haproxy.is_none() {
                return self.to_each_candidate(Some(entry.port), Purpose::VirtualAddress(address));
            }
        }
        let Some(machine) = cluster.machine(to) else {
            if !cluster.inventory.pods().is_empty() && !is_in_front_of_haproxy {
                return self.to_each_candidate(None, Purpose::FollowedPrimary);
            }
            return of_unread_proxy(cluster, settings, to);
        };
        let is_haproxy = self.cluster.is_haproxy(to, entry.port) || cluster.is_named_proxy(to, entry.port);
        let is_postgres = self.cluster.is_postgres(to, entry.port);
        let is_pooler = self.hosts_of_poolers(to).any(|host| self.is_ours(host, to))
            || machine.pgbouncer.is_some() && machine.pgbouncer_port() == entry.port;
        if !is_haproxy && !is_postgres && !is_pooler {
            return of_unread_proxy(cluster, settings, to);
        }
        let is_fixed = addresses
            .iter()
            .any(|address| address.is_loopback() || machine.addresses().any(|own| own == *address));
        let port = if is_postgres { None } else { Some(entry.port) };
        match addresses.first() {
            Some(address) if !is_fixed && is_haproxy => self.to_each_holder(*address, entry.port),
            _ if is_haproxy || entry.is_local() || cluster.inventory.node(to).is_none() => Vec::new(),
            Some(address) if !is_fixed => self.to_each_candidate(port, Purpose::VirtualAddress(*address)),
            // A node's own name does not follow the primary.
            _ if entry.address().is_none() && to != from && entry.host.split('.').next() != Some(to) => {
                self.to_each_candidate(port, Purpose::FollowedPrimary)
            }
            _ => Vec::new(),
        }
    }
}
