//! Translates one rule into nft's language.
//!
//! A rule that names peers of both IP families becomes two clauses, because nft compares the addresses of each family
//! separately.

use std::net::IpAddr;

use ipnet::IpNet;
use probe_ebpf::decode::protocol::{ICMP, ICMPV6, TCP, UDP};

use super::{
    hook::Hook,
    layout::Layout,
    place::Place,
    process,
    shared::{TO_DROP, reject_chain},
};
use crate::backend::datapath::RuleRecord;
use netsplit_spec::policy::{Action, Flows, PlannedRule, PortRange, Protocol, narrow::Narrowing};

/// Returns the clauses of a rule at a place of a hook. `sets` is the beginning of the names of the rule's sets.
pub(super) fn clauses(
    rule: &PlannedRule,
    hook: Hook,
    place: &Place,
    sets: &str,
    verdict: &str,
) -> Vec<String> {
    let owners = |family| process::conditions(rule, hook.is_arriving(), sets, family).into_iter();
    let (protocol, after) = (protocol(rule), after_peers(rule, hook));
    let verdict = if place.reserves { "accept" } else { verdict };
    let clause = |peers: &str, owner: &str| {
        let parts: [&str; _] = [&place.interface, &protocol, peers, owner, &after, verdict];
        parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(" ")
    };
    let addresses = addresses(rule, hook, place);
    addresses
        .iter()
        .flat_map(|(family, addresses)| owners(*family).map(|owner| clause(addresses, &owner)))
        .collect()
}

/// Returns the rules that count the observers' packets.
pub(super) fn counting_observers(counter: &str) -> [String; 2] {
    let first = PlannedRule::FIRST_OBSERVER_PORT;
    let ends = [format!("tcp sport >= {first}"), format!("tcp sport < {first} tcp dport >= {first}")];
    ends.map(|end| format!("{end} counter name {counter}"))
}

/// Returns the rule for later fragments, if they can match. Those fragments show neither ports nor whether a flow is
/// new, and their TCP flags count as 0.
pub(super) fn of_later_fragments(record: &RuleRecord) -> Option<RuleRecord> {
    let rule = &record.rule;
    let matches = rule.ports.is_empty()
        && rule.peer_ports.is_empty()
        && rule.flows == Flows::All
        && rule.narrowing.tcp_flags.is_none_or(|flags| flags.value == 0);
    let matches = matches && rule.narrowing.process.is_none();
    let mut narrowing = rule.narrowing.clone();
    narrowing.tcp_flags = None;
    matches.then(|| RuleRecord { rule: PlannedRule { narrowing, ..rule.clone() }, ..record.clone() })
}

/// Returns what happens to packets that match the clause.
pub(super) fn verdict(rule: &PlannedRule, hook: Hook, layout: Layout, counter: &str) -> String {
    let end = match (rule.action, hook) {
        (Action::Reject, _) => format!("goto {}", reject_chain(hook, rule.reject_with.unwrap_or_default())),
        (Action::Reset, _) => format!("goto reset_{}", hook.name()),
        (_, Hook::Sending) => format!("meta priority set {TO_DROP:#x} accept"),
        (_, Hook::Leaving) => layout.drop_of_departures().to_owned(),
        _ => "drop".to_owned(),
    };
    format!("counter name {counter} {end}")
}

fn protocol(rule: &PlannedRule) -> String {
    match rule.protocol {
        Protocol::Tcp => format!("meta l4proto {TCP}"),
        Protocol::Udp => format!("meta l4proto {UDP}"),
        Protocol::Icmp => format!("meta l4proto {{ {ICMP}, {ICMPV6} }}"),
        Protocol::Other => format!("meta l4proto != {{ {TCP}, {UDP}, {ICMP}, {ICMPV6} }}"),
        Protocol::Any if rule.ports.is_empty() && rule.peer_ports.is_empty() => String::new(),
        Protocol::Any => format!("meta l4proto {{ {TCP}, {UDP} }}"),
    }
}

