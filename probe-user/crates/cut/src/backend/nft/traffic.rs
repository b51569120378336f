//! The sets in which nft counts each rule's hits by peer and port.
//!
//! An element has the peer's address, the protocol and both ports. A client's port keeps only its four highest bits, so that its connections
//! do not fill the set. That is enough to tell the observers, and to find the server's side again when the set is read.

use std::{collections::BTreeMap, net::Ipv4Addr};

use probe_ebpf::{
    decode::protocol::{TCP, UDP},
    traffic::{CLIENT_PORTS_FROM, MAX_TRAFFIC, PortSides, TrafficKey},
};

use super::{
    NftError,
    hook::Hook,
    netlink,
    script::{TABLE, counter},
};
use crate::backend::{
    datapath::{CutRecord, RuleRecord},
    traffic::{CountedRule, by_origin},
};
use netsplit_protocol::{cut::CutId, traffic::RuleTraffic};
use netsplit_spec::policy::{PlannedRule, Protocol};

/// The bits of a client's port that are all set in an element.
const BLURRED: u16 = 0x0fff;

/// One set of a rule.
#[derive(Clone, Copy)]
struct Set {
    is_ipv6: bool,
    has_ports: bool,
}

impl Set {
    /// Returns the sets for all packets that a rule can hit.
    fn of(rule: &PlannedRule) -> Vec<Self> {
        let mut sets = Vec::new();
        for is_ipv6 in [false, true] {
            if !rule.peers.is_empty() && rule.peers.iter().all(|peer| peer.addr().is_ipv6() != is_ipv6) {
                continue;
            }
            if !matches!(rule.protocol, Protocol::Icmp | Protocol::Other) {
                sets.push(Self { is_ipv6, has_ports: true });
            }
            if hits_without_ports(rule) {
                sets.push(Self { is_ipv6, has_ports: false });
            }
        }
        sets
    }

    fn name(self, id: &CutId, rule: &RuleRecord) -> String {
        let (kind, version) = (if self.has_ports { "peers" } else { "portless" }, self.by_version(4, 6));
        format!("{}_{kind}{version}", counter(id, rule.counter))
    }

    fn by_version<T>(self, ipv4: T, ipv6: T) -> T {
        if self.is_ipv6 { ipv6 } else { ipv4 }
    }

    /// Returns the statement that counts a packet. `ports` is the end of its key.
    fn statement(self, name: &str, hook: Hook, ports: &str) -> String {
        let (family, peer) =
            (self.by_version("ip", "ip6"), if hook.is_arriving() { "saddr" } else { "daddr" });
        format!("add @{name} {{ {family} {peer} . meta l4proto{ports} counter }}")
    }

    /// Reads an element's key. Each of its parts begins at a multiple of four bytes.
    fn key(self, rule: &RuleRecord, bytes: &[u8]) -> Option<TrafficKey> {
        let (address, rest) = bytes.split_at_checked(self.by_version(4, 16))?;
        let peer = match <[u8; 4]>::try_from(address) {
            Ok(ipv4) => Ipv4Addr::from(ipv4).to_ipv6_mapped().octets(),
            Err(_) => address.try_into().ok()?,
        };
        let mut key = TrafficKey::new(rule.counter.try_into().ok()?, peer, *rest.first()?);
        if self.has_ports {
            let port = |offset: usize| Some(u16::from_be_bytes(*rest.get(offset..)?.first_chunk()?));
            key.add_ports(port(4)?, port(8)?, rule.rule.named_ports());
        }
        Some(key)
    }
}

/// Returns whether a rule can hit later fragments, or a protocol without ports.
pub(super) fn hits_without_ports(rule: &PlannedRule) -> bool {
    rule.ports.is_empty() && rule.peer_ports.is_empty()
}

/// Returns the commands that make a rule's sets in the table of a family.
pub(super) fn make_sets(family: &str, id: &CutId, rule: &RuleRecord) -> String {
    let command = |set: Set| {
        let (name, address) = (set.name(id, rule), set.by_version("ipv4_addr", "ipv6_addr"));
        let ports = if set.has_ports { " . inet_service . inet_service" } else { "" };
        format!(
            "add set {family} {TABLE} {name} {{ type {address} . inet_proto{ports}; flags dynamic; size {MAX_TRAFFIC}; }}\n"
        )
    };
    Set::of(&rule.rule).into_iter().map(command).collect()
}

