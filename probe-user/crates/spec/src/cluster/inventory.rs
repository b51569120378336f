//! The file that names a cluster's nodes and how to reach each.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    net::IpAddr,
    path::{Path, PathBuf},
    time::Duration,
};

use miette::Diagnostic;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    Certificates, Client, EtcdEndpoints, HaproxyEndpoints, Kubernetes, LabFacts, LogLocation, Node, Observer,
    PatroniSetup, Postgres, Protected, Site, SiteMistake, Sites, SshHost, Target, Timings,
};
use crate::{
    accept::Accept,
    clients::DeclaredClient,
    cluster::Server,
    document::{self, Problem, Problems, Rejected, not_a_file_name},
    endpoint::HttpEndpoint,
    libpq::Mistake,
    secrets::{KNOWN, Secrets},
    system::System,
};
use netsplit_base::{private::Owner, visible::is_hidden};

/// A cluster: its nodes, the services around them, and the host from which netsplit watches them.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Inventory {
    /// The cluster's name. Under Patroni, it is Patroni's `scope`, and is required.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub scope: String,
    /// Patroni's `namespace`: the prefix of its keys in the configuration store, such as `/service/`.
    #[serde(default = "default_namespace")]
    pub namespace: String,
    /// Patroni's `citus.group`, if the nodes are one group of a Citus cluster. Its keys are below `SCOPE/GROUP/`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub citus_group: Option<u32>,
    /// Addresses whose cut netsplit refuses, such as `10.0.0.0/24:22`. A node's own address counts, too.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub protect: Vec<Protected>,
    /// An address that moves between the machines, such as that of keepalived or vip-manager. netsplit watches which machines hold it. It
    /// also watches the addresses of `[client]` and `[haproxy]` that belong to no machine.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub virtual_address: Option<IpAddr>,
    /// The acceptable outage (RTO), lost writes (RPO) and split brain, for limits that neither the scenario nor the suite sets.
    #[serde(default, skip_serializing_if = "Accept::is_default")]
    pub accept: Accept,
    /// The system, if Patroni does not manage the cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub system: Option<System>,
    /// Patroni's own timings. Scenarios use them in their time limits, such as `ttl + loop_wait + 5s`. They are required under Patroni.
    #[serde(default = "Timings::none", skip_serializing_if = "Timings::is_none")]
    pub timings: Timings,
    /// Patroni's settings, as far as they are known.
    #[serde(default, skip_serializing_if = "PatroniSetup::is_unknown")]
    pub patroni: PatroniSetup,
    /// The host from which netsplit watches the cluster over the network. By default, each run chooses a node that its scenario
    /// does not touch, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observer: Option<Observer>,
    /// How an application connects to the cluster. By default, netsplit's client connects through `HAProxy`. If the inventory has no
    /// `HAProxy`, the client tries every node until it finds the leader.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client: Option<Client>,
    /// More clients for every run, beside those that netsplit always has.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub clients: Vec<DeclaredClient>,
    /// The clients that a run's scenario adds. [`Inventory::declared_clients`] lists them with the others.
    #[serde(skip)]
    pub scenario_clients: Vec<DeclaredClient>,
    /// The login for PostgreSQL. The default is Patroni's own login, which each agent reads from Patroni's configuration on its host.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub postgres: Option<Postgres>,
    /// The files for TLS connections to Patroni's REST API and to etcd. Each agent reads them on its own host. The default is the
    /// files that Patroni on this host uses.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tls: Option<Certificates>,
    /// The members of the configuration store. `store` is another name of this table.
    #[serde(default, alias = "store", skip_serializing_if = "EtcdEndpoints::is_empty")]
    pub etcd: EtcdEndpoints,
    /// The load balancer `HAProxy`, if the cluster has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub haproxy: Option<HaproxyEndpoints>,
    /// What netsplit has to know of Kubernetes, if the nodes are pods.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kubernetes: Option<Kubernetes>,
    /// The options of the lab. Only a cluster that netsplit made as a lab has this table.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lab: Option<LabFacts>,
    /// The nodes.
    #[serde(rename = "node")]
    #[schemars(length(min = 1))]
    pub nodes: Vec<Node>,
    /// The sites, by their names. Rules, topologies and actions name one as `@site:NAME`.
    #[serde(rename = "site", default, skip_serializing_if = "Sites::is_empty")]
    pub sites: Sites,
}

/// The fix if two entries have the same name or address.
const ONE_MACHINE: &str = "each machine needs a name and an address of its own; if both entries mean the same machine, give them the same \
    name, transport and address";

