//! Finds the virtual address that follows the primary.

use std::{fs, net::IpAddr, path::Path};

use crate::host::{has_address, path_on, within};
use netsplit_model::cluster::Target;

/// The usual configurations of vip-manager and keepalived, and the word before the address in each.
const FILES: [(&str, &str); 4] = [
    ("/etc/default/vip-manager.yml", "ip:"),
    ("/etc/patroni/vip-manager.yml", "ip:"),
    ("/etc/vip-manager.yml", "ip:"),
    ("/etc/keepalived/keepalived.conf", "virtual_ipaddress"),
];

/// Returns the virtual address that a machine has now. Some packages install an example with an address that no machine has.
pub(super) fn virtual_address(target: &Target) -> Option<IpAddr> {
    let named = FILES.iter().filter_map(|(file, word)| {
        let text = fs::read_to_string(path_on(target, Path::new(file)).ok()?).ok()?;
        address_after(word, &text)
    });
    let named: Vec<IpAddr> = named.collect();
    within(target, || named.into_iter().find(|address| matches!(has_address(*address), Ok(true)))).ok()?
}

/// Returns the first address after a word of a configuration.
fn address_after(word: &str, text: &str) -> Option<IpAddr> {
    let lines = text.lines().filter_map(|line| line.split(['#', '!']).next());
    // An address may have quotes, or the length of its prefix.
    let words = lines.flat_map(|line| line.split([' ', '\t', '{', '"', '\'', '/']));
    words.skip_while(|next| *next != word).find_map(|next| next.parse().ok())
}

#[cfg(test)]
mod tests {
    use super::*;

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
            let found = address_after(word, text).map(|address| address.to_string());
            assert_eq!(found.unwrap_or_default(), expected, "{text}");
        }
    }
}
