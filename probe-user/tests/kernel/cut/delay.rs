//! Tests delayed packets on real traffic. They arrive as late as requested, and unchanged. Packets still pass if the process
//! that holds them fails.

use std::{
    io::{Read, Write},
    net::{IpAddr, TcpStream},
    path::Path,
    thread,
    time::{Duration, Instant},
};

use netsplit_host::within;
use rustix::process::Signal;

use crate::{
    command::revert,
    cut::traffic::{NODE, listen, udp_socket},
    harness::{Pair, at_once, holder, poll_until, signal},
};

/// Applies a delay with the real command, whose process then ends. Returns the id of the cut.
fn apply(pair: &Pair, delay: &str, more: &str) -> String {
    let lease = if more.contains("--for") { "" } else { "--for 120s" };
    pair.apply(&format!("--action delay --with delay={delay} --ports 5432 {lease} {more}")).id()
}

fn is_running(pid: u32) -> bool {
    // A zombie of this test would also be in `/proc`. But a holder is no longer a child of a process of this test by then.
    Path::new(&format!("/proc/{pid}")).exists()
}

/// Sends numbered datagrams to the node. Returns the number of each, and how long it took to arrive, in the order of arrival.
fn datagrams(pair: &Pair, to: IpAddr, count: u8, gap: Duration) -> Vec<(u8, Duration)> {
    let server = udp_socket(&pair.node_target(), (to, 5432));
    // This is long enough for a busy machine. The test waits this long only if a datagram is lost.
    server.set_read_timeout(Some(Duration::from_secs(5))).unwrap();
    let client =
        udp_socket(&pair.peer_target(), (if to.is_ipv4() { Pair::PEER_V4 } else { Pair::PEER_V6 }, 0));
    let begun = Instant::now();
    let sender = thread::spawn(move || {
        (0..count)
            .map(|number| {
                let at = begun.elapsed();
                client.send_to(&[number; 100], (to, 5432)).unwrap();
                thread::sleep(gap);
                at
            })
            .collect::<Vec<_>>()
    });
    let mut arrived = Vec::new();
    let mut buffer = [0; 200];
    while arrived.len() < usize::from(count)
        && let Ok(length) = server.recv(&mut buffer)
    {
        assert_eq!(length, 100);
        arrived.push((buffer[0], begun.elapsed()));
    }
    let sent = sender.join().unwrap();
    arrived.into_iter().map(|(number, at)| (number, at.saturating_sub(sent[usize::from(number)]))).collect()
}

/// Connects to the node, and returns how long that took.
fn connect(pair: &Pair, to: IpAddr) -> Duration {
    let begun = Instant::now();
    let limit = Duration::from_secs(10);
    within(&pair.peer_target(), || TcpStream::connect_timeout(&(to, 5432).into(), limit)).unwrap().unwrap();
    begun.elapsed()
}

/// Returns how long the quickest of some connections took. A busy machine may delay one of them.
fn quickest(pair: &Pair, to: IpAddr) -> Duration {
    (0..5).map(|_| connect(pair, to)).min().unwrap()
}

const LATE: Duration = Duration::from_millis(300);
/// The additional time that a busy machine may need.
const SLACK: Duration = Duration::from_millis(900);

#[test]
fn packets_are_late_by_what_was_asked_for_and_in_order() {
    let pair = Pair::new();
    for (to, direction) in [(Pair::V4, "in"), (Pair::V6, "in"), (Pair::V4, "both")] {
        let delayed = apply(&pair, "\"300ms\"", &format!("--protocol any --direction {direction}"));
        let arrived = datagrams(&pair, to, 20, Duration::from_millis(5));
        assert_eq!(
            arrived.iter().map(|(number, _)| *number).collect::<Vec<_>>(),
            (0..20).collect::<Vec<_>>()
        );
        for (number, late) in arrived {
            assert!(late >= LATE && late < LATE + SLACK, "{to} {direction}: {number} after {late:?}");
        }
        let _server = listen(&pair.node_target(), (to, 5432));
        // The rule delays the SYN alone, or its answer as well.
        let ways = if direction == "both" { 2 } else { 1 };
        let took = connect(&pair, to);
        assert!(took >= LATE * ways && took < (LATE + SLACK) * ways, "{to} {direction}: {took:?}");
        revert(&delayed);
        assert!(quickest(&pair, to) < LATE, "once again after the revert");
        assert_eq!(pair.traces(), Vec::<String>::new());
    }
}

