//! A stored run keeps the defaults under which it ran.
//!
//! A record has the limits of its files as they were merged then. So the old order of limits needs no code.

use netsplit_protocol::events::{Environment, Event, Revision};
use netsplit_scenario::Scenario;
use netsplit_spec::{
    accept::{Accept, Any, CountLimit, TimeLimit},
    system::SystemFacts,
};

const ANY_NUMBER: CountLimit = CountLimit::Any(Any::Any);

/// What held for a run unless its files said otherwise.
pub(crate) struct Defaults {
    /// Whether it has today's default limits, and its warnings and what it has not checked have their consequences.
    pub(crate) are_strict: bool,
}

impl Defaults {
    pub(crate) fn of(ordered: &[&Event]) -> Self {
        let revision = ordered.iter().find_map(|event| event.after::<Revision>());
        Self { are_strict: revision.is_some_and(|revision| revision.number >= Revision::STRICT_DEFAULTS) }
    }

    /// Returns the limits of a run, with each default that differs from today's. The oldest records have only those of their scenario.
    pub(crate) fn limits(&self, scenario: &Scenario, environment: Option<&Environment>) -> Accept {
        let recorded = environment.and_then(|environment| environment.accept.as_ref());
        let mut limits = recorded.unwrap_or(&scenario.accept).clone();
        if !self.are_strict {
            add_lenient_limits(&mut limits, environment.and_then(|environment| environment.system.as_ref()));
        }
        limits
    }
}

/// Adds the defaults of the revisions before [`Revision::STRICT_DEFAULTS`].
fn add_lenient_limits(limits: &mut Accept, system: Option<&SystemFacts>) {
    limits.lost_writes_anywhere.get_or_insert(ANY_NUMBER);
    limits.stored_twice.get_or_insert(ANY_NUMBER);
    limits.lost_slots.get_or_insert(ANY_NUMBER);
    // What netsplit could not measure had no limit.
    if system.and_then(SystemFacts::why_unread).is_some() {
        limits.lost_writes.get_or_insert(ANY_NUMBER);
    }
    if system.and_then(SystemFacts::why_not_seen_writable).is_some() {
        limits.split_brain.get_or_insert(TimeLimit::Any);
    }
    if limits.split_brain == Some(TimeLimit::Any) {
        limits.diverged.get_or_insert(ANY_NUMBER);
    }
}
