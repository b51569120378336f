//! A cluster that netsplit did not make, with the defaults of the usual playbooks: found from one node, and tested from a laptop.

use std::{collections::BTreeSet, fs, time::Duration};

use netsplit_check::verdict::{RunResult, RunVerdict};
use netsplit_history::{Accepted, Transition, TransitionKind};
use netsplit_protocol::events::{ClockOffset, LogEntry, PeerPort, PoolerState, PortState};
use netsplit_run::{
    recorder::{EVENTS_FILE, read_events},
    suite::{SuiteResult, SuiteVerdict},
};
use netsplit_spec::cluster::{Inventory, LocalConnection, Node, Server, Target};
use serde_json::Value;

use super::{client, guides, virtual_address};
use crate::{
    harness::{output_of, poll_until},
    independent::Reported,
    real_hosts::{Hosts, Playbook},
    second_try,
};

/// The primary loses every peer. With `failsafe_mode`, it gives up because it reaches no member.
const ISOLATED: &str = r#"
title = "The primary is isolated from all but SSH"

[accept]
lost_writes = "any"
because = "Replication is asynchronous."

[[step]]
wait = "2s"
[[step]]
[[step.rule]]
node = "@leader"
direction = "both"
ports = ["postgres", "patroni", "store"]
action = "drop"
[[step.rule]]
node = "@leader"
direction = "both"
peer_ports = ["postgres", "patroni", "store"]
action = "drop"
[[step]]
until = "new-leader"
within = "ttl + 30s"
required = true
[[step]]
until = "writes-back"
within = "30s"
[[step]]
revert = true
[[step]]
until = "healthy"
within = "90s"
required = true

[[expect]]
that = "new-leader"
within = "ttl + 30s"
[[expect]]
that = "writes-back"
within = "ttl + 45s"
"#;

/// After `KILL`, pgbouncer lets the clients of a database wait until `RESUME`.
const MAINTENANCE: &str = r#"
title = "An operator switches maintenance mode on and off by Patroni's REST API, and lets clients wait in pgbouncer"

[[step]]
maintenance = true
[[step]]
run = ["sh", "-c", "for host in pg1 pg2 pg3; do ssh $host \"sudo -u postgres psql -Xp 6432 -c 'KILL shop' pgbouncer pgbouncer\"; done; true"]
[[step]]
wait = "5s"
[[step]]
run = ["sh", "-c", "for host in pg1 pg2 pg3; do ssh $host \"sudo -u postgres psql -Xp 6432 -c 'RESUME shop' pgbouncer pgbouncer\"; done; true"]
[[step]]
maintenance = false

[[expect]]
that = "leader-unchanged"
"#;

