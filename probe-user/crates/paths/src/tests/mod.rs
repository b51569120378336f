//! Lists and judges made-up clusters.

mod consequences;
mod costs;
mod drill;
mod failed_logins;
mod findings;
mod health;
mod links;
mod lists;
mod logins;
mod passwords;
mod poolers;
mod takeover;

use std::{collections::BTreeMap, net::IpAddr};

use serde_json::{Value, json};

use crate::{KnownCluster, Need, PathResult, PathState, PathsResult, judge, needs, whole_logins};
use netsplit_base::consequence::Consequence;
use netsplit_fakes::haproxy_config;
use netsplit_protocol::{
    events::{Standbys, Streaming},
    paths::{
        Arrival, ClientLogin, ClientRoute, Endpoint, Fingerprint, Handshake, HbaLine, HbaLogin, HostLogin,
        MachineFacts, Member, NodeStatus, Outcome, Password, PasswordMatch, PatroniFacts, PatroniUser,
        PooledDatabase, Pooler, PostgresFacts, StoreClient, StoreMember, Tried, WalFacts,
    },
};
use netsplit_spec::{
    cluster::{Inventory, Store},
    libpq,
};

const NODES: &str = "node = [
    { name = 'db1', transport = 'ssh:db1', address = '10.0.0.1' },
    { name = 'db2', transport = 'ssh:db2', address = '10.0.0.2' },
    { name = 'db3', transport = 'ssh:db3', address = '10.0.0.3' },
]
";

const PATRONI: &str = "scope = 'main'\ntimings = { ttl = 30, loop_wait = 10, retry_timeout = 10 }\n";

const PROXY: &str = "haproxy = { primary = '10.0.0.4:5000', proxies = {}, on = [{ name = 'ha', transport = 'ssh:ha', address = '10.0.0.4' }] }\n";

const HAPROXY_CFG: &str = "listen primary
    bind *:5000
    option httpchk /primary
    default-server check port 8008
    server one 10.0.0.1:5432
    server two 10.0.0.2:5432
";

fn ip(last: u8) -> IpAddr {
    [10, 0, 0, last].into()
}

fn route(connect: &str) -> ClientRoute {
    let written = libpq::Settings::parse(connect).unwrap();
    let read = libpq::Parameters::of(&written).unwrap();
    let at_host = |host: libpq::Host| {
        let mut settings = BTreeMap::from([("host".to_owned(), host.name)]);
        for name in ["target_session_attrs", "sslmode"] {
            settings.extend(written.get(name).map(|value| (name.to_owned(), value.to_owned())));
        }
        let login = ClientLogin {
            user: read.user.clone()?,
            database: read.dbname.clone()?,
            settings,
            ..ClientLogin::default()
        };
        Some(HostLogin { login, password: read.password.clone().map(Password) })
    };
    ClientRoute {
        hosts: Endpoint::of_hosts(read.hosts()),
        unused_passfile: None,
        names_user: read.user.is_some(),
        looks_for_primary: read.wanted != libpq::SessionKind::Any,
        logins: read.hosts().into_iter().map(at_host).collect::<Option<_>>().ok_or("no user".to_owned()),
    }
}

/// Returns the session that a pooler at the Unix socket gives the usual client.
fn arrival(node: &str) -> Arrival {
    let login = HbaLogin { user: "app".to_owned(), database: Some("shop".to_owned()) };
    Arrival { start_time: node.to_owned(), login, is_at_socket: true, ..Arrival::default() }
}

fn streaming(standbys: &[&str]) -> Standbys {
    let state = Streaming { state: "streaming".to_owned(), sync_state: "async".to_owned() };
    standbys.iter().map(|name| ((*name).to_owned(), state.clone())).collect()
}

/// db1 is the primary. Each node has a member of etcd.
struct World {
    inventory: Inventory,
    facts: BTreeMap<String, MachineFacts>,
    /// The outcomes that are not `Open`, by `FROM TO:PORT`.
    outcomes: BTreeMap<String, Outcome>,
    /// The same for whole logins. The others arrive at their node, or else at the primary.
    logins: BTreeMap<String, Outcome>,
    completes_logins: bool,
}

impl World {
    fn new(tables: &str, ports: &[u16]) -> Self {
        let inventory = Inventory::parse(&format!("{NODES}{tables}"), "inventory.toml").unwrap();
        let listening: Vec<_> = ports.iter().map(|port| ([0, 0, 0, 0], *port).into()).collect();
        let machine = MachineFacts { listening, ..MachineFacts::default() };
        let facts = KnownCluster::new(&inventory)
            .machines()
            .iter()
            .map(|one| (one.name.clone(), machine.clone()))
            .collect();
        Self { inventory, facts, outcomes: BTreeMap::new(), logins: BTreeMap::new(), completes_logins: false }
    }

