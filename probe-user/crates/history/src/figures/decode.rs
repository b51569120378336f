//! Why the RTO is only a lower bound. A run has that as a type. **Invariant: only a result from a file is decoded, and only here.**
//!
//! A stored [`Figure`] has the reason only in words, so the words that this file matches are a part of a result's format.

use super::{Accepted, Figure, Figures};
use crate::OutageEnd;

/// The beginning of the step that the judge proposes.
const PROPOSED_STEP: &str = "`{ until = ";

/// What kept a run from measuring the whole outage.
#[derive(Clone, Debug, Default)]
pub(crate) enum Bound {
    /// The result is from a file, which has only the words.
    #[default]
    InWords,
    Known {
        /// The end of the outage, if that is the reason.
        cut_short_by: Option<OutageEnd>,
        /// The change to the scenario that would decide the limit.
        advice: Option<String>,
    },
}

impl Bound {
    pub(super) const NONE: Self = Self::Known { cut_short_by: None, advice: None };
}

/// A result is the same with its types and with only their words.
impl PartialEq for Bound {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Figures {
    /// Replaces the RTO by a figure that rests on something else.
    pub fn replace_outage(&mut self, figure: Figure) {
        (self.outage, self.bound) = (figure, Bound::NONE);
    }

    /// Returns the change to the scenario that would decide the limit of the RTO. The figure's `rests_on` ends with it.
    pub fn advice(&self) -> Option<&str> {
        let advice = match &self.bound {
            Bound::Known { advice, .. } => advice.as_deref(),
            Bound::InWords => self
                .outage
                .rests_on
                .rsplit_once("; ")
                .map(|(_, last)| last)
                .filter(|last| last.contains(PROPOSED_STEP)),
        };
        advice.filter(|_| self.outage.accepted == Accepted::Unknown)
    }

    /// Returns whether this end of the outage is the reason why the RTO is a lower bound.
    pub fn is_cut_short_by(&self, end: &OutageEnd) -> bool {
        match &self.bound {
            Bound::Known { cut_short_by, .. } => match cut_short_by {
                Some(OutageEnd::Several { after }) if after.first() == Some(end) => true,
                reason => reason.as_ref() == Some(end),
            },
            Bound::InWords => self.outage.rests_on.starts_with(&end.to_string()),
        }
    }
}
