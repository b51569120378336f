//! The cluster of `netsplit lab hosts --system pacemaker`, which fences its hosts.

use std::{fs, time::Duration};

use netsplit_check::verdict::{RunResult, RunVerdict};

use crate::{
    harness::{output_of, poll_until},
    real_hosts::{Hosts, Pacemaker},
};

/// A cluster of Pacemaker that runs.
struct Cluster {
    shape: Pacemaker,
    hosts: Hosts,
}

impl Cluster {
    /// Boots two or three nodes, and waits until pg1 leads and the cluster is whole.
    fn up(nodes: usize) -> Self {
        let shape = Pacemaker { two_nodes: nodes == 2, two_rings: false };
        assert_eq!(shape.nodes().len(), nodes);
        Self { shape, hosts: Hosts::with_pacemaker(shape) }
    }

    /// Waits until the cluster could fail over again, and returns its primary.
    fn wait_until_whole(&self) -> &'static str {
        let mut primary = None;
        poll_until("a whole cluster", Duration::from_mins(3), || {
            primary = self.shape.primary_if_whole(&self.hosts);
            primary.is_some()
        });
        primary.unwrap()
    }

    /// Runs a program on the laptop, and returns its output. A failure ends the test.
    fn on_laptop(&self, program: &str, arguments: &[&str]) -> String {
        let ran = output_of(self.hosts.laptop(program).args(arguments));
        assert_eq!(ran.code, Some(0), "{ran:?}");
        ran.out.trim_end().to_owned()
    }

    /// Asks PostgreSQL from the laptop.
    fn sql(&self, host: &str, sql: &str) -> String {
        self.on_laptop("psql", &["-XAtqc", sql, &format!("host={host} user=postgres password=netsplit")])
    }

    /// Returns the lines of the power log, without their times.
    fn power_log(&self) -> Vec<String> {
        let log = self.on_laptop("power", &["log"]);
        log.lines().map(|line| line.split_once(' ').unwrap().1.to_owned()).collect()
    }

    /// Adds the lab's login to the inventory that `discover` has written.
    fn fill_in_the_login(&self) {
        let path = self.hosts.on_laptop("inventory.toml");
        let login = "\n[postgres]\nuser = \"postgres\"\npassword = \"netsplit\"\ndatabase = \"postgres\"\n";
        fs::write(&path, fs::read_to_string(&path).unwrap() + login).unwrap();
    }

    /// Returns the fencings of the power log, each as `BY fenced VICTIM`.
    fn fencings(&self) -> Vec<String> {
        let asked = self.power_log().into_iter().filter(|line| line.contains(" asks: reboot "));
        asked.map(|line| line.replace("asks: reboot", "fenced")).collect()
    }

    fn run(&self, scenario: &str, out: &str) -> RunResult {
        output_of(&mut self.hosts.netsplit(&[
            "run",
            scenario,
            "--cluster",
            "inventory.toml",
            "--yes",
            "--out",
            out,
        ]));
        self.hosts.result(out)
    }

    fn boot_id(&self, host: &str) -> String {
        self.on_laptop("ssh", &[host, "cat /proc/sys/kernel/random/boot_id"])
    }
}

#[test]
fn a_fenced_primary_loses_its_power_and_returns_as_a_standby() {
    let cluster = Cluster::up(2);
    let virtual_address = Pacemaker::VIRTUAL_ADDRESS.to_string();
    assert_eq!(cluster.sql("pg1", "select pg_is_in_recovery()"), "f");
    let (first_boot, earlier_lines) = (cluster.boot_id("pg1"), cluster.power_log().len());
    cluster.hosts.on("pg1", &["nft", "add", "table", "inet", "before_the_fencing"]);

    cluster.on_laptop("ssh", &["pg2", "sudo stonith_admin --reboot pg1"]);

    assert_eq!(cluster.wait_until_whole(), "pg2");
    let expected = ["pg2 asks: reboot pg1", "pg1 is off", "pg1 is on", "pg1 boots"];
    assert_eq!(cluster.power_log()[earlier_lines..], expected);
    assert_eq!(cluster.sql(&virtual_address, "select application_name from pg_stat_replication"), "pg1");
    assert_eq!(cluster.sql("pg2", "select pg_is_in_recovery()"), "f");
    assert_eq!(cluster.sql("pg1", "select pg_is_in_recovery()"), "t");
    assert_ne!(cluster.boot_id("pg1"), first_boot);
    assert_eq!(cluster.hosts.on("pg1", &["nft", "list", "tables"]), "");
}

#[test]
fn the_guide_runs_the_suite_and_names_the_fencings_of_the_power_log() {
    let cluster = Cluster::up(3);
    let guide = include_str!("../../../../docs/pacemaker.md");
    let commands: Vec<_> = guide.lines().filter_map(|line| line.strip_prefix("$ netsplit ")).collect();
    assert_eq!(commands.len(), 4);
    for command in commands {
        let words: Vec<_> = command.split(" #").next().unwrap().split_whitespace().collect();
        let ran = output_of(&mut cluster.hosts.netsplit(&words));
        assert_eq!(ran.code, Some(0), "{command}: {ran:?}\nthe power log: {:#?}", cluster.power_log());
        if words[0] == "discover" {
            cluster.fill_in_the_login();
        }
    }
    let folders =
        fs::read_dir(cluster.hosts.on_laptop("fencing")).unwrap().map(|entry| entry.unwrap().path());
    let mut runs: Vec<RunResult> = folders
        .filter(|folder| folder.join("events.jsonl").exists())
        .map(|folder| cluster.hosts.result(&format!("fencing/{}", folder.file_name().unwrap().display())))
        .collect();
    runs.sort_by_key(|run| run.started);
    let told: Vec<_> =
        runs.iter().flat_map(|run| &run.fencings).map(|fencing| fencing.what.clone()).collect();
    assert_eq!((told.len(), told), (9, cluster.fencings()));
    for run in &runs {
        assert_eq!(run.figures.split_brain.value, Some(0.0), "{}", run.scenario);
        assert!(run.figures.warnings.is_empty(), "{}: {:?}", run.scenario, run.figures.warnings);
    }
}

#[test]
fn two_nodes_fence_each_other_unless_one_has_to_wait() {
    let cluster = Cluster::up(2);
    cluster.on_laptop("netsplit", &["discover", "ssh:pg1", "ssh:pg2", "--system", "pacemaker"]);
    cluster.fill_in_the_login();
    let test = "policies/pacemaker/drop-both.toml";

    let delayed = cluster.run(test, "delayed");
    assert_eq!(delayed.verdict, RunVerdict::Pass, "{:?}", delayed.reason);
    assert_eq!(cluster.fencings(), ["pg1 fenced pg2"]);
    assert_eq!(delayed.fencings[0].what, "pg1 fenced pg2");

    cluster.on_laptop("ssh", &["pg1", "sudo crm_attribute --name priority-fencing-delay --update 0"]);
    let earlier_lines = cluster.power_log().len();
    let raced = cluster.run(test, "raced");
    // On a busy machine, one node can still win.
    let lost_power = cluster.power_log()[earlier_lines..]
        .iter()
        .filter(|line| line.ends_with(" is off") && !line.starts_with("refused"))
        .count();
    assert_eq!(raced.fencings.len(), lost_power, "{:?}", raced.fencings);
    assert_eq!(raced.verdict == RunVerdict::Fail, lost_power == 2, "{:?}", raced.reason);
}
