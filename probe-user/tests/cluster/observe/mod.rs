//! Tests the observers on a real cluster: PostgreSQL, Patroni, etcd and `HAProxy` in network namespaces.

mod list;
mod recorded;

use std::{
    net::SocketAddr,
    time::{Duration, Instant},
};

use netsplit_agent::observe::Watch;
use netsplit_base::clock::BootInstant;
use netsplit_lab::Machine;
use netsplit_protocol::{
    agent::Watching,
    events::{
        ClusterView, EtcdState, Event, EventKind, Inside, InsideState, LeaderKey, MemberKey, PortState,
        RestState, RowsFound, ServerState, Source, Trouble, WriteOutcome,
    },
};
use netsplit_run::recorder::{EVENTS_FILE, Recorder, read_events};
use recorded::RecordedEvents;
use rustix::process::Signal;
use serde_json::{Value, json};

use crate::{fixture::TestLab, harness::poll_until};

/// Waits until PostgreSQL runs, and kills its first process, as the kernel's out-of-memory killer does. Returns the moment.
fn kill_postmaster(lab: &TestLab, node: &str) -> BootInstant {
    let host = Machine::named(node).unwrap();
    let postmaster = || lab.pids(host).postmaster;
    poll_until(&format!("PostgreSQL on {node}"), Duration::from_secs(30), || postmaster().is_some());
    let now = BootInstant::now();
    assert!(lab.signal(host, postmaster().unwrap(), Signal::KILL).unwrap());
    now
}

fn of(event: &Event, node: &str, kind: EventKind) -> bool {
    event.node.as_deref() == Some(node) && event.kind() == kind
}

fn holder(event: &Event) -> String {
    event.after::<Option<LeaderKey>>().unwrap().as_ref().unwrap().holder.clone()
}

fn is_acknowledged(event: &Event) -> bool {
    event.write_by("app").is_some_and(|write| write.outcome == WriteOutcome::Acknowledged)
}

fn rest_runs(event: &Event) -> bool {
    matches!(event.after(), Some(RestState::Answers { state, .. }) if state == "running")
}

fn server_is(event: &Event, proxy: &str, status: &str) -> bool {
    event.after::<ServerState>().is_some_and(|server| server.proxy == proxy && server.status == status)
}

#[test]
fn a_cluster_is_seen_from_every_side() {
    let lab = TestLab::with("observe", |mut options| {
        // Replication is asynchronous, so a failover can lose rows. Without one, a row that is reported lost is netsplit's error.
        options.settings.tags =
            ["pg2.nofailover=true", "pg3.nofailover=true"].map(|tag| tag.parse().unwrap()).into();
        options
    });
    let inventory = lab.inventory().clone();
    let dir = tempfile::tempdir().unwrap();
    let seen = RecordedEvents { recorder: Recorder::create(dir.path()).unwrap() };

    let started = BootInstant::now();
    let watch = Watch::start(&inventory, seen.recorder.sink(), Watching::Run, &|| None).unwrap();
    watch.ready(Duration::from_secs(20)).unwrap();
    let leader = is_healthy(&seen, started, inventory.nodes.iter().map(|node| node.name.as_str()));
    let replica = inventory.nodes.iter().map(|node| &node.name).find(|name| **name != leader).unwrap();
    seen.wait("a row in the client's table", started, is_acknowledged);

    a_client_that_reaches_only_a_replica_counts_nothing(&lab, replica);
    a_replica_dies_and_comes_back(&seen, &lab, replica);
    the_primary_dies_and_comes_back(&seen, &lab, &leader);
    etcd_goes_and_comes_back(&seen, &lab, replica);

    let stopping = Instant::now();
    watch.stop(Duration::from_secs(20));
    assert!(stopping.elapsed() < Duration::from_secs(5), "{:?}", stopping.elapsed());

    let events = seen.recorder.finish().unwrap();
    every_acknowledged_row_is_there(&events);
    assert_eq!(read_events(&dir.path().join(EVENTS_FILE)).unwrap(), events);
    let changes = |event: &Value| event["before"] != event["after"] || event["before"].is_null();
    assert!(events.iter().all(|event| changes(&json!(event))), "only changes");
}

