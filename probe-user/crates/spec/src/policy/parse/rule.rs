//! Refuses rules whose parts contradict each other.

use std::collections::HashMap;

use ipnet::IpNet;

use super::{ALL_ADDRESSES, MUST_HIT, cable, term::ReadList, word::At};
use crate::{
    document::{Problem, Problems, Reported, Span, Table},
    policy::{
        Action, Flows, LOOPBACK, Peer, Protocol, RejectWith, Role, Rule, except::EVERY_INTERFACE,
        terms::Draft,
    },
};

/// Returns whether the table says `must_hit = false`.
pub(super) fn may_be_idle(table: &Table<'_>) -> Result<bool, Reported> {
    match table.optional(MUST_HIT) {
        Some(value) => Ok(!value.boolean()?),
        None => Ok(false),
    }
}

/// Reads `all_addresses`. Its default differs between rules and topologies.
pub(super) fn all_addresses(table: &Table<'_>) -> Result<Option<bool>, Reported> {
    table.optional(ALL_ADDRESSES).map(|value| value.boolean()).transpose()
}

pub(super) fn set_all_addresses(rule: &mut Rule, all_addresses: Option<bool>) {
    rule.spares_further_addresses = all_addresses == Some(false);
    // A rule without peers has every address already.
    if all_addresses == Some(true) && !rule.terms.peers.is_empty() {
        rule.terms.add_all_addresses();
    }
}

/// Reports every contradiction within one rule.
pub(super) fn check(draft: &Draft, problems: &Problems) {
    protocol(draft, problems);
    portless(draft, problems);
    answer(draft, problems);
    data(draft, problems);
    chance(draft, problems);
    tracking(draft, problems);
    delay(draft, problems);
    cable::check(draft, problems);
    sockets(draft, problems);
    interfaces(draft, problems);
    own_traffic(draft, problems);
    everyone(draft, problems);
    repeated(&draft.ports, problems, |a, b| a.overlaps(*b), "these ports are named twice");
    repeated(&draft.peer_ports, problems, |a, b| a.overlaps(*b), "these ports are named twice");
    repeated_peers(draft, problems);
    repeated(&draft.interfaces, problems, |a, b| a == b, "this interface is named twice");
}

/// Reports terms that only TCP has.
fn protocol(draft: &Draft, problems: &Problems) {
    let Ok(protocol) = &draft.protocol else { return };
    if protocol.value == Protocol::Tcp {
        return;
    }
    let report = |message: &str, place, why: &str, help: &str| {
        let problem = Problem::new(message).at(place, why);
        let protocol = (protocol.span, format!("the protocol is {}", protocol.value));
        problems.report(problem.at(protocol.0, protocol.1).help(help));
    };
    if let Ok(action) = &draft.action
        && action.value == Action::Reset
    {
        report(
            "only TCP can be reset",
            action.span,
            "answers with a TCP RST",
            "choose protocol tcp, or action drop or reject",
        );
    }
    if let Ok(kind) = &draft.reject_with
        && kind.value == Some(RejectWith::TcpReset)
    {
        report(
            "only TCP can be reset",
            kind.span,
            "answers with a TCP RST",
            "choose protocol tcp, or leave `reject_with` out",
        );
    }
    if let Ok(narrowing) = &draft.narrowing
        && let Some(key) = narrowing.value.tcp_only()
    {
        report(
            &format!("`{key}` works only with TCP"),
            narrowing.span,
            "this rule",
            &format!("choose protocol tcp, or leave `{key}` out"),
        );
    }
    if let Ok(flows) = &draft.flows
        && flows.value != Flows::All
    {
        report(
            "`flows` works only with TCP",
            flows.span,
            "decided by TCP's flags, without connection tracking",
            "choose protocol tcp, or leave `flows` out",
        );
    }
}

