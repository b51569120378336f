//! Searches for a described system among fake hosts.

use std::time::Duration;

use super::*;
use crate::discover::{self, context::Hosts};
use netsplit_protocol::{
    agent::{Agent, Answer, StopCheck},
    paths::{Arrival, Handshake, Outcome},
};
use netsplit_spec::system::SystemFile;

const FENCING: &str = "kind = 'postgres'\nfencing = true\nfenced = 'true'\nports = { postgres = 5432 }";

/// The hosts `ssh:h1`, `ssh:h2` and so on, and this machine.
#[derive(Clone)]
struct FakeHosts {
    hosts: Vec<FoundMachine>,
    here: FoundMachine,
    connection: Outcome,
    login: Outcome,
}

impl Agent for FakeHosts {
    fn ask(&self, request: Request, _: &StopCheck<'_>) -> Result<Answer, Refused> {
        match request {
            Request::DiscoverMachine(asked) => {
                let place = (0..self.hosts.len()).find(|place| target(*place) == asked);
                Ok(Answer::FoundMachine(Box::new(
                    place.map_or(&self.here, |place| &self.hosts[place]).clone(),
                )))
            }
            Request::TryPaths { attempts, .. } => {
                let outcomes = attempts.iter().map(|attempt| match &attempt.handshake {
                    Handshake::WholeLogin { password: None, .. } => vec![self.login.clone().into()],
                    _ => vec![self.connection.clone().into()],
                });
                Ok(Answer::Tried(outcomes.collect()))
            }
            _ => panic!("unexpected: {request:?}"),
        }
    }
}

impl Hosts for FakeHosts {
    fn known(&self, _: &Target, _: Option<&Inventory>) -> Result<Box<dyn Agent>, Refused> {
        Ok(Box::new(self.clone()))
    }

    fn guessed(&self, target: &Target, _: &mut Duration) -> Result<Box<dyn Agent>, Refused> {
        self.known(target, None)
    }

    fn here(&self, _: &Inventory) -> Box<dyn Agent> {
        Box::new(self.clone())
    }
}

impl FakeHosts {
    /// Each text has the addresses of a host. The first host is the primary.
    fn new(addresses: &[&str]) -> Self {
        let mut hosts: Vec<_> = addresses.iter().copied().map(machine).collect();
        for (place, host) in hosts.iter_mut().enumerate() {
            host.host_name = Some(format!("db{}.example.com", place + 1));
            host.postgres =
                vec![FoundPostgres { port: 5433, socket_dir: Some("/tmp".into()), is_primary: place == 0 }];
        }
        Self {
            hosts,
            here: machine("10.0.0.30"),
            connection: Outcome::Open,
            login: Outcome::Arrived(Arrival::default()),
        }
    }

    /// Returns the inventory, and what was not found out.
    fn discover(&self, keys: &str, old: Option<&Inventory>) -> (Inventory, String) {
        let system = SystemFile::parse_for_either(&format!("[system]\nfailover = '5s'\n{keys}"), "s.toml")
            .unwrap()
            .system;
        let query = Query {
            targets: (0..self.hosts.len()).rev().map(target).map(Named::Target).collect(),
            system: Some(DescribedSystem { file: "s.toml".into(), system }),
            ..Query::default()
        };
        let found = discover::find(&query, old.cloned(), &Context { hosts: self, notify: &|_| () }).unwrap();
        (Inventory::parse(&found.inventory, "found.toml").unwrap(), found.unknown.join("\n"))
    }
}

fn target(place: usize) -> Target {
    format!("ssh:h{}", place + 1).parse().unwrap()
}

/// A `+` marks an added address, and a `=` the one that the host's name leads to.
fn machine(addresses: &str) -> FoundMachine {
    let mut machine = FoundMachine::default();
    for word in addresses.split_whitespace() {
        let address = word.trim_start_matches(['+', '=']).parse().unwrap();
        machine.addresses.push(address);
        if word.starts_with('+') {
            machine.added.push(address);
        } else if word.starts_with('=') {
            machine.named = Some(address);
        }
    }
    machine
}

fn nodes(cluster: &Inventory) -> String {
    listed(cluster.nodes.iter().map(|node| format!("{} {}", node.name, node.address)), ", ")
}

#[test]
fn plain_hosts_make_an_inventory_of_only_nodes() {
    let find = |addresses: &[&str], places: &[usize]| {
        let targets = places.iter().copied().map(target).map(Named::Target).collect();
        let query = Query { targets, is_plain: true, ..Query::default() };
        discover::find(&query, None, &Context { hosts: &FakeHosts::new(addresses), notify: &|_| () })
    };
    let found = find(&["127.0.0.1 10.0.0.1", "10.0.0.2"], &[1, 0, 1]).unwrap();
    let cluster = Inventory::parse(&found.inventory, "found.toml").unwrap();
    assert_eq!(nodes(&cluster), "h1 10.0.0.1, h2 10.0.0.2");
    assert_eq!(cluster.why_no_roles(), Some("the inventory has only nodes"));
    assert_eq!((found.summary.as_str(), found.unknown.len()), ("h1 at 10.0.0.1, h2 at 10.0.0.2", 0));
    for word in ["[timings]", "[patroni]", "postgres", "observer"] {
        assert!(!found.inventory.contains(word), "{word}: {}", found.inventory);
    }
    let error = find(&["10.0.0.1", "10.0.0.2", "10.0.0.2"], &[0, 1, 2]).unwrap_err();
    assert_eq!(error.to_string(), "ssh:h2 has no address that the other targets lack");
}

