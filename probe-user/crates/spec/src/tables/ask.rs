//! Asks compiled tables about a packet without a kernel. It calls the same functions as the eBPF programs, on the same tables,
//! but does the look-ups in user space.

use std::{
    collections::BTreeMap,
    net::{IpAddr, SocketAddr},
};

use ipnet::Ipv6Net;
use probe_ebpf::{
    abi::{Carries, Hook, LOOPBACK_IFINDEX, RuleMask, Way},
    decode::{
        Family, Packet, protocol,
        tcp_flag::{ACK, SYN},
    },
    verdict::{HookPoint, RuleMatch, Surroundings, first_look, first_that_hits, judge},
};

use super::Tables;
use netsplit_base::clock::BootInstant;

/// The protocol that stands for all others (RFC 5798).
const VRRP: u8 = 112;

/// Where a packet is seen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PacketContext {
    /// Which way it goes, seen from the node.
    pub way: Way,
    pub peer: IpAddr,
    /// The node's own address. If it is unknown, every rule that names such addresses counts.
    pub own: Option<IpAddr>,
    pub loopback: bool,
    /// Whether narrowed rules, which hit only some of the packets that they match, hit this one.
    pub narrowed_hit: bool,
}

/// A packet, as far as rules distinguish it.
#[derive(Clone, Copy, Debug)]
pub struct PacketQuery {
    pub context: PacketContext,
    pub carries: Carries,
    /// The node's port and the peer's; `None` where the packet shows none.
    pub ports: Option<(u16, u16)>,
}

impl PacketQuery {
    /// Returns the packet in words, such as `tcp 192.0.2.10:40000 > pg1:5432 syn`. `node` is the name of the node's own end.
    pub fn in_words(&self, node: &str) -> String {
        let PacketContext { way, peer, .. } = self.context;
        let (own, peer) = match self.ports {
            Some((own_port, peer_port)) => {
                (format!("{node}:{own_port}"), SocketAddr::new(peer, peer_port).to_string())
            }
            None => (node.to_owned(), peer.to_string()),
        };
        let (from, to) = if way == Way::Ingress { (peer, own) } else { (own, peer) };
        match self.carries {
            Carries::TcpNew => format!("tcp {from} > {to} syn"),
            Carries::TcpEstablished => format!("tcp {from} > {to} ack"),
            Carries::TcpFragment => format!("fragment of tcp {from} > {to}"),
            Carries::Udp if self.ports.is_some() => format!("udp {from} > {to}"),
            Carries::Udp => format!("fragment of udp {from} > {to}"),
            Carries::Icmp => format!("icmp {from} > {to}"),
            Carries::Other => format!("vrrp {from} > {to}"),
        }
    }

    /// Returns the packet as the decoder would.
    pub fn packet(&self) -> Packet {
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
                (Carries::Other, _) => VRRP,
                (Carries::Icmp, Family::V4) => protocol::ICMP,
                (Carries::Icmp, Family::V6) => protocol::ICMPV6,
                _ => protocol::TCP,
            },
            later_fragment: self.ports.is_none() && !matches!(self.carries, Carries::Icmp | Carries::Other),
            source_port,
            destination_port,
            tcp_flags: match self.carries {
                Carries::TcpNew => SYN,
                Carries::TcpEstablished => ACK,
                _ => 0,
            },
            icmp_type: 0,
        }
    }
}

impl Tables {
    /// Returns the rank of the rule that decides a packet while all rules are in force.
    pub fn answer(&self, query: &PacketQuery) -> Option<usize> {
        self.decide(&query.packet(), &query.context, BootInstant::default())
    }

    /// Returns the rank of the rule that decides a packet at this moment. Rules that name interfaces count for a packet on `lo` if
    /// they name `lo`, and for any other packet if they name another interface.
    pub fn decide(&self, packet: &Packet, context: &PacketContext, now: BootInstant) -> Option<usize> {
        let candidates = first_look(&self.ruleset, packet, context.way);
        let lookups = Lookups { tables: self, context, is_handshake: packet.tcp_flags & SYN != 0 };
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

/// Returns the rules of the longest prefix that has the address.
fn rules_of(prefixes: &BTreeMap<Ipv6Net, RuleMask>, address: IpAddr) -> RuleMask {
    let address = match address {
        IpAddr::V4(address) => address.to_ipv6_mapped(),
        IpAddr::V6(address) => address,
    };
    let containing = prefixes.iter().filter(|(prefix, _)| prefix.contains(&address));
    containing.max_by_key(|(prefix, _)| prefix.prefix_len()).map_or(RuleMask::EMPTY, |(_, mask)| *mask)
}

struct Lookups<'a> {
    tables: &'a Tables,
    context: &'a PacketContext,
    is_handshake: bool,
}

impl Surroundings for Lookups<'_> {
    fn peer_rules(&self) -> RuleMask {
        rules_of(&self.tables.peers, self.context.peer)
    }

    fn address_rules(&self) -> RuleMask {
        let addresses = &self.tables.addresses;
        let all = || addresses.values().fold(RuleMask::EMPTY, |all, rules| all.or(rules));
        self.context.own.map_or_else(all, |own| rules_of(addresses, own))
    }

    fn interface_rules(&self) -> RuleMask {
        self.tables.interfaces_of(self.context.loopback)
    }

    fn hits(&self, rank: usize, _: u64) -> bool {
        self.context.narrowed_hit
            && !(self.is_handshake && self.tables.ruleset.sieves[rank].forgetting.tracks())
    }
}