#[derive(Debug, thiserror::Error, Diagnostic)]
pub enum InventoryError {
    #[error("cannot read the inventory {}", path.display())]
    #[diagnostic(help(
        "`netsplit discover` writes the inventory of your hosts, and `netsplit lab up` makes a cluster with one; `--cluster FILE` names another"
    ))]
    Read { path: PathBuf, source: io::Error },
    #[error("cannot write the inventory {}", path.display())]
    Write { path: PathBuf, source: io::Error },
    #[error(transparent)]
    #[diagnostic(transparent)]
    Content(#[from] Rejected),
}

impl Inventory {
    /// Returns a cluster of which nothing else is known.
    pub fn new(scope: &str, timings: Timings, nodes: Vec<Node>) -> Self {
        Self {
            scope: scope.to_owned(),
            namespace: default_namespace(),
            citus_group: None,
            protect: Vec::new(),
            accept: Accept::default(),
            system: None,
            timings,
            patroni: PatroniSetup::default(),
            observer: None,
            client: None,
            clients: Vec::new(),
            scenario_clients: Vec::new(),
            virtual_address: None,
            postgres: None,
            tls: None,
            etcd: EtcdEndpoints::default(),
            haproxy: None,
            kubernetes: None,
            lab: None,
            nodes,
            sites: Sites::new(),
        }
    }

    /// Reads a file. From then on, this process masks the inventory's secrets.
    pub fn load(path: &Path) -> Result<Self, InventoryError> {
        let text = document::text_of_file(path)
            .map_err(|source| InventoryError::Read { path: path.to_owned(), source })?;
        let mut inventory = Self::parse(&text, &path.display().to_string())?;
        if let Some(system) = &mut inventory.system {
            system.is_from(path);
        }
        KNOWN.learn(|secrets| secrets.add_inventory(&inventory));
        Ok(inventory)
    }

    /// Parses and validates an inventory; `name` is the file's name in errors.
    pub fn parse(text: &str, name: &str) -> Result<Self, Rejected> {
        let check = |written: &Self, problems: &Problems| {
            let mut inventory = written.clone().with_psql();
            for SiteMistake { value, why, fix } in inventory.mistakes_of_sites() {
                problems.report_near(text, &value, why, &fix);
                // The client and the cluster of a wrong site would only repeat the mistake.
                inventory.sites.clear();
            }
            inventory.check(text, problems);
        };
        document::deserialize(name, text, check)
            .map(Self::with_psql)
            .map_err(|problems| document::FileKind::Inventory.explain(name, text, problems))
    }

    /// Writes the whole file, or leaves the old one unchanged.
    pub fn save(&self, path: &Path) -> Result<(), InventoryError> {
        let write = |source| InventoryError::Write { path: path.to_owned(), source };
        let text = self.to_toml().map_err(|error| write(io::Error::other(error)))?;
        Owner::caller().write(path, text).map_err(write)
    }

    /// Returns the file's text. The sites are at its end.
    fn to_toml(&self) -> Result<String, toml::ser::Error> {
        let without_sites = Self { sites: Sites::new(), ..self.clone() };
        Ok(without_sites.used_keys_as_toml()? + &self.sites_as_toml()?)
    }

    /// Leaves out the default value of each key that the cluster's kind does not use.
    fn used_keys_as_toml(&self) -> Result<String, toml::ser::Error> {
        if self.profile().knows(Server::Patroni) {
            return toml::to_string_pretty(self);
        }
        let mut file = toml::Table::try_from(self)?;
        file.remove("namespace");
        let has_rest_api = self.nodes.iter().any(|node| node.rest_port != 8008);
        let nodes = file.get_mut("node").and_then(toml::Value::as_array_mut).into_iter().flatten();
        for node in nodes.filter_map(toml::Value::as_table_mut) {
            node.retain(|key, value| {
                (key != "rest_port" || has_rest_api)
                    && (key, value.as_integer()) != ("postgres_port", Some(5432))
            });
        }
        toml::to_string_pretty(&file)
    }

    /// Returns the inventory as a run's directory keeps it. The scenario's clients are among its `[[clients]]`.
    #[must_use]
    pub fn without_passwords(mut self) -> Self {
        let mut secrets = Secrets::default();
        secrets.add_inventory(&self);
        // A file must not have the name of a site's client in `[[clients]]`.
        let of_sites = self.site_clients();
        self.clients = self.declared_clients();
        self.clients.retain(|client| of_sites.iter().all(|of_site| of_site.name != client.name));
        self.scenario_clients.clear();
        if let Some(client) = &mut self.client {
            client.connect = client.without_password();
        }
        for connect in self.further_connects_mut() {
            *connect = super::without_password(connect);
        }
        let of_postgres = self.postgres.iter_mut().map(|login| &mut login.password);
        for password in of_postgres.chain(self.etcd.login.iter_mut().map(|login| &mut login.password)) {
            "(not kept)".clone_into(password);
        }
        self.sites.values_mut().for_each(Site::forget_login);
        // A command or a URL can have them, too.
        secrets.in_data(Self { system: self.system.map(System::without_secrets), ..self })
    }

