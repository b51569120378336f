//! Tests that the examples of the help do what a reader expects.

use std::{
    io::{ErrorKind, Read, Write},
    net::{IpAddr, Ipv4Addr, Ipv6Addr, TcpStream},
    thread,
    time::Duration,
};

use netsplit_host::within;

use crate::{
    cut::traffic::{Met, listen},
    harness::Pair,
};

#[test]
fn a_download_ends_with_a_reset_near_its_byte() {
    let pair = Pair::new();
    let listener = listen(&pair.node_target(), "[::]:8080");
    pair.apply("--ports 8080 --loopback --direction both --action reset --with from_byte=10KB").id();
    let on_lo =
        [IpAddr::from(Ipv4Addr::LOCALHOST), Ipv6Addr::LOCALHOST.into()].map(|to| (pair.node_target(), to));
    for (from, to) in on_lo.into_iter().chain([Pair::V4, Pair::V6].map(|to| (pair.peer_target(), to))) {
        let mut client = within(&from, || TcpStream::connect((to, 8080))).unwrap().unwrap();
        client.set_read_timeout(Some(Duration::from_secs(10))).unwrap();
        let mut server = listener.accept().unwrap().0;
        thread::spawn(move || server.write_all(&vec![7; 20_000]));
        let mut got = Vec::new();
        assert_eq!(client.read_to_end(&mut got).unwrap_err().kind(), ErrorKind::ConnectionReset, "{to}");
        assert!(
            (1000..10_000).contains(&got.len()) && got.iter().all(|byte| *byte == 7),
            "{to}: {}",
            got.len()
        );
    }
}

#[test]
fn loss_beside_an_answer_is_the_share_that_gets_it() {
    let pair = Pair::new();
    let _server = pair.serve();
    pair.apply("--ports 5432 --flows new --loss 10% --action reset --with seed=1").id();
    let refused = (0..100).filter(|_| pair.connect() == Met::Refused).count();
    assert!((1..25).contains(&refused), "{refused}");
}

#[test]
fn a_forgotten_loopback_is_named() {
    let pair = Pair::new();
    pair.apply("--ports 9000 --action reset -- true").assert_ends(4, "need --loopback");
    pair.exec("ip link set eth0 down");
    assert!(pair.apply("--ports 9000 --action reset").complaint().contains("--loopback"));
}

#[test]
fn a_delay_in_one_direction_can_choose_open_connections() {
    let pair = Pair::new();
    let _server = pair.serve();
    let mut open = crate::cut::traffic::OpenConnection::open(&pair.peer_target(), (Pair::V4, 5432).into());
    let applied = pair.apply("--ports 5432 --delay 4s --with only_open=true");
    assert!(!applied.err.contains("is open"), "{applied:?}");
    assert_eq!(
        (pair.connect(), open.send(), open.receive(Duration::from_secs(20))),
        (Met::Answer, Met::Silence, Met::Answer)
    );
    crate::command::revert(&applied.id());
}
