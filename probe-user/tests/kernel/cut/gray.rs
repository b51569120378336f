//! Tests gray failures on real traffic. The node is not cut off, but its packets are lost, copied or changed.

use std::{
    collections::BTreeMap,
    io::{Read, Write},
    net::TcpStream,
    time::Duration,
};

use netsplit_host::within;
use netsplit_protocol::cut::BackendChoice;
use netsplit_spec::policy::{
    Action, PlannedRule, Protocol,
    narrow::{LongerThan, Narrowing, TcpFlags},
};

use crate::{
    cut::traffic::listen,
    harness::{Pair, cut, request, request_by, rule},
};

/// Sends ten datagrams of a hundred bytes to the node, and returns what a receiver there gets.
fn ten_datagrams(pair: &Pair) -> Vec<Vec<u8>> {
    let (server, client) = pair.udp_sockets();
    server.set_read_timeout(Some(Duration::from_millis(700))).unwrap();
    for number in 0..10 {
        client.send_to(&[number; 100], (Pair::V4, 5432)).unwrap();
    }
    let mut got = Vec::new();
    let mut buffer = [0; 200];
    while let Ok(length) = server.recv(&mut buffer) {
        got.push(buffer[..length].to_vec());
    }
    got
}

fn udp(action: Action) -> PlannedRule {
    PlannedRule { protocol: Protocol::Udp, action, ..rule() }
}

#[test]
fn a_duplicated_datagram_arrives_twice() {
    let pair = Pair::new();
    let guard = cut(&request(pair.node_target(), vec![udp(Action::Duplicate)]));
    let mut times = BTreeMap::<u8, usize>::new();
    for datagram in ten_datagrams(&pair) {
        *times.entry(datagram[0]).or_default() += 1;
    }
    assert_eq!(times, (0..10).map(|number| (number, 2)).collect());
    assert_eq!(guard.revert().unwrap()[0].rules[0].packets, 10);
    assert_eq!(ten_datagrams(&pair).len(), 10, "once again after the revert");
}

#[test]
fn a_corrupted_datagram_arrives_with_one_bit_changed() {
    let pair = Pair::new();
    let _guard = cut(&request(pair.node_target(), vec![udp(Action::Corrupt)]));
    let got = ten_datagrams(&pair);
    assert_eq!(got.len(), 10, "no checksum catches it");
    for (number, datagram) in (0_u8..).zip(got) {
        let changed: u32 = datagram.iter().map(|byte| (byte ^ number).count_ones()).sum();
        assert_eq!(changed, 1, "{datagram:?}");
    }
}

/// Connects to a server at the node that sends back what it gets.
fn echo(pair: &Pair) -> TcpStream {
    let server = listen(&pair.node_target(), (Pair::V4, 5432));
    let client = within(&pair.peer_target(), || TcpStream::connect((Pair::V4, 5432))).unwrap().unwrap();
    let (mut stream, _) = server.accept().unwrap();
    std::thread::spawn(move || {
        let mut buffer = vec![0; 65536];
        while let Ok(length @ 1..) = stream.read(&mut buffer) {
            if stream.write_all(&buffer[..length]).is_err() {
                break;
            }
        }
    });
    client.set_read_timeout(Some(Duration::from_secs(3))).unwrap();
    client
}

fn comes_back(client: &mut TcpStream, bytes: usize) -> bool {
    client.write_all(&vec![7; bytes]).unwrap();
    client.read_exact(&mut vec![0; bytes]).is_ok()
}

#[test]
fn data_of_tcp_is_corrupted_in_one_segment_and_in_several() {
    let pair = Pair::new();
    let mut client = echo(&pair);
    let _guard = cut(&request(pair.node_target(), vec![PlannedRule { action: Action::Corrupt, ..rule() }]));
    // The data of one segment, and of several. In both cases, the kernel keeps the data apart from the headers.
    for bytes in [100, 20_000] {
        client.write_all(&vec![0; bytes]).unwrap();
        let mut back = vec![0; bytes];
        client.read_exact(&mut back).unwrap();
        assert!(back.iter().any(|byte| *byte != 0), "{bytes} bytes came back unchanged");
    }
}

#[test]
fn a_path_mtu_black_hole_lets_health_checks_through() {
    let pair = Pair::new();
    let mut client = echo(&pair);
    let black_hole = Narrowing::with(|it| it.longer_than = Some(LongerThan(600)));
    let guard = cut(&request(pair.node_target(), vec![PlannedRule { narrowing: black_hole, ..rule() }]));
    assert!(comes_back(&mut client, 100), "short segments pass");
    assert!(comes_back(&mut client, 500), "still short");
    assert!(!comes_back(&mut client, 20_000), "long ones vanish");
    assert!(guard.revert().unwrap()[0].rules[0].packets > 0);
}

#[test]
fn the_length_of_each_segment_counts() {
    let pair = Pair::new();
    let mut client = echo(&pair);
    // The kernel hands over up to 64 KiB at once, but no segment in it is longer than the MTU.
    let above_mtu = Narrowing::with(|it| it.longer_than = Some(LongerThan(1500)));
    let guard = cut(&request(pair.node_target(), vec![PlannedRule { narrowing: above_mtu, ..rule() }]));
    assert!(comes_back(&mut client, 200_000));
    assert_eq!(guard.revert().unwrap()[0].rules[0].packets, 0);
}

#[test]
fn a_lost_fin_leaves_the_connection_half_open() {
    let pair = Pair::new();
    for choice in [BackendChoice::Tc, BackendChoice::Auto] {
        let server = listen(&pair.node_target(), (Pair::V4, 5432));
        let client = within(&pair.peer_target(), || TcpStream::connect((Pair::V4, 5432))).unwrap().unwrap();
        let (mut stream, _) = server.accept().unwrap();
        stream.set_read_timeout(Some(Duration::from_secs(1))).unwrap();
        let fins = Narrowing::with(|it| it.tcp_flags = Some(TcpFlags { mask: 1, value: 1 }));
        let guard =
            cut(&request_by(choice, pair.node_target(), vec![PlannedRule { narrowing: fins, ..rule() }]));
        let closed = std::time::Instant::now();
        drop(client);
        // The end of the stream would be Ok(0).
        assert!(stream.read(&mut [0]).is_err(), "the server is not told");
        assert!(guard.revert().unwrap()[0].rules[0].packets > 0);
        // TCP doubles its pauses, so the next FIN can take as long again as the cut has lasted.
        stream.set_read_timeout(Some(closed.elapsed() + Duration::from_secs(10))).unwrap();
        assert_eq!(stream.read(&mut [0]).ok(), Some(0), "it is once the FIN is sent again");
    }
}
