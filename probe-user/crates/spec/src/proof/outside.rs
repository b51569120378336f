//! The peers of a rule that are no nodes, each with an address for a probe.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use ipnet::IpNet;

use super::EVERYONE;
use crate::{cluster::Node, policy::Peer};

/// The most prefixes of a rule that are edges of their own. If there are more, all together are one edge.
const MOST_PREFIXES: usize = 16;

/// Addresses that no host has (RFC 5737, RFC 3849). A default route leads to them.
const UNUSED: [IpAddr; 2] =
    [IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1)), IpAddr::V6(Ipv6Addr::new(0x2001, 0xdb8, 0, 0, 0, 0, 0, 1))];

/// The other end of an edge: a host, a network, many networks, or everyone.
pub(super) struct OutsidePeer {
    pub(super) name: String,
    /// One of its addresses.
    pub(super) address: IpAddr,
    /// Whether that is its only address.
    pub(super) is_host: bool,
}

impl OutsidePeer {
    pub(super) fn everyone() -> Self {
        Self { name: EVERYONE.to_owned(), address: UNUSED[0], is_host: false }
    }

    pub(super) fn host(name: String, address: IpAddr) -> Self {
        Self { name, address, is_host: true }
    }

    fn of_prefix(prefix: IpNet) -> Self {
        let name = Peer::Prefix(prefix).to_string();
        Self { name, address: address_in(&[prefix]), is_host: is_host(prefix) }
    }
}

/// Returns the prefixes that contain none of these nodes and are not loopback. Too many of them are one peer, such as `20 prefixes`.
/// With `each_host`, a single address is always a peer of its own.
pub(super) fn outside_peers(prefixes: &[IpNet], nodes: &[Node], each_host: bool) -> Vec<OutsidePeer> {
    let mut outside = prefixes.to_vec();
    outside.retain(|prefix| {
        let has_node = nodes.iter().flat_map(Node::addresses).any(|address| prefix.contains(&address));
        !has_node && !prefix.addr().is_loopback()
    });
    let (apart, together): (Vec<_>, Vec<_>) =
        outside.iter().copied().partition(|prefix| each_host && is_host(*prefix));
    if together.len() <= MOST_PREFIXES {
        return outside.into_iter().map(OutsidePeer::of_prefix).collect();
    }
    let mut peers: Vec<_> = apart.into_iter().map(OutsidePeer::of_prefix).collect();
    let name = format!("{} prefixes", together.len());
    peers.push(OutsidePeer { name, address: address_in(&together), is_host: false });
    peers
}

fn is_host(prefix: IpNet) -> bool {
    prefix.prefix_len() == prefix.max_prefix_len()
}

/// Returns an address of these prefixes, if possible one that no host has. There is at least one prefix.
fn address_in(prefixes: &[IpNet]) -> IpAddr {
    let unused = UNUSED.into_iter().find(|address| prefixes.iter().any(|prefix| prefix.contains(address)));
    let first = prefixes[0];
    let first_host = first.hosts().find(|address| *address != first.network());
    unused.or(first_host).unwrap_or_else(|| first.addr())
}
