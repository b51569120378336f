//! Tests that delays and throttles pass on whole datagrams and single segments, as a link does.

use std::{
    io::{Read, Write},
    net::TcpStream,
    time::{Duration, Instant},
};

use netsplit_host::within;

use crate::{
    cut::{
        adding_up::hits,
        traffic::{NODE, listen, udp_socket, uninterrupted},
    },
    harness::{Pair, at_once, poll_until},
};

const PATIENCE: Option<Duration> = Some(Duration::from_secs(30));

#[test]
fn all_fragments_of_a_datagram_are_late_and_those_of_other_ports_are_not() {
    at_once([Pair::V4, Pair::V6], |to| {
        let pair = Pair::new();
        let ids = [(); 2].map(|()| pair.apply("--protocol udp --ports 5432 --delay 300ms").id());
        let server = udp_socket(&pair.node_target(), (to, 5432));
        server.set_read_timeout(PATIENCE).unwrap();
        rustix::net::sockopt::set_socket_recv_buffer_size_force(&server, 4 << 20).unwrap();
        let client = udp_socket(&pair.peer_target(), "[::]:0");
        // Each has six fragments. The receiver gives a datagram up after 64 fragments of others.
        for port in [[9; 5].as_slice(), &[5432; 30]].concat() {
            client.send_to(&[0; 8000], (to, port)).unwrap();
        }
        for _ in 0..30 {
            assert_eq!(uninterrupted(|| server.recv(&mut [0; 9000])).unwrap(), 8000, "{to}");
        }
        assert_eq!(ids.map(|id| hits(&id)), [[180], [180]], "{to}");
    });
}

#[test]
fn a_throttle_sends_the_segments_of_a_large_packet_one_by_one() {
    at_once([(false, Pair::V4), (true, Pair::V4), (true, Pair::V6)], |(is_on_lo, to)| {
        let pair = Pair::new();
        let listener = listen(&pair.node_target(), (to, 5432));
        let sender = if is_on_lo { pair.node_target() } else { pair.peer_target() };
        let mut client = within(&sender, || TcpStream::connect((to, 5432))).unwrap().unwrap();
        let (mut server, _) = listener.accept().unwrap();
        server.set_read_timeout(PATIENCE).unwrap();
        pair.apply("--ports 5432 --loopback --rate 8kbit --with queue=8s").id();
        // The stack sends these five segments in one piece. Each takes 1.5 s.
        let (sent, mut received): (Vec<u8>, _) = ((0..=250).cycle().take(7000).collect(), vec![0; 7000]);
        client.write_all(&sent).unwrap();
        let first = uninterrupted(|| server.read(&mut received)).unwrap();
        assert!(first < 5000, "{first} bytes came at once, on lo: {is_on_lo}");
        server.read_exact(&mut received[first..]).unwrap();
        assert_eq!(received, sent);
    });
}

#[test]
fn delay_loss_and_rate_add_up_in_one_command() {
    let pair = Pair::new();
    let id = pair
        .apply("--protocol udp --ports 5432 --delay 300ms --loss 50% --rate 800kbit --with queue=5s")
        .id();
    let (server, client) = pair.udp_sockets();
    server.set_read_timeout(PATIENCE).unwrap();
    let began = Instant::now();
    // Each takes 10 ms.
    for _ in 0..100 {
        client.send_to(&[0; 972], NODE).unwrap();
    }
    poll_until("all have met a rule", Duration::from_secs(30), || hits(&id).iter().sum::<u64>() == 100);
    let [lost, held] = hits(&id)[..] else { panic!("two rules") };
    assert!((15..=85).contains(&lost), "{lost} lost, {held} held");
    for number in 1..=held {
        uninterrupted(|| server.recv(&mut [0])).unwrap();
        assert!(began.elapsed() >= Duration::from_millis(300 + 10 * number));
    }
}
