//! Reads the links of a namespace with rtnetlink.

use std::net::IpAddr;

use rtnetlink::{
    packet_core::NLM_F_DUMP,
    packet_route::{
        RouteNetlinkMessage,
        address::{AddressAttribute, AddressMessage},
        link::{
            InfoData, InfoGeneve, InfoIpVlan, InfoVxlan, IpVlanMode, LinkAttribute, LinkFlags, LinkInfo,
            LinkLayerType, LinkMessage,
        },
    },
};

use super::{Kind, Link, Links, OwnAddress, RemoteEnd};
use crate::backend::{
    InterfaceError,
    datapath::is_device,
    interface::{interface, link_messages},
};
use netsplit_host::netlink::ask;

impl Links {
    /// Reads the links of the calling thread's network namespace.
    pub(in crate::backend) fn read() -> Result<Self, InterfaceError> {
        Self::of(&link_messages()?)
    }

    pub(in crate::backend) fn of(messages: &[LinkMessage]) -> Result<Self, InterfaceError> {
        let mut links = messages.iter().map(|it| link(it, messages)).collect::<Result<Vec<_>, _>>()?;
        links.retain(|link| !is_device(&link.name));
        Ok(Self(links))
    }
}

fn link(message: &LinkMessage, all: &[LinkMessage]) -> Result<Link, InterfaceError> {
    let found = interface(message, None);
    let is_bare = !matches!(message.header.link_layer_type, LinkLayerType::Ether | LinkLayerType::Loopback);
    let mut link = Link { index: found.index, name: found.name, is_up: found.up, is_bare, ..Link::default() };
    let (mut is_lower_elsewhere, mut is_l3s) = (false, false);
    for attribute in &message.attributes {
        match attribute {
            LinkAttribute::Controller(index) => link.master = Some(*index),
            LinkAttribute::Link(index) => link.lower = Some(*index),
            LinkAttribute::LinkNetNsId(_) => is_lower_elsewhere = true,
            LinkAttribute::Address(mac) => link.mac = mac.as_slice().try_into().unwrap_or_default(),
            LinkAttribute::LinkInfo(infos) => {
                is_l3s = infos.iter().any(says_l3s);
                if infos.iter().any(says_external) {
                    link.remote_end = RemoteEnd::InMetadata;
                }
            }
            _ => {}
        }
    }
    let is_ip_tunnel = matches!(found.kind.as_deref(), Some("ipip" | "gre" | "sit" | "ip6tnl" | "ip6gre"));
    if is_ip_tunnel && !message.header.flags.contains(LinkFlags::PointToPoint) {
        link.remote_end = RemoteEnd::InRoute;
    }
    let has_ports = || all.iter().any(|it| it.attributes.contains(&LinkAttribute::Controller(link.index)));
    link.kind = match found.kind.as_deref() {
        Some("bridge" | "vrf") => Kind::Switch,
        Some("bond" | "team") => Kind::Bond,
        // The interface of a virtual machine, with a function of the host's card as its port.
        None if has_ports() => Kind::Bond,
        Some("vlan") => Kind::Vlan,
        // In this mode, arrivals pass only the hooks of the lower interface.
        Some("ipvlan") if is_l3s => Kind::Vlan,
        Some("macvlan") => Kind::Branch(vec![OwnAddress::Mac(link.mac)]),
        Some("ipvlan") => {
            let own = addresses()?.into_iter().filter(|(index, _)| *index == link.index);
            Kind::Branch(own.map(|(_, address)| OwnAddress::Ip(address)).collect())
        }
        Some("veth" | "netkit" | "tun") if !is_bare => Kind::Virtual,
        Some("ifb") => Kind::Mirror,
        _ => Kind::Other,
    };
    // For other kinds, the attribute names a peer, or the way of a tunnel.
    if is_lower_elsewhere || !matches!(link.kind, Kind::Vlan | Kind::Branch(_)) {
        link.lower = None;
    }
    Ok(link)
}

fn says_external(info: &LinkInfo) -> bool {
    match info {
        LinkInfo::Data(InfoData::Vxlan(data)) => data.contains(&InfoVxlan::CollectMetadata(true)),
        LinkInfo::Data(InfoData::Geneve(data)) => data.contains(&InfoGeneve::CollectMetadata),
        _ => false,
    }
}

fn says_l3s(info: &LinkInfo) -> bool {
    matches!(info, LinkInfo::Data(InfoData::IpVlan(data)) if data.contains(&InfoIpVlan::Mode(IpVlanMode::L3S)))
}

/// Returns the addresses of the calling thread's network namespace, each with the index of its interface.
pub(in crate::backend) fn addresses() -> Result<Vec<(u32, IpAddr)>, InterfaceError> {
    let question = RouteNetlinkMessage::GetAddress(AddressMessage::default());
    let own = |answer| {
        let RouteNetlinkMessage::NewAddress(message) = answer else { return None };
        // `Address` is the peer's if there is also `Local`.
        let address = message.attributes.iter().fold(None, |found, attribute| match attribute {
            AddressAttribute::Local(address) => Some(*address),
            AddressAttribute::Address(address) => found.or(Some(*address)),
            _ => found,
        });
        Some((message.header.index, address?))
    };
    Ok(ask(question, NLM_F_DUMP).map_err(InterfaceError::List)?.into_iter().filter_map(own).collect())
}
