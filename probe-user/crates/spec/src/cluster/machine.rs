//! Finds the machines of an inventory.

use std::{borrow::Cow, collections::BTreeSet, net::IpAddr};

use super::{Inventory, Node, Server, Target, endpoint_address, endpoint_port, lab_setting, node::Machine};

/// The usual port of SSH.
pub const SSH_PORT: u16 = 22;

impl Inventory {
    /// Returns the nodes, then the other machines that the inventory names. A machine with several servers comes once.
    pub fn machines(&self) -> Vec<&Node> {
        let mut all: Vec<&Node> = self.nodes.iter().collect();
        let of_sites = self.paired_sites().flat_map(|(_, site)| site.own_machines());
        let proxies = self.haproxy.iter().flat_map(|haproxy| &haproxy.on);
        for machine in self.etcd.on.iter().chain(of_sites).chain(proxies) {
            if !all.iter().any(|known| Machine::from(*known) == Machine::from(machine)) {
                all.push(machine);
            }
        }
        all
    }

    /// Returns whether several nodes run on one host.
    pub fn has_shared_host(&self) -> bool {
        let mut seen = BTreeSet::new();
        let repeats_a_transport = self.nodes.iter().any(|node| !seen.insert(&node.transport));
        repeats_a_transport && self.nodes.iter().any(|node| self.nodes_beside(node).next().is_some())
    }

    /// Returns 22, and the other ports that the targets name for SSH. A port that a server of the cluster has is not among them: a router
    /// forwards it.
    pub fn ssh_ports(&self) -> BTreeSet<u16> {
        let targets = self.machines().into_iter().map(|machine| &machine.transport);
        let named =
            targets.chain([self.observed_from(), self.written_from()]).filter_map(|target| match target {
                Target::Ssh(host) => host.port,
                _ => None,
            });
        let is_free = |port: &u16| {
            !self.patroni.store_ports.contains(port)
                && self.etcd.endpoints.iter().all(|endpoint| endpoint_port(endpoint) != Some(*port))
                && self.nodes.iter().all(|node| !node.ports().contains(port))
        };
        named.filter(is_free).chain([SSH_PORT]).collect()
    }

    /// Returns the other nodes on a machine's host.
    pub fn nodes_beside(&self, machine: &Node) -> impl Iterator<Item = &Node> {
        // An inventory that each node uses for itself has `local` for all of them.
        let is_one_host = |other: &&Node| {
            machine.transport != Target::Local
                || other.address == machine.address
                || other.address.is_loopback() && machine.address.is_loopback()
        };
        self.nodes
            .iter()
            .filter(|other| other.transport == machine.transport && other.name != machine.name)
            .filter(is_one_host)
    }

    /// Returns the node or the machine with this name. The names of a lab's machines also mean the machines that do the same here: `dcs`
    /// the only member of etcd, and `ha` the only machine of `HAProxy`.
    pub fn machine(&self, name: &str) -> Option<&Node> {
        let named = self.machines().into_iter().find(|machine| machine.name == name);
        let of_lab =
            || self.machines_by_server().into_iter().find(|(server, _)| server.own_machine() == Some(name));
        named.or_else(|| match of_lab()? {
            // The other members are nodes, or machines that the inventory does not name.
            (Server::Etcd, _) if self.etcd.endpoints.len() > 1 => None,
            (_, [only]) => Some(only),
            _ => None,
        })
    }

