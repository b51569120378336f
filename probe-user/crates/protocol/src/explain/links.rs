//! Which links between hosts a plan hits. Pure.

use std::net::Ipv4Addr;

use probe_ebpf::decode::protocol;

use super::{Cell, Class, Effect, MatchedRule, Party, Reachability, matrix::cells, reach_after_cuts};
use crate::events::{CutLink, NeededPath, PathUse};
use netsplit_spec::{
    cluster::{Host, Inventory},
    policy::{Action, Plan, PlannedRule, Roles},
    tables::CompileError,
};

/// Returns these hosts as parties. A host whose address is unknown gets one for documentation (RFC 5737), which only rules for everyone match.
pub fn parties_of(hosts: &[Host], cluster: &Inventory, plan: &Plan, roles: &Roles) -> Vec<Party> {
    let cluster = cluster.with_lab_machines();
    let party = |(host, last): (&Host, u8)| {
        let known = cluster.machine(&host.name).map(|machine| machine.address);
        let address =
            known.or_else(|| roles.address_of(&host.target, plan)).unwrap_or([198, 51, 100, last].into());
        Party { name: host.name.clone(), address, target: Some(host.target.clone()) }
    };
    hosts.iter().zip(1..=u8::MAX).map(party).collect()
}

/// Returns each direction of a link between two parties that a plan hits. A link that flaps counts as cut.
pub fn links(plan: &Plan, parties: &[Party]) -> Result<Vec<CutLink>, CompileError> {
    let reached = reach_after_cuts(&without_flapping(plan), parties, &[])?;
    let mut links = Vec::new();
    for (sender, from) in parties.iter().enumerate() {
        for (receiver, to) in parties.iter().enumerate() {
            if sender != receiver {
                links.extend(cut_link(from, to, &hits_on_link(&reached, sender, receiver)));
            }
        }
    }
    Ok(links)
}

/// What a plan does to one class of traffic in one direction of a link.
struct LinkHit {
    class: Class,
    action: Action,
    /// Whether only some packets are hit.
    partly: bool,
}

/// Returns the hits on the packets from one party to another. `sender` and `receiver` are indices of the matrix.
fn hits_on_link(reached: &[Reachability], sender: usize, receiver: usize) -> Vec<LinkHit> {
    let mut hits = Vec::new();
    for reach in reached {
        let mut rules = rules_for_requests(&reach.after[sender][receiver]);
        if rules.iter().all(Option::is_none) {
            // The link also carries the sender's answers to the receiver's requests.
            rules = rules_for_answers(&reach.after[receiver][sender]);
        }
        let [for_new, for_open] = rules;
        let Some(first) = for_new.or(for_open) else { continue };
        let partly = !hits_every_packet(for_new) || !hits_every_packet(for_open);
        for &class in &reach.classes {
            hits.push(LinkHit { class, action: first.action, partly });
        }
    }
    hits
}

/// Returns the rules that hit the caller's requests: of new connections, and of open ones.
fn rules_for_requests(cell: &Cell) -> [Option<&MatchedRule>; 2] {
    [&cell.new, &cell.open].map(|effect| effect.hit.as_ref().filter(|rule| !rule.answer))
}

/// Returns the rules that hit the answers to the caller: of new connections, and of open ones.
fn rules_for_answers(cell: &Cell) -> [Option<&MatchedRule>; 2] {
    [&cell.new, &cell.open].map(|effect| effect.hit.as_ref().filter(|rule| rule.answer))
}

fn hits_every_packet(rule: Option<&MatchedRule>) -> bool {
    rule.is_some_and(|rule| rule.only.is_none())
}

