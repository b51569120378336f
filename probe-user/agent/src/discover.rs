//! Finds out what an inventory needs: from the Patroni that runs at a target, its configuration and its REST API.

mod endpoints;
mod virtual_address;

use std::{
    fs,
    net::{IpAddr, SocketAddr},
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    time::Duration,
};

use serde_json::{Map, Value};

use crate::{
    access::{Access, PatroniConfig, haproxy_config},
    act::unit_of,
    cut::own_connections,
    host::{
        NamespaceError, Process, ProcessError, address_towards, block_on, ids_of, is_own, names_of,
        names_of_containers, path_on, resolve, resolve_beside, within,
    },
    observe::{self, gateways, get_within, physical_slots, replication_peers},
};
use endpoints::{addressed, apart, endpoints_of, port_of, store_ports};
use netsplit_model::{
    agent::{Discovered, FoundHaproxy, FoundPgbouncer, RefusalReason, Refused},
    at_once,
    causes::in_a_line,
    cluster::{
        EtcdEndpoints, Inventory, LocalConnection, LogLocation, Node, PatroniSetup, Protected, Server, Store,
        Target, Timings, is_on, replayed_hosts,
    },
};
use virtual_address::virtual_address;

/// How long Patroni may take to answer.
const PATIENCE: Duration = Duration::from_secs(5);

/// Describes the cluster as the Patroni at this target knows it, and the target's `HAProxy`.
pub(crate) fn discover(target: &Target) -> Result<Discovered, Refused> {
    let host = rustix::system::uname().nodename().to_string_lossy().into_owned();
    let mut node = Node::new(&host, target.clone(), IpAddr::from([127, 0, 0, 1]));
    let mut found = Discovery::default();
    let config = match PatroniConfig::of(&node) {
        Ok(config) => config,
        Err(error) => {
            return found.other_machine(node).ok_or_else(|| Refused::because(RefusalReason::Request, &error));
        }
    };
    node.patroni_config.clone_from(&config.path);
    node.name = config.text("name").unwrap_or(host);
    found.describe_node(&mut node, &config);
    let scope = config.text("scope").unwrap_or_default();
    let mut cluster = Inventory {
        namespace: namespace(&config),
        patroni: setup(&config, None, None),
        ..Inventory::new(&scope, Timings::DEFAULT, vec![node])
    };
    let place = |error: NamespaceError| Refused::because(RefusalReason::Namespace, &error);
    let asked = within(target, || block_on(found.ask(&mut cluster, &config)));
    if let Err(error) = asked.map_err(place)? {
        found.refusal = Some(in_a_line(&error));
    }
    let haproxy = found.haproxy(cluster.nodes[0].clone());
    Ok(found.described(target, cluster, haproxy))
}

fn way_in(client: SocketAddr, server: SocketAddr) -> Protected {
    Protected { addresses: client.ip().into(), port: Some(server.port()) }
}

/// Returns the prefix of Patroni's keys, with a `/` at both ends.
fn namespace(config: &PatroniConfig) -> String {
    let name = config.text("namespace").unwrap_or_else(|| "service".to_owned());
    format!("/{}/", name.trim_matches('/')).replace("//", "/")
}

/// The sections of Patroni's configuration for its stores. Exhibitor names the hosts of a `ZooKeeper`.
const STORES: [(&str, Store); 7] = [
    ("etcd3", Store::Etcd3),
    ("etcd", Store::Etcd),
    ("consul", Store::Consul),
    ("zookeeper", Store::Zookeeper),
    ("exhibitor", Store::Zookeeper),
    ("kubernetes", Store::Kubernetes),
    ("raft", Store::Raft),
];

/// A search for a cluster from one machine.
#[derive(Default)]
struct Discovery {
    /// The replication slots of members.
    slots: Vec<String>,
    /// The servers with which PostgreSQL replicates, if Patroni's REST API does not list the members.
    peers: Vec<IpAddr>,
    pgbouncer: Option<FoundPgbouncer>,
    /// Why Patroni's REST API did not give the members or their settings.
    refusal: Option<String>,
    /// What could not be found out, and why.
    unknown: Vec<String>,
}

