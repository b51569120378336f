//! SSH sessions: a cut may not end the session in which the command runs, unless the operator allows it. If a cut ends
//! sessions of other users, netsplit warns.
//!
//! The operator's SSH session is the only part of the controller's path that uses a network. netsplit enters namespaces
//! with `setns(2)`, and the datapath is in pinned maps, so neither a revert nor the end of a lease needs a packet. The
//! observers' connections to PostgreSQL, Patroni and the DCS are not protected: a run is meant to see what they can no
//! longer reach, and a refusal would affect nearly every scenario of a lab.

use std::net::SocketAddr;

use probe_ebpf::abi::{Carries, Way};

use super::{
    protect::tables,
    sockets,
    ssh::{Connections, SshSession, other_sessions, own_sessions},
    tunnel,
};
use crate::backend::{CutError, warnings::warn_once};
use netsplit_host::{namespace_of, within};
use netsplit_spec::{
    policy::{NodePlan, Plan, PlannedRule},
    proof::DoubtKind,
    tables::{PacketContext, PacketQuery, Tables},
};

/// Refuses a plan that would cut the SSH session in which this process runs, or the next login from there, unless `cut_own_session` is set. Returns
/// the connections that it read.
pub(super) fn check(plan: &Plan, cut_own_session: bool) -> Result<Connections, CutError> {
    let mut connections = Connections::default();
    let own = own_sessions(&mut connections);
    judge(plan, &own, cut_own_session, warn)?;
    for session in own.iter().filter(|session| !cut_own_session && session.namespace.is_some()) {
        let client = session.client.ip().to_canonical();
        for node in plan.nodes.iter().filter(|node| namespace_of(&node.target) == session.namespace) {
            tunnel::check(node, client.into(), &format!("the SSH client {client}"), |rule, end, packets| {
                CutError::OwnSession { rule, packet: format!("{packets}, by way of {end}") }
            })?;
        }
    }
    Ok(connections)
}

/// Refuses rules that would cut one of these connections to their node. Each is the client's and the server's end.
pub(super) fn check_connections(
    node: &NodePlan,
    connections: &[(SocketAddr, SocketAddr)],
) -> Result<(), CutError> {
    if connections.is_empty() {
        return Ok(());
    }
    let tables = tables(node)?;
    let cut = connections.iter().find_map(|&(client, server)| would_cut(node, &tables, client, server));
    cut.map_or(Ok(()), |(rule, packet)| Err(CutError::OwnSession { rule, packet }))
}

/// Warns if a plan in force cuts another user's session. It never refuses a cut, so it runs after the cut is in force.
pub(super) fn tell_of_others(plan: &Plan, mut connections: Connections) {
    let nodes = plan.nodes.iter().filter(|node| may_cut_a_connection(node));
    let namespaces: Vec<_> = nodes.filter_map(|node| namespace_of(&node.target)).collect();
    if namespaces.is_empty() {
        return;
    }
    let others = other_sessions(&mut connections, &namespaces);
    // Only compiling the plan can fail, and it has succeeded before.
    let _ = judge(plan, &others, true, warn);
}

/// Returns `false` if the rules spare each open connection of a node. The search for sessions reads every process, so it needs a reason.
fn may_cut_a_connection(node: &NodePlan) -> bool {
    let Ok(Ok(all)) = within(&node.target, sockets::ends_of_connections) else { return true };
    if all.is_empty() {
        return false;
    }
    let Ok(tables) = tables(node) else { return true };
    all.into_iter().any(|(own, peer)| would_cut(node, &tables, peer, own).is_some())
}

fn warn(what: String) {
    warn_once(&DoubtKind::CutsAccess.saying(what));
}

fn judge(
    plan: &Plan,
    sessions: &[SshSession],
    cut_own_session: bool,
    mut warn: impl FnMut(String),
) -> Result<(), CutError> {
    if sessions.is_empty() {
        return Ok(());
    }
    for node in &plan.nodes {
        let Some(namespace) = namespace_of(&node.target) else { continue };
        let mut theirs = sessions.iter().filter(|session| session.namespace == Some(namespace)).peekable();
        if theirs.peek().is_none() {
            continue;
        }
        let tables = tables(node)?;
        for session in theirs {
            let Some((rule, packet)) = would_cut(node, &tables, session.client, session.server) else {
                if session.own
                    && let Some(rule) = would_block_login(node, &tables, session.client, session.server)
                {
                    if !cut_own_session {
                        let packet = format!("tcp {} > {} syn", session.client, session.server);
                        return Err(CutError::OwnSession { rule, packet });
                    }
                    warn(format!(
                        "rule {rule} can block new SSH connections from {}; `revert` then needs a session that is already open, or else the cut \
                         lasts until its time limit",
                        session.client.ip()
                    ));
                }
                continue;
            };
            if session.own && !cut_own_session {
                return Err(CutError::OwnSession { rule, packet });
            }
            let which =
                if session.own { "the SSH session that this command runs in" } else { "another SSH session" };
            warn(format!("rule {rule} cuts {which}, `{packet}`"));
        }
    }
    Ok(())
}

/// Returns the rule that would end the session, counted from 1, and a packet that matches it in the compiled tables.
fn would_cut(
    node: &NodePlan,
    tables: &Tables,
    client: SocketAddr,
    server: SocketAddr,
) -> Option<(usize, String)> {
    for (way, from, to) in [(Way::Ingress, client, server), (Way::Egress, server, client)] {
        if let Some(rule) = rule_for(node, tables, &segment(way, Carries::TcpEstablished, client, server)) {
            return Some((rule.origin + 1, format!("tcp {from} > {to} ack")));
        }
    }
    None
}

