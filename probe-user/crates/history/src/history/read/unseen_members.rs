//! The members that may have been writable beside another node without netsplit seeing it.

use std::collections::{BTreeMap, BTreeSet};

use super::{members, system};
use crate::{
    Coverage, Unseen, Zero, ZeroFrom,
    acknowledged::writer_without_a_role,
    checkpoint,
    copies::uncompared,
    history::unseen::{hiding_two_writable, leads_after_the_clients},
    recording,
};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{Checkpoint, Event, EventKind, NodeRole};
use netsplit_spec::{document::in_a_row, system::SystemFacts};

/// Returns the members of which it is not known since the zero whether they were writable beside another node, each with the reason. If
/// nothing was done to the cluster, it is enough that they were watched at some time.
pub fn unseen(ordered: &[&Event], coverage: &Coverage, zero: Zero) -> Vec<String> {
    let probed_by_writes = system(ordered).filter(|system| system.kind.profile().is_probed_by_writes);
    if let Some(why) = probed_by_writes.and_then(SystemFacts::why_not_seen_writable) {
        return vec![why.to_owned()];
    }
    let members = members(ordered);
    if members.is_empty() {
        return vec!["the record does not name the cluster's members".to_owned()];
    }
    let by_clients = probed_by_writes.is_some();
    let mut reasons = in_words(&doubts(ordered, coverage, zero, &members, by_clients), by_clients);
    reasons.extend(uncompared_peers(ordered, zero, &members));
    if by_clients && let Some(node) = writer_without_a_role(ordered) {
        reasons.push(format!("`role` failed on {node} while it acknowledged writes"));
    }
    reasons
}

/// Why it is unknown whether one member was writable beside another.
enum Doubt<'c> {
    /// It began to lead so late that no client wrote beside it.
    LeadsAfterTheClients,
    NeverWatched,
    /// netsplit first saw it after the zero.
    WatchedTooLate,
    Gap(&'c Unseen),
}

/// Returns the members that are in doubt, each with its first reason. With `by_clients`, a client beside each member shows whether it is
/// writable. Otherwise netsplit watches it from inside.
fn doubts<'c>(
    ordered: &[&Event],
    coverage: &'c Coverage,
    zero: Zero,
    members: &'c BTreeSet<String>,
    by_clients: bool,
) -> Vec<(&'c str, Doubt<'c>)> {
    let gaps = hiding_two_writable(
        ordered,
        coverage,
        members.iter().map(String::as_str),
        gaps_count_from(ordered, zero),
    );
    let late_leader = if by_clients { leads_after_the_clients(ordered) } else { None };
    let may_have_faults = zero.from != ZeroFrom::Start || recording(ordered).is_some();
    let mut doubts = Vec::new();
    for member in members {
        let doubt = match first_seen(ordered, member) {
            _ if late_leader == Some(member) => Doubt::LeadsAfterTheClients,
            None => Doubt::NeverWatched,
            Some(at) if may_have_faults && at > zero.at => Doubt::WatchedTooLate,
            Some(_) => match gaps.iter().find(|(node, _)| node == member) {
                Some((_, gap)) => Doubt::Gap(gap),
                None => continue,
            },
        };
        doubts.push((member.as_str(), doubt));
    }
    doubts
}

/// Returns the zero. Without a fault, the zero can be a moment at which not every node was seen yet, so a later baseline takes its place.
fn gaps_count_from(ordered: &[&Event], zero: Zero) -> BootInstant {
    match checkpoint(ordered, Checkpoint::Baseline) {
        Some(baseline) if zero.from == ZeroFrom::Start => zero.at.max(baseline),
        _ => zero.at,
    }
}

/// Returns when netsplit first looked whether the member is writable.
fn first_seen(ordered: &[&Event], member: &str) -> Option<BootInstant> {
    let mut of_member = ordered.iter().filter(|event| event.node.as_deref() == Some(member));
    let first = of_member.find(|event| matches!(event.kind(), EventKind::Inside | EventKind::Writable))?;
    Some(first.boot_ns)
}

/// Returns a sentence for each doubt. The gaps come last, and members whose gaps have the same reason share a sentence.
fn in_words(doubts: &[(&str, Doubt<'_>)], by_clients: bool) -> Vec<String> {
    let mut sentences = Vec::new();
    let mut by_gap = BTreeMap::<&str, Vec<String>>::new();
    for (member, doubt) in doubts {
        sentences.push(match doubt {
            Doubt::LeadsAfterTheClients => {
                format!("{member} began to lead beside another node when the clients had ended")
            }
            Doubt::NeverWatched if by_clients => format!("no client wrote beside {member}"),
            Doubt::NeverWatched => format!("{member} is not watched from inside"),
            Doubt::WatchedTooLate if by_clients => format!("the client beside {member} began too late"),
            Doubt::WatchedTooLate => format!("{member} was watched from inside too late"),
            Doubt::Gap(gap) => {
                by_gap.entry(&gap.why).or_default().push((*member).to_owned());
                continue;
            }
        });
    }
    for (why, nodes) in by_gap {
        let verb = if nodes.len() == 1 { "was" } else { "were" };
        sentences.push(format!("{} {verb} not watched all the time: {why}", in_a_row(nodes, "and")));
    }
    sentences
}

/// Returns why it is unknown whether the writes of the peers among the members have reached each other. A run without a fault has no such
/// doubt before its end.
fn uncompared_peers(ordered: &[&Event], zero: Zero, members: &BTreeSet<String>) -> Option<String> {
    let peers: Vec<_> = members.iter().filter(|member| was_a_peer(ordered, member)).collect();
    let has_ended = zero.from != ZeroFrom::Start || checkpoint(ordered, Checkpoint::End).is_some();
    if peers.len() > 1 && has_ended { uncompared(ordered, &peers) } else { None }
}

fn was_a_peer(ordered: &[&Event], node: &str) -> bool {
    ordered.iter().any(|event| event.node.as_deref() == Some(node) && event.after() == Some(&NodeRole::Peer))
}
