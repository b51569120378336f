//! Finds the addresses of names, and a host's own address.

use std::{
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, ToSocketAddrs, UdpSocket},
    process::Command,
    time::Duration,
};

use crate::{Program, resolver::addresses_at};
use netsplit_spec::cluster::Target;

/// How long a container or a name server may take to answer.
pub(crate) const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// Returns the address of `NAME:PORT`, as the processes at `place` find it. Other hosts cannot use a loopback address, so it is only
/// taken if there is no other.
pub fn resolve(place: &Target, host: &str) -> Option<SocketAddr> {
    addresses_of(place, host).into_iter().min_by_key(|address| address.ip().is_loopback())
}

/// Does the same for a node's second server. `first` is the address of the first one. A name can have several addresses, and the server may
/// not listen on all of them.
pub fn resolve_beside(first: IpAddr, place: &Target, host: &str) -> Option<SocketAddr> {
    nearest(first, addresses_of(place, host))
}

/// Returns the same address if it is there, or else one of the same family if possible.
fn nearest(first: IpAddr, addresses: Vec<SocketAddr>) -> Option<SocketAddr> {
    addresses.into_iter().min_by_key(|address| {
        let ip = address.ip();
        (ip.is_loopback(), ip != first, ip.is_ipv4() != first.is_ipv4())
    })
}

/// A server may publish a name that only its clients know, so this machine is asked last.
fn addresses_of(place: &Target, host: &str) -> Vec<SocketAddr> {
    let mut addresses = match place {
        Target::Container(_) | Target::Netns(_) => resolve_inside(place, host).unwrap_or_default(),
        _ => Vec::new(),
    };
    if addresses.is_empty() {
        addresses = host.to_socket_addrs().into_iter().flatten().collect();
    }
    addresses.retain(|address| !address.ip().is_unspecified());
    addresses
}

fn resolve_inside(place: &Target, host: &str) -> Option<Vec<SocketAddr>> {
    if host.parse::<SocketAddr>().is_ok() {
        return None;
    }
    let (name, port) = host.rsplit_once(':')?;
    let port = port.parse().ok()?;
    Some(addresses_at(place, name).ok()?.into_iter().map(|address| SocketAddr::new(address, port)).collect())
}

/// Returns the names that this host's `/etc/hosts` or DNS has for an address.
pub fn names_of(address: IpAddr) -> Vec<String> {
    let mut ask = Command::new("getent");
    ask.args(["hosts", &address.to_string()]);
    let answer = Program::new(ask).succeed(ANSWER_TIMEOUT, &|| false).map_or_default(|ended| ended.stdout);
    answer.split_whitespace().skip(1).map(str::to_owned).collect()
}

/// Returns the address from which this host reaches a peer. Sends nothing.
pub fn address_towards(peer: IpAddr) -> Option<IpAddr> {
    let any: IpAddr =
        if peer.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let socket = UdpSocket::bind((any, 0)).ok()?;
    // The port does not matter, but must not be 0.
    socket.connect((peer, 1)).ok()?;
    let own = socket.local_addr().ok()?.ip();
    (own != peer).then_some(own)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_second_server_is_at_the_address_of_the_first_one_if_possible() {
        for (named, expected) in [
            (&["[fd00::1]:8008", "10.1.0.1:8008", "10.0.0.1:8008"][..], "10.0.0.1:8008"),
            (&["[fd00::1]:8008", "10.1.0.1:8008"], "10.1.0.1:8008"),
            (&["127.0.1.1:8008", "[fd00::1]:8008"], "[fd00::1]:8008"),
        ] {
            let addresses = named.iter().map(|address| address.parse().unwrap()).collect();
            assert_eq!(nearest([10, 0, 0, 1].into(), addresses), expected.parse().ok(), "{named:?}");
        }
    }
}
