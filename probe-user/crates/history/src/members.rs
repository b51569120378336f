//! When the nodes that had a cut or an action left the cluster, and when they came back.

use std::collections::BTreeSet;

use crate::{
    View, Zero, checkpoint,
    health::{STANDSTILL, Work},
};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{
    Checkpoint, Environment, Event, EventKind, MemberWait, NodeRole, RunMethod, StepMark,
};

/// Returns when the first node that was cut or acted on no longer took part, from the zero on.
pub(crate) fn member_lost(ordered: &[&Event], zero: Zero) -> Option<BootInstant> {
    let nodes = touched(ordered);
    let mut view = View::default();
    ordered.iter().find_map(|event| {
        view.take(event);
        let lost = event.boot_ns >= zero.at && nodes.iter().any(|node| is_away(&view, node));
        lost.then_some(event.boot_ns)
    })
}

/// Returns whether the node is seen not to take part.
fn is_away(view: &View, node: &str) -> bool {
    !view.takes_part(node) && !matches!(view.roles.of(node), Some(NodeRole::Unknown(_)))
}

/// Returns the last revert or action on a node, and when every node that was cut or acted on served again after it. Returns
/// `None` if none of these nodes ever stopped taking part, or if some never came back.
///
/// They are back only when the standbys have replayed what the leader had after that revert or action, and reads are answered.
///
/// Each action is judged by itself: a node must have been away since the last action began, or at that moment.
///
/// `events` must be in order.
pub fn member_back(ordered: &[&Event]) -> Option<(BootInstant, BootInstant)> {
    let member = MemberReturn::of(ordered)?;
    Some((member.fault_ended, member.back?))
}

/// The return of the nodes that had a cut or an action, and that the servers list as serving again.
#[derive(Clone, Copy, Debug)]
pub struct MemberReturn {
    /// The end of the last cut or action on a node.
    fault_ended: BootInstant,
    /// Since when they serve, and the standbys and the readers work. `None` if the record does not show that work.
    pub back: Option<BootInstant>,
    /// Whether nothing was seen to fail, and yet the record does not show since when all works.
    pub is_inexact: bool,
    /// Whether a standby or a reader needs only more time to show whether it works.
    pub is_pending: bool,
    /// Whether only a reader that went with its agent has not shown its work. More time does not help then.
    pub lacks_only_a_reader: bool,
}

impl MemberReturn {
    /// Returns `None` if the nodes were never away, or the servers do not list them as serving again. `ordered` must be in order.
    pub fn of(ordered: &[&Event]) -> Option<Self> {
        let fault_ended = end_of_last_fault(ordered)?;
        let environment = ordered.iter().find_map(|event| event.after::<Environment>());
        let nodes: Vec<_> = environment.iter().flat_map(|on| &on.nodes).map(String::as_str).collect();
        let work = Work::of_members_since(ordered, &nodes, fault_ended);
        let listing = Listing::since(fault_ended, ordered)?;
        // A standby whose stream has stalled was away, although the servers have listed it all the time.
        let stalled = listing.first.filter(|_| work.has_failed() || work.since.is_some());
        let waited = RunMethod::of(ordered).member_wait;
        let listed = match waited {
            MemberWait::Work if listing.was_away => listing.again,
            MemberWait::Work => stalled,
            MemberWait::WorkFromTheFirstListing | MemberWait::Unknown => stalled.or(listing.again),
            MemberWait::Listing => listing.again.or(stalled),
        }?;
        let (is_inexact, is_pending) = (work.is_inexact(), work.is_pending());
        let mut member = Self { fault_ended, back: None, is_inexact, is_pending, lacks_only_a_reader: false };
        match waited {
            MemberWait::Listing => {
                // Only a standstill after the fault shows that the time of such a run is wrong.
                let end = checkpoint(ordered, Checkpoint::End).or(ordered.last().map(|last| last.boot_ns))?;
                if !work.has_failed() || end.since(fault_ended) < STANDSTILL {
                    member.back = work.since.filter(|at| at.since(listed) >= STANDSTILL).or(Some(listed));
                }
                member.is_inexact = false;
            }
            _ if work.has_failed() => {}
            MemberWait::Work | MemberWait::WorkFromTheFirstListing if work.is_undecided() => {}
            MemberWait::Work if work.has_lost_a_reader => {
                (member.is_inexact, member.lacks_only_a_reader) = (true, true);
            }
            _ => member.back = work.since.max(Some(listed)),
        }
        Some(member)
    }
}

