//! Who connects to whose port on the machines of a cluster.
//!
//! The kernel's table of sockets has the connections that are open already. A packet socket gets each SYN and each datagram, so it also
//! sees a connection that lasts a millisecond.

mod packets;
mod sockets;

use std::{
    collections::{BTreeSet, HashMap, HashSet},
    io,
    net::{IpAddr, SocketAddr},
    ops::RangeInclusive,
    time::{Duration, Instant},
};

use netsplit_base::threads::at_once;
use netsplit_host::{ephemeral_ports, has_address, is_here, within};
use netsplit_protocol::agent::{Connection, RefusalReason, Refused, Side, StopCheck, Transport};
use netsplit_spec::{
    cluster::{Inventory, Target},
    policy::{Found, Protocol},
};
pub use packets::Capture;
pub use sockets::{congested_ports, listening, listening_beside, udp_ports};

/// The first packet of a connection, or any datagram.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Opening {
    pub transport: Transport,
    pub from: SocketAddr,
    pub to: SocketAddr,
}

/// Watches the machines that this process can enter, for this long.
pub fn watch(cluster: &Inventory, span: Duration, stop: &StopCheck<'_>) -> Result<Vec<Connection>, Refused> {
    let cluster = cluster.with_lab_machines();
    let here = cluster.machines().into_iter().filter(|machine| is_here(&machine.transport));
    let each = at_once(here, |machine| {
        let seen = within(&machine.transport, || watch_here(&machine.name, span, stop));
        seen.map_err(|error| Refused::because(RefusalReason::Namespace, &error))?.map_err(|error| {
            let why = format!(
                "netsplit cannot watch the connections of {}: {error}; a packet socket needs root, or CAP_NET_RAW",
                machine.name
            );
            Refused::of(RefusalReason::Host, why)
        })
    });
    Ok(each.into_iter().collect::<Result<Vec<_>, _>>()?.concat())
}

/// Returns the ports on which a target listens, and those of the servers to which it is connected.
pub fn used_ports(on: &Target, protocol: Protocol) -> Result<Found, Refused> {
    let read = || -> io::Result<Found> {
        let mut found = Found::default();
        if protocol != Protocol::Udp {
            found.ports.extend(listening()?.iter().map(SocketAddr::port));
            found.ports.extend(sockets::established()?.iter().map(|opening| opening.to.port()));
        }
        if protocol != Protocol::Tcp {
            found.ports.extend(udp_ports()?);
        }
        Ok(found)
    };
    let found = within(on, read).map_err(|error| Refused::because(RefusalReason::Namespace, &error))?;
    found.map_err(|error| Refused::because(RefusalReason::Host, &error))
}

/// Watches the network namespace of the calling thread.
fn watch_here(machine: &str, span: Duration, stop: &StopCheck<'_>) -> io::Result<Vec<Connection>> {
    let (mut capture, end) = (Capture::open()?, Instant::now() + span);
    let mut datagrams =
        Datagrams { ephemeral: ephemeral_ports().unwrap_or(32_768..=60_999), seen: HashSet::new() };
    let mut own = HashMap::new();
    let mut is_own =
        |address: IpAddr| *own.entry(address).or_insert_with(|| has_address(address).unwrap_or_default());
    let mut connections = BTreeSet::new();
    let mut note = |Opening { transport, from, to }| {
        let side = match (is_own(from.ip()), is_own(to.ip())) {
            (true, false) if transport == Transport::Vrrp => Side::Client,
            (true, true) => Side::Both,
            (false, true) => Side::Server,
            (false, false) if is_for_many(to.ip()) && !from.ip().is_unspecified() => Side::Server,
            (true, false) if !is_for_many(to.ip()) => Side::Client,
            // The machine only forwards the packet, or its receivers report it.
            _ => return,
        };
        connections.insert(Connection { machine: machine.to_owned(), transport, from: from.ip(), to, side });
    };
    sockets::established()?.into_iter().for_each(&mut note);
    while Instant::now() < end && !stop() {
        let Some(opening) = capture.next_opening()? else { continue };
        if opening.transport != Transport::Udp || datagrams.is_request(opening) {
            note(opening);
        }
    }
    Ok(connections.into_iter().collect())
}

/// Returns whether an address is one for multicast, or the usual one for a broadcast.
fn is_for_many(address: IpAddr) -> bool {
    address.is_multicast() || matches!(address, IpAddr::V4(own) if own.octets()[3] == 255 )
}

/// Tells the requests among datagrams from their answers.
struct Datagrams {
    ephemeral: RangeInclusive<u16>,
    /// The source and destination of each request to a port in that range.
    seen: HashSet<(SocketAddr, SocketAddr)>,
}

impl Datagrams {
    fn is_request(&mut self, Opening { from, to, .. }: Opening) -> bool {
        // Peers that send from their own server's port both make requests.
        if !self.ephemeral.contains(&to.port()) || from.port() == to.port() {
            return true;
        }
        // A server can have a port in the clients' range. Then the first datagram decides.
        if !self.ephemeral.contains(&from.port()) || self.seen.contains(&(to, from)) {
            return false;
        }
        self.seen.insert((from, to));
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_is_no_request() {
        let mut datagrams = Datagrams { ephemeral: 32768..=60999, seen: HashSet::new() };
        for (from, to, is_request) in [
            ("10.0.0.1:40000", "10.0.0.2:53", true),
            ("10.0.0.2:53", "10.0.0.1:40000", false),
            ("10.0.0.2:53", "10.0.0.1:40001", false),
            ("10.0.0.1:5405", "10.0.0.2:5405", true),
            ("10.0.0.2:51820", "10.0.0.1:51820", true),
            ("10.0.0.1:41000", "10.0.0.2:51820", true),
            ("10.0.0.2:51820", "10.0.0.1:41000", false),
            ("10.0.0.1:41000", "10.0.0.2:51820", true),
        ] {
            let (from, to) = (from.parse().unwrap(), to.parse().unwrap());
            let opening = Opening { transport: Transport::Udp, from, to };
            assert_eq!(datagrams.is_request(opening), is_request, "{opening:?}");
        }
    }
}
