//! Tests that every backend counts by peer and port, and that a port or a peer without traffic is named.

use std::{
    fs,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    time::Duration,
};

use netsplit_cut::cut;
use netsplit_host::within;
use netsplit_protocol::{cut::BackendChoice, traffic::RuleTraffic};
use netsplit_spec::policy::{Direction, PlannedRule, Protocol};
use probe_ebpf::traffic::MAX_TRAFFIC;

use super::{
    proof::cluster,
    traffic::{listen, udp_socket},
};
use crate::harness::{
    self, Pair, netsplit, netsplit_command, output_of, packets, poll_until, port, request_by, rule,
};

const BACKENDS: [BackendChoice; 3] = [BackendChoice::Xdp, BackendChoice::Tc, BackendChoice::Nft];

/// Returns the table of the cut's only rule, once it has hit this many packets.
fn table(guard: &cut::Guard, hits: u64) -> RuleTraffic {
    poll_until("all packets are hit", Duration::from_mins(1), || packets(guard) >= hits);
    let mut tables = cut::traffic().unwrap().into_rules();
    tables.retain(|table| table.cut == guard.cut().unwrap().id.to_string());
    assert_eq!(tables.len(), 1, "{tables:?}");
    tables.remove(0)
}

fn rows(table: &RuleTraffic) -> Vec<String> {
    let port = |port: Option<u16>| port.map_or("-".to_owned(), |port| port.to_string());
    let row = |hits: &netsplit_protocol::traffic::PeerHits| {
        let (own, peer) = (port(hits.port), port(hits.peer_port));
        format!("{} {} {own} {peer}: {} + {}", hits.peer, hits.protocol, hits.real(), hits.of_observers)
    };
    table.peers.iter().map(row).collect()
}

/// Sends datagrams to the node, each from a port of its own unless `from` names one.
fn send(pair: &Pair, from: u16, to: (IpAddr, u16), count: usize) {
    let own = if to.0.is_ipv4() { Pair::PEER_V4 } else { Pair::PEER_V6 };
    for _ in 0..count {
        udp_socket(&pair.peer_target(), (own, from)).send_to(&[0; 8], to).unwrap();
    }
}

#[test]
fn each_backend_counts_by_peer_and_named_port() {
    for backend in BACKENDS {
        let pair = Pair::new();
        let ports = [port(7000), port(7001), port(7002)].concat();
        let rules = vec![PlannedRule { protocol: Protocol::Any, ports, ..rule() }];
        let guard = harness::cut(&request_by(backend, pair.node_target(), rules));
        send(&pair, 0, (Pair::V4, 7000), 3);
        send(&pair, 0, (Pair::V6, 7000), 2);
        send(&pair, 0, (Pair::V4, 7001), 5);
        within(&pair.peer_target(), || {
            fs::write("/proc/sys/net/ipv4/ip_local_port_range", "62000 62099").unwrap();
            // The kernel repeats a SYN only after a second.
            let to = SocketAddr::new(Pair::V4, 7002);
            std::net::TcpStream::connect_timeout(&to, Duration::from_millis(50)).unwrap_err();
        })
        .unwrap();
        let table = table(&guard, 11);
        assert_eq!(
            rows(&table),
            [
                "10.99.0.2 17 7001 -: 5 + 0",
                "10.99.0.2 17 7000 -: 3 + 0",
                "fd99::2 17 7000 -: 2 + 0",
                "10.99.0.2 6 7002 -: 0 + 1"
            ],
            "{backend:?}"
        );
        assert_eq!(table.unlisted, 0);
    }
}

#[test]
fn a_rule_without_ports_counts_by_the_servers_port() {
    for backend in [BackendChoice::Tc, BackendChoice::Nft] {
        let pair = Pair::new();
        let peers = vec![Pair::PEER_V4.into()];
        let rule = PlannedRule {
            protocol: Protocol::Any,
            direction: Direction::Both,
            ports: Vec::new(),
            peers,
            ..rule()
        };
        let guard = harness::cut(&request_by(backend, pair.node_target(), vec![rule]));
        for (from, to, count) in [
            (12_000, 53, 8),
            (2379, 12_000, 7),
            (40_000, 26_379, 6),
            (27_017, 40_000, 5),
            (40_000, 50_051, 4),
        ] {
            send(&pair, from, (Pair::V4, to), count);
        }
        let leaving = udp_socket(&pair.node_target(), (Pair::V4, 0));
        for _ in 0..3 {
            // With nft on an old kernel, the sender learns of the drop.
            let _ = leaving.send_to(&[0; 8], (Pair::PEER_V4, 123));
        }
        // The later of two fragments has no ports.
        udp_socket(&pair.peer_target(), (Pair::PEER_V4, 0)).send_to(&[0; 2000], (Pair::V4, 53)).unwrap();
        let found = rows(&table(&guard, 35)).join(", ").replace("10.99.0.2 17 ", "").replace(" + 0", "");
        assert_eq!(found, "53 -: 9, - 2379: 7, 26379 -: 6, - -: 5, - 27017: 5, - 123: 3", "{backend:?}");
    }
}

