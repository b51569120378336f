//! Finds out whether compiled tables decide any packet between a node and some addresses. Exact, and pure.
//!
//! A rule matches a packet if it matches in every dimension: own port, peer port, peer, situation, place. In each dimension, the
//! rules for all ports or addresses of the traffic are joined into one set. A rule that is in all these sets decides some packet
//! of the traffic. Nothing is sampled. The cost is one walk over the ports and one over the prefixes, however wide the traffic
//! is.

use std::{
    net::{IpAddr, Ipv6Addr},
    ops::RangeInclusive,
};

use ipnet::{IpNet, Ipv6Net};
use probe_ebpf::abi::{Carries, MAX_CLASSES, RuleMask, Way, situation};

use super::{PacketContext, PacketQuery, Tables, compile::mapped};
use crate::{cluster::SSH_PORT, policy::LOOPBACK};

/// The ports of clients: on Linux from 32768 on (`ip(7)`, `ip_local_port_range`), elsewhere from 49152 on (RFC 6335 6). If
/// clients could have any port, a cut of 5432 would also hit connections from 5432 to a protected 22.
const CLIENTS: RangeInclusive<u16> = 32_768..=u16::MAX;

/// Every packet between a node and these addresses, either way.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Traffic {
    pub peers: IpNet,
    /// The port of a service at either end, with a client's port at the other. Fragments show no port, so they may belong to it.
    /// Port 22 means only TCP. `None` means every packet.
    pub port: Option<u16>,
}

impl Tables {
    /// Returns a packet of the traffic that a rule decides, and that rule's rank; `None` if all packets pass.
    pub fn first_of(&self, traffic: &Traffic) -> Option<(usize, PacketQuery)> {
        let classes = self.address_classes(traffic.peers);
        [false, true].into_iter().filter(|&lo| !lo || is_own(traffic.peers)).find_map(|loopback| {
            [Way::Ingress, Way::Egress].into_iter().find_map(|way| {
                let search = Search { tables: self, classes: &classes, way, loopback };
                search.with_ports(traffic.port).or_else(|| search.without_ports(traffic.port))
            })
        })
    }

    /// Divides addresses at the boundaries of the rules' prefixes. All addresses of a class match the same rules.
    fn address_classes(&self, peers: IpNet) -> Vec<AddressClass> {
        let whole = mapped(&peers);
        let (first, last) = ends(&whole);
        // The map is sorted so that a prefix comes after all that contain it. So the last one that contains all addresses is the
        // longest.
        let around = self.peers.iter().rfind(|(prefix, _)| prefix.contains(&whole));
        let mut walk = PrefixWalk::default();
        walk.enter(first, last, around.map_or(RuleMask::EMPTY, |(_, rules)| *rules));
        for (prefix, rules) in &self.peers {
            if whole.contains(prefix) {
                let (first, last) = ends(prefix);
                walk.enter(first, last, *rules);
            }
        }
        // No class begins after the last address of all.
        walk.leave_prefixes_before(last);

        let mut classes = Vec::new();
        for (index, start) in walk.starts.iter().enumerate() {
            let next = walk.starts.get(index + 1).map_or(last, |next| next.first);
            let address = example_address(start.first, next);
            let like = match (address.to_ipv4_mapped(), peers) {
                (None, _) => IpAddr::V6(address),
                (Some(address), IpNet::V4(_)) => IpAddr::V4(address),
                // The tables have mapped IPv4 addresses only for IPv4 packets; no IPv6 packet has one.
                (Some(_), IpNet::V6(_)) => continue,
            };
            classes.push(AddressClass { like, rules: start.rules });
        }
        classes
    }
}

/// A walk over nested prefixes in ascending order. It notes each address at which other rules begin to match.
///
/// For example, 10.0.1.0/24 within 10.0.0.0/16 gives three classes. They start at 10.0.0.0, 10.0.1.0 and 10.0.2.0.
#[derive(Default)]
struct PrefixWalk {
    starts: Vec<ClassStart>,
    /// The prefixes that the walk has entered and not yet left, the widest first.
    open: Vec<OpenPrefix>,
}

struct ClassStart {
    first: u128,
    rules: RuleMask,
}

#[derive(Clone, Copy)]
struct OpenPrefix {
    last: u128,
    rules: RuleMask,
}

impl PrefixWalk {
    /// Goes on to the prefix with the addresses from `first` to `last`.
    fn enter(&mut self, first: u128, last: u128, rules: RuleMask) {
        self.leave_prefixes_before(first);
        self.start_class(first, rules);
        self.open.push(OpenPrefix { last, rules });
    }

    /// Leaves the prefixes that end before this address. Behind each, the rules of the prefix around it match again.
    fn leave_prefixes_before(&mut self, address: u128) {
        while let [.., outer, inner] = self.open[..]
            && inner.last < address
        {
            self.open.pop();
            if inner.last < outer.last {
                self.start_class(inner.last + 1, outer.rules);
            }
        }
    }

    /// Starts a class. It replaces one that starts at the same address.
    fn start_class(&mut self, first: u128, rules: RuleMask) {
        match self.starts.last_mut() {
            Some(previous) if previous.first == first => previous.rules = rules,
            _ => self.starts.push(ClassStart { first, rules }),
        }
    }
}

