//! The kernel ends a cut by itself when its lease is over.

use std::{
    thread,
    time::{Duration, Instant},
};

use netsplit_cut::probe::{ProbeHosts, ThisMachine};

use crate::{
    command::{revert, status_table},
    cut::traffic::{Met, NODE, flows_again},
    harness::{Pair, at_once, kernel_has, netsplit, poll_until},
};

#[test]
fn a_cut_ends_with_its_lease_when_its_controller_is_gone() {
    // Where XDP cannot answer, `auto` takes its place.
    let first = if kernel_has("answer by XDP") { "xdp" } else { "auto" };
    at_once(&[first, "tc", "nft"], |backend| {
        let pair = Pair::new();
        let _server = pair.serve();
        let apply = |lease| {
            pair.apply(&format!("--ports 5432 --action reset --backend {backend} --for {lease}")).id()
        };
        let begun = Instant::now();
        // The lease is long enough for an emulated processor to check the cut before it ends.
        let id = apply("12s");
        let in_force = Instant::now();
        assert_eq!(pair.connect(), Met::Refused);
        // Checking all the time would keep an emulated processor busy for minutes.
        thread::sleep(Duration::from_secs(10).saturating_sub(begun.elapsed()));
        let again = flows_again(&pair.peer_target(), NODE, Duration::from_secs(30));
        assert!(again - begun >= Duration::from_secs(12), "{:?}", again - begun);
        assert!(again - in_force <= Duration::from_secs(15), "{:?}", again - in_force);

        // A wide row of another test's cut would wrap this one.
        let table = netsplit(&["status", "--on", &pair.node_target().to_string()]).data();
        let line = table.lines().find(|line| line.contains(&id)).unwrap();
        assert!(line.contains("ended by its time limit"), "{table}");

        let second = apply("60s");
        assert_eq!(pair.connect(), Met::Refused);
        assert!(!status_table().contains(&id), "the ended cut is cleared away");
        revert(&second);
        assert_eq!(pair.connect(), Met::Answer);
        assert_eq!(pair.traces(), Vec::<String>::new());
    });
}

#[test]
fn a_cut_that_its_lease_has_ended_is_reverted_like_any_other() {
    at_once(&["auto", "nft"], |backend| {
        let pair = Pair::new();
        let _server = pair.serve();
        let id = pair.apply(&format!("--ports 5432 --action drop --for 500ms --backend {backend}")).id();
        flows_again(&pair.peer_target(), NODE, Duration::from_secs(30));
        let counted = ThisMachine.count(&id.parse().unwrap(), Vec::new());
        assert!(counted.hits.is_empty(), "a probe that passes now is no leak: {counted:?}");
        let output = netsplit(&["revert", &id]);
        assert!(output.err.contains("after its time limit had ended it"), "{output:?}");
        output.data();
        assert_eq!(pair.traces(), Vec::<String>::new());
    });
}

#[test]
fn a_live_cut_and_one_that_its_lease_has_ended_are_reverted_together() {
    at_once(&["auto", "nft"], |backend| {
        let pair = Pair::new();
        let target = pair.node_target();
        let apply = |port, lease| {
            pair.apply(&format!("--ports {port} --action drop --backend {backend} --for {lease}")).id()
        };
        let (live, ended) = (apply("5432", "10m"), apply("5433", "500ms"));
        poll_until("the lease has ended the second cut", Duration::from_secs(30), || {
            let table = status_table();
            table.lines().any(|line| line.contains(&ended) && line.contains("ended by its time limit"))
        });
        let output = netsplit(&["revert", &live, &ended]);
        assert!(output.err.contains(&format!("{live} on {target}: reverted, ")), "{output:?}");
        assert!(output.err.contains(&format!("{ended} on {target}: had already ended, ")), "{output:?}");
        output.data();
        assert_eq!(pair.traces(), Vec::<String>::new());
    });
}
