//! `apply --replace` outside a sandbox. The sandbox's tests hold it against a flood on several nodes.

use std::{net::SocketAddr, process::Command, time::Duration};

use crate::{
    command::{Files, inventory, revert, status_json},
    cut::traffic::{Met, Server, new_connection},
    harness::{Pair, holder, netsplit_command, output_of, poll_until, traces, words},
};

fn is_listed(id: &str) -> bool {
    status_json()["cuts"].as_array().unwrap().iter().any(|cut| cut["id"] == id)
}

#[test]
fn no_packet_passes_while_cuts_replace_each_other() {
    let pair = Pair::new();
    let server = super::traffic::udp_socket(&pair.node_target(), (Pair::V4, 7001));
    let mut id = pair.apply("--protocol udp --ports 7001 --action drop").id();
    let flood = pair.flood(7001, Duration::from_micros(100));
    for backend in ["tc", "tc", "xdp", "nft", "nft", "tc"] {
        for action in ["reject", "drop"] {
            let old = id;
            id = pair
                .apply(&format!(
                    "--replace {old} --protocol udp --ports 7001 --action {action} --backend {backend}"
                ))
                .id();
            assert!(is_listed(&id) && !is_listed(&old), "{backend} {action}");
        }
    }
    drop(flood);
    server.set_nonblocking(true).unwrap();
    assert!(server.recv(&mut [0; 100]).is_err(), "a datagram has passed");
    revert(&id);
    assert_eq!(pair.traces(), Vec::<String>::new());
}

#[test]
fn a_node_that_gets_no_new_rule_keeps_nothing_of_the_old_cut() {
    let pair = Pair::new();
    let (one, two) = (pair.node_target(), pair.peer_target());
    let _servers = [&one, &two].map(|target| Server::start(target, 7001));
    let nodes = inventory(&[("one", &one, "10.99.0.1"), ("two", &two, "10.99.0.2")]);
    let on = |node: &str| {
        Files::new(&nodes, &format!("rule = [{{ node = '{node}', ports = [7001], action = 'reset' }}]"))
    };
    for backend in ["tc", "nft"] {
        let old = on("one").run("apply", &["--backend", backend]).id();
        let new = on("two").run("apply", &["--backend", backend, "--replace", &old]).id();
        let met = [(&two, Pair::V4), (&one, Pair::PEER_V4)]
            .map(|(from, to)| new_connection(from, SocketAddr::new(to, 7001)));
        assert_eq!(met, [Met::Answer, Met::Refused], "{backend}");
        assert_eq!(traces(&one), Vec::<String>::new(), "{backend}");
        on("one").run("apply", &["--replace", &old]).assert_ends(2, "is in force");
        revert(&new);
    }
}

#[test]
fn the_holder_of_a_replaced_delay_ends() {
    let pair = Pair::new();
    let _server = pair.serve();
    let old = pair.apply("--ports 5432 --delay 30s").id();
    assert!(holder(&pair.node).is_some());
    let new = pair.apply(&format!("--replace {old} --ports 9 --action drop")).id();
    assert_eq!(pair.connect(), Met::Answer);
    poll_until("the holder's end", Duration::from_secs(20), || holder(&pair.node).is_none());
    revert(&new);
}

#[test]
fn the_old_cut_may_have_another_name_for_the_namespace() {
    let pair = Pair::new();
    let _server = pair.serve();
    let in_node = |options: &str| {
        let mut inside = Command::new("nsenter");
        inside.arg(format!("--net=/run/netns/{}", pair.node)).arg(netsplit_command().get_program());
        output_of(inside.args(words(options))).id()
    };
    let old = in_node("apply --ports 5432 --action drop");
    let new = in_node(&format!("apply --replace {old} --on netns:{} --ports 5432 --action reset", pair.node));
    assert_eq!((pair.connect(), is_listed(&old)), (Met::Refused, false));
    revert(&new);
}
