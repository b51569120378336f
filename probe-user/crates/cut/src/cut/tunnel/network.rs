//! Follows the routes to an address down to the tunnels on its way.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    net::IpAddr,
};

use ipnet::IpNet;
use rtnetlink::{
    RouteMessageBuilder,
    packet_core::{NLM_F_ACK, NLM_F_DUMP},
    packet_route::{
        RouteNetlinkMessage,
        link::{InfoKind, LinkAttribute, LinkFlags, LinkInfo, LinkMessage},
        route::{RouteAddress, RouteAttribute, RouteMessage},
    },
};

use super::outer::{Outer, is_tunnel};
use netsplit_host::netlink::ask;

/// A route to a wider prefix stands for a default route, which also has the tunnel's own ends.
const WIDEST_INSIDE: u8 = 8;

pub(super) struct Tunnel {
    pub(super) name: String,
    /// Whether the packets have no other way, and the kernel says what the outer packets are.
    pub(super) is_certain: bool,
    /// The prefixes that are routed into it.
    pub(super) inside: Vec<IpNet>,
    /// What the outer packets may be, each with the interfaces that they may take.
    pub(super) ways: Vec<(Outer, Vec<String>)>,
}

/// The calling thread's network namespace.
#[derive(Default)]
pub(super) struct Network {
    /// The interfaces that are up, without `lo`, by index.
    links: BTreeMap<u32, Link>,
    routes: Vec<(IpNet, u32)>,
}

#[derive(Default)]
struct Link {
    name: String,
    master: Option<u32>,
    lower: Option<u32>,
    /// The kind and the settings of a tunnel whose outer packets are in this namespace.
    tunnel: Option<Vec<LinkInfo>>,
}

/// An interface on the way of some packets. Certain hops are sorted after the others.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Hop {
    /// Whether the packets must pass it.
    is_certain: bool,
    index: u32,
}

impl Network {
    /// Returns an empty network if there is no tunnel.
    pub(super) fn read() -> io::Result<Self> {
        let mut links = BTreeMap::new();
        for answer in ask(RouteNetlinkMessage::GetLink(LinkMessage::default()), NLM_F_DUMP)? {
            if let RouteNetlinkMessage::NewLink(message) = answer
                && message.header.flags & (LinkFlags::Up | LinkFlags::Loopback) == LinkFlags::Up
            {
                links.insert(message.header.index, link(message));
            }
        }
        if links.values().all(|link| link.tunnel.is_none()) {
            return Ok(Self::default());
        }
        Ok(Self { links, routes: routes(RouteMessage::default(), NLM_F_DUMP)? })
    }

    /// Returns the tunnels on the way to some of these addresses, and those that carry these tunnels.
    pub(super) fn tunnels_to(&self, addresses: IpNet) -> Vec<Tunnel> {
        let mut pending = self.hops_to(addresses);
        let mut seen = BTreeSet::new();
        let mut tunnels = Vec::new();
        // The certain hops come first. So a tunnel that is also among the others counts as certain.
        while let Some(hop) = pending.pop_last() {
            if let Some(settings) = &self.links[&hop.index].tunnel
                && seen.insert(hop.index)
            {
                tunnels.push(self.follow_tunnel(hop, settings, &mut pending));
            }
        }
        tunnels
    }

    /// Returns the hops to some of these addresses: to the first two of the prefix, and of each route within it.
    fn hops_to(&self, addresses: IpNet) -> BTreeSet<Hop> {
        let routed =
            self.routes.iter().map(|(prefix, _)| *prefix).filter(|prefix| addresses.contains(prefix));
        let mut hops = BTreeSet::new();
        for prefix in routed.chain([addresses]) {
            for address in prefix.hosts().take(2) {
                hops.extend(self.way_to(address));
            }
        }
        hops
    }

    /// Describes the tunnel at a hop, and adds the hops of its outer packets to `pending`.
    fn follow_tunnel(&self, hop: Hop, settings: &[LinkInfo], pending: &mut BTreeSet<Hop>) -> Tunnel {
        let name = self.links[&hop.index].name.clone();
        let is_certain = hop.is_certain && !settings.contains(&LinkInfo::Kind(InfoKind::Tun));
        let entrances = self.interfaces_into(hop.index);
        let outers = Outer::all_of(hop.index, &name, settings);
        let mut ways = Vec::new();
        for outer in &outers {
            let way = outer.remote.map_or_default(|remote| self.way_to(remote));
            for next in &way {
                pending
                    .insert(Hop { is_certain: next.is_certain && is_certain && outers.len() == 1, ..*next });
            }
            ways.push((*outer, self.outer_interfaces(&way, &entrances)));
        }
        Tunnel { name, is_certain, inside: self.prefixes_routed_to(&entrances), ways }
    }

