//! Whether a standby has its leader's history. Two promotions can make two timelines with the same number, so the number alone does not
//! show that.

use super::lack::NodeLack;
use crate::{View, wal::Position};
use netsplit_protocol::events::{Inside, RestState, TimelineEnd};

/// A timeline with its ancestors, the oldest first.
#[derive(Clone, Copy)]
struct Lineage<'v> {
    timeline: u32,
    ancestors: &'v [TimelineEnd],
}

impl Lineage<'_> {
    /// Returns whether the histories show that an older or equal timeline is neither this one nor one of its ancestors.
    ///
    /// PostgreSQL leaves out the older lines of a history if it has lost the parent's file. A missing line proves nothing then.
    fn excludes(self, older: Self) -> bool {
        let place = self.ancestors.iter().position(|end| end.timeline == older.timeline);
        let before = match place {
            Some(place) => &self.ancestors[..place],
            None if self.timeline == older.timeline => self.ancestors,
            None => return self.ancestors.first().is_some_and(|first| first.timeline < older.timeline),
        };
        // The place at which a timeline left its parent tells it from another one with the same number.
        match (before.last(), older.ancestors.last()) {
            (Some(own), Some(other)) => (own.timeline, own.at.bytes()) != (other.timeline, other.at.bytes()),
            _ => false,
        }
    }
}

impl View {
    /// Returns why a standby cannot replay its leader's WAL, as far as the servers' own words show that.
    pub(super) fn lack_of_history(&self, node: &str) -> Option<NodeLack<'static>> {
        let standby = self.answer_of(node).filter(|inside| inside.in_recovery)?;
        if self.has_other_history(node) == Some(true) {
            return Some(NodeLack::OtherHistory { timeline: standby.timeline });
        }
        // A standby that has just connected receives again what it has already. Its source does not list it as streaming then.
        let streams =
            self.holder().is_none_or(|leader| leader == node || self.counts_as_streaming(node, leader));
        (streams && self.ahead_of_source.contains(node)).then_some(NodeLack::AheadOfSource)
    }

    /// Returns where the leader's history leaves a standby's timeline, if the standby has replayed beyond that.
    pub(super) fn fork_before(&self, node: &str, replayed: &Position) -> Option<&TimelineEnd> {
        let timeline = self.timeline_of_replay(node, replayed)?;
        let ancestors = self.lineage(self.holder()?)?.ancestors;
        let end = ancestors.iter().find(|end| end.timeline == timeline)?;
        (replayed.bytes > end.at.bytes()?).then_some(end)
    }

    /// Returns the timeline on which a standby has replayed its last position, if that is known.
    fn timeline_of_replay(&self, node: &str, replayed: &Position) -> Option<u32> {
        let standby = self.answer_of(node).filter(|inside| inside.in_recovery)?;
        if !self.nostream.contains(node) {
            return replayed.timeline.filter(|timeline| *timeline == standby.timeline);
        }
        // Without a stream, SQL shows only the timeline of the last restart point. Patroni asks by the protocol for replication.
        match self.rest.get(node)? {
            RestState::Answers { timeline, .. } => *timeline,
            RestState::Silent(_) => None,
        }
    }

    /// Returns `None` if a history is not known.
    fn has_other_history(&self, standby: &str) -> Option<bool> {
        let leader = self.holder()?;
        let (own, of_leader) = (self.lineage(standby)?, self.lineage(leader)?);
        if own.timeline <= of_leader.timeline {
            return Some(of_leader.excludes(own));
        }
        // A leader in recovery can show its new timeline later than its standbys do. A primary cannot follow them.
        Some(!self.answer_of(leader)?.in_recovery || own.excludes(of_leader))
    }

    fn lineage(&self, node: &str) -> Option<Lineage<'_>> {
        let timeline = self.answer_of(node)?.timeline;
        if timeline == 1 {
            return Some(Lineage { timeline, ancestors: &[] });
        }
        let history = self.histories.get(node).filter(|history| history.timeline == timeline)?;
        Some(Lineage { timeline, ancestors: &history.ancestors })
    }

    fn answer_of(&self, node: &str) -> Option<&Inside> {
        self.inside_now(node)?.as_ref()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_protocol::events::{TimelineHistory, WalPosition};

    /// A timeline, and the ends of its ancestors. Without ancestors, its history is unknown.
    type History = (u32, &'static [(u32, &'static str)]);

    fn view(leader: History, is_leader_in_recovery: bool, standby: History) -> View {
        let mut view = View { leader: Some(Some("a".to_owned())), ..View::default() };
        for (node, in_recovery, (timeline, ends)) in
            [("a", is_leader_in_recovery, leader), ("b", true, standby)]
        {
            view.inside
                .insert(node.to_owned(), Some(Inside { in_recovery, read_only: in_recovery, timeline }));
            let end =
                |&(timeline, at): &(u32, &str)| TimelineEnd { timeline, at: WalPosition(at.to_owned()) };
            if !ends.is_empty() {
                let ancestors = ends.iter().map(end).collect();
                view.histories.insert(node.to_owned(), TimelineHistory { timeline, ancestors });
            }
        }
        view
    }

    #[test]
    fn a_standby_needs_the_leaders_history() {
        let two: History = (2, &[(1, "0/A0")]);
        let twin: History = (2, &[(1, "0/90")]);
        let three: History = (3, &[(1, "0/A0"), (2, "0/F0")]);
        for (case, leader, is_leader_in_recovery, standby, is_other) in [
            ("the same", two, false, two, false),
            ("the same, with leading zeros", two, false, (2, &[(1, "0/000000A0")]), false),
            ("a twin", two, false, twin, true),
            ("a twin in a standby cluster", two, true, twin, true),
            ("the first timeline", three, false, (1, &[]), false),
            ("an ancestor", three, false, two, false),
            ("the twin of an ancestor", three, false, twin, true),
            ("a sibling", (3, &[(1, "0/A0")]), false, twin, true),
            ("a later timeline than the primary's", two, false, three, true),
            ("a later timeline than the standby leader shows", two, true, three, false),
            ("a history without its first lines", (4, &[(3, "1/0")]), false, two, false),
            ("an unread history, as in an old record", two, false, (2, &[]), false),
        ] {
            let lacks = view(leader, is_leader_in_recovery, standby).lacks_of_node("b");
            assert_eq!(
                lacks.iter().any(|lack| lack.contains("leader's history")),
                is_other,
                "{case}: {lacks:?}"
            );
        }
    }

    #[test]
    fn a_node_that_is_ahead_of_its_source_needs_no_history_to_be_found() {
        for node in ["a", "b"] {
            let mut view = View { standby_cluster: true, ..view((2, &[]), true, (2, &[])) };
            assert!(view.healthy(&["a", "b"]));
            view.ahead_of_source.insert(node.to_owned());
            let words = "its WAL is ahead of the server from which it streams, so it gets no new row";
            assert_eq!(view.lacks(&["a", "b"]), [format!("{node}: {words}")]);
        }
    }
}