#[test]
fn a_hardened_cluster_is_found_from_one_node_and_tested() {
    let hosts = Hosts::up();
    hosts.play(&Playbook::new("4.1.5").unwrap());
    // pgbouncer there knows only databases that a client has used.
    let database = "createdb -p 5433 shop && psql -Xp 6432 -c 'select 1' shop";
    hosts.on("pg2", &["su", "postgres", "-c", database]);
    guides::follow_all(&hosts);
    let text = fs::read_to_string(hosts.on_laptop("inventory.toml")).unwrap();
    assert!(!text.contains("secret") && !text.contains("netsplit\""), "no password leaves the hosts: {text}");
    let inventory = Inventory::parse(&text, "inventory.toml").unwrap();
    assert_eq!((inventory.scope.as_str(), inventory.namespace.as_str()), ("orders", "/db/"));
    assert_eq!(inventory.names(), Hosts::ALL);
    assert_eq!(inventory.patroni.local, Some(LocalConnection::Socket));
    assert!(inventory.patroni.https && inventory.patroni.failsafe == Some(true), "{text}");
    assert!(inventory.protect.iter().any(|way| way.port == Some(22)), "no cut may end the way in: {text}");
    assert!(
        inventory.nodes.iter().all(|node| {
            node.socket_dir.is_some() && node.patroni_log.is_some() && node.pgbouncer.is_some()
        })
    );
    a_node_finds_the_same_cluster(&hosts, &inventory);
    virtual_address::is_no_transport(&hosts, &inventory);
    one_of_two_patronis_is_chosen(&hosts, &inventory);

    // Applications go through pgbouncer to a database of their own. As with a store that netsplit cannot read, Patroni says who leads.
    let (before, after) = text.split_once("[etcd]\n").unwrap();
    let rest = after.split_once("[[node]]").unwrap().1;
    let client = path_through_pgbouncer(&text);
    // An older inventory does not name each setting on which scenarios depend.
    let older = before.replace("\nsynchronous = false\n", "\n");
    fs::write(hosts.on_laptop("inventory.toml"), format!("{older}{client}[[node]]{rest}")).unwrap();
    an_isolated_primary_loses_writes(&hosts);
    // Patroni and pgbouncer use the Unix socket. So if PostgreSQL's port is cut, clients write on.
    let (ran, result): (_, RunResult) =
        hosts.run(&["policies/patroni-ha/primary-isolation-1.toml"], "by-pgbouncer");
    second_try::if_spoiled(&result, RunVerdict::Pass);
    assert_eq!((ran.code, result.verdict), (Some(0), RunVerdict::Pass), "{ran:?}");
    assert!(result.expectations.iter().any(|one| one.name == "writes-continue"), "{result:#?}");
    assert!(ran.err.contains("from Patroni on pg1: `synchronous = false`"), "{ran:?}");
    let left = "psql -XAtqp 5433 -c 'select count(*) from pg_namespace where nspname = $$netsplit$$' shop";
    // pg1 may be a standby that has just connected to its primary again.
    poll_until("netsplit removes its tables", Duration::from_mins(1), || {
        hosts.on("pg1", &["su", "postgres", "-c", left]) == "0\n"
    });

    // Patroni's REST API asks for a certificate and a login.
    fs::write(hosts.on_laptop("maintenance.toml"), MAINTENANCE).unwrap();
    let (ran, result): (_, RunResult) = hosts.run(&["maintenance.toml"], "maintenance");
    second_try::if_spoiled(&result, RunVerdict::Pass);
    assert_eq!((ran.code, result.verdict), (Some(0), RunVerdict::Pass), "{ran:?}");
    let events = read_events(&hosts.on_laptop("maintenance").join(EVENTS_FILE)).unwrap();
    let has_waiting_clients = |pooler: &PoolerState| pooler.waiting > Some(0);
    assert!(events.iter().any(|event| event.after().is_some_and(has_waiting_clients)), "clients wait");

    a_run_does_without_a_client_that_cannot_log_in(&hosts, &text);
    // An operator who wrote `[client]` expects a run to say how long clients could not write.
    let netsplit = |words: &[&str]| output_of(&mut hosts.netsplit(words));
    for (connect, why) in [
        ("host=10.99.1.11 port=1 user=postgres", "client"),
        (
            "host=10.99.1.11,10.99.1.12,10.99.1.13 port=5433 dbname=shop user=replicator password=netsplit \
             target_session_attrs=read-write",
            "client: its user may not create the schema `netsplit`",
        ),
    ] {
        let client = format!("[client]\nconnect = \"{connect}\"\n");
        fs::write(hosts.on_laptop("no-client.toml"), format!("{before}{client}[[node]]{rest}")).unwrap();
        let run =
            netsplit(&["run", "isolated.toml", "--cluster", "no-client.toml", "--yes", "--out", "none"]);
        let refusal = format!("no run can begin on `orders`: {why}");
        assert!(run.code == Some(3) && run.err.contains(&refusal), "{run:?}");
    }
    // Without `--yes`, an operator has to agree on a terminal.
    let run = netsplit(&["run", "isolated.toml", "--cluster", "inventory.toml", "--out", "none"]);
    assert!(run.code == Some(2) && run.err.contains("Clients may be unable to write for up to"), "{run:?}");
    assert!(!hosts.on_laptop("none").exists());

    let tag = r#"sed -i '0,/{/s//{"tags":{"nofailover":true},/' /etc/orders/patroni.yml && systemctl kill --kill-whom=main --signal=HUP orders"#;
    hosts.on("pg2", &["sh", "-c", tag]);
    poll_until("the inventory names the member that never takes over", Duration::from_secs(30), || {
        assert_eq!(netsplit(&["discover", "ssh:pg1", "--force"]).code, Some(0));
        let text = fs::read_to_string(hosts.on_laptop("inventory.toml")).unwrap();
        Inventory::parse(&text, "inventory.toml").unwrap().patroni.nofailover.contains("pg2")
    });

    hosts.kill("pg3");
    let doctor =
        output_of(&mut hosts.netsplit(&["doctor", "--cluster", "inventory.toml", "--format", "json"]));
    let report: Value = serde_json::from_str(&doctor.out).unwrap();
    let about = |place: &str| report["findings"].as_array().unwrap().iter().any(|one| one["place"] == place);
    assert!(doctor.code == Some(3) && about("pg1") && about("pg3"), "the others are examined: {report}");
    a_node_is_in_the_inventory_after_patroni_has_removed_it(&hosts, &inventory);
}

