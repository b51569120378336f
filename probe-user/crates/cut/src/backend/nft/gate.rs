//! Lets TCP and UDP that no rule concerns pass after a look-up in a set, however many rules there are.
//!
//! Each change writes these sets again, and Linux 6.18 finds nothing in a new set of ranges for a moment. `!= SET` would then accept a
//! packet that a cut drops. So such a set lists all *other* values, and a failed look-up only sends a packet on to the rules.

use std::{
    fmt,
    net::{IpAddr, Ipv6Addr},
};

use ipnet::IpNet;
use probe_ebpf::decode::protocol::{TCP, UDP};

use super::{
    clause::{apart, list},
    hook::Hook,
    process::receiving_user,
};
use netsplit_spec::policy::{PlannedRule, PortRange, Protocol};

/// Returns nft's rules that accept packets which match none of these rules.
pub(super) fn gates(rules: &[&PlannedRule], hook: Hook) -> Vec<String> {
    let mut gates = Vec::new();
    // The output hook learns all flows of such a user.
    if hook == Hook::Sending && rules.iter().any(|rule| receiving_user(rule).is_some()) {
        return gates;
    }
    for (protocol, number) in [(Protocol::Tcp, TCP), (Protocol::Udp, UDP)] {
        let rules = rules.iter().copied().filter(|rule| [protocol, Protocol::Any].contains(&rule.protocol));
        let mut keys: Vec<_> =
            [true, false].into_iter().filter_map(|ports| Keys::of(rules.clone(), ports)).collect();
        keys.dedup();
        let conditions = keys.iter().flat_map(|keys| keys.missed(hook));
        gates.extend(conditions.map(|condition| format!("meta l4proto {number} {condition}accept")));
    }
    gates
}

/// Ports and addresses of the node's end and of the peer's. A packet that matches a rule has at least one of them.
#[derive(Default, PartialEq)]
struct Keys {
    ports: [Vec<PortRange>; 2],
    addresses: [Vec<IpNet>; 2],
}

impl Keys {
    /// Takes one term of each rule. Returns `None` if a rule names neither a port nor an address.
    fn of<'a>(rules: impl Iterator<Item = &'a PlannedRule>, prefers_ports: bool) -> Option<Self> {
        let mut keys = Self::default();
        for rule in rules {
            let ports = [&rule.ports, &rule.peer_ports].into_iter().enumerate().find(|it| !it.1.is_empty());
            let addresses =
                [&rule.addresses, &rule.peers].into_iter().enumerate().rfind(|it| !it.1.is_empty());
            if let Some((end, ports)) = ports.filter(|_| prefers_ports || addresses.is_none()) {
                keys.ports[end].extend(ports);
            } else {
                let (end, addresses) = addresses?;
                keys.addresses[end].extend(addresses);
            }
        }
        // nft 1.0.6 joins `sport != { a } dport != { b }` into one comparison, which is true if either differs. More keys prevent that.
        if keys.ports.iter().all(|end| !end.is_empty()) {
            keys.ports[0].extend([0, 2].map(|port| PortRange { first: port, last: port }));
        }
        if keys.addresses.iter().all(|end| !end.is_empty()) {
            let more =
                [0_u8, 254].map(|byte| [IpAddr::from([byte; 4]), IpAddr::from([byte; 16])].map(IpNet::from));
            keys.addresses[0].extend(more.as_flattened());
        }
        Some(keys)
    }

    /// Returns the conditions under which a packet has none of the keys. Each one ends with a space, or is empty.
    fn missed(&self, hook: Hook) -> Vec<String> {
        let ends = if hook.is_arriving() { ['d', 's'] } else { ['s', 'd'] };
        let mut ports = Vec::new();
        for (end, ranges) in ends.iter().zip(&self.ports).filter(|(_, ranges)| !ranges.is_empty()) {
            ports.push(format!("th {end}port {} ", none_of_the_ports(&apart(ranges))));
        }
        if self.addresses.iter().all(Vec::is_empty) {
            return vec![ports.concat()];
        }
        let of_family = |family| {
            let mut conditions = vec![format!("meta protocol {family} ")];
            for (end, prefixes) in ends.iter().zip(&self.addresses) {
                let mut prefixes = IpNet::aggregate(prefixes);
                prefixes.retain(|prefix| prefix.addr().is_ipv4() == (family == "ip"));
                match prefixes.first().map(IpNet::prefix_len) {
                    Some(0) => return None,
                    Some(_) => {
                        conditions.push(format!("{family} {end}addr {} ", none_of_the_prefixes(&prefixes)));
                    }
                    None => {}
                }
            }
            Some(conditions.concat() + &ports.concat())
        };
        ["ip", "ip6"].into_iter().filter_map(of_family).collect()
    }
}

