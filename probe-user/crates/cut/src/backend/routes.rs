//! The routes of a network namespace, as far as a cut depends on them.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use ipnet::IpNet;
use rtnetlink::{
    packet_core::NLM_F_DUMP,
    packet_route::{
        AddressFamily, RouteNetlinkMessage,
        route::{RouteAddress, RouteAttribute, RouteMessage, RouteNextHopAttribute, RouteVia},
    },
};

use super::InterfaceError;
use netsplit_host::netlink::ask;

#[derive(Debug, Default)]
pub(super) struct Route {
    pub(super) to: IpNet,
    pub(super) table: u8,
    pub(super) interface: Option<u32>,
    pub(super) gateways: Vec<IpAddr>,
    /// Whether it names the other end of a tunnel.
    pub(super) encapsulates: bool,
}

/// Returns the routes of all tables in the calling thread's network namespace.
pub(super) fn routes() -> Result<Vec<Route>, InterfaceError> {
    let answers = ask(RouteNetlinkMessage::GetRoute(RouteMessage::default()), NLM_F_DUMP);
    Ok(answers.map_err(InterfaceError::List)?.iter().filter_map(route).collect())
}

fn route(answer: &RouteNetlinkMessage) -> Option<Route> {
    let RouteNetlinkMessage::NewRoute(message) = answer else { return None };
    let mut to = match message.header.address_family {
        AddressFamily::Inet => IpAddr::from(Ipv4Addr::UNSPECIFIED),
        AddressFamily::Inet6 => Ipv6Addr::UNSPECIFIED.into(),
        _ => return None,
    };
    let mut route = Route { table: message.header.table, ..Route::default() };
    for attribute in &message.attributes {
        match attribute {
            RouteAttribute::Destination(destination) => to = address(destination)?,
            RouteAttribute::Oif(index) => route.interface = Some(*index),
            RouteAttribute::EncapType(_) => route.encapsulates = true,
            RouteAttribute::MultiPath(hops) => {
                route.gateways.extend(hops.iter().flat_map(|hop| &hop.attributes).filter_map(gateway_of_hop));
            }
            other => route.gateways.extend(gateway(other)),
        }
    }
    route.to = IpNet::new(to, message.header.destination_prefix_length).ok()?;
    Some(route)
}

fn gateway(attribute: &RouteAttribute) -> Option<IpAddr> {
    match attribute {
        RouteAttribute::Gateway(gateway) => address(gateway),
        RouteAttribute::Via(RouteVia::Inet6(gateway)) => Some((*gateway).into()),
        _ => None,
    }
}

fn gateway_of_hop(attribute: &RouteNextHopAttribute) -> Option<IpAddr> {
    match attribute {
        RouteNextHopAttribute::Gateway(gateway) => address(gateway),
        RouteNextHopAttribute::Via(RouteVia::Inet6(gateway)) => Some((*gateway).into()),
        _ => None,
    }
}

fn address(address: &RouteAddress) -> Option<IpAddr> {
    match address {
        RouteAddress::Inet(address) => Some((*address).into()),
        RouteAddress::Inet6(address) => Some((*address).into()),
        _ => None,
    }
}
