//! Builds lanes from one state after another.

use std::collections::BTreeMap;

use super::{Lane, Record, Span};
use netsplit_model::events::{Event, EventKind, LaneState};

/// The lanes of a group, in the order of their kinds of event.
pub(super) struct Tracks<'r> {
    record: &'r Record<'r>,
    group: &'r str,
    lanes: BTreeMap<EventKind, Lane>,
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
        let LaneState { state, words, since } = shown;
        let fresh = || Lane { group: self.group.to_owned(), name: name.to_owned(), ..Lane::default() };
        let spans = &mut self.lanes.entry(about).or_insert_with(fresh).spans;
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
        self.lanes.into_values().filter_map(move |mut lane| {
            if let Some(open) = lane.spans.last_mut() {
                open.to_s = end_s;
            }
            lane.spans.retain(|span| !span.words.is_empty());
            (!lane.spans.is_empty()).then_some(lane)
        })
    }
}
