//! Tests that clients meet the same under lines of iptables, whether netsplit enforces them or iptables does.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use netsplit_cut::cut::Guard;
use netsplit_host::look_up;
use netsplit_protocol::cut::BackendChoice;
use netsplit_spec::policy::{Roles, Targets, parse, resolve_asking};
use proptest::{prelude::*, strategy::ValueTree, test_runner::TestRunner};

use crate::{
    cut::traffic::{Met, OpenConnection, Server, new_connection},
    harness::{Pair, at_once, cut, request_by},
};

/// Whether the client is in the peer, and the address to which it connects.
const PATHS: [(bool, IpAddr); 7] = [
    (true, Pair::V4),
    (true, Pair::V6),
    (false, Pair::V4),
    (false, Pair::PEER_V4),
    (false, Pair::PEER_V6),
    (false, IpAddr::V4(Ipv4Addr::LOCALHOST)),
    (false, IpAddr::V6(Ipv6Addr::LOCALHOST)),
];

/// Lets iptables pass what netsplit always passes: its own answers, and neighbour discovery.
const ANSWERS: [&str; 2] = ["iptables -I CHAIN -p icmp", "ip6tables -I CHAIN -p icmpv6"];

/// Puts the lines in force: by this backend, or else by iptables.
pub(super) fn enforce(pair: &Pair, by: Option<BackendChoice>, lines: &[String]) -> Option<Guard> {
    // The kernel limits the rate of its ICMP errors, and several clients ask at once.
    pair.exec("sysctl -q net.ipv4.icmp_ratemask=0 net.ipv6.icmp.ratelimit=0");
    let Some(choice) = by else {
        let answers =
            ["INPUT", "OUTPUT"].map(|chain| ANSWERS.map(|line| line.replace("CHAIN", chain) + " -j ACCEPT"));
        for line in lines.iter().chain(answers.as_flattened()) {
            pair.exec(line);
        }
        return None;
    };
    let policy = parse("lines", &format!("[[rule]]\nnode = 'local'\niptables = {lines:?}")).unwrap();
    let mut plan = resolve_asking(
        &policy,
        &Targets { cluster: None, local: pair.node_target() },
        &mut Roles::default(),
        look_up,
    )
    .unwrap();
    Some(cut(&request_by(choice, pair.node_target(), plan.nodes.remove(0).rules)))
}

/// Returns what a new connection meets on each path, at two ports.
fn new_connections(by: Option<BackendChoice>, lines: &[String]) -> Vec<(bool, SocketAddr, Met)> {
    let pair = Pair::new();
    let _servers = [22, 5432]
        .map(|port| [pair.node_target(), pair.peer_target()].map(|target| Server::start(&target, port)));
    let _guard = enforce(&pair, by, lines);
    let all = PATHS
        .iter()
        .flat_map(|&(wire, address)| [22, 5432].map(|port| (wire, SocketAddr::new(address, port))));
    at_once(all, |(wire, to)| {
        (wire, to, new_connection(&if wire { pair.peer_target() } else { pair.node_target() }, to))
    })
}

fn any_line() -> impl Strategy<Value = String> {
    let one_of = |words: &'static [&'static str]| prop::sample::select(words);
    let parts = [
        one_of(&["-A", "-A", "-I"]),
        one_of(&["INPUT", "INPUT -i eth0", "INPUT ! -i eth0", "INPUT ! -i lo", "OUTPUT", "OUTPUT -o lo"]),
        one_of(&[
            "",
            "",
            "-s PEER",
            "! -s PEER",
            "-d PEER",
            "-d NODE",
            "! -d NODE",
            "-s NODE,PEER",
            "-m iprange --src-range NODE-PEER",
            "-m iprange ! --dst-range PEER-PEER",
        ]),
        one_of(&[
            "",
            "! -p udp",
            "-p tcp --dport 5432",
            "-p tcp ! --dport ssh",
            "-p tcp -m multiport --dports 1:1023,8008",
            "-p tcp --syn",
            "-p tcp --tcp-flags SYN,ACK SYN --dport 5000:",
        ]),
        one_of(&["-j ACCEPT", "-j ACCEPT", "-j DROP", "-j REJECT", "-j REJECT --reject-with PROHIBITED"]),
    ];
    (parts, prop::bool::weighted(0.7)).prop_map(|(parts, v4)| {
        let (program, node, peer, prohibited) = if v4 {
            ("iptables", Pair::V4, Pair::PEER_V4, "icmp-admin-prohibited")
        } else {
            ("ip6tables", Pair::V6, Pair::PEER_V6, "icmp6-adm-prohibited")
        };
        let line = parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(" ");
        let line = line.replace("NODE", &node.to_string()).replace("PEER", &peer.to_string());
        format!("{program} {}", line.replace("PROHIBITED", prohibited))
    })
}

#[test]
fn clients_meet_random_lines_as_under_iptables() {
    let last = prop::sample::select(
        &["iptables -P INPUT DROP", "ip6tables -A INPUT -p tcp --dport 5432 -j DROP"][..],
    );
    let lines = (prop::collection::vec(any_line(), 2..6), last).prop_map(|(mut lines, last)| {
        // With this line, the others may stop nothing.
        lines.extend(["iptables -I INPUT -p udp --dport 9 -j DROP", last].map(str::to_owned));
        lines
    });
    // Each case takes as long as a client waits, so all run at once, and none is shrunk.
    let mut runner = TestRunner::deterministic();
    let cases: Vec<_> = (0..8).map(|_| lines.new_tree(&mut runner).unwrap().current()).collect();
    for some in cases.chunks(4) {
        at_once(some, |lines| {
            let met = at_once([None, Some(BackendChoice::Auto), Some(BackendChoice::Nft)], |by| {
                new_connections(by, lines)
            });
            assert_eq!(met[1], met[0], "eBPF on the left, iptables on the right: {lines:#?}");
            assert_eq!(met[2], met[0], "nft on the left, iptables on the right: {lines:#?}");
        });
    }
}

