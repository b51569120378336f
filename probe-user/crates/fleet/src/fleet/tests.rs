use std::{
    collections::BTreeMap,
    sync::{
        Barrier, Condvar,
        atomic::{AtomicBool, Ordering},
        mpsc,
    },
    thread,
};

use jiff::Timestamp;

use super::*;
use crate::members::Connected;
use netsplit_base::clock::BootInstant;
use netsplit_protocol::{
    agent::{Reservation, Scripts, Watching, WhenBusy},
    cut::{BackendChoice, Cut, CutId, CutRequest, TcFlavour},
    events::{ClockOffset, Trouble},
};
use netsplit_spec::{
    clients::ClusterIdentity,
    cluster::{Client, HaproxyEndpoints, Observer, Timings},
    policy::{NodePlan, Plan},
};

/// Returns a member for a host whose agent runs in this process.
fn on(host: &str, agent: impl Agent + Send + 'static) -> FleetMember {
    FleetMember { host: Some(Target::Ssh(host.parse().unwrap())), ..FleetMember::here(agent) }
}

fn node(name: &str, transport: &str, last: u8) -> Node {
    Node::new(name, transport.parse().unwrap(), [10, 0, 0, last].into())
}

struct Idle;

impl Agent for Idle {
    fn ask(&self, _: Request, _: &StopCheck<'_>) -> Result<Answer, Refused> {
        Ok(Answer::Done)
    }
}

/// An agent whose Patroni answers requests with this status.
struct Patroni {
    node: &'static str,
    status: Option<u16>,
    was_asked: AtomicBool,
}

impl Agent for Patroni {
    fn ask(&self, request: Request, _: &StopCheck<'_>) -> Result<Answer, Refused> {
        match request {
            // The agent of pg1 had switched maintenance mode on. It says so only once.
            Request::PutBack if self.node == "pg1" && !self.was_asked.swap(true, Ordering::Relaxed) => {
                let left = LeftBehind::in_maintenance("maintenance mode may still be on".to_owned(), "main");
                Ok(Answer::PutBack(PutBack { failed: vec![left], ..PutBack::default() }))
            }
            Request::PutBack | Request::LeftBehind { undo: false } => Ok(Answer::PutBack(PutBack::default())),
            Request::EndMaintenance => Ok(Answer::PutBack(match self.status {
                Some(200) => {
                    PutBack { done: vec!["maintenance mode is off again".to_owned()], ..PutBack::default() }
                }
                other => {
                    let left = LeftBehind::in_maintenance(format!("{other:?}"), "main");
                    PutBack { failed: vec![left], ..PutBack::default() }
                }
            })),
            other => panic!("{other:?}"),
        }
    }
}

#[test]
fn any_host_can_switch_maintenance_mode_off() {
    let hosts = [("pg1", "db1"), ("pg2", "db2"), ("pg3", "db3")];
    let nodes = vec![node("pg1", "ssh:db1", 1), node("pg2", "ssh:db2", 2), node("pg3", "ssh:db3", 3)];
    // Its machine has no Patroni.
    let haproxy = HaproxyEndpoints {
        on: vec![node("lb", "ssh:db4", 4)],
        ..HaproxyEndpoints::at(([10, 0, 0, 4], 5000).into())
    };
    let cluster = Inventory { haproxy: Some(haproxy), ..Inventory::new("main", Timings::DEFAULT, nodes) };
    let done = "maintenance mode is off again";
    let left = "maintenance mode may still be on (db1: None; db2: Some(503); db3: None); fix it with `patronictl resume main`";
    for (statuses, first, second) in [
        ([Some(200), None, None], done, None),
        ([None, Some(503), Some(200)], done, None),
        ([None, Some(503), None], left, Some(left)),
    ] {
        let member = |((node, host), status)| on(host, Patroni { node, status, was_asked: false.into() });
        let members = hosts.into_iter().zip(statuses).map(member);
        let fleet = Fleet::new(members.collect(), Some(&cluster), EventSink::discard());
        for expected in [Some(first), second] {
            let PutBack { done, failed, .. } = fleet.put_back();
            let messages = done.into_iter().chain(failed.iter().map(ToString::to_string));
            assert_eq!(messages.collect::<Vec<_>>(), Vec::from_iter(expected), "{statuses:?}");
        }
    }
}

