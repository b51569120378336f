//! The prefixes of a rule's peers, seen from one node.

use std::{collections::HashSet, net::Ipv6Addr};

use ipnet::{IpNet, Ipv4Net, Ipv6Net};

use super::{
    super::{Peer, Port, Roles, Terms},
    error::Why,
    targets::{RuleTarget, Targets},
};
use crate::cluster::Node;

/// Returns the rule's peers as prefixes, in its order and without repetition: empty for everyone, `None` if the only peer is the
/// node itself.
pub(super) fn of(
    rule: &Terms<Peer, Port>,
    own: &RuleTarget<'_>,
    targets: &Targets<'_>,
    roles: &Roles,
) -> Result<Option<Vec<IpNet>>, Why> {
    if rule.peers.is_empty() {
        return Ok(Some(Vec::new()));
    }
    let mut prefixes = Vec::new();
    for peer in &rule.peers {
        match peer {
            Peer::Prefix(prefix) => prefixes.push(*prefix),
            Peer::Node(named) => {
                for node in targets.peers(named, own, roles, rule.loopback)? {
                    if own.is(node) {
                        prefixes.extend(own_prefixes(node));
                    } else {
                        prefixes.extend(node.addresses().map(IpNet::from));
                    }
                }
            }
        }
    }
    let mut seen = HashSet::new();
    prefixes.retain(|prefix| seen.insert(*prefix));
    if prefixes.is_empty() {
        return Ok(None);
    }
    if rule.loopback
        && let Some(node) = own.node
    {
        let own: Vec<_> = own_prefixes(node).collect();
        if !prefixes.iter().any(|prefix| own.iter().any(|own| prefix.contains(own) || own.contains(prefix))) {
            return Err(Why::NothingOnLoopback { node: node.name.clone(), address: node.address });
        }
    }
    Ok(Some(prefixes))
}

/// Returns the addresses that a node has for itself on `lo`: its own, and those of RFC 1122 3.2.1.3 and RFC 4291 2.5.3.
fn own_prefixes(node: &Node) -> impl Iterator<Item = IpNet> {
    let loopback: [IpNet; 2] = [
        Ipv4Net::new_assert([127, 0, 0, 0].into(), 8).into(),
        Ipv6Net::new_assert(Ipv6Addr::LOCALHOST, 128).into(),
    ];
    node.addresses().map(IpNet::from).chain(loopback)
}