/// Returns an address of the class that starts at `first` and ends before `next`. For the last class, `next` is its last address.
fn example_address(first: u128, next: u128) -> Ipv6Addr {
    // No packet has the unspecified address, so the second one is taken if the class has more.
    let is_unspecified = Ipv6Addr::from(first).to_canonical().is_unspecified();
    Ipv6Addr::from(if is_unspecified && next > first + 1 { first + 1 } else { first })
}

/// The search for a packet in one direction, on `lo` or elsewhere.
struct Search<'a> {
    tables: &'a Tables,
    classes: &'a [AddressClass],
    way: Way,
    loopback: bool,
}

impl Search<'_> {
    fn with_ports(&self, port: Option<u16>) -> Option<(usize, PacketQuery)> {
        let ends = match port {
            None => vec![(1..=u16::MAX, 1..=u16::MAX)],
            Some(port) => vec![(port..=port, CLIENTS), (CLIENTS, port..=port)],
        };
        let rules = &self.tables.ruleset;
        for (own, peer) in ends {
            let of_own = union(&rules.own_class, &rules.own_ports, own.clone());
            let of_both = of_own.and(&union(&rules.peer_class, &rules.peer_ports, peer.clone()));
            for carries in [Carries::TcpNew, Carries::TcpEstablished].into_iter().chain(udp_of(port)) {
                let Some(rank) = self.first_matching(&of_both, carries) else { continue };
                let has =
                    |masks: &[RuleMask; MAX_CLASSES], class: u16| masks[usize::from(class)].contains(rank);
                let own = likely(own, |port| has(&rules.own_ports, rules.own_class[usize::from(port)]))?;
                let peer = likely(peer, |port| has(&rules.peer_ports, rules.peer_class[usize::from(port)]))?;
                return self.example(rank, carries, Some((own, peer)));
            }
        }
        None
    }

    /// Looks at later fragments, and at protocols without ports. A fragment may belong to any port.
    fn without_ports(&self, port: Option<u16>) -> Option<(usize, PacketQuery)> {
        let other = [Carries::Icmp, Carries::Other].into_iter().filter(|_| port.is_none());
        [Carries::TcpFragment].into_iter().chain(udp_of(port)).chain(other).find_map(|carries| {
            let rank = self.first_matching(&self.tables.ruleset.portless, carries)?;
            self.example(rank, carries, None)
        })
    }

    /// Returns the rank of the first of these rules that matches such a packet from or to one of the peers.
    fn first_matching(&self, rules: &RuleMask, carries: Carries) -> Option<usize> {
        let ruleset = &self.tables.ruleset;
        let place = if self.loopback { &ruleset.loopback } else { &ruleset.wire };
        let peers = self.classes.iter().fold(ruleset.any_peer, |all, class| all.or(&class.rules));
        let interfaces = self.tables.interfaces_of(self.loopback).or(&ruleset.any_interface);
        rules
            .and(&ruleset.situations[situation(self.way, carries)])
            .and(place)
            .and(&peers)
            .and(&interfaces)
            .pop()
    }

    /// Builds the packet for which this rule was found, and asks the tables about it as the eBPF programs would.
    fn example(
        &self,
        rank: usize,
        carries: Carries,
        ports: Option<(u16, u16)>,
    ) -> Option<(usize, PacketQuery)> {
        let any_peer = self.tables.ruleset.any_peer.contains(rank);
        let peer = self.classes.iter().find(|class| any_peer || class.rules.contains(rank))?.like;
        let context =
            PacketContext { way: self.way, peer, own: None, loopback: self.loopback, narrowed_hit: true };
        let example = PacketQuery { context, carries, ports };
        self.tables.answer(&example).map(|rank| (rank, example))
    }
}

/// Addresses that match the same rules.
struct AddressClass {
    /// One of them.
    like: IpAddr,
    /// The peer-bound rules that they match.
    rules: RuleMask,
}

/// Returns UDP, if the traffic of this port has it.
fn udp_of(port: Option<u16>) -> Option<Carries> {
    (port != Some(SSH_PORT)).then_some(Carries::Udp)
}

fn ends(prefix: &Ipv6Net) -> (u128, u128) {
    (prefix.network().to_bits(), prefix.broadcast().to_bits())
}

fn union(class_of: &[u16; 65536], masks: &[RuleMask; MAX_CLASSES], ports: RangeInclusive<u16>) -> RuleMask {
    let mut seen = [false; MAX_CLASSES];
    let mut all = RuleMask::EMPTY;
    for port in ports {
        let class = usize::from(class_of[usize::from(port)]) & (MAX_CLASSES - 1);
        if !std::mem::replace(&mut seen[class], true) {
            all = all.or(&masks[class]);
        }
    }
    all
}

/// Returns a matching port of the range, if possible one that clients have.
fn likely(ports: RangeInclusive<u16>, matches: impl Fn(u16) -> bool) -> Option<u16> {
    const CLIENT: u16 = 40_000;
    let client = ports.contains(&CLIENT).then_some(CLIENT).filter(|&port| matches(port));
    client.or_else(|| ports.clone().find(|&port| matches(port)))
}

/// Returns whether a node may see such addresses on `lo`.
fn is_own(peers: IpNet) -> bool {
    LOOPBACK.iter().any(|own| own.contains(&peers) || peers.contains(own))
}

#[cfg(test)]
mod tests;
