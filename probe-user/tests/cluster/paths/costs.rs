//! Closes each kind of path, reads what that will cost, and then makes it happen.

use std::{thread, time::Duration};

use super::{Cluster, address};
use crate::{fixture::poll_until, harness::happens_within};
use netsplit_spec::cluster::{LogLocation, Timings};

impl Cluster {
    fn close_between_standbys(&self, port: u16) {
        let [a, b] = &self.standbys;
        self.close(a, b, port);
        self.close(b, a, port);
    }

    fn close_to_standbys(&self, from: &str, port: u16) {
        for standby in &self.standbys {
            self.close(from, standby, port);
        }
    }

    fn assert_cost(&self, paths: usize, first: &str) {
        let costs = self.findings("cost");
        assert_eq!((costs.len(), costs[0].as_str()), (paths, first), "{costs:#?}");
        assert!(
            happens_within(Duration::from_secs(20), || self.client_writes()),
            "no client notices the path"
        );
    }

    /// Shows that the closed paths were the reason.
    fn writes_return_when_opened(&self) {
        for standby in &self.standbys {
            self.open(standby);
        }
        poll_until("writes", || self.client_writes());
    }

    fn assert_new_primary_is_of_no_use(&self) {
        self.fail_over();
        assert!(!happens_within(Duration::from_secs(10), || self.client_writes()));
        self.writes_return_when_opened();
    }

    fn assert_no_failover(&self) {
        self.kill_all_on(&self.primary);
        thread::sleep(Timings::FAST.failover() + Duration::from_secs(15));
        assert_eq!(self.promoted(), None);
    }

    fn wait_for_role(&self, role: &str, members: usize) {
        poll_until(role, || self.lab.patronictl(&["list"]).matches(role).count() == members);
    }
}

#[test]
fn a_proxy_needs_its_traffic_and_its_checks() {
    for (port, settings) in [(5432, &[][..]), (8008, &[]), (6432, &["cluster.pgbouncer=true"])] {
        let cluster = Cluster::up("proxy", settings);
        cluster.close_to_standbys("ha", port);
        cluster.assert_cost(
            2,
            &format!("ha A:{port} If A becomes the primary, clients cannot connect through ha."),
        );
        cluster.assert_new_primary_is_of_no_use();
    }
}

#[test]
fn a_client_needs_each_node_of_its_list() {
    let cluster = Cluster::up("list", &["client.route=hosts"]);
    for standby in &cluster.standbys {
        cluster.rule("mon", standby, 5432, "-j REJECT --reject-with tcp-reset");
    }
    cluster.assert_cost(2, "mon A:5432 If A becomes the primary, clients on mon cannot connect.");
    cluster.assert_new_primary_is_of_no_use();
}

#[test]
fn etcd_needs_the_path_between_the_standbys() {
    let cluster = Cluster::up("peers", &["cluster.etcd=pg1+pg2+pg3"]);
    cluster.close_between_standbys(2380);
    let cost = "If P fails, etcd loses its quorum, and no failover is possible.";
    assert_eq!(cluster.findings("cost"), [format!("A B:2380 {cost}"), format!("B A:2380 {cost}")]);
    cluster.assert_no_failover();
    cluster.writes_return_when_opened();
}

#[test]
fn a_standby_needs_the_store() {
    let cluster = Cluster::up("store", &[]);
    for standby in &cluster.standbys {
        cluster.close(standby, "dcs", 2379);
    }
    cluster.assert_cost(2, "A dcs:2379 Once it has to reconnect, A loses etcd, and cannot take over.");
    cluster.assert_no_failover();
    cluster.open("dcs");
    cluster.writes_return_when_opened();
}

#[test]
fn strict_mode_needs_replication_between_the_standbys() {
    let cluster = Cluster::up("strict", &["synchronous_mode=true", "synchronous_mode_strict=true"]);
    cluster.wait_for_role("Sync Standby", 1);
    cluster.close_between_standbys(5432);
    cluster.assert_cost(2, "A B:5432 If P fails and B takes over, A cannot stream from B, so B cannot commit: synchronous_mode_strict needs a standby.");
    cluster.assert_new_primary_is_of_no_use();
}

#[test]
fn quorum_commit_needs_the_votes() {
    let cluster = Cluster::up("quorum", &["synchronous_mode=quorum"]);
    cluster.wait_for_role("Quorum Standby", 2);
    cluster.close_between_standbys(8008);
    cluster.assert_cost(
        2,
        "A B:8008 If P fails, no standby can take over: with quorum commit, A needs the vote of B.",
    );
    assert_eq!(cluster.result(&[]).0["could_take_over"], serde_json::json!([]));
    cluster.assert_no_failover();
    cluster.writes_return_when_opened();
}

