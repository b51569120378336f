//! Reads `haproxy.cfg`, as far as it says how clients reach PostgreSQL. Pure.

use std::{
    collections::BTreeMap,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    path::PathBuf,
};

use serde::{Deserialize, Serialize};

use super::{HaproxyEndpoints, Login, Node};

/// What `haproxy.cfg` says about the ways to PostgreSQL. If it is sent to another host, it has no password.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HaproxyConfig {
    /// The first `stats socket` that is a file.
    pub stats_socket: Option<PathBuf>,
    pub sections: Vec<HaproxySection>,
}

/// A `frontend`, a `backend` or a `listen` section.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HaproxySection {
    pub name: String,
    /// Where clients connect. `0.0.0.0` and `::` mean every address of the machine.
    pub binds: Vec<SocketAddr>,
    /// The host of each server, by the server's name.
    pub servers: BTreeMap<String, String>,
    /// The sections that clients are passed on to.
    pub backends: Vec<String>,
    /// The path that health checks ask for, such as `/primary`.
    pub check: Option<String>,
    /// The path of the statistics.
    pub page: Option<String>,
    /// The login for the statistics. It is never sent.
    #[serde(skip)]
    pub login: Option<Login>,
}

/// The part of the file that a line belongs to.
enum ConfigPart {
    Global,
    Defaults,
    Section,
    Other,
}

/// The sections that say nothing about the way to PostgreSQL. Some of them have a `bind` and a `server`, too.
const OTHERS: [&str; 14] = [
    "acme",
    "cache",
    "crt-store",
    "fcgi-app",
    "http-errors",
    "log-forward",
    "log-profile",
    "mailers",
    "peers",
    "program",
    "resolvers",
    "ring",
    "traces",
    "userlist",
];

impl HaproxyConfig {
    /// Reads the text of `haproxy.cfg`. Lines that say nothing about the way to PostgreSQL are left out.
    pub fn parse(text: &str) -> Self {
        let mut config = Self::default();
        // What `defaults` says counts for the sections behind it.
        let mut defaults = HaproxySection::default();
        let mut part = ConfigPart::Other;
        for line in text.lines() {
            let words = words(line);
            let words: Vec<&str> = words.iter().map(String::as_str).collect();
            match *words.as_slice() {
                ["global", ..] => part = ConfigPart::Global,
                ["defaults", ..] => (defaults, part) = (HaproxySection::default(), ConfigPart::Defaults),
                ["frontend" | "backend" | "listen", name, ..] => {
                    config.sections.push(HaproxySection { name: name.to_owned(), ..defaults.clone() });
                    part = ConfigPart::Section;
                }
                [other, ..] if OTHERS.contains(&other) => part = ConfigPart::Other,
                _ => match part {
                    ConfigPart::Global => config.read_global(&words),
                    ConfigPart::Defaults => defaults.read(&words),
                    ConfigPart::Section => {
                        if let Some(last) = config.sections.last_mut() {
                            last.read(&words);
                        }
                    }
                    ConfigPart::Other => {}
                },
            }
        }
        config
    }

    fn read_global(&mut self, words: &[&str]) {
        if let ["stats", "socket", socket, ..] = *words
            && let Some(path) = Some(without_family(socket)).filter(|path| path.starts_with('/'))
        {
            self.stats_socket.get_or_insert_with(|| path.into());
        }
    }

    /// Returns whether one of these nodes is a server of a section.
    pub fn leads_to(&self, nodes: &[Node]) -> bool {
        self.sections.iter().any(|section| section.leads_to(nodes))
    }

    /// Returns the servers that get the same clients as these nodes, and are none of them: their names and addresses.
    pub fn other_servers(&self, nodes: &[Node]) -> BTreeMap<&str, IpAddr> {
        let others =
            self.servers_beside(nodes).filter(|(server, host)| node_of(nodes, server, host).is_none());
        let addresses = others.filter_map(|(server, host)| Some((server.as_str(), host.parse().ok()?)));
        addresses.filter(|(_, address): &(_, IpAddr)| !address.is_loopback()).collect()
    }