/// Returns one condition for each IP family whose packets the rule can match; a single empty one if it names no address.
fn addresses(rule: &PlannedRule, hook: Hook, place: &Place) -> Vec<(Option<&'static str>, String)> {
    let (own, peer) = if hook.is_arriving() { ("daddr", "saddr") } else { ("saddr", "daddr") };
    let mut ends = vec![(peer, &rule.peers), (own, &rule.addresses)];
    ends.retain(|(_, prefixes)| !prefixes.is_empty());
    let only = place.only.as_ref().map(|only| only.iter().copied().map(IpNet::from).collect());
    ends.extend(only.iter().map(|only| (own, only)));
    let condition = |family: &str, field: &str, prefixes: &Vec<IpNet>| {
        // nft refuses overlapping prefixes.
        let mut apart = IpNet::aggregate(prefixes);
        apart.retain(|prefix| prefix.addr().is_ipv4() == (family == "ip"));
        // nft does not accept a prefix of length 0 either.
        Some(if apart.first()?.prefix_len() == 0 {
            format!("meta protocol {family}")
        } else {
            format!("{family} {field} {}", list(&apart))
        })
    };
    let of_family = |family| {
        let conditions: Option<Vec<_>> =
            ends.iter().map(|(field, prefixes)| condition(family, field, prefixes)).collect();
        let mut conditions = conditions?;
        let except: Vec<&IpAddr> =
            place.except.iter().filter(|it| it.is_ipv4() == (family == "ip")).collect();
        if !except.is_empty() {
            conditions.push(format!("{family} {own} != {}", list(&except)));
        } else if conditions.is_empty() && !place.except.is_empty() {
            conditions.push(format!("meta protocol {family}"));
        }
        Some(((!conditions.is_empty()).then_some(family), conditions.join(" ")))
    };
    let mut all: Vec<_> = ["ip", "ip6"].into_iter().filter_map(of_family).collect();
    all.dedup();
    all
}

fn after_peers(rule: &PlannedRule, hook: Hook) -> String {
    // This names every term, so that a new one does not compile until nft has a clause for it, or `Capabilities`
    // refuses it. `Capabilities` has such a check for the conditions of `Narrowing`.
    let PlannedRule {
        ports,
        peer_ports,
        flows,
        narrowing: Narrowing { tcp_flags, probability, nth, .. },
        // The hooks, the verdict and the first part of the clause depend on these.
        direction: _,
        action: _,
        protocol: _,
        peers: _,
        loopback: _,
        interfaces: _,
        spared_interfaces: _,
        addresses: _,
        reject_with: _,
        // These match no packets.
        except: _,
        origin: _,
        surroundings: _,
        delay: _,
        close_sockets: _,
    } = rule;
    let (own, peer) = if hook.is_arriving() { ("dport", "sport") } else { ("sport", "dport") };
    let mut parts = Vec::new();
    for (field, ranges) in [(own, ports), (peer, peer_ports)] {
        if !ranges.is_empty() {
            parts.push(format!("th {field} {}", list(&apart(ranges))));
        }
    }
    match flows {
        Flows::All => {}
        Flows::New => parts.push("tcp flags & (syn | ack) == syn".to_owned()),
        Flows::Established => parts.push("tcp flags & (syn | ack) != syn".to_owned()),
    }
    if let Some(flags) = tcp_flags {
        parts.push(format!("tcp flags & {:#x} == {:#x}", flags.mask, flags.value));
    }
    if let Some(nth) = nth {
        parts.push(format!("numgen inc mod {} == {}", nth.every, nth.packet));
    }
    // Last, so that the random choice applies only to packets that match everything else.
    if let Some(probability) = probability {
        parts.push(format!("numgen random mod 1000000 < {:.0}", probability.share() * 1e6));
    }
    parts.join(" ")
}

pub(super) fn list(items: &[impl std::fmt::Display]) -> String {
    let items: Vec<_> = items.iter().map(ToString::to_string).collect();
    format!("{{ {} }}", items.join(", "))
}