/// Reports ports of a protocol that has none.
fn portless(draft: &Draft, problems: &Problems) {
    let Ok(protocol @ At { value: Protocol::Icmp | Protocol::Other, .. }) = &draft.protocol else { return };
    for ports in
        [&draft.ports, &draft.peer_ports].into_iter().flatten().filter(|ports| !ports.value.is_empty())
    {
        problems.report(
            Problem::new("only TCP and UDP have ports")
                .at(ports.span, "no packet can match these")
                .at(protocol.span, format!("the protocol is {}", protocol.value))
                .help("choose protocol tcp, udp or any, or leave the ports out"),
        );
    }
}

/// Reports `reject_with` in a rule that does not reject.
fn answer(draft: &Draft, problems: &Problems) {
    let (Ok(action), Ok(kind)) = (&draft.action, &draft.reject_with) else { return };
    if kind.value.is_some() && action.value != Action::Reject {
        problems.report(
            Problem::new("`reject_with` works only with the action reject")
                .at(kind.span, "how packets are answered")
                .at(action.span, format!("the action is {}", action.value))
                .help("choose action reject, or leave `reject_with` out"),
        );
    }
}

/// Returns whether the rule has `interfaces = ["*"]`.
fn is_on_every_interface(draft: &Draft) -> bool {
    draft.interfaces.as_ref().is_ok_and(|all| all.value.iter().any(|one| one.value == EVERY_INTERFACE))
}

/// Reports `corrupt` for any protocol: to change data, the datapath must know where they are.
fn data(draft: &Draft, problems: &Problems) {
    let (Ok(protocol), Ok(action)) = (&draft.protocol, &draft.action) else { return };
    if action.value == Action::Corrupt && !matches!(protocol.value, Protocol::Tcp | Protocol::Udp) {
        problems.report(
            Problem::new("only TCP and UDP packets can be corrupted")
                .at(action.span, "changes a bit of the data, and the checksum")
                .at(protocol.span, format!("the protocol is {}", protocol.value))
                .help("choose protocol tcp or udp"),
        );
    }
}

/// Reports a seed in a rule without random choices.
fn chance(draft: &Draft, problems: &Problems) {
    let Ok(narrowing) = &draft.narrowing else { return };
    let jitters = draft.delay.as_ref().is_ok_and(|delay| delay.value.is_some_and(|delay| delay.has_jitter()));
    if narrowing.value.seed.is_some() && narrowing.value.probability.is_none() && !jitters {
        problems.report(
            Problem::new("a `seed` without a `probability`")
                .at(narrowing.span, "this rule makes no random choice")
                .help("add probability = 0.5, or leave `seed` out"),
        );
    }
}

/// Reports a rule that hits only forgotten connections, and only their first packet.
fn tracking(draft: &Draft, problems: &Problems) {
    let (Ok(narrowing), Ok(flows)) = (&draft.narrowing, &draft.flows) else { return };
    if narrowing.value.tracks_connections() && flows.value == Flows::New {
        problems.report(
            Problem::new("a rule that can never match")
                .at(narrowing.span, "`only_open` and `idle` let new connections begin")
                .at(flows.span, "only attempts to connect")
                .help("leave `flows` out"),
        );
    }
}

/// Reports a delay without a length, and a length without a delay.
fn delay(draft: &Draft, problems: &Problems) {
    let (Ok(action), Ok(delay)) = (&draft.action, &draft.delay) else { return };
    let throttles = delay.value.is_some_and(|it| it.throttle.is_some());
    match (action.value, delay.value) {
        (Action::Throttle, _) if throttles => {}
        (Action::Throttle, _) => {
            problems.report(
                Problem::new("the action `throttle` needs a rate")
                    .at(action.span, "says that packets wait, but not for what")
                    .help("add rate = \"1Mbit\""),
            );
        }
        (other, _) if throttles => {
            problems.report(
                Problem::new("`rate` works only with the action throttle")
                    .at(delay.span, "the bandwidth")
                    .at(action.span, format!("the action is {other}"))
                    .help("choose action throttle; `above_rate` lets another action hit the packets above a rate"),
            );
        }
        (Action::Delay, None) => {
            problems.report(
                Problem::new("the action `delay` needs a time")
                    .at(action.span, "says that packets are delayed, but not by how much")
                    .help("add delay = \"100ms\", or delay = { time = \"100ms\", jitter = \"20ms\" }"),
            );
        }
        (other, Some(_)) if other != Action::Delay => {
            problems.report(
                Problem::new("`delay` works only with the action delay")
                    .at(delay.span, "how long packets are delayed")
                    .at(action.span, format!("the action is {other}"))
                    .help("choose action delay, or leave `delay` out"),
            );
        }
        _ => {}
    }
}