/// The cut leaves pgbouncer's port open, so the isolated primary acknowledges writes that are lost.
fn an_isolated_primary_loses_writes(hosts: &Hosts) {
    fs::write(hosts.on_laptop("isolated.toml"), ISOLATED).unwrap();
    let ((run, result), seen) =
        client::seen_during(hosts, || hosts.run::<RunResult>(&["isolated.toml"], "isolated"));
    second_try::if_spoiled(&result, RunVerdict::Pass);
    assert_eq!((run.code, result.verdict), (Some(0), RunVerdict::Pass), "{run:?}");
    let reported = Reported::read(&hosts.on_laptop("isolated"));
    seen.confirm(&reported);
    assert!(result.figures.each().iter().all(|figure| figure.value.is_some()), "{:?}", result.figures);

    // All hosts of this test have the same clock.
    let clocks = &result.environment.as_ref().unwrap().hosts;
    let is_right = |clock: &ClockOffset| clock.ahead_us.unsigned_abs() <= clock.error_us;
    assert!(clocks.len() == 3 && clocks.values().all(|host| is_right(&host.clock)), "{clocks:?}");
    let is_info = |entry: &LogEntry| entry.level == "INFO" && !entry.text.is_empty();
    let logged = reported.events.iter().filter(|event| event.after().is_some_and(is_info));
    let logged: BTreeSet<_> = logged.map(|event| &event.node).collect();
    assert!(logged.len() > 1, "the journals of all nodes are followed: {logged:?}");
    let is_cut_off = |port: &PeerPort| port.server == Server::Postgres && port.state == PortState::TimesOut;
    let is_seen = reported.events.iter().any(|event| event.after().is_some_and(is_cut_off));
    assert!(is_seen, "each node says which peers it reaches");
}

/// Returns the table `[client]` as an operator gets it by removing the `#` before its two lines. `found` is the inventory that `netsplit
/// discover` wrote.
fn path_through_pgbouncer(found: &str) -> String {
    let (_, lines) = found.split_once("\n# [client]\n# ").unwrap();
    let connect = lines.lines().next().unwrap();
    let expected = "host=10.99.1.11,10.99.1.12,10.99.1.13 port=6432,6432,6432 dbname=shop ";
    assert!(connect.contains(expected), "{found}");
    // libpq gives up at a pooler whose PostgreSQL is down. In a fixed order, it could never come to the new primary.
    let connect = connect.replace(" dbname=shop ", " dbname=shop load_balance_hosts=random ");
    format!("[client]\n{connect}\n\n")
}

