//! Reads where the configuration store is from Patroni's configuration, and finds the machines of etcd that are not nodes.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::{IpAddr, SocketAddr},
};

use crate::{
    access::Access,
    observe::patroni::etcd::{EtcdMember, gateways},
};
use netsplit_host::{PatroniConfig, resolve};
use netsplit_spec::{
    cluster::{EtcdEndpoints, Inventory, Node, Target, endpoint_address},
    endpoint::HttpEndpoint,
};

/// etcd's usual port for clients.
const PORT: u16 = 2379;

/// Returns etcd's endpoints by their addresses, and its machines that are not nodes. A node often names only one member. So netsplit asks
/// etcd for the others, as Patroni does. Adds to `unknown` what it cannot find out.
pub(super) async fn etcd(
    cluster: &Inventory,
    config: &PatroniConfig,
    unknown: &mut Vec<String>,
) -> EtcdEndpoints {
    let own = &cluster.nodes[0];
    let asked = Inventory { etcd: EtcdEndpoints::at(urls_in(config, "etcd3")), ..cluster.clone() };
    let mut members = Err(
        "Patroni's configuration names no endpoint, and netsplit does not look up SRV records".to_owned(),
    );
    // The certificates depend on whether an endpoint is served by HTTPS.
    for etcd in gateways(&asked, &Access::of(&asked)).unwrap_or_default() {
        members = etcd.members().await.map_err(|why| why.to_string());
        if members.is_ok() {
            break;
        }
    }
    let mut members = members.unwrap_or_else(|why| {
        unknown.push(format!("the members of etcd: {why}"));
        Vec::new()
    });
    // The endpoints get addresses, and the certificates may have only these names.
    let urls = members.iter().flat_map(|member| &member.urls).chain(&asked.etcd.endpoints);
    let with_tls = urls.map(String::as_str).filter(|url| HttpEndpoint::parse(url).is_https());
    let host_names = super::node::names_in(with_tls).into_iter().collect();
    for member in &mut members {
        member.urls = advertised(own, &member.urls);
    }
    let (is_reachable, named) = addressed(own, &asked.etcd.endpoints);
    // Behind a proxy, Patroni does not connect to the members.
    let keeps_named = is_reachable && (config.flag("etcd3.use_proxies") || config.has("etcd3.proxy"));
    let endpoints = if keeps_named { named } else { completed(named, is_reachable, &members) };
    EtcdEndpoints {
        on: apart(&cluster.nodes, &endpoints, &members),
        host_names,
        ..EtcdEndpoints::at(endpoints)
    }
}

/// Returns one address and port for each machine of a store that netsplit does not watch.
pub(super) async fn other_store(
    cluster: &Inventory,
    config: &PatroniConfig,
    unknown: &mut Vec<String>,
) -> EtcdEndpoints {
    const FIX: &str = "write each member into the inventory, as [store] with endpoints = [\"ADDRESS:PORT\"]";
    let own = &cluster.nodes[0];
    let servers = crate::paths::store::servers(cluster, own, config).await;
    if servers.is_empty() {
        unknown.push(format!("where the configuration store runs: {FIX}"));
    }
    let mut found = BTreeMap::new();
    for server in servers {
        let Some(mut address) = resolve(&own.transport, &server.to_string()) else {
            unknown.push(format!("the address of {server}, a member of the configuration store: {FIX}"));
            continue;
        };
        if address.ip().is_loopback() {
            address.set_ip(own.address);
        }
        found.entry(address.ip()).or_insert_with(|| address.to_string());
    }
    EtcdEndpoints::at(found.into_values().collect())
}

/// Returns the URLs of a member that other hosts can use, with addresses instead of names.
fn advertised(own: &Node, urls: &[String]) -> Vec<String> {
    let usable = |url: &String| {
        let endpoint = HttpEndpoint::parse_configured(url);
        let scheme = endpoint.scheme?;
        let mut address = resolve(&own.transport, endpoint.host_and_port)?;
        if address.ip().is_loopback() {
            // Debian's `/etc/hosts` gives a host's own name a loopback address. Any member may say `localhost`.
            let is_own_name = endpoint.address().is_none() && !endpoint.host.starts_with("localhost");
            address.set_ip(is_own_name.then_some(own.address)?);
        }
        Some(format!("{scheme}://{address}"))
    };
    urls.iter().filter_map(usable).collect()
}