/// An agent that only says what it was asked to undo. Its host does not answer for the script `lost`.
struct Undoes;

impl Agent for Undoes {
    fn ask(&self, request: Request, _: &StopCheck<'_>) -> Result<Answer, Refused> {
        let done = match request {
            Request::Undo { script, .. } if script.text == "lost" => {
                return Err(Refused::of(RefusalReason::Host, "no answer".to_owned()));
            }
            Request::Undo { script, .. } => script.text,
            _ => "servers".to_owned(),
        };
        Ok(Answer::PutBack(PutBack { done: vec![done], ..PutBack::default() }))
    }
}

#[test]
fn the_scripts_of_all_hosts_run_in_reverse_order_before_any_server_starts() {
    let cluster =
        Inventory::new("main", Timings::DEFAULT, vec![node("pg1", "ssh:db1", 1), node("pg2", "ssh:db2", 2)]);
    let fleet = Fleet::new(vec![on("db1", Undoes), on("db2", Undoes)], Some(&cluster), EventSink::discard());
    for (node, undo) in [("pg1", "a"), ("pg2", "b"), ("pg2", "lost"), ("pg1", "c")] {
        let operation = Operation::Exec(Scripts { exec: "true".to_owned(), undo: Some(undo.to_owned()) });
        fleet
            .act(
                ActionRequest { node: Some(node.to_owned()), timeout: Duration::ZERO, operation },
                TO_THE_END,
            )
            .unwrap();
    }
    assert!(fleet.check_reboot(&fleet.members.0[0], &[]).is_err());
    let PutBack { done, failed, .. } = fleet.put_back();
    assert_eq!(done, ["c", "b", "a", "servers", "servers"]);
    assert_eq!(failed[0].command, "lost");
    assert_eq!(fleet.put_back().done, ["servers", "servers"]);
}

#[test]
fn the_host_of_the_client_cannot_reboot() {
    let node = node("pg1", "ssh:db1", 1);
    let client = Client { connect: "host=db1".to_owned(), from: Some("ssh:app1".parse().unwrap()) };
    let mut cluster =
        Inventory { client: Some(client), ..Inventory::new("main", Timings::DEFAULT, vec![node]) };
    // No client writes to a standby cluster.
    for (standby_cluster, can_reboot) in [(None, false), (Some(Vec::new()), true)] {
        cluster.patroni.standby_cluster = standby_cluster;
        let fleet = Fleet::new(vec![on("db1", Idle), on("app1", Idle)], Some(&cluster), EventSink::discard());
        assert_eq!(fleet.check_reboot(&fleet.members.0[1], &[]).is_ok(), can_reboot);
    }
}

#[test]
fn a_host_can_reboot_when_the_lease_of_its_cut_has_ended() {
    let fleet = Fleet::new(vec![on("db1", Idle)], None, EventSink::discard());
    for (lease, can_reboot) in [(Duration::from_mins(1), false), (Duration::ZERO, true)] {
        let mut held = fleet.cuts.held();
        let cut = held.entry("c0ffee".parse().unwrap()).or_default();
        (cut.parts, cut.deadline) = (vec![0], Some(BootInstant::now() + lease));
        drop(held);
        assert_eq!(fleet.check_reboot(&fleet.members.0[0], &[]).is_ok(), can_reboot);
    }
}

