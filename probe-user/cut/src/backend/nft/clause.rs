//! Translates one rule into nft's language.
//!
//! A rule that names peers of both IP families becomes two clauses, because nft compares the addresses of each family
//! separately.

use ipnet::IpNet;
use probe_ebpf::{
    abi::LOOPBACK_IFINDEX,
    decode::protocol::{ICMP, ICMPV6, TCP, UDP},
};
use serde::{Deserialize, Serialize};

use super::{
    process::{self, TO_DROP, is_of_cgroup, receiving_user},
    shared::reject_chain,
};
use crate::backend::datapath::RuleRecord;
use netsplit_model::{
    cut::HookKind,
    policy::{Action, Direction, Flows, Narrowing, PlannedRule, PortRange, Protocol},
};

/// Returns the clauses of a rule at a hook. `counter` counts the packets that the rule decides. Empty if the rule does
/// not use the hook.
pub(super) fn clauses(record: &RuleRecord, hook: Hook, counter: &str) -> Vec<String> {
    verdict(&record.rule, hook, counter)
        .map(|verdict| matching(record, hook, counter, &verdict))
        .unwrap_or_default()
}

/// Returns the clauses that lead a rule's packets to a chain of its own, and that chain's rules. They also count the observers' packets in `own`.
pub(super) fn counting_observers(
    record: &RuleRecord,
    hook: Hook,
    chain: &str,
    [counter, own]: [&str; 2],
) -> [Vec<String>; 2] {
    let first = PlannedRule::FIRST_OBSERVER_PORT;
    let ends = [format!("tcp sport >= {first}"), format!("tcp sport < {first} tcp dport >= {first}")];
    let rules = ends.into_iter().map(|end| format!("{end} counter name {own}")).chain(verdict(
        &record.rule,
        hook,
        counter,
    ));
    [matching(record, hook, counter, &format!("goto {chain}")), rules.collect()]
}

/// Returns whether a rule counts the observers' packets at this hook.
pub(super) fn counts_observers(rule: &PlannedRule, hook: Hook) -> bool {
    rule.ignores_observers()
        && Hook::of(rule).contains(&hook)
        && (rule.action, hook) != (Action::Drop, Hook::Sending)
}

