//! Finds the addresses of a machine that may move to another one, such as the virtual address that follows the primary.

use std::{fs, net::IpAddr, path::Path};

use netsplit_host::{addresses_held, path_on};
use netsplit_spec::cluster::Target;

/// The usual configurations of vip-manager and keepalived, and the word before the address in each.
const FILES: [(&str, &str); 4] = [
    ("/etc/default/vip-manager.yml", "ip:"),
    ("/etc/patroni/vip-manager.yml", "ip:"),
    ("/etc/vip-manager.yml", "ip:"),
    ("/etc/keepalived/keepalived.conf", "virtual_ipaddress"),
];

/// The addresses at which other hosts can reach a machine, each with the index of its interface, in the kernel's order.
pub(super) struct HostAddresses(Vec<(u32, IpAddr)>);

impl HostAddresses {
    pub(super) fn of(target: &Target) -> Self {
        Self(addresses_held(target))
    }

    pub(super) fn all(&self) -> impl Iterator<Item = IpAddr> {
        self.0.iter().map(|(_, address)| *address)
    }

    /// Returns whether an address was added to an interface that has another one. keepalived, vip-manager, Pacemaker and callbacks all do
    /// so. `own` are the addresses by which the cluster knows the machine.
    pub(super) fn is_added(&self, address: IpAddr, own: &[IpAddr]) -> bool {
        let Some(place) = self.0.iter().position(|(_, held)| *held == address) else { return false };
        self.0.iter().enumerate().any(|(other_place, (interface, other))| {
            // The kernel lists only IPv4 addresses from the oldest one.
            let is_older = if address.is_ipv4() { other_place < place } else { own.contains(other) };
            let is_beside = *interface == self.0[place].0 && other.is_ipv4() == address.is_ipv4();
            is_beside && *other != address && is_older
        })
    }
}

/// The addresses of a machine that may move to another one.
pub(super) struct MovableAddresses {
    /// The address at which netsplit has entered the machine, if it may move.
    pub(super) entry: Option<IpAddr>,
    /// An address that the machine holds, and that vip-manager or keepalived names. Of several, it is `entry`, or else the first.
    pub(super) virtual_address: Option<IpAddr>,
}

impl MovableAddresses {
    /// Finds them among the addresses that a target holds. The cluster knows the machine by `known`, and netsplit has entered it at
    /// `entries`.
    pub(super) fn find(
        target: &Target,
        held: &HostAddresses,
        known: &[IpAddr],
        mut entries: impl Iterator<Item = IpAddr>,
    ) -> Self {
        let mut configured = virtual_addresses(target);
        configured.retain(|address| held.all().any(|held| held == *address));
        let entry = entries.find(|entry| {
            !known.contains(entry) && (configured.contains(entry) || held.is_added(*entry, known))
        });
        let virtual_address = match entry {
            Some(entry) if configured.contains(&entry) => Some(entry),
            _ => configured.first().copied(),
        };
        Self { entry, virtual_address }
    }
}

/// Returns the virtual addresses that a machine's configurations name. Some packages install an example with an address that no machine has.
pub(super) fn virtual_addresses(target: &Target) -> Vec<IpAddr> {
    let named = FILES.iter().filter_map(|(file, word)| {
        let text = fs::read_to_string(path_on(target, Path::new(file)).ok()?).ok()?;
        Some(addresses_after(word, &text))
    });
    named.flatten().collect()
}

/// Returns the first address after each place of a word in a configuration.
fn addresses_after(word: &str, text: &str) -> Vec<IpAddr> {
    let lines = text.lines().filter_map(|line| line.split(['#', '!']).next());
    // An address may have quotes, or the length of its prefix.
    let words: Vec<&str> = lines.flat_map(|line| line.split([' ', '\t', '{', '"', '\'', '/'])).collect();
    let parts = words.split(|next| *next == word).skip(1);
    parts.filter_map(|part| part.iter().find_map(|next| next.parse().ok())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_beside_another_one_may_move() {
        let address = |text: &str| text.parse::<IpAddr>().expect("an address");
        let held = [
            (2, "10.0.0.1"),
            (2, "10.0.0.100"),
            (3, "10.1.0.1"),
            (3, "10.1.0.100"),
            (2, "fd00::100"),
            (2, "fd00::1"),
        ];
        let held = HostAddresses(held.map(|(interface, text)| (interface, address(text))).to_vec());
        let added = held.all().filter(|one| held.is_added(*one, &["10.0.0.1", "fd00::1"].map(address)));
        assert_eq!(added.collect::<Vec<_>>(), ["10.0.0.100", "10.1.0.100", "fd00::100"].map(address));
    }

    #[test]
    fn the_virtual_address_in_a_configuration() {
        for (word, text, expected) in [
            ("ip:", "interval: 1000\n# ip: 10.0.0.8\nip: 10.0.0.9 # virtual\nnetmask: 24\n", "10.0.0.9"),
            ("ip:", "ip: \"fd00::9\"\nnetmask: 64\n", "fd00::9"),
            (
                "virtual_ipaddress",
                "vrrp_instance db {\n  unicast_src_ip 10.0.0.1\n  virtual_ipaddress{\n    ! 10.0.0.8\n    10.0.0.9/24 dev eth0\n  }\n}",
                "10.0.0.9",
            ),
            ("virtual_ipaddress", "vrrp_instance db {\n  unicast_src_ip 10.0.0.1\n}", ""),
        ] {
            let found = addresses_after(word, text).first().map(ToString::to_string);
            assert_eq!(found.unwrap_or_default(), expected, "{text}");
        }
    }
}