/// Returns the address of a host, as the processes at this place find it.
fn address_of(place: &Target, host: &str) -> Option<IpAddr> {
    // An address has no port, so any port will do.
    resolve(place, &format!("{host}:5432")).map(|address| address.ip())
}

impl Discovery {
    fn described(self, target: &Target, cluster: Inventory, haproxy: Option<FoundHaproxy>) -> Discovered {
        let others = cluster.nodes.iter().skip(1).chain(&cluster.etcd.on).map(|machine| machine.address);
        let names_at =
            |address| names_of(address).into_iter().map(|name| (address, name)).collect::<Vec<_>>();
        // Only ssh needs the names of hosts.
        let names = if is_own(target) {
            at_once(others.chain(self.peers.iter().copied()), names_at).concat()
        } else {
            Vec::new()
        };
        Discovered {
            names,
            cluster,
            haproxy,
            way_in: own_connections().iter().map(|(client, server)| way_in(*client, *server)).collect(),
            neighbours: if let Target::Container(own) = target {
                names_of_containers().into_iter().filter(|name| name != own).map(Target::Container).collect()
            } else {
                Vec::new()
            },
            slots: self.slots,
            peers: self.peers,
            pgbouncer: self.pgbouncer,
            virtual_address: virtual_address(target),
            refusal: self.refusal,
            unknown: self.unknown,
        }
    }

    /// Describes a machine without Patroni. Returns `None` if Patroni runs there, or if the machine has neither etcd nor `HAProxy`.
    fn other_machine(mut self, mut machine: Node) -> Option<Discovered> {
        if let Target::Container(name) | Target::Netns(name) = &machine.transport {
            machine.name.clone_from(name);
        }
        if !matches!(Process::of(Server::Patroni, &machine), Err(ProcessError::NotRunning { .. })) {
            return None;
        }
        let (target, has_etcd) = (machine.transport.clone(), Process::of(Server::Etcd, &machine).is_ok());
        let haproxy = self.haproxy(machine);
        let is_known = has_etcd || haproxy.is_some() || !self.unknown.is_empty();
        let cluster = Inventory::new("", Timings::DEFAULT, Vec::new());
        is_known.then(|| self.described(&target, cluster, haproxy))
    }

    /// Reads the configuration of a machine's `HAProxy`. The one that packages install has no servers, so it does not count.
    fn haproxy(&mut self, mut machine: Node) -> Option<FoundHaproxy> {
        let (file, mut config) = match haproxy_config(&machine) {
            Ok(found) => found?,
            Err(why) => {
                self.unknown.push(why);
                return None;
            }
        };
        let hosts = config.sections.iter_mut().flat_map(|section| section.servers.values_mut());
        let mut servers = Vec::new();
        for host in hosts {
            let address: Option<IpAddr> = host.parse().ok();
            let address = address.or_else(|| address_of(&machine.transport, host));
            if let Some(address) = address {
                *host = address.to_string();
                servers.push(address);
            }
        }
        if servers.is_empty() {
            return None;
        }
        if machine.address.is_loopback() {
            let own = within(&machine.transport, || servers.into_iter().find_map(address_towards));
            machine.address = own.ok().flatten().unwrap_or(machine.address);
        }
        Some(FoundHaproxy { machine, file, config })
    }

