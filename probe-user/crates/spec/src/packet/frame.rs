//! Converts a packet to and from a frame that the kernel can test a program with.

use std::net::{IpAddr, Ipv6Addr};

use probe_ebpf::{
    bytes::Bytes,
    decode::{Malformed, decode, protocol},
    frames::{Fragment, Frame, Network, Transport},
};

use super::{Packet, PacketPayload, print::echo_request};

/// Two arbitrary MAC addresses; no rule looks at them.
const STATIONS: ([u8; 6], [u8; 6]) = ([2, 0, 0, 0, 0, 1], [2, 0, 0, 0, 0, 2]);

impl Packet {
    /// Returns a frame that carries the packet. Fields that the packet leaves open get ordinary values; an ICMP message without a
    /// type becomes an echo request.
    pub fn frame(&self) -> Frame {
        let network = match (self.source, self.destination) {
            (IpAddr::V4(source), IpAddr::V4(destination)) => {
                Network::V4 { source: source.octets(), destination: destination.octets(), options: 0 }
            }
            (source, destination) => {
                let octets = |address: IpAddr| match address {
                    IpAddr::V4(address) => address.to_ipv6_mapped().octets(),
                    IpAddr::V6(address) => address.octets(),
                };
                Network::V6 {
                    source: octets(source),
                    destination: octets(destination),
                    extensions: Vec::new(),
                }
            }
        };
        Frame {
            to: STATIONS.0,
            from: STATIONS.1,
            tags: self.tags.clone(),
            network,
            fragment: self.fragment,
            transport: match self.carries {
                PacketPayload::Tcp { source, destination, flags } => Transport::Tcp {
                    source,
                    destination,
                    flags,
                    sequence: 0x1122_3344,
                    acknowledgment: 0x5566_7788,
                },
                PacketPayload::Udp { source, destination } => Transport::Udp { source, destination },
                PacketPayload::Icmp(kind) => {
                    Transport::Icmp(kind.unwrap_or_else(|| echo_request(self.source)))
                }
                PacketPayload::Other(number) => Transport::Other(number),
            },
            data: self.length,
            padding: 0,
        }
    }

    /// Returns the packet that a frame carries; `Ok(None)` if it carries no IP.
    pub fn of_frame(frame: &[u8]) -> Result<Option<Self>, Malformed> {
        let Some(packet) = decode(frame)? else { return Ok(None) };
        let address = |octets: Option<[u8; 16]>| {
            octets.map(|octets| Ipv6Addr::from(octets).to_canonical()).ok_or(Malformed)
        };
        let (source, destination) = (address(packet.source(frame))?, address(packet.destination(frame))?);
        let ports = (packet.source_port, packet.destination_port);
        let icmp_type = (!packet.later_fragment).then_some(packet.icmp_type);
        let carries = PacketPayload::new(packet.protocol, ports, packet.tcp_flags, icmp_type);
        // The length of the transport header. TCP's header has a field for it, in 4-byte words (RFC 9293 3.1).
        let header = match packet.protocol {
            _ if packet.later_fragment => 0,
            protocol::TCP => usize::from(frame[packet.transport + 12] >> 4) * 4,
            protocol::UDP | protocol::ICMP | protocol::ICMPV6 => 8,
            _ => 0,
        };
        // Each VLAN tag adds four bytes behind the Ethernet header.
        let tags = (probe_ebpf::decode::ETHERNET..packet.network).step_by(4);
        Ok(Some(Self {
            length: packet.end.saturating_sub(packet.transport + header),
            fragment: if packet.later_fragment { Fragment::Later } else { Fragment::Whole },
            tags: tags.filter_map(|at| frame.u16_at(at)).map(|tag| tag & 0x0fff).collect(),
            ..Self::new(carries, source, destination)
        }))
    }
}
