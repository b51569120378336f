//! Answers the questions that a policy has to a target of this host.

use std::net::IpAddr;

use procfs::net::RouteEntries;
use rtnetlink::{
    packet_core::NLM_F_DUMP,
    packet_route::{
        RouteNetlinkMessage,
        address::{AddressAttribute, AddressMessage, AddressScope},
    },
};

use crate::{
    THIS_THREAD,
    identify::identify,
    namespace_of,
    netlink::ask,
    proc_files::read_rows,
    resolver::{addresses_at, dns_servers},
    within,
};
use netsplit_base::errors::in_a_line;
use netsplit_spec::{
    cluster::Target,
    policy::{Found, Lookup},
};

/// Returns the answer, or why there is none.
pub fn look_up(on: &Target, lookup: &Lookup) -> Result<Vec<Found>, String> {
    let inside = |target: &Target, work: &(dyn Fn() -> Vec<IpAddr> + Sync)| {
        within(target, work).map_err(|error| in_a_line(&error))
    };
    let held = || addresses_held(&Target::Local).into_iter().map(|(_, address)| address).collect();
    let mut addresses = match lookup {
        Lookup::Host(name) => addresses_at(on, name)?,
        Lookup::DnsServers => dns_servers(on)?,
        Lookup::Process(by, name) => return identify(on, *by, name).map(|found| vec![found]),
        Lookup::Held => inside(on, &held)?,
        Lookup::Addresses => inside(on, &|| {
            addresses(&Target::Local, |scope| scope != AddressScope::Host)
                .into_iter()
                .map(|(_, it)| it)
                .collect()
        })?,
        Lookup::Gateways => inside(on, &gateways)?,
        Lookup::Container(name) => {
            let container = Target::Container(name.clone());
            let addresses = inside(&container, &held)?;
            if namespace_of(&container) == namespace_of(on) {
                return Err("it shares the network of the rule's node".to_owned());
            }
            addresses
        }
        _ => return Err("netsplit asks Kubernetes only about pods".to_owned()),
    };
    addresses.sort_unstable();
    addresses.dedup();
    Ok(vec![Found::at(addresses)])
}

/// Returns the addresses at which other hosts can reach a target, each with the index of its interface, in the kernel's order.
pub fn addresses_held(target: &Target) -> Vec<(u32, IpAddr)> {
    addresses(target, |scope| scope == AddressScope::Universe)
}

/// Does the same for every scope, because a route on another host can lead to any address. Only loopback addresses are left out.
pub fn addresses_of_any_scope(target: &Target) -> Vec<(u32, IpAddr)> {
    let mut all = addresses(target, |_| true);
    all.retain(|(_, address)| !address.is_loopback());
    all
}

fn addresses(target: &Target, is_wanted: fn(AddressScope) -> bool) -> Vec<(u32, IpAddr)> {
    let answers =
        within(target, || ask(RouteNetlinkMessage::GetAddress(AddressMessage::default()), NLM_F_DUMP));
    let held = |answer| {
        let RouteNetlinkMessage::NewAddress(message) = answer else { return None };
        // On a point-to-point link, `Address` is the other end, and `Local` is this one.
        let addresses = message.attributes.iter().filter_map(|attribute| match attribute {
            AddressAttribute::Local(address) => Some((0, *address)),
            AddressAttribute::Address(address) => Some((1, *address)),
            _ => None,
        });
        let (_, address) = addresses.min()?;
        is_wanted(message.header.scope).then_some((message.header.index, address))
    };
    answers.into_iter().flatten().flatten().filter_map(held).collect()
}

/// Returns the gateways of the default routes for IPv4.
fn gateways() -> Vec<IpAddr> {
    let rows = read_rows(format_args!("{THIS_THREAD}/net/route")).unwrap_or_default();
    let mut routes: Vec<_> = rows.into_iter().flat_map(|RouteEntries(routes)| routes).collect();
    routes.retain(|route| route.destination.is_unspecified() && !route.gateway.is_unspecified());
    routes.iter().map(|route| route.gateway.into()).collect()
}