    fn patroni(tables: &str, dynamic: &Value) -> Self {
        let mut world = Self::new(&format!("{PATRONI}{tables}"), &[2379, 2380, 5000, 5432, 8008]);
        let member = |last| StoreMember {
            for_clients: vec![Endpoint::new(ip(last), 2379)],
            for_peers: vec![Endpoint::new(ip(last), 2380)],
            ..StoreMember::default()
        };
        for node in ["db1", "db2", "db3"] {
            world.on(node).store_members = (1..=3).map(member).collect();
            world.on(node).patroni = Some(Ok(PatroniFacts {
                own: Member { is_leader: node == "db1", ..Member::default() },
                status: Some(NodeStatus {
                    is_running: true,
                    has_store: true,
                    timeline: Some(2),
                    position: Some(1000),
                    ..NodeStatus::default()
                }),
                dynamic: dynamic.as_object().cloned(),
                replication: Some(HbaLogin { user: "replicator".to_owned(), database: None }),
                passwords: [(PatroniUser::Replication, Fingerprint(1))].into(),
                store: StoreClient {
                    kind: Some(Store::Etcd3),
                    endpoints: vec![Endpoint::new(ip(1), 2379)],
                    uses_members: true,
                },
                ..PatroniFacts::default()
            }));
            world.hba(node, &["all all 10.0.0.0/24", "replication replicator 10.0.0.0/24"]);
        }
        world
            .patroni_on("db1")
            .members
            .insert("db1".to_owned(), Member { is_leader: true, ..Member::default() });
        world
    }

    fn plain() -> Self {
        Self::patroni("", &json!({}))
    }

    fn with_proxy(last_server: &str) -> Self {
        let mut world = Self::patroni(PROXY, &json!({}));
        world.on("ha").haproxies = vec![haproxy_config(&format!("{HAPROXY_CFG}{last_server}"))];
        world
    }

    fn with_client(connect: &str) -> Self {
        Self::patroni(
            &format!(
                "client = {{ from = 'ssh:app', connect = '{connect} target_session_attrs=read-write' }}"
            ),
            &json!({}),
        )
    }

    /// Each node has an `HAProxy`, and db1 holds their address.
    fn with_proxy_on_each_node(connect: &str) -> Self {
        let tables = format!(
            "virtual_address = '10.0.0.50'\nhaproxy = {{ primary = '10.0.0.50:5000', proxies = {{}} }}
            client = {{ from = 'ssh:app', connect = '{connect}' }}"
        );
        let mut world = Self::patroni(&tables, &json!({}));
        for node in ["db1", "db2", "db3"] {
            world.on(node).haproxies =
                vec![haproxy_config(&format!("{HAPROXY_CFG}server three 10.0.0.3:5432"))];
        }
        world.on("db1").addresses.push(ip(50));
        world
    }

    fn on(&mut self, machine: &str) -> &mut MachineFacts {
        self.facts.get_mut(machine).unwrap()
    }

    fn patroni_on(&mut self, node: &str) -> &mut PatroniFacts {
        self.on(node).patroni.as_mut().unwrap().as_mut().unwrap()
    }

    fn tag(mut self, node: &str, tags: &Value) -> Self {
        self.patroni_on(node).own.tags = tags.as_object().cloned();
        self
    }

    /// Each line has a database, a user and a network.
    fn hba(&mut self, node: &str, lines: &[&str]) {
        let line = |text: &&str| {
            let words: Vec<_> = text.split(' ').map(str::to_owned).collect();
            let network: ipnet::IpNet = words[2].parse().unwrap();
            HbaLine {
                kind: "host".to_owned(),
                database: vec![words[0].clone()],
                user_name: vec![words[1].clone()],
                address: Some(network.addr().to_string()),
                netmask: Some(network.netmask()),
                auth_method: "md5".to_owned(),
            }
        };
        self.on(node).postgres = Some(Ok(PostgresFacts {
            lines: lines.iter().map(line).collect(),
            is_primary: node == "db1",
            start_time: node.to_owned(),
            is_receiving: node != "db1",
            wal: WalFacts {
                timeline: 2,
                standbys: streaming(if node == "db1" { &["db2", "db3"] } else { &[] }),
                ..WalFacts::default()
            },
            role_versions: [("replicator".to_owned(), "1".to_owned())].into(),
            passwords: [(PatroniUser::Replication, PasswordMatch::Right)].into(),
            users: vec!["app".to_owned(), "monitor".to_owned()],
            replicators: vec!["replicator".to_owned(), "repmgr".to_owned()],
            ..PostgresFacts::default()
        }));
    }