fn matching(record: &RuleRecord, hook: Hook, counter: &str, verdict: &str) -> Vec<String> {
    // The output hook of a rule for arrivals only learns the flows of a user.
    if !Hook::of(&record.rule).contains(&hook)
        || hook == Hook::Sending && record.rule.direction == Direction::In
    {
        return Vec::new();
    }
    let owners = if hook == Hook::Leaving && is_of_cgroup(&record.rule) {
        vec![format!("meta mark {TO_DROP:#x}")]
    } else {
        process::conditions(&record.rule, hook.is_arriving(), counter)
    };
    let (interface, protocol) = (interface(record, hook), protocol(&record.rule));
    let after = after_peers(&record.rule, hook);
    let clause = |peers: &str, owner: &str| {
        let parts: [&str; _] = [&interface, &protocol, peers, owner, &after, verdict];
        parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(" ")
    };
    let addresses = addresses(&record.rule, hook);
    addresses.iter().flat_map(|addresses| owners.iter().map(|owner| clause(addresses, owner))).collect()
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
fn verdict(rule: &PlannedRule, hook: Hook, counter: &str) -> Option<String> {
    let name = hook.name();
    Some(match (rule.action, hook) {
        // The packet is dropped and counted at the egress hook.
        (Action::Drop, Hook::Sending) if is_of_cgroup(rule) => format!("meta mark set {TO_DROP:#x} accept"),
        (Action::Drop, Hook::Sending) => "accept".to_owned(),
        (Action::Drop, _) => format!("counter name {counter} drop"),
        (Action::Reject, _) => format!(
            "counter name {counter} goto {}",
            reject_chain(hook, rule.reject_with.unwrap_or_default())
        ),
        (Action::Reset, _) => format!("counter name {counter} goto reset_{name}"),
        _ => return None,
    })
}

fn interface(record: &RuleRecord, hook: Hook) -> String {
    match record.bound_to.as_slice() {
        [] if record.rule.loopback => String::new(),
        [] => format!("{} != {LOOPBACK_IFINDEX}", hook.interface()),
        named => format!("{} {}", hook.interface(), list(named)),
    }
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
fn addresses(rule: &PlannedRule, hook: Hook) -> Vec<String> {
    let (own, peer) = if hook.is_arriving() { ("daddr", "saddr") } else { ("saddr", "daddr") };
    let mut ends = vec![(peer, &rule.peers), (own, &rule.addresses)];
    ends.retain(|(_, prefixes)| !prefixes.is_empty());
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
        conditions.map(|conditions| conditions.join(" "))
    };
    let mut all: Vec<_> = ["ip", "ip6"].into_iter().filter_map(of_family).collect();
    all.dedup();
    all
}

fn after_peers(rule: &PlannedRule, hook: Hook) -> String {
    // This names every term, so that a new one does not compile until nft has a clause for it, or `Capabilities`
    // refuses it.
    let PlannedRule {
        ports,
        peer_ports,
        flows,
        narrowing:
            Narrowing {
                tcp_flags,
                probability,
                nth,
                longer_than: _,
                shorter_than: _,
                flap: _,
                from_packet: _,
                from_byte: _,
                above_rate: _,
                seed: _,
                ..
            },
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

fn list(items: &[impl std::fmt::Display]) -> String {
    let items: Vec<_> = items.iter().map(ToString::to_string).collect();
    format!("{{ {} }}", items.join(", "))
}

/// Sorts the ranges, and merges those that touch or overlap.
fn apart(ranges: &[PortRange]) -> Vec<PortRange> {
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

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Hook {
    /// Incoming packets at an interface, before connection tracking and before fragments are reassembled.
    Arriving,
    /// Incoming packets for the node's own sockets, where netfilter can look for their cgroup.
    Delivering,
    /// Packets that the node itself sends, while netfilter can still answer the sender.
    Sending,
    /// Packets that leave by an interface. Here netfilter cannot answer (EOPNOTSUPP), only drop. At an earlier hook,
    /// the sender would get an error for a dropped packet (EPERM), and it must not notice the drop.
    Leaving,
}

pub(super) const HOOKS: [Hook; 4] = [Hook::Arriving, Hook::Delivering, Hook::Sending, Hook::Leaving];

impl Hook {
    /// Returns the hooks that a rule needs. If a rule drops outgoing packets, the output hook accepts them, so that no
    /// later rule answers them, and the egress hook drops them.
    pub(super) fn of(rule: &PlannedRule) -> &'static [Self] {
        use Hook::{Arriving, Delivering, Leaving, Sending};
        if !rule.action.stops() {
            // netfilter cannot do that to a packet, so rules with such an action are refused.
            return &[];
        }
        match (rule.direction, rule.action) {
            (Direction::In, _) if is_of_cgroup(rule) => &[Delivering],
            (Direction::Both, Action::Drop) if is_of_cgroup(rule) => &[Delivering, Sending, Leaving],
            (Direction::Both, _) if is_of_cgroup(rule) => &[Delivering, Sending],
            (Direction::In, _) if receiving_user(rule).is_some() => &[Arriving, Sending],
            (Direction::In, _) => &[Arriving],
            (Direction::Out, Action::Drop) => &[Sending, Leaving],
            (Direction::Both, Action::Drop) => &[Arriving, Sending, Leaving],
            (Direction::Out, _) => &[Sending],
            (Direction::Both, _) => &[Arriving, Sending],
        }
    }

    /// Returns whether this hook sees incoming packets.
    pub(super) const fn is_arriving(self) -> bool {
        matches!(self, Self::Arriving | Self::Delivering)
    }

    /// Returns the hook's name in the names of chains.
    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Arriving => "in",
            Self::Delivering => "input",
            Self::Sending => "out",
            Self::Leaving => "egress",
        }
    }

    /// Returns nft's keyword for the packet's interface.
    pub(super) const fn interface(self) -> &'static str {
        if self.is_arriving() { "iif" } else { "oif" }
    }

    /// Returns the hook as `netsplit status` shows it.
    pub(super) const fn kind(self) -> HookKind {
        match self {
            Self::Arriving | Self::Delivering => HookKind::NftIngress,
            Self::Sending => HookKind::NftOutput,
            Self::Leaving => HookKind::NftEgress,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_model::policy::{Direction, narrow::TcpFlags};

    fn record(rule: PlannedRule) -> RuleRecord {
        RuleRecord { rule, xdp: false, counter: 0, bound_to: Vec::new() }
    }

    fn said(rule: PlannedRule, hook: Hook) -> Vec<String> {
        clauses(&record(rule), hook, "hits")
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
                vec!["meta l4proto { 6, 17 } th dport { 9, 5432-5451 } counter name hits drop"],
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
        let clauses = clauses(&bound, Hook::Arriving, "hits");
        assert!(clauses[0].starts_with("iif { 3, 7 } meta l4proto 6"), "{clauses:?}");
    }
}