    /// Returns the connection strings of the declared clients, and that of `reader` in Kubernetes.
    pub(super) fn further_connects_mut(&mut self) -> impl Iterator<Item = &mut String> {
        let of_clients =
            self.clients.iter_mut().chain(&mut self.scenario_clients).map(|client| &mut client.connect);
        let of_sites = self.sites.values_mut().map(|site| &mut site.connect);
        let of_reader = self.kubernetes.iter_mut().map(|kubernetes| &mut kubernetes.reads);
        of_clients.chain(of_sites).chain(of_reader).flatten()
    }

    /// Returns the inventory as the agent of another host needs it. Places on the controller's machine are other hosts there.
    #[must_use]
    pub fn as_seen_elsewhere(&self) -> Self {
        let controller = SshHost { user: None, host: "the-controller".to_owned(), port: None };
        // An agent gets the routes of its own clients when they start. Connection strings can have passwords.
        let mut seen = Self { clients: Vec::new(), scenario_clients: Vec::new(), ..self.clone() };
        for site in seen.sites.values_mut() {
            site.connect = None;
        }
        let on_haproxy = seen.haproxy.iter_mut().flat_map(|haproxy| &mut haproxy.on);
        let of_sites = seen.sites.values_mut().flat_map(|Site { etcd, haproxy, .. }| {
            etcd.on.iter_mut().chain(haproxy.iter_mut().flat_map(|haproxy| &mut haproxy.on))
        });
        let machines = seen.nodes.iter_mut().chain(&mut seen.etcd.on).chain(on_haproxy).chain(of_sites);
        let places = machines.map(|machine| &mut machine.transport);
        let observer = seen.observer.iter_mut().map(|observer| &mut observer.transport);
        let client = seen.client.iter_mut().filter_map(|client| client.from.as_mut());
        for place in places.chain(observer).chain(client).filter(|place| place.is_here()) {
            *place = Target::Ssh(controller.clone());
        }
        seen
    }

    /// Returns where the outside view is taken from.
    pub fn observed_from(&self) -> &Target {
        let last = || self.nodes.last().map(|node| &node.transport);
        self.observer.as_ref().map(|observer| &observer.transport).or_else(last).unwrap_or(&Target::Local)
    }

    /// Returns where netsplit's client runs.
    pub fn written_from(&self) -> &Target {
        let named = self.client.as_ref().and_then(|client| client.from.as_ref());
        named.unwrap_or_else(|| self.observed_from())
    }

