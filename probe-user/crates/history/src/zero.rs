//! The run's zero: the moment that every `at_s` counts from.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::marks::step_effects;
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{Event, EventKind, HitSummary, Observation, Reverted, StepMark};
use netsplit_spec::proof::EdgeProbe;

/// The moment that a run counts its seconds from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Zero {
    pub at: BootInstant,
    pub from: ZeroFrom,
}

/// The event that a run counts its seconds from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ZeroFrom {
    /// The first packet that a cut hit. It is a packet of netsplit's own probes only if the cuts hit no other packet.
    Hit,
    /// The first cut came into force. No cut hit a packet.
    Applied,
    /// An action on the cluster began: the first one under a cut that had hit nothing yet, or the first one of a run without cuts.
    Action,
    /// The first step began, or else the first event came. The run applied no cut and did no action.
    Start,
}

impl Zero {
    /// Returns the seconds from the zero to `at`, to the millisecond; negative before the zero.
    pub fn seconds(self, at: BootInstant) -> f64 {
        milliseconds(at.seconds_after(self.at))
    }

    /// Returns the zero, or the first fault if that came earlier.
    pub(crate) fn or_first_fault(self, ordered: &[&Event]) -> BootInstant {
        first_fault(ordered).map_or(self.at, |begin| begin.min(self.at))
    }
}

/// Rounds seconds to the millisecond.
pub fn milliseconds(seconds: f64) -> f64 {
    (seconds * 1e3).round() / 1e3
}

/// Returns the run's zero: the first packet hit, or an earlier action under a cut. Else it is the first cut in force, the first action on
/// the cluster, the first step, or the first event.
///
/// `None` only if there are no events at all. The order of `events` does not matter.
pub fn zero(events: &[Event]) -> Option<Zero> {
    if let Some(zero) = fixed_zero(events) {
        return Some(zero);
    }
    // No other traffic was certainly hit, so a hit of netsplit's own probes counts.
    if let Some(at) = events.iter().flat_map(hits).filter_map(|hit| hit.first).min() {
        return Some(Zero { at, from: ZeroFrom::Hit });
    }
    if let Some(at) = earliest(events, |event| event.kind() == EventKind::Applied) {
        return Some(Zero { at, from: ZeroFrom::Applied });
    }
    if let Some(at) = first_action(events) {
        return Some(Zero { at, from: ZeroFrom::Action });
    }
    if let Some(at) = earliest(events, |event| event.after::<StepMark>().is_some_and(StepMark::begins)) {
        return Some(Zero { at, from: ZeroFrom::Start });
    }
    let at = events.iter().map(|event| event.boot_ns).min()?;
    Some(Zero { at, from: ZeroFrom::Start })
}

/// Returns the time of the earliest event that matches. The order of `events` does not matter.
fn earliest(events: &[Event], matches: impl Fn(&Event) -> bool) -> Option<BootInstant> {
    events.iter().filter(|event| matches(event)).map(|event| event.boot_ns).min()
}

/// Returns the zero if no later hit can move it.
pub fn fixed_zero(events: &[Event]) -> Option<Zero> {
    let hit = first_of_others(events).map(|at| Zero { at, from: ZeroFrom::Hit });
    let action = first_action_under_a_cut(events).map(|at| Zero { at, from: ZeroFrom::Action });
    hit.into_iter().chain(action).min_by_key(|zero| zero.at)
}

fn first_action_under_a_cut(events: &[Event]) -> Option<BootInstant> {
    let count =
        |kind, until| events.iter().filter(|event| event.kind() == kind && event.boot_ns <= until).count();
    let steps = events.iter().filter_map(Event::after::<StepMark>).filter(|mark| !mark.is_undo());
    let begins = steps.filter_map(|mark| Some(mark.action.as_ref()?.began));
    begins.filter(|at| count(EventKind::Applied, *at) > count(EventKind::Reverted, *at)).min()
}

/// Returns when the first cut or action began.
pub fn first_fault(ordered: &[&Event]) -> Option<BootInstant> {
    let cut = ordered.iter().find(|event| event.kind() == EventKind::Applied).map(|event| event.boot_ns);
    cut.into_iter().chain(first_action(ordered.iter().copied())).min()
}

/// Returns the first hit that cannot come from netsplit's own probes.
fn first_of_others(events: &[Event]) -> Option<BootInstant> {
    let probes: Vec<&EdgeProbe> = events.iter().filter_map(Event::after).collect();
    events.iter().flat_map(hits).filter_map(|counters| hit_of_others(counters, &probes)).min()
}

/// Returns when a rule has certainly hit other traffic than netsplit's own probes.
///
/// A rule's counters keep its first hit. If that came before any probe of the cut, other traffic caused it. Otherwise other
/// traffic is certain only once there are more hits than the probes can have caused; then the last hit counts, at most a second
/// after the first.
fn hit_of_others(counters: &HitSummary, probes: &[&EdgeProbe]) -> Option<BootInstant> {
    let mut of_cut = probes.iter().filter(|probe| probe.cut == counters.cut);
    let hits_of_probes: u64 = of_cut.clone().map(|probe| probe.own_hits).sum();
    if of_cut.all(|probe| counters.first.is_some_and(|first| first < probe.began)) {
        counters.first
    } else if counters.packets > hits_of_probes {
        counters.last
    } else {
        None
    }
}

/// Returns when the first action on the cluster began.
pub fn first_action<'e>(events: impl IntoIterator<Item = &'e Event>) -> Option<BootInstant> {
    let actions = events.into_iter().filter_map(|event| event.after::<StepMark>()?.action.as_ref());
    actions.map(|action| action.began).min()
}

/// Returns the ends of cuts, each with the earliest moment at which packets can have passed again.
///
/// A node reports a revert when it has removed its programs. Packets pass before that, and other nodes may be quicker. So the moment of a
/// revert is that at which the run began it.
pub fn cut_ends<'run>(ordered: &[&'run Event]) -> impl Iterator<Item = (BootInstant, &'run Reverted)> {
    let effects = step_effects(ordered);
    let mut began = None;
    ordered.iter().filter_map(move |event| {
        if let Some(mark) = event.after::<StepMark>() {
            // After the end of a step, the run can end, and revert its cuts.
            let may_revert = mark.effect(effects).reverts() || !mark.begins();
            began = may_revert.then_some(event.boot_ns);
        }
        let end = event.after::<Reverted>()?;
        Some((began.filter(|_| end.why == Reverted::REVERT).unwrap_or(event.boot_ns), end))
    })
}

/// Returns the counters in an event: those of a hit, or the last ones of a reverted cut.
pub fn hits(event: &Event) -> impl Iterator<Item = &HitSummary> {
    let summaries = match &event.observation {
        Observation::Hit(hit) => std::slice::from_ref(&hit.after),
        Observation::Reverted(reverted) => &reverted.after.rules,
        _ => &[],
    };
    summaries.iter().filter(|summary| summary.packets > 0)
}

/// Sorts events by the boot clock. Observers run in parallel, so the recorder's order is only nearly that.
pub fn in_order(events: &[Event]) -> Vec<&Event> {
    let mut ordered: Vec<&Event> = events.iter().collect();
    ordered.sort_by_key(|event| event.boot_ns);
    ordered
}

/// Returns the events before a moment.
pub fn before<'event>(ordered: &[&'event Event], at: BootInstant) -> impl Iterator<Item = &'event Event> {
    ordered.iter().copied().take_while(move |event| event.boot_ns < at)
}
