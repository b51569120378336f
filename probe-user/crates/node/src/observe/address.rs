//! Watches which machines hold a virtual address.
//!
//! The observer asks the machine's kernel twice a second. A machine without a link holds no address, because it cannot answer for one.

use std::{
    collections::BTreeSet,
    net::{IpAddr, ToSocketAddrs},
    time::Duration,
};

use crate::observe::subject::{Reporter, Subject, poll};
use netsplit_cut::probe::lacks_link;
use netsplit_host::{has_address, is_here, within};
use netsplit_protocol::events::{HeldAddresses, Source};
use netsplit_spec::cluster::{Inventory, Node, Target};

const PERIOD: Duration = Duration::from_millis(500);

pub(crate) struct Addresses {
    place: Target,
    watched: BTreeSet<IpAddr>,
    held: Subject<Option<HeldAddresses>>,
}

impl Addresses {
    /// Returns an observer for each machine that this process can enter. There are none if the cluster has no virtual address.
    pub(crate) fn all(reporter: &Reporter, inventory: &Inventory, route: Option<&str>) -> Vec<Self> {
        let watched = virtual_addresses(inventory, route);
        let here = inventory.machines().into_iter().filter(|machine| is_here(&machine.transport));
        let observer = |machine: &Node| Self {
            place: machine.transport.clone(),
            watched: watched.clone(),
            held: reporter.subject(Some(&machine.name), Source::Kernel),
        };
        here.filter(|_| !watched.is_empty()).map(observer).collect()
    }

    pub(crate) async fn run(mut self) {
        poll(PERIOD, async || self.held.saw(look(&self.place, &self.watched))).await;
    }
}

/// Returns `None` if the kernel does not answer.
fn look(place: &Target, watched: &BTreeSet<IpAddr>) -> Option<HeldAddresses> {
    if lacks_link(place) {
        return Some(HeldAddresses::default());
    }
    let held = |&address: &IpAddr| has_address(address).map(|has| has.then_some(address)).transpose();
    let held = within(place, || watched.iter().filter_map(held).collect::<Result<_, _>>());
    Some(HeldAddresses(held.ok()?.ok()?))
}

/// Returns the address that the inventory names, and the single addresses of the applications' route and of `HAProxy`, unless they are a
/// machine's own.
fn virtual_addresses(inventory: &Inventory, route: Option<&str>) -> BTreeSet<IpAddr> {
    let of_route = route.into_iter().flat_map(|host| (host, 0).to_socket_addrs().into_iter().flatten());
    let of_haproxy = inventory.haproxy.iter().map(|haproxy| haproxy.primary);
    let own: BTreeSet<IpAddr> = inventory.machines().into_iter().flat_map(Node::addresses).collect();
    // The HAProxy of a lab has a fixed address on a machine that the inventory does not list.
    let is_fixed = inventory.lab.is_some();
    // The route to pods is a Service. Kubernetes translates its address, so no pod ever holds it.
    let is_service = inventory.nodes.iter().all(|node| node.transport.pod().is_some());
    let guessed = of_route.chain(of_haproxy).filter(|_| !is_fixed && !is_service);
    let all = guessed.map(|address| address.ip()).chain(inventory.virtual_address);
    all.filter(|address| !own.contains(address) && !address.is_loopback() && !address.is_unspecified())
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_spec::cluster::Timings;

    #[test]
    fn the_address_of_a_service_is_not_virtual() {
        let node = Node::new("pg-0", "pod:shop/pg-0".parse().unwrap(), "10.244.0.2".parse().unwrap());
        let mut cluster = Inventory::new("main", Timings::FAST, vec![node]);
        assert_eq!(virtual_addresses(&cluster, Some("10.96.0.9")), BTreeSet::new());
        cluster.virtual_address = "10.244.0.100".parse().ok();
        assert_eq!(virtual_addresses(&cluster, Some("10.96.0.9")).first(), cluster.virtual_address.as_ref());
    }

    #[test]
    fn only_an_address_that_is_no_machines_own_can_be_virtual() {
        let node = Node::new("pg1", Target::Local, "10.0.0.1".parse().unwrap());
        for (route, named, expected) in [
            (Some("10.0.0.9"), None, vec!["10.0.0.9"]),
            (Some("10.0.0.9"), Some("10.0.0.8"), vec!["10.0.0.8", "10.0.0.9"]),
            (Some("10.0.0.1"), None, vec![]),
            (Some("127.0.0.1"), None, vec![]),
            (None, Some("10.0.0.8"), vec!["10.0.0.8"]),
        ] {
            let mut cluster = Inventory::new("main", Timings::FAST, vec![node.clone()]);
            cluster.virtual_address = named.map(|address| address.parse().unwrap());
            let found: Vec<_> = virtual_addresses(&cluster, route).iter().map(ToString::to_string).collect();
            assert_eq!(found, expected, "{route:?}");
        }
    }
}
