//! The faults between the clients and the cluster, which no other leader would mend.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::{IpAddr, SocketAddr},
    time::Duration,
};

use crate::causes::{ClosedPaths, Run};
use netsplit_base::clock::BootInstant;
use netsplit_history::{AddressHolders, ClientHistory};
use netsplit_protocol::events::{Event, HeldAddresses, PathUse, ProxyView, Watched};
use netsplit_spec::document::in_a_row;

/// With its default settings, Linux keeps a wrong entry of its neighbour table for at most this long.
const NEIGHBOUR_ENTRY: Duration = Duration::from_secs(55);

/// The virtual addresses at one moment.
#[derive(Default)]
struct Addresses<'e> {
    holders: AddressHolders,
    /// For each address, the last event that ended a time with several holders.
    given_up: BTreeMap<IpAddr, &'e Event>,
}

impl Run<'_> {
    pub(crate) fn host_of_the_client(&self) -> Option<&str> {
        self.host_of(self.wait?.client)
    }

    pub(crate) fn host_of(&self, client: &ClientHistory) -> Option<&str> {
        let place = &client.plan.as_ref()?.from;
        self.history.layout.hosts.iter().find(|host| host.target == *place).map(|host| host.name.as_str())
    }

    /// Returns the virtual address that the waiting client uses, with the machines that hold it at a moment.
    fn address_of_the_client(&self, at: BootInstant) -> Option<(IpAddr, Vec<String>)> {
        self.address_of(self.wait?.client, at)
    }

    /// Returns the same for any client.
    pub(crate) fn address_of(
        &self,
        client: &ClientHistory,
        at: BootInstant,
    ) -> Option<(IpAddr, Vec<String>)> {
        self.address_among(&self.addresses_at(at).holders, client)
    }

    /// Includes a change at that very moment, because nothing else may change during the outage that it begins.
    fn addresses_at(&self, at: BootInstant) -> Addresses<'_> {
        let mut addresses = Addresses::default();
        for event in self.evidence.events.iter().take_while(|event| event.boot_ns <= at) {
            for (address, _) in addresses.holders.take(event) {
                addresses.given_up.insert(address, event);
            }
        }
        addresses
    }

    fn address_among(
        &self,
        holders: &AddressHolders,
        client: &ClientHistory,
    ) -> Option<(IpAddr, Vec<String>)> {
        let in_route = addresses_in(&client.plan.as_ref()?.route);
        let mut all: Vec<_> = holders.now().collect();
        // A route with a name, or with a password, does not show its address, but that is among those that netsplit watches.
        let is_hidden = in_route.is_empty() && !self.chooses_its_node(client);
        if !is_hidden || all.len() > 1 {
            all.retain(|(address, _)| in_route.contains(address));
        }
        all.pop()
    }

    /// Returns the machines whose `HAProxy` can get the client's connections.
    pub(crate) fn proxies_in_use(&self, at: BootInstant) -> Vec<String> {
        let all: BTreeSet<_> = self.needed(PathUse::ProxyWrites).map(|path| path.from.clone()).collect();
        match self.address_of_the_client(at) {
            Some((_, holders)) if holders.iter().any(|holder| all.contains(holder)) => holders,
            _ => all.into_iter().collect(),
        }
    }

    /// Returns the nodes to which the client's `HAProxy` sends reads. `None` if that was not seen. Without a `ProxyView`, it is the first `HAProxy`.
    pub(crate) fn servers_for_reads(&self, client: &ClientHistory, at: BootInstant) -> Option<Vec<String>> {
        let mut servers = self.view(at).servers;
        servers.retain(|_, server| server.proxy != "primary");
        if servers.is_empty() || self.chooses_its_node(client) {
            return None;
        }
        if let Some((_, holders)) = self.address_of(client, at)
            && let Some((_, seen)) =
                holders.iter().find_map(|holder| self.last::<Option<ProxyView>>(holder, at))
        {
            return seen.as_ref().filter(|_| holders.len() == 1).map(|seen| seen.reads.clone());
        }
        if self.gap_at(&[Watched::Proxy], at).is_some() {
            return None;
        }
        Some(servers.into_iter().filter(|(_, server)| server.is_up()).map(|((node, _), _)| node).collect())
    }

    /// Returns the closed paths from the client, if it reaches none of the proxies that it can use.
    pub(crate) fn closed_before_the_proxy(&self, at: BootInstant) -> Option<ClosedPaths> {
        let (client, proxies) = (self.host_of_the_client()?, self.proxies_in_use(at));
        let closed = self.closed(PathUse::Clients, at).from(&[client]).to(&proxies).some()?;
        let mut needed =
            self.needed(PathUse::Clients).filter(|path| path.from == client && proxies.contains(&path.to));
        needed.all(|path| closed.has(client, &path.to)).then_some(closed)
    }

    /// Returns the client's virtual address with the machines that hold it, if there are none, or if one of them does not lead to the leader.
    pub(crate) fn address_astray(&self, leader: &str, at: BootInstant) -> Option<(IpAddr, Vec<String>)> {
        let (address, holders) = self.address_of_the_client(at)?;
        let is_astray = if self.setup.haproxy != Some(true) {
            self.are_addresses_seen(leader, at) && holders != [leader]
        } else if holders.is_empty() {
            let proxies = self.proxies_in_use(at);
            proxies.iter().all(|proxy| self.are_addresses_seen(proxy, at) || self.is_proxy_away(proxy, at))
        } else {
            self.is_held_by_a_wrong_proxy(&holders, leader, at)
        };
        is_astray.then_some((address, holders))
    }

    /// Returns whether netsplit knows which virtual addresses a machine holds.
    fn are_addresses_seen(&self, machine: &str, at: BootInstant) -> bool {
        self.last::<Option<HeldAddresses>>(machine, at).is_some_and(|(_, held)| held.is_some())
    }

    /// Returns whether the proxy on a holder is away, or is cut off while another machine could have served.
    fn is_held_by_a_wrong_proxy(&self, holders: &[String], leader: &str, at: BootInstant) -> bool {
        if holders.iter().any(|holder| self.is_proxy_away(holder, at)) {
            return true;
        }
        // If no other machine would have served either, the closed path is the nearer reason.
        let has_better = holders.len() > 1
            || self
                .needed(PathUse::ProxyWrites)
                .any(|path| path.from != leader && !self.is_proxy_cut_off(&path.from, leader, at));
        has_better && holders.iter().any(|holder| self.is_proxy_cut_off(holder, leader, at))
    }

    /// Returns the client's virtual address, with the machine that gave it up last while another one kept it. The other one has no reason to
    /// announce the address again, so the client's machine can keep the old holder in its neighbour table.
    pub(crate) fn address_given_up(&self, at: BootInstant) -> Option<(IpAddr, String)> {
        let addresses = self.addresses_at(at);
        let (address, holders) = self.address_among(&addresses.holders, self.wait?.client)?;
        let given_up = addresses.given_up.get(&address)?;
        if holders.len() != 1 || at.since(given_up.boot_ns) >= NEIGHBOUR_ENTRY {
            return None;
        }
        Some((address, given_up.node.clone()?))
    }

    fn is_proxy_cut_off(&self, proxy: &str, leader: &str, at: BootInstant) -> bool {
        let is_closed = |used_for, from, to| self.closed(used_for, at).has(from, to);
        self.host_of_the_client().is_some_and(|client| is_closed(PathUse::Clients, client, proxy))
            || is_closed(PathUse::ProxyWrites, proxy, leader)
            || is_closed(PathUse::ProxyChecks, proxy, leader)
    }

    /// Returns whether clients would not have reached another leader either.
    pub(crate) fn is_route_broken(&self, leader: &str, at: BootInstant) -> bool {
        let are_all_closed = |used_for| {
            let closed = self.closed(used_for, at).fully().some();
            closed.is_some_and(|closed| self.needed(used_for).all(|path| closed.has(&path.from, &path.to)))
        };
        self.address_astray(leader, at).is_some()
            || self.address_given_up(at).is_some()
            || self.are_proxies_away(at)
            || self.closed_before_the_proxy(at).is_some_and(|paths| !paths.are_partial())
            || [PathUse::Clients, PathUse::ProxyWrites, PathUse::ProxyChecks].into_iter().any(are_all_closed)
    }
}

pub(crate) fn holders_in_words(address: IpAddr, holders: &[String]) -> String {
    match holders {
        [] => format!("No machine held the virtual address {address}"),
        [only] => format!("The virtual address {address} led to {only}"),
        _ => format!(
            "{} held the virtual address {address} at once, so it could lead clients to the wrong one",
            in_a_row(holders, "and")
        ),
    }
}

/// Returns the addresses in a route, each of which can have a port.
fn addresses_in(route: &str) -> Vec<IpAddr> {
    let words = route.split(|sign: char| !sign.is_alphanumeric() && !".:".contains(sign));
    words.filter_map(|word| word.parse().ok().or(word.parse().map(|it: SocketAddr| it.ip()).ok())).collect()
}
