//! The record in the form that causes need.

use super::Witness;
use crate::{
    record::{History, Outage, View, Zero, app, before, setup, stops, watched_by},
    scenario::{Evidence, Scenario},
};
use netsplit_model::{
    clock::{BootInstant, in_seconds},
    cluster::{PatroniSetup, lab_setting},
    events::{Environment, Event, LeaderKey, OfKind},
};

/// A run whose causes are looked for.
pub(crate) struct Run<'r> {
    pub(super) scenario: &'r Scenario,
    pub(super) evidence: &'r Evidence<'r>,
    pub(super) environment: &'r Environment,
    pub(super) history: &'r History,
    pub(super) setup: PatroniSetup,
    pub(super) zero: Zero,
    /// The times after the zero in which clients could not write.
    pub(super) outages: Vec<Outage>,
    /// Whether an expectation or a step failed.
    pub(super) has_failed: bool,
}

/// A node took the leader key from another one.
pub(super) struct Takeover<'r> {
    pub(super) old: &'r str,
    pub(super) new: &'r str,
    pub(super) event: &'r Event,
}

impl<'r> Run<'r> {
    /// Returns `None` if the record does not describe the cluster.
    pub(crate) fn new(
        scenario: &'r Scenario,
        evidence: &'r Evidence<'r>,
        history: &'r History,
        has_failed: bool,
    ) -> Option<Self> {
        let (events, zero) = (&evidence.events, evidence.zero?);
        let environment = events.iter().find_map(|event| event.after())?;
        // No cause can account for an outage of which only a part was seen.
        let is_whole = |outage: &Outage| {
            let (from, to) =
                (evidence.coverage.earliest(&app(), outage.begin), outage.end.unwrap_or(evidence.end));
            evidence.coverage.hiding(&app(), from, to).is_none()
        };
        let stops = stops(events, &evidence.coverage).into_iter();
        let outages = stops.filter(|outage| outage.seen_until > zero.at && is_whole(outage)).collect();
        Some(Self {
            scenario,
            evidence,
            environment,
            history,
            setup: setup(events),
            zero,
            outages,
            has_failed,
        })
    }

    /// Returns all events of one kind, in order.
    pub(super) fn all<T: OfKind + 'r>(
        &self,
    ) -> impl DoubleEndedIterator<Item = (&'r Event, &'r T)> + use<'r, T> {
        self.evidence.events.iter().filter_map(|event| Some((*event, event.after()?)))
    }

    /// Returns all events of one kind about one node, in order.
    pub(super) fn of<T: OfKind + 'r>(
        &self,
        node: &str,
    ) -> impl DoubleEndedIterator<Item = (&'r Event, &'r T)> {
        self.all().filter(move |(event, _)| event.node.as_deref() == Some(node))
    }

    /// Returns the last such event at or before a moment.
    pub(super) fn last<T: OfKind + 'r>(&self, node: &str, at: BootInstant) -> Option<(&'r Event, &'r T)> {
        self.of(node).rfind(|(event, _)| event.boot_ns <= at)
    }

    /// Returns the cluster's state just before a moment.
    pub(super) fn view(&self, at: BootInstant) -> View {
        View::after(before(&self.evidence.events, at))
    }

    /// Returns each change of the leader after the zero, in order.
    pub(super) fn takeovers(&self) -> Vec<Takeover<'r>> {
        let held: Vec<_> =
            self.all::<Option<LeaderKey>>().filter_map(|(event, key)| Some((event, key.as_ref()?))).collect();
        let pairs = held.iter().zip(held.iter().skip(1));
        let all =
            pairs.map(|((_, old), (event, new))| Takeover { old: &old.holder, new: &new.holder, event });
        all.filter(|one| one.old != one.new && one.event.boot_ns >= self.zero.at).collect()
    }

    /// Returns the first outage that overlaps a time.
    pub(super) fn outage_between(&self, from: BootInstant, to: BootInstant) -> Option<&Outage> {
        self.outages.iter().find(|outage| outage.begin <= to && from <= outage.seen_until)
    }

    /// Returns the value with which the lab was made. `None` if it has the default, or if the cluster is no lab.
    pub(super) fn lab_value(&self, key: &str) -> Option<&'r str> {
        lab_setting::value(&self.environment.lab.as_ref()?.set, key)
    }

    /// Returns a moment in words, such as `9.3 s`.
    pub(super) fn when(&self, at: BootInstant) -> String {
        in_seconds(self.zero.seconds(at))
    }

    /// Returns whether the event was seen only after a gap, so that its time is unknown.
    pub(super) fn is_late(&self, witness: &Witness) -> bool {
        let event =
            self.evidence.events.iter().find(|event| event.line.is_some() && event.line == witness.line);
        event.is_some_and(|event| {
            self.evidence.coverage.late_since(watched_by(event).as_slice(), event.boot_ns).is_some()
        })
    }

    pub(super) fn witness(&self, event: &Event, shows: impl Into<String>) -> Witness {
        Witness { line: event.line, at_s: self.zero.seconds(event.boot_ns), shows: shows.into() }
    }
}

/// Returns the time between two moments in words.
pub(super) fn lasted(from: BootInstant, to: BootInstant) -> String {
    in_seconds(to.seconds_after(from))
}

/// Returns a moment some seconds later.
pub(super) fn later(at: BootInstant, seconds: u64) -> BootInstant {
    BootInstant { ns: at.ns.saturating_add(seconds.saturating_mul(1_000_000_000)) }
}