fn is_healthy<'a>(
    seen: &RecordedEvents,
    started: BootInstant,
    nodes: impl Iterator<Item = &'a str>,
) -> String {
    let leader = holder(&seen.wait("a leader", started, |event| event.kind() == EventKind::LeaderKey));
    for node in nodes {
        let is_leader = node == leader;
        let role = if is_leader { "primary" } else { "replica" };
        seen.wait("the REST API", started, |event| {
            let answer = RestState::Answers {
                status: 200,
                role: role.to_owned(),
                state: "running".to_owned(),
                timeline: Some(1),
            };
            of(event, node, EventKind::Rest) && event.after() == Some(&answer)
        });
        seen.wait("the port", started, |event| {
            of(event, node, EventKind::Port) && event.after() == Some(&PortState::Accepts)
        });
        seen.wait("the inside", started, |event| {
            let inside = Inside { in_recovery: !is_leader, read_only: !is_leader, timeline: 1 };
            of(event, node, EventKind::Inside) && event.after() == Some(&InsideState::Answers(inside))
        });
        seen.wait("the member's key", started, |event| {
            let key = event.after::<Option<MemberKey>>().and_then(Option::as_ref);
            of(event, node, EventKind::MemberKey) && key.is_some_and(|key| key.role == role)
        });
        for (proxy, status) in [("primary", is_leader), ("replica", !is_leader)] {
            seen.wait("HAProxy's servers", started, |event| {
                of(event, node, EventKind::Server)
                    && server_is(event, proxy, if status { "UP" } else { "DOWN" })
            });
        }
        seen.wait("the list of members", started, |event| {
            event.after::<ClusterView>().is_some_and(|view| view.members.contains_key(node))
        });
    }
    seen.wait("etcd", started, |event| event.after() == Some(&EtcdState::Reachable));
    seen.wait("a row by the leader", started, |event| of(event, &leader, EventKind::Write));
    leader
}

/// The client's load balancer leads to the wrong node.
fn a_client_that_reaches_only_a_replica_counts_nothing(lab: &TestLab, replica: &str) {
    let mut inventory = lab.inventory().clone();
    let wrong = inventory.node(replica).unwrap();
    let wrong = SocketAddr::new(wrong.address, wrong.postgres_port);
    inventory.haproxy.as_mut().unwrap().primary = wrong;
    let dir = tempfile::tempdir().unwrap();
    let seen = RecordedEvents { recorder: Recorder::create(dir.path()).unwrap() };
    let watch = Watch::start(&inventory, seen.recorder.sink(), Watching::Run, &|| None).unwrap();
    seen.wait("the refusal of the client's table", BootInstant::default(), |event| {
        event.after().is_some_and(|Trouble(said)| said.contains("cannot be made"))
    });
    // This asks the REST API of each member. When all have answered it, they have had time to answer the observers, too.
    lab.patronictl(&["version", &inventory.scope]);
    let missing = watch.ready(Duration::from_secs(2)).unwrap_err().to_string();
    assert!(missing.contains("client write") && !missing.contains("patroni"), "{missing}");
    watch.stop(Duration::from_secs(2));

    let events = seen.recorder.finish().unwrap();
    assert!(events.iter().all(|event| event.kind() != EventKind::RowsFound), "never a count");
    let Trouble(last) = events.iter().rev().find_map(|event| event.after()).unwrap();
    assert!(last.contains("cannot be made") && last.contains("read-only"), "{last}");
}

fn a_replica_dies_and_comes_back(seen: &RecordedEvents, lab: &TestLab, node: &str) {
    // Otherwise, Patroni could start PostgreSQL again between two looks at its port, or before HAProxy's third check.
    lab.patronictl(&["pause", "--wait"]);
    let killed = kill_postmaster(lab, node);
    let silent = seen.wait("silence inside", killed, |event| {
        of(event, node, EventKind::Inside) && event.after() == Some(&InsideState::Silent)
    });
    assert!(silent.boot_ns.since(killed) < Duration::from_secs(2), "{}", seen.since(killed));
    seen.wait("the port closed", killed, |event| {
        of(event, node, EventKind::Port) && event.after() != Some(&PortState::Accepts)
    });
    seen.wait("the REST API not well", killed, |event| of(event, node, EventKind::Rest) && !rest_runs(event));
    let down = seen.wait("HAProxy: down", killed, |event| {
        of(event, node, EventKind::Server) && server_is(event, "replica", "DOWN")
    });
    lab.patronictl(&["resume", "--wait"]);
    seen.wait("the port open again", killed, |event| {
        of(event, node, EventKind::Port) && event.after() == Some(&PortState::Accepts)
    });
    seen.wait("the inside again", killed, |event| {
        of(event, node, EventKind::Inside)
            && matches!(event.after(), Some(InsideState::Answers(inside)) if inside.in_recovery)
    });
    seen.wait("the REST API well again", killed, |event| {
        of(event, node, EventKind::Rest) && rest_runs(event)
    });
    seen.wait("HAProxy: up again", down.boot_ns, |event| {
        of(event, node, EventKind::Server) && server_is(event, "replica", "UP")
    });
}

