//! Tests that `apply` and `status` call a cut hidden exactly if the kernel gives its packets to another cut.

use std::{net::SocketAddr, time::Duration};

use serde_json::{Value, json};

use crate::{
    command::{Files, inventory, revert},
    cut::traffic::{Met, Server, new_connection},
    harness::{Pair, at_once, netsplit, poll_until, run_line},
};

/// Returns `hidden_by` of a cut's first rule on each of its nodes, as `netsplit status` gives it.
fn hidden_by(pair: &Pair, id: &str) -> Vec<Value> {
    let on = format!("{},{}", pair.node_target(), pair.peer_target());
    let status = netsplit(&["status", "--on", &on, "--format", "json"]).json();
    let parts = status["cuts"].as_array().unwrap().iter().filter(|cut| cut["id"] == *id);
    parts.map(|cut| cut["rules"][0]["hidden_by"].clone()).collect()
}

#[test]
fn the_cut_that_the_kernel_asks_second_is_hidden_until_the_first_one_ends() {
    let cases = [
        ("in", "tc", "tc", true),
        ("in", "tc", "xdp", true),
        ("in", "nft", "nft", true),
        ("in", "xdp", "nft", true),
        ("in", "nft", "tc", false),
        ("out", "tc", "tc", true),
        ("out", "nft", "tc", true),
        ("out", "tc", "nft", false),
    ];
    at_once(cases, |case @ (direction, first, second, is_second_hidden)| {
        let pair = Pair::new();
        let _servers = [pair.serve(), Server::start(&pair.peer_target(), 5432)];
        let (rule, from, to) = match direction {
            "in" => ("--ports 5432", pair.peer_target(), Pair::V4),
            _ => ("--direction out --peer-ports 5432", pair.node_target(), Pair::PEER_V4),
        };
        let connect = || new_connection(&from, SocketAddr::new(to, 5432));
        let dropping = pair.apply(&format!("{rule} --action drop --backend {first}")).id();
        let applied = pair.apply(&format!("{rule} --action reset --backend {second}"));
        let said = (applied.err.contains(&dropping), applied.err.contains("in force"));
        assert_eq!(said, (is_second_hidden, !is_second_hidden), "{case:?}: {applied:?}");
        let resetting = applied.id();

        let (deciding, hidden, faults) = if is_second_hidden {
            (dropping, resetting, [Met::Silence, Met::Refused])
        } else {
            (resetting, dropping, [Met::Refused, Met::Silence])
        };
        assert_eq!(connect(), faults[0], "{case:?}");
        assert_eq!(hidden_by(&pair, &hidden), [json!([deciding])], "{case:?}");
        assert_eq!(hidden_by(&pair, &deciding), [Value::Null], "{case:?}");
        revert(&deciding);
        assert_eq!(connect(), faults[1], "{case:?}");
        assert_eq!(hidden_by(&pair, &hidden), [Value::Null], "{case:?}");
    });
}

#[test]
fn several_cuts_hide_one_together_and_its_proof_fails() {
    let pair = Pair::new();
    let earlier = ["5432", "8008"].map(|port| pair.apply(&format!("--ports {port} --action drop")).id());
    pair.apply("--ports 9 --action drop --with probability=0.9").id();
    let applied = pair.apply("--ports 5432,8008 --action drop --prove --format json");
    applied.assert_ends(4, "a rule is hidden");
    assert_eq!(crate::harness::json(&applied.out)["hidden_by"], json!(earlier));
    let table = netsplit(&["status", "--on", &pair.node_target().to_string()]).data();
    assert!(table.contains(&format!("hidden by the cuts {} and {}", earlier[0], earlier[1])), "{table}");
    let partly = pair.apply("--peers 10.99.0.2 --ports 5431-5432 --action reject --prove");
    partly.assert_ends(4, &format!("the cut {} decides some of its packets first", earlier[0]));
    pair.apply("--ports 9 --action reject").assert_ends(0, "in force on");
}

#[test]
fn a_partition_that_the_senders_refuse_hides_one_that_the_receivers_drop() {
    let pair = Pair::new();
    // The kernel can add a link-local address late, and the first cut would not cover it.
    for namespace in [&pair.node, &pair.peer] {
        poll_until("eth0 has its link-local address", Duration::from_secs(10), || {
            run_line(&format!("ip -n {namespace} -6 addr show dev eth0")).contains("fe80::")
        });
    }
    let nodes = [("a", pair.node_target(), "10.99.0.1"), ("b", pair.peer_target(), "10.99.0.2")];
    let partition = |action: &str| {
        let policy = format!("topology = [{{ kind = 'edge', between = ['a', 'b'], action = '{action}' }}]");
        Files::new(&inventory(&nodes), &policy).run("apply", &["--prove"])
    };
    let rejecting = partition("reject").id();
    let dropping = partition("drop");
    dropping.assert_ends(4, &format!("hidden by the cut {rejecting}"));
    assert!(!dropping.err.contains("in force"), "{dropping:?}");
    assert_eq!(hidden_by(&pair, dropping.out.trim()), [json!([rejecting]), json!([rejecting])]);
}
