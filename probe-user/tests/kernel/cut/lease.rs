//! The kernel ends a cut by itself when its lease is over.

use std::{
    net::SocketAddr,
    thread,
    time::{Duration, Instant},
};

use netsplit_agent::observe::probe::{ProbeHosts, ThisMachine};

use crate::{
    cut::traffic::{Met, Server, flows_again, new_connection},
    harness::{Pair, at_once, netsplit, poll_until},
};

const NODE: SocketAddr = SocketAddr::new(Pair::V4, 5432);

#[test]
fn a_cut_ends_with_its_lease_when_its_controller_is_gone() {
    at_once(&["xdp", "tc", "nft"], |backend| {
        let pair = Pair::new();
        let _server = Server::start(&pair.node_target(), 5432);
        let target = pair.node_target().to_string();
        let apply = |lease: &str| {
            let rule = ["apply", "--ports", "5432", "--action", "reset", "--backend", backend];
            netsplit(&[&rule[..], &["--on", &target, "--for", lease]].concat()).data().trim().to_owned()
        };
        let begun = Instant::now();
        // The lease is long enough for an emulated processor to check the cut before it ends.
        let id = apply("12s");
        let in_force = Instant::now();
        assert_eq!(new_connection(&pair.peer_target(), NODE), Met::Refused);
        // Checking all the time would keep an emulated processor busy for minutes.
        thread::sleep(Duration::from_secs(10).saturating_sub(begun.elapsed()));
        let again = flows_again(&pair.peer_target(), NODE, Duration::from_secs(30));
        assert!(again - begun >= Duration::from_secs(12), "{:?}", again - begun);
        assert!(again - in_force <= Duration::from_secs(15), "{:?}", again - in_force);

        let table = netsplit(&["status"]).data();
        let line = table.lines().find(|line| line.contains(&id)).unwrap();
        assert!(line.contains("ended by its lease"), "{table}");

        let second = apply("60s");
        assert_eq!(new_connection(&pair.peer_target(), NODE), Met::Refused);
        assert!(!netsplit(&["status"]).data().contains(&id), "the ended cut is cleared away");
        netsplit(&["revert", &second]).data();
        assert_eq!(new_connection(&pair.peer_target(), NODE), Met::Answer);
        assert_eq!(pair.traces(), Vec::<String>::new());
    });
}

#[test]
fn a_cut_that_its_lease_has_ended_is_reverted_like_any_other() {
    at_once(&["auto", "nft"], |backend| {
        let pair = Pair::new();
        let _server = Server::start(&pair.node_target(), 5432);
        let target = pair.node_target().to_string();
        let apply = ["apply", "--ports", "5432", "--action", "drop", "--on", &target, "--for", "500ms"];
        let id = netsplit(&[&apply[..], &["--backend", backend]].concat()).data().trim().to_owned();
        flows_again(&pair.peer_target(), NODE, Duration::from_secs(5));
        let counted = ThisMachine.count(&id.parse().unwrap(), Vec::new());
        assert!(counted.hits.is_empty(), "a probe that passes now is no leak: {counted:?}");
        let output = netsplit(&["revert", &id]);
        assert!(output.err.contains("after its lease had ended it"), "{output:?}");
        output.data();
        assert_eq!(pair.traces(), Vec::<String>::new());
    });
}

#[test]
fn a_live_cut_and_one_that_its_lease_has_ended_are_reverted_together() {
    at_once(&["auto", "nft"], |backend| {
        let pair = Pair::new();
        let target = pair.node_target().to_string();
        let apply = |port: &str, lease: &str| {
            let rule = ["apply", "--ports", port, "--action", "drop", "--backend", backend];
            netsplit(&[&rule[..], &["--on", &target, "--for", lease]].concat()).data().trim().to_owned()
        };
        let (live, ended) = (apply("5432", "10m"), apply("5433", "500ms"));
        poll_until("the lease has ended the second cut", Duration::from_secs(30), || {
            let table = netsplit(&["status"]).data();
            table.lines().any(|line| line.contains(&ended) && line.contains("ended by its lease"))
        });
        let output = netsplit(&["revert", &live, &ended]);
        assert!(output.err.contains(&format!("{live} on {target}: reverted, ")), "{output:?}");
        assert!(output.err.contains(&format!("{ended} on {target}: had already ended, ")), "{output:?}");
        output.data();
        assert_eq!(pair.traces(), Vec::<String>::new());
    });
}
