//! The addresses of pods. A pod that replaces another one has its name, and another address.

use std::{
    collections::BTreeMap,
    net::{IpAddr, Ipv4Addr},
};

use serde::{Deserialize, Serialize};

use super::{Inventory, Node};

/// The first of the addresses that stand in for those of pods without one. It begins the multicast block for documentation (RFC 5771). The
/// kernel refuses a TCP connection to it as unreachable, and sends no packet.
const NOWHERE: Ipv4Addr = Ipv4Addr::new(233, 252, 0, 0);

/// The address of each machine that is a pod, at one moment. No two pods have the same one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PodAddresses(BTreeMap<String, Option<IpAddr>>);

impl PodAddresses {
    /// Returns the addresses that an inventory has.
    pub fn of(cluster: &Inventory) -> Self {
        let own = |machine: &Node| Some(machine.address).filter(|address| !address.is_multicast());
        Self(cluster.pods().into_iter().map(|(machine, _)| (machine.name.clone(), own(machine))).collect())
    }

    /// Notes what the API server says of a machine's pod. A pod that is being deleted may still show an address that another one has taken.
    pub fn set(&mut self, machine: &str, address: Option<IpAddr>, is_terminating: bool) {
        self.0.insert(machine.to_owned(), None);
        let holder = self.0.values_mut().find(|held| **held == address);
        match holder {
            Some(_) if is_terminating => return,
            Some(held) => *held = None,
            None => {}
        }
        self.0.insert(machine.to_owned(), address);
    }

    /// Returns the pods that have an address.
    pub fn present(&self) -> impl Iterator<Item = (&str, IpAddr)> {
        self.0.iter().filter_map(|(machine, address)| Some((machine.as_str(), (*address)?)))
    }

    /// Returns the machines whose pod has no address, or does not exist.
    pub fn missing(&self) -> Vec<&str> {
        self.0.iter().filter(|(_, address)| address.is_none()).map(|(machine, _)| machine.as_str()).collect()
    }

    /// Returns the address of a machine that is a pod. If the pod has none, returns one that nothing can reach: its old address may be that
    /// of another pod by now.
    pub fn of_machine(&self, machine: &str) -> Option<IpAddr> {
        let (place, (_, address)) = (1..).zip(&self.0).find(|(_, (name, _))| *name == machine)?;
        Some(address.unwrap_or_else(|| Ipv4Addr::from_bits(NOWHERE.to_bits() + place).into()))
    }

    /// Returns the address that each pod has here, by its address in an inventory.
    pub fn by_address_in(&self, cluster: &Inventory) -> BTreeMap<IpAddr, IpAddr> {
        let pods = cluster.pods().into_iter();
        pods.filter_map(|(machine, _)| Some((machine.address, self.of_machine(&machine.name)?))).collect()
    }
}

impl Inventory {
    /// Returns the inventory with these addresses of its pods, also in its connection strings and endpoints.
    #[must_use]
    pub fn with_addresses(&self, addresses: &PodAddresses) -> Self {
        let (changes, mut moved) = (addresses.by_address_in(self), self.clone());
        let on_haproxy = moved.haproxy.iter_mut().flat_map(|haproxy| &mut haproxy.on);
        for machine in moved.nodes.iter_mut().chain(&mut moved.etcd.on).chain(on_haproxy) {
            if let Some(address) = addresses.of_machine(&machine.name) {
                machine.address = address;
                machine.rest_address = machine.rest_address.and(Some(address));
            }
        }
        if let Some(haproxy) = &mut moved.haproxy {
            for route in [&mut haproxy.primary].into_iter().chain(&mut haproxy.replica) {
                route.set_ip(changes.get(&route.ip()).copied().unwrap_or(route.ip()));
            }
        }
        let of_app = moved.client.iter_mut().map(|client| &mut client.connect);
        for text in of_app.chain(&mut moved.etcd.endpoints) {
            *text = replace_addresses(text, &changes);
        }
        for connect in moved.further_connects_mut() {
            *connect = replace_addresses(connect, &changes);
        }
        moved
    }
}

