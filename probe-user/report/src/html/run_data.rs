//! What the sections of the page have in common.

use maud::Markup;

use crate::{lanes::Lanes, page::figure, trace};
use netsplit_judge::{record::Zero, verdict::RunResult};
use netsplit_model::events::Event;

/// A run, with the data that its sections need.
pub(super) struct RunData<'a> {
    pub(super) result: &'a RunResult,
    /// The events, sorted by the boot clock.
    pub(super) ordered: &'a [&'a Event],
    pub(super) zero: Option<Zero>,
    pub(super) lanes: Lanes,
}

impl<'a> RunData<'a> {
    /// Returns the event behind a moment that a report names.
    pub(super) fn at(&self, at_s: f64) -> Option<&'a Event> {
        trace::of_moment(self.ordered, self.zero?, &self.result.transitions, at_s)
    }

    /// Returns the line of the event behind this moment.
    pub(super) fn line_at(&self, at_s: Option<f64>) -> Option<usize> {
        self.at(at_s?)?.line
    }

    /// Returns the seconds from the run's zero to an event.
    pub(super) fn seconds(&self, event: &Event) -> f64 {
        self.zero.map_or(0.0, |zero| zero.seconds(event.boot_ns))
    }
}

/// Returns a link to an event, by its line.
pub(super) fn line_link(line: usize) -> Markup {
    figure(format!("line {line}"), Some(line))
}
