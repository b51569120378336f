//! Packets as a set of values for each of their properties.

use ipnet::IpNet;
use probe_ebpf::decode::tcp_flag::{ACK, SYN};

use super::{EVERY_INTERFACE, Exception, Names, SparedInterfaces, set::Set};
use crate::policy::{
    Direction, Flows, PlannedRule, Port, PortRange, Protocol,
    narrow::{LongerThan, ShorterThan, TcpFlags},
};

/// The packets whose every property is in its set: direction, protocol, interface, own address, peer, own port, peer's port, control
/// bits, and length.
///
/// The protocol comes before the ports and the control bits. So [`Region::without`] divides only those packets by them that have them.
#[derive(Clone, Debug)]
pub(super) struct Region([Set; 9]);

const PROTOCOLS: [Protocol; 4] = [Protocol::Tcp, Protocol::Udp, Protocol::Icmp, Protocol::Other];
const PORTS: (u128, u128) = (1, 65_535);

/// The number of `lo`, and that of all interfaces without a name here. The others follow, by their place among the names.
const LO: u128 = 0;
const UNNAMED: u128 = 1;

fn number_of(name: &str, interfaces: &[String]) -> u128 {
    if name == "lo" {
        return LO;
    }
    interfaces
        .binary_search_by(|known| known.as_str().cmp(name))
        .map_or(UNNAMED, |place| UNNAMED + 1 + place as u128)
}

impl Region {
    /// Returns these packets with their exceptions included. `interfaces` comes from `told_apart`.
    pub(super) fn of<N: Names>(
        packets: &Exception,
        interfaces: &[String],
        names: &N,
    ) -> Result<Self, N::Error> {
        let Exception {
            direction,
            protocol,
            ports,
            peer_ports,
            peers,
            addresses,
            interfaces: listed,
            flows,
            narrowing,
            except: _,
        } = packets;
        let flows = flows.unwrap_or(Flows::All);
        let possible_protocols: &[Protocol] = if flows != Flows::All || narrowing.tcp_flags.is_some() {
            &[Protocol::Tcp]
        } else if ports.is_empty() && peer_ports.is_empty() {
            &PROTOCOLS
        } else {
            &[Protocol::Tcp, Protocol::Udp]
        };
        Ok(Self([
            direction_set(direction.unwrap_or(Direction::Both)),
            protocol_set(protocol.unwrap_or(Protocol::Any), possible_protocols),
            interface_set(listed, interfaces),
            if addresses.is_empty() { Set::all() } else { Set::of_prefixes(addresses) },
            if peers.is_empty() { Set::all() } else { Set::of_prefixes(&names.peers(peers)?) },
            port_set(ports, &names.ports(ports, true)?),
            port_set(peer_ports, &names.ports(peer_ports, false)?),
            segments(flows, narrowing.tcp_flags),
            length_set(narrowing.longer_than, narrowing.shorter_than),
        ]))
    }

    pub(super) fn overlaps(&self, other: &Self) -> bool {
        // Addresses and ports differ most often.
        [4, 5, 3, 6, 0, 1, 2, 7, 8].iter().all(|&property| self.0[property].overlaps(&other.0[property]))
    }

    /// Returns what remains without these regions, as regions that do not overlap. There can be very many, so each is computed when it is needed.
    pub(super) fn without(self, holes: Vec<Self>) -> impl Iterator<Item = Self> {
        // Each piece has the number of holes that it has behind it.
        let mut pieces = if self.0.iter().any(Set::is_empty) { Vec::new() } else { vec![(self, 0)] };
        std::iter::from_fn(move || {
            loop {
                let (piece, done) = pieces.pop()?;
                let Some(next) = (done..holes.len()).find(|&place| piece.overlaps(&holes[place])) else {
                    return Some(piece);
                };
                pieces
                    .extend(piece.around(&holes[next]).into_iter().rev().map(|smaller| (smaller, next + 1)));
            }
        })
    }

