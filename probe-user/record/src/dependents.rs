//! What depended on the cluster before the fault, and has lost it by the end: logical slots, and standbys outside the inventory.

use std::collections::BTreeSet;

use crate::{View, Warning, checkpoint};
use netsplit_model::events::{Checkpoint, Environment, Event, LogicalSlots, WalReceiver};

/// A cluster with one primary, at one moment.
struct Cluster {
    view: View,
    primary: String,
    /// The logical slots of the primary.
    slots: BTreeSet<String>,
}

/// `ordered` must be in order.
pub fn lost_dependents(ordered: &[&Event]) -> Vec<Warning> {
    let before = Cluster::at(ordered, Checkpoint::Baseline);
    let (Some(before), Some(after)) = (before, Cluster::at(ordered, Checkpoint::End)) else {
        return Vec::new();
    };
    let mut warnings = Vec::new();
    let slots: Vec<_> = before.slots.difference(&after.slots).cloned().collect();
    // Without a promotion, the slot's own reader may have dropped it.
    if !slots.is_empty() && before.timeline() != after.timeline() {
        warnings.push(Warning::LostSlots { slots, primary: after.primary.clone() });
    }
    let environment = ordered.iter().find_map(|event| event.after::<Environment>());
    let outside = environment.map(|on| before.standbys_outside(&on.nodes)).unwrap_or_default();
    let standbys: Vec<_> = outside.difference(&after.listed_standbys()).cloned().collect();
    if !standbys.is_empty() {
        warnings.push(Warning::LostOutsideStandbys { standbys });
    }
    warnings
}

impl Cluster {
    fn at(ordered: &[&Event], moment: Checkpoint) -> Option<Self> {
        let at = checkpoint(ordered, moment)?;
        let so_far = &ordered[..ordered.partition_point(|event| event.boot_ns <= at)];
        let view = View::after(so_far.iter().copied());
        let [primary] = <[String; 1]>::try_from(view.writable()).ok()?;
        let mut of_primary = so_far.iter().rev().filter(|event| event.node.as_ref() == Some(&primary));
        let slots = of_primary.find_map(|event| event.after::<LogicalSlots>());
        Some(Self { slots: slots.map(|slots| slots.0.clone()).unwrap_or_default(), view, primary })
    }

    fn timeline(&self) -> Option<u32> {
        Some(self.view.inside.get(&self.primary)?.as_ref()?.timeline)
    }

    fn listed_standbys(&self) -> BTreeSet<String> {
        self.view.replication.values().flatten().flat_map(|standbys| standbys.keys()).cloned().collect()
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