    /// Returns an interface, and all that have it in their [stack](Self::stack).
    fn interfaces_into(&self, index: u32) -> Vec<u32> {
        let all = self.links.keys().copied();
        all.filter(|upper| self.stack(*upper, true).iter().any(|hop| hop.index == index)).collect()
    }

    /// Returns the names of the interfaces that a tunnel's outer packets may take. `way` is the route to its remote end, and
    /// `entrances` lead into the tunnel itself.
    fn outer_interfaces(&self, way: &[Hop], entrances: &[u32]) -> Vec<String> {
        let mut indexes: Vec<u32> =
            way.iter().map(|hop| hop.index).filter(|index| !entrances.contains(index)).collect();
        if indexes.is_empty() {
            // A VPN for all addresses routes its own packets by their mark, so their way is unknown.
            indexes = self.links.keys().copied().filter(|index| !entrances.contains(index)).collect();
        }
        indexes.iter().map(|index| self.links[index].name.clone()).collect()
    }

    /// Returns the destinations of the routes by these interfaces, except those that stand for a default route.
    fn prefixes_routed_to(&self, interfaces: &[u32]) -> Vec<IpNet> {
        let routes =
            self.routes.iter().filter(|(to, by)| to.prefix_len() >= WIDEST_INSIDE && interfaces.contains(by));
        routes.map(|(to, _)| *to).collect()
    }

    /// Returns the [stack](Self::stack) of the interface by which packets leave for an address.
    fn way_to(&self, address: IpAddr) -> Vec<Hop> {
        let question = RouteMessageBuilder::<IpAddr>::new()
            .destination_prefix(address, IpNet::from(address).prefix_len());
        // An error of the kernel means that there is no route.
        let found = routes(question.build(), NLM_F_ACK).unwrap_or_default();
        found.into_iter().flat_map(|(_, index)| self.stack(index, true)).collect()
    }

    /// Returns an interface and all below it. `is_certain` says whether the packets must pass that interface.
    fn stack(&self, index: u32, is_certain: bool) -> Vec<Hop> {
        let Some(link) = self.links.get(&index) else { return Vec::new() };
        let ports = self.links.iter().filter(|(_, port)| port.master == Some(index)).map(|(index, _)| *index);
        let below: Vec<_> = ports.chain(link.lower).collect();
        let stacks = below.iter().flat_map(|lower| self.stack(*lower, is_certain && below.len() == 1));
        stacks.chain([Hop { is_certain, index }]).collect()
    }
}

fn link(message: LinkMessage) -> Link {
    let (mut link, mut settings, mut leads_elsewhere) = (Link::default(), Vec::new(), false);
    for attribute in message.attributes {
        match attribute {
            LinkAttribute::IfName(name) => link.name = name,
            LinkAttribute::Controller(index) => link.master = Some(index),
            LinkAttribute::Link(index) => link.lower = Some(index),
            LinkAttribute::LinkNetNsId(_) => leads_elsewhere = true,
            LinkAttribute::LinkInfo(infos) => settings = infos,
            _ => {}
        }
    }
    let is_upper = |info: &LinkInfo| {
        matches!(
            info,
            LinkInfo::Kind(InfoKind::Vlan | InfoKind::MacVlan | InfoKind::IpVlan | InfoKind::Macsec)
        )
    };
    link.lower = link.lower.filter(|_| !leads_elsewhere && settings.iter().any(is_upper));
    link.tunnel = (!leads_elsewhere && settings.iter().any(is_tunnel)).then_some(settings);
    link
}

/// Returns the destination and the interface of routes, except for default routes.
fn routes(question: RouteMessage, flags: u16) -> io::Result<Vec<(IpNet, u32)>> {
    let route = |answer| {
        let RouteNetlinkMessage::NewRoute(route) = answer else { return None };
        let (mut to, mut by) = (None, None);
        for attribute in route.attributes {
            match attribute {
                RouteAttribute::Destination(RouteAddress::Inet(address)) => to = Some(address.into()),
                RouteAttribute::Destination(RouteAddress::Inet6(address)) => to = Some(address.into()),
                RouteAttribute::Oif(index) => by = Some(index),
                _ => {}
            }
        }
        Some((IpNet::new(to?, route.header.destination_prefix_length).ok()?, by?))
    };
    Ok(ask(RouteNetlinkMessage::GetRoute(question), flags)?.into_iter().filter_map(route).collect())
}
