//! Tests `close_sockets`: a cut ends the open connections that it concerns, at both ends, and no others.

use std::{
    io::{ErrorKind, Read, Write},
    net::{IpAddr, Ipv4Addr, Ipv6Addr, Shutdown, SocketAddr, SocketAddrV6, TcpListener, TcpStream},
    time::Duration,
};

use netsplit_cut::{
    backend::CutError,
    cut::{Guard, apply},
};
use netsplit_host::within;
use netsplit_protocol::cut::{BackendChoice, CutRequest};
use netsplit_spec::{
    cluster::Target,
    policy::{Action, Direction, PlannedRule, PortRange},
};

use crate::{
    command::revert,
    cut::traffic::index_of_eth0,
    harness::{Pair, at_once, cut, poll_until, request_by, rule, run},
};

const PORT: u16 = 5432;
const OTHER_PORT: u16 = 8008;

/// Long enough for a handshake on an emulated processor.
const CONNECTING: Duration = Duration::from_secs(10);

/// Much longer than a packet takes, but short enough to wait for a packet that never comes.
const PATIENCE: Duration = Duration::from_millis(700);

/// Returns a rule that drops TCP to port 5432 on arrival, and closes open sockets.
fn closing() -> PlannedRule {
    PlannedRule { close_sockets: true, loopback: false, ..rule() }
}

fn by(choice: BackendChoice, target: &Target, rule: PlannedRule) -> CutRequest {
    request_by(choice, target.clone(), vec![rule])
}

fn closed(guard: &Guard, target: &Target) -> u64 {
    guard.cut().unwrap().closed_sockets[&target.to_string()]
}

/// What one end of a connection meets while it waits for the other end.
#[derive(Debug, PartialEq, Eq)]
enum Met {
    /// Nothing. The connection still exists.
    Silence,
    Aborted,
    Reset,
    Other(String),
}

/// Listens on a port as soon as it is free. A process that another test is starting holds the sockets that were closed here,
/// until it runs its own program.
fn listen(target: &Target, bound: IpAddr, port: u16) -> TcpListener {
    let mut listener = None;
    poll_until("the port is free", Duration::from_secs(30), || {
        listener = within(target, || TcpListener::bind((bound, port))).unwrap().ok();
        listener.is_some()
    });
    listener.unwrap()
}

/// Both ends of a connection.
struct Connection {
    client: TcpStream,
    server: TcpStream,
}

impl Connection {
    /// Connects from one namespace to a server in another. The server listens on `bound` only until the connection is made.
    fn open(from: &Target, to: &Target, bound: IpAddr, address: SocketAddr) -> Self {
        Self::accepted(from, &listen(to, bound, address.port()), address)
    }

    fn accepted(from: &Target, listener: &TcpListener, address: SocketAddr) -> Self {
        let client = within(from, || TcpStream::connect_timeout(&address, CONNECTING)).unwrap();
        let client = client.unwrap_or_else(|error| panic!("{address}: {error}"));
        let (server, _) = listener.accept().unwrap();
        for end in [&client, &server] {
            end.set_read_timeout(Some(PATIENCE)).unwrap();
        }
        Self { client, server }
    }

    fn meets(&self) -> [Met; 2] {
        [&self.client, &self.server].map(|mut end| match end.read(&mut [0]) {
            Ok(bytes) => Met::Other(format!("{bytes} bytes")),
            Err(error) => match error.kind() {
                ErrorKind::WouldBlock | ErrorKind::TimedOut => Met::Silence,
                ErrorKind::ConnectionAborted => Met::Aborted,
                ErrorKind::ConnectionReset => Met::Reset,
                _ => Met::Other(error.to_string()),
            },
        })
    }

    /// Returns whether one of the ends already knows that the connection has ended.
    fn has_ended(&self) -> bool {
        [&self.client, &self.server].into_iter().any(|end| end.take_error().unwrap().is_some())
    }

    /// Returns whether bytes still go both ways.
    fn lives(&self) -> bool {
        [(&self.client, &self.server), (&self.server, &self.client)]
            .into_iter()
            .all(|(mut from, mut to)| from.write_all(b"x").is_ok() && to.read_exact(&mut [0]).is_ok())
    }
}

const ANY_V4: IpAddr = IpAddr::V4(Ipv4Addr::UNSPECIFIED);
const ANY: IpAddr = IpAddr::V6(Ipv6Addr::UNSPECIFIED);