/// Describes a link by its most severe hit. Returns `None` if it has no hits.
fn cut_link(from: &Party, to: &Party, hits: &[LinkHit]) -> Option<CutLink> {
    // It counts most whether a hit stops packets, then whether it has most ports, then whether it hits every packet.
    let worst = hits.iter().min_by_key(|hit| (!hit.action.stops(), !is_wide(hit.class), hit.partly))?;
    let traffic = if is_wide(worst.class) {
        None
    } else {
        let same_action = hits.iter().filter(|hit| hit.action == worst.action);
        Some(same_action.map(|hit| hit.class.to_string()).collect::<Vec<_>>().join(", "))
    };
    Some(CutLink {
        from: from.name.clone(),
        to: to.name.clone(),
        action: worst.action,
        traffic,
        partly: worst.partly,
    })
}

/// Marks the paths that a plan closes. A path stays open if one of its ends is neither a party nor an address.
pub fn close_paths(plan: &Plan, parties: &[Party], paths: &mut [NeededPath]) -> Result<(), CompileError> {
    let party = |name: &String| match parties.iter().find(|party| party.name == *name) {
        Some(known) => Some(known.clone()),
        None => Some(Party { name: name.clone(), address: name.parse().ok()?, target: None }),
    };
    let (mut known, mut connections) = (Vec::new(), Vec::new());
    for path in paths {
        let Some((mut from, mut to)) = party(&path.from).zip(party(&path.to)) else { continue };
        if path.used_for == PathUse::OwnPostgres {
            (from.address, to.address) = (Ipv4Addr::LOCALHOST.into(), Ipv4Addr::LOCALHOST.into());
        }
        connections.push((from, to, path.port));
        known.push(path);
    }
    let stop = |effect: Effect| {
        effect.hit.filter(|hit| hit.action.stops() && hit.only.is_none()).map(|hit| hit.action)
    };
    let mut severe = plan.clone();
    for node in &mut severe.nodes {
        node.rules.retain(is_severe);
    }
    let steady = without_flapping(&severe);
    for (path, cell) in known.iter_mut().zip(cells(&steady, &connections)?) {
        let action = cell.open.hit.as_ref().or(cell.new.hit.as_ref()).map(|hit| hit.action);
        let (of_new, of_open) = (stop(cell.new), stop(cell.open));
        (path.closed_by, path.spares_open) = (of_new.or(of_open), of_new.is_some() && of_open.is_none());
        if path.closed_by.is_none() {
            path.hindered_by = action;
        }
    }
    if steady != severe {
        for (path, cell) in known.into_iter().zip(cells(&severe, &connections)?) {
            path.flaps = path.closed_by.is_some() && stop(cell.new).or(stop(cell.open)).is_none();
        }
    }
    Ok(())
}

/// Returns whether a rule can explain an outage. TCP bears light loss, and it is unknown which paths a program has.
fn is_severe(rule: &PlannedRule) -> bool {
    const LEAST_SHARE: f64 = 0.1;
    // Patroni gives a member 2 s to answer, which takes two round trips.
    const LEAST_DELAY_NS: u64 = 1_000_000_000;
    let only = &rule.narrowing;
    let is_short = rule.action == Action::Delay
        && rule.delay.iter().all(|delay| delay.time_ns + delay.jitter_ns < LEAST_DELAY_NS);
    let is_rare = only.probability.is_some_and(|chance| chance.share() < LEAST_SHARE)
        || only.share.is_some_and(|share| share.0.share() < LEAST_SHARE)
        || only.nth.is_some_and(|nth| 1.0 / f64::from(nth.every) < LEAST_SHARE);
    !is_short && !is_rare && only.process.is_none() && rule.action != Action::Duplicate
}

fn without_flapping(plan: &Plan) -> Plan {
    let mut steady = plan.clone();
    for rule in steady.nodes.iter_mut().flat_map(|node| &mut node.rules) {
        rule.narrowing.flap = None;
    }
    steady
}

/// Returns whether a class has most ports of TCP.
fn is_wide(class: Class) -> bool {
    class.protocol == protocol::TCP && class.ports.is_none_or(|ports| ports.last - ports.first > u16::MAX / 2)
}