/// Returns the end of the last cut or action on a node. `None` while the first cut is in force.
fn end_of_last_fault(ordered: &[&Event]) -> Option<BootInstant> {
    let revert = ordered.iter().rfind(|event| event.kind() == EventKind::Reverted).map(|event| event.boot_ns);
    if revert.is_none() && cuts(ordered).next().is_some() {
        return None;
    }
    revert.into_iter().chain(actions(ordered).map(|(_, _, end)| end)).max()
}

/// When the servers listed the nodes as serving after the faults.
#[derive(Default)]
struct Listing {
    /// The first such moment.
    first: Option<BootInstant>,
    /// The first one after a node had been away.
    again: Option<BootInstant>,
    was_away: bool,
}

impl Listing {
    /// Looks from the moment `last` on. Returns `None` if nothing was done to a node.
    fn since(last: BootInstant, ordered: &[&Event]) -> Option<Self> {
        let nodes = touched(ordered);
        let starts: Vec<_> = actions(ordered).map(|(_, began, _)| began).collect();
        let first_fault = cuts(ordered).map(|event| event.boot_ns).chain(starts.iter().copied()).min()?;
        let mut last_action = starts.into_iter().max();
        let must_serve = RunMethod::of(ordered).waits_until_nodes_serve;
        let is_back = if must_serve { View::serves } else { View::takes_part };
        // A PostgreSQL can be back before its manager or its proxy has missed it.
        let is_silent = |view: &View, node: &str| must_serve && view.inside_now(node) == Some(&None);
        let is_any_away = |view: &View| nodes.iter().any(|node| is_away(view, node) || is_silent(view, node));
        let mut view = View::default();
        let mut found = Self::default();
        for event in ordered {
            // A node that was away only before the last action does not count.
            if last_action.take_if(|began| event.boot_ns >= *began).is_some() {
                found.was_away = is_any_away(&view);
            }
            view.take(event);
            if !found.was_away && event.boot_ns >= first_fault {
                found.was_away = is_any_away(&view);
            }
            if event.boot_ns >= last && nodes.iter().all(|node| is_back(&view, node)) {
                found.first.get_or_insert(event.boot_ns);
                if found.was_away {
                    found.again = Some(event.boot_ns);
                    break;
                }
            }
        }
        Some(found)
    }
}

/// Returns the events at which cuts came into force.
fn cuts<'event>(ordered: &[&'event Event]) -> impl Iterator<Item = &'event Event> {
    ordered.iter().copied().filter(|event| event.kind() == EventKind::Applied)
}

/// Returns the actions on nodes: the node, the beginning and the end.
fn actions(ordered: &[&Event]) -> impl Iterator<Item = (String, BootInstant, BootInstant)> {
    let all =
        ordered.iter().filter_map(|event| Some((event.after::<StepMark>()?.action.as_ref()?, event.boot_ns)));
    all.flat_map(|(action, end)| action.names().map(move |node| (node.to_owned(), action.began, end)))
}

/// Returns the nodes that were cut or that an action was done to.
pub fn touched(ordered: &[&Event]) -> BTreeSet<String> {
    let cut = cuts(ordered).filter_map(|event| event.node.clone());
    cut.chain(actions(ordered).map(|(node, ..)| node)).collect()
}
