//! Tests that a run sees a failover in time, although the etcd that it watches is behind the cut.

use std::process::Stdio;

use netsplit_check::verdict::{RunResult, RunVerdict};
use netsplit_history::TransitionKind;
use netsplit_lab::{EtcdMembers, Options};
use netsplit_spec::cluster::{Client, Inventory, Node, Observer, Timings};

use crate::{
    fixture::{TestLab, result, write},
    harness::netsplit_command,
    second_try,
};

/// No one reaches the member of etcd on a standby, and the standby reaches no member. Then the leader key moves to the other standby.
const SCENARIO: &str = r#"
title = "The leader changes while a standby is cut off from etcd"

[[step]]
rule = [
    { node = "STANDBY", direction = "both", ports = ["store"], action = "drop", loopback = true },
    { node = "STANDBY", direction = "both", peer_ports = ["store"], action = "drop", loopback = true },
]
[[step]]
wait = "8s"
[[step]]
stop = "patroni"
node = "@leader"
[[step]]
until = "new-leader"
within = "30s"
[[step]]
revert = true
[[step]]
start = "patroni"
node = "@old-leader"
[[step]]
until = "healthy"
within = "60s"

[[expect]]
that = "new-leader"
within = "35s"
"#;

/// Runs the scenario with an inventory that `change` has made for the standby. Returns whether the run lost etcd.
fn run(lab: &TestLab, change: impl FnOnce(&mut Inventory, &Node)) -> bool {
    let (folder, leader) = (tempfile::tempdir().unwrap(), lab.leader());
    let mut inventory = lab.inventory().clone();
    let standby = inventory.nodes.iter().find(|node| node.name != leader).unwrap().clone();
    change(&mut inventory, &standby);
    let (cluster, out) = (folder.path().join("inventory.toml"), folder.path().join("run"));
    inventory.save(&cluster).unwrap();
    let scenario = write(folder.path(), "behind", &SCENARIO.replace("STANDBY", &standby.name));
    let mut run = netsplit_command();
    run.arg("run").arg(scenario).arg("--cluster").arg(cluster).arg("--out").arg(&out);
    run.stdout(Stdio::null()).status().unwrap();

    let result: RunResult = result(&out);
    second_try::if_spoiled(&result, RunVerdict::Pass);
    assert_eq!(result.verdict, RunVerdict::Pass, "{:?} {:?}", result.reason, result.expectations);
    let all = |what| result.transitions.iter().filter(move |it| it.what == what).map(|it| it.at_s);
    let new_leader = result.metrics.course.new_leader_s.unwrap();
    // The new primary is watched from inside, where no cut matters.
    let promoted = all(TransitionKind::PostgresWritable).next().unwrap();
    assert!((new_leader - promoted).abs() < 3.0, "{new_leader} s, but promoted after {promoted} s");
    let elections = all(TransitionKind::LeaderElected).chain(all(TransitionKind::LeaderMoved));
    assert_eq!(elections.count(), 1, "{:#?}", result.transitions);
    all(TransitionKind::EtcdUnreachable).any(|at_s| at_s < new_leader)
        && !all(TransitionKind::EtcdReachable).any(|at_s| at_s < new_leader)
}

#[test]
fn another_member_of_etcd_or_patroni_says_who_leads() {
    // The cut and its end can each make etcd elect. With a short `retry_timeout`, the primary would then demote itself.
    let timings = Timings { loop_wait: 1, ..Timings::DEFAULT };
    let lab = TestLab::with("behind", |fast| Options { etcd: EtcdMembers::Three, timings, ..fast });
    let has_lost_etcd = run(&lab, |inventory, standby| {
        let address = format!("//{}:", standby.address);
        inventory.etcd.endpoints.retain(|endpoint| endpoint.contains(&address));
        assert_eq!(inventory.etcd.endpoints.len(), 1);
    });
    assert!(!has_lost_etcd, "the other members answer");
    let has_lost_etcd = run(&lab, |inventory, standby| {
        // The clients stay where they are. The figures of a client that waits behind the cut would be unknown.
        let from = Some(inventory.observed_from().clone());
        inventory.client = Some(Client { connect: inventory.written_to(), from });
        inventory.observer = Some(Observer { transport: standby.transport.clone() });
    });
    assert!(has_lost_etcd, "the observer is behind the cut");
}
