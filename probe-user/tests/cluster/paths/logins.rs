//! The logins of clients, stopped servers and warnings, on the pooled lab.

use std::{fs, time::Duration};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};

use super::Cluster;
use crate::{fixture::poll_until, harness::run};
use netsplit_lab::Machine;
use netsplit_spec::cluster::LogLocation;

const LOG_IN: &[&str] = &["--login"];

impl Cluster {
    fn pid_of(&self, machine: &str, program: &str) -> Option<Pid> {
        let pids = run("ip", &["netns", "pids", &self.namespace(machine)]);
        let is_meant =
            |pid: &&str| fs::read_to_string(format!("/proc/{pid}/comm")).is_ok_and(|it| it.trim() == program);
        Pid::from_raw(pids.lines().find(is_meant)?.parse().unwrap())
    }

    fn kill(&self, machine: &str, program: &str) {
        poll_until(program, || {
            self.pid_of(machine, program).map(|pid| kill_process(pid, Signal::KILL)).is_none()
        });
    }

    fn change_pooler(&self, node: &str, change: impl Fn(String) -> String) {
        let pid = self.pid_of(node, "pgbouncer").unwrap();
        let words = fs::read_to_string(format!("/proc/{}/cmdline", pid.as_raw_nonzero())).unwrap();
        let file = words.split('\0').nth(1).unwrap();
        fs::write(file, change(fs::read_to_string(file).unwrap())).unwrap();
        kill_process(pid, Signal::HUP).unwrap();
    }

    fn failed_logins(&self) -> usize {
        let logs = self.lab.inventory().nodes.iter().map(|node| match &node.patroni_log {
            Some(LogLocation::File(file)) => {
                fs::read_to_string(file.with_file_name("postgresql.log")).unwrap()
            }
            other => panic!("{other:?}"),
        });
        logs.collect::<String>().matches("authentication failed").count()
    }
}

fn ends(result: &Value) -> Vec<String> {
    let paths = result["paths"].as_array().unwrap().iter();
    paths.map(|path| format!("{} {} {}", path["from"], path["to"], path["port"])).collect()
}

#[test]
fn a_login_goes_through_each_pooler_and_a_stopped_server_keeps_its_paths() {
    let cluster = Cluster::up("poolers", &["cluster.layout=pooled"]);
    let [a, b] = &cluster.standbys;
    let (healthy, code) = cluster.result(&["--login", "--strict"]);
    assert_eq!((code, &healthy["could_take_over"]), (0, &json!([a, b])), "{healthy:#}");

    // The pooler has no list of users, which only a whole login shows.
    cluster.change_pooler(a, |config| config.replace("auth_type = any", "auth_type = md5"));
    poll_until("the refusal", || cluster.result(LOG_IN).1 == 1);
    assert_eq!(cluster.result(&[]).1, 0);
    assert!(cluster.psql("mon", &format!("host={} port=6432", super::address(a)), "SELECT 1").is_none());
    cluster.change_pooler(a, |config| config.replace("auth_type = md5", "auth_type = any"));

    cluster.ask(&cluster.primary, "CREATE ROLE pool LOGIN").unwrap();
    cluster.change_pooler(b, |config| config.replace("user=postgres", "user=pool"));
    let file = cluster.ask(b, "SHOW hba_file").unwrap();
    fs::write(&file, format!("local all pool reject\n{}", fs::read_to_string(&file).unwrap())).unwrap();
    cluster.ask(b, "SELECT pg_reload_conf()");
    assert_eq!(cluster.findings("state"), ["B B:5432 denied"]);
    cluster.change_pooler(b, |config| config.replace("user=pool", "user=postgres"));

    for (change, code) in
        [("SET default_transaction_read_only = on", 1), ("RESET default_transaction_read_only", 0)]
    {
        cluster.ask(a, &format!("ALTER SYSTEM {change}")).unwrap();
        cluster.ask(a, "SELECT pg_reload_conf()");
        poll_until(change, || [LOG_IN, &["--strict"]].map(|options| cluster.result(options).1) == [code; 2]);
    }

    cluster.lab.patronictl(&["pause", "--wait"]);
    let (paused, code) = cluster.result(&[]);
    assert!(
        code == 1 && paused["warnings"][0].as_str().unwrap().starts_with("Maintenance mode"),
        "{paused:#}"
    );
    cluster.lab.patronictl(&["resume", "--wait"]);

    let holder = cluster.lab.address_holders()[0];
    let other = [a, b].into_iter().find(|node| *node != holder).unwrap();
    for (program, fix) in [("haproxy", "start HAProxy"), ("pgbouncer", "start pgbouncer")] {
        cluster.kill(other, program);
        let (result, code) = cluster.result(&[]);
        assert_eq!((code, ends(&result)), (1, ends(&healthy)), "{program}");
        assert!(result.to_string().contains(&format!("{fix} on {other}")), "{result:#}");
    }
}