    /// Adds what Patroni's configuration says about the node on which Patroni runs.
    fn describe_node(&mut self, node: &mut Node, config: &PatroniConfig) {
        let rest = config.text("restapi.connect_address").or_else(|| config.text("restapi.listen"));
        let postgres = config.text("postgresql.connect_address").or_else(|| config.text("postgresql.listen"));
        if let Some(address) = postgres.as_deref().and_then(|host| resolve(&node.transport, host)) {
            (node.address, node.postgres_port) = (address.ip(), address.port());
        }
        let listen = config.text("restapi.listen").and_then(|host| host.parse::<SocketAddr>().ok());
        let connect = rest.as_deref().and_then(|host| resolve_beside(node.address, &node.transport, host));
        // Debian's `/etc/hosts` gives a host's own name a loopback address, and Patroni may not answer there.
        let mut usable = [connect, listen].into_iter().flatten().map(|address| address.ip());
        node.rest_address = usable.find(|address| !address.is_loopback() && !address.is_unspecified());
        if let Some(port) = rest.as_deref().and_then(port_of) {
            node.rest_port = port;
        }
        node.data_dir = config.text("postgresql.data_dir").map(PathBuf::from);
        node.socket_dir = node.data_dir.as_ref().and_then(|folder| socket_dir(&node.transport, folder));
        if node.socket_dir.is_none() {
            self.unknown.push(format!(
                "where PostgreSQL on {} has its Unix socket: `postmaster.pid` in its data directory does not say so",
                node.name
            ));
        }
        let process = Process::of(Server::Patroni, node).ok();
        // Without `log.dir`, Patroni writes its log to stderr, which leads to a file or to systemd.
        let file = || fs::read_link(format!("/proc/{}/fd/2", process.as_ref()?.pid())).ok();
        let file = || file().filter(|file| file.is_file()).map(LogLocation::File);
        let unit = || process.as_ref().and_then(unit_of).map(LogLocation::Journal);
        node.patroni_log = match config.text("log.dir") {
            Some(folder) => Some(LogLocation::File(Path::new(&folder).join("patroni.log"))),
            None if matches!(node.transport, Target::Container(_)) => None,
            None => file().or_else(unit),
        };
        if node.patroni_log.is_none() {
            self.unknown.push(format!("where Patroni on {} writes its log", node.name));
        }
    }

    /// Looks for what observers need, and asks Patroni for the members and the settings that all share, and etcd for its members.
    async fn ask(&mut self, cluster: &mut Inventory, config: &PatroniConfig) {
        if let Some(own) = cluster.nodes.first_mut()
            && let Ok(patroni) = Process::of(Server::Patroni, own)
        {
            observe::find(own, patroni.pid()).await;
        }
        let access = Access::of(cluster);
        self.unknown.extend(access.troubles.iter().cloned());
        let api = access.rest(&cluster.nodes[0]);
        let mut refusals = Vec::new();
        let mut answer = async |path| {
            let why = match get_within(PATIENCE, &api, path).await {
                Ok((status, body)) => match serde_json::from_slice::<Map<String, Value>>(&body) {
                    Ok(answer) => return Some(answer),
                    Err(_) => format!("status {status}"),
                },
                Err(why) => why,
            };
            refusals.push(format!("{}: {why}", api.url(path)));
            None
        };
        let about = answer("/patroni").await.unwrap_or_default();
        let dynamic = answer("/config").await;
        let members = answer("/cluster").await;
        if dynamic.is_some() && members.is_some() {
            self.unknown.extend(refusals);
        } else {
            // All requests most often fail for the same reason.
            self.refusal = refusals.into_iter().next();
            self.peers = self.peers_of(&cluster.nodes[0], &access).await;
        }
        let members = members.unwrap_or_default();
        let version = PatroniSetup::version_in(&about);
        let own = &cluster.nodes[0];
        let patroni = Process::of(Server::Patroni, own).ok();
        let watchdog = watchdog(config)
            .and_then(|device| path_on(&own.transport, &device).ok())
            .zip(patroni)
            .is_some_and(|(device, patroni)| can_write(patroni.pid(), &device));
        cluster.patroni =
            PatroniSetup { watchdog: Some(watchdog), ..setup(config, version, dynamic.as_ref()) };
        if let Some(dynamic) = &dynamic {
            cluster.timings = Timings::DEFAULT.configured(dynamic);
            cluster.patroni.standby_cluster = self.sources(&cluster.nodes[0].transport, dynamic);
            match physical_slots(&cluster.nodes[0], &access).await {
                Ok(slots) => {
                    self.slots = slots.into_iter().filter(|slot| !is_configured(dynamic, slot)).collect();
                }
                Err(why) => {
                    self.unknown.push(format!("the replication slots of {}: {why}", cluster.nodes[0].name));
                }
            }
        }
        let members: Vec<_> =
            members.get("members").and_then(Value::as_array).into_iter().flatten().collect();
        for member in &members {
            cluster.patroni.tag(member["name"].as_str().unwrap_or_default(), &member["tags"]);
        }
        let place = cluster.nodes[0].transport.clone();
        for member in members.into_iter().filter_map(|listed| member(&place, listed)) {
            match cluster.nodes.iter_mut().find(|node| node.name == member.name) {
                Some(own) if member.address.is_loopback() && !own.address.is_loopback() => {}
                Some(own) => own.address = member.address,
                None => cluster.nodes.push(member),
            }
        }
        let peer = cluster.nodes.iter().find(|node| !node.address.is_loopback());
        let towards_peer = peer.and_then(|peer| address_towards(peer.address));
        if let Some(own) = cluster.nodes.first_mut()
            && own.address.is_loopback()
        {
            own.address = towards_peer.or(own.rest_address).unwrap_or(own.address);
        }
        self.pgbouncer = observe::pgbouncer_of(&cluster.nodes[0]).await;
        if config.has("etcd3") {
            cluster.etcd = self.etcd(cluster, config).await;
        }
    }

