//! Compares what `netsplit doctor` reports about this kernel with what netsplit knows about all kernels.

use std::process::Command;

use netsplit_agent::backend::kernels::{MILESTONES, OLDEST, Release};
use serde_json::Value;

use crate::{
    cut::foreign::ForeignXdp,
    harness::{Pair, json, netsplit},
};

#[test]
fn doctor_agrees_with_the_list_of_kernels() {
    let output =
        Command::new(env!("CARGO_BIN_EXE_netsplit")).args(["doctor", "--format", "json"]).output().unwrap();
    let said: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(output.status.code(), Some(0), "{said:#}");
    let here = Release::of(said["kernel"].as_str().unwrap()).unwrap();
    assert!(here >= OLDEST, "{here} is no kernel that is supported");
    assert_eq!(said["oldest_kernel"], OLDEST.to_string());
    let works = |what: &str| {
        let findings = said["findings"].as_array().unwrap();
        findings.iter().any(|finding| finding["what"] == what && finding["verdict"] == "works")
    };
    assert!(works("close sockets"), "no matter of age: all kernels that we know are built with it; {said:#}");
    for milestone in MILESTONES {
        for what in milestone.shown_by {
            let findings = said["findings"].as_array().unwrap();
            let finding = findings.iter().find(|finding| finding["what"] == *what).unwrap();
            let works = finding["verdict"] == "works";
            assert_eq!(
                works,
                here >= milestone.since,
                "Linux {here}, {} brings it: {finding:#}",
                milestone.since
            );
        }
    }
}

#[test]
fn a_network_namespace_is_examined_and_not_changed() {
    let pair = Pair::new();
    let foreign = ForeignXdp::on(&pair.node_target(), "eth0");
    let before = pair.traces();
    let target = pair.node_target().to_string();
    let said = json(&netsplit(&["doctor", "--on", &target, "--format", "json"]).data());
    assert_eq!(pair.traces(), before);
    let finding = |what: &str| {
        let findings = said["findings"].as_array().unwrap();
        findings.iter().find(|finding| finding["what"] == what).unwrap_or_else(|| panic!("{what}: {said:#}"))
    };
    assert_eq!(finding("drop by TC")["verdict"], "works", "{said:#}");
    let network = finding("network");
    let seen = network["seen"].as_str().unwrap();
    assert!(network["verdict"] == "works" && seen.contains(&target) && seen.contains("eth0"), "{network:#}");
    let xdp = finding("XDP in this network");
    let seen = xdp["seen"].as_str().unwrap();
    assert!(xdp["verdict"] == "lacking" && seen.contains(&format!("(id {})", foreign.id)), "{xdp:#}");
}

#[test]
fn nothing_is_said_of_a_network_namespace_that_does_not_exist() {
    let output = netsplit(&["doctor", "--on", "netns:nst-nowhere"]);
    assert!(output.code == Some(3) && output.out.is_empty(), "{output:?}");
    assert!(output.complaint().contains("netns:nst-nowhere cannot be opened"), "{output:?}");
}