#[test]
fn past_the_limit_the_cut_holds_and_the_counts_are_unknown() {
    const MORE: u32 = 20;
    for backend in BACKENDS {
        let pair = Pair::new();
        let other = PlannedRule { ports: port(9), ..rule() };
        let _keeps_the_datapath = harness::cut(&request_by(backend, pair.node_target(), vec![other]));
        let rules = vec![PlannedRule { protocol: Protocol::Udp, ports: port(7000), ..rule() }];
        let request = request_by(backend, pair.node_target(), rules);
        let guard = harness::cut(&request);
        let server = udp_socket(&pair.node_target(), (Pair::V4, 7000));
        harness::run_line(&format!("ip -n {} route add local 11.0.0.0/16 dev lo", pair.peer));
        within(&pair.peer_target(), || {
            for number in 1..=MAX_TRAFFIC + MORE {
                let from = Ipv4Addr::from(u32::from(Ipv4Addr::new(11, 0, 0, 0)) + number);
                let socket = std::net::UdpSocket::bind((from, 0)).unwrap();
                socket.send_to(&[0; 8], (Pair::V4, 7000)).unwrap();
                // The ring of the veth must not overflow.
                if number % 100 == 0 {
                    poll_until("the packets are hit", Duration::from_mins(1), || {
                        packets(&guard) >= number.into()
                    });
                }
            }
        })
        .unwrap();
        let full = table(&guard, (MAX_TRAFFIC + MORE).into());
        assert!(full.unlisted >= MORE.into(), "{backend:?}: {}", full.unlisted);
        assert_eq!(full.peers.len() as u64 + full.unlisted, u64::from(MAX_TRAFFIC + MORE), "{backend:?}");
        server.set_nonblocking(true).unwrap();
        assert!(server.recv(&mut [0; 8]).is_err(), "{backend:?}: a packet got through");
        // The next cut gets the same counter, and none of its entries.
        drop(guard);
        let guard = harness::cut(&request);
        send(&pair, 0, (Pair::V4, 7000), 1);
        assert_eq!(rows(&table(&guard, 1)), ["10.99.0.2 17 7000 -: 1 + 0"], "{backend:?}");
    }
}

#[test]
fn a_typo_is_named_before_the_cut_and_after_it_although_a_probe_hits_it() {
    let (pair, folder) = (Pair::new(), tempfile::tempdir().unwrap());
    let [inventory, policy] = ["inventory.toml", "cut.toml"].map(|name| folder.path().join(name));
    fs::write(&inventory, cluster(&pair, false)).unwrap();
    let rule = "[[rule]]\nnode = 'pg1'\nports = [5432, 6423]\npeers = ['pg2', '10.99.0.3']\naction = 'reset'";
    fs::write(&policy, rule).unwrap();
    let _pooler = listen(&pair.peer_target(), (Pair::PEER_V4, 6432));
    let apply = |more: &[&str]| {
        let mut apply = netsplit_command();
        apply.arg("apply").arg(&policy).arg("--cluster").arg(&inventory).args(more);
        output_of(apply.env("NETSPLIT", env!("CARGO_BIN_EXE_netsplit")))
    };
    let warning = "rule 1 names port 6423, on which no machine of the cluster listens; did you mean 6432";
    apply(&["--dry-run"]).assert_ends(0, warning);
    for backend in ["tc", "nft"] {
        let connect = format!("nsenter --net=/run/netns/{} bash -c ': </dev/tcp/10.99.0.1/5432'", pair.peer);
        let line = format!("{connect}; \"$NETSPLIT\" status -v --on {}", pair.node_target());
        let ran = apply(&["--backend", backend, "--prove", "--", "sh", "-c", &line]);
        ran.assert_ends(0, "In rule 1, the port `6423` and the peer `10.99.0.3` may have tested nothing");
        let listed = ran.out.split_whitespace().collect::<Vec<_>>().join(" ");
        let rows = "pg1 1 10.99.0.2 tcp 5432 of the node 1 1 pg1 1 10.99.0.2 tcp 6423 of the node 0 1";
        assert!(listed.ends_with(rows), "{backend}: {}", ran.out);
    }
    let json = netsplit(&["status", "--format", "json", "--on", &pair.node_target().to_string()]).json();
    assert!(json["traffic"].is_null(), "{json}");
}
