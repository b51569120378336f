//! Reads `haproxy.cfg`. Lines that say nothing about the way to PostgreSQL are left out.

use std::{
    collections::BTreeMap,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
};

use super::{
    HaproxyConfig, HaproxySection, HaproxyServer, ServerTrait,
    config::{Condition, Switch},
    uncopied::Uncopied,
    words::{Blocks, Variables},
};
use crate::cluster::Login;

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

/// The most servers that are read of one `server-template`.
const MOST_SLOTS: usize = 1000;

/// Returns a condition as it is written, without its comment and the texts that it compares. Those can be passwords.
fn without_texts(line: &str) -> String {
    let condition = line.split('#').next().unwrap_or_default().trim();
    let compares =
        ["streq(", "strneq(", "strstr("].iter().filter_map(|name| Some(condition.find(name)? + name.len()));
    compares.min().map_or_else(|| condition.to_owned(), |end| format!("{}…)", &condition[..end]))
}

impl HaproxyConfig {
    /// Reads the text of `haproxy.cfg`. `environment` has the variables of the running `HAProxy`. `resolve` returns the address of a name
    /// in `bind`.
    pub fn parse(
        text: &str,
        environment: Option<BTreeMap<String, String>>,
        resolve: &dyn Fn(&str) -> Option<IpAddr>,
    ) -> Self {
        Self::parse_for_twin(text, environment, resolve).0
    }

    /// Does the same, and also returns what a twin does not copy, as entries of the form `SECTION: WHAT`.
    pub fn parse_for_twin(
        text: &str,
        environment: Option<BTreeMap<String, String>>,
        resolve: &dyn Fn(&str) -> Option<IpAddr>,
    ) -> (Self, Vec<String>) {
        let variables =
            Variables { is_complete: environment.is_some(), values: environment.unwrap_or_default() };
        let mut reader = Reader {
            config: Self::default(),
            variables,
            resolve,
            part: Part::Other,
            draft: Draft::default(),
            defaults: Vec::new(),
            uncopied: Vec::new(),
        };
        let mut blocks = Blocks::default();
        for line in text.lines() {
            let words = reader.variables.words(line);
            match *words.iter().map(String::as_str).collect::<Vec<_>>() {
                [directive, ref condition @ ..] if directive.starts_with('.') => {
                    let is_known = blocks.follow(directive, &condition.join(" "), &reader.variables);
                    let unread =
                        || format!("whether `{}` holds; netsplit assumes that it does", without_texts(line));
                    reader.config.unread.extend((!is_known).then(unread));
                }
                ref words if blocks.apply() => reader.read(words),
                _ => {}
            }
        }
        reader.begin(Part::Other);
        (reader.config, reader.uncopied)
    }
}

/// The part of the file that a line belongs to.
enum Part {
    Global,
    Defaults,
    Section,
    Other,
}

/// A section, or `defaults`, while it is read.
#[derive(Clone, Default)]
struct Draft {
    section: HaproxySection,
    /// What `default-server` has said so far.
    server: HaproxyServer,
    /// The conditions that have a name.
    acls: BTreeMap<String, Condition>,
    uncopied: Uncopied,
    /// The addresses that only another proxy can use, because they need the PROXY protocol.
    behind_a_proxy: Vec<String>,
    /// Whether a rule of the check has sent its request.
    has_sent_check: bool,
}

struct Reader<'r> {
    config: HaproxyConfig,
    variables: Variables,
    resolve: &'r dyn Fn(&str) -> Option<IpAddr>,
    part: Part,
    draft: Draft,
    defaults: Vec<Draft>,
    uncopied: Vec<String>,
}