/// On many clusters, Patroni's login works only by the Unix socket. Here, the network asks for a password, and the socket does not.
/// `found` is the inventory that `netsplit discover` wrote.
fn a_run_does_without_a_client_that_cannot_log_in(hosts: &Hosts, found: &str) {
    let login = "[postgres]\nuser = \"postgres\"\npassword = \"wrong\"\ndatabase = \"postgres\"\n\n[[node]]";
    fs::write(hosts.on_laptop("by-socket.toml"), found.replacen("[[node]]", login, 1)).unwrap();
    let netsplit =
        |words: &[&str]| output_of(&mut hosts.netsplit(&[words, &["--cluster", "by-socket.toml"]].concat()));
    let doctor = netsplit(&["doctor"]);
    assert_eq!(doctor.code, Some(0), "a run can begin: {doctor:?}");
    let run = netsplit(&["run", "maintenance.toml", "--yes", "--out", "by-socket"]);
    let (before, after) = run.err.split_once("which netsplit did not make, it will do this:").unwrap();
    assert!(before.contains("  client: ") && before.contains("RTO and RPO are unknown"), "{run:?}");
    assert!(!after.contains("ten rows"), "{run:?}");
    let result: RunResult = hosts.result("by-socket");
    assert_eq!((run.code, result.verdict), (Some(3), RunVerdict::Unknown), "{run:?}");
    assert_eq!(result.figures.each().map(|figure| figure.value), [None, None, Some(0.0)], "{result:#?}");
    // Without a client, a hunt would find no lost writes.
    let hunt = netsplit(&["hunt", "--may-destroy", "orders", "--for", "1s", "--out", "no-hunt"]);
    let refusal = "no run can begin on `orders`: client: ";
    assert!(hunt.code == Some(3) && hunt.err.contains(refusal), "{hunt:?}");
}

/// Runs netsplit on pg1 itself. `from_laptop` is what the laptop has found from there.
fn a_node_finds_the_same_cluster(hosts: &Hosts, from_laptop: &Inventory) {
    const PROGRAM: &str = "/usr/local/bin/netsplit";
    let program = hosts.file("pg1", PROGRAM);
    fs::copy(env!("CARGO_BIN_EXE_netsplit"), &program).unwrap();
    let text = hosts.on("pg1", &[PROGRAM, "discover", "local", "--out", "-"]);
    // The host's disk is in memory.
    fs::remove_file(program).unwrap();
    let found = Inventory::parse(&text, "local.toml").unwrap();
    let own = found.node("pg1").unwrap().clone();
    assert_eq!(own.transport, Target::Local);
    let expected = from_laptop.node("pg1").unwrap();
    assert_eq!(Node { transport: expected.transport.clone(), ..own }, *expected);
    // pg1 cannot log in to the other hosts, but Patroni lists them.
    let places = |cluster: &Inventory| -> Vec<_> {
        cluster.nodes.iter().map(|node| (node.name.clone(), node.address, node.rest_port)).collect()
    };
    assert_eq!(places(&found), places(from_laptop));
    let Inventory { scope, namespace, timings, patroni, etcd, .. } = from_laptop;
    assert_eq!((&found.scope, &found.namespace, &found.timings), (scope, namespace, timings));
    assert_eq!((&found.patroni, &found.etcd), (patroni, etcd));
}

/// Starts a stand-in for the Patroni of another cluster on pg2, whose member has the same name. It stays for all later runs. `alone` is the
/// inventory from before.
fn one_of_two_patronis_is_chosen(hosts: &Hosts, alone: &Inventory) {
    fs::write(hosts.file("pg2", "/opt/patroni"), "import signal; signal.pause()").unwrap();
    let config = "{scope: billing, name: pg2, postgresql: {data_dir: /opt/billing}}";
    fs::write(hosts.file("pg2", "/opt/billing.yml"), config).unwrap();
    hosts.on("pg2", &["systemd-run", "--service-type=exec", "python3", "/opt/patroni", "/opt/billing.yml"]);
    let discover =
        |words: &[&str]| output_of(&mut hosts.netsplit(&[&["discover", "--out", "-"], words].concat()));
    let asked = discover(&["ssh:pg2"]);
    let has_both =
        ["`--patroni orders`", "`--patroni billing`"].iter().all(|fix| asked.complaint().contains(fix));
    assert!(asked.code == Some(2) && has_both, "{asked:?}");
    for words in [&["ssh:pg2", "--patroni", "orders"][..], &["ssh:pg1"]] {
        let found = Inventory::parse(&discover(words).data(), "x.toml").unwrap();
        assert_eq!(found.nodes, alone.nodes, "{words:?}");
    }
}

