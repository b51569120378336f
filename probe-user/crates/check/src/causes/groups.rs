//! Who has led a group of nodes, and when.

use netsplit_base::clock::BootInstant;
use netsplit_history::View;
use netsplit_protocol::events::Event;

/// Each change of a group's leader, with its moment. `None` begins a time without one.
#[derive(Clone)]
pub(crate) struct Leaders(Vec<(BootInstant, Option<String>)>);

impl Leaders {
    pub(crate) fn read(ordered: &[&Event]) -> Self {
        let (mut view, mut leaders) = (View::default(), Vec::new());
        for event in ordered.iter().filter(|event| View::moves_the_lead(event.kind())) {
            view.take(event);
            leaders.push((event.boot_ns, view.holder().map(str::to_owned)));
        }
        leaders.dedup_by(|later, earlier| later.1 == earlier.1);
        Self(leaders)
    }

    fn until(&self, moment: BootInstant) -> &[(BootInstant, Option<String>)] {
        &self.0[..self.0.partition_point(|(since, _)| *since <= moment)]
    }

    /// Returns the node that leads at a moment, or else the last one that did.
    pub(crate) fn at(&self, moment: BootInstant) -> Option<&str> {
        self.until(moment).iter().rev().find_map(|(_, node)| node.as_deref())
    }

    /// Returns when that node took over from another one.
    pub(crate) fn last_takeover(&self, moment: BootInstant) -> Option<BootInstant> {
        let (known, leader) = (self.until(moment), self.at(moment));
        let of_another = known.iter().rposition(|(_, node)| node.is_some() && node.as_deref() != leader)?;
        known[of_another + 1..].iter().find(|(_, node)| node.is_some()).map(|(since, _)| *since)
    }

    /// Returns when a node last ceased to lead, up to a moment. Returns `None` if it still led then.
    pub(crate) fn end_of_lead(&self, node: &str, moment: BootInstant) -> Option<BootInstant> {
        let known = self.until(moment);
        let last_lead = known.iter().rposition(|(_, leader)| leader.as_deref() == Some(node))?;
        known.get(last_lead + 1).map(|(since, _)| *since)
    }
}
