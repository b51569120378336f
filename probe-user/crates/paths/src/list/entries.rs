//! The connections that clients need behind their entry, when another node is the primary.

use std::net::{IpAddr, SocketAddr};

use super::{clients::Clients, proxies::of_unread_proxy};
use crate::{
    finding::Finding,
    need::{Need, Purpose},
};
use netsplit_protocol::paths::Endpoint;
use netsplit_spec::cluster::Node;

/// How the address at which clients enter leads to the next primary.
enum Way {
    /// It stays on its machine. If a proxy or a pooler is there, its own needs continue the way.
    Stays,
    /// It belongs to a proxy whose configuration netsplit has not read.
    UnreadProxy,
    /// A virtual address moves among the machines with `HAProxy`.
    AmongProxies(IpAddr),
    /// A virtual address moves to the primary. `port` is `None` for that of each node's PostgreSQL.
    AmongNodes { address: IpAddr, port: Option<u16> },
    /// A name or a Service follows the primary.
    Follows { port: Option<u16> },
}

impl Clients<'_> {
    /// `to` is the name of the machine that has the entry now, or else the entry's host.
    pub(super) fn behind(&self, to: &str, entry: &Endpoint) -> Vec<Need> {
        match self.way(to, entry) {
            Way::Stays => Vec::new(),
            Way::UnreadProxy => of_unread_proxy(self.cluster, self.settings, to),
            Way::AmongProxies(address) => self.to_each_proxy(address, entry.port),
            Way::AmongNodes { address, port } => {
                self.to_each_candidate(port, Purpose::VirtualAddress(address))
            }
            Way::Follows { port } => self.to_each_candidate(port, Purpose::FollowedPrimary),
        }
    }

    fn way(&self, to: &str, entry: &Endpoint) -> Way {
        let cluster = self.cluster;
        let addresses = cluster.resolved(self.from, &entry.host);
        // The present holder of the inventory's virtual address can be away, or be the one with the mistake.
        if let Some(address) = cluster.inventory.virtual_address
            && addresses.contains(&address)
        {
            if cluster
                .inventory
                .machines()
                .iter()
                .any(|machine| cluster.is_haproxy(&machine.name, entry.port))
            {
                return Way::AmongProxies(address);
            }
            if cluster.machine(to).is_none() && cluster.inventory.haproxy.is_none() {
                return Way::AmongNodes { address, port: Some(entry.port) };
            }
        }
        if let Some(machine) = cluster.machine(to) {
            return self.way_from(machine, entry, &addresses);
        }
        let names_proxies = cluster.inventory.haproxy.as_ref().is_some_and(|haproxy| !haproxy.on.is_empty());
        if cluster.inventory.pods().is_empty() || names_proxies {
            Way::UnreadProxy
        } else {
            Way::Follows { port: None }
        }
    }

    /// Decides by the server that has the entry's port on a known machine.
    fn way_from(&self, machine: &Node, entry: &Endpoint, addresses: &[IpAddr]) -> Way {
        let to = machine.name.as_str();
        let moving = moving_address(machine, addresses);
        if self.cluster.is_proxy(to, entry.port) {
            return moving.map_or(Way::Stays, Way::AmongProxies);
        }
        let is_postgres = self.cluster.is_postgres(to, entry.port);
        if !is_postgres && !self.can_be_pooler(machine, entry.port) {
            return Way::UnreadProxy;
        }
        if entry.is_local() || self.cluster.inventory.node(to).is_none() {
            return Way::Stays;
        }
        let port = if is_postgres { None } else { Some(entry.port) };
        if let Some(address) = moving {
            return Way::AmongNodes { address, port };
        }
        let is_own_name = entry.host.split('.').next() == Some(to);
        if entry.address().is_some() || is_own_name || to == self.from {
            Way::Stays
        } else {
            Way::Follows { port }
        }
    }

    fn can_be_pooler(&self, machine: &Node, port: u16) -> bool {
        let is_named = machine.pgbouncer.is_some() && machine.pgbouncer_port() == port;
        is_named || self.hosts_of_poolers(&machine.name).any(|host| self.is_ours(host, &machine.name))
    }

    /// Returns the paths to the `HAProxy` of each machine that can get a virtual address.
    fn to_each_proxy(&self, address: IpAddr, port: u16) -> Vec<Need> {
        let purpose = Purpose::VirtualAddress(address);
        let machines = self.cluster.inventory.machines();
        let is_served = machines.iter().any(|machine| self.has_backend(&machine.name, port));
        let mut all = Vec::new();
        for machine in machines {
            let name = &machine.name;
            if is_served && !self.has_backend(name, port) && self.takes_clients(name, address, port) {
                all.push(Need::untried(self.from, name, port, purpose, Finding::ProxyLeadsNowhere));
            } else if self.can_hold(machine, address, port) {
                all.push(self.need(name, Endpoint::new(machine.address, port), purpose));
            }
        }
        all
    }

    fn has_backend(&self, machine: &str, port: u16) -> bool {
        self.cluster.backends(machine).iter().any(|backend| backend.entry == Some(port))
    }

    /// Returns whether a running `HAProxy` on a machine would take the clients of this address.
    fn takes_clients(&self, machine: &str, address: IpAddr, port: u16) -> bool {
        self.cluster.listens(machine, port)
            && self.cluster.binds(machine, port).any(|bound| bound == address || bound.is_unspecified())
    }

    /// Returns whether the `HAProxy` of a machine is meant to serve a virtual address, even if it is stopped.
    fn can_hold(&self, machine: &Node, address: IpAddr, port: u16) -> bool {
        let sockets = self.cluster.facts(&machine.name).into_iter().flat_map(|facts| &facts.listening);
        let listeners: Vec<_> = sockets.filter(|socket| socket.port() == port).map(SocketAddr::ip).collect();
        if !self.cluster.is_haproxy(&machine.name, port) {
            return listeners.is_empty() && self.cluster.is_named_for_haproxy(&machine.name);
        }
        // An `HAProxy` that listens at another virtual address serves other clients. An address that no machine has is a typing error.
        let is_meant = |bound: &IpAddr| {
            bound.is_unspecified()
                || [address, machine.address].contains(bound)
                || self.cluster.machine_at(*bound).is_none()
        };
        listeners.is_empty() || listeners.iter().any(is_meant)
    }
}

/// Returns the entry's address, unless it is one that the inventory gives the machine for good.
fn moving_address(machine: &Node, addresses: &[IpAddr]) -> Option<IpAddr> {
    for address in addresses {
        if address.is_loopback() || machine.addresses().any(|own| own == *address) {
            return None;
        }
    }
    addresses.first().copied()
}
