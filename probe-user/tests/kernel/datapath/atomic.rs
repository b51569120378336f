//! Tests that a ruleset of any size replaces another one at once. No packet gets a verdict that neither the old nor the new
//! ruleset gives.

use std::{
    net::SocketAddr,
    sync::atomic::{AtomicBool, AtomicUsize, Ordering},
    thread,
    time::Duration,
};

use ipnet::IpNet;
use netsplit_host::within;
use netsplit_protocol::cut::{BackendChoice, CutRequest};
use netsplit_spec::policy::{PlannedRule, Protocol};
use probe_ebpf::{decode::tcp_flag::SYN, frames::Frame};

use crate::{
    cut::traffic::udp_socket,
    datapath::test_run::Loaded,
    harness::{Pair, cut, port, request, rule},
};
use netsplit_fakes::datapath::Outcome;

/// The port that the base cut drops. The base cut is always in force.
const ALWAYS: u16 = 5432;
/// A port that no rule names.
const NEVER: u16 = 7777;
/// The port that other cuts drop. These cuts come and go.
const BETWEEN: u16 = 9000;

fn from_tens(number: u16) -> PlannedRule {
    let peers = ["10.0.0.0/8", "fd00::/8"].map(|peers| peers.parse().unwrap()).to_vec();
    PlannedRule { protocol: Protocol::Any, ports: port(number), peers, ..rule() }
}

/// Returns this many rules with this many peers in all. The senders of the test are among the peers. So the longest prefix of
/// each sender changes with every cut, and must still lead to the base cut's rule.
fn crowd(rules: u16, peers: u32) -> Vec<PlannedRule> {
    let others = (0..peers).map(|number| {
        let [_, b, c, d] = (0x0a00_0000 + number * 3).to_be_bytes();
        format!("10.{b}.{c}.{d}/32").parse::<IpNet>().unwrap()
    });
    let senders = ["10.0.0.2/32", "10.99.0.2/32", "fd99::2/128"].map(|peer| peer.parse().unwrap());
    let first = PlannedRule { peers: senders.into_iter().chain(others).collect(), ..from_tens(BETWEEN) };
    std::iter::once(first).chain((1..rules).map(|rule| from_tens(10_000 + rule))).collect()
}

/// Returns whether `BETWEEN` is dropped after this many turns. It is dropped from the beginning of the first cut to the end of
/// the second.
fn drops_between(turns: usize) -> bool {
    turns % 2 == 1
}

/// Asks the program without a pause until `stop` is set, and returns how often.
fn ask(program: &Loaded, turns: &AtomicUsize, stop: &AtomicBool) -> usize {
    let frame = |port| Frame::tcp(40000, port, SYN);
    let (always, never, between) = (frame(ALWAYS), frame(NEVER), frame(BETWEEN));
    let mut asked = 0;
    while !stop.load(Ordering::SeqCst) {
        assert_eq!(program.outcome(&always), Outcome::Vanishes, "both rulesets drop it, ask {asked}");
        assert_eq!(program.outcome(&never), Outcome::Passes, "both rulesets pass it, ask {asked}");
        let before = turns.load(Ordering::SeqCst);
        let met = program.outcome(&between);
        if before == turns.load(Ordering::SeqCst) && drops_between(before) {
            assert_eq!(met, Outcome::Vanishes, "the old cut and the new one drop it, ask {asked}");
        } else {
            assert_ne!(met, Outcome::Answered);
        }
        asked += 1;
    }
    asked
}