    /// Returns the inventory with a lab's machines `ha` and `dcs`, which a lab's file does not name. Their namespaces are named as those of
    /// the nodes are.
    pub fn with_lab_machines(&self) -> Cow<'_, Self> {
        let Some(prefix) = self.lab_prefix() else { return Cow::Borrowed(self) };
        let machine = |server: Server, address| {
            let name = server.own_machine()?;
            Some(Node::new(name, Target::Netns(format!("{prefix}{name}")), address))
        };
        let mut all = self.clone();
        if let ([], [only]) = (self.etcd.on.as_slice(), self.etcd.endpoints.as_slice()) {
            let apart = endpoint_address(only).filter(|it| self.nodes.iter().all(|node| node.address != *it));
            all.etcd.on.extend(apart.and_then(|address| machine(Server::Etcd, address)));
        }
        if let Some(haproxy) = all.haproxy.as_mut().filter(|haproxy| haproxy.on.is_empty()) {
            haproxy.on.extend(machine(Server::Haproxy, haproxy.primary.ip()));
        }
        Cow::Owned(all)
    }

    /// Returns the place and the address of a lab's DNS server, if it has one.
    pub fn dns_of_lab(&self) -> Option<(Target, IpAddr)> {
        let (name, address) = lab_setting::DNS_MACHINE;
        let has_names = lab_setting::value(&self.lab.as_ref()?.set, lab_setting::NAMES) == Some("true");
        let target = Target::Netns(format!("{}{name}", self.lab_prefix()?));
        has_names.then_some((target, address.into()))
    }

    /// Returns the beginning of the names of a lab's namespaces.
    fn lab_prefix(&self) -> Option<&str> {
        let node = self.nodes.first().filter(|_| self.lab.is_some())?;
        let Target::Netns(name) = &node.transport else { return None };
        name.strip_suffix(&node.name)
    }

    /// Returns the name of a host, if it is a machine of this lab.
    pub fn name_in_lab<'t>(&self, host: &'t Target) -> Option<&'t str> {
        let Target::Netns(name) = host else { return None };
        name.strip_prefix(self.lab_prefix()?)
    }

    /// Says that no machine has this name, with the fix.
    pub fn unknown_machine(&self, name: &str) -> String {
        let there: Vec<_> = self.machines().into_iter().map(|machine| machine.name.as_str()).collect();
        let there = there.join(", ");
        match Server::ALL.into_iter().find(|server| server.own_machine() == Some(name)) {
            Some(server) => format!(
                "the inventory names no single machine for {server}: write node = \"NAME\" ({there}), or add the machine as [[{}.on]]",
                server.to_string().to_lowercase()
            ),
            None => format!("the inventory has no node `{name}`; it has {there}"),
        }
    }

    /// Returns the servers that the inventory has on a machine.
    pub fn servers_on(&self, machine: &str) -> Vec<Server> {
        if let Cow::Owned(site) = self.cluster_of(machine) {
            return site.servers_on(machine);
        }
        if let Some(node) = self.node(machine).filter(|_| !self.profile().knows(Server::Patroni)) {
            return self.described_servers(node);
        }
        let machines_by_server = self.machines_by_server().into_iter();
        let here = machines_by_server.filter(|(_, machines)| machines.iter().any(|one| one.name == machine));
        here.map(|(server, _)| server)
            .filter(|server| *server != Server::Etcd || self.other_store().is_none())
            .collect()
    }

    /// Returns the same, and those that only run beside a node's own servers: its pgbouncer, and a member of etcd at its address. If the
    /// cluster has a virtual address, each node and each machine of `HAProxy` can have keepalived.
    pub fn all_servers_on(&self, machine: &str) -> Vec<Server> {
        if let Cow::Owned(site) = self.cluster_of(machine) {
            return site.all_servers_on(machine);
        }
        let mut all = self.servers_on(machine);
        let can_hold_the_address = self.node(machine).is_some() || all.contains(&Server::Haproxy);
        if self.virtual_address.is_some() && can_hold_the_address && !all.contains(&Server::KEEPALIVED) {
            all.push(Server::KEEPALIVED);
        }
        let Some(node) = self.node(machine) else { return all };
        let mut beside = self.described_servers(node);
        if node.pgbouncer.is_some() {
            beside.push(Server::PGBOUNCER);
        }
        let mut members = self.etcd.endpoints.iter().filter_map(|url| endpoint_address(url));
        if self.other_store().is_none() && members.any(|member| node.addresses().any(|own| own == member)) {
            beside.push(Server::Etcd);
        }
        for server in beside {
            if !all.contains(&server) {
                all.push(server);
            }
        }
        all
    }

    /// Returns where netsplit reads `HAProxy`'s own view of the nodes.
    pub fn haproxy_seen_from(&self) -> &Target {
        let machine = self.haproxy.as_ref().and_then(|haproxy| haproxy.on.first());
        machine.map_or_else(|| self.observed_from(), |machine| &machine.transport)
    }

    /// Returns the machines of each server. Patroni comes first, because it starts PostgreSQL.
    fn machines_by_server(&self) -> [(Server, &[Node]); 4] {
        let haproxy = self.haproxy.as_ref().map_or(&[][..], |haproxy| &haproxy.on);
        [
            (Server::Patroni, &self.nodes),
            (Server::Postgres, &self.nodes),
            (Server::Etcd, &self.etcd.on),
            (Server::Haproxy, haproxy),
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const INVENTORY: &str = r#"
scope = "main"
timings = { ttl = 30, loop_wait = 10, retry_timeout = 10 }
[etcd]
endpoints = ["http://10.0.0.4:2379", "http://10.0.0.5:2379"]
[[etcd.on]]
name = "etcd1"
transport = "ssh:etcd1"
address = "10.0.0.4"
[[etcd.on]]
name = "etcd2"
transport = "ssh:etcd2"
address = "10.0.0.5"
[haproxy]
primary = "10.0.0.100:5000"
proxies = { primary = "writes" }
[[haproxy.on]]
name = "etcd2"
transport = "ssh:etcd2"
address = "10.0.0.5"
[[node]]
name = "db1"
transport = "ssh:db1"
address = "10.0.0.1"
"#;

    #[test]
    fn machines_are_named_as_nodes_are() {
        let cluster = Inventory::parse(INVENTORY, "x.toml").expect("a good inventory");
        let names: Vec<_> = cluster.machines().iter().map(|machine| machine.name.as_str()).collect();
        assert_eq!((names, cluster.names()), (vec!["db1", "etcd1", "etcd2"], vec!["db1"]));
        for (name, machine) in [
            ("db1", Some("ssh:db1")),
            ("etcd1", Some("ssh:etcd1")),
            // Only one machine has `HAProxy`, and two have etcd.
            ("ha", Some("ssh:etcd2")),
            ("dcs", None),
            ("db2", None),
        ] {
            let found = cluster.machine(name).map(|machine| machine.transport.to_string());
            assert_eq!(found.as_deref(), machine, "{name}");
        }
        for (name, servers) in [
            ("db1", &[Server::Patroni, Server::Postgres][..]),
            ("etcd2", &[Server::Etcd, Server::Haproxy]),
            ("ha", &[]),
        ] {
            assert_eq!(cluster.servers_on(name), servers, "{name}");
        }
        let mut one = cluster.clone();
        one.etcd.on.truncate(1);
        assert!(one.machine("dcs").is_none(), "etcd has another member");
        one.etcd.endpoints.truncate(1);
        assert_eq!(one.machine("dcs").map(|machine| machine.name.as_str()), Some("etcd1"));
        assert_eq!(cluster.haproxy_seen_from().to_string(), "ssh:etcd2");
        let text = toml::to_string(&cluster).expect("TOML");
        assert_eq!(Inventory::parse(&text, "x.toml").expect("a good inventory"), cluster);
    }

    #[test]
    fn a_machine_is_in_one_place() {
        for (from, to, message) in [
            ("\"ssh:etcd2\"", "\"ssh:other\"", "two nodes are named `etcd2`"),
            ("name = \"etcd1\"", "name = \"db1\"", "two nodes are named `db1`"),
            ("name = \"etcd1\"", "name = \"@dcs\"", "`@dcs` cannot be a node's name"),
        ] {
            let rejected = Inventory::parse(&INVENTORY.replacen(from, to, 1), "x.toml").expect_err(message);
            assert!(rejected.problems().iter().any(|problem| problem.message() == message), "{rejected:?}");
        }
    }
}
