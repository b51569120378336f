//! Prints a packet in words.

use std::{
    fmt,
    net::{IpAddr, SocketAddr},
};

use probe_ebpf::{
    abi::Way,
    decode::tcp_flag::{ACK, FIN, RST, SYN},
    frames::Fragment,
};

use super::{Packet, PacketPayload};

impl fmt::Display for Packet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let end = |address: IpAddr, port: u16| match self.fragment {
            Fragment::Later => address.to_string(),
            Fragment::Whole | Fragment::First => SocketAddr::new(address, port).to_string(),
        };
        match self.carries {
            PacketPayload::Tcp { source, destination, .. } => {
                write!(f, "tcp {} > {}", end(self.source, source), end(self.destination, destination))?;
            }
            PacketPayload::Udp { source, destination } => {
                write!(f, "udp {} > {}", end(self.source, source), end(self.destination, destination))?;
            }
            PacketPayload::Icmp(_) => write!(f, "icmp {} > {}", self.source, self.destination)?,
            PacketPayload::Other(number) => {
                write!(f, "protocol {number} {} > {}", self.source, self.destination)?;
            }
        }
        match self.carries {
            PacketPayload::Tcp { flags, .. } if flags != 0 => {
                let set = FLAGS.iter().filter(|(_, bit)| flags & bit != 0).map(|(word, _)| *word);
                write!(f, " {}", set.collect::<Vec<_>>().join(","))?;
            }
            PacketPayload::Icmp(Some(number)) => {
                match icmp_types(self.source).iter().find(|(_, known)| *known == number) {
                    Some((word, _)) => write!(f, " {word}")?,
                    None => write!(f, " type {number}")?,
                }
            }
            _ => {}
        }
        if self.length > 0 {
            write!(f, " len {}", self.length)?;
        }
        f.write_str(match self.fragment {
            Fragment::Whole => "",
            Fragment::First => " frag first",
            Fragment::Later => " frag later",
        })?;
        self.tags.iter().try_for_each(|tag| write!(f, " vlan {tag}"))?;
        match self.interface.as_deref() {
            None => {}
            Some("lo") => f.write_str(" lo")?,
            Some(name) => write!(f, " dev {name}")?,
        }
        f.write_str(match self.way {
            None => "",
            Some(Way::Ingress) => " in",
            Some(Way::Egress) => " out",
        })
    }
}

/// TCP's control bits (RFC 9293 3.1, RFC 3168 6.1), in the order in which they are written.
pub(super) const FLAGS: [(&str, u8); 8] = [
    ("syn", SYN),
    ("fin", FIN),
    ("rst", RST),
    ("psh", 0x08),
    ("ack", ACK),
    ("urg", 0x20),
    ("ece", 0x40),
    ("cwr", 0x80),
];

/// ICMP's types (RFC 792, RFC 950), as nft calls them.
const ICMP: [(&str, u8); 9] = [
    ("echo-reply", 0),
    ("destination-unreachable", 3),
    ("redirect", 5),
    ("echo-request", 8),
    ("router-advertisement", 9),
    ("router-solicitation", 10),
    ("time-exceeded", 11),
    ("parameter-problem", 12),
    ("timestamp-request", 13),
];

/// `ICMPv6`'s types (RFC 4443, RFC 4861), as nft calls them.
const ICMPV6: [(&str, u8); 11] = [
    ("destination-unreachable", 1),
    ("packet-too-big", 2),
    ("time-exceeded", 3),
    ("parameter-problem", 4),
    ("echo-request", 128),
    ("echo-reply", 129),
    ("nd-router-solicit", 133),
    ("nd-router-advert", 134),
    ("nd-neighbor-solicit", 135),
    ("nd-neighbor-advert", 136),
    ("nd-redirect", 137),
];

/// Returns the ICMP types of the address's family.
pub(super) fn icmp_types(address: IpAddr) -> &'static [(&'static str, u8)] {
    if address.is_ipv4() { &ICMP } else { &ICMPV6 }
}

/// Returns the type of an echo request in the address's family.
pub(super) fn echo_request(address: IpAddr) -> u8 {
    if address.is_ipv4() { 8 } else { 128 }
}