    /// Returns whether the servers of these nodes have the nodes' own names and addresses.
    pub fn names_nodes(&self, nodes: &[Node]) -> bool {
        self.servers_beside(nodes).all(|(server, host)| {
            let node = node_of(nodes, server, host);
            node.is_none_or(|node| node.name == *server && host.parse() == Ok(node.address))
        })
    }

    /// Returns the servers of the sections that ask Patroni for the role of these nodes.
    fn servers_beside(&self, nodes: &[Node]) -> impl Iterator<Item = (&String, &String)> {
        self.sections
            .iter()
            .filter(move |section| section.role(nodes).is_some())
            .flat_map(|section| &section.servers)
    }

    /// Returns how clients reach these nodes through an `HAProxy` with this configuration, on a machine with the address `own`. Returns
    /// `None` if no port leads to the primary only.
    pub fn endpoints(&self, nodes: &[Node], own: IpAddr) -> Option<HaproxyEndpoints> {
        let mut ways: BTreeMap<&str, (SocketAddr, &HaproxySection)> = BTreeMap::new();
        for section in &self.sections {
            if let Some((role, entry)) = section.role(nodes).zip(self.entry(section)) {
                ways.entry(role).or_insert((entry, section));
            }
        }
        let at = |role: &str| {
            let (entry, _) = ways.get(role)?;
            let address = if entry.ip().is_unspecified() { own } else { entry.ip() };
            Some(SocketAddr::new(address, entry.port()))
        };
        let servers = ways.values().flat_map(|(_, section)| &section.servers);
        let renamed = servers.filter_map(|(server, host)| {
            let node = node_of(nodes, server, host).filter(|node| node.name != *server)?;
            Some((server.clone(), node.name.clone()))
        });
        let page = || {
            let (address, section) = self.page()?;
            Some(format!("http://{address}{}", section.page.as_ref()?))
        };
        Some(HaproxyEndpoints {
            replica: at("replica"),
            stats_socket: self.stats_socket.clone(),
            stats_url: if self.stats_socket.is_none() { page() } else { None },
            proxies: ways
                .iter()
                .map(|(role, (_, section))| ((*role).to_owned(), section.name.clone()))
                .collect(),
            servers: renamed.collect(),
            ..HaproxyEndpoints::at(at("primary")?)
        })
    }

    /// Returns the address at which `HAProxy`'s machine itself reaches the statistics, and their section.
    pub fn page(&self) -> Option<(SocketAddr, &HaproxySection)> {
        // If `defaults` has the statistics, every section has them, also those for PostgreSQL.
        let is_alone = |one: &&HaproxySection| one.servers.is_empty() && one.backends.is_empty();
        let mut pages = self.sections.iter().filter(|one| one.page.is_some()).filter(is_alone);
        pages.find_map(|section| {
            let mut address = *section.binds.first()?;
            if address.ip().is_unspecified() {
                let v6 = address.is_ipv6();
                address.set_ip(if v6 { Ipv6Addr::LOCALHOST.into() } else { Ipv4Addr::LOCALHOST.into() });
            }
            Some((address, section))
        })
    }

    /// Returns where clients enter a section: at one of its own addresses, or at one of a section that passes them on.
    fn entry(&self, section: &HaproxySection) -> Option<SocketAddr> {
        let before = self.sections.iter().filter(|one| one.backends.contains(&section.name));
        let binds = section.binds.iter().chain(before.flat_map(|one| &one.binds));
        // A single address is most often the virtual one that clients know. Only this machine reaches a loopback address.
        let rank = |bind: &&SocketAddr| match bind.ip() {
            ip if ip.is_loopback() => 2,
            ip if ip.is_unspecified() => 1,
            _ => 0,
        };
        binds.min_by_key(rank).copied()
    }
}

impl HaproxySection {
    fn leads_to(&self, nodes: &[Node]) -> bool {
        self.servers.iter().any(|(server, host)| node_of(nodes, server, host).is_some())
    }