impl Reader<'_> {
    fn read(&mut self, words: &[&str]) {
        match *words {
            ["global", ..] => self.begin(Part::Global),
            ["defaults", ref rest @ ..] => {
                self.begin(Part::Defaults);
                if let [.., "from", parent] = *rest {
                    self.inherit(Some(parent));
                }
                let name = if let [name] | [name, "from", _] = *rest { name } else { "" };
                name.clone_into(&mut self.draft.section.name);
            }
            [kind @ ("frontend" | "backend" | "listen"), name, ref rest @ ..] => {
                self.begin(Part::Section);
                self.inherit(after("from", rest));
                name.clone_into(&mut self.draft.section.name);
                self.draft.section.is_frontend = kind == "frontend";
            }
            [other, ..] if OTHERS.contains(&other) => self.begin(Part::Other),
            _ => match self.part {
                Part::Global => self.read_global(words),
                Part::Defaults | Part::Section => self.read_proxy(words),
                Part::Other => {}
            },
        }
    }

    /// Ends the current part, and begins the next one.
    fn begin(&mut self, next: Part) {
        if self.draft.section.binds.is_empty() {
            for addresses in std::mem::take(&mut self.draft.behind_a_proxy) {
                self.bind(&addresses);
                self.config.unread.push(format!(
                    "the proxy in front of `bind {addresses} accept-proxy`: write its address into `connect` of [client]"
                ));
            }
        }
        let draft = std::mem::take(&mut self.draft);
        match std::mem::replace(&mut self.part, next) {
            Part::Defaults => self.defaults.push(draft),
            Part::Section if !draft.section.is_disabled => {
                self.uncopied.extend(draft.uncopied.entries(&draft.section.name));
                self.config.sections.push(draft.section);
            }
            Part::Global => self.uncopied.extend(draft.uncopied.entries("global")),
            _ => {}
        }
    }

    /// Takes the `defaults` with this name, or else the last ones.
    fn inherit(&mut self, name: Option<&str>) {
        let found = self.defaults.iter().rfind(|one| name.is_none_or(|name| one.section.name == name));
        if let (Some(name), None) = (name, found) {
            self.config.unread.push(format!("`defaults {name}`, which a section names with `from`"));
        }
        // The section's own rules for the check replace those of `defaults`.
        self.draft = Draft { has_sent_check: false, ..found.cloned().unwrap_or_default() };
    }

    fn read_global(&mut self, words: &[&str]) {
        self.draft.uncopied.read(words);
        let values = &mut self.variables.values;
        match *words {
            ["stats", "socket", socket, ..] => {
                let socket = self.variables.expand(socket);
                let path = without_family(&socket);
                if path.starts_with('/') {
                    self.config.stats_socket.get_or_insert_with(|| path.into());
                }
            }
            ["setenv", name, value] => drop(values.insert(name.to_owned(), value.to_owned())),
            ["presetenv", name, value] => {
                values.entry(name.to_owned()).or_insert_with(|| value.to_owned());
            }
            ["unsetenv", ref names @ ..] => values.retain(|name, _| !names.contains(&name.as_str())),
            ["resetenv", ref kept @ ..] => values.retain(|name, _| kept.contains(&name.as_str())),
            _ => {}
        }
    }

    fn read_proxy(&mut self, words: &[&str]) {
        let Draft { section, server, acls, uncopied, behind_a_proxy, has_sent_check } = &mut self.draft;
        uncopied.read(words);
        match *words {
            // libpq does not begin with TLS.
            ["bind", _, ref options @ ..] if options.contains(&"ssl") => {}
            ["bind", addresses, ref options @ ..] if options.contains(&"accept-proxy") => {
                behind_a_proxy.push(addresses.to_owned());
            }
            ["bind", addresses, ..] => self.bind(addresses),
            ["default-server", ref options @ ..] => server.read(options),
            ["server", name, address, ref options @ ..] => {
                self.add_servers([name.to_owned()], address, options);
            }
            ["server-template", prefix, range, address, ref options @ ..] => {
                let (first, last) = range.split_once('-').unwrap_or(("1", range));
                let (Ok(first), Ok(last)) = (first.parse::<u32>(), last.parse()) else {
                    return self
                        .config
                        .unread
                        .push(format!("the servers of `server-template {prefix} {range}`"));
                };
                let names = (first..=last).take(MOST_SLOTS).map(|number| format!("{prefix}{number}"));
                self.add_servers(names, address, options);
            }
            ["acl", name, ref test @ ..] => {
                // Several lines with one name are alternatives.
                let condition = match (acls.remove(name), ports_in(test)) {
                    (None, condition) => condition,
                    (Some(Condition::Ports(one)), Condition::Ports(other)) => {
                        Condition::Ports([one, other].concat())
                    }
                    _ => Condition::Unknown,
                };
                acls.insert(name.to_owned(), condition);
            }
            ["use_backend", backend, ref condition @ ..] => {
                let condition = match *condition {
                    [] => Condition::Always,
                    ["if", "{", ref test @ .., "}"] => ports_in(test),
                    ["if", name] => acls.get(name).cloned().unwrap_or(Condition::Unknown),
                    _ => Condition::Unknown,
                };
                section.add_switch(Switch { backend: backend.to_owned(), condition });
            }
            ["http-check" | "tcp-check", "send", ..] => {
                section.read(words);
                *has_sent_check = section.check.is_some();
            }
            // After the request, a connection of the check tries another server of the node.
            ["http-check" | "tcp-check", "connect", ..] if *has_sent_check => {}
            _ => section.read(words),
        }
    }

    /// Reads addresses such as `*:5000`, `vip.example.com:5000` or `[::]:5000`. Leaves out Unix sockets.
    fn bind(&mut self, addresses: &str) {
        for text in self.variables.expand(addresses).split(',').filter(|text| !is_local_socket(text)) {
            let (host, port) = host_and_port(text);
            let address = match host {
                "" | "*" if text.starts_with("ipv6@") => Some(Ipv6Addr::UNSPECIFIED.into()),
                "" | "*" => Some(Ipv4Addr::UNSPECIFIED.into()),
                host => host.parse().ok().or_else(|| (self.resolve)(host)),
            };
            // Of a range of ports, the first one counts.
            let port = port.and_then(|port| port.split('-').next()?.parse().ok());
            let section = &mut self.draft.section;
            match address.zip(port) {
                Some((address, port)) => section.binds.push(SocketAddr::new(address, port)),
                None => {
                    self.config.unread.push(format!("the address of `bind {text}` in `{}`", section.name));
                }
            }
        }
    }

    fn add_servers(&mut self, names: impl IntoIterator<Item = String>, address: &str, options: &[&str]) {
        let address = self.variables.expand(address);
        if is_local_socket(&address) {
            return;
        }
        let (host, port) = host_and_port(&address);
        let mut server = HaproxyServer {
            host: host.to_owned(),
            address: host.parse().ok(),
            // With a sign, it is added to the client's port.
            port: port.filter(|port| !port.starts_with('+')).and_then(|port| port.parse().ok()),
            ..self.draft.server.clone()
        };
        server.read(options);
        self.draft.section.servers.extend(names.into_iter().map(|name| (name, server.clone())));
    }
}

