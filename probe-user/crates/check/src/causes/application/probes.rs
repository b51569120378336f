//! The probes of an application in one time.

use std::ops::Range;

use crate::causes::{Run, run::most_frequent};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{AppProbe, Event};

pub(super) struct Probes<'r>(Vec<(&'r Event, &'r AppProbe)>);

impl<'r> Probes<'r> {
    /// Returns the probes that ended after the start of a time, and no later than its end.
    pub(super) fn within(run: &Run<'r>, name: &str, time: &Range<BootInstant>) -> Self {
        let probes = run.all::<AppProbe>().filter(|(_, probe)| probe.application == name);
        Self(probes.filter(|(event, _)| time.start < event.boot_ns && event.boot_ns <= time.end).collect())
    }

    pub(super) fn count(&self) -> usize {
        self.0.len()
    }

    pub(super) fn first(&self) -> Option<&'r Event> {
        self.0.first().map(|(event, _)| *event)
    }

    pub(super) fn failed(&self) -> impl DoubleEndedIterator<Item = (&'r Event, &'r AppProbe)> {
        self.0.iter().copied().filter(|(_, probe)| probe.error.is_some())
    }

    pub(super) fn usual_error(&self) -> Option<&'r str> {
        most_frequent(self.0.iter().filter_map(|(_, probe)| probe.error.as_deref()))
    }
}