#[test]
fn a_standby_that_is_behind_wins_and_the_other_cannot_be_rewound() {
    let cluster = Cluster::up("race", &[]);
    let [a, b] = &cluster.standbys;
    cluster.close(a, b, 8008);
    cluster.reject_in_hba(a, "all", b);
    cluster.ask(a, "SELECT pg_reload_conf()");
    let costs = [
        "A B:8008 If P fails, A can take over although B has more WAL, which is then lost.",
        "B A:5432 If A takes over while B has more WAL, B cannot be rewound, and does not rejoin.",
    ];
    assert_eq!(cluster.findings("cost"), costs);

    let rows = |node| cluster.ask(node, "SELECT count(*) FROM rows");
    cluster.on(a, "iptables -w -A INPUT ! -i lo -p tcp --sport 5432 -j DROP");
    assert!(cluster.client_writes());
    poll_until("the row on B", || rows(b).as_deref() == Some("1"));
    // B still answers requests, but cannot win the race by luck.
    cluster.close(b, "dcs", 2379);
    assert_eq!(cluster.fail_over(), a);
    assert_eq!(rows(a).as_deref(), Some("0"));

    cluster.open("dcs");
    let is_rewound = || rows(b).as_deref() == Some("0");
    assert!(!happens_within(Duration::from_secs(20), is_rewound));
    let file = cluster.ask(a, "SHOW hba_file").unwrap();
    std::fs::write(&file, std::fs::read_to_string(&file).unwrap().split_once('\n').unwrap().1).unwrap();
    cluster.ask(a, "SELECT pg_reload_conf()");
    poll_until("the rewind", is_rewound);
}

#[test]
fn a_switchover_and_failsafe_mode_need_the_rest_api() {
    let cluster = Cluster::up("failsafe", &["failsafe_mode=true"]);
    let (primary, a) = (&cluster.primary, &cluster.standbys[0]);
    cluster.close(primary, a, 8008);
    cluster.assert_cost(1, "P A:8008 While P is the primary, a switchover to A is refused; as the primary, P is demoted when etcd fails, despite failsafe_mode.");
    let asked = cluster.lab.name.exec("mon", &["patronictl", "switchover", "--force", "--candidate", a]);
    assert!(String::from_utf8_lossy(&asked.stdout).contains("no good candidates"), "{asked:?}");
    cluster.kill_all_on("dcs");
    poll_until("the demotion", || cluster.ask(primary, "SELECT pg_is_in_recovery()").as_deref() == Some("t"));
}

#[test]
fn a_cascade_needs_the_primary_when_its_source_fails() {
    let cluster = Cluster::with_tags(
        "cascade",
        &[],
        &["pg2.nofailover=true", "pg3.nofailover=true", "pg3.replicatefrom=pg2"],
    );
    cluster.close("pg3", "pg1", 5432);
    cluster.assert_cost(1, "B P:5432 If A fails, and P is the primary then, B gets no WAL.");
    let has_rows = |rows| cluster.ask("pg3", "SELECT count(*) FROM rows").as_deref() == Some(rows);
    poll_until("the first row", || has_rows("1"));
    cluster.kill_all_on("pg2");
    assert!(cluster.client_writes() && !happens_within(Duration::from_secs(35), || has_rows("2")));
    cluster.open("pg1");
    poll_until("the second row", || has_rows("2"));
}

#[test]
fn synchronous_mode_is_left_without_a_successor() {
    let cluster = Cluster::up("sync", &["synchronous_mode=true"]);
    cluster.wait_for_role("Sync Standby", 1);
    cluster.close_between_standbys(5432);
    cluster.assert_cost(2, "A B:5432 If P fails and B takes over, A cannot stream from B, so B commits without a synchronous standby, and no node may replace it.");
    let second = cluster.fail_over();
    poll_until("writes", || cluster.client_writes());
    cluster.kill_all_on(second);
    cluster.assert_no_failover();
}

