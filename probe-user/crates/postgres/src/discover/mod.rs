//! Finds out what an inventory needs: from the Patroni that runs at a target, its configuration and its REST API.

pub(crate) mod endpoints;
pub(crate) mod haproxy;
pub(crate) mod machine;
mod node;
mod pod;
pub(crate) mod setup;
mod virtual_address;

use std::{
    net::{IpAddr, SocketAddr},
    time::Duration,
};

use serde_json::{Map, Value};

use crate::{
    access::Access,
    observe::{
        postgres::{
            inside::{physical_slots, replication_peers},
            pgbouncer,
        },
        reach::get_within,
    },
    postmaster::socket_dir,
};
use endpoints::{etcd, other_store, port_of, with_port};
use haproxy::haproxies;
use netsplit_base::{errors::in_a_line, threads::at_once};
use netsplit_cut::cut::own_connections;
use netsplit_host::{
    NamespaceError, PatroniConfig, Process, address_towards, block_on, is_own, names_of, names_of_containers,
    path_on, resolve, resolve_beside, within,
};
use netsplit_protocol::agent::{
    Discovered, FoundHaproxy, FoundInPod, FoundPatroni, FoundPgbouncer, PatroniChoice, RefusalReason, Refused,
};
use netsplit_spec::{
    cluster::{Inventory, Node, PatroniSetup, Protected, Server, Store, Target, Timings, replayed_hosts},
    endpoint::HttpEndpoint,
};
use node::{patroni_log, set_host_names, set_postgres_address, set_rest_address};
use setup::{can_write, namespace, setup, watchdog};
use virtual_address::{HostAddresses, MovableAddresses};

/// How long Patroni may take to answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// Describes the cluster as the Patroni at this target knows it, and the target's `HAProxy`. If no Patroni fits the choice, or several do,
/// describes only the machine.
pub fn discover(target: &Target, choice: &PatroniChoice) -> Result<Discovered, Refused> {
    let host = rustix::system::uname().nodename().to_string_lossy().into_owned();
    let mut node = Node::new(&host, target.clone(), IpAddr::from([127, 0, 0, 1]));
    let mut found = Discovery::default();
    let processes = Process::all(Server::Patroni, &node)
        .map_err(|error| Refused::because(RefusalReason::Request, &error))?;
    let (mut configs, mut unreadable) = (Vec::new(), Vec::new());
    for process in &processes {
        match PatroniConfig::of_process(process, &node) {
            Ok(config) => configs.push(config),
            Err(error) => unreadable.push(error),
        }
    }
    found.patronis = configs.iter().map(|config| patroni_of(config, &host)).collect();
    let own = match choice.among(&found.patronis)[..] {
        [own] => own.clone(),
        [] if !unreadable.is_empty() => return Err(Refused::because(RefusalReason::Request, &unreadable[0])),
        [] if found.patronis.is_empty() && target.pod().is_some() => {
            return Ok(found.pod_without_patroni(node));
        }
        _ => return found.other_machine(node),
    };
    found
        .unknown
        .extend(unreadable.iter().map(|error| format!("another Patroni on {host}: {}", in_a_line(error))));
    let config = configs.swap_remove(found.patronis.iter().position(|one| *one == own).unwrap_or_default());
    found.foreign =
        configs.iter().filter_map(|other| postgres_of(target, other)).map(|other| other.ip()).collect();
    // From here on, these paths select the process.
    (node.name, node.patroni_config, node.data_dir) = (own.name, own.config, own.data_dir);
    found.describe_node(&mut node, &config);
    let in_pod = target.pod().map(|_| pod::at_own_address(&mut node, &config));
    let mut cluster = Inventory {
        namespace: namespace(&config),
        citus_group: own.citus_group,
        patroni: setup(&config, None, None),
        ..Inventory::new(&own.scope, Timings::DEFAULT, vec![node])
    };
    let place = |error: NamespaceError| Refused::because(RefusalReason::Namespace, &error);
    let asked = within(target, || block_on(found.ask(&mut cluster, &config)));
    if let Err(error) = asked.map_err(place)? {
        found.refusal = Some(in_a_line(&error));
    }
    if let Some(address) = in_pod {
        cluster.nodes[0].address = address;
        found.describe_pod(&cluster, Some(&config));
    }
    let haproxies = haproxies(&cluster.nodes[0], &mut found.unknown);
    Ok(found.described(target, cluster, haproxies))
}

/// Describes only the addresses of a target, and the way to it.
pub fn discover_machine(target: &Target) -> Discovered {
    Discovery::default().described(target, Inventory::new("", Timings::none(), Vec::new()), Vec::new())
}

fn patroni_of(config: &PatroniConfig, host: &str) -> FoundPatroni {
    FoundPatroni {
        scope: config.text("scope").unwrap_or_default(),
        citus_group: config.citus_group(),
        name: config.text("name").unwrap_or_else(|| host.to_owned()),
        config: config.path.clone(),
        data_dir: config.path_in("postgresql.data_dir"),
    }
}

