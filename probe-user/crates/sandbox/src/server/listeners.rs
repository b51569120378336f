//! Finds the servers of a node that the other nodes do not reach at 127.0.0.1.

use std::{
    collections::BTreeSet,
    net::{Ipv4Addr, SocketAddr},
};

use procfs::net::TcpState;

use crate::messages::{UnreachableServer, WhyUnreachable};
use netsplit_host::{THIS_THREAD, ephemeral_ports, ip_sockets, within};
use netsplit_spec::cluster::Target;

/// The protocol and the address of a server's socket.
type Listener = (&'static str, SocketAddr);

/// Returns them for each node. A node is its namespace and its declared ports.
pub(super) fn unreachable_servers(nodes: &[(&Target, &BTreeSet<u16>)]) -> Vec<Vec<UnreachableServer>> {
    let listeners: Vec<_> =
        nodes.iter().map(|(target, _)| within(target, listeners).unwrap_or_default()).collect();
    let of_all = nodes.iter().flat_map(|(_, declared)| *declared).copied().collect();
    let mut all = Vec::new();
    for (place, (own, (_, declared))) in listeners.iter().zip(nodes).enumerate() {
        let others =
            listeners.iter().enumerate().filter(|(other, _)| *other != place).flat_map(|(_, theirs)| theirs);
        all.push(unreachable(own, declared, &of_all, &others.map(|(_, address)| address.port()).collect()));
    }
    all
}

/// Reads the calling thread's network namespace.
fn listeners() -> Vec<Listener> {
    let of_clients = ephemeral_ports();
    let mut all = Vec::new();
    for protocol in ["tcp", "udp"] {
        for socket in ip_sockets(THIS_THREAD, protocol).unwrap_or_default() {
            let own = socket.local_address;
            // A client of UDP gets such an address from the kernel.
            let may_be_client = own.ip().is_unspecified()
                && of_clients.as_ref().is_some_and(|range| range.contains(&own.port()));
            if socket.state == TcpState::Listen
                || protocol == "udp" && socket.remote_address.port() == 0 && !may_be_client
            {
                all.push((protocol, own));
            }
        }
    }
    all
}

/// A server on all addresses answers at its node's name. If several nodes have its port, that must be how they are meant to be reached.
fn unreachable(
    own: &[Listener],
    declared: &BTreeSet<u16>,
    declared_by_any: &BTreeSet<u16>,
    ports_of_others: &BTreeSet<u16>,
) -> Vec<UnreachableServer> {
    let mut found = BTreeSet::new();
    let services: BTreeSet<_> = own.iter().map(|(protocol, address)| (*protocol, address.port())).collect();
    for (protocol, port) in services {
        let sockets = own.iter().filter(|(other, address)| *other == protocol && address.port() == port);
        let addresses: BTreeSet<_> = sockets.map(|(_, address)| *address).collect();
        let on_all = addresses.iter().find(|address| address.ip().is_unspecified());
        let on_loopback = addresses.iter().find(|address| address.ip() == Ipv4Addr::LOCALHOST);
        let on_node =
            addresses.iter().any(|address| !address.ip().is_loopback() && !address.ip().is_unspecified());
        if on_node || on_all.is_some() && ports_of_others.contains(&port) {
            continue;
        }
        let (address, why) = match on_loopback.or(on_all) {
            Some(_) if declared.contains(&port) => continue,
            Some(address) if declared_by_any.contains(&port) => (Some(address), WhyUnreachable::OfOtherNode),
            Some(address) => (Some(address), WhyUnreachable::Undeclared),
            None => (addresses.first(), WhyUnreachable::OtherLoopback),
        };
        found.extend(address.map(|&address| described(protocol, address, why)));
    }
    found.into_iter().collect()
}

fn described(protocol: &str, address: SocketAddr, why: WhyUnreachable) -> UnreachableServer {
    let (server, port) =
        (format!("no other node reaches its {} server", protocol.to_uppercase()), address.port());
    let message = match why {
        WhyUnreachable::Undeclared => format!(
            "{server} at 127.0.0.1:{port}, because the port is not declared; add {port} to the node's ports"
        ),
        WhyUnreachable::OfOtherNode => format!(
            "{server} at 127.0.0.1:{port}, because another node has declared that port; give it a port of its own"
        ),
        WhyUnreachable::OtherLoopback => {
            format!("{server}, because it listens only on {address}; let it listen on 127.0.0.1")
        }
    };
    UnreachableServer { protocol: protocol.to_owned(), address, why, message }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_needs_127_0_0_1_and_a_declared_port_or_the_nodes_own_address() {
        use WhyUnreachable::{OfOtherNode, OtherLoopback, Undeclared};
        for (addresses, why) in [
            (&["127.0.0.1:7001"][..], None),
            (&["[::]:7001"], None),
            (&["127.0.0.1:7001", "[::1]:7001"], None),
            (&["[::1]:7001"], Some(OtherLoopback)),
            (&["127.0.0.2:7001"], Some(OtherLoopback)),
            (&["127.0.0.1:8000", "[::1]:8000"], Some(Undeclared)),
            (&["0.0.0.0:8000"], Some(Undeclared)),
            (&["127.0.0.1:7002"], Some(OfOtherNode)),
            (&["10.77.0.2:8000"], None),
            (&["0.0.0.0:6379"], None),
            (&["127.0.0.1:6379"], Some(Undeclared)),
        ] {
            let own: Vec<_> = addresses.iter().map(|address| ("tcp", address.parse().unwrap())).collect();
            let found = unreachable(
                &own,
                &BTreeSet::from([7001]),
                &BTreeSet::from([7001, 7002]),
                &BTreeSet::from([6379]),
            );
            assert_eq!(
                found.iter().map(|server| server.why).collect::<Vec<_>>(),
                Vec::from_iter(why),
                "{addresses:?}"
            );
        }
    }
}