/// pg3 is down for longer than the ttl. `before` is the inventory from when it was up.
fn a_node_is_in_the_inventory_after_patroni_has_removed_it(hosts: &Hosts, before: &Inventory) {
    // The first endpoint of etcd is on pg3, too.
    let swap = "s/10.99.1.11:2379/FIRST/; s/10.99.1.13:2379/10.99.1.11:2379/; s/FIRST/10.99.1.13:2379/";
    hosts.on("pg1", &["sed", "-i", swap, "/etc/orders/patroni.yml"]);
    let netsplit = |words: &[&str]| output_of(&mut hosts.netsplit(words));
    poll_until("Patroni no longer lists pg3", Duration::from_mins(2), || {
        let found = netsplit(&["discover", "ssh:pg1", "--force"]);
        assert_eq!(found.code, Some(0), "{found:?}");
        found.err.contains("Patroni did not list pg3, but PostgreSQL has its replication slot")
    });
    let text = fs::read_to_string(hosts.on_laptop("inventory.toml")).unwrap();
    assert!(text.contains("such a node has been down for longer than Patroni's `ttl`"), "{text}");
    let found = Inventory::parse(&text, "inventory.toml").unwrap();
    assert_eq!(found.names(), Hosts::ALL);
    // These lines are still right when pg3 is back.
    let place = |cluster: &Inventory| {
        let node = cluster.node("pg3").unwrap();
        (node.transport.clone(), node.address, node.postgres_port, node.rest_port)
    };
    assert_eq!(place(&found), place(before));
    let run = netsplit(&["run", "maintenance.toml", "--cluster", "inventory.toml", "--yes", "--out", "none"]);
    assert!(run.code == Some(3) && run.err.contains("pg3: ssh cannot connect"), "{run:?}");
}

/// Sends the clients of etcd to other members before it stops.
///
/// A member that shuts down answers a request that is under way with `Canceled`. Patroni tries another member after a failed connection, but
/// takes this answer for the loss of its leader key. So the reboot of a standby can make the leader restart, and begin a new timeline.
const DRAIN_ETCD: &str = "\
[Service]
ExecStop=+/usr/sbin/nft 'add table ip drain; add chain ip drain in { type filter hook input priority 0; }; \
add rule ip drain in iif eth0 tcp dport 2379 reject with tcp reset'
ExecStop=/bin/sleep 1
ExecStopPost=-+/usr/sbin/nft delete table ip drain
";

#[test]
fn the_procedure_passes_on_a_hardened_cluster() {
    // pg3 must stay in sight while pg1 reboots.
    let hosts = Hosts::without_jump_host();
    let mut book = Playbook::new("4.1.5").unwrap();
    book.watchdog = true;
    hosts.play(&book);
    assert_eq!(output_of(&mut hosts.netsplit(&["discover", "ssh:pg1"])).code, Some(0));
    let text = fs::read_to_string(hosts.on_laptop("inventory.toml")).unwrap();
    assert!(text.contains("watchdog = true"), "{text}");
    a_watchdog_resets_a_host_with_a_cut(&hosts);
    // A server needs longer to boot than its leader key lives. An etcd that is back earlier causes an election, which renews all leases.
    // Patroni starts after the watchdog, too.
    let slow = "mkdir /etc/systemd/system/watchdog.service.d && \
        printf '[Unit]\\nBefore=etcd.service\\n[Service]\\nExecStartPre=/bin/sleep 15\\n' \
        > /etc/systemd/system/watchdog.service.d/slow.conf";
    for host in Hosts::ALL {
        hosts.on(host, &["sh", "-c", slow]);
        let folder = hosts.file(host, "/etc/systemd/system/etcd.service.d");
        fs::create_dir_all(&folder).unwrap();
        fs::write(folder.join("drain.conf"), DRAIN_ETCD).unwrap();
        hosts.on(host, &["systemctl", "daemon-reload"]);
    }
    copy_rows(&hosts);
    let (run, result): (_, SuiteResult) = hosts.run(&["some/rows"], "procedure");
    second_try::if_suite_is_spoiled(&hosts.on_laptop("procedure"));
    let failed: Vec<_> = result.scenarios.iter().filter(|row| row.verdict != SuiteVerdict::Pass).collect();
    let why: Vec<_> = failed.iter().map(|row| (&row.id, row.verdict, &row.reason, &row.measured)).collect();
    let reports = failed.iter().flat_map(|row| &row.runs).filter_map(|run| run.directory.as_ref());
    let reports = reports.map(|run| {
        fs::read_to_string(hosts.on_laptop("procedure").join(run).join("report.md")).unwrap_or_default()
    });
    assert!(why.is_empty(), "{why:#?}\n{}", reports.collect::<String>());
    assert_eq!((run.code, result.verdict), (Some(0), SuiteVerdict::Pass), "{run:?}");
    for other in ["log-1", "log-1-quiet", "primary-process-3-power"] {
        assert!(run.err.contains(&format!("`{other}` is for another cluster")), "{}", run.err);
        assert!(result.left_out.iter().any(|one| one.id == other), "{:?}", result.left_out);
    }
    assert!(result.scenario("primary-process-3").is_some(), "one row forces a failover");
    assert_eq!(result.environments.len(), 1, "{:#?}", result.environments);
}

