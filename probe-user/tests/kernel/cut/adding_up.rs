//! Tests that a packet that one cut lets through meets the next, as with boxes in a row.

use std::{
    io::{Read, Write},
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpStream},
    thread,
    time::{Duration, Instant},
};

use netsplit_cut::cut::parts_of;
use netsplit_host::within;
use netsplit_spec::cluster::Target;

use crate::{
    command::revert,
    cut::traffic::{Met, NODE, listen, new_connection, udp_socket},
    harness::{Pair, at_once},
};

/// Sends 20 datagrams, and returns after what time each has arrived. Waits long for the expected number, and briefly for more.
pub(super) fn arrivals(sender: &Target, receiver: &Target, to: SocketAddr, expected: usize) -> Vec<Duration> {
    let (server, client) = (udp_socket(receiver, to), udp_socket(sender, "[::]:0"));
    let (begun, mut times) = (Instant::now(), Vec::new());
    for _ in 0..20 {
        // nft may tell a sender of a drop.
        let _ = client.send_to(b"data", to);
        thread::sleep(Duration::from_millis(2));
    }
    loop {
        let patience = Duration::from_millis(if times.len() < expected { 10_000 } else { 500 });
        server.set_read_timeout(Some(patience)).unwrap();
        match server.recv(&mut [0; 8]) {
            Ok(_) => times.push(begun.elapsed()),
            Err(error) if error.kind() == std::io::ErrorKind::Interrupted => {}
            Err(_) => return times,
        }
    }
}

/// Returns the hits of each rule of a cut.
pub(super) fn hits(id: &str) -> Vec<u64> {
    parts_of(&id.parse().unwrap())
        .unwrap()
        .iter()
        .flat_map(|part| &part.rules)
        .map(|rule| rule.packets)
        .collect()
}

const DELAY: &str = "--action delay --with delay=100ms";
const HALF: &str = "--action drop --with nth={every=2}";

#[test]
fn each_cut_meets_what_the_earlier_ones_let_through() {
    let cuts = [
        (HALF, 20),
        (DELAY, 10),
        ("--action duplicate", 10),
        ("--action corrupt", 20),
        (DELAY, 20),
        (HALF, 20),
    ];
    let own: [IpAddr; 4] = [Ipv4Addr::LOCALHOST.into(), Ipv6Addr::LOCALHOST.into(), Pair::V4, Pair::V6];
    at_once([("in --ports", true), ("out --peer-ports", false)], |(way, arrives)| {
        let pair = Pair::new();
        let (node, peer) = (pair.node_target(), pair.peer_target());
        let ids = cuts.map(|(cut, _)| {
            pair.apply(&format!("--protocol udp --direction {way} 5432 --loopback --for 5m {cut}")).id()
        });
        let by_cable = if arrives { (&peer, &node, Pair::V4) } else { (&node, &peer, Pair::PEER_V4) };
        for (round, (sender, receiver, to)) in
            (1..).zip([by_cable].into_iter().chain(own.map(|to| (&node, &node, to))))
        {
            let times = arrivals(sender, receiver, (to, 5432).into(), 10);
            assert!(times.len() == 10 && times[0] >= Duration::from_millis(200), "{way} {to}: {times:?}");
            assert_eq!(
                ids.each_ref().map(|id| hits(id)[0]),
                cuts.map(|(cut, met)| round * if cut == HALF { met / 2 } else { met }),
                "{way} {to}"
            );
        }
        for id in ids {
            revert(&id);
        }
    });
}

#[test]
fn a_later_cut_holds_on_every_backend() {
    let later = [
        ("--action drop --backend tc", Met::Silence),
        ("--action drop --backend xdp", Met::Silence),
        ("--action drop --backend nft", Met::Silence),
        ("--action drop --backend nft --direction out", Met::Silence),
        ("--action drop --direction out --with process={user=0}", Met::Silence),
        ("--action reject --backend xdp", Met::Refused),
        ("--action reset --backend nft", Met::Refused),
    ];
    at_once(later, |(later, met)| {
        let pair = Pair::new();
        let _server = pair.serve();
        let apply = |cut: &str| pair.apply(&format!("--ports 5432 --for 5m {cut}")).id();
        let (delay, cut) = (apply("--direction both --action delay --with delay=5ms"), apply(later));
        assert_eq!(pair.connect(), met, "{later}");
        revert(&cut);
        assert_eq!(pair.connect(), Met::Answer, "{later}");
        revert(&delay);
    });
}

#[test]
fn within_one_policy_only_the_first_rule_decides() {
    let (pair, file) = (Pair::new(), tempfile::NamedTempFile::with_suffix(".toml").unwrap());
    let rules = "rule = [{ node = 'local', ports = 5432, action = 'delay', delay = '5ms' }, { node = 'local', ports = [5432, 5433], action = 'drop' }]";
    std::fs::write(&file, rules).unwrap();
    let (_server, id) = (pair.serve(), pair.apply(&file.path().display().to_string()).id());
    assert_eq!((pair.connect(), hits(&id)[1]), (Met::Answer, 0));
    revert(&id);
}

#[test]
fn a_delay_works_on_lo() {
    let pair = Pair::new();
    let (_server, id) =
        (pair.serve(), pair.apply(&format!("--ports 5432 --direction both --loopback {DELAY}")).id());
    for to in [Ipv4Addr::LOCALHOST.into(), Ipv6Addr::LOCALHOST.into(), Pair::V4] {
        let begun = Instant::now();
        assert_eq!(new_connection(&pair.node_target(), SocketAddr::new(to, 5432)), Met::Answer, "{to}");
        assert!(
            begun.elapsed() >= Duration::from_millis(400),
            "{to}: two round trips take {:?}",
            begun.elapsed()
        );
    }
    revert(&id);
}

#[test]
fn the_shipped_files_make_a_bad_wan_link() {
    /// Two seconds at 2 Mbit/s.
    const BYTES: usize = 500_000;
    let pair = Pair::new();
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../policies/bad-wan");
    let ids = ["delay", "throttle", "loss"].map(|name| {
        crate::harness::output_of(pair.apply_command("--for 5m").arg(format!("{folder}/{name}.toml"))).id()
    });
    let listener = listen(&pair.node_target(), NODE);
    for from in [pair.peer_target(), pair.node_target()] {
        let begun = Instant::now();
        let mut client = within(&from, || TcpStream::connect(NODE)).unwrap().unwrap();
        assert!(begun.elapsed() >= Duration::from_millis(60), "{from}: {:?}", begun.elapsed());
        thread::spawn(move || client.write_all(&vec![7; BYTES]));
        let mut received = Vec::new();
        listener.accept().unwrap().0.read_to_end(&mut received).unwrap();
        assert!(
            received == vec![7; BYTES] && begun.elapsed() >= Duration::from_secs(2),
            "{from}: {:?}",
            begun.elapsed()
        );
    }
    let partition = pair.apply("--ports 5432 --action reset").id();
    // The loss may take a SYN.
    assert!((0..3).any(|_| pair.connect() == Met::Refused));
    ids.iter().chain([&partition]).for_each(|id| revert(id));
}
