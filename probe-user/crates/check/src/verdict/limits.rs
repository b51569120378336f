//! The limits by which a run is judged. A stored run keeps the defaults under which it ran.

use netsplit_protocol::events::{Environment, RunMethod};
use netsplit_scenario::Scenario;
use netsplit_spec::{
    accept::{Accept, Any, CountLimit, TimeLimit},
    system::SystemFacts,
};

const ANY_NUMBER: CountLimit = CountLimit::Any(Any::Any);

/// Returns the limits of a run. A record that has none has those of its scenario.
pub(super) fn of_run(scenario: &Scenario, environment: Option<&Environment>, method: &RunMethod) -> Accept {
    let recorded = environment.and_then(|environment| environment.accept.as_ref());
    let mut limits = recorded.unwrap_or(&scenario.accept).clone();
    if !method.has_strict_defaults {
        add_lenient_limits(&mut limits, environment.and_then(|environment| environment.system.as_ref()));
    }
    limits
}

/// Adds the defaults of a run whose defaults were not strict.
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