/// Returns the rule that would keep the client from connecting again, counted from 1.
fn would_block_login(
    node: &NodePlan,
    tables: &Tables,
    client: SocketAddr,
    server: SocketAddr,
) -> Option<usize> {
    let rule = rule_for(node, tables, &segment(Way::Ingress, Carries::TcpNew, client, server))?;
    rule.action.stops().then_some(rule.origin + 1)
}

fn segment(way: Way, carries: Carries, client: SocketAddr, server: SocketAddr) -> PacketQuery {
    let loopback = client.ip().is_loopback() || client.ip() == server.ip();
    PacketQuery {
        context: PacketContext {
            way,
            peer: client.ip(),
            own: Some(server.ip()),
            loopback,
            narrowed_hit: true,
        },
        carries,
        ports: Some((server.port(), client.port())),
    }
}

fn rule_for<'n>(node: &'n NodePlan, tables: &Tables, segment: &PacketQuery) -> Option<&'n PlannedRule> {
    let place = tables.ruleset.entries[tables.answer(segment)?].counter;
    node.rules.get(place as usize)
}

#[cfg(test)]
mod tests {
    use super::{super::ssh::parse, *};
    use netsplit_spec::{
        cluster::Target,
        policy::{Action, Direction, Flows, PortRange},
    };

    fn plan(rule: PlannedRule, target: Target) -> Plan {
        let node = NodePlan { node: target.to_string(), target, rules: vec![rule] };
        Plan { description: String::new(), nodes: vec![node] }
    }

    fn rule(direction: Direction, ports: &[u16], peers: &[&str]) -> PlannedRule {
        PlannedRule {
            direction,
            ports: ports.iter().map(|&port| PortRange { first: port, last: port }).collect(),
            peers: peers.iter().map(|peer| peer.parse().unwrap()).collect(),
            loopback: false,
            ..PlannedRule::sample()
        }
    }

    #[test]
    fn sessions_are_searched_only_if_a_rule_meets_an_open_connection() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let plan = plan(
            PlannedRule { loopback: true, ..rule(Direction::In, &[address.port()], &[]) },
            Target::Local,
        );
        assert!(!may_cut_a_connection(&plan.nodes[0]));
        let _ends = (std::net::TcpStream::connect(address).unwrap(), listener.accept().unwrap());
        assert!(may_cut_a_connection(&plan.nodes[0]));
    }

    #[test]
    fn a_cut_of_the_own_session_is_refused_with_the_packet() {
        let session = parse("203.0.113.7 50000 192.0.2.1 22").unwrap();
        for (rule, target, packet) in [
            (rule(Direction::In, &[22], &[]), Target::Local, Some("203.0.113.7:50000 > 192.0.2.1:22")),
            (rule(Direction::In, &[], &["203.0.113.0/24"]), Target::Local, Some("203.0.113.7:50000 > ")),
            (rule(Direction::Out, &[22], &[]), Target::Local, Some("192.0.2.1:22 > 203.0.113.7:50000")),
            (rule(Direction::In, &[5432], &[]), Target::Local, None),
            (rule(Direction::In, &[22], &["198.51.100.0/24"]), Target::Local, None),
            (rule(Direction::In, &[22], &[]), Target::Netns("there is none of this name".into()), None),
        ] {
            let plan = plan(rule, target);
            match (judge(&plan, &[session], false, |warning| panic!("{warning}")), packet) {
                (Err(CutError::OwnSession { rule: 1, packet: met }), Some(packet)) => {
                    assert!(met.contains(packet), "{met}");
                }
                (Ok(()), None) => {}
                other => panic!("{other:?} {plan:?}"),
            }
        }
    }

    #[test]
    fn a_cut_of_only_new_connections_is_refused_if_the_operator_cannot_log_in_again() {
        let own = parse("203.0.113.7 50000 192.0.2.1 22").unwrap();
        let other = SshSession { own: false, ..own };
        for (session, rule, blocks) in [
            (own, rule(Direction::In, &[22], &[]), true),
            (own, rule(Direction::In, &[5432], &[]), false),
            (own, rule(Direction::Out, &[22], &[]), false),
            (own, PlannedRule { action: Action::Duplicate, ..rule(Direction::In, &[22], &[]) }, false),
            (other, rule(Direction::In, &[22], &[]), false),
        ] {
            let plan = plan(PlannedRule { flows: Flows::New, ..rule }, Target::Local);
            let judged = judge(&plan, &[session], false, |warning| panic!("{warning}"));
            assert_eq!(matches!(judged, Err(CutError::OwnSession { rule: 1, .. })), blocks, "{plan:?}");
            let mut warnings = Vec::new();
            judge(&plan, &[session], true, |warning| warnings.push(warning)).unwrap();
            assert_eq!(warnings.len(), usize::from(blocks), "{plan:?}");
            assert!(
                warnings
                    .iter()
                    .all(|it| it.starts_with("rule 1 can block new SSH connections from 203.0.113.7;"))
            );
        }
    }

    #[test]
    fn a_cut_of_another_session_is_reported_and_so_is_one_that_was_asked_for() {
        let own = parse("203.0.113.7 50000 192.0.2.1 22").unwrap();
        let other = SshSession { client: "203.0.113.8:50000".parse().unwrap(), own: false, ..own };
        let plan = plan(rule(Direction::In, &[22], &[]), Target::Local);
        for (session, may, words) in [
            (other, false, "another SSH session, `tcp 203.0.113.8:50000 > 192.0.2.1:22 ack`"),
            (own, true, "this command runs in, `tcp 203.0.113.7:50000"),
        ] {
            let mut warnings = Vec::new();
            judge(&plan, &[session], may, |warning| warnings.push(warning)).unwrap();
            assert!(warnings.len() == 1 && warnings[0].contains(words), "{warnings:?}");
        }
    }
}