    /// Returns the addresses of the servers with which a node's PostgreSQL replicates.
    async fn peers_of(&mut self, node: &Node, access: &Access) -> Vec<IpAddr> {
        let hosts = replication_peers(node, access).await.unwrap_or_else(|why| {
            self.unknown.push(format!("with which servers PostgreSQL on {} replicates: {why}", node.name));
            Vec::new()
        });
        let addresses = hosts.iter().filter_map(|host| address_of(&node.transport, host));
        addresses.filter(|address| !address.is_loopback()).collect()
    }

    /// Returns the addresses of the servers that a standby cluster replays, or `None` if it is no standby cluster.
    fn sources(&mut self, place: &Target, dynamic: &Map<String, Value>) -> Option<Vec<IpAddr>> {
        let mut addresses = Vec::new();
        for host in replayed_hosts(dynamic)? {
            match address_of(place, host) {
                Some(address) => addresses.push(address),
                None => self.unknown.push(format!(
                    "the address of {host}, which this standby cluster replays: add it to `standby_cluster` in [patroni]"
                )),
            }
        }
        Some(addresses)
    }

    /// Returns etcd's endpoints by their addresses, and its machines that are not nodes. The members know each other's addresses and names.
    async fn etcd(&mut self, cluster: &Inventory, config: &PatroniConfig) -> EtcdEndpoints {
        let own = &cluster.nodes[0];
        let named = endpoints_of(config);
        let (reachable, urls) = addressed(own, &named);
        if reachable && apart(&cluster.nodes, &urls, &[]).is_empty() {
            return EtcdEndpoints::at(urls);
        }
        let asked = Inventory { etcd: EtcdEndpoints::at(named), ..cluster.clone() };
        let mut members = Err("Patroni's configuration names no endpoint".to_owned());
        // The certificates depend on whether an endpoint is served by HTTPS.
        for etcd in gateways(&asked, &Access::of(&asked)).unwrap_or_default() {
            members = etcd.members().await.map_err(|why| why.to_string());
            if members.is_ok() {
                break;
            }
        }
        let mut members = members.unwrap_or_else(|why| {
            self.unknown.push(format!("the members of etcd: {why}"));
            Vec::new()
        });
        let all: Vec<String> = members.iter().flat_map(|member| member.urls.clone()).collect();
        let endpoints = if reachable { urls } else { addressed(own, &all).1 };
        for member in &mut members {
            member.urls = addressed(own, &member.urls).1;
        }
        EtcdEndpoints { on: apart(&cluster.nodes, &endpoints, &members), ..EtcdEndpoints::at(endpoints) }
    }
}

/// Returns whether Patroni's dynamic configuration names a replication slot. Then it belongs to another program, such as one that archives
/// WAL. Patroni removes every other slot that belongs to no member.
fn is_configured(dynamic: &Map<String, Value>, slot: &str) -> bool {
    let mut ignored = dynamic.get("ignore_slots").and_then(Value::as_array).into_iter().flatten();
    dynamic.get("slots").is_some_and(|slots| slots.get(slot).is_some())
        || ignored.any(|one| one["name"] == *slot)
}