/// Returns one endpoint for each member, those that Patroni names first. Other endpoints that it names stay only if a member has none, and
/// loopback addresses only if no member has one.
fn completed(mut named: Vec<String>, is_reachable: bool, members: &[EtcdMember]) -> Vec<String> {
    let scheme = named.first().and_then(|url| url.split_inclusive(':').next()).unwrap_or_default();
    let best = |member: &EtcdMember| {
        member.urls.iter().min_by_key(|url| (!named.contains(url), !url.starts_with(scheme))).cloned()
    };
    let mut found: BTreeSet<String> = members.iter().filter_map(best).collect();
    // A member that has never started has no name.
    let is_complete = members.iter().all(|member| member.name.is_empty() || !member.urls.is_empty());
    if !found.is_empty() && (is_complete || !is_reachable) {
        named.retain(|url| found.contains(url));
    }
    found.retain(|url| !named.contains(url));
    named.extend(found);
    named
}

/// Returns the endpoints as Patroni's configuration names them. The first of `proxy`, `url`, `hosts` and `host` counts.
pub(crate) fn urls_in(config: &PatroniConfig, section: &str) -> Vec<String> {
    let key = |name: &str| format!("{section}.{name}");
    let protocol = config.text(&key("protocol")).unwrap_or_else(|| "http".to_owned());
    let port: Option<u16> = config.text(&key("port")).and_then(|port| port.parse().ok());
    // A URL has no login, because that must stay on this host.
    let url = |text: &str, port: u16| {
        let endpoint = HttpEndpoint::parse_configured(text);
        format!("{}://{}", endpoint.scheme.unwrap_or(&protocol), with_port(endpoint.host_and_port, port))
    };
    if let Some(named) = config.text(&key("proxy")).or_else(|| config.text(&key("url"))) {
        return vec![url(&named, PORT)];
    }
    let hosts = config.list(&key("hosts"));
    if hosts.is_empty()
        && let Some(host) = config.text(&key("host"))
    {
        let Some(port) = port else { return vec![url(&host, PORT)] };
        // Here, `port` also replaces a port that the host has.
        let endpoint = HttpEndpoint::parse_configured(&host);
        return vec![format!("{}://{}:{port}", endpoint.scheme.unwrap_or(&protocol), endpoint.host)];
    }
    hosts.iter().map(|host| url(host, port.unwrap_or(PORT))).collect()
}

/// Returns `HOST:PORT`, with this port if the host has none.
pub(super) fn with_port(host: &str, port: u16) -> String {
    if port_of(host).is_some() { host.to_owned() } else { format!("{host}:{port}") }
}

/// Returns the ports at which Patroni reaches its configuration store. `section` is the store's section in Patroni's configuration.
pub(super) fn store_ports(config: &PatroniConfig, section: &str) -> BTreeSet<u16> {
    let keys = ["hosts", "host", "url", "self_addr", "partner_addrs"];
    let hosts = keys.iter().flat_map(|key| config.list(&format!("{section}.{key}")));
    let port = config.text(&format!("{section}.port")).and_then(|port| port.parse().ok());
    hosts.filter_map(|host| HttpEndpoint::parse_configured(&host).port?.parse().ok()).chain(port).collect()
}

