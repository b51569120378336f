//! Decodes the `rests_on` of a stored figure. **Invariant: no other code reads those words.**
//!
//! [`Figure`] is released and cannot gain a field, so the words that this file matches are a part of a result's format.

use super::{Accepted, Figure};
use crate::OutageEnd;

/// The beginning of the step that the judge proposes.
const PROPOSED_STEP: &str = "`{ until = ";

/// The two parts of a figure's `rests_on`.
#[doc(hidden)]
#[derive(Debug, PartialEq, Eq)]
pub struct StoredBasis<'f> {
    pub seen: &'f str,
    /// The change to the scenario that would decide the figure's limit.
    pub advice: Option<&'f str>,
}

impl Figure {
    #[doc(hidden)]
    pub fn basis(&self) -> StoredBasis<'_> {
        if self.accepted == Accepted::Unknown
            && let Some((seen, advice)) = self.rests_on.rsplit_once("; ")
            && advice.contains(PROPOSED_STEP)
        {
            return StoredBasis { seen, advice: Some(advice) };
        }
        StoredBasis { seen: &self.rests_on, advice: None }
    }

    /// Returns whether this end of the outage is the reason why the figure is a lower bound.
    #[doc(hidden)]
    pub fn is_cut_short_by(&self, end: &OutageEnd) -> bool {
        self.rests_on.starts_with(&end.to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::{super::basis::OutageBasis, *};

    #[test]
    fn the_words_of_a_basis_are_decoded() {
        let end = &OutageEnd::Revert;
        let figure = &Figure::at_least(5.0, OutageBasis::CutShort { end });
        assert!(figure.is_cut_short_by(end) && !figure.is_cut_short_by(&OutageEnd::CleanUp));
        assert!(!Figure::at_least(5.0, OutageBasis::LaterCutShort { end }).is_cut_short_by(end));
        assert_eq!(figure.basis().advice, None);
        for with_advice in [
            OutageBasis::RevertedBeforeLimit { figure, limit_s: 30.0 },
            OutageBasis::StepsEndedBeforeLimit { figure, limit_s: 30.0 },
        ] {
            let judged = Figure::at_least(5.0, with_advice).judge(Some(30.0));
            assert_eq!(judged.basis().seen, figure.rests_on);
            assert!(judged.basis().advice.is_some() && judged.is_cut_short_by(end));
        }
    }
}
