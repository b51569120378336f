//! Decides under which ports a hit is counted.
//!
//! A client has another port for each connection, and these would fill the table. So a hit is counted under the ports that its rule names.
//! If the rule names none, it is counted under the port that looks like the server's.

use crate::{abi::FIRST_OBSERVER_PORT, decode::protocol::TCP};

/// The maximum number of entries in `TRAFFIC`, over all rules of a namespace.
pub const MAX_TRAFFIC: u32 = 4096;

/// The ports that Linux gives to clients begin at the second number. Installers of databases often lower that to the first.
pub const CLIENT_PORTS_FROM: [u16; 2] = [10_000, 32_768];

/// A choice among the two ends of a packet: the node's, and the peer's.
#[repr(transparent)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PortSides(u8);

impl PortSides {
    pub const NONE: Self = Self(0);
    pub const OWN: Self = Self(1);
    pub const PEER: Self = Self(2);
    pub const BOTH: Self = Self(3);

    pub const fn new(own: bool, peer: bool) -> Self {
        Self(own as u8 | (peer as u8) << 1)
    }

    /// Returns the side whose port looks like a server's, and none if both look like a client's.
    #[inline(always)]
    const fn of_server(own_port: u16, peer_port: u16) -> Self {
        let [tuned, usual] = CLIENT_PORTS_FROM;
        let limit = if own_port < tuned || peer_port < tuned { tuned } else { usual };
        if own_port < limit {
            Self::OWN
        } else if peer_port < limit {
            Self::PEER
        } else {
            Self::NONE
        }
    }
}

/// The key of `TRAFFIC`. Its value is a number of packets.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TrafficKey {
    /// The peer's address. IPv4 addresses are mapped into IPv6.
    pub peer: [u8; 16],
    /// The node's port. 0 if the hit is not counted under it.
    pub own_port: u16,
    /// The same for the peer's port.
    pub peer_port: u16,
    /// The rule's index in `COUNTERS`.
    pub counter: u16,
    /// The IP protocol number.
    pub protocol: u8,
    /// 1 if the client has a port of netsplit's observers, else 0.
    pub is_observer: u8,
}

const _: () = assert!(size_of::<TrafficKey>() == 24);

impl TrafficKey {
    /// Returns the key of a packet without ports.
    #[inline(always)]
    pub const fn new(counter: u16, peer: [u8; 16], protocol: u8) -> Self {
        Self { peer, own_port: 0, peer_port: 0, counter, protocol, is_observer: 0 }
    }

    /// Returns its last eight bytes as one word of a little-endian machine, as the programs are built for.
    #[inline(always)]
    pub const fn after_the_peer(&self) -> u64 {
        self.own_port as u64
            | (self.peer_port as u64) << 16
            | (self.counter as u64) << 32
            | (self.protocol as u64) << 48
            | (self.is_observer as u64) << 56
    }

    /// Adds the ports of a packet. `named` has the sides on which its rule names ports.
    #[inline(always)]
    pub const fn add_ports(&mut self, own_port: u16, peer_port: u16, named: PortSides) {
        let counted = match named {
            PortSides::NONE => PortSides::of_server(own_port, peer_port),
            named => named,
        };
        let higher = if own_port > peer_port { own_port } else { peer_port };
        let client_port;
        (self.own_port, self.peer_port, client_port) = match counted {
            PortSides::OWN => (own_port, 0, peer_port),
            PortSides::PEER => (0, peer_port, own_port),
            PortSides::BOTH => (own_port, peer_port, higher),
            _ => (0, 0, higher),
        };
        self.is_observer = (self.protocol == TCP && client_port >= FIRST_OBSERVER_PORT) as u8;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::decode::protocol::UDP;

    #[test]
    fn a_hit_is_counted_under_the_named_port_or_the_servers() {
        for (protocol, own, peer, named, expected) in [
            (TCP, 5432, 40_000, PortSides::OWN, (5432, 0, 0)),
            (TCP, 62_000, 40_000, PortSides::OWN, (62_000, 0, 0)),
            (TCP, 5432, 62_000, PortSides::OWN, (5432, 0, 1)),
            (UDP, 5432, 62_000, PortSides::OWN, (5432, 0, 0)),
            (TCP, 5432, 40_000, PortSides::PEER, (0, 40_000, 0)),
            (TCP, 5432, 900, PortSides::BOTH, (5432, 900, 0)),
            (TCP, 40_000, 2379, PortSides::NONE, (0, 2379, 0)),
            (TCP, 12_000, 2379, PortSides::NONE, (0, 2379, 0)),
            (TCP, 62_000, 26_379, PortSides::NONE, (0, 26_379, 1)),
            (TCP, 26_379, 40_000, PortSides::NONE, (26_379, 0, 0)),
            (UDP, 5405, 5405, PortSides::NONE, (5405, 0, 0)),
            (TCP, 50_051, 40_000, PortSides::NONE, (0, 0, 0)),
        ] {
            let mut key = TrafficKey::new(0, [0; 16], protocol);
            key.add_ports(own, peer, named);
            assert_eq!((key.own_port, key.peer_port, key.is_observer), expected, "{own} {peer} {named:?}");
        }
    }
}
