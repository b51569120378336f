//! One figure, and whether it is acceptable.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::basis::RestsOn;

/// One result of a run, such as the RTO.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct Figure {
    /// The measured value. `null` if it is unknown.
    pub value: Option<f64>,
    /// Whether the value is only a lower bound. The run ended or reverted its cut too early, or netsplit did not see everything.
    pub at_least: bool,
    /// How netsplit measured the value, or why the value is unknown or only a lower bound.
    pub rests_on: String,
    /// The largest acceptable value. `null` if every value is acceptable.
    pub limit: Option<f64>,
    /// Whether the value is acceptable.
    pub accepted: Accepted,
}

/// Whether a value or a run is acceptable, from good to bad.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Accepted {
    /// The value or the run is acceptable.
    Yes,
    /// netsplit did not see enough to say whether the value or the run is acceptable.
    Unknown,
    /// The value or the run is not acceptable.
    No,
}

impl Figure {
    /// Makes a figure that has no limit yet.
    pub(super) fn new(value: Option<f64>, at_least: bool, basis: impl RestsOn) -> Self {
        Self { value, at_least, ..Self::unknown(basis.to_string()) }
    }

    pub(super) fn exactly(value: f64, basis: impl RestsOn) -> Self {
        Self::new(Some(value), false, basis)
    }

    pub(super) fn at_least(value: f64, why: impl RestsOn) -> Self {
        Self::new(Some(value), true, why)
    }

    pub(super) fn unmeasured(why: impl RestsOn) -> Self {
        Self::new(None, false, why)
    }

    pub fn unknown(why: impl Into<String>) -> Self {
        Self { value: None, at_least: false, rests_on: why.into(), limit: None, accepted: Accepted::Yes }
    }

    /// Returns whether it is unknown, or only a lower bound.
    pub fn is_open(&self) -> bool {
        self.at_least || self.value.is_none()
    }

    /// Joins the values, and keeps the words of this figure. The result has the worse judgement, and is exact only if both are.
    pub(super) fn joined(self, other: &Self, join: fn(f64, f64) -> f64) -> Self {
        let value = self.value.into_iter().chain(other.value).reduce(join);
        let at_least = value.is_some() && (self.is_open() || other.is_open());
        Self { value, at_least, accepted: self.accepted.max(other.accepted), ..self }
    }

    #[must_use]
    pub fn judge(self, limit: Option<f64>) -> Self {
        let accepted = match (self.value, limit) {
            (_, None) => Accepted::Yes,
            (None, _) => Accepted::Unknown,
            (Some(value), Some(limit)) if value > limit => Accepted::No,
            _ if self.at_least => Accepted::Unknown,
            _ => Accepted::Yes,
        };
        Self { limit, accepted, ..self }
    }
}