/// One row for each thing that differs from a lab: a crash under systemd, reboots, and the rows that hosts cannot run.
/// Other tests on hosts run `primary-process-4`, `primary-isolation-1`, a complete isolation and the rows with `patronictl`. `procedure::every_row_passes` runs all
/// rows, on labs.
const ROWS: [&str; 6] = [
    "log-1",
    "log-1-quiet",
    "standby-process-3",
    "primary-process-1",
    "primary-process-3",
    "primary-process-3-power",
];

/// Makes the suite `some/rows` on the laptop. The laptop's `policies` are those of the repository, so nothing there may change.
fn copy_rows(hosts: &Hosts) {
    let folder = hosts.on_laptop("some/rows");
    fs::create_dir_all(&folder).unwrap();
    std::os::unix::fs::symlink("../policies/cuts", hosts.on_laptop("some/cuts")).unwrap();
    for file in ROWS.map(|row| format!("{row}.toml")) {
        fs::copy(hosts.on_laptop("policies/patroni-ha").join(&file), folder.join(&file)).unwrap();
    }
    let suite = format!("title = 'x'\n[[section]]\ntitle = 'y'\nscenarios = {ROWS:?}\n");
    fs::write(folder.join("suite.toml"), suite).unwrap();
}

/// The agent ends with its host, and so does the cut there. Neither is an error, and all figures are known. The scenario reverts the cut
/// while the host still boots. The standby's cut has an unused port, because that standby can win the election.
fn a_watchdog_resets_a_host_with_a_cut(hosts: &Hosts) {
    let late = "mkdir /etc/systemd/system/ssh.service.d && \
        printf '[Service]\\nExecStartPre=/bin/sleep 30\\n' > /etc/systemd/system/ssh.service.d/late.conf";
    hosts.on("pg2", &["sh", "-c", late]);
    let shipped = fs::read_to_string(hosts.on_laptop("policies/scenarios/watchdog.toml")).unwrap();
    // Without HAProxy, only netsplit itself uses the REST API.
    let cut = "[[step]]\napply = \"policies/cuts/primary-8008-drop.toml\"\nmust_hit = false\n\n\
        [[step]]\nas = \"standby\"\nmust_hit = false\n\
        rule = [{ node = \"@any-replica\", ports = [5999], action = \"drop\" }]\n\n[[step]]\npause";
    let healthy = "[[step]]\nuntil = \"healthy\"";
    let revert = format!("[[step]]\nrevert = true\n\n{healthy}");
    let text = shipped.replace("[[step]]\npause", cut).replace(healthy, &revert);
    fs::write(hosts.on_laptop("watchdog.toml"), text).unwrap();
    let (run, result): (_, RunResult) = hosts.run(&["watchdog.toml"], "watchdog");
    second_try::if_spoiled(&result, RunVerdict::Pass);
    assert_eq!((run.code, result.verdict), (Some(0), RunVerdict::Pass), "{run:?}");
    assert_eq!(result.figures.split_brain.value, Some(0.0), "{run:?}");
    assert!(result.troubles.iter().any(|it| it.contains("was reset; it is watched again")), "{run:?}");
    let on_standby = |it: &&Transition| it.what == TransitionKind::CutReverted && it.subject != "pg2";
    let reverted = result.transitions.iter().find(on_standby).unwrap().at_s;
    let waited = result.steps.iter().find(|step| step.what == "revert").unwrap().to_s.unwrap() - reverted;
    assert!(waited > 2.0, "the cut of the standby waited for pg2: {waited} s");
    hosts.on("pg2", &["rm", "-r", "/etc/systemd/system/ssh.service.d"]);
}

