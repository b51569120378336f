//! What the record shows of a condition for which a step has waited in vain.

use std::time::Duration;

use super::{Evidence, evidence::member_sources, seen};
use crate::Condition;
use netsplit_base::clock::BootInstant;
use netsplit_history::{Unseen, app, by_group, writing};
use netsplit_protocol::events::{Event, Watched};
use netsplit_spec::cluster::Timings;

impl Condition {
    /// Says what a step has missed that began at `from`, and whose time is over. Returns `None` if it waited for writes that never stopped.
    pub fn missed(
        &self,
        events: &[Event],
        timings: Timings,
        from: BootInstant,
        within: Duration,
    ) -> Option<String> {
        let groups = by_group(events);
        let each: Vec<_> = groups.iter().map(|group| Evidence::new(&group.events, timings)).collect();
        let seconds = within.as_secs_f64();
        for evidence in &each {
            let sources = self.sources(evidence);
            let hides = |gap: &&Unseen| gap.hides() && gap.overlaps(from, from + within);
            if let Some(gap) = evidence.coverage.gaps(&sources).filter(hides).max_by_key(|gap| gap.end()) {
                return Some(format!("not seen in {seconds:.0} s: {}", evidence.in_words(gap)));
            }
        }
        match self {
            Self::WritesBack if each.iter().all(have_gone_on) => None,
            Self::MemberBack if each.iter().all(seen::have_stayed) => Some(seen::STAYED.to_owned()),
            _ => Some(format!("not within {seconds:.0} s")),
        }
    }

    /// Returns what shows whether the condition is true.
    fn sources(&self, evidence: &Evidence<'_>) -> Vec<Watched> {
        let each = |of: fn(String) -> Watched| evidence.nodes.iter().cloned().map(of);
        match self {
            Self::LeaderLost | Self::NewLeader | Self::HasLeader => evidence.lead_sources(),
            Self::WritesStopped | Self::WritesBack | Self::Writing | Self::LimitsDecided => app().into(),
            Self::MemberBack => member_sources(&evidence.events),
            Self::Healthy => {
                let of_nodes = each(Watched::State).chain(each(Watched::Role));
                of_nodes.chain([Watched::Store, Watched::Proxy]).chain(app()).collect()
            }
            Self::Node(condition) => seen::sources(evidence, condition, &evidence.nodes_of(&condition.node)),
            Self::Logged(logged) => evidence.nodes_of(&logged.node).into_iter().map(Watched::Log).collect(),
            Self::LeaderRenewed => {
                evidence.last.holder().map(|leader| Watched::Log(leader.to_owned())).into_iter().collect()
            }
        }
    }
}

/// Returns whether writes never stopped, and do not go to a node that has lost the lead.
fn have_gone_on(evidence: &Evidence<'_>) -> bool {
    let Some(last) = writing(&evidence.events) else { return false };
    let is_replaced = evidence.last.holder().zip(last.node).is_some_and(|(leader, node)| leader != node);
    evidence.course.writes_stopped_s.is_none() && !is_replaced
}