#[test]
fn both_ends_of_an_open_connection_end_with_the_cut_and_others_live_on() {
    at_once(&[BackendChoice::Tc, BackendChoice::Xdp, BackendChoice::Nft], |&choice| {
        let pair = Pair::new();
        let (node, peer) = (pair.node_target(), pair.peer_target());
        // The last connection is IPv4 to a socket of IPv6.
        for (bound, address) in [(ANY_V4, Pair::V4), (ANY, Pair::V6), (ANY, Pair::V4)] {
            let listener = listen(&node, bound, PORT);
            let open = Connection::accepted(&peer, &listener, (address, PORT).into());
            let elsewhere = Connection::open(&peer, &node, bound, (address, OTHER_PORT).into());
            let guard = cut(&by(choice, &node, closing()));
            let case = format!("{choice:?} {bound} {address}");
            assert_eq!(closed(&guard, &node), 1, "{case}");
            assert_eq!(open.meets(), [Met::Reset, Met::Aborted], "{case}");
            assert!(elsewhere.lives(), "{case}");
            guard.revert().unwrap();
            assert!(Connection::accepted(&peer, &listener, (address, PORT).into()).lives(), "it listens on");
        }
        assert_eq!(pair.traces(), Vec::<String>::new());
    });
}

#[test]
fn the_peer_gets_no_reset_if_departures_are_cut() {
    at_once(&[BackendChoice::Tc, BackendChoice::Nft], |&choice| {
        let pair = Pair::new();
        let (node, peer) = (pair.node_target(), pair.peer_target());
        let both = PlannedRule { direction: Direction::Both, ..closing() };
        for address in [Pair::V4, Pair::V6] {
            let open = Connection::open(&peer, &node, ANY, (address, PORT).into());
            let guard = cut(&by(choice, &node, both.clone()));
            assert_eq!(closed(&guard, &node), 1);
            assert_eq!(open.meets(), [Met::Silence, Met::Aborted], "{choice:?} {address}");
            let hits = guard.revert().unwrap()[0].rules[0].packets;
            assert!(hits > 0, "the RST was cut, {choice:?} {address}");
        }
    });
}

#[test]
fn a_rule_closes_what_its_peers_ports_and_interfaces_say() {
    let pair = Pair::new();
    let (node, peer) = (pair.node_target(), pair.peer_target());
    let to_v4 = || Connection::open(&peer, &node, ANY, (Pair::V4, PORT).into());
    let to_v6 = || Connection::open(&peer, &node, ANY, (Pair::V6, PORT).into());
    // Here, the node is the client.
    let from_node = || Connection::open(&node, &peer, ANY, (Pair::PEER_V4, PORT).into());
    let on_lo = || Connection::open(&node, &node, ANY, (Ipv4Addr::LOCALHOST, PORT).into());
    let to_itself = || Connection::open(&node, &node, ANY, (Pair::V4, PORT).into());
    let peers = |prefix: &str| PlannedRule { peers: vec![prefix.parse().unwrap()], ..closing() };
    let theirs = PlannedRule { ports: vec![], peer_ports: closing().ports, ..closing() };
    let on = |interface: &str| PlannedRule {
        interfaces: vec![interface.to_owned()],
        loopback: interface == "lo",
        ..closing()
    };
    let everything = vec![PortRange { first: 1, last: u16::MAX }];
    // Each rule, which of the five connections it ends, and how many sockets it closes.
    for (rule, ends, sockets) in [
        (peers("10.99.0.2/32"), [true, false, false, false, false], 1),
        (peers("fd99::/64"), [false, true, false, false, false], 1),
        (theirs, [false, false, true, false, false], 1),
        (on("eth0"), [true, true, false, false, false], 2),
        (on("lo"), [false, false, false, true, true], 4),
        (PlannedRule { loopback: true, ..closing() }, [true, true, false, true, true], 6),
        (PlannedRule { ports: everything, ..closing() }, [true, true, true, false, false], 3),
    ] {
        let open = [to_v4(), to_v6(), from_node(), on_lo(), to_itself()];
        let guard = cut(&by(BackendChoice::Tc, &node, rule.clone()));
        let ended = open.each_ref().map(Connection::has_ended);
        assert_eq!(ended, ends, "{rule}");
        assert_eq!(closed(&guard, &node), sockets, "{rule}");
        guard.revert().unwrap();
        let lives = open.each_ref().map(Connection::lives);
        assert_eq!(lives, ends.map(|ends| !ends), "{rule}");
    }
}