#[test]
fn clients_need_each_holder_of_a_virtual_address() {
    let mut cluster = Cluster::up("virtual", &[]);
    let moving = format!("{}.250", address("pg1").rsplit_once('.').unwrap().0);
    let connect = format!("host={moving}");
    let client = toml::from_str(&format!("name = 'shop'\nconnect = '{connect}'")).unwrap();
    cluster.change_inventory(|inventory| inventory.clients.push(client));
    cluster.on(&cluster.primary, &format!("ip address add {moving}/32 dev lo"));
    let [a, b] = &cluster.standbys;
    cluster.close("mon", a, 5432);
    cluster.assert_cost(1, &format!("mon A:5432 If {moving} moves to A, clients on mon cannot connect."));

    cluster.close(b, "dcs", 2379);
    assert_eq!(cluster.fail_over(), a);
    cluster.on(&cluster.primary, &format!("ip address del {moving}/32 dev lo"));
    cluster.on(a, &format!("ip address add {moving}/32 dev lo"));
    cluster.on("mon", "ip neighbour flush all");
    let writes = || cluster.psql("mon", &connect, "INSERT INTO rows DEFAULT VALUES").is_some();
    assert!(!writes());
    cluster.open(a);
    poll_until("writes", writes);
}

#[test]
fn readers_need_their_port_and_the_standbys_behind_it() {
    let cluster = Cluster::with_tags("readers", &[], &["pg2.nofailover=true", "pg3.nofailover=true"]);
    let entry = cluster.lab.inventory().haproxy.as_ref().unwrap().replica.unwrap();
    let reads =
        || cluster.psql("mon", &format!("host={} port={}", entry.ip(), entry.port()), "SELECT 1").is_some();
    for (from, machines, port, cost) in [
        ("mon", &["ha"][..], entry.port(), "Clients on mon cannot open a new connection to read from ha."),
        ("ha", &["pg2", "pg3"], 5432, "The clients that ha sends to A cannot connect."),
        ("ha", &["pg2", "pg3"], 8008, "The health check fails, so ha sends no clients to A."),
    ] {
        poll_until("reads", reads);
        for to in machines {
            cluster.close(from, to, port);
        }
        let costs = cluster.findings("cost");
        assert!(costs.len() == machines.len() && costs[0].ends_with(cost), "{costs:?}");
        poll_until("the end of the reads", || !reads());
        for to in machines {
            cluster.open(to);
        }
    }
}

#[test]
fn patroni_needs_the_port_of_its_own_node() {
    let mut cluster = Cluster::up("own", &[]);
    // Outside a lab, netsplit logs in as Patroni does, so an outdated login in the inventory changes nothing.
    cluster.change_inventory(|inventory| {
        inventory.lab = None;
        "gone".clone_into(&mut inventory.postgres.as_mut().unwrap().user);
    });
    // Without `[lab]`, the inventory lacks the proxy's machine.
    let unknown = cluster.findings("seen");
    assert!(unknown.iter().all(|line| line.starts_with(&address("ha"))), "{unknown:?}");
    cluster.inventory = None;
    let a = &cluster.standbys[0];
    let end_sessions =
        "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name LIKE 'Patroni%'";
    let status = format!("http://{}:8008/health", address(a));
    let is_healthy = || {
        cluster
            .lab
            .on("mon", &["curl", "-sf", "--noproxy", "*", "-m", "3", &status])
            .output()
            .unwrap()
            .status
            .success()
    };
    cluster.on(a, "iptables -w -A INPUT -i lo -p tcp --syn --dport 5432 -j DROP");
    cluster
        .assert_cost(1, "A A:5432 Once it has to reconnect, Patroni on A cannot query its own PostgreSQL.");
    assert!(is_healthy());
    cluster.psql("mon", &format!("host={}", address(a)), end_sessions).unwrap();
    poll_until("Patroni's failure", || !is_healthy());
    cluster.open(a);
    poll_until("Patroni's session", is_healthy);
}

#[test]
fn with_check_timeline_patroni_refuses_a_standby_on_an_old_timeline() {
    let cluster = Cluster::up("timeline", &["check_timeline=true", "maximum_lag_on_failover=1000000000"]);
    let [next, behind] = &cluster.standbys;
    cluster.close(behind, next, 5432);
    cluster.lab.patronictl(&["switchover", "--force", "--candidate", next]);
    cluster.close(behind, &cluster.primary, 5432);
    let warning =
        format!("{behind} could not take over: it is on the old timeline 1, and `check_timeline` is on.");
    poll_until("the warning", || cluster.result(&[]).0["warnings"].to_string().contains(&warning));
    assert!(!cluster.result(&[]).0["could_take_over"].to_string().contains(behind));

    for node in [next, &cluster.primary] {
        cluster.lab.signal_patroni(node, rustix::process::Signal::STOP);
    }
    let Some(LogLocation::File(log)) = &cluster.lab.inventory().node(behind).unwrap().patroni_log else {
        panic!()
    };
    poll_until("Patroni's refusal", || {
        std::fs::read_to_string(log).unwrap().contains("My timeline 1 is behind")
    });
    assert!(!cluster.is_primary(behind));
}
