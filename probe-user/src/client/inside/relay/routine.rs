//! What a service did all the time before the fault, and whether it does each of that again. A heartbeat can come back while a
//! worker has stopped, or a subscription is lost.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use crate::client::job::Activity;

/// An activity is steady if each of this many slices of time before the fault has it.
const SLICES: u32 = 3;

#[derive(Debug, Default)]
pub(in crate::client::inside) struct Routine(BTreeMap<Activity, Times>);

#[derive(Debug, Default)]
struct Times {
    before: Vec<Instant>,
    since: usize,
}

impl Routine {
    pub(super) fn before_fault(&mut self, activity: Activity, now: Instant) {
        self.0.entry(activity).or_default().before.push(now);
    }

    pub(super) fn lacks(&self, activity: &Activity) -> bool {
        // A slow answer can look like one push.
        let needed = if *activity == Activity::Push { 3 } else { 1 };
        self.0.get(activity).is_some_and(|times| times.since < needed)
    }

    pub(super) fn since_fault(&mut self, activity: &Activity) {
        if let Some(times) = self.0.get_mut(activity) {
            times.since += 1;
        }
    }

    /// Returns the first activity that was steady in this span before the fault, and has not come back.
    pub(in crate::client::inside) fn missing(&self, fault: Instant, span: Duration) -> Option<Activity> {
        // The service may need the first part of the span to start.
        let slice = span / (SLICES + 1);
        let is_steady = |times: &Times| {
            let has = |number: u32| {
                times.before.iter().any(|at| (slice * number..slice * (number + 1)).contains(&(fault - *at)))
            };
            (0..SLICES).all(has)
        };
        let (activity, _) =
            self.0.iter().find(|(activity, times)| self.lacks(activity) && is_steady(times))?;
        Some(activity.clone())
    }
}
