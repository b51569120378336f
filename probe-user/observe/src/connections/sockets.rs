//! Reads the sockets of a network namespace from `/proc` (`proc_net(5)`).

use std::{
    fs, io,
    net::{IpAddr, SocketAddr},
};

use super::Opening;
use netsplit_model::agent::Transport;

const ESTABLISHED: &str = "01";
const UNCONNECTED: &str = "07";
const LISTEN: &str = "0A";

/// The queue of Python's HTTP server, and so of Patroni. The table does not show a socket's own limit.
const SHORT_QUEUE: u32 = 5;

/// Returns the established connections in the namespace of the calling thread.
pub(super) fn established() -> io::Result<Vec<Opening>> {
    Ok(openings(&table(THIS_THREAD, "tcp")?))
}

/// Returns the TCP sockets that listen there.
pub fn listening() -> io::Result<Vec<SocketAddr>> {
    Ok(in_state(&table(THIS_THREAD, "tcp")?, LISTEN).map(|(own, _)| own).collect())
}

/// Returns the TCP ports there at which connections pile up. The kernel drops each SYN while the queue of a port is full.
pub fn congested_ports() -> io::Result<Vec<u16>> {
    Ok(table(THIS_THREAD, "tcp")?.lines().filter_map(congested_port).collect())
}

/// For a socket that listens, `rx_queue` counts the connections that its server has not accepted yet.
fn congested_port(line: &str) -> Option<u16> {
    let [_, own, _, LISTEN, queues, ..] = line.split_whitespace().collect::<Vec<_>>()[..] else {
        return None;
    };
    let waiting = u32::from_str_radix(queues.split_once(':')?.1, 16).ok()?;
    if waiting < SHORT_QUEUE {
        return None;
    }
    Some(address(own)?.port())
}

/// Returns the ports of the UDP sockets there that take datagrams from everyone.
pub fn udp_ports() -> io::Result<Vec<u16>> {
    Ok(in_state(&table(THIS_THREAD, "udp")?, UNCONNECTED).map(|(own, _)| own.port()).collect())
}

/// Returns the TCP sockets that listen in the network of a process.
pub fn listening_beside(pid: u32) -> io::Result<Vec<SocketAddr>> {
    Ok(in_state(&table(&pid.to_string(), "tcp")?, LISTEN).map(|(own, _)| own).collect())
}

const THIS_THREAD: &str = "thread-self";

fn table(process: &str, protocol: &str) -> io::Result<String> {
    let ipv4 = fs::read_to_string(format!("/proc/{process}/net/{protocol}"))?;
    // A kernel without IPv6 has no such file.
    let ipv6 = fs::read_to_string(format!("/proc/{process}/net/{protocol}6")).unwrap_or_default();
    Ok(ipv4 + &ipv6)
}

/// Returns the own address and the peer's of each socket in a state.
fn in_state(table: &str, wanted: &str) -> impl Iterator<Item = (SocketAddr, SocketAddr)> {
    table.lines().filter_map(move |line| match line.split_whitespace().collect::<Vec<_>>()[..] {
        [_, own, peer, state, ..] if state == wanted => address(own).zip(address(peer)),
        _ => None,
    })
}

/// The end whose port listens is the server.
fn openings(table: &str) -> Vec<Opening> {
    let listening: Vec<_> = in_state(table, LISTEN).map(|(own, _)| own.port()).collect();
    let opening = |(own, peer): (SocketAddr, SocketAddr)| {
        let (from, to) = if listening.contains(&own.port()) { (peer, own) } else { (own, peer) };
        Opening { transport: Transport::Tcp, from, to }
    };
    let all: Vec<_> = in_state(table, ESTABLISHED).map(opening).collect();
    // If the listener of a connection on `lo` has closed, both ends look like its client.
    let is_unclear = |one: &Opening| all.iter().any(|other| other.from == one.to && other.to == one.from);
    all.iter().copied().filter(|one| listening.contains(&one.to.port()) || !is_unclear(one)).collect()
}

/// Reads `0100007F:1538`. The kernel prints the address as words of 32 bits, in its own byte order.
fn address(text: &str) -> Option<SocketAddr> {
    let (words, port) = text.split_once(':')?;
    let mut bytes = Vec::new();
    for at in (0..words.len()).step_by(8) {
        bytes.extend(u32::from_str_radix(words.get(at..at + 8)?, 16).ok()?.to_ne_bytes());
    }
    let address = match <[u8; 4]>::try_from(bytes.as_slice()) {
        Ok(ipv4) => IpAddr::from(ipv4),
        Err(_) => IpAddr::from(<[u8; 16]>::try_from(bytes.as_slice()).ok()?).to_canonical(),
    };
    Some(SocketAddr::new(address, u16::from_str_radix(port, 16).ok()?))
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
