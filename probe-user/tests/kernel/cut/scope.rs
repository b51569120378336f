//! What a cut touches, and what it leaves alone.

use std::{
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    time::Duration,
};

use netsplit_cut::cut::Guard;
use netsplit_host::within;
use netsplit_protocol::cut::{BackendChoice, CutRequest, TcFlavour};
use netsplit_spec::policy::{Action, Direction, Flows, PlannedRule};
use probe_ebpf::{decode::tcp_flag::SYN, frames::Frame};
use rustix::net::{SendFlags, send};

use crate::{
    cut::traffic::{Met, NODE, OpenConnection, Server, new_connection, new_connection_from},
    harness::{Pair, at_once, cut, packet_socket, packets, poll_until, port, request, rule, run, tcx},
};

const PORT: u16 = 5432;

fn at(address: IpAddr) -> SocketAddr {
    SocketAddr::new(address, PORT)
}

type By = (BackendChoice, TcFlavour);

/// Returns the backends that see leaving packets.
fn see_departures() -> [By; 3] {
    [
        (BackendChoice::Tc, tcx()),
        (BackendChoice::Tc, TcFlavour::Clsact),
        (BackendChoice::Nft, TcFlavour::Auto),
    ]
}

/// Applies the rules on the node, with this backend and flavour.
fn cut_by(pair: &Pair, rules: Vec<PlannedRule>, (choice, flavour): By) -> Guard {
    cut(&CutRequest { choice, flavour, ..request(pair.node_target(), rules) })
}

fn on_node(pair: &Pair, rule: PlannedRule, choice: BackendChoice) -> Guard {
    cut_by(pair, vec![rule], (choice, TcFlavour::Auto))
}

#[test]
fn without_loopback_a_node_still_reaches_itself() {
    for choice in [BackendChoice::Xdp, BackendChoice::Tc, BackendChoice::Nft] {
        let pair = Pair::new();
        let _server = pair.serve();
        let _guard = on_node(&pair, PlannedRule { loopback: false, action: Action::Reset, ..rule() }, choice);
        for address in [Pair::V4, Pair::V6, Ipv4Addr::LOCALHOST.into(), Ipv6Addr::LOCALHOST.into()] {
            assert_eq!(new_connection(&pair.node_target(), at(address)), Met::Answer, "{choice:?} {address}");
        }
        assert_eq!(pair.connect(), Met::Refused, "{choice:?}");
    }
}

#[test]
fn a_rule_with_interfaces_holds_on_those_alone() {
    for choice in [BackendChoice::Xdp, BackendChoice::Tc, BackendChoice::Nft] {
        let pair = Pair::new();
        pair.exec(&format!("ip link add eth1 type veth peer name eth1 netns {}", pair.peer));
        for (namespace, last) in [(&pair.node, 1), (&pair.peer, 2)] {
            run("ip", &["-n", namespace, "addr", "add", &format!("10.98.0.{last}/24"), "dev", "eth1"]);
            run("ip", &["-n", namespace, "link", "set", "eth1", "up"]);
        }
        let _server = pair.serve();
        let asked = PlannedRule { interfaces: vec!["eth0".into()], action: Action::Reset, ..rule() };
        let _guard = on_node(&pair, asked.clone(), choice);
        assert_eq!(pair.connect(), Met::Refused);
        let over_eth1 = at("10.98.0.1".parse().unwrap());
        assert_eq!(new_connection(&pair.peer_target(), over_eth1), Met::Answer);
        assert_eq!(new_connection(&pair.node_target(), NODE), Met::Answer);

        // Another cut attaches the program to eth1. The first cut still does not apply there.
        let elsewhere = PlannedRule { interfaces: vec!["eth1".into()], ports: port(8008), ..asked };
        let _second = on_node(&pair, elsewhere, choice);
        assert_eq!(new_connection(&pair.peer_target(), over_eth1), Met::Answer);
    }
}

#[test]
fn vlan_traffic_is_hit_on_the_interface_that_carries_it() {
    for by @ (choice, _) in [(BackendChoice::Xdp, TcFlavour::Auto)].into_iter().chain(see_departures()) {
        let pair = Pair::new();
        let guard = cut_by(&pair, vec![rule()], by);
        let socket = within(&pair.peer_target(), || packet_socket("eth0", 0)).unwrap().unwrap();
        // netfilter does not see behind a second tag.
        let double = (choice != BackendChoice::Nft).then_some((3, vec![7, 8]));
        for (sent, tags) in [(1, vec![]), (2, vec![7])].into_iter().chain(double) {
            let frame = Frame { tags, ..Frame::tcp(40000, PORT, SYN) }.bytes();
            assert_eq!(send(&socket, &frame, SendFlags::empty()), Ok(frame.len()));
            poll_until("the frame is hit", Duration::from_secs(30), || packets(&guard) == sent);
        }
    }
}

#[test]
fn a_node_cut_on_its_way_out_cannot_reach_its_peers_port() {
    let ways = [
        (Action::Drop, Met::Silence, Met::Silence),
        (Action::Reject, Met::Refused, Met::SilenceWithReason(libc::ECONNREFUSED)),
        (Action::Reset, Met::Refused, Met::Reset),
    ];
    let all: Vec<_> = ways.iter().flat_map(|way| see_departures().map(|by| (*way, by))).collect();
    at_once(&all, |&((action, new, open), by)| {
        let pair = Pair::new();
        let _there = Server::start(&pair.peer_target(), PORT);
        let _here = pair.serve();
        let node = pair.node_target();
        let mut before = [Pair::PEER_V4, Pair::PEER_V6].map(|to| (to, OpenConnection::open(&node, at(to))));
        let out = PlannedRule {
            direction: Direction::Out,
            ports: vec![],
            peer_ports: port(PORT),
            action,
            ..rule()
        };
        let _guard = cut_by(&pair, vec![out], by);
        for (to, before) in &mut before {
            assert_eq!(new_connection(&node, at(*to)), new, "{action:?} {by:?} {to}");
            assert_eq!(before.send(), open, "{action:?} {by:?} {to}");
            // Nothing is cut in the other direction.
            let back = if to.is_ipv4() { Pair::V4 } else { Pair::V6 };
            assert_eq!(new_connection(&pair.peer_target(), at(back)), Met::Answer);
        }
    });
}