/// Returns the settings that decide how Patroni reacts to a fault.
fn setup(
    config: &PatroniConfig,
    version: Option<&str>,
    dynamic: Option<&Map<String, Value>>,
) -> PatroniSetup {
    let key = "postgresql.use_unix_socket";
    let shared = |dynamic: &Map<String, Value>| {
        let postgres = dynamic.get("postgresql").and_then(Value::as_object);
        postgres.is_some_and(|postgres| is_on(postgres, "use_unix_socket"))
    };
    // The node's own configuration takes precedence over the dynamic one.
    let inside = config.text(key).map(|_| config.flag(key)).or_else(|| dynamic.map(shared));
    let store = STORES.iter().find(|(section, _)| config.has(section));
    // `[etcd]` has the ports of etcd 3.
    let with_ports = store.filter(|(_, store)| *store != Store::Etcd3);
    let known = PatroniSetup {
        version: version.map(str::to_owned),
        local: inside.map(|inside| if inside { LocalConnection::Socket } else { LocalConnection::Tcp }),
        https: config.text("restapi.certfile").is_some(),
        store: store.map(|(_, store)| *store),
        store_ports: with_ports.map(|(section, _)| store_ports(config, section)).unwrap_or_default(),
        log_level: config.text("log.level"),
        ..PatroniSetup::default()
    };
    match dynamic {
        Some(dynamic) => known.configured(dynamic),
        None => known,
    }
}

/// Returns the watchdog that Patroni uses if it can.
fn watchdog(config: &PatroniConfig) -> Option<PathBuf> {
    let off = config.text("watchdog.mode").is_some_and(|mode| ["off", "false"].contains(&&*mode));
    let device = config.text("watchdog.device").unwrap_or_else(|| "/dev/watchdog".to_owned());
    (!off).then(|| device.into())
}

/// Returns whether a process can write to a file. On most hosts, only root can write to `/dev/watchdog`, and Patroni then works without it.
fn can_write(pid: u32, file: &Path) -> bool {
    let ids = |key| ids_of(pid, key).unwrap_or_default();
    let Ok(file) = fs::metadata(file) else { return false };
    let groups = [ids("Gid:"), ids("Groups:")].concat();
    // The second one is the effective user.
    ids("Uid:")
        .get(1)
        .is_some_and(|user| file.mode() & right_to_write(*user, &groups, file.uid(), file.gid()) != 0)
}

/// Returns the bits of a file's mode that let this user write to it.
fn right_to_write(user: u32, groups: &[u32], owner: u32, group: u32) -> u32 {
    match user {
        0 => 0o222,
        _ if user == owner => 0o200,
        _ if groups.contains(&group) => 0o020,
        _ => 0o002,
    }
}

/// Reads a member from `GET /cluster`, as the node at `place` lists it. The list does not say how netsplit can enter the member.
fn member(place: &Target, value: &Value) -> Option<Node> {
    let (name, host) = (value["name"].as_str()?, value["host"].as_str()?);
    let address = resolve(place, &format!("{host}:{}", value["port"].as_u64().unwrap_or(5432)))?;
    let mut node = Node::new(name, Target::Local, address.ip());
    node.postgres_port = address.port();
    let api = value["api_url"].as_str().and_then(|url| url.split('/').nth(2));
    if let Some(port) = api.and_then(port_of) {
        node.rest_port = port;
    }
    let api = api.and_then(|host| resolve_beside(node.address, place, host)).map(|address| address.ip());
    node.rest_address = api.filter(|address| !address.is_loopback());
    Some(node)
}

