//! Finds the expectations that more watching can still decide.

use std::{collections::BTreeMap, time::Duration};

use netsplit_base::clock::BootInstant;
use netsplit_history::{by_group, setup};
use netsplit_protocol::events::{Applied, Event, Reverted};
use netsplit_scenario::{Evidence, Expectation, Scenario};
use netsplit_spec::cluster::Timings;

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
    let mut open = BTreeMap::new();
    for (place, group) in by_group(events).iter().enumerate() {
        let mut evidence = Evidence::new(&group.events, timings);
        // Observers report only changes, so the last event can be old.
        evidence.end = evidence.end.max(now);
        let setup = setup(&evidence.events);
        for (index, one) in scenario.expectations.iter().enumerate() {
            let is_meant = group.name.is_none_or(|name| one.is_about(name, place == 0));
            if is_meant
                && wanted(one)
                && one.is_for(&setup, &evidence)
                && let Some(until) = one.evaluate(&evidence).open_until.filter(|until| *until > now)
            {
                open.entry(index).and_modify(|known| *known = until.max(*known)).or_insert(until);
            }
        }
    }
    let names = open.keys().map(|index| scenario.expectations[*index].name.clone()).collect();
    Some(Undecided { left: open.into_values().max()?.since(now), names })
}

/// Returns whether the record has the end of each cut on each of its nodes.
pub(super) fn cuts_have_ended(events: &[Event]) -> bool {
    let has_ended = |cut: &str, node: &Option<String>| {
        let mut here = events.iter().filter(|event| event.node == *node);
        here.any(|event| event.after::<Reverted>().is_some_and(|reverted| reverted.cut == cut))
    };
    events.iter().all(|event| event.after::<Applied>().is_none_or(|cut| has_ended(&cut.cut, &event.node)))
}
