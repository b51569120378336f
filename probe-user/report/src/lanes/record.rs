//! The events that lanes are made of.

use netsplit_judge::record::Zero;
use netsplit_model::events::{Event, OfKind};

/// A run's events, sorted by the boot clock, and the zero of its seconds.
pub(super) struct Record<'e> {
    pub(super) zero: Zero,
    pub(super) events: &'e [&'e Event],
}

impl<'e> Record<'e> {
    /// Returns the events with payloads of this type.
    pub(super) fn of<T: OfKind + 'e>(&self) -> impl Iterator<Item = (&'e Event, &'e T)> {
        self.events.iter().filter_map(|event| Some((*event, event.after()?)))
    }

    pub(super) fn at(&self, event: &Event) -> f64 {
        self.zero.seconds(event.boot_ns)
    }

    pub(super) fn begin_s(&self) -> f64 {
        self.events.first().map_or(0.0, |event| self.at(event))
    }

    pub(super) fn end_s(&self) -> f64 {
        self.events.last().map_or(0.0, |event| self.at(event))
    }
}
