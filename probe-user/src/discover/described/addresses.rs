//! Tells the addresses of the nodes from the virtual address.

use std::net::IpAddr;

use super::{Context, DiscoveredCluster, Machine};
use crate::words::listed;
use netsplit_spec::system::System;

/// Returns the addresses by which the others may reach a machine, the most likely first: the one that its name leads to, and then the one
/// nearest to an address of another machine. Leaves out those that may move.
pub(super) fn own(place: usize, machines: &[Machine]) -> Vec<IpAddr> {
    let seen = &machines[place].seen;
    let mut others = Vec::new();
    for (_, other) in machines.iter().enumerate().filter(|(other, _)| *other != place) {
        others.extend(other.seen.addresses.iter().copied());
    }
    let mut own = seen.addresses.clone();
    // Many hosts have the same address on a bridge of their own.
    own.retain(|address| is_routed(*address) && !others.contains(address));
    own.retain(|address| Some(*address) != seen.virtual_address && !seen.added.contains(address));
    if own.iter().any(IpAddr::is_ipv4) {
        own.retain(IpAddr::is_ipv4);
    }
    own.sort_by_key(|address| (Some(*address) != seen.named, distance(*address, &others)));
    own
}

fn is_routed(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(address) => !address.is_loopback() && !address.is_link_local(),
        IpAddr::V6(address) => !address.is_loopback() && !address.is_unicast_link_local(),
    }
}

/// Returns the number of bits after the longest prefix that an address shares with one of the others.
fn distance(address: IpAddr, others: &[IpAddr]) -> Option<u32> {
    others.iter().map(|other| (bits(address) ^ bits(*other)).bit_width()).min()
}

fn bits(address: IpAddr) -> u128 {
    match address {
        IpAddr::V4(address) => address.to_ipv6_mapped().to_bits(),
        IpAddr::V6(address) => address.to_bits(),
    }
}

/// Finds the virtual address, or says that it is unknown.
pub(super) fn describe_virtual(
    machines: &[Machine],
    system: &System,
    found: &mut DiscoveredCluster,
    context: &Context<'_>,
) {
    let configured = machines.iter().find_map(|machine| machine.seen.virtual_address);
    found.virtual_address = configured.or_else(|| added_on_primary(machines, system));
    let Some(address) = found.virtual_address else {
        found.unknown.extend(why_unknown(machines, system));
        return;
    };
    for Machine { name, target, seen } in
        machines.iter().filter(|machine| machine.seen.addresses.contains(&address))
    {
        context.notify(&format!("taking {address} as the virtual address; {name} holds it now"));
        if seen.entry == Some(address) {
            found.unknown.push(format!(
                "a way to {name} that stays: {target} leads to the virtual address. Write the node's own host as its `transport`"
            ));
        }
    }
}

/// Returns the only address that was added on any machine, unless that machine is a standby. Readers can have an address that moves, too.
fn added_on_primary(machines: &[Machine], system: &System) -> Option<IpAddr> {
    let [(address, holder)] = all_added(machines)[..] else { return None };
    holder.postgres(system).is_none_or(|postgres| postgres.is_primary).then_some(address)
}

/// Returns the added addresses with their machines. Those of IPv6 count only without IPv4, because many hosts have temporary ones.
fn all_added(machines: &[Machine]) -> Vec<(IpAddr, &Machine)> {
    let mut all = Vec::new();
    for machine in machines {
        all.extend(machine.seen.added.iter().map(|address| (*address, machine)));
    }
    if all.iter().any(|(address, _)| address.is_ipv4()) {
        all.retain(|(address, _)| address.is_ipv4());
    }
    all
}

/// Returns `None` if nothing suggests that the cluster has a virtual address.
fn why_unknown(machines: &[Machine], system: &System) -> Option<String> {
    let added: Vec<_> =
        all_added(machines).iter().map(|(address, holder)| format!("{address} on {}", holder.name)).collect();
    let seen = match added[..] {
        [] if !system.fencing => return None,
        [] => "no node has a second address on an interface".to_owned(),
        _ => format!("it may be {}", listed(added, " or ")),
    };
    Some(format!(
        "the virtual address: {seen}. If your applications use one, write it as `virtual_address`, and in `connect` of [client]"
    ))
}