/// Returns where other hosts reach a Patroni's PostgreSQL. `listen` may name several hosts before one port.
fn postgres_of(place: &Target, config: &PatroniConfig) -> Option<SocketAddr> {
    let named = config.text("postgresql.connect_address").or_else(|| config.text("postgresql.listen"))?;
    let named = with_port(&named, 5432);
    let (hosts, port) = named.rsplit_once(':')?;
    let addresses = hosts.split(',').filter_map(|host| resolve(place, &format!("{}:{port}", host.trim())));
    addresses.min_by_key(|address| address.ip().is_loopback())
}

fn way_in(client: SocketAddr, server: SocketAddr) -> Protected {
    Protected { addresses: client.ip().into(), port: Some(server.port()) }
}

/// A search for a cluster from one machine.
#[derive(Default)]
struct Discovery {
    patronis: Vec<FoundPatroni>,
    /// The addresses of the machine's other Patronis.
    foreign: Vec<IpAddr>,
    /// The replication slots of members.
    slots: Vec<String>,
    /// The servers with which PostgreSQL replicates, if Patroni's REST API does not list the members.
    peers: Vec<IpAddr>,
    pgbouncer: Option<FoundPgbouncer>,
    pod: FoundInPod,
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

/// Returns the addresses by which the cluster knows the searched machine: those of its node, or else those of its `HAProxy`.
fn known_addresses(cluster: &Inventory, haproxies: &[FoundHaproxy]) -> Vec<IpAddr> {
    match (cluster.nodes.first(), haproxies.first()) {
        (Some(node), _) => node.addresses().collect(),
        (None, Some(haproxy)) => haproxy.machine.addresses().collect(),
        (None, None) => Vec::new(),
    }
}

/// Returns each name of each address. Looks all addresses up at the same time.
fn host_names(addresses: Vec<IpAddr>) -> Vec<(IpAddr, String)> {
    at_once(addresses, |address| {
        names_of(address).into_iter().map(|name| (address, name)).collect::<Vec<_>>()
    })
    .concat()
}

/// Returns the other containers of this machine, if the target is a container.
fn neighbours(target: &Target) -> Vec<Target> {
    let Target::Container(container) = target else { return Vec::new() };
    names_of_containers().into_iter().filter(|name| name != container).map(Target::Container).collect()
}

impl Discovery {
    /// Ends the search, and adds the machine's addresses and the connections by which netsplit has entered it.
    fn described(self, target: &Target, cluster: Inventory, haproxies: Vec<FoundHaproxy>) -> Discovered {
        let known = known_addresses(&cluster, &haproxies);
        let held = HostAddresses::of(target);
        // kubectl does not enter a pod by the pod's network.
        let connections = if target.pod().is_some() { Vec::new() } else { own_connections() };
        let entries = connections.iter().map(|(_, server)| server.ip().to_canonical());
        let movable = MovableAddresses::find(target, &held, &known, entries);

        let others = cluster.nodes.iter().skip(1).chain(&cluster.etcd.on);
        let mut to_name: Vec<IpAddr> = others.map(|machine| machine.address).collect();
        if movable.entry.is_some() {
            // The machine itself needs another name, too, if its target has a virtual address.
            to_name.extend(known.first());
        }
        to_name.extend(&self.peers);
        // Only ssh needs the names of hosts.
        let needs_names = is_own(target) && target.pod().is_none();

        Discovered {
            names: if needs_names { host_names(to_name) } else { Vec::new() },
            cluster,
            patronis: self.patronis,
            haproxies,
            addresses: held.all().filter(|address| !self.foreign.contains(address)).collect(),
            movable_entry: movable.entry,
            way_in: connections.iter().map(|(client, server)| way_in(*client, *server)).collect(),
            neighbours: neighbours(target),
            slots: self.slots,
            peers: self.peers,
            pgbouncer: self.pgbouncer,
            virtual_address: movable.virtual_address,
            pod: self.pod,
            refusal: self.refusal,
            unknown: self.unknown,
        }
    }

    /// Describes a machine that is no node. Fails if it has neither Patroni, nor etcd, nor `HAProxy`.
    fn other_machine(mut self, mut machine: Node) -> Result<Discovered, Refused> {
        if let Target::Container(name) | Target::Netns(name) = &machine.transport {
            machine.name.clone_from(name);
        }
        let has_etcd = Process::all(Server::Etcd, &machine).is_ok_and(|all| !all.is_empty());
        let haproxies = haproxies(&machine, &mut self.unknown);
        let is_known =
            has_etcd || !haproxies.is_empty() || !self.unknown.is_empty() || !self.patronis.is_empty();
        if !is_known && let Err(error) = PatroniConfig::of(&machine) {
            return Err(Refused::because(RefusalReason::Request, &error));
        }
        Ok(self.described(&machine.transport, Inventory::new("", Timings::DEFAULT, Vec::new()), haproxies))
    }

