//! Tests that clients meet the same under a cut as under the same rule of iptables, in an identical pair of namespaces.

use std::{
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    time::{Duration, Instant},
};

use netsplit_cut::cut::Guard;
use netsplit_protocol::cut::{BackendChoice, CutRequest, TcFlavour};
use netsplit_spec::policy::{Action, PlannedRule, Protocol};

use crate::{
    cut::traffic::{Met, OpenConnection, datagram, new_connection, udp_echo},
    harness::{Pair, at_once, cut, poll_until, request, rule},
};

/// The program that enforces the rule.
#[derive(Clone, Copy, Debug)]
enum By {
    Iptables,
    Netsplit(BackendChoice, TcFlavour),
}

const BACKENDS: [By; 5] = [
    By::Netsplit(BackendChoice::Xdp, TcFlavour::Auto),
    By::Netsplit(BackendChoice::Tc, TcFlavour::Tcx),
    By::Netsplit(BackendChoice::Tc, TcFlavour::Clsact),
    By::Netsplit(BackendChoice::Auto, TcFlavour::Auto),
    By::Netsplit(BackendChoice::Nft, TcFlavour::Auto),
];

/// The paths from a client to the node. Each has a name, whether the client is in the peer or in the node itself, and the
/// address to which the client connects.
const PATHS: [(&str, bool, IpAddr); 6] = [
    ("over the wire, IPv4", true, Pair::V4),
    ("over the wire, IPv6", true, Pair::V6),
    ("from the node to its own IPv4 address", false, Pair::V4),
    ("from the node to its own IPv6 address", false, Pair::V6),
    ("from the node to 127.0.0.1", false, IpAddr::V4(Ipv4Addr::LOCALHOST)),
    ("from the node to ::1", false, IpAddr::V6(Ipv6Addr::LOCALHOST)),
];

impl By {
    /// Cuts the node off. If there is a guard, it ends the cut.
    fn cut(self, pair: &Pair, protocol: Protocol, action: Action) -> Option<Guard> {
        match self {
            Self::Netsplit(choice, flavour) => {
                let rules = vec![PlannedRule { protocol, action, ..rule() }];
                Some(cut(&CutRequest { choice, flavour, ..request(pair.node_target(), rules) }))
            }
            Self::Iptables => {
                iptables(pair, "-A", protocol, action);
                None
            }
        }
    }
}

fn uncut(pair: &Pair, protocol: Protocol, action: Action, guard: Option<Guard>) {
    match guard {
        Some(guard) => drop(guard.revert().unwrap()),
        None => iptables(pair, "-D", protocol, action),
    }
}

fn iptables(pair: &Pair, verb: &str, protocol: Protocol, action: Action) {
    let protocol = if protocol == Protocol::Udp { "udp" } else { "tcp" };
    let target = match action {
        Action::Drop => "DROP",
        Action::Reject => "REJECT",
        Action::Reset => "REJECT --reject-with tcp-reset",
        _ => unreachable!("iptables has no such target"),
    };
    for tables in ["iptables", "ip6tables"] {
        pair.exec(&format!("{tables} {verb} INPUT -p {protocol} --dport 5432 -j {target}"));
    }
}

/// What happened on one path.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Story {
    path: &'static str,
    new: Met,
    open: Met,
    open_after_revert: Met,
}

fn tcp_stories(by: By, action: Action) -> (Vec<Story>, Vec<Duration>) {
    let pair = Pair::new();
    let _server = pair.serve();
    let client = |over_the_wire| if over_the_wire { pair.peer_target() } else { pair.node_target() };
    let mut open: Vec<_> = PATHS
        .iter()
        .map(|&(_, wire, address)| OpenConnection::open(&client(wire), SocketAddr::new(address, 5432)))
        .collect();

    let guard = by.cut(&pair, Protocol::Tcp, action);
    let met = at_once(PATHS.iter().zip(&mut open), |(&(_, wire, address), open)| {
        let begun = Instant::now();
        let new = new_connection(&client(wire), SocketAddr::new(address, 5432));
        (new, begun.elapsed(), open.send())
    });
    uncut(&pair, Protocol::Tcp, action, guard);

    let mut took = Vec::new();
    let stories = PATHS
        .iter()
        .zip(met)
        .zip(&mut open)
        .map(|((&(path, ..), (new, time, met)), open)| {
            took.push(time);
            // The kernel sends unanswered data again, a few seconds later at most.
            let after = if met == Met::Answer { open.send() } else { open.receive(Duration::from_secs(8)) };
            Story { path, new, open: met, open_after_revert: after }
        })
        .collect();
    if matches!(by, By::Netsplit(..)) {
        assert_eq!(pair.traces(), Vec::<String>::new(), "{by:?}");
    }
    (stories, took)
}

