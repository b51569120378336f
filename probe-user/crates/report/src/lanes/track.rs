//! Builds lanes from one state after another.

use std::collections::BTreeMap;

use super::{CLUSTER, Lane, Record, Span, Topic, gaps};
use crate::lane_input::DerivedState;
use netsplit_history::watched_by;
use netsplit_protocol::events::{Event, EventKind, LaneState, Watched};

/// The lanes of a group, in the order of their kinds of event.
pub(super) struct Tracks<'r> {
    record: &'r Record<'r>,
    group: &'r str,
    /// Each lane, and the thing that it shows.
    lanes: BTreeMap<(EventKind, String), (Lane, Option<Watched>)>,
}

impl<'r> Tracks<'r> {
    pub(super) fn new(record: &'r Record<'r>, group: &'r str) -> Self {
        Self { record, group, lanes: BTreeMap::new() }
    }

    /// Adds the state that an event shows by itself.
    pub(super) fn take(&mut self, event: &Event) {
        if let Some((name, Some(shown))) = event.observation.on_lane() {
            self.see(event, event.kind(), name, shown);
        }
    }

    /// Sets the state of this lane from this event on. If the state is the same as before, its span continues.
    pub(super) fn see(&mut self, event: &Event, about: EventKind, name: &str, shown: LaneState) {
        self.derive(event, Some(DerivedState::new(about, name, shown)));
    }

    /// Does the same, if the event changes a lane.
    pub(super) fn derive(&mut self, event: &Event, derived: Option<DerivedState>) {
        let Some(DerivedState { about, key, name, shown }) = derived else { return };
        let LaneState { state, words, since } = shown;
        let fresh = || (Lane { group: self.group.to_owned(), name, ..Lane::default() }, None);
        let (Lane { spans, .. }, watched) = self.lanes.entry((about, key)).or_insert_with(fresh);
        // A lane of the cluster that follows from all nodes says itself when one of them is unknown.
        if watched.is_none() && event.kind() == about {
            let is_own = event.node.as_deref().is_none_or(|node| node == self.group);
            *watched = watched_by(event).filter(|source| is_own || *source == Watched::Proxy);
        }
        // The time cannot be before the last known state.
        let at_s = since.map_or_else(|| self.record.at(event), |since| self.record.zero.seconds(since));
        let at_s = spans.last().map_or(at_s, |last| at_s.max(last.from_s));
        // Of several states at one moment, the last one counts.
        spans.pop_if(|last| last.from_s >= at_s && (last.state != state || last.words != words));
        if let Some(open) = spans.last_mut() {
            open.to_s = at_s;
            if open.state == state && open.words == words {
                return;
            }
        }
        spans.push(Span { from_s: at_s, to_s: at_s, state, words, line: event.line });
    }

    /// Returns the lanes that have a state. The last state of each lasts until the end of the record.
    pub(super) fn lanes(self) -> impl Iterator<Item = Lane> {
        let end_s = self.record.end_s();
        self.lanes.into_iter().filter_map(move |((about, _), (mut lane, watched))| {
            if let Some(open) = lane.spans.last_mut() {
                open.to_s = end_s;
            }
            lane.spans.retain(|span| !span.words.is_empty());
            lane.topic = match about {
                _ if lane.group != CLUSTER => Topic::Detail,
                EventKind::LeaderKey | EventKind::Role | EventKind::PairedSite => Topic::Leader,
                EventKind::Addresses => Topic::Route,
                _ if watched == Some(Watched::Proxy) => Topic::Route,
                _ => Topic::Detail,
            };
            if let Some(of) = watched.filter(|_| !lane.spans.is_empty()) {
                gaps::cut_out(self.record, &mut lane, &of);
            }
            (!lane.spans.is_empty()).then_some(lane)
        })
    }
}
