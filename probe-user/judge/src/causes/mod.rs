//! Why the figures of a run are as they are, and which setting would change them.
//!
//! Causes are a pure function of the record. Each kind is a function that looks for its own evidence, and returns nothing without it. It also
//! returns nothing if neither a figure nor a failed expectation needs it. A cause is left out if the time of its evidence is unknown. The causes of one system are in a folder with its name.

mod kubernetes;
mod patroni;
mod roles;
mod run;
#[cfg(test)]
mod tests;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use netsplit_model::system::SystemKind;
pub(crate) use run::Run;

/// A function that returns a cause if the record has its evidence.
type Finder = fn(&Run<'_>) -> Option<Cause>;

/// The reason for a figure or for a failed expectation.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct Cause {
    /// The stable name of this kind of cause, such as `lag`.
    pub name: String,
    /// What happened, in one sentence.
    pub what: String,
    /// Why it happened.
    pub because: String,
    /// The events that show it, in order of time. There is at least one.
    pub events: Vec<Witness>,
    /// The setting that would change it. Missing if netsplit knows none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub change: Option<Advice>,
}

/// An event that shows a cause.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct Witness {
    /// The event's line in `events.jsonl`, from 1. `null` if the event could not be written.
    pub line: Option<usize>,
    /// When the event happened, in seconds from the run's zero.
    pub at_s: f64,
    /// What the event shows, in words.
    pub shows: String,
}

/// A setting that would change a cause.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct Advice {
    /// The setting with its new value, such as `failsafe_mode=true`.
    pub setting: String,
    /// What the setting does, and what it costs.
    pub effect: String,
    /// The command that measures the scenario on labs with and without the change. `null` if no lab can run the scenario.
    pub command: Option<String>,
}

/// Returns the causes of a run, in the order of their first events.
pub(crate) fn causes(run: &Run<'_>) -> Vec<Cause> {
    let finders: &[Finder] = match run.environment.kind() {
        SystemKind::Patroni => &patroni::CAUSES,
        SystemKind::Postgres | SystemKind::Commands | SystemKind::Nodes => &roles::CAUSES,
    };
    let mut causes: Vec<Cause> = finders.iter().filter_map(|find| find(run)).collect();
    causes.extend(kubernetes::service_led_astray(run));
    causes.retain(|cause| !cause.events.iter().any(|witness| run.is_late(witness)));
    for cause in &mut causes {
        cause.events.sort_by(|one, other| one.at_s.total_cmp(&other.at_s));
    }
    let first = |cause: &Cause| cause.events.first().map_or(0.0, |event| event.at_s);
    causes.sort_by(|one, other| first(one).total_cmp(&first(other)));
    causes
}
