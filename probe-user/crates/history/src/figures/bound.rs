//! Why the RTO is only a lower bound.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Accepted, Figure, Figures};
use crate::OutageEnd;

/// What kept a run from measuring the whole outage.
#[derive(Clone, Debug, Default, PartialEq, JsonSchema, Serialize, Deserialize)]
pub(crate) struct OutageBound {
    /// The end of the outage, if that is the reason.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) cut_short_by: Option<OutageEnd>,
    /// The change to the scenario that would decide the limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) advice: Option<String>,
}

impl OutageBound {
    pub(super) fn is_empty(&self) -> bool {
        self.cut_short_by.is_none() && self.advice.is_none()
    }
}

impl Figures {
    /// Replaces the RTO by a figure that rests on something else.
    pub fn replace_outage(&mut self, figure: Figure) {
        self.outage = figure;
        self.outage_bound = OutageBound::default();
    }

    /// Returns the change to the scenario that would decide the limit of the RTO. The figure's `rests_on` ends with it.
    pub fn advice(&self) -> Option<&str> {
        if self.outage.accepted == Accepted::Unknown { self.outage_bound.advice.as_deref() } else { None }
    }

    /// Returns whether this end of the outage is the reason why the RTO is a lower bound.
    pub fn is_cut_short_by(&self, end: &OutageEnd) -> bool {
        match &self.outage_bound.cut_short_by {
            Some(OutageEnd::Several { after }) if after.first() == Some(end) => true,
            reason => reason.as_ref() == Some(end),
        }
    }
}
