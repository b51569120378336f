//! Tests that netsplit does nothing to a machine that does not have the address of its node, because it is another machine.

use netsplit_spec::cluster::Target;

use crate::{
    command::{Files, inventory},
    harness::{Pair, in_fresh_namespace, netsplit, pin_folder},
};

/// Returns an inventory of two nodes, and a policy that cuts the first.
fn files(one: (&Target, &str), two: (&Target, &str)) -> Files {
    let nodes = [("one", one.0, one.1), ("two", two.0, two.1)];
    Files::new(&inventory(&nodes), "[[rule]]\nnode = \"one\"\nports = [5432]\naction = \"drop\"\n")
}

/// Runs netsplit in a namespace of its own, so that nothing real is cut if it does not refuse.
fn is_refused(files: &Files, verb: &[&str], fault: &str) {
    in_fresh_namespace(|| {
        let output = netsplit(&[verb, &["--cluster", &files.inventory]].concat());
        assert!(!pin_folder().exists(), "{output:?}");
        output.assert_ends(2, fault);
    });
}

#[test]
fn another_machine_is_not_cut_in_a_nodes_place() {
    // TEST-NET-1 (RFC 5737): an address that no machine has.
    let elsewhere = files((&Target::Local, "192.0.2.1"), (&Target::Local, "127.0.0.1"));
    let scenario = "../policies/scenarios/primary-5432-drop.toml";
    let fault = "node `one` has the address 192.0.2.1, which this machine does not have";
    for verb in [
        &["apply", &elsewhere.policy, "--for", "1s"][..],
        &["run", scenario],
        &["compare", scenario, "--vary", "backend=tc,xdp"],
        &["watch"],
    ] {
        is_refused(&elsewhere, verb, fault);
    }
    // `explain` does not refuse, because it touches nothing.
    elsewhere.run("explain", &[]).assert_ends(0, fault);

    // The inventory mixes up the two namespaces.
    let pair = Pair::new();
    let (node, peer) = (pair.node_target(), pair.peer_target());
    let mixed = files((&peer, "10.99.0.1"), (&node, "10.99.0.2"));
    let fault = format!("node `one` has the address 10.99.0.1, which `{peer}` does not have");
    is_refused(&mixed, &["apply", &mixed.policy, "--for", "1s"], &fault);

    // A node that is not cut needs only an address, unless the cut is to be proven.
    let half = files((&node, "10.99.0.1"), (&Target::Local, "192.0.2.1"));
    half.run("apply", &["--dry-run"]).data();
    half.run("apply", &["--prove"]).assert_ends(2, "`two`");
    assert_eq!(pair.traces(), Vec::<String>::new());
}
