//! Asks compiled tables about a packet without a kernel. It calls the same functions as the eBPF programs, on the same tables,
//! but does the look-ups in user space.

use std::net::IpAddr;

use probe_ebpf::{
    abi::{Carries, Hook, LOOPBACK_IFINDEX, RuleMask, Way},
    decode::{Family, Packet, protocol},
    verdict::{HookPoint, RuleMatch, Surroundings, first_look, first_that_hits, judge},
};

use super::Tables;
use crate::clock::BootInstant;

/// A TCP segment, as far as rules distinguish it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Segment {
    /// Which way it goes, seen from the node.
    pub way: Way,
    pub peer: IpAddr,
    pub peer_port: u16,
    /// The node's port.
    pub own_port: u16,
    /// The control bits (`probe_ebpf::decode::tcp_flag`).
    pub flags: u8,
    pub loopback: bool,
}

/// Where a packet is seen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PacketContext {
    /// Which way it goes, seen from the node.
    pub way: Way,
    pub peer: IpAddr,
    pub loopback: bool,
    /// Whether narrowed rules, which hit only some of the packets that they match, hit this one.
    pub narrowed_hit: bool,
}

/// Any packet, as far as rules distinguish it.
#[derive(Clone, Copy, Debug)]
pub struct PacketQuery {
    pub context: PacketContext,
    pub carries: Carries,
    /// The node's port and the peer's; `None` where the packet shows none.
    pub ports: Option<(u16, u16)>,
    /// Its TCP control bits; 0 for anything else.
    pub tcp_flags: u8,
}

impl PacketQuery {
    fn packet(&self) -> Packet {
        let (own_port, peer_port) = self.ports.unwrap_or_default();
        let (source_port, destination_port) = match self.context.way {
            Way::Ingress => (peer_port, own_port),
            Way::Egress => (own_port, peer_port),
        };
        let family = if self.context.peer.is_ipv4() { Family::V4 } else { Family::V6 };
        Packet {
            family,
            // Only readers of bytes need offsets.
            network: 0,
            transport: 0,
            data: 0,
            end: 0,
            protocol: match (self.carries, family) {
                (Carries::Udp, _) => protocol::UDP,
                (Carries::Other, Family::V4) => protocol::ICMP,
                (Carries::Other, Family::V6) => protocol::ICMPV6,
                _ => protocol::TCP,
            },
            later_fragment: self.ports.is_none() && self.carries != Carries::Other,
            source_port,
            destination_port,
            tcp_flags: self.tcp_flags,
            icmp_type: 0,
        }
    }
}

impl Tables {
    /// Returns the rank of the rule that decides a segment at this moment; narrowed rules count as hitting it. Rules that name
    /// interfaces count for a segment on `lo` if they name `lo`, and for any other segment if they name another interface.
    pub fn decide(&self, segment: &Segment, now: BootInstant) -> Option<usize> {
        let Segment { way, peer, loopback, .. } = *segment;
        let query = PacketQuery {
            context: PacketContext { way, peer, loopback, narrowed_hit: true },
            carries: Carries::TcpEstablished,
            ports: Some((segment.own_port, segment.peer_port)),
            tcp_flags: segment.flags,
        };
        self.decide_packet(&query.packet(), &query.context, now)
    }

    /// Returns the rank of the rule that decides a packet while all rules are in force.
    pub fn answer(&self, query: &PacketQuery) -> Option<usize> {
        self.decide_packet(&query.packet(), &query.context, BootInstant::default())
    }

    /// Does the same as [`Tables::decide`] for any packet.
    pub fn decide_packet(&self, packet: &Packet, context: &PacketContext, now: BootInstant) -> Option<usize> {
        let candidates = first_look(&self.ruleset, packet, context.way);
        let lookups = Lookups { tables: self, context };
        // The ruleset distinguishes only `lo` from all other interfaces.
        let ifindex = if context.loopback { LOOPBACK_IFINDEX } else { 0 };
        let point = HookPoint { way: context.way, hook: Hook::Tc, ifindex };
        match judge(&self.ruleset, &candidates, packet, point, now.ns, &lookups) {
            RuleMatch::None => None,
            RuleMatch::Rule(rank) => Some(rank),
            RuleMatch::Narrowed => {
                first_that_hits(&self.ruleset, &candidates, packet, point, now.ns, &lookups)
            }
        }
    }

    /// Returns the interface-bound rules of `lo`, or of all other interfaces together.
    pub(super) fn interfaces_of(&self, loopback: bool) -> RuleMask {
        let here = self.interfaces.iter().filter(|(index, _)| (**index == LOOPBACK_IFINDEX) == loopback);
        here.fold(RuleMask::EMPTY, |all, (_, rules)| all.or(rules))
    }
}

struct Lookups<'a> {
    tables: &'a Tables,
    context: &'a PacketContext,
}

impl Surroundings for Lookups<'_> {
    fn peer_rules(&self) -> RuleMask {
        let peer = match self.context.peer {
            IpAddr::V4(peer) => peer.to_ipv6_mapped(),
            IpAddr::V6(peer) => peer,
        };
        let containing = self.tables.peers.iter().filter(|(prefix, _)| prefix.contains(&peer));
        let longest = containing.max_by_key(|(prefix, _)| prefix.prefix_len());
        longest.map_or(RuleMask::EMPTY, |(_, mask)| *mask)
    }

    fn interface_rules(&self) -> RuleMask {
        self.tables.interfaces_of(self.context.loopback)
    }

    fn hits(&self, _: usize, _: u64) -> bool {
        self.context.narrowed_hit
    }
}