/// Checks that every backend gives the same result as iptables, and returns that result. All of them run at once.
fn each_backend_beside_iptables<T: Send + PartialEq + std::fmt::Debug>(
    stories: impl Fn(By) -> T + Sync,
) -> T {
    let mut results = at_once([By::Iptables].into_iter().chain(BACKENDS), stories);
    let reference = results.remove(0);
    for (by, ours) in BACKENDS.iter().zip(results) {
        assert_eq!(ours, reference, "{by:?} on the left, iptables on the right");
    }
    reference
}

#[test]
fn a_dropped_client_waits_as_under_iptables() {
    let stories = each_backend_beside_iptables(|by| tcp_stories(by, Action::Drop).0);
    for story in stories {
        assert_eq!((story.new, story.open), (Met::Silence, Met::Silence), "{story:?}");
        assert_eq!(story.open_after_revert, Met::Answer, "{story:?}");
    }
}

#[test]
fn a_rejected_client_is_refused_as_under_iptables() {
    let stories = each_backend_beside_iptables(|by| tcp_stories(by, Action::Reject).0);
    for story in stories {
        assert_eq!(story.new, Met::Refused, "{story:?}");
        assert_eq!(story.open, Met::SilenceWithReason(libc::ECONNREFUSED), "{story:?}");
        assert_eq!(story.open_after_revert, Met::Answer, "{story:?}");
    }
}

#[test]
fn a_reset_client_is_reset_as_under_iptables() {
    let stories = each_backend_beside_iptables(|by| {
        let (stories, took) = tcp_stories(by, Action::Reset);
        // The client is reset at once, not at its second attempt a second later.
        assert!(took.iter().all(|took| *took < Duration::from_millis(900)), "{by:?}: {took:?}");
        stories
    });
    for story in stories {
        assert_eq!((story.new, story.open), (Met::Refused, Met::Reset), "{story:?}");
    }
}

fn udp_stories(by: By, action: Action) -> Vec<(&'static str, Met)> {
    let pair = Pair::new();
    let _server = udp_echo(&pair.node_target(), (Ipv6Addr::UNSPECIFIED, 5432));
    let probe = |wire, address| {
        let client = if wire { pair.peer_target() } else { pair.node_target() };
        datagram(&client, SocketAddr::new(address, 5432))
    };
    for (path, wire, address) in PATHS {
        poll_until(path, Duration::from_secs(30), || probe(wire, address) == Met::Answer);
    }
    let guard = by.cut(&pair, Protocol::Udp, action);
    let stories = PATHS.iter().map(|&(path, wire, address)| (path, probe(wire, address))).collect();
    uncut(&pair, Protocol::Udp, action, guard);
    for (path, wire, address) in PATHS {
        // A busy machine may lose one datagram, which is not sent again.
        let answered = || probe(wire, address) == Met::Answer;
        poll_until(&format!("{by:?}, {path}: an answer after the revert"), Duration::from_secs(30), answered);
    }
    stories
}

#[test]
fn a_dropped_datagram_meets_silence_as_under_iptables() {
    for (path, met) in each_backend_beside_iptables(|by| udp_stories(by, Action::Drop)) {
        assert_eq!(met, Met::Silence, "{path}");
    }
}

#[test]
fn a_rejected_datagram_is_refused_as_under_iptables() {
    for (path, met) in each_backend_beside_iptables(|by| udp_stories(by, Action::Reject)) {
        assert_eq!(met, Met::Refused, "{path}");
    }
}