impl HaproxyServer {
    fn read(&mut self, options: &[&str]) {
        self.check_port = after("port", options).and_then(|port| port.parse().ok()).or(self.check_port);
        for pair in options.windows(2) {
            self.checks.set(pair[0], pair[1]);
        }
        self.check_host = after("addr", options).map(str::to_owned).or(self.check_host.take());
        self.source = after("source", options).and_then(source).or(self.source);
        self.certificate = after("crt", options).map(Into::into).or(self.certificate.take());
        if let Some(weight) = after("weight", options) {
            self.set(ServerTrait::WithoutWeight, weight == "0");
        }
        for option in options {
            if ["disabled", "enabled"].contains(option) {
                self.set(ServerTrait::Disabled, *option == "disabled");
            } else if option.trim_start_matches("no-").starts_with("send-proxy") {
                self.set(ServerTrait::SendsProxyHeader, !option.starts_with("no-"));
            }
        }
        self.tracks = after("track", options).map(str::to_owned).or(self.tracks.take());
        self.is_backup = (self.is_backup || options.contains(&"backup")) && !options.contains(&"no-backup");
    }
}

impl HaproxySection {
    fn read(&mut self, words: &[&str]) {
        match *words {
            ["timeout", kind, time] => _ = self.timeouts.set(&format!("timeout_{kind}"), time),
            ["source", address, ..] => self.source = source(address),
            ["mode", mode] => self.is_http = mode == "http",
            [state @ ("disabled" | "enabled")] => self.is_disabled = state == "disabled",
            ["default_backend", name, ..] => self.set_default_backend(name),
            ["option", "httpchk"] => {
                self.check.get_or_insert_with(|| "/".to_owned());
            }
            ["option", "httpchk", path] | ["option", "httpchk", _, path, ..] => {
                self.check = Some(path.to_owned());
            }
            ["option", "tcp-check" | "pgsql-check" | "external-check", ..] | ["no", "option", "httpchk"] => {
                self.check = None;
            }
            ["http-check", "send", ref terms @ ..] => {
                self.check = after("uri", terms).map(str::to_owned).or(self.check.take());
            }
            ["http-check" | "tcp-check", "connect", ref terms @ ..] => {
                self.check_port = after("port", terms).and_then(|port| port.parse().ok());
            }
            ["tcp-check", "send", request, ..] => {
                if let ["GET" | "HEAD" | "OPTIONS", path, ..] = request.split(' ').collect::<Vec<_>>()[..] {
                    self.check = Some(path.to_owned());
                }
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

/// Returns the word that follows a keyword.
fn after<'w>(keyword: &str, words: &[&'w str]) -> Option<&'w str> {
    words.iter().skip_while(|word| **word != keyword).nth(1).copied()
}

fn source(address: &str) -> Option<IpAddr> {
    host_and_port(address).0.parse().ok().filter(|address: &IpAddr| !address.is_unspecified())
}

/// Reads the test of an ACL, such as `dst_port 5000 5001`.
fn ports_in(test: &[&str]) -> Condition {
    let (["dst_port", "eq", ports @ ..] | ["dst_port", ports @ ..]) = test else { return Condition::Unknown };
    let ports: Result<Vec<u16>, _> = ports.iter().map(|port| port.parse()).collect();
    ports.map_or(Condition::Unknown, Condition::Ports)
}

fn is_local_socket(address: &str) -> bool {
    ["/", "unix@", "uxst@", "abns@", "abnsz@", "sockpair@"].iter().any(|start| address.starts_with(start))
}

/// Splits an address at its last colon, as `HAProxy` does.
fn host_and_port(address: &str) -> (&str, Option<&str>) {
    let address = without_family(address);
    let parts = address.rsplit_once(':').filter(|_| !address.ends_with(']'));
    let (host, port) = parts.map_or((address, None), |(host, port)| (host, Some(port)));
    (host.trim_matches(['[', ']']), port)
}

/// Removes the prefix of an address, such as `ipv4@`.
fn without_family(address: &str) -> &str {
    address.split_once('@').map_or(address, |(_, rest)| rest)
}