#[test]
fn jitter_keeps_the_order_unless_reordering_is_allowed() {
    let pair = Pair::new();
    for (reorder, delay) in
        [(false, r#"{time="100ms",jitter="100ms"}"#), (true, r#"{time="100ms",jitter="100ms",reorder=true}"#)]
    {
        let delayed = apply(&pair, delay, "--protocol udp --with seed=7");
        let arrived = datagrams(&pair, Pair::V4, 60, Duration::from_millis(2));
        assert_eq!(arrived.len(), 60, "none is lost");
        assert_eq!(!arrived.is_sorted_by_key(|(number, _)| *number), reorder, "{arrived:?}");
        assert!(arrived.iter().all(|(_, late)| *late < LATE + SLACK), "{arrived:?}");
        revert(&delayed);
    }
}

#[test]
fn packets_that_are_not_delayed_overtake_the_others() {
    let pair = Pair::new();
    // No busy machine is as late as that.
    let delayed = apply(&pair, "\"2s\"", "--protocol udp --with probability=0.3 --with seed=3");
    let arrived = datagrams(&pair, Pair::V4, 60, Duration::from_millis(2));
    assert_eq!(arrived.len(), 60, "none is lost");
    let late = arrived.iter().filter(|(_, late)| *late >= Duration::from_secs(2)).count();
    assert!((8..=40).contains(&late) && !arrived.is_sorted_by_key(|(number, _)| *number), "{arrived:?}");
    revert(&delayed);
}

/// The kernel hands over several segments in one piece, and fills in their checksums later. Such segments must arrive
/// unchanged.
#[test]
fn a_stream_comes_through_whole_both_ways() {
    let pair = Pair::new();
    let delayed = apply(&pair, "\"20ms\"", "--direction both");
    for to in [Pair::V4, Pair::V6] {
        let server = listen(&pair.node_target(), (to, 5432));
        let client = within(&pair.peer_target(), || TcpStream::connect((to, 5432))).unwrap().unwrap();
        let (mut stream, _) = server.accept().unwrap();
        let bytes: Vec<u8> =
            (0..4_000_000_u32).map(|number| (number.wrapping_mul(2_654_435_761) >> 24) as u8).collect();
        let sent = bytes.clone();
        let echo = thread::spawn(move || {
            let mut got = vec![0; 4_000_000];
            stream.read_exact(&mut got).unwrap();
            stream.write_all(&got).unwrap();
        });
        let mut writer = client.try_clone().unwrap();
        let sender = thread::spawn(move || writer.write_all(&sent).unwrap());
        let mut got = vec![0; bytes.len()];
        let mut reader = client;
        reader.set_read_timeout(Some(Duration::from_secs(30))).unwrap();
        reader.read_exact(&mut got).unwrap();
        assert!(got == bytes, "{to}: every byte as it was");
        sender.join().unwrap();
        echo.join().unwrap();
    }
    revert(&delayed);
}

#[test]
fn a_throttled_stream_gets_the_rate() {
    at_once([("in", 1), ("out", 8)], |(direction, megabits)| {
        let pair = Pair::new();
        let server = listen(&pair.node_target(), NODE);
        let client = within(&pair.peer_target(), || TcpStream::connect(NODE)).unwrap().unwrap();
        let node = server.accept().unwrap().0;
        let (mut sender, mut receiver) = if direction == "in" { (client, node) } else { (node, client) };
        let id = pair.apply(&format!("--action throttle --with rate='{megabits}Mbit' --direction {direction} --ports 5432 --for 120s")).id();
        let per_second = megabits * 125_000;
        thread::spawn(move || sender.write_all(&vec![0; 9 * per_second]));
        receiver.set_read_timeout(Some(Duration::from_secs(30))).unwrap();
        // The first two seconds belong to TCP's start.
        receiver.read_exact(&mut vec![0; 2 * per_second]).unwrap();
        let began = Instant::now();
        receiver.read_exact(&mut vec![0; 6 * per_second]).unwrap();
        let share = 6.0 / began.elapsed().as_secs_f64();
        eprintln!("{direction}: {share:.3} of {megabits} Mbit/s");
        // A busy machine makes it slower. The holder's own test has the exact times.
        assert!((0.7..1.1).contains(&share), "{direction}: {share} of the rate");
        revert(&id);
    });
}

#[test]
fn without_a_holder_packets_pass_at_once() {
    let pair = Pair::new();
    let _server = listen(&pair.node_target(), NODE);
    for (sent, more) in [(Signal::KILL, ""), (Signal::STOP, ""), (Signal::TERM, "--tc clsact")] {
        let delayed = apply(&pair, "\"300ms\"", &format!("--backend tc {more}"));
        assert!(connect(&pair, Pair::V4) >= LATE, "{sent:?}");
        let (device, pid) = holder(&pair.node).unwrap();
        signal(pid, sent);
        // netsplit's program trusts the holder for a second after its last report. Packets that the program hands to the holder
        // meanwhile are lost.
        thread::sleep(Duration::from_millis(1200));
        let took = quickest(&pair, Pair::V4);
        assert!(took < LATE, "{sent:?}: {took:?}");
        revert(&delayed);
        assert_eq!(pair.traces(), Vec::<String>::new(), "{sent:?}");
        if sent == Signal::STOP {
            signal(pid, Signal::CONT);
        }
        poll_until(&format!("{device}'s holder ends ({sent:?})"), Duration::from_secs(30), || {
            !is_running(pid)
        });
    }
}

#[test]
fn the_holder_ends_with_the_lease_and_keeps_no_namespace() {
    let pair = Pair::new();
    let _server = listen(&pair.node_target(), NODE);
    let delayed = apply(&pair, "\"300ms\"", "--for 6s");
    let (_, pid) = holder(&pair.node).unwrap();
    assert!(connect(&pair, Pair::V4) >= LATE);
    poll_until("the holder ends", Duration::from_secs(30), || !is_running(pid));
    assert_eq!(holder(&pair.node), None, "and its device");
    assert!(quickest(&pair, Pair::V4) < LATE);
    revert(&delayed);

    let other = Pair::new();
    apply(&other, "\"300ms\"", "");
    let (_, pid) = holder(&other.node).unwrap();
    drop(other);
    poll_until("the holder ends with the namespace", Duration::from_secs(30), || !is_running(pid));
}

#[test]
fn two_delays_on_one_node_end_each_by_itself() {
    let pair = Pair::new();
    let long = apply(&pair, "\"400ms\"", "--protocol udp");
    let short = apply(&pair, "\"200ms\"", "--protocol tcp");
    let _server = listen(&pair.node_target(), NODE);
    let late = |least: u64, arrived: Vec<(u8, Duration)>| {
        assert!(!arrived.is_empty());
        assert!(arrived.iter().all(|(_, late)| *late >= Duration::from_millis(least)), "{arrived:?}");
    };
    late(400, datagrams(&pair, Pair::V4, 3, Duration::ZERO));
    assert!(connect(&pair, Pair::V4) >= Duration::from_millis(200));
    revert(&short);
    late(400, datagrams(&pair, Pair::V4, 3, Duration::ZERO));
    assert!(quickest(&pair, Pair::V4) < Duration::from_millis(200));
    revert(&long);
    assert_eq!(pair.traces(), Vec::<String>::new());
}

/// Checks that a datagram is still held after `waited`, and that it arrives when its cut is reverted.
fn arrives_with_the_revert(pair: &Pair, id: &str, waited: Duration) {
    let (server, client) = pair.udp_sockets();
    client.send_to(b"held", NODE).unwrap();
    server.set_read_timeout(Some(waited)).unwrap();
    let mut buffer = [0; 8];
    assert!(server.recv(&mut buffer).is_err(), "it is not due for long, even if the lease ends");
    revert(id);
    server.set_read_timeout(Some(Duration::from_secs(10))).unwrap();
    assert_eq!(server.recv(&mut buffer).unwrap(), 4);
}

#[test]
fn held_packets_continue_at_once_when_a_delay_is_reverted() {
    let pair = Pair::new();
    let delayed = apply(&pair, "\"30s\"", "--protocol udp");
    arrives_with_the_revert(&pair, &delayed, Duration::from_millis(300));
}

#[test]
fn held_packets_continue_at_once_when_an_expired_cut_is_reverted() {
    let pair = Pair::new();
    let delayed = apply(&pair, "\"60s\"", "--protocol udp --for 5s");
    arrives_with_the_revert(&pair, &delayed, Duration::from_secs(6));
    assert_eq!(pair.traces(), Vec::<String>::new());
}

#[test]
fn impossible_delays_are_refused() {
    let pair = Pair::new();
    for (more, message) in [
        ("--with delay=\"1s\" --backend nft", "copy, change or delay packets"),
        ("--with delay=\"1s\" --backend xdp", "copy, change or delay packets"),
        ("", "the action `delay` needs a time"),
    ] {
        let refused = pair.apply(&format!("--action delay --ports 5432 {more}"));
        assert!(refused.code != Some(0) && refused.complaint().contains(message), "{refused:?}");
    }
    assert_eq!(pair.traces(), Vec::<String>::new());
}
