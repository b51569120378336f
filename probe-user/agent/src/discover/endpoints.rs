//! Reads where the configuration store is from Patroni's configuration, and finds the machines of etcd that are not nodes.

use std::{collections::BTreeSet, net::SocketAddr};

use crate::{access::PatroniConfig, host::resolve, observe::EtcdMember};
use netsplit_model::cluster::{Node, Target, endpoint_address};

/// Returns the endpoints as Patroni's configuration names them.
pub(super) fn endpoints_of(config: &PatroniConfig) -> Vec<String> {
    let protocol = config.text("etcd3.protocol").unwrap_or_else(|| "http".to_owned());
    let one = || config.text("etcd3.host").or_else(|| config.text("etcd3.url")).into_iter().collect();
    let hosts = Some(config.list("etcd3.hosts")).filter(|hosts| !hosts.is_empty()).unwrap_or_else(one);
    let url = |host: String| {
        let host = host.trim_end_matches('/');
        let url = if host.contains("://") { host.to_owned() } else { format!("{protocol}://{host}") };
        let has_port = url.rsplit('/').next().is_some_and(|host| port_of(host).is_some());
        if has_port { url } else { format!("{url}:2379") }
    };
    hosts.into_iter().map(url).collect()
}

/// Returns the ports at which Patroni reaches its configuration store. `section` is the store's section in Patroni's configuration.
pub(super) fn store_ports(config: &PatroniConfig, section: &str) -> BTreeSet<u16> {
    let keys = ["hosts", "host", "url", "self_addr", "partner_addrs"];
    let hosts = keys.iter().flat_map(|key| config.list(&format!("{section}.{key}")));
    let port = config.text(&format!("{section}.port")).and_then(|port| port.parse().ok());
    hosts.filter_map(|host| port_of(host.trim_end_matches('/'))).chain(port).collect()
}

/// Returns URLs with addresses instead of names, and whether other hosts can reach one of them. If they can, a loopback address
/// beside it becomes the node's own.
pub(super) fn addressed(own: &Node, urls: &[String]) -> (bool, Vec<String>) {
    let parts = urls.iter().filter_map(|url| url.trim_end_matches('/').split_once("://"));
    let mut found: Vec<(&str, SocketAddr)> =
        parts.filter_map(|(scheme, host)| Some((scheme, resolve(&own.transport, host)?))).collect();
    let reachable = found.iter().any(|(_, address)| !address.ip().is_loopback());
    for (_, address) in &mut found {
        if reachable && address.ip().is_loopback() {
            address.set_ip(own.address);
        }
    }
    let mut seen = BTreeSet::new();
    found.retain(|one| seen.insert(*one));
    (reachable, found.into_iter().map(|(scheme, address)| format!("{scheme}://{address}")).collect())
}

pub(super) fn port_of(host: &str) -> Option<u16> {
    host.rsplit_once(':')?.1.parse().ok()
}

/// Returns the machines of these endpoints that are not nodes, by the names of etcd's members. How netsplit can enter them is unknown.
pub(super) fn apart(nodes: &[Node], endpoints: &[String], members: &[EtcdMember]) -> Vec<Node> {
    let mut apart: Vec<Node> = Vec::new();
    for address in endpoints.iter().filter_map(|url| endpoint_address(url)).filter(|ip| !ip.is_loopback()) {
        let known = nodes.iter().chain(&apart);
        if known.clone().flat_map(Node::addresses).any(|known| known == address) {
            continue;
        }
        let is_there = |url: &String| endpoint_address(url) == Some(address);
        let member = members.iter().find(|member| member.urls.iter().any(is_there));
        // `default` is etcd's default.
        let is_free = |name: &str| {
            !["default", "local"].contains(&name) && !known.clone().any(|node| node.name == name)
        };
        let name = member.map(|member| member.name.clone()).filter(|name| {
            let is_word = name.chars().all(|one| one.is_alphanumeric() || "-_.".contains(one));
            is_word && name.starts_with(char::is_alphanumeric) && is_free(name)
        });
        let name = name.unwrap_or_else(|| {
            let mut number = apart.len() + 1;
            while !is_free(&format!("etcd{number}")) {
                number += 1;
            }
            format!("etcd{number}")
        });
        apart.push(Node::new(&name, Target::Local, address));
    }
    apart
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_endpoints_of_etcd_as_people_write_them() {
        for (text, urls) in [
            (
                "etcd3: {hosts: '10.0.0.1:2379,10.0.0.2:2379', protocol: https}",
                vec!["https://10.0.0.1:2379", "https://10.0.0.2:2379"],
            ),
            ("etcd3: {host: 127.0.0.1}", vec!["http://127.0.0.1:2379"]),
            ("etcd3: {url: 'https://10.0.0.1:2390'}", vec!["https://10.0.0.1:2390"]),
            ("etcd3: {url: 'https://10.0.0.1:2390/'}", vec!["https://10.0.0.1:2390"]),
            ("consul: {host: x}", vec![]),
        ] {
            assert_eq!(endpoints_of(&PatroniConfig::parsed(text, &[])), urls, "{text}");
        }
    }

    #[test]
    fn other_hosts_reach_etcd_on_this_one() {
        let own = Node::new("db1", Target::Local, [10, 0, 0, 1].into());
        for (named, reachable, urls) in [
            (
                ["http://127.0.1.1:2379", "http://10.0.0.2:2379/"],
                true,
                ["http://10.0.0.1:2379", "http://10.0.0.2:2379"],
            ),
            (
                ["http://127.0.0.1:2379", "http://127.0.0.1:2389"],
                false,
                ["http://127.0.0.1:2379", "http://127.0.0.1:2389"],
            ),
        ] {
            let expected = (reachable, urls.map(str::to_owned).to_vec());
            assert_eq!(addressed(&own, &named.map(str::to_owned)), expected);
        }
    }

    #[test]
    fn etcd_on_other_machines_has_the_names_of_its_members() {
        let nodes = [Node::new("db1", Target::Local, [10, 0, 0, 1].into())];
        let member = |name: &str, last: u8| EtcdMember {
            name: name.to_owned(),
            urls: vec![format!("https://10.0.0.{last}:2379")],
        };
        let members = [member("db1", 1), member("infra-a", 4), member("default", 5), member("db1", 6)];
        let urls = [1, 4, 5, 6, 7, 4].map(|last| format!("https://10.0.0.{last}:2379"));
        let found = apart(&nodes, &urls, &members);
        let found: Vec<_> = found.iter().map(|one| format!("{} {}", one.name, one.address)).collect();
        assert_eq!(found, ["infra-a 10.0.0.4", "etcd2 10.0.0.5", "etcd3 10.0.0.6", "etcd4 10.0.0.7"]);
        assert!(apart(&nodes, &urls[..1], &members).is_empty());
        let names = apart(&nodes, &urls[1..3], &[member("etcd2", 4)]).into_iter().map(|one| one.name);
        assert_eq!(names.collect::<Vec<_>>(), ["etcd2", "etcd3"], "each name is there once");
    }
}
