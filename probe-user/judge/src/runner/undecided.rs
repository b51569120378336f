//! Finds the expectations that more watching can still decide.

use std::time::Duration;

use netsplit_model::{
    clock::BootInstant,
    cluster::Timings,
    events::{Applied, Event, Reverted},
};
use netsplit_record::setup;
use netsplit_scenario::{Evidence, Expectation, Scenario};

/// The expectations that are not decided yet.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Undecided {
    pub(super) names: Vec<String>,
    /// The time until the last of their windows ends.
    pub(super) left: Duration,
}

/// Returns those of the `wanted` expectations that are not decided at the moment `now`. `None` if there are none.
pub(super) fn undecided(
    scenario: &Scenario,
    events: &[Event],
    timings: Timings,
    now: BootInstant,
    wanted: impl Fn(&Expectation) -> bool,
) -> Option<Undecided> {
    let mut evidence = Evidence::new(events, timings);
    // Observers report only changes, so the last event can be old.
    evidence.end = evidence.end.max(now);
    let setup = setup(&evidence.events);
    let judged = scenario.expectations.iter().filter(|one| wanted(one) && one.is_for(&setup, &evidence));
    // The record of a single client ends with its last event, which can be long ago.
    let until = |one: &Expectation| one.evaluate(&evidence).open_until.filter(|until| *until > now);
    let open = judged.filter_map(|one| Some((one.name.clone(), until(one)?)));
    let (names, ends): (Vec<_>, Vec<_>) = open.unzip();
    Some(Undecided { left: ends.into_iter().max()?.since(now), names })
}

/// Returns whether the record has the end of each cut on each of its nodes.
pub(super) fn cuts_have_ended(events: &[Event]) -> bool {
    let has_ended = |cut: &str, node: &Option<String>| {
        let mut here = events.iter().filter(|event| event.node == *node);
        here.any(|event| event.after::<Reverted>().is_some_and(|reverted| reverted.cut == cut))
    };
    events.iter().all(|event| event.after::<Applied>().is_none_or(|cut| has_ended(&cut.cut, &event.node)))
}
