//! Divides what a figure rests on, so that a report can show each part once.

use netsplit_judge::record::{Accepted, Figure};

/// The beginning of the step that the judge proposes. A stored figure has no field for its advice.
const PROPOSED_STEP: &str = "`{ until = ";

/// The two parts of a figure's `rests_on`.
pub(crate) struct Basis<'f> {
    pub(crate) seen: &'f str,
    /// The change to the scenario that would decide the figure's limit.
    pub(crate) advice: Option<&'f str>,
}

impl<'f> Basis<'f> {
    pub(crate) fn of(figure: &'f Figure) -> Self {
        if figure.accepted == Accepted::Unknown
            && let Some((seen, advice)) = figure.rests_on.rsplit_once("; ")
            && advice.contains(PROPOSED_STEP)
        {
            return Self { seen, advice: Some(advice) };
        }
        Self { seen: &figure.rests_on, advice: None }
    }
}