#[test]
fn a_wrong_password_costs_one_failed_login() {
    let mut cluster = Cluster::up("password", &[]);
    cluster.ask(&cluster.primary, "CREATE ROLE shop LOGIN PASSWORD 'right'").unwrap();
    let route = cluster.lab.inventory().written_to();
    for (password, code, failed) in [("right", 0, 0), ("wrong", 1, 1), ("wrong", 3, 1), ("right", 0, 1)] {
        let client = format!("connect = '{route} user=shop dbname=postgres password={password}'");
        cluster.change_inventory(|inventory| inventory.client = Some(toml::from_str(&client).unwrap()));
        assert_eq!(cluster.result(&[]).1, 0);
        let (result, seen) = cluster.result(LOG_IN);
        assert_eq!((seen, cluster.failed_logins()), (code, failed), "{result:#}");
    }

    // netsplit tries the password again when the role has got it.
    cluster.ask(&cluster.primary, "ALTER ROLE shop PASSWORD 'wrong'").unwrap();
    let client = format!("connect = '{route} user=shop dbname=postgres password=wrong'");
    cluster.change_inventory(|inventory| inventory.client = Some(toml::from_str(&client).unwrap()));
    poll_until("the new password on the standbys", || {
        let connect = "host=127.0.0.1 user=postgres";
        let query = "SELECT xmin FROM pg_authid WHERE rolname = 'shop'";
        let versions = cluster.standbys.each_ref().map(|node| cluster.psql(node, connect, query));
        versions.iter().all(|version| *version == cluster.ask(&cluster.primary, query))
    });
    assert_eq!(cluster.result(LOG_IN).1, 0);

    // These fail without a password. Only the second has a method that the file gives away.
    for (method, first_code, failed) in [("ident", 1, 2), ("gss", 3, 2)] {
        let node = &cluster.standbys[0];
        let file = cluster.ask(node, "SHOW hba_file").unwrap();
        fs::write(&file, format!("host all +shop all {method}\n{}", fs::read_to_string(&file).unwrap()))
            .unwrap();
        cluster.ask(node, "SELECT pg_reload_conf()");
        for (options, code) in [(&[][..], first_code), (&[], 3), (LOG_IN, 3)] {
            let (result, seen) = cluster.result(options);
            assert_eq!((seen, cluster.failed_logins()), (code, failed), "{method}: {result:#}");
        }
    }
}

#[test]
fn a_stale_password_for_replication_is_found_without_a_failed_login() {
    let cluster = Cluster::up("stale", &[]);
    let query = "SELECT rolpassword FROM pg_authid WHERE rolname = 'replicator'";
    let right = cluster.ask(&cluster.primary, query).unwrap();
    for (change, denied) in [
        ("PASSWORD 'changed-last-month'".to_owned(), 6),
        (format!("PASSWORD '{right}'"), 0),
        ("VALID UNTIL '2001-01-01'".to_owned(), 6),
        ("VALID UNTIL 'infinity' NOLOGIN".to_owned(), 6),
        ("LOGIN CONNECTION LIMIT 0".to_owned(), 0),
    ] {
        cluster.ask(&cluster.primary, &format!("ALTER ROLE replicator {change}")).unwrap();
        poll_until(&change, || {
            let states = cluster.findings("state");
            states.len() == denied && states.iter().all(|line| line.ends_with(":5432 denied"))
        });
    }
    assert_eq!(cluster.failed_logins(), 0);
}

#[test]
fn a_corrected_password_counts_when_the_standbys_have_reloaded_it() {
    let cluster = Cluster::up("reload", &[]);
    cluster.ask(&cluster.primary, "ALTER ROLE replicator PASSWORD 'new:one'").unwrap();
    for node in cluster.lab.inventory().names() {
        let file = &cluster.lab.layout().home(Machine::named(node).unwrap()).join("patroni.yml");
        let mut config: Value = serde_json::from_str(&fs::read_to_string(file).unwrap()).unwrap();
        config["postgresql"]["authentication"]["replication"]["password"] = json!("new:one");
        fs::write(file, config.to_string()).unwrap();
    }
    poll_until("the old password in use on both standbys", || {
        let seen = cluster.findings("seen");
        seen.len() == 4 && seen.iter().all(|line| line.contains("Patroni still uses an old password"))
    });
    for node in cluster.lab.inventory().names() {
        cluster.lab.signal_patroni(node, Signal::HUP);
    }
    poll_until("the reload", || cluster.result(&[]).1 == 0);
}

#[test]
fn a_list_of_poolers_reports_old_roles_after_a_switchover() {
    let cluster = Cluster::up("old-role", &["client.route=hosts", "cluster.pgbouncer=true"]);
    let (before, code) = cluster.result(LOG_IN);
    assert!(code == 1 && before["warnings"][0].as_str().unwrap().contains("`RECONNECT`"), "{before:#}");
    let next = &cluster.standbys[0];
    cluster.lab.patronictl(&["switchover", "--force", "--candidate", next]);
    poll_until("the switchover", || {
        cluster.is_primary(next)
            && cluster.result(&[]).0["could_take_over"].as_array().is_some_and(|able| able.len() == 2)
    });
    let (after, code) = cluster.result(LOG_IN);
    assert!(code == 1 && after.to_string().contains(&format!("reports an old role of {next}")), "{after:#}");
    assert!(!cluster.client_writes());
    cluster.lab.heal(Duration::from_mins(2), &|| false).unwrap();
    assert!(cluster.client_writes());
    assert!(!cluster.result(LOG_IN).0.to_string().contains("reports an old role"));
}