    /// Returns what remains without a region that overlaps this one.
    fn around(mut self, hole: &Self) -> Vec<Self> {
        let mut pieces = Vec::new();
        for (property, of_hole) in hole.0.iter().enumerate() {
            let inside = self.0[property].take(of_hole);
            let outside = std::mem::replace(&mut self.0[property], inside);
            if !outside.is_empty() {
                let mut piece = self.clone();
                piece.0[property] = outside;
                pieces.push(piece);
            }
        }
        pieces
    }

    /// Returns rules that do to these packets what `rule` does.
    pub(super) fn rules(&self, rule: &PlannedRule, interfaces: &[String]) -> Vec<PlannedRule> {
        let [ways, protocols, places, addresses, peers, ports, peer_ports, flags, lengths] = &self.0;
        let (addresses, peers) = (prefixes(addresses), prefixes(peers));
        if !share_a_family(&addresses, &peers) {
            return Vec::new();
        }
        let listed = |wanted: bool| {
            let mut all = interfaces.to_vec();
            all.retain(|name| places.has(number_of(name, interfaces)) == wanted);
            all
        };
        let (named, spared) = if places.has(UNNAMED) {
            (Vec::new(), listed(false))
        } else {
            (listed(true).into_iter().chain(places.has(LO).then(|| "lo".to_owned())).collect(), Vec::new())
        };
        let common = PlannedRule {
            direction: match (ways.has(0), ways.has(1)) {
                (true, true) => Direction::Both,
                (true, false) => Direction::In,
                (false, _) => Direction::Out,
            },
            ports: port_ranges(ports),
            peer_ports: port_ranges(peer_ports),
            peers,
            addresses,
            loopback: places.has(LO),
            interfaces: named,
            spared_interfaces: SparedInterfaces(spared),
            ..rule.clone()
        };
        let mut protocols: Vec<_> =
            (0..).zip(PROTOCOLS).filter(|(number, _)| protocols.has(*number)).map(|(_, one)| one).collect();
        let has_ports = !common.ports.is_empty() || !common.peer_ports.is_empty();
        if protocols.len() == if has_ports { 2 } else { PROTOCOLS.len() } {
            protocols = vec![Protocol::Any];
        }
        let mut rules = Vec::new();
        for (flows, tcp_flags) in patterns(flags) {
            for &(shortest, longest) in lengths.ranges() {
                let mut narrowing = rule.narrowing.clone();
                narrowing.tcp_flags = tcp_flags;
                narrowing.longer_than =
                    shortest.checked_sub(1).and_then(|bytes| bytes.try_into().ok()).map(LongerThan);
                narrowing.shorter_than =
                    longest.checked_add(1).and_then(|bytes| bytes.try_into().ok()).map(ShorterThan);
                rules.extend(protocols.iter().map(|&protocol| PlannedRule {
                    protocol,
                    flows,
                    narrowing: narrowing.clone(),
                    close_sockets: rule.close_sockets
                        && matches!(protocol, Protocol::Tcp | Protocol::Any)
                        && flows != Flows::New
                        && narrowing.is_open(),
                    ..common.clone()
                }));
            }
        }
        rules
    }
}

/// Returns 0 for packets that arrive, and 1 for those that leave.
fn direction_set(direction: Direction) -> Set {
    match direction {
        Direction::In => Set::each([0]),
        Direction::Out => Set::each([1]),
        Direction::Both => Set::each([0, 1]),
    }
}

/// Returns those of the `possible` protocols that `named` means, by their indices in [`PROTOCOLS`].
fn protocol_set(named: Protocol, possible: &[Protocol]) -> Set {
    let mut numbers = Vec::new();
    for (number, protocol) in (0..).zip(PROTOCOLS) {
        if possible.contains(&protocol) && (named == protocol || named == Protocol::Any) {
            numbers.push(number);
        }
    }
    Set::each(numbers)
}