#[test]
fn a_connection_between_link_local_addresses_ends_too() {
    let pair = Pair::new();
    let (node, peer) = (pair.node_target(), pair.peer_target());
    for (namespace, address) in [(&pair.node, "fe80::1/64"), (&pair.peer, "fe80::2/64")] {
        run("ip", &["-n", namespace, "addr", "add", address, "dev", "eth0", "nodad"]);
    }
    let index = index_of_eth0(&peer);
    let address = SocketAddrV6::new("fe80::1".parse().unwrap(), PORT, 0, index);
    for (interface, sockets) in [("lo", 0), ("eth0", 1)] {
        let open = Connection::open(&peer, &node, ANY, address.into());
        let on = PlannedRule {
            interfaces: vec![interface.to_owned()],
            loopback: interface == "lo",
            peers: vec!["fe80::/10".parse().unwrap()],
            ..closing()
        };
        let guard = cut(&by(BackendChoice::Tc, &node, on));
        assert_eq!(closed(&guard, &node), sockets, "{interface}");
        assert_eq!(open.has_ended(), sockets > 0, "{interface}");
    }
}

#[test]
fn many_sockets_are_closed_and_counted() {
    const MANY: usize = 150;
    let pair = Pair::new();
    let (node, peer) = (pair.node_target(), pair.peer_target());
    let listener = listen(&node, ANY, PORT);
    let addresses = [Pair::V4, Pair::V6].into_iter().cycle().take(MANY);
    let open: Vec<_> =
        addresses.map(|address| Connection::accepted(&peer, &listener, (address, PORT).into())).collect();
    let guard = cut(&by(BackendChoice::Tc, &node, closing()));
    assert_eq!(closed(&guard, &node), MANY as u64);
    for connection in &open {
        assert_eq!(connection.meets(), [Met::Reset, Met::Aborted]);
    }
}

#[test]
fn half_closed_connections_end_with_the_cut_and_closed_ones_do_not() {
    let pair = Pair::new();
    let (node, peer) = (pair.node_target(), pair.peer_target());
    let open = || Connection::open(&peer, &node, ANY, (Pair::V4, PORT).into());
    let (half, whole) = (open(), open());
    half.server.shutdown(Shutdown::Write).unwrap();
    // The socket waits for the peer to close, and no process holds it.
    drop(whole.server);
    poll_until("the peer hears of it", CONNECTING, || matches!((&whole.client).read(&mut [0]), Ok(0)));
    let guard = cut(&by(BackendChoice::Tc, &node, closing()));
    assert_eq!(closed(&guard, &node), 1);
    assert_eq!(
        half.server.take_error().unwrap().map(|error| error.kind()),
        Some(ErrorKind::ConnectionAborted)
    );
}

#[test]
fn a_socket_of_a_protected_address_is_not_closed() {
    let pair = Pair::new();
    let (node, peer) = (pair.node_target(), pair.peer_target());
    let open = Connection::open(&peer, &node, ANY, (Pair::V4, PORT).into());
    let mut asked = by(BackendChoice::Tc, &node, PlannedRule { action: Action::Reset, ..closing() });
    asked.protect = vec!["10.99.0.2".parse().unwrap()];
    assert!(matches!(apply(&asked), Err(CutError::Protected { .. })));
    assert!(open.lives());
}

#[test]
fn the_command_line_closes_sockets_and_says_how_many() {
    let pair = Pair::new();
    let (node, peer) = (pair.node_target(), pair.peer_target());
    let on = node.to_string();
    let rule = "--ports 5432 --action drop --close-sockets --for 30s";
    let open = Connection::open(&peer, &node, ANY, (Pair::V4, PORT).into());
    let applied = pair.apply(rule);
    assert!(applied.complaint().contains(&format!("{on}: 1 socket closed")), "{applied:?}");
    assert_eq!(open.meets(), [Met::Reset, Met::Aborted]);
    revert(&applied.id());

    let said = pair.apply(&format!("{rule} --format json")).json();
    assert_eq!(said["closed_sockets"], serde_json::json!({ on.as_str(): 0 }), "{said:#}");
    assert_eq!(said["nodes"][0]["rules"][0]["rule"]["close_sockets"], true, "{said:#}");
    revert(said["id"].as_str().unwrap());

    pair.apply(&format!("{rule} --with probability=0.5")).assert_ends(2, "closes all its connections");
    assert_eq!(pair.traces(), Vec::<String>::new());
}