    /// Returns the role that these nodes must have to get clients, if the section leads to them.
    fn role(&self, nodes: &[Node]) -> Option<&'static str> {
        self.check.as_deref().filter(|_| self.leads_to(nodes)).and_then(role_of)
    }

    fn read(&mut self, words: &[&str]) {
        match *words {
            // libpq cannot begin with TLS there.
            ["bind", _, ref options @ ..] if options.contains(&"ssl") => {}
            ["bind", addresses, ..] => self.binds.extend(addresses.split(',').filter_map(bind)),
            ["server", name, address, ..] => {
                self.servers.insert(name.to_owned(), host_of(address).to_owned());
            }
            ["default_backend" | "use_backend", name, ..] => self.backends.push(name.to_owned()),
            ["option", "httpchk"] => {
                self.check.get_or_insert_with(|| "/".to_owned());
            }
            ["option", "httpchk", path] | ["option", "httpchk", _, path, ..] => {
                self.check = Some(path.to_owned());
            }
            ["option", "tcp-check" | "pgsql-check", ..] | ["no", "option", "httpchk"] => self.check = None,
            ["http-check", "send", ref terms @ ..] => {
                let path = terms.iter().skip_while(|term| **term != "uri").nth(1);
                self.check = path.map(|path| (*path).to_owned()).or(self.check.take());
            }
            ["stats", "enable"] => {
                self.page.get_or_insert_with(|| "/haproxy?stats".to_owned());
            }
            ["stats", "uri", path] => self.page = Some(path.to_owned()),
            ["stats", "auth", login] => {
                let login = login.split_once(':');
                self.login = login
                    .map(|(user, password)| Login { user: user.to_owned(), password: password.to_owned() });
            }
            _ => {}
        }
    }
}

/// Returns the role of the nodes that pass this check of Patroni's REST API: `primary` or `replica`. A port that only some standbys serve,
/// such as those that are synchronous or have a tag, has no role.
fn role_of(check: &str) -> Option<&'static str> {
    let (path, query) = check.split_once('?').unwrap_or((check, ""));
    let names_tags = query.split('&').any(|one| !one.is_empty() && !one.starts_with("lag="));
    match path.trim_matches('/') {
        "" | "primary" | "master" | "leader" | "read-write" => Some("primary"),
        "replica" | "standby" | "read-only" if !names_tags => Some("replica"),
        _ => None,
    }
}

/// Returns the node behind a server. `HAProxy` may reach it by another network, at an address that only its name tells.
fn node_of<'n>(nodes: &'n [Node], server: &str, host: &str) -> Option<&'n Node> {
    let address: Option<IpAddr> = host.parse().ok();
    let there = nodes.iter().find(|node| Some(node.address) == address);
    there.or_else(|| nodes.iter().find(|node| node.name == server))
}

/// Reads an address such as `*:5000`, `10.0.0.1:5000` or `[::]:5000`. Returns `None` for a Unix socket.
fn bind(text: &str) -> Option<SocketAddr> {
    let (_, port) = text.rsplit_once(':')?;
    let ip = match host_of(text) {
        "" | "*" => Ipv4Addr::UNSPECIFIED.into(),
        host => host.parse().ok()?,
    };
    // Of a range of ports, the first one counts.
    Some(SocketAddr::new(ip, port.split('-').next()?.parse().ok()?))
}

/// Returns the host of an address with or without a port.
fn host_of(address: &str) -> &str {
    let address = without_family(address);
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    host.trim_matches(['[', ']'])
}

/// Removes the prefix of an address, such as `ipv4@`.
fn without_family(address: &str) -> &str {
    address.split_once('@').map_or(address, |(_, rest)| rest)
}