/// Returns the numbers of the `listed` interfaces. An empty list means all.
fn interface_set(listed: &[String], interfaces: &[String]) -> Set {
    if listed.is_empty() || listed.iter().any(|name| name == EVERY_INTERFACE) {
        return Set::of([(LO, UNNAMED + interfaces.len() as u128)]);
    }
    Set::each(listed.iter().map(|name| number_of(name, interfaces)))
}

/// Returns the ports in `resolved`, which has the numbers of the `listed` ports. An empty list means all.
fn port_set(listed: &[Port], resolved: &[PortRange]) -> Set {
    if listed.is_empty() {
        return Set::of([PORTS]);
    }
    Set::of(resolved.iter().map(|range| (range.first.into(), range.last.into())))
}

fn length_set(longer_than: Option<LongerThan>, shorter_than: Option<ShorterThan>) -> Set {
    let shortest = longer_than.map_or(0, |length| u128::from(length.0) + 1);
    let longest = shorter_than.map_or(u128::MAX, |length| length.0.saturating_sub(1).into());
    Set::of([(shortest, longest)])
}

/// Returns whether one packet can have both addresses.
fn share_a_family(own: &[IpNet], peers: &[IpNet]) -> bool {
    let has = |prefixes: &[IpNet], v4| {
        prefixes.is_empty() || prefixes.iter().any(|prefix| prefix.addr().is_ipv4() == v4)
    };
    [true, false].into_iter().any(|v4| has(own, v4) && has(peers, v4))
}

fn prefixes(addresses: &Set) -> Vec<IpNet> {
    if *addresses == Set::all() { Vec::new() } else { addresses.prefixes() }
}

fn port_ranges(ports: &Set) -> Vec<PortRange> {
    let range = |&(first, last): &(u128, u128)| {
        Some(PortRange { first: first.try_into().ok()?, last: last.try_into().ok()? })
    };
    ports.ranges().iter().filter(|range| **range != PORTS).filter_map(range).collect()
}

/// Returns the control bits of the segments that meet both conditions.
fn segments(flows: Flows, pattern: Option<TcpFlags>) -> Set {
    if flows == Flows::All && pattern.is_none() {
        return Set::of([(0, u8::MAX.into())]);
    }
    let matches = |flags: &u8| {
        (flows == Flows::All || (flags & (SYN | ACK) == SYN) == (flows == Flows::New))
            && pattern.is_none_or(|pattern| flags & pattern.mask == pattern.value)
    };
    Set::each((0..=u8::MAX).filter(matches).map(u128::from))
}

/// Describes a set of control bits by conditions of rules. No segment meets two of them.
fn patterns(flags: &Set) -> Vec<(Flows, Option<TcpFlags>)> {
    let members: Vec<u8> = (0..=u8::MAX).filter(|bits| flags.has((*bits).into())).collect();
    let Some(&first) = members.first() else { return Vec::new() };
    let constant = !members.iter().fold(0, |varying, bits| varying | (bits ^ first));
    let pattern = |mask: u8| (mask != 0).then_some(TcpFlags { mask, value: first & mask });
    let simple =
        [(Flows::New, None), (Flows::All, pattern(constant)), (Flows::Established, pattern(constant))];
    if let Some(found) = simple.into_iter().find(|(flows, pattern)| segments(*flows, *pattern) == *flags) {
        return vec![found];
    }
    // The set is no single pattern, so a bit varies that also decides what belongs to it.
    let decides =
        |bit: &u8| constant & bit == 0 && members.iter().any(|bits| !flags.has((bits ^ bit).into()));
    let mask = (0..8).map(|place| 1 << place).find(decides).unwrap_or(SYN);
    [0, mask]
        .into_iter()
        .flat_map(|value| patterns(&flags.and(&segments(Flows::All, Some(TcpFlags { mask, value })))))
        .collect()
}
