//! Tests that the record names the rules of other programs that lead packets around a cut.

use std::{net::TcpStream, path::Path};

use netsplit_agent::Local;
use netsplit_host::within;
use netsplit_protocol::{
    agent::{Agent, Request, TO_THE_END},
    cut::CutId,
    events::{DoubtedCut, Event},
};
use netsplit_run::recorder::Recorder;
use netsplit_spec::cluster::{Inventory, LabFacts, Node, Timings};

use crate::{
    cut::{firewalls::load, traffic::Server},
    harness::{Pair, run},
};
use netsplit_protocol::agent::CutNodes;

const REDIRECT: &str = "table ip forwarding {
    chain pre { type nat hook prerouting priority -100; tcp dport 15432 redirect to 5432; }
}";

const CLASSIFY: &str = "table inet shaping {
    chain post { type filter hook postrouting priority -150; meta priority set 0x10010; }
}";

/// Returns the record's doubts about a cut. `meanwhile` runs while it is in force.
fn doubts(pair: &Pair, rule: &str, lab: Option<Inventory>, meanwhile: impl FnOnce()) -> Vec<String> {
    let folder = tempfile::tempdir().unwrap();
    let recorder = Recorder::create(&folder.path().join("run")).unwrap();
    let agent = match lab {
        Some(lab) => Local::of(lab, None, recorder.sink()),
        None => Local::without_cluster(recorder.sink()),
    };
    let cut: CutId = pair.apply(rule).id().parse().unwrap();
    agent.ask(Request::Follow { cut: cut.clone(), edges: Vec::new() }, TO_THE_END).unwrap();
    meanwhile();
    agent.ask(Request::Revert(cut, CutNodes::All), TO_THE_END).unwrap();
    drop(agent);
    let events = recorder.finish().unwrap();
    events.iter().filter_map(Event::after::<DoubtedCut>).map(|doubted| doubted.doubt.what.clone()).collect()
}

#[test]
fn nat_is_recorded_once_even_if_it_begins_during_the_cut() {
    let (pair, rule) = (Pair::new(), "--ports 5432 --action drop");
    assert_eq!(doubts(&pair, rule, None, || ()), [""; 0]);
    let begun_late = doubts(&pair, rule, None, || load(&pair, REDIRECT));
    assert!(begun_late.len() == 1 && begun_late[0].contains("15432"), "{begun_late:?}");
    assert_eq!(doubts(&pair, rule, None, || ()), begun_late);
}

#[test]
fn a_firewall_that_sets_the_priority_is_recorded_only_under_nft() {
    let pair = Pair::new();
    let by = |backend| {
        doubts(
            &pair,
            &format!("--direction out --peer-ports 5432 --action drop --backend {backend}"),
            None,
            || (),
        )
    };
    assert_eq!(by("nft"), [""; 0]);
    load(&pair, CLASSIFY);
    assert!(by("nft").concat().contains("CLASSIFY"));
    assert_eq!(by("tc"), [""; 0]);
}

#[test]
fn on_a_lab_a_peer_that_has_had_nat_is_recorded() {
    let pair = Pair::new();
    // The namespaces of a lab end with the names of their machines.
    let nodes = vec![
        Node::new("n", pair.node_target(), Pair::V4),
        Node::new("p", pair.peer_target(), [192, 0, 2, 2].into()),
    ];
    let lab = Some(LabFacts::of_system("pair".to_owned(), Vec::new()));
    let cluster = Inventory { lab, ..Inventory::new("pair", Timings::DEFAULT, nodes) };
    let on_the_lab = || doubts(&pair, "--ports 5432 --action drop", Some(cluster.clone()), || ());
    assert_eq!(on_the_lab(), [""; 0]);
    run("ip", &["netns", "exec", &pair.peer, "nft", &format!("{REDIRECT}\nflush table ip forwarding")]);
    assert!(on_the_lab().concat().starts_with("the lab has or had NAT on p,"));

    let to_another_port = "table ip forwarding { chain out { type nat hook output priority -100; tcp dport 6432 dnat to :7000; }; }";
    let _server = Server::start(&pair.node_target(), 7000);
    run("ip", &["netns", "exec", &pair.peer, "nft", to_another_port]);
    let _open = within(&pair.peer_target(), || TcpStream::connect((Pair::V4, 6432))).unwrap().unwrap();
    run("ip", &["netns", "exec", &pair.peer, "nft", "flush ruleset"]);
    // Not every kernel lists its connections there.
    assert_eq!(on_the_lab().len(), usize::from(Path::new("/proc/net/nf_conntrack").exists()));
}
