//! The faults between the clients and the cluster, which no other leader would mend.

use std::net::{IpAddr, SocketAddr};

use crate::{ClosedPaths, Run};
use netsplit_model::{
    clock::BootInstant,
    events::{HeldAddresses, PathUse},
};
use netsplit_record::{AddressHolders, before};

impl Run<'_> {
    pub(crate) fn host_of_the_client(&self) -> Option<&str> {
        let place = &self.wait?.client.plan.as_ref()?.from;
        self.history.layout.hosts.iter().find(|host| host.target == *place).map(|host| host.name.as_str())
    }

    pub(crate) fn closed_before_the_proxy(&self, at: BootInstant) -> Option<ClosedPaths> {
        let proxies: Vec<_> = self.needed(PathUse::ProxyWrites).map(|path| &path.from).collect();
        self.closed(PathUse::Clients, at).from(&[self.host_of_the_client()?]).to(&proxies).some()
    }

    /// Returns a virtual address that should follow the leader and does not, with the machines that hold it.
    pub(crate) fn address_astray(
        &self,
        holders: &AddressHolders,
        leader: &str,
        at: BootInstant,
    ) -> Option<(IpAddr, Vec<String>)> {
        let route = &self.wait?.client.plan.as_ref()?.route;
        let astray = holders.now().find(|(address, machines)| {
            names(route, *address) && machines.iter().all(|machine| machine != leader)
        })?;
        let is_seen = self.last::<Option<HeldAddresses>>(leader, at)?.1.is_some();
        if is_seen && self.setup.haproxy != Some(true) { Some(astray) } else { None }
    }

    /// Returns whether clients would not have reached another leader either.
    #[doc(hidden)]
    pub fn is_route_broken(&self, leader: &str, at: BootInstant) -> bool {
        let are_all_closed = |used_for| {
            let closed = self.closed(used_for, at).fully().some();
            closed.is_some_and(|closed| self.needed(used_for).all(|path| closed.has(&path.from, &path.to)))
        };
        let mut holders = AddressHolders::default();
        for event in before(&self.evidence.events, at) {
            holders.take(event);
        }
        self.address_astray(&holders, leader, at).is_some()
            || self.are_proxies_away(at)
            || self.closed_before_the_proxy(at).is_some_and(|paths| !paths.are_partial())
            || [PathUse::Clients, PathUse::ProxyWrites, PathUse::ProxyChecks].into_iter().any(are_all_closed)
    }
}

/// Returns whether a route has this address, with or without a port.
fn names(route: &str, address: IpAddr) -> bool {
    let mut words = route.split(|sign: char| !sign.is_alphanumeric() && !".:".contains(sign));
    words.any(|word| {
        word.parse() == Ok(address) || word.parse().is_ok_and(|socket: SocketAddr| socket.ip() == address)
    })
}
