//! The faults between the clients and the cluster, which no other leader would mend.

use std::net::IpAddr;

use crate::{ClosedPaths, Run};
use netsplit_model::{
    clock::BootInstant,
    events::{HeldAddresses, PathUse},
};
use netsplit_record::AddressHolders;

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
    pub(crate) fn address_astray(&self, leader: &str, at: BootInstant) -> Option<(IpAddr, Vec<String>)> {
        let route = &self.wait?.client.plan.as_ref()?.route;
        if self.setup.haproxy == Some(true) || self.last::<Option<HeldAddresses>>(leader, at)?.1.is_none() {
            return None;
        }
        let mut holders = AddressHolders::default();
        for (event, _) in self.all::<Option<HeldAddresses>>().take_while(|(event, _)| event.boot_ns <= at) {
            holders.take(event);
        }
        holders.now().find(|(address, machines)| {
            route.contains(&address.to_string()) && machines.iter().all(|machine| machine != leader)
        })
    }

    /// Returns whether clients would not have reached another leader either.
    #[doc(hidden)]
    pub fn is_route_broken(&self, leader: &str, at: BootInstant) -> bool {
        let are_all_closed = |used_for| {
            let closed = self.closed(used_for, at).some();
            closed.is_some_and(|closed| self.needed(used_for).all(|path| closed.has(&path.from, &path.to)))
        };
        self.address_astray(leader, at).is_some()
            || self.are_proxies_away(at)
            || self.closed_before_the_proxy(at).is_some()
            || [PathUse::Clients, PathUse::ProxyWrites, PathUse::ProxyChecks].into_iter().any(are_all_closed)
    }
}
