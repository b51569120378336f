//! Tests three members on 127.0.0.1, as in Patroni's quick start.

use std::collections::BTreeSet;

use netsplit_check::verdict::RunVerdict;
use netsplit_protocol::events::Event;
use netsplit_spec::proof::EdgeVerdict;

use crate::{
    by_hand::{HandMade, Member, target, wait_for_standbys},
    fixture::{shipped, write},
    second_try,
};

const SCENARIO: &str = r#"
title = "The primary's port is dropped"
accept = { split_brain = "any", lost_writes = "any", because = "Patroni hangs." }
step = [
    { wait = "3s" },
    { rule = [{ node = "@leader", ports = ["postgres"], loopback = true, action = "drop" }] },
    { until = "new-leader", within = "60s" },
    { until = "writes-back", within = "60s" },
    { revert = true },
]
expect = [{ that = "new-leader", within = "60s" }]
"#;

#[test]
fn a_cut_of_one_member_leaves_the_others_to_take_over() {
    let mut cluster = HandMade::new(&["all"]);
    cluster.start("all", "etcd");
    let patroni = netsplit_setup::patroni::bin(netsplit_setup::patroni::DEFAULT).unwrap().join("patroni");
    for (offset, name) in (0..).zip(["pg0", "pg1", "pg2"]) {
        let member = Member { name, address: "127.0.0.1", offset, store: "etcd3: {host: '127.0.0.1:2379'}" };
        cluster.start_patroni("all", &patroni, &member);
    }
    wait_for_standbys("all", "127.0.0.1");
    cluster.netsplit(&format!("discover {}", target("all"))).assert_ends(0, "share a host");

    let isolation = shipped("partitions/leader-isolated.toml");
    cluster
        .netsplit(&format!("run {} --cluster inventory.toml --yes", isolation.display()))
        .assert_ends(2, "share a host");

    let run = cluster.run(&write(&cluster.path(""), "dropped", SCENARIO), "run");
    second_try::if_spoiled(&run, RunVerdict::Pass);
    assert_eq!(run.verdict, RunVerdict::Pass, "{:?}", run.reason);
    let events = std::fs::read_to_string(cluster.path("run/events.jsonl")).unwrap();
    let events = events.lines().filter_map(|line| serde_json::from_str::<Event>(line).ok());
    let writers: BTreeSet<_> =
        events.filter(|event| event.write_by("app").is_some()).filter_map(|event| event.node).collect();
    assert!(writers.len() == 2 && writers.contains(&run.cuts[0].node), "{writers:?}");
    let verdicts: Vec<_> = run.cuts.iter().flat_map(|cut| &cut.edges).map(|edge| edge.verdict).collect();
    assert_eq!(verdicts, [EdgeVerdict::Confirmed]);
}
