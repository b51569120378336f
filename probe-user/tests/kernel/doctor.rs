//! Compares what `netsplit doctor` reports about this kernel with what netsplit knows about all kernels.

use netsplit_cut::backend::kernels::{MILESTONES, OLDEST, Release};
use serde_json::Value;

use crate::{
    cut::foreign::ForeignXdp,
    harness::{Pair, netsplit},
};

pub(crate) fn finding<'a>(said: &'a Value, what: &str) -> &'a Value {
    let findings = said["findings"].as_array().unwrap();
    findings.iter().find(|finding| finding["what"] == what).unwrap_or_else(|| panic!("{what}: {said:#}"))
}

/// Returns what doctor says about a target, and checks that it has found the target's `eth0`.
pub(crate) fn examine(target: &str) -> Value {
    let said = netsplit(&["doctor", "--on", target, "--format", "json"]).json();
    let network = finding(&said, "network");
    let seen = network["seen"].as_str().unwrap();
    assert!(network["verdict"] == "works" && seen.contains(target) && seen.contains("eth0"), "{network:#}");
    said
}

#[test]
fn doctor_agrees_with_the_list_of_kernels() {
    let output = netsplit(&["doctor", "--format", "json"]);
    assert!(output.err.is_empty() && output.out.len() < 10_000, "no log of the verifier: {output:?}");
    let said = output.json();
    let here = Release::of(said["kernel"].as_str().unwrap()).unwrap();
    assert!(here >= OLDEST, "{here} is no kernel that is supported");
    assert_eq!(said["oldest_kernel"], OLDEST.to_string());
    let works = |what: &str| finding(&said, what)["verdict"] == "works";
    assert!(works("close sockets"), "no matter of age: all kernels that we know are built with it; {said:#}");
    assert!(works("cut by auto"), "{said:#}");
    let seen = finding(&said, "cut by auto")["seen"].as_str().unwrap();
    assert!(seen.contains("tc ingress") && seen.contains("tc egress"), "{seen}");
    for milestone in MILESTONES {
        for what in milestone.shown_by {
            let since = milestone.since;
            assert_eq!(
                works(what),
                here >= since,
                "Linux {here}, {since} brings it: {:#}",
                finding(&said, what)
            );
        }
    }
}

#[test]
fn a_network_namespace_is_examined_and_not_changed() {
    let pair = Pair::new();
    let foreign = ForeignXdp::on(&pair.node_target(), "eth0");
    let before = pair.traces();
    let said = examine(&pair.node_target().to_string());
    assert_eq!(pair.traces(), before);
    assert_eq!(finding(&said, "drop by TC")["verdict"], "works", "{said:#}");
    let xdp = finding(&said, "XDP in this network");
    let seen = xdp["seen"].as_str().unwrap();
    assert!(xdp["verdict"] == "lacking" && seen.contains(&format!("(id {})", foreign.id)), "{xdp:#}");
}

#[test]
fn nothing_is_said_of_a_network_namespace_that_does_not_exist() {
    let output = netsplit(&["doctor", "--on", "netns:nst-nowhere"]);
    assert!(output.code == Some(3) && output.out.is_empty(), "{output:?}");
    assert!(output.complaint().contains("netns:nst-nowhere cannot be opened"), "{output:?}");
}
