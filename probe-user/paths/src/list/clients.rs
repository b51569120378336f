//! The connections of applications and poolers.

use std::net::{IpAddr, SocketAddr};

use super::proxies::{backends_on, candidates, of_unread_proxy};
use crate::{
    cluster::KnownCluster,
    finding::Finding,
    need::{Need, Purpose},
    settings::Settings,
};
use netsplit_model::{
    clients::Does,
    cluster::{Node, Server},
    libpq,
    paths::{Endpoint, Handshake},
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
            match read.unwrap_or_else(|| hosts_in(&client.connect)) {
                Ok(hosts) => all.extend(self.of_route(&hosts, client.does)),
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
        let is_ours = |endpoint: &Endpoint| self.is_ours(endpoint, self.from);
        let mut all = Vec::new();
        let Some(facts) = self.cluster.facts(self.from) else { return all };
        all.extend(self.cluster.inventory.node(self.from).and_then(|node| self.pooler_to_own_node(node)));
        for hosts in &facts.pooled {
            let ours: Vec<_> =
                hosts.iter().filter(|host| is_ours(host) && !host.is_socket()).cloned().collect();
            all.extend(self.of_route(&ours, Does::Write));
            // A callback or confd writes the primary's address into such a configuration.
            if let [only] = hosts.as_slice()
                && let to = self.cluster.name_of(only, self.from)
                && to != self.from
                && self.settings.is_primary(&to)
                && self.is_postgres(&to, only.port)
            {
                all.extend(self.to_each_candidate(None, Purpose::FollowedPrimary));
            }
        }
        for need in all.iter_mut().filter(|need| need.purpose == Purpose::Entry) {
            need.purpose = Purpose::Pooler;
        }
        all.into_iter().map(|need| need.opened_by(Server::PGBOUNCER, None)).collect()
    }

    /// Finds a node's pooler that will not lead to that node when it is the primary.
    fn pooler_to_own_node(&self, node: &Node) -> Option<Need> {
        let facts = self.cluster.facts(self.from)?;
        let found = |port, finding| Some(Need::untried(self.from, self.from, port, Purpose::Pooler, finding));
        let machine = |host: &Endpoint| self.cluster.name_of(host, self.from);
        let (ours, others): (Vec<_>, Vec<_>) =
            facts.pooled.iter().flatten().partition(|host| self.is_ours(host, self.from));
        if let Some(first) = ours.first() {
            let is_other_standby = |host: &&Endpoint| {
                let to = machine(host);
                to != self.from && self.is_postgres(&to, host.port) && !self.settings.is_primary(&to)
            };
            return if ours.iter().all(is_other_standby) {
                found(node.postgres_port, Finding::PoolerLeadsAway(machine(first)))
            } else {
                None
            };
        }
        let is_dead_end = |host: &&Endpoint| {
            machine(host) == self.from && facts.listening.iter().all(|socket| socket.port() != host.port)
        };
        match others.into_iter().find(is_dead_end) {
            Some(host) => found(host.port, Finding::NotListening { stopped: Vec::new() }),
            None if node.pgbouncer.is_some() => found(node.postgres_port, Finding::PoolerUnread),
            None => None,
        }
    }

    fn is_ours(&self, endpoint: &Endpoint, pooler: &str) -> bool {
        let to = self.cluster.name_of(endpoint, pooler);
        self.is_postgres(&to, endpoint.port) || self.is_haproxy(&to, endpoint.port)
    }

    /// An `HAProxy` with another virtual address for this port serves other clients. So does one without the port, unless the
    /// inventory names it.
    fn may_hold(&self, holder: &Node, address: IpAddr, port: u16) -> bool {
        let sockets = self.cluster.facts(&holder.name).into_iter().flat_map(|facts| &facts.listening);
        let at_port: Vec<_> = sockets.filter(|socket| socket.port() == port).map(SocketAddr::ip).collect();
        if at_port.is_empty() {
            let mut named = self.cluster.inventory.haproxy.iter().flat_map(|haproxy| &haproxy.on);
            return named.any(|machine| machine.name == holder.name);
        }
        let is_meant = |own: &IpAddr| {
            own.is_unspecified() || own.is_loopback() || [address, holder.address].contains(own)
        };
        self.is_haproxy(&holder.name, port) && at_port.iter().any(is_meant)
    }

    /// Returns whether a port leads to a node's own PostgreSQL or pooler.
    fn is_direct(&self, machine: &str, port: u16) -> bool {
        self.cluster.inventory.node(machine).is_some() && !self.is_haproxy(machine, port)
    }

    fn is_postgres(&self, machine: &str, port: u16) -> bool {
        self.cluster.inventory.node(machine).is_some_and(|node| node.postgres_port == port)
    }

    fn is_haproxy(&self, machine: &str, port: u16) -> bool {
        let configs = self.cluster.facts(machine).into_iter().flat_map(|facts| &facts.haproxies);
        let mut binds = configs.flat_map(|config| &config.sections).flat_map(|section| &section.binds);
        binds.any(|bind| bind.port() == port) && !backends_on(self.cluster, machine).is_empty()
    }

    fn need(&self, to: &str, endpoint: Endpoint, purpose: Purpose) -> Need {
        // Through a proxy, a request would try the paths behind it again.
        let is_direct = self.is_direct(to, endpoint.port);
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
            } else if self.is_direct(&to, endpoint.port) && hosts.len() > 1 {
                all.push(self.need(&to, endpoint.clone(), Purpose::ListedNode));
            } else {
                all.push(self.need(&to, endpoint.clone(), Purpose::Entry));
                all.extend(self.behind(&to, endpoint));
            }
        }
        if all.len() > 1 && all.iter().all(|need| need.purpose == Purpose::ListedNode) {
            for node in candidates(self.cluster, self.settings) {
                if all.iter().all(|need| need.to != node.name) {
                    all.push(Need::untried(
                        self.from,
                        &node.name,
                        hosts[0].port,
                        Purpose::ListedNode,
                        Finding::NotListed,
                    ));
                }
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
        let Some(machine) = cluster.machine(to) else {
            if !cluster.inventory.pods().is_empty() && !is_in_front_of_haproxy {
                return self.to_each_candidate(None, Purpose::FollowedPrimary);
            }
            return of_unread_proxy(cluster, settings, to);
        };
        let is_haproxy = self.is_haproxy(to, entry.port);
        let is_postgres = self.is_postgres(to, entry.port);
        let is_pooler = match cluster.facts(to) {
            Some(facts) => facts.pooled.iter().flatten().any(|host| self.is_ours(host, to)),
            None => machine.pgbouncer.is_some(),
        };
        if !is_haproxy && !is_postgres && !is_pooler {
            return of_unread_proxy(cluster, settings, to);
        }
        let addresses = cluster.resolved(from, &entry.host);
        let is_fixed = addresses
            .iter()
            .any(|address| address.is_loopback() || machine.addresses().any(|own| own == *address));
        let port = if is_postgres { None } else { Some(entry.port) };
        match addresses.first() {
            Some(address) if !is_fixed && is_haproxy => {
                let holders = cluster.inventory.machines().into_iter();
                let holders = holders.filter(|holder| self.may_hold(holder, *address, entry.port));
                let need = |holder: &Node| {
                    self.need(
                        &holder.name,
                        Endpoint::new(holder.address, entry.port),
                        Purpose::VirtualAddress(*address),
                    )
                };
                holders.map(need).collect()
            }
            _ if is_haproxy || entry.is_local() || cluster.inventory.node(to).is_none() => Vec::new(),
            Some(address) if !is_fixed => self.to_each_candidate(port, Purpose::VirtualAddress(*address)),
            _ if entry.address().is_none() && to != from => {
                self.to_each_candidate(port, Purpose::FollowedPrimary)
            }
            _ => Vec::new(),
        }
    }
}
