//! Reads the sockets of a network namespace from `/proc` (`proc_net(5)`).

use std::{io, net::SocketAddr};

use procfs::net::{TcpNetEntry, TcpState};

use super::Opening;
use netsplit_host::{THIS_THREAD, ip_sockets};
use netsplit_protocol::agent::Transport;

/// The queue of Python's HTTP server, and so of Patroni. The table does not show a socket's own limit.
const SHORT_QUEUE: u32 = 5;

/// Returns the established connections in the namespace of the calling thread.
pub(super) fn established() -> io::Result<Vec<Opening>> {
    Ok(openings(&ip_sockets(THIS_THREAD, "tcp")?))
}

/// Returns the TCP sockets that listen there.
pub fn listening() -> io::Result<Vec<SocketAddr>> {
    Ok(in_state(&ip_sockets(THIS_THREAD, "tcp")?, TcpState::Listen).map(|(own, _)| own).collect())
}

/// Returns the TCP ports there at which connections pile up. The kernel drops each SYN while the queue of a port is full.
pub fn congested_ports() -> io::Result<Vec<u16>> {
    let mut sockets = ip_sockets(THIS_THREAD, "tcp")?;
    // For a socket that listens, `rx_queue` counts the connections that its server has not accepted yet.
    sockets.retain(|socket| socket.state == TcpState::Listen && socket.rx_queue >= SHORT_QUEUE);
    Ok(sockets.iter().map(|socket| socket.local_address.port()).collect())
}

/// Returns the ports of the UDP sockets there that take datagrams from everyone.
pub fn udp_ports() -> io::Result<Vec<u16>> {
    Ok(in_state(&ip_sockets(THIS_THREAD, "udp")?, TcpState::Close).map(|(own, _)| own.port()).collect())
}

/// Returns the TCP sockets that listen in the network of a process.
pub fn listening_beside(pid: u32) -> io::Result<Vec<SocketAddr>> {
    Ok(in_state(&ip_sockets(pid, "tcp")?, TcpState::Listen).map(|(own, _)| own).collect())
}

/// Returns the own address and the peer's of each socket in a state.
fn in_state(table: &[TcpNetEntry], wanted: TcpState) -> impl Iterator<Item = (SocketAddr, SocketAddr)> {
    let found = table.iter().filter(move |socket| socket.state == wanted);
    found.map(|socket| (socket.local_address, socket.remote_address))
}

/// The end whose port listens is the server.
fn openings(table: &[TcpNetEntry]) -> Vec<Opening> {
    let listening: Vec<_> = in_state(table, TcpState::Listen).map(|(own, _)| own.port()).collect();
    let opening = |(own, peer): (SocketAddr, SocketAddr)| {
        let (from, to) = if listening.contains(&own.port()) { (peer, own) } else { (own, peer) };
        Opening { transport: Transport::Tcp, from, to }
    };
    let all: Vec<_> = in_state(table, TcpState::Established).map(opening).collect();
    // If the listener of a connection on `lo` has closed, both ends look like its client.
    let is_unclear = |one: &Opening| all.iter().any(|other| other.from == one.to && other.to == one.from);
    all.iter().copied().filter(|one| listening.contains(&one.to.port()) || !is_unclear(one)).collect()
}

#[cfg(test)]
mod tests {
    use std::net::{TcpListener, TcpStream};

    use super::*;

    #[test]
    fn both_ends_of_a_connection_name_the_listener_as_its_server() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let to = listener.local_addr().unwrap();
        let client = TcpStream::connect(to).unwrap();
        let (_server, from) = listener.accept().unwrap();
        let own = || established().unwrap().into_iter().filter(|it| it.to == to || it.from == to);
        let expected = Opening { transport: Transport::Tcp, from, to };
        assert_eq!(own().collect::<std::collections::HashSet<_>>(), [expected].into());
        drop(client);
    }

    #[test]
    fn a_port_is_congested_until_its_server_takes_the_connections() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let to = listener.local_addr().unwrap();
        let _clients: Vec<_> = (0..=SHORT_QUEUE).map(|_| TcpStream::connect(to).unwrap()).collect();
        assert!(congested_ports().unwrap().contains(&to.port()));
        assert_eq!(listener.incoming().take(2).flatten().count(), 2);
        assert!(!congested_ports().unwrap().contains(&to.port()));
    }
}