    /// Returns why netsplit's client does not write to the cluster, or `None` if it does.
    pub fn why_no_client(&self) -> Option<&'static str> {
        if self.patroni.standby_cluster.is_some() {
            return Some("clients cannot write to a standby cluster");
        }
        if let Some(why) = self.system_facts().and_then(|system| system.why_no_client()) {
            return Some(why);
        }
        let left_out = self.client.as_ref().filter(|client| client.connect.is_empty());
        left_out.map(|_| "`connect` in [client] is empty")
    }

    /// Makes runs do without netsplit's client.
    pub fn leave_out_client(&mut self) {
        self.client = Some(Client { connect: String::new(), from: None });
    }

    /// Returns whether netsplit's client runs at this place.
    pub fn is_written_from(&self, place: &Target) -> bool {
        self.why_no_client().is_none() && self.written_from() == place
    }

    /// Returns the connection string with which clients reach the leader.
    pub fn written_to(&self) -> String {
        if let Some(client) = &self.client {
            return client.connect.clone();
        }
        if let Some(HaproxyEndpoints { primary, .. }) = &self.haproxy {
            return format!("host={} port={}", primary.ip(), primary.port());
        }
        let each = |part: fn(&Node) -> String| self.nodes_with_data().map(part).collect::<Vec<_>>().join(",");
        let hosts = each(|node| node.address.to_string());
        let ports = each(|node| node.postgres_port.to_string());
        format!("host={hosts} port={ports} target_session_attrs=read-write")
    }

    pub fn names(&self) -> Vec<&str> {
        self.nodes.iter().map(|node| node.name.as_str()).collect()
    }

    pub fn node(&self, name: &str) -> Option<&Node> {
        self.nodes.iter().find(|node| node.name == name)
    }

    /// Reports values that no inventory may have.
    fn check(&self, text: &str, problems: &Problems) {
        let report =
            |message: String, help: &str, value: &str| problems.report_near(text, value, message, help);
        if self.nodes.is_empty() {
            let message = "an inventory needs at least one [[node]]".to_owned();
            report(message, "add a [[node]] with `name`, `transport` and `address`", "node");
        }
        let mut names = BTreeSet::new();
        for machine in self.machines() {
            let name = &machine.name;
            let reserved = ["", "*", "local"].contains(&name.as_str()) || name.starts_with('@');
            if reserved {
                let help = "`local`, `*` and names with `@` have another meaning in policies: use the \
                    node's name in Patroni";
                report(format!("`{name}` cannot be a node's name"), help, name);
            } else if let Some(flaw) = not_a_file_name(name) {
                let help = "use its name in Patroni, with letters and digits";
                report(format!("`{name}` cannot be a node's name: {flaw}"), help, name);
            }
            if !names.insert(name) {
                report(format!("two nodes are named `{name}`"), ONE_MACHINE, name);
            }
            if machine.patroni_log == Some(LogLocation::Kubectl) && machine.transport.pod().is_none() {
                let help = "write the path of the log; a file of this name is `./kubectl`";
                report(format!("`{name}` is no pod, so kubectl cannot read its log"), help, "kubectl");
            }
        }
        self.check_addresses(&report);
        let of_haproxy =
            self.haproxy.iter().flat_map(|haproxy| haproxy.proxies.values().chain(haproxy.servers.values()));
        let others = [&self.scope, &self.namespace].into_iter().chain(of_haproxy);
        for name in others.filter(|name| name.chars().any(is_hidden)) {
            report(format!("`{name}` cannot be a name"), "write it without control characters", name);
        }
        self.check_kind(&report);
        self.check_timings(&report);
        self.check_limits_and_clients(&report);
        for (connect, Mistake { why, fix }) in self.refused_connects() {
            // A problem with a place shows its line.
            if super::without_password(&connect) == connect {
                report(why, &fix, &connect);
            } else {
                problems.report(Problem::new(why).help(fix));
            }
        }
        self.check_store(&report);
        for (_, site) in self.site_clusters() {
            site.check_timings(&report);
            site.check_store(&report);
        }
        let page = self.haproxy.iter().filter_map(|haproxy| haproxy.stats_url.as_ref());
        for url in page.filter(|url| HttpEndpoint::parse(url).scheme != Some("http")) {
            let help = "write it like `http://127.0.0.1:7000/`";
            report(format!("`{url}` does not lead to statistics that netsplit can read"), help, url);
        }
    }

    /// Reports an address that two machines have. Nodes on one host may share it, if each has its own ports.
    fn check_addresses(&self, report: &dyn Fn(String, &str, &str)) {
        let (mut hosts, mut sockets) = (BTreeMap::new(), BTreeMap::new());
        for (place, machine) in self.machines().into_iter().enumerate() {
            for address in machine.addresses() {
                let (first, host) = *hosts.entry(address).or_insert((place, &machine.transport));
                let taken = machine
                    .ports()
                    .into_iter()
                    .find(|port| *sockets.entry((address, *port)).or_insert(place) != place);
                let help = if *host != machine.transport || first != place && place >= self.nodes.len() {
                    ONE_MACHINE
                } else if taken.is_some() && !self.profile().knows(Server::Postgres) {
                    "give each node its own address; `netsplit sandbox` partitions processes that share 127.0.0.1"
                } else if taken.is_some() {
                    "give each node its own address, or its own `postgres_port` and `rest_port`"
                } else {
                    continue;
                };
                report(format!("two nodes have the address {address}"), help, &address.to_string());
            }
        }
    }

    pub(crate) fn check_limits_and_clients(&self, report: &dyn Fn(String, &str, &str)) {
        if let Some((message, help)) = self.accept.mistake() {
            report(message.to_owned(), help, "[accept]");
        }
        let clients = self.declared_clients();
        for (index, client) in clients.iter().enumerate() {
            if let Some(mistake) = client.mistake(&clients[..index]) {
                report(mistake.message, mistake.help, mistake.value);
            } else if let Some(why) = client.unmet(self) {
                match &client.from {
                    Some(from) => report(why, "correct `from`", from),
                    None => report(why, "correct `connect`", &client.name),
                }
            }
        }
    }
}