/// Returns URLs with addresses instead of names, and whether other hosts can reach one of them. If they can, a loopback address
/// beside it becomes the node's own.
fn addressed(own: &Node, urls: &[String]) -> (bool, Vec<String>) {
    let mut found: Vec<(&str, SocketAddr)> = urls
        .iter()
        .map(|url| HttpEndpoint::parse_configured(url))
        .filter_map(|url| Some((url.scheme?, resolve(&own.transport, url.host_and_port)?)))
        .collect();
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
fn apart(nodes: &[Node], endpoints: &[String], members: &[EtcdMember]) -> Vec<Node> {
    let mut apart: Vec<Node> = Vec::new();
    for address in endpoints.iter().filter_map(|url| endpoint_address(url)) {
        let known: Vec<&Node> = nodes.iter().chain(&apart).collect();
        let is_known = known.iter().copied().flat_map(Node::addresses).any(|known| known == address);
        if address.is_loopback() || is_known {
            continue;
        }
        let name = match member_at(address, members) {
            Some(member) if can_name_machine(&member.name, &known) => member.name.clone(),
            _ => numbered_name(apart.len() + 1, &known),
        };
        apart.push(Node::new(&name, Target::Local, address));
    }
    apart
}

fn member_at(address: IpAddr, members: &[EtcdMember]) -> Option<&EtcdMember> {
    members.iter().find(|member| member.urls.iter().any(|url| endpoint_address(url) == Some(address)))
}

/// Returns whether a name is a word that is not reserved, and that no known machine has.
fn can_name_machine(name: &str, known: &[&Node]) -> bool {
    let is_word = name.starts_with(char::is_alphanumeric)
        && name.chars().all(|character| character.is_alphanumeric() || "-_.".contains(character));
    // `default` is etcd's default.
    let is_reserved = ["default", "local"].contains(&name);
    is_word && !is_reserved && known.iter().all(|machine| machine.name != name)
}

/// Returns the first free name such as `etcd2`, from this number on.
fn numbered_name(mut number: usize, known: &[&Node]) -> String {
    while !can_name_machine(&format!("etcd{number}"), known) {
        number += 1;
    }
    format!("etcd{number}")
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
            ("etcd3: {host: 10.0.0.1, port: 2389}", vec!["http://10.0.0.1:2389"]),
            ("etcd3: {host: '10.0.0.1:2379', port: '2389'}", vec!["http://10.0.0.1:2389"]),
            ("etcd3: {host: 'https://a:2390/v3', port: 2389}", vec!["https://a:2389"]),
            ("etcd3: {host: '[fd00::1]:2390', port: 2389}", vec!["http://[fd00::1]:2389"]),
            (
                "etcd3: {hosts: [a, 'b:1', '[fd00::1]:2'], host: c, port: 2389}",
                vec!["http://a:2389", "http://b:1", "http://[fd00::1]:2"],
            ),
            ("etcd3: {url: 'https://root:secret@a/v3', hosts: b, port: 1}", vec!["https://a:2379"]),
            ("etcd3: {proxy: 'http://a:23790', url: 'http://b'}", vec!["http://a:23790"]),
            ("consul: {host: x}", vec![]),
        ] {
            assert_eq!(urls_in(&PatroniConfig::parsed(text, &[]), "etcd3"), urls, "{text}");
        }
    }

    #[test]
    fn etcd_names_the_members_that_patroni_does_not() {
        let own = Node::new("db1", Target::Local, [10, 0, 0, 1].into());
        let urls = |hosts: &str| {
            hosts.split_whitespace().map(|host| format!("http://{host}:2379")).collect::<Vec<_>>()
        };
        let all = ["10.0.0.3", "127.0.0.1 10.0.0.2", "10.0.0.1"];
        for (named, members, expected) in [
            ("10.0.0.2", &all[..], "10.0.0.2 10.0.0.1 10.0.0.3"),
            ("127.0.0.1", &all, "10.0.0.1 10.0.0.2 10.0.0.3"),
            // A load balancer is no member.
            ("10.0.0.100", &all, "10.0.0.1 10.0.0.2 10.0.0.3"),
            ("10.1.0.1", &["10.0.0.1 10.1.0.1", "10.0.0.2"], "10.1.0.1 10.0.0.2"),
            ("10.0.0.1", &["0.0.0.0", "10.0.0.2"], "10.0.0.1 10.0.0.2"),
            ("127.0.0.1", &["localhost"], "127.0.0.1"),
            ("10.0.0.1", &[], "10.0.0.1"),
        ] {
            let member = |hosts: &&str| EtcdMember {
                is_learner: false,
                peer_urls: Vec::new(),
                name: "etcd".to_owned(),
                urls: advertised(&own, &urls(hosts)),
            };
            let members: Vec<_> = members.iter().map(member).collect();
            let (is_reachable, found) = addressed(&own, &urls(named));
            assert_eq!(completed(found, is_reachable, &members), urls(expected), "{named}");
        }
    }

    #[test]
    fn a_login_is_no_part_of_the_host_of_a_member() {
        let own = Node::new("db1", Target::Local, [10, 0, 0, 1].into());
        let urls = ["https://root:se/c@ret@10.0.0.2:2379/".to_owned()];
        assert_eq!(advertised(&own, &urls), ["https://10.0.0.2:2379"]);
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
            is_learner: false,
            peer_urls: Vec::new(),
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