/// Replaces addresses in a connection string, a URL or a list, all at once. So two addresses can change places.
pub fn replace_addresses(text: &str, changes: &BTreeMap<IpAddr, IpAddr>) -> String {
    let ends_word = |one: char| !one.is_ascii_alphanumeric() && !".:-_".contains(one);
    let moved = |word: &str| changes.get(&word.parse().ok()?);
    let mut replaced = String::new();
    for part in text.split_inclusive(ends_word) {
        let word = part.trim_end_matches(ends_word);
        // A port can follow an address of IPv4 without brackets.
        let host = word.split_once(':').filter(|_| word.parse::<IpAddr>().is_err()).map_or(word, |it| it.0);
        replaced.push_str(&moved(host).map_or_else(|| host.to_owned(), ToString::to_string));
        replaced.push_str(&part[host.len()..]);
    }
    replaced
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::{Client, Timings};

    fn ip(last: u8) -> IpAddr {
        [10, 0, 0, last].into()
    }

    fn cluster() -> Inventory {
        let node = |name, transport: &str, last| Node::new(name, transport.parse().unwrap(), ip(last));
        let nodes = vec![node("a", "pod:a", 1), node("b", "pod:b", 2), node("c", "ssh:c", 11)];
        Inventory::new("main", Timings::DEFAULT, nodes)
    }

    #[test]
    fn pods_can_swap_their_addresses() {
        let mut cluster = cluster();
        cluster.nodes[0].rest_address = Some(ip(1));
        let connect = "host=10.0.0.1,10.0.0.2,10.0.0.11 port=5432".to_owned();
        cluster.client = Some(Client { connect, from: None });
        let mut today = PodAddresses::of(&cluster);
        today.set("a", Some(ip(2)), false);
        assert_eq!(today.missing(), ["b"]);
        today.set("b", Some(ip(1)), false);
        let moved = cluster.with_addresses(&today);
        assert_eq!(moved.nodes.iter().map(|node| node.address).collect::<Vec<_>>(), [ip(2), ip(1), ip(11)]);
        assert_eq!((moved.nodes[0].rest_address, moved.nodes[1].rest_address), (Some(ip(2)), None));
        assert_eq!(moved.written_to(), "host=10.0.0.2,10.0.0.1,10.0.0.11 port=5432");
    }

    #[test]
    fn a_pod_without_an_address_gets_one_that_is_nobodys() {
        let mut today = PodAddresses::of(&cluster());
        today.set("a", None, false);
        today.set("b", None, false);
        let moved = cluster().with_addresses(&today);
        let [a, b] = [0, 1].map(|place| moved.nodes[place].address);
        assert!(a != b && a.is_multicast() && b.is_multicast());
        assert_eq!(PodAddresses::of(&moved), today);
    }

    #[test]
    fn a_pod_that_is_being_deleted_does_not_take_its_address_back() {
        let mut today = PodAddresses::of(&cluster());
        today.set("a", Some(ip(1)), true);
        assert_eq!(today, PodAddresses::of(&cluster()));
        today.set("b", Some(ip(1)), false);
        today.set("a", Some(ip(1)), true);
        assert_eq!(today.present().collect::<Vec<_>>(), [("b", ip(1))]);
    }

    #[test]
    fn only_whole_addresses_are_replaced() {
        let changes = [(ip(1), ip(7)), ("fd00::1".parse().unwrap(), "fd00::7".parse().unwrap())].into();
        for (text, replaced) in [
            (
                "postgresql://u:pä@10.0.0.1:5432,10.0.0.12:5432/db",
                "postgresql://u:pä@10.0.0.7:5432,10.0.0.12:5432/db",
            ),
            ("http://[fd00::1]:2379 fd00::1 fd00::12", "http://[fd00::7]:2379 fd00::7 fd00::12"),
            ("a=10.0.0.1 110.0.0.1 10.0.0.1.example", "a=10.0.0.7 110.0.0.1 10.0.0.1.example"),
        ] {
            assert_eq!(replace_addresses(text, &changes), replaced);
        }
    }
}
