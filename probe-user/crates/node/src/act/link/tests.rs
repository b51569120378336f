//! Tests links in a network namespace of their own.

use std::{process::Command, thread, time::Duration};

use super::{Network, SavedLink, choose, refuse_protected};
use crate::act::{
    left_behind::left_in,
    manager::Unused,
    notes::{Note, NotedChange},
};
use netsplit_host::within_new;
use netsplit_spec::cluster::{Node, Target};

fn ip(line: &str) -> String {
    let output = Command::new("ip").args(line.split(' ')).output().expect("iproute2");
    assert!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// Runs a test on a node with the links `data` and `admin`, and the bridge `sw0` with its port `port`.
fn on_a_node(test: impl FnOnce(&Node) + Send) {
    let set_up = || {
        ip("link set lo up");
        ip("link add sw0 up type bridge");
        for name in ["data", "admin", "port"] {
            ip(&format!("link add {name} type veth peer name {name}-end"));
            for end in [name.to_owned(), format!("{name}-end")] {
                ip(&format!("link set {end} addrgenmode none"));
                ip(&format!("link set {end} up"));
            }
        }
        for line in [
            "link set port master sw0",
            "addr add 10.1.0.1/24 dev data",
            "addr add fd01::1/64 dev data nodad",
            "addr add fd01::7/64 dev data nodad",
            "addr add 10.2.0.1/24 dev admin",
            "addr add 10.3.0.1/24 dev sw0",
            "route add 10.9.0.1 dev data",
            "route add default via 10.9.0.1 metric 7 mtu 1300",
            "route add 10.8.0.0/16 via 10.7.0.1 dev data onlink table 100",
            "route add 10.6.0.0/16 nexthop via 10.1.0.2 nexthop via 10.1.0.3 weight 2",
            "route add fd09::/48 via fd01::2 src fd01::7",
            "neigh add 10.1.0.9 lladdr 02:00:00:00:00:09 dev data",
        ] {
            ip(line);
        }
        test(&Node::new("pg1", Target::Local, [10, 1, 0, 1].into()));
    };
    within_new(set_up).expect("a namespace");
}

#[test]
fn a_link_comes_up_with_all_that_it_had() {
    on_a_node(|node| {
        let lines =
            ["-br addr show data", "route show table all dev data", "route", "neigh show nud permanent"];
        let state = || {
            // The kernel notices the carrier a moment later.
            let has_carrier =
                || !ip("route").contains("linkdown") && ip("-br addr show data").contains(" UP ");
            assert!((0..500).any(|_| has_carrier() || {
                thread::sleep(Duration::from_millis(20));
                false
            }));
            let all = lines.map(ip).concat();
            all.lines().map(str::to_owned).collect::<std::collections::BTreeSet<_>>()
        };
        let before = state();
        let network = Network::read().expect("links");
        let link = choose(&network, node, None, &[]).expect("the link with the node's address");
        let saved = SavedLink::of(&network, link, node, None).expect("routes");
        assert_eq!(saved.recover(true), Ok(None), "it is up");
        saved.take_down().expect("root");
        assert!(!ip("route").contains("default") && !ip("addr").contains("fd01"));
        // The agent and the keeper were killed. `status` finds the note, and `revert --all` undoes it.
        let notes = tempfile::tempdir().expect("a folder");
        let note = Note::write(notes.path(), &NotedChange::Link { link: Box::new(saved) });
        note.expect("a file").expect("a new note").close(false);
        assert!(left_in(notes.path(), false, &Unused).failed[0].what.starts_with("the link data is down"));
        assert_eq!(left_in(notes.path(), true, &Unused).done, ["the link data on pg1 is up again"]);
        assert!(!notes.path().exists(), "the note is removed");
        assert_eq!(state(), before);
    });
}

#[test]
fn a_link_that_ssh_needs_stays_up() {
    on_a_node(|node| {
        let network = Network::read().expect("links");
        for (interface, client, server, refusal) in [
            ("data", "10.2.0.5:40000", "10.2.0.1:22", None),
            ("admin", "10.2.0.5:40000", "10.2.0.1:22", Some("SSH connection")),
            ("data", "[fd01::5]:40000", "[fd01::1]:22", Some("SSH connection")),
            // The answers leave by the default route.
            ("data", "192.0.2.5:40000", "10.2.0.1:22", Some("SSH connection")),
            // The node is the jump host of another one.
            ("data", "10.1.0.1:40000", "10.1.0.2:22", Some("SSH connection")),
            ("port", "10.3.0.5:40000", "10.3.0.1:22", Some("SSH connection")),
            ("data", "10.1.0.5:40000", "10.1.0.6:22", None),
            ("lo", "10.2.0.5:40000", "10.2.0.1:22", Some("not a link to other hosts")),
            ("dta", "10.2.0.5:40000", "10.2.0.1:22", Some("pg1 has no interface `dta`")),
        ] {
            let ssh = [(client.parse().expect("an address"), server.parse().expect("an address"))];
            let said = choose(&network, node, Some(interface), &ssh).err().map(|error| error.to_string());
            assert_eq!(said.is_some(), refusal.is_some(), "{interface} {client}: {said:?}");
            assert!(said.zip(refusal).is_none_or(|(said, refusal)| said.contains(refusal)), "{interface}");
        }
    });
}

#[test]
fn a_link_that_a_protected_address_needs_stays_up() {
    on_a_node(|node| {
        let network = Network::read().expect("links");
        for (interface, address, is_refused) in [
            ("data", "10.2.0.5:22", false),
            ("data", "10.2.0.0/24", false),
            ("admin", "10.2.0.5:22", true),
            ("admin", "10.2.0.1", true),
            ("data", "192.0.2.0/24", true),
            ("admin", "192.0.2.0/24", false),
            ("data", "fd01::5", true),
            ("port", "10.3.0.5", true),
        ] {
            let link = choose(&network, node, Some(interface), &[]).expect("a link");
            let checked = refuse_protected(&network, link, node, &[address.parse().expect("an address")]);
            assert_eq!(checked.is_err(), is_refused, "{interface} {address}");
        }
    });
}