/// Reports `close_sockets` in a rule that does not stop all packets of a connection.
fn sockets(draft: &Draft, problems: &Problems) {
    let Ok(close) = draft.close_sockets.as_ref() else { return };
    if !close.value {
        return;
    }
    let report = |message: &str, place, why: &str, help: &str| {
        let problem = Problem::new(message).at(place, why).at(close.span, "closes open TCP connections");
        problems.report(problem.help(help));
    };
    if let Ok(protocol) = &draft.protocol
        && !matches!(protocol.value, Protocol::Tcp | Protocol::Any)
    {
        report(
            "only TCP has connections to close",
            protocol.span,
            &format!("the protocol is {}", protocol.value),
            "choose protocol tcp or any, or leave `close_sockets` out",
        );
    }
    if let Ok(action) = &draft.action
        && !action.value.stops()
    {
        report(
            "`close_sockets` works only with rules that stop packets",
            action.span,
            "lets packets pass",
            "choose action drop, reject or reset, or leave `close_sockets` out",
        );
    }
    if let Ok(flows) = &draft.flows
        && flows.value == Flows::New
    {
        report(
            "the rule matches no open connection, so none can be closed",
            flows.span,
            "leaves open connections alone",
            "leave `flows` out: then open connections are closed, and new ones cannot be made",
        );
    }
    if let Ok(narrowing) = &draft.narrowing
        && let Some(key) = narrowing.value.of_own_packets().given().first()
    {
        report(
            &format!("`{key}` selects a part of the traffic, but `close_sockets` closes all its connections"),
            narrowing.span,
            "this rule",
            &format!("leave `{key}` out, or `close_sockets`"),
        );
    }
}

/// Reports `interfaces` that name `lo` without `loopback`, or leave it out with `loopback`.
fn interfaces(draft: &Draft, problems: &Problems) {
    let (Ok(loopback), Ok(interfaces)) = (&draft.loopback, &draft.interfaces) else { return };
    if interfaces.value.is_empty() || is_on_every_interface(draft) {
        return;
    }
    let lo = interfaces.value.iter().find(|interface| interface.value == "lo");
    let problem = match (loopback.value, lo) {
        (true, None) => Problem::new("`loopback` is true, but `interfaces` leaves `lo` out")
            .at(interfaces.span, "`lo` is not among these")
            .at(loopback.span, "includes packets on `lo`")
            .help("add \"lo\" to the interfaces, or leave `loopback` out"),
        (false, Some(lo)) => Problem::new("`interfaces` names `lo`, but `loopback` is not true")
            .at(lo.span, "what the node sends to itself")
            .help("set loopback = true as well, or leave \"lo\" out"),
        _ => return,
    };
    problems.report(problem);
}