fn default_namespace() -> String {
    "/service/".to_owned()
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Healed {
    /// How long that took; a few tens of milliseconds if nothing was wrong.
    pub took: Duration,
    /// The repairs in words, such as `started Patroni on pg2`; empty if waiting was enough.
    pub repaired: Vec<String>,
}

/// Returns how long a cluster may take to become healthy again: two of its TTLs, plus two minutes. Connections that a long cut
/// left stuck may wait that long for their next retransmission.
pub fn healing_patience(cluster: Option<&Inventory>) -> Duration {
    let ttl = cluster.map_or_default(Inventory::detection);
    Duration::from_mins(2) + 2 * ttl
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    const GOOD: &str = r#"
scope = "main"
[timings]
ttl = 30
loop_wait = 10
retry_timeout = 10
[observer]
transport = "local"
[postgres]
user = "postgres"
password = "x"
database = "postgres"
[etcd]
endpoints = ["http://10.0.0.9:2379"]
[[node]]
name = "a"
transport = "netns:a"
address = "10.0.0.1"
[[node]]
name = "b"
transport = "netns:b"
address = "10.0.0.2"
"#;

    #[test]
    fn an_inventory_has_defaults_and_survives_a_round_trip() {
        let text = format!("protect = ['192.0.2.10', '10.0.0.0/24:22']\n{GOOD}");
        let inventory = Inventory::parse(&text, "x.toml").unwrap();
        assert_eq!(inventory.protect.len(), 2);
        assert_eq!((inventory.namespace.as_str(), inventory.nodes[0].rest_port), ("/service/", 8008));
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("inventory.toml");
        inventory.save(&file).unwrap();
        assert_eq!(Inventory::load(&file).unwrap(), inventory);
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1, "no draft stays");
    }

    #[test]
    fn a_password_in_a_connection_string_is_hidden() {
        for (connect, contains) in [
            ("host=a user=app password=secret dbname=shop", true),
            ("host=a password = 'a b=c' port=1", true),
            ("host=a user=app", false),
            ("postgresql://app:se@cret@a:1,b:2/shop", true),
            ("postgresql://app@a:1/shop", false),
            ("postgres://a/x?password=se&user=b", true),
        ] {
            let client = Client { connect: connect.to_owned(), from: None };
            let kept = client.without_password();
            assert_eq!(kept != connect, contains, "{kept}");
        }
    }

    #[test]
    fn mistakes_point_at_their_place() {
        for (from, to, message, place) in [
            ("name = \"b\"", "name = \"a\"", "two nodes are named `a`", "\"a\""),
            ("10.0.0.2", "10.0.0.1", "two nodes have the address 10.0.0.1", "\"10.0.0.1\""),
            ("name = \"b\"", "name = \"@leader\"", "`@leader` cannot be a node's name", "\"@leader\""),
            (
                "name = \"b\"",
                "name = \"../../x\"",
                "`../../x` cannot be a node's name: it has a `/`",
                "\"../../x\"",
            ),
            ("http:", "tcp:", "`tcp://10.0.0.9:2379` is not an etcd endpoint", "\"tcp:"),
            ("ttl = 30", "ttl = 0", "`ttl` and `loop_wait` cannot be 0", "timings"),
            ("netns:b", "b", "`b` is not a target", "\"b\""),
            ("scope =", "protect = ['db1']\nscope =", "`db1` is not an address to protect", "'db1'"),
            (
                "[etcd]",
                "[accept]\nlost_writes = 5\n[etcd]",
                "`[accept]` allows lost writes, lost slots or two writable nodes without a reason",
                "[accept]",
            ),
            ("ttl = 30", "ttk = 30", "`timings` has no field `ttk`", "ttk"),
            ("ttl = 30", "ttl = 9000000000000000000", "9000000000000000000 seconds are longer", "9000"),
        ] {
            let text = GOOD.replace(from, to);
            let rejected = Inventory::parse(&text, "x.toml").unwrap_err();
            let [problem] = rejected.problems() else { panic!("{message}: {:?}", rejected.problems()) };
            let (shown, offset) = (problem.message(), problem.offset().unwrap());
            assert!(shown.starts_with(message), "{shown}");
            assert!(text[offset..].starts_with(place), "{shown}: {}", &text[offset..]);
        }
    }

    #[test]
    fn an_inventory_without_nodes_is_refused() {
        let text = format!("node = []\n{}", GOOD.split("[[node]]").next().unwrap());
        let rejected = Inventory::parse(&text, "x.toml").unwrap_err();
        assert!(rejected.problems()[0].message().contains("at least one [[node]]"));
    }
}
