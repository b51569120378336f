//! What depended on the cluster before the fault, and has lost it by the end: logical slots, and standbys outside the inventory.

use std::collections::BTreeSet;

use crate::{View, Warning, checkpoint};
use netsplit_protocol::events::{Checkpoint, Environment, Event, InsideState, LogicalSlots, WalReceiver};

/// A cluster at one moment.
struct Cluster<'r> {
    so_far: &'r [&'r Event],
    view: View,
}

/// Returns the logical slots that a node had after these events.
fn slots_of(node: &str, so_far: &[&Event]) -> BTreeSet<String> {
    let mut own = so_far.iter().rev().filter(|event| event.node.as_deref() == Some(node));
    own.find_map(|event| event.after::<LogicalSlots>()).map_or_default(|slots| slots.0.clone())
}

/// Returns the standbys that streamed before the fault, and that the inventory lacks.
pub fn outside_standbys(ordered: &[&Event]) -> BTreeSet<String> {
    let environment = ordered.iter().find_map(|event| event.after::<Environment>());
    let before = Cluster::at(ordered, Checkpoint::Baseline).zip(environment);
    before.map_or_default(|(before, on)| before.standbys_outside(&on.nodes))
}

/// `ordered` must be in order.
pub(crate) fn lost_dependents(ordered: &[&Event]) -> Vec<Warning> {
    let before = Cluster::at(ordered, Checkpoint::Baseline);
    let (Some(before), Some(after)) = (before, Cluster::at(ordered, Checkpoint::End)) else {
        return Vec::new();
    };
    let mut warnings = lost_slots(&before, after.so_far);
    let standbys: Vec<_> = outside_standbys(ordered).difference(&after.listed_standbys()).cloned().collect();
    if !standbys.is_empty() {
        warnings.push(Warning::LostOutsideStandbys { standbys });
    }
    warnings
}

/// Returns the slots that new primaries lacked at their promotions, each slot once. Patroni, or a slot's reader, can make a lost slot again, but that
/// lacks the changes in between. Without a promotion, the slot's own reader may have dropped it.
fn lost_slots(before: &Cluster<'_>, so_far: &[&Event]) -> Vec<Warning> {
    let [old] = &before.view.writable()[..] else { return Vec::new() };
    let Some(Some(inside)) = before.view.inside.get(old) else { return Vec::new() };
    let mut timeline = inside.timeline;
    let mut kept = slots_of(old, before.so_far);
    let mut warnings = Vec::new();
    for (place, event) in so_far.iter().enumerate().skip(before.so_far.len()) {
        if let (Some(node), Some(InsideState::Answers(inside))) = (&event.node, event.after())
            && inside.writable()
            && inside.timeline > timeline
        {
            timeline = inside.timeline;
            let own = slots_of(node, &so_far[..place]);
            let slots: Vec<_> = kept.difference(&own).cloned().collect();
            kept.retain(|slot| own.contains(slot));
            if !slots.is_empty() {
                warnings.push(Warning::LostSlots { slots, primary: node.clone() });
            }
        }
    }
    warnings
}

impl<'r> Cluster<'r> {
    fn at(ordered: &'r [&'r Event], moment: Checkpoint) -> Option<Self> {
        let at = checkpoint(ordered, moment)?;
        let so_far = &ordered[..ordered.partition_point(|event| event.boot_ns <= at)];
        Some(Self { so_far, view: View::after(so_far.iter().copied()) })
    }

    /// Leaves out the backups, which end by themselves.
    fn listed_standbys(&self) -> BTreeSet<String> {
        let all = self.view.replication.values().flatten().flatten();
        all.filter(|(_, sender)| sender.state != "backup").map(|(name, _)| name.clone()).collect()
    }

    /// Returns none if a node streams under another name than its own, because any name could then be a node's.
    fn standbys_outside(&self, nodes: &[String]) -> BTreeSet<String> {
        let mut listed = self.listed_standbys();
        let streams = |node: &&String| {
            matches!(self.view.receivers.get(*node), Some(Some(WalReceiver::Streaming | WalReceiver::Hidden)))
        };
        if nodes.iter().filter(streams).any(|node| !listed.contains(node)) {
            return BTreeSet::new();
        }
        listed.retain(|name| !nodes.contains(name));
        listed
    }
}
