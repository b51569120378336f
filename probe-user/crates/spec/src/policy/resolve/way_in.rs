//! Spares netsplit's own SSH connections on the further addresses of machines.
//!
//! Hosts often have a second network for their administration. If netsplit runs on a node, or enters one node through another, a cut of all
//! addresses would end its connections there. The guard still refuses a cut of such a connection on an address that the inventory names.

use std::net::{IpAddr, SocketAddr};

use ipnet::IpNet;

use super::{Found, Lookup, Why, except::OnTarget, further::is_link_local, prefixes_of};
use crate::{
    cluster::{Inventory, Target},
    policy::{Exception, Peer, Port, PortRange, Protocol, Role, Roles},
};

/// An SSH connection of netsplit. The client's port is left out, because `revert` logs in again.
struct Login {
    client: IpAddr,
    server: IpAddr,
    port: u16,
}

impl Found {
    /// Returns an entry of the answer to [`Lookup::WayIn`].
    pub fn connection(client: SocketAddr, server: SocketAddr) -> Self {
        Self {
            leads_to: vec![server.ip().to_canonical()],
            ports: vec![server.port()],
            ..Self::at([client.ip().to_canonical()])
        }
    }

    fn as_login(&self) -> Option<Login> {
        Some(Login {
            client: *self.addresses.first()?,
            server: *self.leads_to.first()?,
            port: *self.ports.first()?,
        })
    }
}

impl Roles {
    /// Returns the connections by which netsplit has entered the machines. A machine that gives no answer has none.
    fn logins(&self, cluster: &Inventory) -> Result<Vec<Login>, Why> {
        let mut logins = Vec::new();
        for machine in cluster.machines() {
            if machine.transport.pod().is_some() {
                continue;
            }
            if let Some(Ok(found)) = self.answer(&machine.transport, Lookup::WayIn)? {
                logins.extend(found.iter().filter_map(Found::as_login));
            }
        }
        Ok(logins)
    }
}

impl OnTarget<'_> {
    /// Returns the exceptions for SSH on those of the rule's `peers` that are further addresses: for netsplit's own connections from and to
    /// this target, and for those that the inventory protects.
    pub(super) fn ssh_on_further_addresses(&self, peers: &[IpNet]) -> Result<Vec<Exception>, Why> {
        let Some(cluster) = self.targets.cluster else { return Ok(Vec::new()) };
        let further = self.further_among(peers)?;
        if further.is_empty() {
            return Ok(Vec::new());
        }
        let mut exceptions = Vec::new();
        for protected in &cluster.protect {
            let Some(port) = protected.port.filter(|port| cluster.ssh_ports().contains(port)) else {
                continue;
            };
            for &address in further.iter().filter(|address| protected.addresses.contains(*address)) {
                exceptions.extend([to_node(address, port), to_peer(address, port)]);
            }
        }
        let target: &Target = &self.target.target;
        let own = self.roles.held_addresses(target)?;
        for Login { client, server, port } in self.roles.logins(cluster)? {
            if own.contains(&server) && further.contains(&client) {
                exceptions.push(to_node(client, port));
            }
            // The guard protects a server of netsplit in both directions, and for all nodes on the controller's machine.
            if further.contains(&server) && (own.contains(&client) || target.is_here()) {
                exceptions.extend([to_node(server, port), to_peer(server, port)]);
            }
        }
        Ok(exceptions)
    }

    /// Returns the peers that the rule has only because it covers all addresses, except the link-local ones.
    fn further_among(&self, peers: &[IpNet]) -> Result<Vec<IpAddr>, Why> {
        if !self.rule.terms.has_all_addresses() {
            return Ok(Vec::new());
        }
        let mut narrow = self.rule.terms.clone();
        narrow.peers.retain(|peer| *peer != Peer::Node(Role::FurtherAddresses));
        let named = prefixes_of(&narrow, self.target, self.targets, self.roles)?.unwrap_or_default();
        let mut further = Vec::new();
        for peer in peers {
            if !is_link_local(peer.addr()) && !named.iter().any(|prefix| prefix.contains(peer)) {
                further.push(peer.addr());
            }
        }
        Ok(further)
    }
}

/// Returns the connections from a peer to this port of the node.
fn to_node(peer: IpAddr, port: u16) -> Exception {
    Exception { ports: only(port), ..tcp_with(peer) }
}

/// Returns the connections from the node to this port of a peer.
fn to_peer(peer: IpAddr, port: u16) -> Exception {
    Exception { peer_ports: only(port), ..tcp_with(peer) }
}

fn tcp_with(peer: IpAddr) -> Exception {
    Exception {
        protocol: Some(Protocol::Tcp),
        peers: vec![Peer::Prefix(peer.into())],
        ..Exception::default()
    }
}

