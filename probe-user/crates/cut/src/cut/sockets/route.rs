//! Looks up in the kernel's routes which interface a connection's packets use.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
};

use rtnetlink::{
    RouteMessageBuilder,
    packet_core::NLM_F_ACK,
    packet_route::{
        RouteNetlinkMessage,
        route::{RouteAttribute, RouteMessage},
    },
};

use crate::backend::{InterfaceError, interfaces as present};
use netsplit_host::netlink::ask;

/// A question to the routing table: by which interface packets with these addresses leave.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RouteQuery {
    pub(super) from: IpAddr,
    pub(super) to: IpAddr,
    /// The interface that the socket is bound to; 0 if it is bound to none.
    pub(super) bound_to: u32,
}

/// Returns the interface of each query by name, or `None` if there is no route any more. Incoming packets are assumed to
/// use the same interface as the answers.
pub(super) fn interfaces(
    queries: &[RouteQuery],
) -> Result<BTreeMap<RouteQuery, Option<String>>, InterfaceError> {
    let queries: BTreeSet<RouteQuery> = queries.iter().copied().collect();
    if queries.is_empty() {
        return Ok(BTreeMap::new());
    }
    let names: BTreeMap<u32, String> =
        present(None)?.into_iter().map(|interface| (interface.index, interface.name)).collect();
    let leaves_by = |query: &RouteQuery| {
        // An error means that there is no route.
        let routes = ask(RouteNetlinkMessage::GetRoute(message(query)), NLM_F_ACK).unwrap_or_default();
        names.get(&routes.iter().find_map(leaves_by)?).cloned()
    };
    Ok(queries.into_iter().map(|query| (query, leaves_by(&query))).collect())
}

fn message(query: &RouteQuery) -> RouteMessage {
    let mut message = match (query.from, query.to) {
        (IpAddr::V4(from), IpAddr::V4(to)) => RouteMessageBuilder::<std::net::Ipv4Addr>::new()
            .source_prefix(from, 32)
            .destination_prefix(to, 32)
            .build(),
        (from, to) => {
            let v6 = |address| match address {
                IpAddr::V4(v4) => v4.to_ipv6_mapped(),
                IpAddr::V6(v6) => v6,
            };
            RouteMessageBuilder::<std::net::Ipv6Addr>::new()
                .source_prefix(v6(from), 128)
                .destination_prefix(v6(to), 128)
                .build()
        }
    };
    if query.bound_to != 0 {
        message.attributes.push(RouteAttribute::Oif(query.bound_to));
    }
    message
}

fn leaves_by(answer: &RouteNetlinkMessage) -> Option<u32> {
    let RouteNetlinkMessage::NewRoute(route) = answer else { return None };
    route.attributes.iter().find_map(|attribute| match attribute {
        RouteAttribute::Oif(index) => Some(*index),
        _ => None,
    })
}
