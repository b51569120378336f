//! The network of one case. Its `lo` has the host's addresses and the host's settings for TCP's timeouts.

use std::{
    fs, io,
    net::{IpAddr, SocketAddr},
};

use rtnetlink::{
    packet_core::{NLM_F_ACK, NLM_F_CREATE, NLM_F_DUMP, NLM_F_REPLACE},
    packet_route::{
        AddressFamily, RouteNetlinkMessage,
        address::{AddressAttribute, AddressHeaderFlags, AddressMessage},
        link::{InfoKind, LinkAttribute, LinkFlags, LinkInfo, LinkMessage},
        route::{RouteAddress, RouteAttribute, RouteHeader, RouteMessage, RouteScope, RouteType},
    },
};
use rustix::thread::UnshareFlags;

use crate::client::job::Trouble;
use netsplit_base::errors::in_a_line;
use netsplit_cut::backend::bring_up;
use netsplit_host::{isolation, netlink::ask};
use netsplit_node::observe::tcp::sockets::{file_of, setting};

/// A new network starts with Linux's defaults for these. They count for IPv6, too.
const SETTINGS: [&str; 9] = [
    "tcp_syn_retries",
    "tcp_syn_linear_timeouts",
    "tcp_retries1",
    "tcp_retries2",
    "tcp_keepalive_time",
    "tcp_keepalive_intvl",
    "tcp_keepalive_probes",
    "tcp_rto_min_us",
    "tcp_rto_max_ms",
];

const LO: u32 = 1;

pub(super) struct Network {
    /// The host's addresses.
    pub(super) addresses: Vec<IpAddr>,
    pub(super) has_user_namespace: bool,
}

/// Moves this process into a new network. The kernel removes that with its last process.
pub(super) fn enter() -> Result<Network, Trouble> {
    let settings = SETTINGS.map(|name| (name, setting(name)));
    let addresses = addresses().map_err(Trouble::cannot("read this host's addresses"))?;
    let routes = routes(&addresses);
    let has_user_namespace =
        isolation::unshare(UnshareFlags::NEWNET).map_err(|error| Trouble::Forbidden(error.to_string()))?;
    // AppArmor can allow the namespace, and refuse every use of it.
    bring_up("lo").map_err(|error| Trouble::Forbidden(in_a_line(&error)))?;
    for (name, value) in settings {
        if let Some(value) = value.filter(|_| value != setting(name)) {
            fs::write(file_of(name), value.to_string())
                .map_err(Trouble::cannot(&format!("copy the host's {name}")))?;
        }
    }
    // A program can bind to one of them, and getaddrinfo(3) returns only the families that the host has.
    for address in &addresses {
        add_to(LO, *address).map_err(Trouble::cannot("copy this host's addresses"))?;
    }
    for route in routes {
        if let Err(error) = create(RouteNetlinkMessage::NewRoute(route)) {
            tracing::debug!(%error, "netsplit cannot name the servers behind a route");
        }
    }
    Ok(Network { addresses, has_user_namespace })
}

/// Returns routes that lead to `lo`. Without a route, a connection to a missing server fails before it has sent a packet that names
/// the server. IPv6 gets only the host's routes, because getaddrinfo(3) prefers it wherever it has one.
fn routes(addresses: &[IpAddr]) -> Vec<RouteMessage> {
    const MOST: usize = 64;
    let to_lo = |address_family, destination_prefix_length, attribute: Option<RouteAttribute>| {
        let mut route = RouteMessage::default();
        route.header.address_family = address_family;
        route.header.destination_prefix_length = destination_prefix_length;
        route.header.table = RouteHeader::RT_TABLE_MAIN;
        route.header.scope = RouteScope::Host;
        route.header.kind = RouteType::Local;
        route.attributes.push(RouteAttribute::Oif(LO));
        route.attributes.extend(attribute);
        route
    };
    let source =
        addresses.iter().filter(|address| address.is_ipv4()).min_by_key(|address| address.is_loopback());
    let source = source.map(|address| RouteAttribute::PrefSource(RouteAddress::from(*address)));
    let mut routes = vec![to_lo(AddressFamily::Inet, 0, source)];
    let mut question = RouteMessage::default();
    question.header.address_family = AddressFamily::Inet6;
    for answer in ask(RouteNetlinkMessage::GetRoute(question), NLM_F_DUMP).unwrap_or_default() {
        let RouteNetlinkMessage::NewRoute(RouteMessage { header, attributes, .. }) = answer else { continue };
        if header.kind == RouteType::Unicast && header.address_family == AddressFamily::Inet6 {
            let prefix = attributes.into_iter().find(|it| matches!(it, RouteAttribute::Destination(_)));
            routes.push(to_lo(AddressFamily::Inet6, header.destination_prefix_length, prefix));
        }
    }
    routes.dedup();
    routes.sort_by_key(|route| route.header.destination_prefix_length);
    routes.truncate(MOST);
    routes
}

fn addresses() -> io::Result<Vec<IpAddr>> {
    let own = |answer: RouteNetlinkMessage| {
        let RouteNetlinkMessage::NewAddress(message) = answer else { return None };
        // On a point-to-point link, `Address` is the other end.
        message.attributes.iter().fold(None, |found, attribute| match attribute {
            AddressAttribute::Local(address) => Some(*address),
            AddressAttribute::Address(address) => found.or(Some(*address)),
            _ => found,
        })
    };
    let answers = ask(RouteNetlinkMessage::GetAddress(AddressMessage::default()), NLM_F_DUMP)?;
    Ok(answers.into_iter().filter_map(own).collect())
}

/// Adds an interface that leads nowhere, so that a link-local address can name it.
pub(super) fn add_interface(index: u32, name: &str) -> io::Result<()> {
    let add = |kind| {
        let mut link = LinkMessage::default();
        (link.header.index, link.header.flags, link.header.change_mask) =
            (index, LinkFlags::Up, LinkFlags::Up);
        link.attributes.push(LinkAttribute::IfName(name.to_owned()));
        link.attributes.push(LinkAttribute::LinkInfo(vec![LinkInfo::Kind(kind)]));
        ask(RouteNetlinkMessage::NewLink(link), NLM_F_ACK | NLM_F_CREATE).map(drop)
    };
    // A kernel can lack either module.
    add(InfoKind::Dummy).or_else(|_| add(InfoKind::Bridge))
}

/// Gives this network a server's address, unless it has it.
pub(super) fn add(server: SocketAddr) -> io::Result<()> {
    match server {
        SocketAddr::V6(scoped) if scoped.scope_id() != 0 => add_to(scoped.scope_id(), server.ip()),
        _ => add_to(LO, server.ip()),
    }
}

fn add_to(interface: u32, address: IpAddr) -> io::Result<()> {
    if address.is_loopback() {
        return Ok(());
    }
    let mut message = AddressMessage::default();
    let header = &mut message.header;
    (header.family, header.prefix_len) =
        if address.is_ipv4() { (AddressFamily::Inet, 32) } else { (AddressFamily::Inet6, 128) };
    (header.index, header.flags) = (interface, AddressHeaderFlags::NoDad);
    message.attributes.push(AddressAttribute::Local(address));
    create(RouteNetlinkMessage::NewAddress(message))
}

fn create(message: RouteNetlinkMessage) -> io::Result<()> {
    ask(message, NLM_F_ACK | NLM_F_CREATE | NLM_F_REPLACE).map(drop)
}