#[test]
fn targets_with_the_same_short_name_get_long_ones() {
    let targets =
        ["ssh:db.east", "ssh:db.west", "ssh:localhost:2201", "ssh:localhost:2202", "ssh:dba@web.east"];
    let targets = targets.iter().map(|target| Named::Target(target.parse().unwrap())).collect();
    let context = Context { hosts: &FakeHosts::new(&[]), notify: &|_| () };
    let query = Query { targets, ..Query::default() };
    let machines = ask_all(&query, &[], &mut DiscoveredCluster::default(), &context).unwrap();
    let names: Vec<_> = machines.iter().map(|machine| machine.name.as_str()).collect();
    assert_eq!(names, ["db-east", "db-west", "localhost-2201", "localhost-2202", "web"]);
}

#[test]
fn each_target_with_an_address_of_its_own_is_a_node() {
    let hosts = FakeHosts::new(&[
        "127.0.0.1 172.17.0.1 192.168.7.9 10.0.0.1 fe80::1 fd00::1",
        "127.0.0.1 172.17.0.1 10.0.0.2",
        "::1 fe80::3 fd00::3",
        "127.0.0.1",
        "10.0.0.5 =10.9.0.5",
    ]);
    let (cluster, unknown) = hosts.discover("kind = 'commands'", None);
    assert_eq!(nodes(&cluster), "h1 10.0.0.1, h2 10.0.0.2, h3 fd00::3, h5 10.9.0.5");
    assert!(unknown.ends_with("reach h1 at 10.0.0.1: it also has 192.168.7.9"), "{unknown}");
    assert_eq!(cluster.observer, None);
}

#[test]
fn the_inventory_of_a_cluster_that_fences_needs_no_editing() {
    // The virtual address is nearer to the other node.
    let (cluster, unknown) = FakeHosts::new(&["10.0.0.9 +10.0.0.3", "10.0.0.2"]).discover(FENCING, None);
    assert_eq!((nodes(&cluster).as_str(), unknown.as_str()), ("db1 10.0.0.9, db2 10.0.0.2", ""));
    assert_eq!(cluster.virtual_address, Some([10, 0, 0, 3].into()));
    assert_eq!(cluster.written_to(), "host=10.0.0.3 port=5433");
    assert_eq!([cluster.observed_from(), cluster.written_from()], [&Target::Local; 2]);
    assert_eq!(cluster.nodes[1].socket_dir, Some("/tmp".into()));
    assert_eq!(listed(cluster.system.unwrap().ports.values(), " "), "5433");
}

#[test]
fn hosts_with_one_name_are_named_after_their_targets() {
    let mut hosts = FakeHosts::new(&["10.0.0.1", "10.0.0.2", "10.0.0.3"]);
    hosts.hosts[0].host_name = Some("db2".to_owned());
    assert_eq!(hosts.discover(FENCING, None).0.names(), ["db3", "h1", "h2"]);
}

#[test]
fn an_uncertain_virtual_address_is_not_taken() {
    for (addresses, expected) in [
        (["10.0.0.1", "10.0.0.2"], "no node has a second address"),
        (["10.0.0.1", "10.0.0.2 +10.0.0.51"], "it may be 10.0.0.51 on db2."),
        (["10.0.0.1 +10.0.0.50", "10.0.0.2 +10.0.0.51"], "it may be 10.0.0.51 on db2 or 10.0.0.50 on db1."),
    ] {
        let (cluster, unknown) = FakeHosts::new(&addresses).discover(FENCING, None);
        assert!(unknown.starts_with(&format!("the virtual address: {expected}")), "{unknown}");
        assert_eq!(nodes(&cluster), "db1 10.0.0.1, db2 10.0.0.2");
        assert_eq!((cluster.virtual_address, cluster.client), (None, None));
    }
}

#[test]
fn what_the_operator_has_to_fill_in_is_named() {
    let good = FakeHosts::new(&["10.0.0.1 +10.0.0.50", "10.0.0.2"]);
    let mut by_virtual_address = good.clone();
    by_virtual_address.hosts[0].entry = Some([10, 0, 0, 50].into());
    for (hosts, expected, has_observer) in [
        (FakeHosts { here: machine("10.0.0.2"), ..good.clone() }, "this machine is the node db2", false),
        (FakeHosts { connection: Outcome::Silence, ..good.clone() }, "does not reach db1 at 10.0.0.1", false),
        (FakeHosts { login: Outcome::Denied(String::new()), ..good }, "fill in [postgres]", true),
        (by_virtual_address, "ssh:h1 leads to the virtual address", true),
    ] {
        let (cluster, unknown) = hosts.discover(FENCING, None);
        assert!(unknown.contains(expected), "{unknown}");
        assert_eq!(cluster.observer.is_some(), has_observer, "{expected}");
    }
}

#[test]
fn the_operators_observer_is_kept() {
    let hosts = FakeHosts::new(&["10.0.0.1 +10.0.0.50", "10.0.0.2"]);
    let mut old = hosts.discover(FENCING, None).0;
    old.observer.as_mut().unwrap().transport = "ssh:app".parse().unwrap();
    assert_eq!(hosts.discover(FENCING, Some(&old)).0.observer, old.observer);
}