    /// Adds what Patroni's configuration says about the node on which Patroni runs.
    fn describe_node(&mut self, node: &mut Node, config: &PatroniConfig) {
        set_postgres_address(node, config);
        set_rest_address(node, config);
        let published = ["postgresql.connect_address", "restapi.connect_address"].map(|key| config.text(key));
        set_host_names(node, published.iter().flatten().map(String::as_str));
        node.socket_dir = node.data_dir.as_ref().and_then(|folder| socket_dir(&node.transport, folder));
        if node.socket_dir.is_none() {
            self.unknown.push(format!(
                "where PostgreSQL on {} has its Unix socket: `postmaster.pid` in its data directory does not say so",
                node.name
            ));
        }
        node.patroni_log = patroni_log(node, config);
        if node.patroni_log.is_none() {
            self.unknown.push(format!("where Patroni on {} writes its log", node.name));
        }
    }

    /// Looks for what observers need, and asks Patroni for the members and the settings that all share, and etcd for its members.
    async fn ask(&mut self, cluster: &mut Inventory, config: &PatroniConfig) {
        if let Some(own) = cluster.nodes.first_mut()
            && let Ok(patroni) = Process::of(Server::Patroni, own)
        {
            own.pgbouncer = pgbouncer::find(own, patroni.pid()).await;
        }
        let access = Access::of(cluster);
        self.unknown.extend(access.troubles.iter().cloned());
        let api = access.rest(&cluster.nodes[0]);
        let mut refusals = Vec::new();
        let mut answer = async |path| {
            let why = match get_within(ANSWER_TIMEOUT, &api, path).await {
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
            cluster.timings = Timings::in_force(dynamic, version);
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
        self.pgbouncer = pgbouncer::pgbouncer_of(&cluster.nodes[0]).await;
        match cluster.patroni.store {
            None | Some(Store::Kubernetes) => {}
            Some(Store::Etcd3) => cluster.etcd = etcd(cluster, config, &mut self.unknown).await,
            Some(_) => cluster.etcd = other_store(cluster, config, &mut self.unknown).await,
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
}

/// Returns whether Patroni's dynamic configuration names a replication slot. Then it belongs to another program, such as one that archives
/// WAL. Patroni removes every other slot that belongs to no member.
fn is_configured(dynamic: &Map<String, Value>, slot: &str) -> bool {
    let mut ignored = dynamic.get("ignore_slots").and_then(Value::as_array).into_iter().flatten();
    dynamic.get("slots").is_some_and(|slots| slots.get(slot).is_some())
        || ignored.any(|one| one["name"] == *slot)
}

/// Reads a member from `GET /cluster`, as the node at `place` lists it. The list does not say how netsplit can enter the member.
fn member(place: &Target, value: &Value) -> Option<Node> {
    let (name, host) = (value["name"].as_str()?, value["host"].as_str()?);
    let address = resolve(place, &format!("{host}:{}", value["port"].as_u64().unwrap_or(5432)))?;
    let mut node = Node::new(name, Target::Local, address.ip());
    node.postgres_port = address.port();
    let api_url = value["api_url"].as_str().map(HttpEndpoint::parse_configured);
    let api = api_url.filter(|url| url.scheme.is_some()).map(|url| url.host_and_port);
    if let Some(port) = api.and_then(port_of) {
        node.rest_port = port;
    }
    let api = api.and_then(|host| resolve_beside(node.address, place, host)).map(|address| address.ip());
    node.rest_address = api.filter(|address| !address.is_loopback());
    // An IPv6 address has no brackets here.
    set_host_names(
        &mut node,
        [host].into_iter().filter(|host| !host.contains(':')).chain(value["api_url"].as_str()),
    );
    Some(node)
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
    fn the_names_of_a_member_are_kept_for_its_certificates() {
        for (endpoints, names) in [
            (["db1.example:5432", "https://me:x@db1.example:8008/patroni"], &["db1.example"][..]),
            (["a.example", "b.example:8008"], &["a.example", "b.example"]),
            (["10.0.0.1:5432", "[fd00::1]:8008"], &[]),
            (["db1:5432", "localhost:8008"], &[]),
        ] {
            let mut node = Node::new("db1", Target::Local, [10, 0, 0, 1].into());
            set_host_names(&mut node, endpoints);
            assert_eq!(node.host_names, names);
        }
    }

    #[test]
    fn a_login_is_no_part_of_the_host_of_the_rest_api() {
        let listed = serde_json::json!({
            "name": "db1", "host": "10.0.0.1", "api_url": "https://me:se/c@ret@10.1.0.1:8009/patroni"
        });
        let node = member(&Target::Local, &listed).expect("a member");
        assert_eq!((node.rest_address, node.rest_port), (Some([10, 1, 0, 1].into()), 8009));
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
}