/// What an observer needs on a host without Patroni.
const ELSEWHERE: &str = r#"
[observer]
transport = "ssh:ha"

[tls]
cacert = "/etc/orders/ca.crt"
cert = "/etc/orders/host.crt"
key = "/etc/orders/host.key"

[postgres]
user = "postgres"
password = "netsplit"
database = "postgres"

"#;

/// Patroni 3.0.2 in synchronous mode. First a node is down, then hosts have a foreign certificate. Patroni's members do not have the names
/// of their hosts, and etcd does not have its usual ports. Patroni logs only warnings, and its REST API has an address of its own.
#[test]
fn problems_of_a_cluster_are_named() {
    let hosts = Hosts::up();
    let mut book = Playbook::new("3.0.2").unwrap();
    book.settings.dynamic.push("synchronous_mode=true".parse().unwrap());
    (book.etcd_apart, book.unusual) = (true, true);
    hosts.play(&book);
    let members = ["db-1", "db-2", "db-3"];
    // Only the nodes know that the address belongs to pg3, which the laptop reaches through pg1.
    let known = hosts.on_laptop("/etc/hosts");
    let others = fs::read_to_string(&known).unwrap().replace("10.99.1.13 pg3\n", "");
    fs::write(known, others).unwrap();
    let netsplit = |words: &[&str]| output_of(&mut hosts.netsplit(words));

    // Only a synchronous standby can take over.
    assert_eq!(netsplit(&["discover", "ssh:pg1"]).code, Some(0));
    let found = fs::read_to_string(hosts.on_laptop("inventory.toml")).unwrap();
    assert!(found.contains("[[etcd.on]]\nname = \"ha\"\ntransport = \"ssh:ha\"\n"), "{found}");
    assert!(found.contains("rest_address = \"10.99.1.111\"\n"), "{found}");
    let examine = |text: &str| {
        fs::write(hosts.on_laptop("elsewhere.toml"), text).unwrap();
        netsplit(&["doctor", "-v", "--cluster", "elsewhere.toml"])
    };
    let elsewhere = found.replace("[etcd]\n", &format!("{ELSEWHERE}[etcd]\n"));
    let doctor = examine(&elsewhere);
    assert!(doctor.code == Some(3) && doctor.out.contains("fix: etcd asks for a login"), "{doctor:?}");
    let login = "[etcd]\nlogin = { user = \"root\", password = \"secret\" }\n";
    let doctor = examine(&elsewhere.replace("[etcd]\n", login));
    assert!(doctor.code == Some(0) && doctor.out.contains("from ssh:ha"), "{doctor:?}");

    // The first switchover also expects an entry that Patroni would log in each round at the level INFO.
    let shipped = fs::read_to_string(hosts.on_laptop("policies/patroni-ha/standby-isolation-2B.toml"));
    let expected = "\n[[expect]]\nthat = \"log\"\ncontains = \"no action\"\n";
    fs::write(hosts.on_laptop("refused.toml"), shipped.unwrap() + expected).unwrap();
    let switchovers = ["refused.toml", "policies/patroni-ha/standby-isolation-2C.toml"];
    let (run, result): (_, SuiteResult) = hosts.run(&switchovers, "switchovers");
    let [refused, done] = &result.scenarios[..] else { panic!("{run:?}") };
    assert_eq!((run.code, done.verdict), (Some(3), SuiteVerdict::Pass), "{run:?}");
    // Everything else was as expected and acceptable.
    assert_eq!(refused.reason.as_deref(), Some("log could not be judged"), "{run:?}");
    assert_eq!(refused.runs[0].figures.as_ref().unwrap().accepted(), Accepted::Yes, "{run:?}");
    let unknown = "log: unknown: Patroni's log has only entries from WARNING on".to_owned();
    assert!(refused.measured.contains(&unknown), "{:?}", refused.measured);
    let events = hosts.on_laptop("switchovers/standby-isolation-2C/events.jsonl");
    let events = fs::read_to_string(events).unwrap();
    // Patroni logs a traceback for each request that a busy machine makes too slow, but not for each look of netsplit.
    let tracebacks = events.matches("Traceback").count();
    assert!(tracebacks < 20, "{tracebacks} tracebacks");

    // Patroni's settings change after netsplit has read them, and change back.
    let patronictl = "/var/lib/netsplit/patroni/3.0.2/bin/patronictl";
    let edit = [patronictl, "-c", "/etc/orders/patroni.yml", "edit-config", "--force", "--set"];
    for (ttl, said) in
        [("ttl=25", "write into the inventory: `ttl = 25` in [timings]"), ("ttl=20", "as in the inventory")]
    {
        hosts.on("pg1", &[&edit[..], &[ttl]].concat());
        // Each member notices it in its next round.
        poll_until(&format!("the inventory is compared with {ttl}"), Duration::from_mins(1), || {
            // The table would break the lines.
            let doctor = netsplit(&["doctor", "--cluster", "inventory.toml", "--format", "json"]);
            doctor.code == Some(0) && doctor.out.contains(said)
        });
    }

    // Only Patroni is stopped on a node.
    hosts.on("pg3", &["systemctl", "stop", "orders"]);
    let doctor = netsplit(&["doctor", "--cluster", "inventory.toml"]);
    let stopped = "no run can begin: db-3: processes: Patroni does not run on db-3";
    assert!(doctor.code == Some(3) && doctor.out.contains(stopped), "{doctor:?}");
    let short = ["run", "policies/scenarios/primary-8008-drop.toml", "--cluster", "inventory.toml", "--yes"];
    let run = netsplit(&short);
    let refusal = "no run can begin on `orders`: db-3: processes: Patroni does not run";
    assert!(run.code == Some(3) && run.complaint().contains(refusal), "{run:?}");
    hosts.on("pg3", &["systemctl", "start", "orders"]);
    second_try::wait_for_servers("pg3 streams again", Duration::from_mins(1), || hosts.streaming() == 2);

    // One node is down. The others name it.
    hosts.kill("pg3");
    let found = netsplit(&["discover", "ssh:pg1", "--force"]);
    let unknown = "not found out: what only db-3 itself can say";
    assert!(found.code == Some(0) && found.err.contains(unknown), "{found:?}");
    let text = fs::read_to_string(hosts.on_laptop("inventory.toml")).unwrap();
    let inventory = Inventory::parse(&text, "inventory.toml").unwrap();
    assert_eq!(inventory.names(), members);
    let patroni = &inventory.patroni;
    assert_eq!((patroni.version.as_deref(), patroni.synchronous), (Some("3.0.2"), Some(true)));
    let run = netsplit(&short);
    assert!(
        run.code == Some(3) && run.err.contains("pg3: ssh cannot connect") && !run.out.contains("RTO"),
        "{run:?}"
    );

    // It is back, and a host has a certificate of another authority.
    hosts.boot(&["pg3"]);
    second_try::wait_for_servers("pg3 streams", Duration::from_mins(1), || hosts.streaming() == 2);
    hosts.give_foreign_certificate("pg3").unwrap();
    let found_from = |target: &str| {
        let found = netsplit(&["discover", target, "--force"]);
        let text = fs::read_to_string(hosts.on_laptop("inventory.toml")).unwrap();
        assert!(
            found.code == Some(0) && found.err.contains("found pgbouncer on db-1, db-2, db-3"),
            "{found:?}"
        );
        assert!(!text.contains("assumed"), "{found:?} {text}");
        Inventory::parse(&text, "inventory.toml").unwrap()
    };
    // Patroni and etcd refuse the agent on pg3, but PostgreSQL there knows its primary.
    let [expected, found] = ["ssh:pg1", "ssh:pg3"].map(found_from);
    assert_eq!(found.names(), members);
    assert_eq!(
        (found.timings, &found.patroni, &found.etcd),
        (expected.timings, &expected.patroni, &expected.etcd)
    );
    // A run may watch the cluster from any node, so each of them is tried.
    hosts.give_foreign_certificate("pg1").unwrap();
    let doctor = netsplit(&["doctor", "--cluster", "inventory.toml"]);
    let refused = "no run can begin: db-1, db-3: Patroni's REST API: ";
    assert!(doctor.code == Some(3) && doctor.out.contains(refused), "{doctor:?}");
    assert!(doctor.out.contains("certificate"), "{doctor:?}");
}
