//! Finds the ranges and exceptions of a policy that look like a typo. The kernel's counts cannot show these. Pure.

use std::{collections::BTreeSet, net::IpAddr};

use netsplit_spec::{
    cluster::{Inventory, Node, lab_setting},
    document::{in_a_row, nearest},
    policy::{Peer, Policy, Port, PortRange},
};

/// How many addresses of a spared network are compared with those of the machines.
const MOST_COMPARED: usize = 256;

/// Returns a sentence for each range that has the ports of several servers, and for each spared address that is nearly a machine's.
pub(super) fn likely_typos(policy: &Policy, cluster: &Inventory) -> Vec<String> {
    let cluster = cluster.with_lab_machines();
    let used: BTreeSet<_> = netsplit_paths::of_inventory(&cluster).iter().map(|path| path.port).collect();
    let mut sentences = Vec::new();
    let rules = policy.rules.iter().map(|rule| &rule.terms);
    for terms in rules.chain(policy.topologies.iter().map(|topology| &topology.terms)) {
        let mut lists = vec![&terms.ports, &terms.peer_ports];
        let mut found = Vec::new();
        for exception in &terms.except.0 {
            lists.extend([&exception.ports, &exception.peer_ports]);
            found.extend(exception.peers.iter().filter_map(|peer| unknown_peer(peer, &cluster)));
        }
        for list in lists {
            found.extend(wide_ranges(list, &used));
        }
        sentences.extend(found.into_iter().map(|words| format!("{} {words}", policy.part(terms.origin))));
    }
    sentences.dedup();
    sentences
}

/// Describes each range that includes several used ports. Neighbouring ports belong together, as etcd's 2379 and 2380 do.
fn wide_ranges(list: &[Port], used: &BTreeSet<u16>) -> Vec<String> {
    let mut ranges = Vec::new();
    for port in list {
        if let Port::Range(range) = port {
            ranges.push(*range);
        }
    }
    // Such a list means all ports but a few, or any client.
    if ranges.iter().any(|range| range.first == 1 || range.last == u16::MAX) {
        return Vec::new();
    }
    let mut sentences = Vec::new();
    for range @ PortRange { first, last } in ranges {
        let included: Vec<_> = used.range(first..=last).collect();
        if included.windows(2).any(|pair| pair[1] - pair[0] > 1) {
            let ports = in_a_row(included.iter().map(ToString::to_string), "and");
            sentences.push(format!(
                "has the range {range}, which includes the cluster's ports {ports}; check it for a typo, or list the ports"
            ));
        }
    }
    sentences
}

/// Describes a spared address that the inventory does not know, if a machine has a similar one.
fn unknown_peer(peer: &Peer, cluster: &Inventory) -> Option<String> {
    let Peer::Prefix(prefix) = peer else { return None };
    let mut known: Vec<IpAddr> = cluster.machines().into_iter().flat_map(Node::addresses).collect();
    known.extend(cluster.virtual_address);
    if cluster.lab.is_some() {
        known.extend([lab_setting::CLIENT_ADDRESS, lab_setting::DNS_MACHINE.1].map(IpAddr::V4));
    }
    let is_protected = cluster.protect.iter().any(|protected| protected.addresses.contains(prefix));
    if is_protected || known.iter().any(|address| prefix.contains(address)) {
        return None;
    }
    let known: Vec<_> = known.iter().map(ToString::to_string).collect();
    let is_similar =
        |address: &IpAddr| nearest(&address.to_string(), known.iter().map(String::as_str)).is_some();
    prefix.hosts().take(MOST_COMPARED).find(is_similar)?;
    let is_single = prefix.prefix_len() == prefix.max_prefix_len();
    let written = if is_single { prefix.addr().to_string() } else { prefix.to_string() };
    Some(format!(
        "spares {written}, where the inventory has no machine; check it for a typo, or add it to `protect`"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_spec::{cluster::Timings, policy::parse};

    #[test]
    fn a_wide_range_and_an_unknown_spared_address_are_named() {
        let node = |last: u8| {
            Node::new(&format!("pg{last}"), format!("ssh:db{last}").parse().unwrap(), [10, 0, 0, last].into())
        };
        let mut cluster = Inventory::new("main", Timings::DEFAULT, vec![node(11), node(12)]);
        cluster.protect.push("10.0.0.9".parse().unwrap());
        let wide = "rule 1 has the range 5432-54333, which includes the cluster's ports 5432 and 8008;";
        for (keys, expected) in [
            ("ports = ['5432-54333']", Some(wide)),
            ("except = { peer_ports = ['5432-54333'] }", Some(wide)),
            ("ports = ['5432-5433', 8008]", None),
            ("ports = ['1-21', '23-65535']", None),
            ("peer_ports = ['1024-65535']", None),
            ("except = { peers = ['10.0.0.21'] }", Some("rule 1 spares 10.0.0.21, where")),
            ("except = { peers = ['10.0.1.0/24'] }", Some("rule 1 spares 10.0.1.0/24, where")),
            ("except = { peers = ['10.0.0.12', '10.0.0.0/24', '10.0.0.9', '192.168.7.200'] }", None),
        ] {
            let policy =
                parse("p.toml", &format!("[[rule]]\nnode = 'pg11'\naction = 'drop'\n{keys}")).unwrap();
            let said = likely_typos(&policy, &cluster);
            assert_eq!(said.len(), usize::from(expected.is_some()), "{keys}: {said:?}");
            assert!(said.concat().starts_with(expected.unwrap_or_default()), "{keys}: {said:?}");
        }
    }
}