/// Splits a line as `HAProxy` does: at spaces, with quotes and backslashes, up to a comment.
fn words(line: &str) -> Vec<String> {
    let (mut words, mut word, mut quote) = (Vec::new(), None::<String>, None);
    let mut rest = line.chars();
    while let Some(one) = rest.next() {
        match (quote, one) {
            (None, '#') => break,
            (None, space) if space.is_whitespace() => words.extend(word.take()),
            (None, '"' | '\'') => {
                quote = Some(one);
                word.get_or_insert_default();
            }
            (Some(begin), end) if begin == end => quote = None,
            (None | Some('"'), '\\') => word.get_or_insert_default().extend(rest.next()),
            (_, other) => word.get_or_insert_default().push(other),
        }
    }
    words.extend(word);
    words
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::Target;

    fn nodes() -> Vec<Node> {
        let node = |number: u8| Node::new(&format!("db{number}"), Target::Local, [10, 0, 0, number].into());
        vec![node(1), node(2)]
    }

    /// Returns where clients write and read, and the statistics.
    fn summary(config: &str) -> Option<String> {
        let found = HaproxyConfig::parse(config).endpoints(&nodes(), [10, 0, 0, 9].into())?;
        let replica = found.replica.map(|address| format!(", {address}")).unwrap_or_default();
        let socket = found.stats_socket.map(|path| format!(" {}", path.display())).unwrap_or_default();
        Some(format!("{}{replica}{socket}{}", found.primary, found.stats_url.unwrap_or_default()))
    }

    #[test]
    fn a_line_has_the_words_that_haproxy_sees() {
        for (line, expected) in [
            (
                "  server  db1\t10.0.0.1:5432 check # the first",
                &["server", "db1", "10.0.0.1:5432", "check"][..],
            ),
            ("# nothing", &[]),
            ("", &[]),
            (
                r#"option httpchk GET "/replica?lag=1MB" "" 'a b'"#,
                &["option", "httpchk", "GET", "/replica?lag=1MB", "", "a b"],
            ),
            (r##"a\ b \# "x\"#y" 'c\d'"##, &["a b", "#", "x\"#y", r"c\d"]),
        ] {
            assert_eq!(words(line), expected, "{line}");
        }
    }

    #[test]
    fn addresses_for_clients() {
        for (text, expected) in [
            ("*:5000", Some("0.0.0.0:5000")),
            (":5000", Some("0.0.0.0:5000")),
            ("10.0.0.1:5000", Some("10.0.0.1:5000")),
            ("[::]:5000", Some("[::]:5000")),
            (":::5000", Some("[::]:5000")),
            ("ipv4@10.0.0.1:5000-5009", Some("10.0.0.1:5000")),
            ("/run/haproxy/pg.sock", None),
            ("unix@/run/pg.sock", None),
            ("${VIP}:5000", None),
        ] {
            assert_eq!(bind(text), expected.map(|address| address.parse().expect("an address")), "{text}");
        }
    }

    #[test]
    fn checks_tell_who_is_behind_a_port() {
        for (lines, role) in [
            ("option httpchk", Some("primary")),
            ("option httpchk /master", Some("primary")),
            ("option httpchk OPTIONS /leader", Some("primary")),
            ("option httpchk GET /replica?lag=10MB HTTP/1.1", Some("replica")),
            ("option httpchk\nhttp-check send meth GET uri /primary ver HTTP/1.1", Some("primary")),
            ("http-check send meth GET uri /read-only\noption httpchk", Some("replica")),
            ("option httpchk GET /standby\nhttp-check expect status 200", Some("replica")),
            ("option httpchk OPTIONS /sync", None),
            ("option httpchk OPTIONS /replica?lag=1MB&tag_zone=a", None),
            ("option httpchk GET /health", None),
            ("option httpchk\noption pgsql-check user haproxy", None),
            ("", None),
        ] {
            let config = HaproxyConfig::parse(&format!("listen pg\n{lines}"));
            let check = config.sections[0].check.as_deref();
            assert_eq!(check.and_then(role_of), role, "{lines}");
        }
    }

    #[test]
    fn ports_lead_to_the_primary_and_to_replicas() {
        let listen = "
global
    log /dev/log local0
    stats socket ipv4@127.0.0.1:9999 level admin
    stats socket /run/haproxy/admin.sock mode 660 level admin
defaults
    mode tcp
peers others
    server db1 10.0.0.1:1024
listen writes
    bind 127.0.0.1:5432
    bind *:5000,/run/pg.sock
    option httpchk OPTIONS /master
    server db1 10.0.0.1:5432 check port 8008
listen reads
    bind :5001
    option httpchk GET /replica
    server db1 10.0.0.1:5432 check port 8008
";
        let apart = "
defaults
    option httpchk
frontend pg
    bind \"10.0.0.100:5000\" # the virtual address
    bind [::1]:5000
    default_backend primary
frontend tls
    bind *:5001 ssl crt /etc/pg.pem
    use_backend primary if { req_ssl_sni -i pg }
backend primary
    server db1 10.0.0.1:6432
frontend stats
    mode http
    bind *:7000
    stats enable
    stats uri /stats
    stats auth admin:secret
";
        let other = "listen web\n    bind *:80\n    option httpchk\n    server www 10.0.0.7:80";
        for (config, expected) in [
            (listen, Some("10.0.0.9:5000, 10.0.0.9:5001 /run/haproxy/admin.sock")),
            (apart, Some("10.0.0.100:5000http://127.0.0.1:7000/stats")),
            (other, None),
            ("", None),
        ] {
            assert_eq!(summary(config).as_deref(), expected, "{config}");
        }
        let config = HaproxyConfig::parse(apart);
        let (_, page) = config.page().expect("statistics");
        assert_eq!(page.login.as_ref().map(|login| login.user.as_str()), Some("admin"));
        assert!(!serde_json::to_string(&config).expect("JSON").contains("secret"));
    }

    /// The servers have names as Patroni's template for confd makes them.
    #[test]
    fn servers_are_found_by_their_addresses() {
        let config = HaproxyConfig::parse(
            "listen batman\nbind *:5000\noption httpchk\nserver postgresql_10.0.0.1_5432 10.0.0.1:5432\n\
             server db2 10.0.0.2:5432\nserver db3 10.0.0.3:5432",
        );
        let found = config.endpoints(&nodes(), [10, 0, 0, 9].into()).expect("a primary");
        assert_eq!(found.proxies, [("primary".to_owned(), "batman".to_owned())].into());
        assert_eq!(found.servers, [("postgresql_10.0.0.1_5432".to_owned(), "db1".to_owned())].into());
        assert!(config.leads_to(&nodes()) && !HaproxyConfig::default().leads_to(&nodes()));
        assert_eq!(config.other_servers(&nodes()), [("db3", [10, 0, 0, 3].into())].into());
        assert!(!config.names_nodes(&nodes()), "db1 has another name there");
        let elsewhere = "listen pg\nbind *:5000\noption httpchk\nserver db2 192.0.2.2:5432";
        assert_eq!(summary(elsewhere).as_deref(), Some("10.0.0.9:5000"), "by its name, in another network");
    }

    #[test]
    fn servers_beside_the_nodes_are_told_from_other_servers() {
        let section = |check: &str, servers: &str| format!("listen pg\nbind *:5000\n{check}\n{servers}\n");
        let (own, beside) = ("server db1 10.0.0.1:5432\n", "server db3 10.0.0.3:5432");
        for (check, servers, others, named) in [
            ("option httpchk /primary", [own, beside], &["db3"][..], true),
            ("option httpchk /primary", ["server db1 192.0.2.1:5432\n", beside], &["db3"], false),
            ("option httpchk /primary", [own, "server db3 db3.example:5432"], &[], true),
            ("option httpchk /primary", [own, "server own 127.0.0.1:5432"], &[], true),
            ("option httpchk /primary", ["server www 10.0.0.7:80\n", beside], &[], true),
            // etcd on the nodes.
            ("option tcp-check", [own, beside], &[], true),
        ] {
            let config = HaproxyConfig::parse(&section(check, &servers.concat()));
            let found: Vec<_> = config.other_servers(&nodes()).into_keys().collect();
            assert_eq!(
                (found.as_slice(), config.names_nodes(&nodes())),
                (others, named),
                "{check} {servers:?}"
            );
        }
    }
}