    /// Gives a machine a pgbouncer with these databases and their hosts.
    fn pool(&mut self, machine: &str, databases: &[(&str, &[&str])]) {
        let database = |(name, hosts): &(&str, &[&str])| PooledDatabase {
            name: (*name).to_owned(),
            hosts: hosts.iter().map(|host| Endpoint::new(host, 5432)).collect(),
            ..PooledDatabase::default()
        };
        let databases = databases.iter().map(database).collect();
        self.on(machine).poolers = vec![Pooler { port: 6432, databases, ..Pooler::default() }];
    }

    fn with_login(self) -> Self {
        Self { completes_logins: true, ..self }
    }

    fn postgres_on(&mut self, node: &str) -> &mut PostgresFacts {
        self.on(node).postgres.as_mut().unwrap().as_mut().unwrap()
    }

    fn meets(mut self, paths: &[&str], outcome: &Outcome) -> Self {
        self.outcomes.extend(paths.iter().map(|path| ((*path).to_owned(), outcome.clone())));
        self
    }

    fn drops(self, paths: &[&str]) -> Self {
        self.meets(paths, &Outcome::Silence)
    }

    fn known(&self) -> KnownCluster {
        let mut cluster = KnownCluster::new(&self.inventory);
        cluster.completes_logins = self.completes_logins;
        for machine in cluster.machines().to_vec() {
            let routes =
                cluster.connects_on(&machine.name).iter().map(|connect| Ok(route(connect))).collect();
            let facts = self.facts.get(&machine.name).map(|facts| MachineFacts { routes, ..facts.clone() });
            cluster.learn(&machine.name, facts.ok_or("no route".to_owned()));
        }
        cluster
    }

    fn outcomes_of(&self, cluster: &KnownCluster, need: &Need) -> Vec<Tried> {
        let Some(attempt) = &need.attempt else { return Vec::new() };
        let keys = [&need.to, &attempt.to.host].map(|to| format!("{} {to}:{}", need.from, need.port));
        let (known, usual) = if matches!(attempt.handshake, Handshake::WholeLogin { .. }) {
            let node = if need.to.starts_with("db") { &need.to } else { "db1" };
            (&self.logins, Outcome::Arrived(arrival(node)))
        } else if matches!(attempt.handshake, Handshake::Login(_)) {
            (&self.outcomes, Outcome::AsksPassword)
        } else {
            (&self.outcomes, Outcome::Open)
        };
        let outcome = keys.iter().find_map(|key| known.get(key).cloned()).unwrap_or(usual);
        if attempt.to.is_socket() {
            return vec![outcome.into()];
        }
        let at = |address| {
            let is_allowed = attempt.allowed.as_ref().is_none_or(|allowed| allowed.contains(&address));
            let outcome = if is_allowed { outcome.clone() } else { Outcome::NotAllowed };
            let source = cluster.addresses_of(&need.from).first().copied().or(Some(ip(9)));
            Tried { address: Some(address), source, outcome }
        };
        cluster.resolved(&need.from, &attempt.to.host).into_iter().map(at).collect()
    }

    fn result(&self) -> PathsResult {
        let cluster = self.known();
        let agent = |need: &Need| self.outcomes_of(&cluster, need);
        let mut needs = needs(&cluster);
        if self.completes_logins {
            needs.extend(whole_logins(&cluster, &needs, &agent));
        }
        judge(&cluster, needs, &agent)
    }

    fn consequence(&self) -> Consequence {
        self.result().consequence
    }

    fn able(&self) -> String {
        self.result().could_take_over.unwrap().join(" ")
    }

    fn warnings(&self) -> String {
        self.result().warnings.into_iter().map(|warning| warning.text).collect::<Vec<_>>().join(" ")
    }

    fn not_checked(&self) -> Vec<String> {
        self.result().not_checked.into_iter().map(|unchecked| unchecked.text).collect()
    }

    fn paths(&self) -> Vec<PathResult> {
        self.result().paths
    }

    fn listed(&self, port: u16) -> String {
        let paths = self.paths().into_iter().filter(|path| path.port == port);
        paths.map(|path| format!("{}>{}", path.from, path.to)).collect::<Vec<_>>().join(" ")
    }

    fn findings(&self) -> Vec<String> {
        let paths = self.paths().into_iter().filter(|path| path.state != PathState::Open);
        paths.map(|path| format!("{} {}:{} {}", path.from, path.to, path.port, path.state.word())).collect()
    }

    fn first(&self) -> PathResult {
        self.paths().into_iter().find(|path| path.state != PathState::Open).unwrap()
    }
}