fn the_primary_dies_and_comes_back(seen: &RecordedEvents, lab: &TestLab, node: &str) {
    let killed = kill_postmaster(lab, node);
    let failed = seen.wait("a write that fails", killed, |event| {
        event.write_by("app").is_some_and(|write| write.outcome != WriteOutcome::Acknowledged)
    });
    seen.wait("silence inside", killed, |event| {
        of(event, node, EventKind::Inside) && event.after() == Some(&InsideState::Silent)
    });
    seen.wait(
        "writable again",
        killed,
        |event| matches!(event.after(), Some(InsideState::Answers(inside)) if inside.writable()),
    );
    seen.wait("writes again", failed.boot_ns, is_acknowledged);
}

fn etcd_goes_and_comes_back(seen: &RecordedEvents, lab: &TestLab, replica: &str) {
    // Otherwise, the primary could demote itself before etcd is back.
    lab.patronictl(&["pause", "--wait"]);
    let host = Machine::named("dcs").unwrap();
    let pid = lab.pids(host).etcd.unwrap();
    let killed = BootInstant::now();
    assert!(lab.signal(host, pid, Signal::KILL).unwrap());
    let gone = seen
        .wait("etcd unreachable", killed, |event| matches!(event.after(), Some(EtcdState::Unreachable(_))));
    lab.start_etcd(host).unwrap();
    seen.wait("etcd reachable", gone.boot_ns, |event| event.after() == Some(&EtcdState::Reachable));
    // netsplit watches the keys in etcd again, so it sees what Patroni does next.
    let killed = kill_postmaster(lab, replica);
    let changed = seen.wait("a key that changes after the watch was lost", killed, |event| {
        let key = event.after::<Option<MemberKey>>().and_then(Option::as_ref);
        of(event, replica, EventKind::MemberKey) && key.is_some_and(|key| key.state != "running")
    });
    assert_eq!(changed.source, Source::Etcd);
    seen.wait("writes after all", changed.boot_ns, is_acknowledged);
}

fn every_acknowledged_row_is_there(events: &[Event]) {
    let writes = events.iter().filter_map(|event| event.write_by("app"));
    let outcomes: Vec<WriteOutcome> = writes.map(|write| write.outcome).collect();
    let acknowledged = outcomes.iter().filter(|outcome| **outcome == WriteOutcome::Acknowledged).count();
    let rows = events.iter().rev().find_map(|event| event.after::<RowsFound>()).expect("rows were read back");
    assert_eq!((&rows.lost, &rows.duplicated), (&vec![], &vec![]));
    assert_eq!(rows.found, (acknowledged + rows.unacknowledged.len()) as u64);
    assert!(acknowledged > 20, "{acknowledged} of {} writes", outcomes.len());
}

#[test]
fn a_watch_says_what_it_cannot_see() {
    let inventory = "
        scope = 'gone'
        timings = { ttl = 20, loop_wait = 1, retry_timeout = 3 }
        observer = { transport = 'netns:observe-no-such' }
        postgres = { user = 'u', password = 'p', database = 'd' }
        etcd = { endpoints = ['http://127.0.0.1:1'] }
        node = [{ name = 'pg1', transport = 'local', address = '127.0.0.1', postgres_port = 1, rest_port = 1 }]";
    let mut inventory: netsplit_spec::cluster::Inventory = toml::from_str(inventory).unwrap();
    let dir = tempfile::tempdir().unwrap();
    let recorder = Recorder::create(dir.path()).unwrap();
    let error = Watch::start(&inventory, recorder.sink(), Watching::Run, &|| None).unwrap_err();
    assert_eq!(error.to_string(), "the cluster cannot be watched from the place that its inventory names");

    inventory.observer =
        Some(netsplit_spec::cluster::Observer { transport: netsplit_spec::cluster::Target::Local });
    let watch = Watch::start(&inventory, recorder.sink(), Watching::Run, &|| None).unwrap();
    let error = watch.ready(Duration::from_secs(1)).unwrap_err().to_string();
    for missing in ["etcd leader-key", "etcd member-key of pg1", "patroni cluster"] {
        assert!(error.contains(missing), "{error}");
    }
    let stopping = Instant::now();
    watch.stop(Duration::from_secs(20));
    assert!(stopping.elapsed() < Duration::from_secs(1), "{:?}", stopping.elapsed());
    let events = recorder.finish().unwrap();
    for kind in [EventKind::Rest, EventKind::Port] {
        let event = events.iter().find(|event| event.kind() == kind).unwrap();
        assert!(json!(event)["after"].to_string().contains("refused"), "{event:?}");
    }
}
