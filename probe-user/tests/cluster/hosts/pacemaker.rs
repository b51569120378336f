//! The cluster of `netsplit lab hosts --system pacemaker`, which fences its hosts.

use std::time::Duration;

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