/// Reports peers that the rule can never meet: on `lo` a node meets only itself, elsewhere only others.
fn own_traffic(draft: &Draft, problems: &Problems) {
    let (Ok(node), Ok(loopback), Ok(peers)) = (&draft.node, &draft.loopback, &draft.peers) else { return };
    if loopback.value {
        let others_only = !peers.value.is_empty()
            && peers.value.iter().all(|who| surely_another(&node.value, who.value.as_ref()));
        if others_only {
            problems.report(
                Problem::new("`loopback` is true, but none of the peers can send on `lo`")
                    .at(peers.span, format!("none of these is {} itself", node.value))
                    .at(loopback.span, "covers only what the node sends to itself")
                    .help(format!(
                        "add \"{}\" or \"127.0.0.0/8\" to the peers, or leave `loopback` out; for nodes that share a host, leave `peers` out instead",
                        node.value
                    )),
            );
        }
        return;
    }
    if is_on_every_interface(draft) {
        return;
    }
    for who in &peers.value {
        let why = match &who.value {
            Some(Peer::Node(peer)) if one_and_the_same(&node.value, peer) => "this is the node itself",
            Some(Peer::Prefix(prefix)) if LOOPBACK.iter().any(|own| own.contains(prefix)) => {
                "never seen outside of `lo`"
            }
            _ => continue,
        };
        problems.report(
            Problem::new("a peer that the rule can never match")
                .at(who.span, why)
                .help("for what the node sends to itself, set loopback = true"),
        );
    }
}

fn everyone(draft: &Draft, problems: &Problems) {
    let Ok(peers) = &draft.peers else { return };
    if let Some(everyone) = peers.value.iter().find(|who| who.value.is_none())
        && peers.value.len() > 1
    {
        problems.report(
            Problem::new("`*` already includes the other peers")
                .at(everyone.span, "every address, in the cluster or not")
                .help("leave the others out, or `*`"),
        );
    }
}

fn repeated<T>(list: &ReadList<T>, problems: &Problems, overlap: fn(&T, &T) -> bool, message: &str) {
    let Ok(list) = list else { return };
    for (index, later) in list.value.iter().enumerate() {
        let earlier = list.value[..index].iter().find(|earlier| overlap(&earlier.value, &later.value));
        if let Some(earlier) = earlier {
            problems.report(twice(message, later.span, earlier.span));
        }
    }
}

/// Reports peers that are named twice. There may be very many, so they are sorted: a prefix comes right before those that it contains.
fn repeated_peers(draft: &Draft, problems: &Problems) {
    let Ok(peers) = &draft.peers else { return };
    let (mut prefixes, mut others) = (Vec::new(), HashMap::new());
    let mut repeated = Vec::new();
    for At { value, span } in &peers.value {
        if let Some(Peer::Prefix(prefix)) = value {
            prefixes.push((*prefix, *span));
            continue;
        }
        let first = *others.entry(value).or_insert(*span);
        if first != *span {
            repeated.push((*span, first));
        }
    }
    prefixes.sort_unstable();
    let mut widest = None;
    for (prefix, span) in prefixes {
        match widest {
            Some((wider, place)) if IpNet::contains(&wider, &prefix) => {
                repeated.push((span.max(place), span.min(place)));
            }
            _ => widest = Some((prefix, span)),
        }
    }
    repeated.sort_unstable();
    repeated.dedup_by_key(|(later, _)| *later);
    for (later, first) in repeated {
        problems.report(twice("this peer is named twice", later, first));
    }
}

fn twice(message: &str, later: Span, earlier: Span) -> Problem {
    Problem::new(message).at(later, "here again").at(earlier, "first here").help("name each only once")
}

/// Returns whether the peer is never one of the rule's own nodes, whatever the cluster's roles are.
fn surely_another(node: &Role, peer: Option<&Peer>) -> bool {
    use Role::{AnyReplica, Leader, Name, NthReplica, OtherReplica, Replica, Sync};
    let Some(Peer::Node(peer)) = peer else { return false };
    match (node, peer) {
        (Leader, Replica | AnyReplica | OtherReplica | NthReplica(_) | Sync)
        | (Replica | AnyReplica | OtherReplica | NthReplica(_) | Sync, Leader)
        | (AnyReplica, OtherReplica) => true,
        (NthReplica(node), NthReplica(peer)) => node != peer,
        (Name(node), Name(peer)) => node != peer,
        _ => false,
    }
}

/// Returns whether both always mean the same node, whatever the cluster's roles are.
fn one_and_the_same(node: &Role, peer: &Role) -> bool {
    node == peer && matches!(node, Role::Leader | Role::LeaderOf(_) | Role::Name(_))
}
