//! Protected addresses: no cut may decide any packet between them and a node.
//!
//! The check uses the compiled tables, not the policy's text, and covers all packets at once: see [`Tables::first_of`].

use super::{
    own_address,
    ssh::{Connections, own_sessions},
    tunnel,
};
use crate::backend::{CutError, with_routers_spared};
use netsplit_host::namespace_of;
use netsplit_spec::{
    cluster::Protected,
    policy::{NodePlan, Plan},
    tables::{PacketQuery, RankedRule, Tables, Traffic, compile},
};

/// Refuses a plan that would decide a packet between one of its nodes and a protected address.
pub(super) fn check(plan: &Plan, protected: &[Protected]) -> Result<(), CutError> {
    if protected.is_empty() {
        return Ok(());
    }
    for node in &plan.nodes {
        let tables = tables(node)?;
        for &address in protected {
            let traffic = Traffic { peers: address.addresses, port: address.port };
            if let Some((rule, packet)) = first_cut(node, &tables, &traffic) {
                return Err(CutError::Protected { rule, address, packet: packet.in_words(&node.node) });
            }
        }
    }
    Ok(())
}

/// Does the same for a plan of this machine, and also protects the tunnels that lead to these addresses, and such an address
/// on a node itself.
pub(super) fn check_here(plan: &Plan, protected: &[Protected]) -> Result<(), CutError> {
    check(plan, protected)?;
    for node in &plan.nodes {
        for inner in protected {
            let refusal = |rule, address, packet| CutError::Protected { rule, address, packet };
            tunnel::check(node, inner.addresses, &format!("the protected address {inner}"), refusal)?;
        }
    }
    plan.nodes.iter().try_for_each(|node| own_address::check(node, protected))
}

/// Returns a rule that decides a packet of this traffic, counted from 1, and that packet. A packet on `lo` is the last choice.
pub(super) fn first_cut(node: &NodePlan, tables: &Tables, traffic: &Traffic) -> Option<(usize, PacketQuery)> {
    let (rank, packet) = tables.first_of(traffic)?;
    let place = tables.ruleset.entries[rank].counter as usize;
    Some((node.rules.get(place).map_or(0, |rule| rule.origin) + 1, packet))
}

/// Returns the plan with the ARP that the protected addresses and the operator's SSH connection need.
pub(super) fn with_needed_arp(
    plan: &Plan,
    protected: &[Protected],
    cut_own_session: bool,
) -> Result<Plan, CutError> {
    with_routers_spared(plan, |target| {
        let mut needed: Vec<_> = protected.iter().map(|protected| protected.addresses).collect();
        for session in own_sessions(&mut Connections::default()) {
            if !cut_own_session && session.namespace == namespace_of(target) {
                needed.push(session.client.ip().to_canonical().into());
            }
        }
        needed
    })
}

/// Compiles a node's rules without a deadline. Each rule's counter is its index. The routes choose a packet's interface, and they may
/// change, so all interfaces but `lo` are alike.
pub(super) fn tables(node: &NodePlan) -> Result<Tables, CutError> {
    let rules: Vec<_> =
        (0..).zip(&node.rules).map(|(place, rule)| RankedRule::in_force(place, rule)).collect();
    compile(&rules).map_err(|source| CutError::Compile { target: node.target.clone(), source })
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_spec::{
        cluster::Target,
        policy::{Direction, Flows, PlannedRule, Protocol},
    };

    fn refused(rule: PlannedRule, protected: &str) -> Option<(usize, String)> {
        let first = PlannedRule { peers: vec!["198.51.100.1/32".parse().unwrap()], ..PlannedRule::sample() };
        let rules = vec![first, PlannedRule { origin: 1, ..rule }];
        let node = NodePlan { node: "pg1".to_owned(), target: Target::Netns("pg1".into()), rules };
        let plan = Plan { description: String::new(), nodes: vec![node] };
        match check(&plan, &[protected.parse().unwrap()]) {
            Ok(()) => None,
            Err(CutError::Protected { rule, packet, .. }) => Some((rule, packet)),
            Err(other) => panic!("{other}"),
        }
    }

    #[test]
    fn a_cut_of_a_protected_address_is_refused_with_the_packet() {
        let sample = PlannedRule::sample;
        let from = |peers: &str| PlannedRule { peers: vec![peers.parse().unwrap()], ..sample() };
        let everything = PlannedRule { ports: vec![], protocol: Protocol::Any, ..sample() };
        let leaving = PlannedRule { direction: Direction::Out, flows: Flows::Established, ..sample() };
        let on_lo = PlannedRule { interfaces: vec!["lo".to_owned()], ..sample() };
        for (rule, protected, packet) in [
            (sample(), "192.0.2.10", Some("tcp 192.0.2.10:40000 > pg1:5432 syn")),
            (sample(), "fd00::7", Some("tcp [fd00::7]:40000 > pg1:5432 syn")),
            (sample(), "192.0.2.10:5432", Some("tcp 192.0.2.10:40000 > pg1:5432 syn")),
            (sample(), "192.0.2.10:22", None),
            (sample(), "0.0.0.0/0:22", None),
            (PlannedRule { ports: vec![], peer_ports: sample().ports, ..sample() }, "192.0.2.10:22", None),
            (everything, "192.0.2.0/24:22", Some("tcp 192.0.2.0:40000 > pg1:22 syn")),
            (leaving, "192.0.2.10", Some("tcp pg1:5432 > 192.0.2.10:40000 ack")),
            (from("192.0.2.128/25"), "192.0.2.0/24", Some("tcp 192.0.2.128:40000 > pg1:5432 syn")),
            (from("192.0.2.128/25"), "192.0.2.0/25", None),
            (on_lo.clone(), "192.0.2.10", None),
            (on_lo, "127.0.0.1", Some("tcp 127.0.0.1:40000 > pg1:5432 syn")),
        ] {
            let met = refused(rule.clone(), protected);
            assert_eq!(met, packet.map(|packet| (2, packet.to_owned())), "{protected}: {rule}");
        }
    }
}