pub(super) fn cut_of<const COUNT: usize>(hosts: [&str; COUNT]) -> CutRequest {
    let node = |host: &str| NodePlan {
        node: host.to_owned(),
        target: format!("ssh:{host}").parse().unwrap(),
        rules: Vec::new(),
    };
    CutRequest {
        id: None,
        plan: Plan { description: String::new(), nodes: hosts.map(node).into() },
        lease: Duration::from_secs(1),
        choice: BackendChoice::default(),
        flavour: TcFlavour::default(),
        cut_own_session: false,
        protect: Vec::new(),
        edges: Vec::new(),
        replaces: None,
    }
}

/// A host that was booted in the order of its name. Only db2 cannot prepare a cut, and another run uses it.
struct FakeHost {
    name: &'static str,
    asked: Arc<Mutex<Vec<String>>>,
}

impl Agent for FakeHost {
    fn ask(&self, request: Request, _: &StopCheck<'_>) -> Result<Answer, Refused> {
        let (what, answer) = match request {
            Request::Prepare(_, WhenBusy::Refuse) if self.name == "db2" => {
                ("prepare", Err(Refused::of(RefusalReason::Host, "no BPF".to_owned())))
            }
            Request::Prepare(cut, WhenBusy::Refuse) => ("prepare", Ok(Answer::Prepared(cut.id.unwrap()))),
            Request::Abandon(_) => ("abandon", Ok(Answer::Done)),
            Request::Arm { at, .. } if at.since(BootInstant::now()) > Duration::from_millis(100) => {
                ("arm later", Ok(Answer::Done))
            }
            Request::Arm { at, .. } => {
                if self.name == "slow" {
                    thread::sleep(at.since(BootInstant::now()) + Duration::from_millis(1));
                }
                ("arm soon", Ok(Answer::Done))
            }
            Request::Commit(id) => {
                let (deadline, nodes, closed_sockets) = (BootInstant::now(), Vec::new(), BTreeMap::new());
                let cut = Cut { id, deadline, in_force: None, clock_error_us: None, nodes, closed_sockets };
                ("commit", Ok(Answer::Cut(cut)))
            }
            Request::Reserve(_) if self.name == "db2" => {
                ("reserve", Err(Refused::of(RefusalReason::Host, "another run is using db2".to_owned())))
            }
            Request::Reserve(_) => ("reserve", Ok(Answer::Done)),
            other => panic!("{other:?}"),
        };
        lock(&self.asked).push(format!("{what} {}", self.name));
        answer
    }
}

impl Connected for FakeHost {
    fn compare_clocks(&self) -> Result<ClockOffset, Refused> {
        thread::sleep(Duration::from_millis(if self.name == "far" { 50 } else { 0 }));
        Ok(ClockOffset::default())
    }

    fn boot(&self) -> String {
        self.name.to_owned()
    }
}

