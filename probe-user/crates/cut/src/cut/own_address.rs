//! Refuses a rule that cuts a protected address on the node that has it, such as a bastion.
//!
//! A single address counts with every peer, because Linux accepts a packet for it on any interface. A network counts only with the
//! peers that the node reaches through its interface in that network. So a protected VPN allows a cut in the cluster's network.

use std::net::IpAddr;

use ipnet::IpNet;
use probe_ebpf::abi::LOOPBACK_IFINDEX;

use super::protect::{first_cut, tables};
use crate::backend::CutError;
use netsplit_host::{address_towards, addresses_of_any_scope, within};
use netsplit_spec::{
    cluster::Protected,
    policy::{NodePlan, PlannedRule},
    tables::Traffic,
};

/// The most host bits of a network for whose addresses netsplit asks the routes. A wider one always counts.
const NARROW_BITS: u8 = 8;

pub(super) fn check(node: &NodePlan, protected: &[Protected]) -> Result<(), CutError> {
    if protected.is_empty() {
        return Ok(());
    }
    let held = addresses_of_any_scope(&node.target);
    for &address in protected {
        for &(interface, own) in held.iter().filter(|(_, own)| address.addresses.contains(own)) {
            let own = Protected { addresses: own.into(), ..address };
            // An address on `lo` serves all networks.
            let serves_all_peers = own == address || interface == LOOPBACK_IFINDEX;
            let is_on_that_side = |peer: IpAddr| {
                serves_all_peers
                    || address_towards(peer).is_some_and(|source| held.contains(&(interface, source)))
            };
            if let Some((rule, packet)) = within(&node.target, || first_cut_of(&own, node, is_on_that_side))??
            {
                return Err(CutError::Protected { rule, address, packet });
            }
        }
    }
    Ok(())
}

/// Returns a rule that decides a packet between the node's own address and another machine, counted from 1, and that packet.
fn first_cut_of(
    own: &Protected,
    node: &NodePlan,
    is_on_that_side: impl Fn(IpAddr) -> bool,
) -> Result<Option<(usize, String)>, CutError> {
    let counts = |peer: &IpNet| {
        let is_wide = peer.max_prefix_len() - peer.prefix_len() > NARROW_BITS;
        !peer.addr().is_loopback() && (is_wide || peer.hosts().any(&is_on_that_side))
    };
    let mut rules = Vec::new();
    for rule in &node.rules {
        let has_address =
            rule.addresses.is_empty() || rule.addresses.iter().any(|it| it.contains(&own.addresses));
        let peers: Vec<IpNet> = rule.peers.iter().copied().filter(counts).collect();
        if has_address && (rule.peers.is_empty() || !peers.is_empty()) {
            rules.push(PlannedRule { peers, ..rule.clone() });
        }
    }
    let node = NodePlan { node: node.node.clone(), target: node.target.clone(), rules };
    let everyone = IpNet::new_assert(own.addresses.addr(), 0).trunc();
    match first_cut(&node, &tables(&node)?, &Traffic { peers: everyone, port: own.port }) {
        Some((rule, packet)) if !packet.context.loopback => Ok(Some((rule, packet.in_words(&node.node)))),
        _ => Ok(None),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_spec::cluster::Target;

    #[test]
    fn only_a_rule_that_can_meet_the_own_address_counts() {
        let prefixes = |list: &str| list.split_whitespace().map(|it| it.parse().unwrap()).collect();
        let from = |peers| PlannedRule { ports: vec![], peers: prefixes(peers), ..PlannedRule::sample() };
        let db1 = || from("10.9.0.11/32");
        let (own, login) = ("10.9.0.1:22", Some("tcp 10.9.0.11:40000 > gw:22 syn"));
        let elsewhere: IpNet = "10.1.0.0/16".parse().unwrap();
        for (rule, own, packet) in [
            (db1(), own, login),
            (db1(), "10.9.0.1", Some("tcp 10.9.0.11:40000 > gw:40000 syn")),
            (from(""), own, Some("tcp 0.0.0.1:40000 > gw:22 syn")),
            (from("10.1.0.0/16"), own, Some("tcp 10.1.0.0:40000 > gw:22 syn")),
            (from("10.9.0.2/31"), own, Some("tcp 10.9.0.2:40000 > gw:22 syn")),
            (from("10.1.0.11/32 10.9.0.11/32"), own, login),
            (from("fd00::11/128"), "[fd00::1]:22", Some("tcp [fd00::11]:40000 > gw:22 syn")),
            (PlannedRule { addresses: prefixes("10.9.0.0/24"), ..db1() }, own, login),
            (PlannedRule { addresses: prefixes("10.1.0.1/32"), ..db1() }, own, None),
            (PlannedRule { interfaces: vec!["lo".to_owned()], ..from("") }, own, None),
            (from("10.1.0.11/32 10.1.0.2/31 10.1.1.0/24"), own, None),
            (from("127.0.0.0/8"), own, None),
            (PlannedRule::sample(), own, None),
            (db1(), "[fd00::1]:22", None),
        ] {
            let node = NodePlan { node: "gw".to_owned(), target: Target::Local, rules: vec![rule] };
            let cut = first_cut_of(&own.parse().unwrap(), &node, |peer| !elsewhere.contains(&peer)).unwrap();
            assert_eq!(cut, packet.map(|packet| (1, packet.to_owned())), "{own}: {}", node.rules[0]);
        }
    }
}