/// Returns the rules that count a packet without ports.
pub(super) fn counting_without_ports(id: &CutId, rule: &RuleRecord, hook: Hook) -> Vec<String> {
    let sets = Set::of(&rule.rule).into_iter().filter(|set| !set.has_ports);
    sets.map(|set| set.statement(&set.name(id, rule), hook, "")).collect()
}

/// Returns the rules that count a packet by its ports. They leave one that has none to the chain `portless`.
pub(super) fn counting_by_ports(id: &CutId, rule: &RuleRecord, hook: Hook, portless: &str) -> Vec<String> {
    let (own, peer) = if hook.is_arriving() { ("th dport", "th sport") } else { ("th sport", "th dport") };
    let mut rules = Vec::new();
    if hits_without_ports(&rule.rule) && !matches!(rule.rule.protocol, Protocol::Tcp | Protocol::Udp) {
        rules.push(format!("meta l4proto != {TCP} meta l4proto != {UDP} goto {portless}"));
    }
    for (condition, counted) in cases(rule.rule.named_ports(), own, peer) {
        let part = |field: &str, side: PortSides| {
            let is_exact = counted == side || counted == PortSides::BOTH;
            if is_exact { format!(" . {field}") } else { format!(" . {field} | {BLURRED:#x}") }
        };
        let ports = part(own, PortSides::OWN) + &part(peer, PortSides::PEER);
        for set in Set::of(&rule.rule).into_iter().filter(|set| set.has_ports) {
            rules.push(condition.clone() + &set.statement(&set.name(id, rule), hook, &ports));
        }
    }
    rules
}

/// Returns conditions of which each packet meets one, each with the sides that [`TrafficKey::add_ports`] then counts. nft cannot compare one
/// port with the other.
fn cases(named: PortSides, own: &str, peer: &str) -> Vec<(String, PortSides)> {
    if named != PortSides::NONE {
        return vec![(String::new(), named)];
    }
    let [tuned, usual] = CLIENT_PORTS_FROM;
    let between = format!("{tuned}-{}", usual - 1);
    vec![
        (format!("{own} < {tuned} "), PortSides::OWN),
        (format!("{peer} < {tuned} {own} >= {tuned} "), PortSides::PEER),
        (format!("{own} {between} {peer} >= {tuned} "), PortSides::OWN),
        (format!("{peer} {between} {own} >= {usual} "), PortSides::PEER),
        (format!("{own} >= {usual} {peer} >= {usual} "), PortSides::NONE),
    ]
}

/// Returns the tables of a cut's rules in the calling thread's namespace.
pub(super) fn of_cut(cut: &CutRecord) -> Result<Vec<RuleTraffic>, NftError> {
    let (counters, families) = (netlink::counters()?, netlink::families()?);
    let mut rules = Vec::new();
    for rule in &cut.rules {
        let packets = counters.get(&counter(&cut.id, rule.counter)).map_or(0, |sum| sum.packets);
        let mut entries = Vec::new();
        for family in families.iter().filter(|_| packets > 0) {
            entries.extend(entries_of(family, &cut.id, rule)?);
        }
        rules.push(CountedRule { packets, entries });
    }
    Ok(by_origin(cut, rules))
}

fn entries_of(family: &str, id: &CutId, rule: &RuleRecord) -> Result<Vec<(TrafficKey, u64)>, NftError> {
    let mut entries = Vec::new();
    for set in Set::of(&rule.rule) {
        // The kernel can list an element twice while the set grows.
        let mut elements = BTreeMap::new();
        for element in netlink::elements(family, &set.name(id, rule))? {
            elements.insert(element.key, element.packets);
        }
        for (bytes, packets) in elements {
            entries.extend(set.key(rule, &bytes).map(|key| (key, packets)));
        }
    }
    Ok(entries)
}