/// The kinds of iptables, whether each is one of IPv4, and the error that a client meets.
const KINDS: [(&str, bool, i32); 13] = [
    ("icmp-net-unreachable", true, libc::ENETUNREACH),
    ("icmp-host-unreachable", true, libc::EHOSTUNREACH),
    ("icmp-proto-unreachable", true, libc::ENOPROTOOPT),
    ("icmp-port-unreachable", true, libc::ECONNREFUSED),
    ("icmp-net-prohibited", true, libc::ENETUNREACH),
    ("icmp-host-prohibited", true, libc::EHOSTUNREACH),
    ("icmp-admin-prohibited", true, libc::EHOSTUNREACH),
    ("icmp6-no-route", false, libc::ENETUNREACH),
    ("icmp6-adm-prohibited", false, libc::EACCES),
    ("icmp6-addr-unreachable", false, libc::EHOSTUNREACH),
    ("icmp6-port-unreachable", false, libc::ECONNREFUSED),
    ("icmp6-policy-fail", false, libc::EACCES),
    ("icmp6-reject-route", false, libc::EACCES),
];

#[test]
fn every_kind_of_rejection_is_met_as_under_iptables() {
    let lines = (6000..).zip(KINDS).map(|(port, (kind, v4, _))| {
        let program = if v4 { "iptables" } else { "ip6tables" };
        format!("{program} -A INPUT -i eth0 -p tcp --dport {port} -j REJECT --reject-with {kind}")
    });
    let lines: Vec<_> = lines.collect();
    at_once([None, Some(BackendChoice::Xdp), Some(BackendChoice::Tc), Some(BackendChoice::Nft)], |by| {
        let pair = Pair::new();
        let connect = |(port, (kind, v4, errno)): (u16, (&'static str, bool, i32))| {
            let (server, to) = (
                Server::start(&pair.node_target(), port),
                SocketAddr::new(if v4 { Pair::V4 } else { Pair::V6 }, port),
            );
            (server, kind, to, errno, OpenConnection::open(&pair.peer_target(), to))
        };
        let mut all: Vec<_> = (6000..).zip(KINDS).map(connect).collect();
        let _guard = enforce(&pair, by, &lines);
        at_once(&mut all, |(_, kind, to, errno, open)| {
            let refusal = Met::error(&std::io::Error::from_raw_os_error(*errno));
            let met = (new_connection(&pair.peer_target(), *to), open.send());
            assert_eq!(met, (refusal, Met::SilenceWithReason(*errno)), "{kind} by {by:?}");
        });
    });
}

#[test]
fn an_exception_lets_nothing_pass_that_another_cut_stops() {
    at_once([BackendChoice::Auto, BackendChoice::Nft], |by| {
        let pair = Pair::new();
        let _server = pair.serve();
        let lines = |lines: &[&str]| lines.iter().map(ToString::to_string).collect::<Vec<_>>();
        let _first =
            enforce(&pair, Some(by), &lines(&["-A INPUT -p tcp --dport 5432 -j ACCEPT", "-P INPUT DROP"]));
        assert_eq!(pair.connect(), Met::Answer, "{by:?}");
        let _second =
            enforce(&pair, Some(by), &lines(&["-A INPUT -p tcp -j REJECT --reject-with tcp-reset"]));
        assert_eq!(pair.connect(), Met::Refused, "{by:?}");
    });
}

#[test]
fn a_line_for_the_port_of_a_bridge_spares_the_bridge_as_under_iptables() {
    let lines = ["iptables -A INPUT -i eth0 -p tcp -j DROP".to_owned()];
    at_once([None, Some(BackendChoice::Auto)], |by| {
        let pair = Pair::new();
        for change in [
            "addr flush eth0",
            "link add br0 type bridge",
            "link set eth0 master br0",
            "addr add 10.99.0.1/24 dev br0",
            "link set br0 up",
        ] {
            pair.exec(&format!("ip {change}"));
        }
        crate::harness::run_line(&format!("ip -n {} neigh flush all", pair.peer));
        let _server = pair.serve();
        assert_eq!(pair.connect(), Met::Answer);
        let _guard = enforce(&pair, by, &lines);
        assert_eq!(pair.connect(), Met::Answer, "{by:?}");
    });
}

#[test]
fn the_same_datagrams_are_lost_as_under_iptables() {
    let lines = ["iptables -A INPUT -p udp --dport 1024:65535 -m length --length :40 -m statistic --mode nth --every 3 --packet 1 -j DROP".to_owned()];
    let arrived = at_once([None, Some(BackendChoice::Tc)], |by| {
        let pair = Pair::new();
        let (node, peer) = pair.udp_sockets();
        let _guard = enforce(&pair, by, &lines);
        for number in 0..8 {
            // With their headers, the first six have 40 bytes, and the others 41.
            peer.send_to(&[number; 13][..if number < 6 { 12 } else { 13 }], node.local_addr().unwrap())
                .unwrap();
        }
        node.set_read_timeout(Some(std::time::Duration::from_secs(1))).unwrap();
        let mut bytes = [0; 16];
        let mut arrived: Vec<_> =
            std::iter::from_fn(|| node.recv(&mut bytes).ok().map(|_| bytes[0])).collect();
        arrived.sort_unstable();
        arrived
    });
    assert_eq!(arrived, [[0, 2, 3, 5, 6, 7]; 2]);
}
