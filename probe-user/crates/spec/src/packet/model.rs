//! A packet as data.

use std::net::{IpAddr, Ipv6Addr};

use probe_ebpf::{
    abi::{Hit, Way},
    decode::protocol,
    frames::Fragment,
};
use serde::{Deserialize, Serialize};

use super::parse;
use crate::document::Rejected;

/// A packet as its words describe it, and where it was seen.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct Packet {
    pub carries: PacketPayload,
    pub source: IpAddr,
    /// The receiver's address, of the same family as the source unless the kernel reports otherwise.
    pub destination: IpAddr,
    /// How many bytes follow the transport header.
    pub length: usize,
    /// Which fragment of a packet it is.
    pub fragment: Fragment,
    /// VLAN ids, the outermost first; at most two.
    pub tags: Vec<u16>,
    /// The interface on which it was seen, such as `lo`, if given.
    pub interface: Option<String>,
    /// Its direction, seen from the node whose rules are asked, if given.
    pub way: Option<Way>,
}

impl From<Packet> for String {
    fn from(packet: Packet) -> Self {
        packet.to_string()
    }
}

impl TryFrom<String> for Packet {
    type Error = Rejected;

    fn try_from(words: String) -> Result<Self, Rejected> {
        parse(&words)
    }
}

/// What a packet carries, as far as it is known. A later fragment shows no ports, flags or types: they are 0 and `None` there.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PacketPayload {
    /// TCP (RFC 9293).
    Tcp {
        source: u16,
        destination: u16,
        /// The control bits.
        flags: u8,
    },
    /// UDP (RFC 768).
    Udp { source: u16, destination: u16 },
    /// ICMP or `ICMPv6`, by the family, with its type if given.
    Icmp(Option<u8>),
    /// Another protocol, by its number.
    Other(u8),
}

impl Packet {
    /// Makes a whole packet without data, of which nothing else is known.
    pub(super) fn new(carries: PacketPayload, source: IpAddr, destination: IpAddr) -> Self {
        let fragment = Fragment::Whole;
        Self {
            carries,
            source,
            destination,
            length: 0,
            fragment,
            tags: Vec::new(),
            interface: None,
            way: None,
        }
    }
}

impl PacketPayload {
    /// Makes it from the fields that the kernel reads. Each protocol takes only its own.
    pub(super) fn new(
        protocol: u8,
        (source, destination): (u16, u16),
        flags: u8,
        icmp_type: Option<u8>,
    ) -> Self {
        match protocol {
            protocol::TCP => Self::Tcp { source, destination, flags },
            protocol::UDP => Self::Udp { source, destination },
            protocol::ICMP | protocol::ICMPV6 => Self::Icmp(icmp_type),
            other => Self::Other(other),
        }
    }
}

impl From<&Hit> for Packet {
    fn from(hit: &Hit) -> Self {
        let carries =
            PacketPayload::new(hit.protocol, (hit.source_port, hit.destination_port), hit.tcp_flags, None);
        let address = |octets: [u8; 16]| Ipv6Addr::from(octets).to_canonical();
        Self::new(carries, address(hit.source), address(hit.destination))
    }
}