#[test]
fn a_server_whose_answers_are_cut_reaches_no_client() {
    for choice in [BackendChoice::Auto, BackendChoice::Nft] {
        let pair = Pair::new();
        let _server = pair.serve();
        let mut before = OpenConnection::open(&pair.peer_target(), NODE);
        let guard = on_node(&pair, PlannedRule { direction: Direction::Out, ..rule() }, choice);
        for address in [Pair::V4, Pair::V6] {
            assert_eq!(new_connection(&pair.peer_target(), at(address)), Met::Silence, "{choice:?}");
        }
        assert_eq!(before.send(), Met::Silence, "{choice:?}");
        assert!(packets(&guard) > 0, "{choice:?}");
    }
}

/// Cuts port 5432 of the node and of its peers in both directions, once with a reset and once with a reject. Calls `work` for
/// each backend.
fn both_ways(work: impl Fn(&Pair, Action, By) + Sync) {
    let all = [Action::Reset, Action::Reject].map(|action| see_departures().map(|by| (action, by))).concat();
    at_once(&all, |&(action, by)| {
        let pair = Pair::new();
        let _servers = [pair.node_target(), pair.peer_target()].map(|at| Server::start(&at, PORT));
        let own = PlannedRule { direction: Direction::Both, action, ..rule() };
        let theirs = PlannedRule { ports: vec![], peer_ports: port(PORT), ..own.clone() };
        let _guard = cut_by(&pair, vec![own, theirs], by);
        work(&pair, action, by);
    });
}

#[test]
fn an_answer_is_not_dropped_by_the_rule_that_sent_it() {
    both_ways(|pair, action, by| {
        for (from, to) in [
            (pair.peer_target(), Pair::V4),
            (pair.peer_target(), Pair::V6),
            (pair.node_target(), Pair::PEER_V4),
            (pair.node_target(), Pair::PEER_V6),
        ] {
            assert_eq!(new_connection(&from, at(to)), Met::Refused, "{action:?} {by:?} {from} > {to}");
        }
    });
}

#[test]
fn a_node_cut_on_its_way_out_to_itself_is_refused() {
    both_ways(|pair, action, by| {
        for to in [Pair::V4, Pair::V6, Ipv4Addr::LOCALHOST.into(), Ipv6Addr::LOCALHOST.into()] {
            let met = new_connection(&pair.node_target(), at(to));
            assert_eq!(met, Met::Refused, "{action:?} {by:?} {to}");
        }
    });
}

#[test]
fn a_cut_from_one_peer_leaves_the_others_alone() {
    for (choice, action, met) in [
        (BackendChoice::Xdp, Action::Drop, Met::Silence),
        (BackendChoice::Tc, Action::Reset, Met::Refused),
        (BackendChoice::Nft, Action::Reset, Met::Refused),
    ] {
        let pair = Pair::new();
        run("ip", &["-n", &pair.peer, "addr", "add", "10.99.0.20/24", "dev", "eth0"]);
        run("ip", &["-n", &pair.peer, "addr", "add", "fd99::20/64", "dev", "eth0", "nodad"]);
        let _server = pair.serve();
        let peers = ["10.99.0.16/28", "fd99::20/128"].map(|prefix| prefix.parse().unwrap()).to_vec();
        let _guard = on_node(&pair, PlannedRule { peers, action, ..rule() }, choice);
        for (own, to, met) in [
            ("10.99.0.20", Pair::V4, met),
            ("fd99::20", Pair::V6, met),
            ("10.99.0.2", Pair::V4, Met::Answer),
            ("fd99::2", Pair::V6, Met::Answer),
        ] {
            let met_by = new_connection_from(&pair.peer_target(), own.parse().unwrap(), at(to));
            assert_eq!(met_by, met, "{choice:?} from {own}");
        }
    }
}

#[test]
fn a_cut_of_new_flows_lets_open_connections_live() {
    for choice in [BackendChoice::Xdp, BackendChoice::Tc, BackendChoice::Nft] {
        let pair = Pair::new();
        let _server = pair.serve();
        let mut before = OpenConnection::open(&pair.peer_target(), NODE);
        let _guard =
            on_node(&pair, PlannedRule { flows: Flows::New, action: Action::Reset, ..rule() }, choice);
        assert_eq!(pair.connect(), Met::Refused);
        assert_eq!(before.send(), Met::Answer);
    }
}

#[test]
fn a_cut_of_established_flows_lets_clients_connect_and_no_further() {
    for choice in [BackendChoice::Xdp, BackendChoice::Tc, BackendChoice::Nft] {
        let pair = Pair::new();
        let _server = pair.serve();
        let mut before = OpenConnection::open(&pair.peer_target(), NODE);
        let flows = PlannedRule { flows: Flows::Established, action: Action::Reset, ..rule() };
        let _guard = on_node(&pair, flows, choice);
        assert_eq!(before.send(), Met::Reset);
        // The SYN passes, so the client is connected. The cut answers the first segment after it with a reset.
        assert_eq!(pair.connect(), Met::Reset);
    }
}