fn fake_hosts<const COUNT: usize>(hosts: [&'static str; COUNT], asked: &Arc<Mutex<Vec<String>>>) -> Fleet {
    recorded_hosts(hosts, asked, EventSink::discard())
}

fn recorded_hosts<const COUNT: usize>(
    hosts: [&'static str; COUNT],
    asked: &Arc<Mutex<Vec<String>>>,
    events: EventSink,
) -> Fleet {
    let members = hosts.map(|name| FleetMember {
        host: Some(Target::Ssh(name.parse().unwrap())),
        agent: Arc::new(FakeHost { name, asked: Arc::clone(asked) }),
        has_machines: true,
    });
    Fleet::new(members.into(), None, events)
}

#[test]
fn prompt_hosts_get_a_near_moment_and_a_later_one_if_one_misses_it() {
    for (other, expected, troubles) in [
        ("db3", "prepare, arm soon, commit", 0),
        ("far", "prepare, arm later, commit", 0),
        ("slow", "prepare, arm soon, abandon, prepare, arm later, commit", 1),
    ] {
        let attempt = || {
            let (asked, hosts, (sender, events)) = (Arc::default(), ["db1", other], mpsc::channel());
            let fleet = recorded_hosts(hosts, &asked, EventSink::new(sender));
            fleet.cuts.commit(&fleet.cuts.prepare(&cut_of(hosts)).unwrap()).unwrap();
            let asked = lock(&asked);
            let of_first: Vec<_> = asked.iter().filter_map(|it| it.strip_suffix(" db1")).collect();
            (of_first.join(", "), events.try_iter().filter(|it| it.after::<Trouble>().is_some()).count())
        };
        // On a busy machine, no host is prompt.
        let expected = (expected.to_owned(), troubles);
        assert!((0..20).any(|_| attempt() == expected), "{other}: {:?}", attempt());
    }
}

#[test]
fn of_two_runs_that_begin_at_the_same_moment_one_gets_the_cluster() {
    let asked = Arc::default();
    // Each inventory has its own order of the hosts.
    let fleet = fake_hosts(["db4", "db2", "db3"], &asked);
    let run = Reservation { by: "me@laptop".to_owned(), since: Timestamp::UNIX_EPOCH };
    let refused = fleet.ask(Request::Reserve(run), TO_THE_END).unwrap_err();
    assert_eq!(refused.said, "another run is using db2");
    assert_eq!(*lock(&asked), ["reserve db2"], "the other run may still want db3 and db4");
}

#[test]
fn a_cut_that_one_host_cannot_prepare_is_abandoned_on_all() {
    let (asked, hosts) = (Arc::default(), ["db1", "db2", "db3"]);
    let fleet = fake_hosts(hosts, &asked);
    assert_eq!(fleet.cuts.prepare(&cut_of(hosts)).unwrap_err().said, "db2: no BPF");
    let mut asked = lock(&asked).clone();
    // All hosts are asked at the same time.
    asked.chunks_mut(3).for_each(<[_]>::sort);
    assert_eq!(
        asked,
        ["prepare db1", "prepare db2", "prepare db3", "abandon db1", "abandon db2", "abandon db3"]
    );
}

/// A host that several controllers share. It is locked from the preparation of a cut until the cut is abandoned.
#[derive(Default)]
struct SharedHost {
    name: &'static str,
    holder: Mutex<Option<CutId>>,
    freed: Condvar,
    /// Each preparation waits here until all others have begun.
    together: Option<Arc<Barrier>>,
}

impl Agent for SharedHost {
    fn ask(&self, request: Request, _: &StopCheck<'_>) -> Result<Answer, Refused> {
        let mut holder = lock(&self.holder);
        let id = match request {
            Request::Prepare(_, WhenBusy::Refuse) if holder.is_some() => {
                return Err(Refused::of(RefusalReason::Busy, "busy".to_owned()));
            }
            Request::Prepare(cut, _) => cut.id.unwrap(),
            Request::Abandon(id) => {
                holder.take_if(|held| *held == id);
                self.freed.notify_all();
                return Ok(Answer::Done);
            }
            other => panic!("{other:?}"),
        };
        let waited = self.freed.wait_timeout_while(holder, Duration::from_mins(1), |held| held.is_some());
        let (mut holder, waited) = waited.unwrap();
        assert!(!waited.timed_out(), "two controllers wait for each other at {}", self.name);
        *holder = Some(id.clone());
        drop(holder);
        match &self.together {
            Some(all) => drop(all.wait()),
            None => thread::sleep(Duration::from_micros(200)),
        }
        Ok(Answer::Prepared(id))
    }
}

impl Connected for SharedHost {
    fn compare_clocks(&self) -> Result<ClockOffset, Refused> {
        Ok(ClockOffset::default())
    }

    fn boot(&self) -> String {
        self.name.to_owned()
    }
}

fn controller_of(hosts: &[Arc<SharedHost>]) -> Fleet {
    let member = |host: &Arc<SharedHost>| FleetMember {
        host: Some(Target::Ssh(host.name.parse().unwrap())),
        agent: Arc::<SharedHost>::clone(host),
        has_machines: true,
    };
    Fleet::new(hosts.iter().map(member).collect(), None, EventSink::discard())
}

#[test]
fn hosts_are_prepared_side_by_side() {
    let (names, together) = (["db1", "db2", "db3"], Some(Arc::new(Barrier::new(3))));
    let hosts =
        names.map(|name| Arc::new(SharedHost { name, together: together.clone(), ..SharedHost::default() }));
    let id = controller_of(&hosts).cuts.prepare(&cut_of(names)).unwrap();
    assert!(hosts.iter().all(|host| lock(&host.holder).as_ref() == Some(&id)));
}

#[test]
fn operators_with_hosts_in_common_never_wait_for_each_other() {
    let names = ["db1", "db2", "db3", "db4", "db5"];
    let hosts = names.map(|name| Arc::new(SharedHost { name, ..SharedHost::default() }));
    // No host is the first one of all three.
    at_once([["db1", "db4", "db5"], ["db5", "db4", "db2"], ["db5", "db3", "db4"]], |own| {
        let fleet = controller_of(&hosts);
        for _ in 0..50 {
            let id = fleet.cuts.prepare(&cut_of(own)).unwrap();
            let held = hosts.iter().filter(|host| lock(&host.holder).as_ref() == Some(&id));
            assert_eq!(held.count(), own.len());
            fleet.cuts.abandon(&id);
        }
    });
}

/// A host that notes its requests. Only db1 reaches the Patronis.
struct Introduced(&'static str, Arc<Mutex<Vec<String>>>);

impl Agent for Introduced {
    fn ask(&self, request: Request, _: &StopCheck<'_>) -> Result<Answer, Refused> {
        match (self.0, request) {
            ("db1", Request::ClusterIdentity) => {
                let identity = ClusterIdentity { system_identifier: "7".to_owned(), name: "main".to_owned() };
                return Ok(Answer::Identity(identity));
            }
            (host, Request::ExpectCluster(identity)) => lock(&self.1).push(format!("{host}: {identity}")),
            ("app1", Request::Watch(_)) => lock(&self.1).push("app1 watches".to_owned()),
            _ => {}
        }
        Ok(Answer::Done)
    }
}

#[test]
fn the_host_of_the_client_learns_the_identity_of_the_cluster_before_it_writes() {
    let client = Client { connect: "host=lb".to_owned(), from: Some("ssh:app1".parse().unwrap()) };
    let cluster = Inventory {
        client: Some(client),
        observer: Some(Observer { transport: "ssh:db1".parse().unwrap() }),
        ..Inventory::new("main", Timings::DEFAULT, vec![node("pg1", "ssh:db1", 1)])
    };
    let asked = Arc::default();
    let members = ["db1", "app1"].map(|host| on(host, Introduced(host, Arc::clone(&asked))));
    let fleet = Fleet::new(members.into(), Some(&cluster), EventSink::discard());
    fleet.ask(Request::Watch(Watching::Run), TO_THE_END).unwrap();
    assert_eq!(*lock(&asked), ["app1: `main` (system identifier 7)", "app1 watches"]);
}

#[test]
fn a_host_with_two_names_is_not_cut_twice() {
    let hosts = ["db1", "dba@db1"];
    // Both agents are on this machine.
    let fleet = Fleet::new(hosts.map(|host| on(host, Idle)).into(), None, EventSink::discard());
    let refused = fleet.cuts.prepare(&cut_of(hosts)).unwrap_err();
    assert!(refused.said.starts_with("db1 and dba@db1 are the same host"), "{refused}");
}

#[test]
fn only_hosts_of_the_inventory_need_privileges() {
    for (transport, places) in [("ssh:db1", [1]), ("ssh:app1", [2]), ("container:db1", [0])] {
        let cluster = Inventory::new("main", Timings::DEFAULT, vec![node("pg1", transport, 1)]);
        let members = vec![FleetMember::here(Idle), on("db1", Idle), on("app1", Idle)];
        let fleet = Fleet::new(members, Some(&cluster), EventSink::discard());
        assert_eq!(fleet.members.with_machines(), places, "{transport}");
    }
}