/// Sorts the ranges, and merges those that touch or overlap.
pub(super) fn apart(ranges: &[PortRange]) -> Vec<PortRange> {
    let mut sorted = ranges.to_vec();
    sorted.sort_unstable_by_key(|range| range.first);
    let mut apart: Vec<PortRange> = Vec::new();
    for range in sorted {
        match apart.last_mut() {
            Some(last) if u32::from(range.first) <= u32::from(last.last) + 1 => {
                last.last = last.last.max(range.last);
            }
            _ => apart.push(range),
        }
    }
    apart
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_spec::policy::{Direction, narrow::TcpFlags};

    fn record(rule: PlannedRule) -> RuleRecord {
        RuleRecord { rule, xdp: false, counter: 0, bound_to: Vec::new() }
    }

    fn said(rule: PlannedRule, hook: Hook) -> Vec<String> {
        said_of(&record(rule), hook)
    }

    fn said_of(record: &RuleRecord, hook: Hook) -> Vec<String> {
        let cut = super::super::record::sample("c3f9a1", 0, Vec::new());
        let verdict = verdict(&record.rule, hook, cut.layout, "hits");
        let places = Place::all(&cut, record, hook);
        places.iter().flat_map(|place| clauses(&record.rule, hook, place, "hits", &verdict)).collect()
    }

    fn range(first: u16, last: u16) -> PortRange {
        PortRange { first, last }
    }

    #[test]
    fn a_rule_becomes_clauses_of_nft() {
        let sample = PlannedRule::sample;
        let peers = |texts: &[&str]| texts.iter().map(|text| text.parse().unwrap()).collect::<Vec<IpNet>>();
        for (rule, hook, clauses) in [
            (sample(), Hook::Arriving, vec!["meta l4proto 6 th dport { 5432 } counter name hits drop"]),
            (
                PlannedRule { loopback: false, flows: Flows::New, action: Action::Reset, ..sample() },
                Hook::Arriving,
                vec![
                    "iif != 1 meta l4proto 6 th dport { 5432 } tcp flags & (syn | ack) == syn counter name hits \
                     goto reset_in",
                ],
            ),
            (
                PlannedRule {
                    direction: Direction::Out,
                    protocol: Protocol::Any,
                    ports: vec![],
                    peer_ports: vec![range(9, 9), range(5432, 5440), range(5436, 5450), range(5451, 5451)],
                    ..sample()
                },
                Hook::Leaving,
                vec!["meta l4proto { 6, 17 } th dport { 9, 5432-5451 } counter name hits fwd to 2147483647"],
            ),
            (
                PlannedRule {
                    protocol: Protocol::Any,
                    ports: vec![],
                    peers: peers(&["10.0.0.0/8", "10.0.0.2/32", "fd00::/8", "::/0"]),
                    action: Action::Reject,
                    ..sample()
                },
                Hook::Arriving,
                vec![
                    "ip saddr { 10.0.0.0/8 } counter name hits goto reject_in",
                    "meta protocol ip6 counter name hits goto reject_in",
                ],
            ),
            (sample(), Hook::Leaving, vec![]),
            (
                PlannedRule { direction: Direction::Both, ..sample() },
                Hook::Sending,
                vec!["meta l4proto 6 th sport { 5432 } accept"],
            ),
        ] {
            assert_eq!(said(rule, hook), clauses);
        }
    }

    #[test]
    fn a_later_fragment_has_no_ports_and_no_control_bits() {
        let no_ports = || PlannedRule { ports: vec![], ..PlannedRule::sample() };
        let with = |mask, value| {
            let tcp_flags = Some(TcpFlags { mask, value });
            PlannedRule { narrowing: Narrowing::with(|it| it.tcp_flags = tcp_flags), ..no_ports() }
        };
        let vanishes = "meta l4proto 6 counter name hits drop";
        for (rule, clauses) in [
            (PlannedRule::sample(), None),
            (PlannedRule { peer_ports: vec![range(9, 9)], ..no_ports() }, None),
            (PlannedRule { flows: Flows::Established, ..no_ports() }, None),
            (with(0x03, 0x01), None),
            (with(0x02, 0x00), Some(vec![vanishes.to_owned()])),
            (no_ports(), Some(vec![vanishes.to_owned()])),
        ] {
            let later = of_later_fragments(&record(rule));
            assert_eq!(later.map(|later| said(later.rule, Hook::Arriving)), clauses);
        }
    }

    #[test]
    fn a_rule_with_interfaces_names_them_alone() {
        let bound = RuleRecord { bound_to: vec![3, 7], ..record(PlannedRule::sample()) };
        let clauses = said_of(&bound, Hook::Arriving);
        assert!(clauses[0].starts_with("iif { 3, 7 } meta l4proto 6"), "{clauses:?}");
    }
}
