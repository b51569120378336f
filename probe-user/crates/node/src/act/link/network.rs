//! The links of the calling thread's network namespace, and how they depend on each other.

use std::{collections::BTreeSet, io, net::IpAddr};

use rtnetlink::{
    packet_core::{NLM_F_ACK, NLM_F_DUMP},
    packet_route::{
        AddressFamily, RouteNetlinkMessage,
        address::{AddressAttribute, AddressMessage},
        link::{LinkAttribute, LinkFlags, LinkMessage},
        route::{RouteAttribute, RouteMessage},
    },
};

use netsplit_host::netlink::ask;
use netsplit_spec::cluster::Protected;

#[derive(Debug, Default)]
pub(super) struct Link {
    pub(super) index: u32,
    pub(super) name: String,
    pub(super) is_up: bool,
    /// The link that carries this one, if this is a VLAN or the like.
    lower: Option<u32>,
    /// The bridge or the bond that this link is a part of.
    controller: Option<u32>,
}

#[derive(Debug)]
pub(super) struct Network {
    pub(super) links: Vec<Link>,
    addresses: Vec<(IpAddr, u32)>,
}

impl Network {
    pub(super) fn read() -> io::Result<Self> {
        let mut addresses = Vec::new();
        for answer in ask(RouteNetlinkMessage::GetAddress(AddressMessage::default()), NLM_F_DUMP)? {
            let RouteNetlinkMessage::NewAddress(message) = answer else { continue };
            // On a point-to-point link, `Address` is the other end.
            let own = message.attributes.iter().filter_map(|attribute| match attribute {
                AddressAttribute::Local(own) => Some((0, *own)),
                AddressAttribute::Address(own) => Some((1, *own)),
                _ => None,
            });
            addresses.extend(own.min().map(|(_, own)| (own, message.header.index)));
        }
        Ok(Self { links: links()?, addresses })
    }

    pub(super) fn link_with(&self, address: IpAddr) -> Option<&Link> {
        let (_, index) = self.addresses.iter().find(|(own, _)| *own == address)?;
        self.links.iter().find(|link| link.index == *index)
    }

    /// Returns whether one of these links has an address in a network, or leads to that network.
    pub(super) fn needs_one_of(&self, links: &BTreeSet<u32>, network: &Protected) -> bool {
        let peer = network.addresses.hosts().next().unwrap_or_else(|| network.addresses.addr());
        self.addresses.iter().any(|&(own, home)| {
            if network.addresses.contains(&own) {
                return links.contains(&home);
            }
            own.is_ipv4() == peer.is_ipv4() && way_to(peer, own).is_some_and(|way| links.contains(&way))
        })
    }

    /// Returns the link, and all whose packets may pass through it.
    pub(super) fn depending_on(&self, link: &Link) -> BTreeSet<u32> {
        let mut found = BTreeSet::from([link.index]);
        loop {
            let above = |link: &Link| {
                let upper = link.lower.filter(|lower| found.contains(lower)).map(|_| link.index);
                upper.into_iter().chain(link.controller.filter(|_| found.contains(&link.index)))
            };
            let more: Vec<_> = self.links.iter().flat_map(above).filter(|it| !found.contains(it)).collect();
            if more.is_empty() {
                return found;
            }
            found.extend(more);
        }
    }
}

pub(super) fn links() -> io::Result<Vec<Link>> {
    let answers = ask(RouteNetlinkMessage::GetLink(LinkMessage::default()), NLM_F_DUMP)?;
    let link = |answer| {
        let RouteNetlinkMessage::NewLink(LinkMessage { header, attributes, .. }) = answer else {
            return None;
        };
        let mut link =
            Link { index: header.index, is_up: header.flags.contains(LinkFlags::Up), ..Link::default() };
        // The index of a link in another namespace means nothing here.
        let is_foreign = attributes.iter().any(|it| matches!(it, LinkAttribute::LinkNetNsId(_)));
        for attribute in attributes {
            match attribute {
                LinkAttribute::IfName(name) => link.name = name,
                LinkAttribute::Link(lower) if !is_foreign => link.lower = Some(lower),
                LinkAttribute::Controller(controller) => link.controller = Some(controller),
                _ => {}
            }
        }
        Some(link)
    };
    Ok(answers.into_iter().filter_map(link).collect())
}

pub(super) fn switch(index: u32, up: bool) -> io::Result<()> {
    let mut message = LinkMessage::default();
    message.header.index = index;
    message.header.change_mask = LinkFlags::Up;
    message.header.flags = if up { LinkFlags::Up } else { LinkFlags::empty() };
    ask(RouteNetlinkMessage::SetLink(message), NLM_F_ACK).map(drop)
}

/// Returns the link by which packets from an own address leave for a peer.
pub(super) fn way_to(peer: IpAddr, own: IpAddr) -> Option<u32> {
    let mut message = RouteMessage::default();
    let (family, bits) = if peer.is_ipv4() { (AddressFamily::Inet, 32) } else { (AddressFamily::Inet6, 128) };
    message.header.address_family = family;
    (message.header.destination_prefix_length, message.header.source_prefix_length) = (bits, bits);
    message.attributes = vec![RouteAttribute::Destination(peer.into()), RouteAttribute::Source(own.into())];
    ask(RouteNetlinkMessage::GetRoute(message), NLM_F_ACK).ok()?.into_iter().find_map(|answer| {
        let RouteNetlinkMessage::NewRoute(route) = answer else { return None };
        route
            .attributes
            .iter()
            .find_map(|it| if let RouteAttribute::Oif(index) = it { Some(*index) } else { None })
    })
}