/// Returns a test that none of these ports passes. They are sorted and apart.
fn none_of_the_ports(ranges: &[PortRange]) -> String {
    if ranges.len() == 1 || ranges.iter().all(|range| range.first == range.last) {
        return format!("!= {}", list(ranges));
    }
    let taken = ranges.iter().map(|range| (range.first.into(), range.last.into()));
    let others = gaps(taken, u16::MAX.into()).into_iter().map(|(first, last)| range(first, last));
    list(&others.collect::<Vec<_>>())
}

/// Does the same for the aggregated prefixes of one family.
fn none_of_the_prefixes(prefixes: &[IpNet]) -> String {
    if prefixes.len() == 1 || prefixes.iter().all(|prefix| prefix.prefix_len() == prefix.max_prefix_len()) {
        return format!("!= {}", list(prefixes));
    }
    let number = |address| match address {
        IpAddr::V4(address) => u128::from(address.to_bits()),
        IpAddr::V6(address) => address.to_bits(),
    };
    let is_v4 = prefixes[0].addr().is_ipv4();
    let address = |number: u128| match u32::try_from(number) {
        Ok(bits) if is_v4 => IpAddr::V4(bits.into()),
        _ => IpAddr::V6(Ipv6Addr::from_bits(number)),
    };
    let taken = prefixes.iter().map(|prefix| (number(prefix.network()), number(prefix.broadcast())));
    let highest = if is_v4 { u32::MAX.into() } else { u128::MAX };
    let others = gaps(taken, highest).into_iter().map(|(first, last)| range(address(first), address(last)));
    list(&others.collect::<Vec<_>>())
}

/// Returns the ranges from 0 to `highest` that lie between these sorted ones.
fn gaps(taken: impl Iterator<Item = (u128, u128)>, highest: u128) -> Vec<(u128, u128)> {
    let (mut gaps, mut next) = (Vec::new(), 0);
    for (first, last) in taken {
        if next < first {
            gaps.push((next, first - 1));
        }
        if last == highest {
            return gaps;
        }
        next = last + 1;
    }
    gaps.push((next, highest));
    gaps
}

fn range<T: Copy + PartialEq + fmt::Display>(first: T, last: T) -> String {
    if first == last { first.to_string() } else { format!("{first}-{last}") }
}

#[test]
fn a_set_of_ranges_lists_the_other_values() {
    let ports = |ranges: &[(u16, u16)]| {
        none_of_the_ports(&ranges.iter().map(|&(first, last)| PortRange { first, last }).collect::<Vec<_>>())
    };
    assert_eq!(ports(&[(1, 1), (5432, 5432)]), "!= { 1, 5432 }");
    assert_eq!(ports(&[(1, 21), (23, 65535)]), "{ 0, 22 }");
    assert_eq!(ports(&[(0, 0), (9000, 9100)]), "{ 1-8999, 9101-65535 }");
    let prefixes = |texts: [&str; 2]| none_of_the_prefixes(&texts.map(|text| text.parse().unwrap()));
    assert_eq!(
        prefixes(["10.0.0.0/8", "255.255.255.255/32"]),
        "{ 0.0.0.0-9.255.255.255, 11.0.0.0-255.255.255.254 }"
    );
    assert_eq!(prefixes(["::1/128", "8000::/1"]), "{ ::, ::2-7fff:ffff:ffff:ffff:ffff:ffff:ffff:ffff }");
}