/// Sends real datagrams to each port in turn until `stop` is set, and returns how often. Datagrams to `NEVER` are always
/// answered. Datagrams to `ALWAYS` never arrive, and datagrams to `BETWEEN` do not arrive while a cut drops them.
fn send(pair: &Pair, turns: &AtomicUsize, stop: &AtomicBool) -> usize {
    let [echo, always, between] =
        [NEVER, ALWAYS, BETWEEN].map(|port| udp_socket(&pair.node_target(), ("0.0.0.0", port)));
    for deaf in [&always, &between] {
        deaf.set_nonblocking(true).unwrap();
    }
    let client = udp_socket(&pair.peer_target(), "0.0.0.0:0");
    for socket in [&echo, &client] {
        socket.set_read_timeout(Some(Duration::from_secs(10))).unwrap();
    }
    let to = |port| SocketAddr::new(Pair::V4, port);
    let mut answered = 0;
    while !stop.load(Ordering::SeqCst) {
        let before = turns.load(Ordering::SeqCst);
        client.send_to(b"a", to(ALWAYS)).unwrap();
        client.send_to(b"b", to(BETWEEN)).unwrap();
        client.send_to(b"n", to(NEVER)).unwrap();
        let (_, from) = echo.recv_from(&mut [0; 8]).expect("a datagram that both rulesets pass arrives");
        echo.send_to(b"n", from).unwrap();
        client.recv(&mut [0; 8]).expect("and so does its answer");
        assert!(always.recv(&mut [0; 8]).is_err(), "a datagram that both rulesets drop has arrived");
        let arrived = between.recv(&mut [0; 8]).is_ok();
        let dropped = before == turns.load(Ordering::SeqCst) && drops_between(before);
        assert!(!(arrived && dropped), "a datagram that the old cut and the new one drop has arrived");
        answered += 1;
    }
    answered
}

fn no_packet_sees_a_mixture(choice: BackendChoice) {
    let pair = Pair::new();
    let asked_for =
        |rules| CutRequest { choice, lease: Duration::from_mins(30), ..request(pair.node_target(), rules) };
    let _base = cut(&asked_for(vec![from_tens(ALWAYS)]));
    // nft has no program that can be asked.
    let program =
        (choice != BackendChoice::Nft).then(|| within(&pair.node_target(), || Loaded::of(choice)).unwrap());
    let (stop, turns) = (AtomicBool::new(false), AtomicUsize::new(0));
    thread::scope(|scope| {
        let asking = program
            .as_ref()
            .map(|program| scope.spawn(|| within(&pair.node_target(), || ask(program, &turns, &stop))));
        let sending = scope.spawn(|| send(&pair, &turns, &stop));
        let stopper = Stopper(&stop);
        let sizes = [(1, 1), (3, 2000), (60, 1), (127, 4000)];
        for round in 0..8 {
            let [(rules, peers), (next_rules, next_peers)] =
                [sizes[round % 4], sizes[(round + 1 + round / 4) % 4]];
            let first = cut(&asked_for(crowd(rules, peers)));
            turns.fetch_add(1, Ordering::SeqCst);
            let second = cut(&asked_for(crowd(next_rules, next_peers)));
            first.revert().unwrap();
            turns.fetch_add(1, Ordering::SeqCst);
            second.revert().unwrap();
            let failed = asking.as_ref().is_some_and(thread::ScopedJoinHandle::is_finished);
            if failed || sending.is_finished() {
                break;
            }
        }
        drop(stopper);
        let asked = asking.map(|asking| asking.join().unwrap().unwrap());
        let answered = sending.join().unwrap();
        assert!(
            asked.is_none_or(|asked| asked > 1000) && answered > 100,
            "{asked:?} asked, {answered} answered"
        );
    });
}

/// Stops the other threads, even if this thread fails.
struct Stopper<'a>(&'a AtomicBool);

impl Drop for Stopper<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::SeqCst);
    }
}

#[test]
fn no_packet_sees_a_mixture_at_xdp() {
    no_packet_sees_a_mixture(BackendChoice::Xdp);
}

#[test]
fn no_packet_sees_a_mixture_at_tc() {
    no_packet_sees_a_mixture(BackendChoice::Tc);
}

#[test]
fn no_packet_sees_a_mixture_at_nft() {
    no_packet_sees_a_mixture(BackendChoice::Nft);
}