/// Returns the folder of the Unix socket, which is the fifth line of `postmaster.pid`.
fn socket_dir(target: &Target, data_dir: &Path) -> Option<PathBuf> {
    let text = fs::read_to_string(path_on(target, &data_dir.join("postmaster.pid")).ok()?).ok()?;
    text.lines().nth(4).filter(|folder| !folder.is_empty()).map(PathBuf::from)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_as_patroni_lists_it() {
        let listed = serde_json::json!({
            "name": "db1", "role": "leader", "state": "running", "host": "10.0.0.1", "port": 5433,
            "api_url": "https://10.1.0.1:8009/patroni"
        });
        let node = member(&Target::Local, &listed).expect("a member");
        assert_eq!((node.name.as_str(), node.postgres_port, node.rest_port), ("db1", 5433, 8009));
        assert_eq!(node.addresses().collect::<Vec<_>>(), [[10, 0, 0, 1], [10, 1, 0, 1]].map(IpAddr::from));
        // A member that has not started yet has no address.
        let stopped = serde_json::json!({"name": "db2", "role": "replica", "state": "stopped"});
        assert_eq!(member(&Target::Local, &stopped), None);
    }

    #[test]
    fn a_slot_that_the_configuration_names_belongs_to_no_member() {
        let dynamic = serde_json::json!({
            "slots": {"archive": {"type": "physical"}},
            "ignore_slots": [{"type": "logical"}, {"name": "backup", "type": "physical"}]
        });
        let dynamic = dynamic.as_object().expect("a configuration");
        for (slot, expected) in [("archive", true), ("backup", true), ("db1", false)] {
            assert_eq!(is_configured(dynamic, slot), expected, "{slot}");
            assert!(!is_configured(&Map::new(), slot), "{slot}");
        }
    }

    #[test]
    fn a_watchdog_counts_if_patroni_can_write_to_it() {
        let device = watchdog(&PatroniConfig::parsed("x: 1", &[]));
        assert_eq!(device.as_deref(), Some(Path::new("/dev/watchdog")));
        let own = std::process::id();
        assert!(can_write(own, Path::new("/dev/null")) && !can_write(own, Path::new("/dev/none")));
        for (user, groups, bits) in
            [(0, &[0][..], 0o222), (101, &[104], 0o002), (101, &[104, 10], 0o020), (7, &[10], 0o200)]
        {
            assert_eq!(right_to_write(user, groups, 7, 10), bits, "{user} {groups:?}");
        }
    }

    #[test]
    fn settings_that_decide_what_a_fault_leads_to() {
        let config = PatroniConfig::parsed("postgresql: {use_unix_socket: on}\nwatchdog: {mode: off}", &[]);
        let dynamic = serde_json::json!({
            "failsafe_mode": true, "synchronous_mode": "quorum", "synchronous_mode_strict": true,
            "master_start_timeout": 0
        });
        let read = setup(&config, Some("4.1.5"), dynamic.as_object());
        assert_eq!(
            (read.local, read.failsafe, read.synchronous, watchdog(&config)),
            (Some(LocalConnection::Socket), Some(true), Some(true), None)
        );
        assert_eq!((read.primary_start_timeout, read.synchronous_strict), (Some(0), Some(true)));
        assert_eq!(setup(&config, None, None).failsafe, None);
        let socket = serde_json::json!({"postgresql": {"use_unix_socket": true}});
        for (own, dynamic, local) in [
            ("x: 1", &socket, Some(LocalConnection::Socket)),
            ("postgresql: {use_unix_socket: false}", &socket, Some(LocalConnection::Tcp)),
            ("x: 1", &serde_json::json!({}), Some(LocalConnection::Tcp)),
            ("x: 1", &Value::Null, None),
        ] {
            let own = PatroniConfig::parsed(own, &[]);
            assert_eq!(setup(&own, None, dynamic.as_object()).local, local, "{dynamic}");
        }
        for (own, store, ports) in [
            ("etcd3: {host: 'x:2389'}", Some(Store::Etcd3), &[][..]),
            ("consul: {host: '127.0.0.1:8501'}", Some(Store::Consul), &[8501]),
            ("consul: {url: 'https://x:8502/'}", Some(Store::Consul), &[8502]),
            ("zookeeper: {hosts: ['x:2182', 'y:2183', z]}", Some(Store::Zookeeper), &[2182, 2183]),
            ("exhibitor: {hosts: [x], port: 8181}", Some(Store::Zookeeper), &[8181]),
            ("raft: {self_addr: 'x:5010', partner_addrs: ['y:5011']}", Some(Store::Raft), &[5010, 5011]),
            ("kubernetes: {}", Some(Store::Kubernetes), &[]),
            ("x: 1", None, &[]),
        ] {
            let read = setup(&PatroniConfig::parsed(own, &[]), None, None);
            assert_eq!((read.store, read.store_ports), (store, ports.iter().copied().collect()), "{own}");
        }
        assert_eq!(namespace(&PatroniConfig::parsed("namespace: /db/", &[])), "/db/");
        assert_eq!(namespace(&PatroniConfig::parsed("x: 1", &[])), "/service/");
    }
}