fn only(port: u16) -> Vec<Port> {
    vec![Port::Range(PortRange { first: port, last: port })]
}

#[cfg(test)]
mod tests {
    use probe_ebpf::abi::{Carries, Way};

    use super::*;
    use crate::{
        policy::{
            Plan, Targets, resolve_asking,
            tests::{cluster, policy},
        },
        tables::{PacketContext, PacketQuery, Tables},
    };

    /// Returns three hosts. Each also has `192.168.0.N`. netsplit enters pg2 through pg1, on that network.
    fn hosts() -> Inventory {
        let mut cluster = cluster(3);
        for node in &mut cluster.nodes {
            node.transport = format!("ssh:{}", node.name).parse().unwrap();
        }
        cluster
    }

    fn planned(cluster: &Inventory, keys: &str) -> (Plan, Roles) {
        let ask = |on: &Target, lookup: &Lookup| {
            let number = on.to_string().replace("ssh:pg", "");
            let own = [format!("10.88.0.1{number}"), format!("192.168.0.{number}")];
            if *lookup == Lookup::Addresses {
                return Ok(vec![Found::at(own.iter().map(|address| address.parse().unwrap()))]);
            }
            let client = if number == "2" { "192.168.0.1:50000" } else { "192.0.2.9:50000" };
            Ok(vec![Found::connection(client.parse().unwrap(), format!("{}:22", own[1]).parse().unwrap())])
        };
        let text =
            format!("[[topology]]\nkind = 'split'\ngroups = ['pg1', 'pg2', 'pg3']\naction = 'drop'\n{keys}");
        let targets = Targets { cluster: Some(cluster), local: Target::Local };
        let mut roles = Roles::default();
        (resolve_asking(&policy(&text), &targets, &mut roles, ask).unwrap(), roles)
    }

    /// Returns whether the node with this number drops a segment that arrives. `ports` are its own and the peer's.
    fn drops(plan: &Plan, node: usize, peer: &str, ports: (u16, u16)) -> bool {
        let tables = Tables::in_force(&plan.nodes[node - 1].rules).unwrap();
        let peer = peer.parse().unwrap();
        let context =
            PacketContext { way: Way::Ingress, peer, own: None, loopback: false, narrowed_hit: true };
        tables
            .answer(&PacketQuery { context, carries: Carries::TcpEstablished, ports: Some(ports) })
            .is_some()
    }

    #[test]
    fn only_the_own_ssh_connections_are_spared_on_further_addresses() {
        let (plan, _) = planned(&hosts(), "");
        for (node, peer, ports, is_dropped) in [
            (2, "192.168.0.1", (22, 50_000), false),
            (1, "192.168.0.2", (50_000, 22), false),
            (2, "192.168.0.1", (5432, 50_000), true),
            // pg2 cannot log in on pg1.
            (2, "192.168.0.1", (50_000, 22), true),
            (2, "10.88.0.11", (22, 50_000), true),
            (2, "192.168.0.3", (22, 50_000), true),
            (3, "192.168.0.1", (22, 50_000), true),
            (3, "192.168.0.2", (50_000, 22), true),
        ] {
            assert_eq!(drops(&plan, node, peer, ports), is_dropped, "pg{node} from {peer}, {ports:?}");
        }
    }

    #[test]
    fn protected_ssh_is_spared_on_further_addresses() {
        let mut cluster = hosts();
        cluster.protect = vec!["192.168.0.0/24:22".parse().unwrap()];
        let (plan, _) = planned(&cluster, "");
        assert!(!drops(&plan, 3, "192.168.0.2", (22, 50_000)));
        assert!(drops(&plan, 3, "192.168.0.2", (5432, 50_000)));
    }

    #[test]
    fn a_topology_can_be_limited_to_the_addresses_in_the_inventory() {
        let (plan, _) = planned(&hosts(), "all_addresses = false");
        assert!(drops(&plan, 2, "10.88.0.11", (5432, 50_000)));
        assert!(!drops(&plan, 2, "192.168.0.1", (5432, 50_000)));
    }

    #[test]
    fn the_spared_addresses_are_no_peers_of_their_own() {
        let cluster = hosts();
        let (plan, roles) = planned(&cluster, "");
        let named = roles.without_further_addresses(&plan, Some(&cluster));
        let edges = crate::proof::planned_edges(&named, Some(&cluster), &[]);
        let pairs: Vec<_> = edges.iter().map(|edge| format!("{}<{}", edge.node, edge.peer)).collect();
        let pairs: std::collections::BTreeSet<_> = pairs.iter().map(String::as_str).collect();
        assert_eq!(pairs, ["pg1<pg2", "pg1<pg3", "pg2<pg1", "pg2<pg3", "pg3<pg1", "pg3<pg2"].into());
    }
}
