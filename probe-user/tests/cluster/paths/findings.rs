//! What `netsplit paths` lists, what it tells apart, and what it leaves behind.

use std::{fs, thread, time::Duration};

use rustix::process::Signal;

use super::{Cluster, address};
use crate::{
    fixture::poll_until,
    harness::{json, netsplit},
};
use netsplit_agent::Local;
use netsplit_protocol::{
    agent::{Agent, Connection, Request, Side, TO_THE_END},
    events::EventSink,
};
use netsplit_spec::cluster::LogLocation;

/// A map finds its flows by the same request.
#[test]
fn the_list_has_each_connection_of_a_failover() {
    let cluster = Cluster::up("flows", &["cluster.etcd=pg1+pg2+pg3", "cluster.pgbouncer=true"]);
    let paths = cluster.paths();
    let inventory = cluster.lab.inventory().with_lab_machines().into_owned();
    let agent: &dyn Agent = &Local::of(inventory.clone(), None, EventSink::discard());
    let seen: Vec<Connection> = thread::scope(|scope| {
        let watch = scope.spawn(|| agent.call(Request::Connections(Duration::from_secs(45)), TO_THE_END));
        cluster.fail_over();
        poll_until("writes", || cluster.client_writes());
        watch.join().unwrap().unwrap()
    });
    let opened: Vec<_> = seen.iter().filter(|connection| connection.side != Side::Server).collect();
    for Connection { machine, to, .. } in &opened {
        let server = inventory.machines().into_iter().find(|server| server.address == to.ip());
        let server = server.map_or(machine, |server| &server.name);
        let is_listed = paths
            .iter()
            .any(|path| path["from"] == *machine && path["to"] == *server && path["port"] == to.port());
        // Just after its election, a member of etcd can forward the renewal of a lease to itself. A moment later it serves that directly.
        let is_forwarded = server == machine && to.port() == 2380;
        assert!(is_listed || is_forwarded, "{machine} → {to}");
    }
    for port in [2379, 2380, 5432, 6432, 8008] {
        assert!(opened.iter().any(|connection| connection.to.port() == port), "{port}: {opened:?}");
    }
}

#[test]
fn each_obstacle_has_its_state_and_no_server_complains() {
    let cluster = Cluster::up("states", &[]);
    let (primary, [a, b]) = (&cluster.primary, &cluster.standbys);
    let complaints = || {
        let logs = cluster.lab.inventory().nodes.iter().map(|node| match &node.patroni_log {
            Some(LogLocation::File(file)) => fs::read_to_string(file).unwrap(),
            other => panic!("{other:?}"),
        });
        let logs: String = logs.collect();
        ["Traceback", "FATAL", "incomplete", "reset by peer"].map(|words| logs.matches(words).count())
    };
    let before = complaints();
    cluster.rule(a, b, 8008, "--syn -m statistic --mode nth --every 2 --packet 0 -j DROP");
    assert_eq!(cluster.findings("seen"), [""; 0], "a lost SYN is no finding");
    assert!(complaints() == before && !cluster.lab.has_datapath());
    cluster.open(b);

    cluster.rule(a, primary, 5432, "--syn -j DROP");
    cluster.on(a, &format!("iptables -w -A INPUT -s {} -m length --length 1400:65535 -j DROP", address(b)));
    cluster.rule(a, b, 8008, "-j REJECT");
    cluster.rule(b, a, 8008, "-j REJECT --reject-with tcp-reset");
    cluster.on(
        a,
        &format!(
            "iptables -w -A OUTPUT -d {} -p tcp --dport 8008 -m owner ! --uid-owner 0 -j DROP",
            address(primary)
        ),
    );
    cluster.reject_in_hba(a, "all", b);
    cluster.ask(a, "SELECT pg_reload_conf()");
    cluster.reject_in_hba(b, "replication", primary);
    cluster.reject_in_hba(b, "all", "ha");
    let states = [
        "A B:5432 timed-out",
        "A B:8008 refused",
        "A P:5432 timed-out",
        "A P:8008 timed-out",
        "B A:5432 denied",
        "B A:8008 refused",
        "P B:5432 denied",
        "ha B:5432 denied",
    ];
    assert_eq!(cluster.findings("state"), states);

    let inventory = cluster.lab.layout().inventory();
    let doctor = netsplit(&["doctor", "--format", "json", "--cluster", inventory.to_str().unwrap()]);
    let report = json(&doctor.out);
    let rows: Vec<_> =
        report["findings"].as_array().unwrap().iter().filter(|row| row["what"] == "paths").collect();
    assert!(doctor.code != Some(0) && rows.len() == 1 && rows[0]["risk"] == "breaks-failover", "{doctor:?}");

    cluster.lab.signal_patroni(b, Signal::KILL);
    // The socket outlives the signal for a moment.
    poll_until("a server that is down beside a firewall", || {
        let causes = cluster.findings("cause");
        ["A B:8008 network", "P B:8008 server-down"]
            .iter()
            .all(|cause| causes.iter().any(|line| line == cause))
    });
}
