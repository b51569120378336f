//! Expectations about PostgreSQL's own state, seen from inside.

use std::time::Duration;

use super::{Evaluation, Evidence};
use crate::Expression;
use netsplit_history::{TransitionKind, unseen};
use netsplit_protocol::events::Watched;

const TWO_WRITABLE: &str = "two nodes are writable";

/// The bounds of the time for which two nodes are writable, in one run.
#[derive(Clone, Copy)]
struct AllowedTime {
    at_least: Option<Duration>,
    at_most: Option<Duration>,
}

impl AllowedTime {
    fn evaluate(
        evidence: &Evidence<'_>,
        at_least: Option<&Expression>,
        at_most: Option<&Expression>,
    ) -> Result<Self, String> {
        Ok(Self {
            at_least: at_least.map(|span| evidence.span(span)).transpose()?,
            at_most: at_most.map(|span| evidence.span(span)).transpose()?,
        })
    }

    /// Returns whether this time is within the bounds. `seconds` is `None` if two nodes were never writable.
    fn allows(self, seconds: Option<f64>) -> bool {
        let Some(seconds) = seconds else { return self.at_least.is_none() };
        self.at_least.is_none_or(|least| seconds >= least.as_secs_f64())
            && self.at_most.is_none_or(|most| seconds <= most.as_secs_f64())
    }

    /// Returns whether every longer time has the same verdict as this one.
    fn is_settled_by(self, seconds: Option<f64>) -> bool {
        match (self.at_most, seconds) {
            (None, _) => self.allows(seconds),
            (Some(most), Some(seconds)) => seconds > most.as_secs_f64(),
            (Some(_), None) => false,
        }
    }

    fn in_words(self) -> String {
        match (self.at_least, self.at_most) {
            (Some(least), Some(most)) => {
                format!("{TWO_WRITABLE} for {:.1} s to {:.1} s", least.as_secs_f64(), most.as_secs_f64())
            }
            (Some(least), None) => format!("{TWO_WRITABLE} for at least {:.1} s", least.as_secs_f64()),
            (None, Some(most)) if most.is_zero() => "two nodes are never writable".to_owned(),
            (None, Some(most)) => format!("{TWO_WRITABLE} for at most {:.1} s", most.as_secs_f64()),
            (None, None) => TWO_WRITABLE.to_owned(),
        }
    }
}

/// Checks how long more than one node would have accepted writes.
pub(super) fn two_writable(
    evidence: &Evidence<'_>,
    at_least: Option<&Expression>,
    at_most: Option<&Expression>,
) -> Evaluation {
    let allowed = match AllowedTime::evaluate(evidence, at_least, at_most) {
        Ok(allowed) => allowed,
        Err(why) => return Evaluation::unknown(TWO_WRITABLE, why),
    };
    let expected = allowed.in_words();
    let windows = evidence.course.two_writable_primaries.as_deref().unwrap_or_default();
    let seconds = evidence.course.two_writable_primaries_s;
    let met = allowed.allows(seconds);
    let observed = match (seconds, windows.first()) {
        (Some(seconds), Some(window)) => format!("{} for {seconds:.1} s", window.nodes.join(" and ")),
        _ => "two nodes were never writable at once".to_owned(),
    };

    // The real time can only be longer than what was seen.
    let mut why_longer =
        evidence.zero.map_or_default(|zero| unseen(&evidence.events, &evidence.coverage, zero));
    if !met && windows.iter().any(|window| window.open) {
        why_longer.push("they were still writable when the run ended".to_owned());
    }
    if !why_longer.is_empty() && !allowed.is_settled_by(seconds) {
        let seen = if windows.is_empty() { String::new() } else { format!("; seen was {observed}") };
        return Evaluation::unknown(expected, format!("unknown: {}{seen}", why_longer.join("; ")));
    }
    Evaluation::met(met, expected, observed).at(windows.first().map(|window| window.from_s))
}

/// Checks whether a primary began a new timeline.
pub(super) fn timeline(evidence: &Evidence<'_>, grows: bool) -> Evaluation {
    let expected = if grows { "the WAL timeline grows" } else { "the WAL timeline stays the same" };
    let (Some(before), Some(after)) = evidence.course.timelines else {
        return Evaluation::unknown(expected, "no primary's timeline was seen");
    };
    let grew = evidence.transitions.iter().find(|transition| transition.what == TransitionKind::TimelineGrew);
    let observed = if after == before {
        format!("the WAL timeline stayed {before}")
    } else {
        format!("the WAL timeline went from {before} to {after}")
    };
    // A node that is seen again shows the timeline that it has begun meanwhile.
    let states: Vec<_> = evidence.nodes.iter().cloned().map(Watched::State).collect();
    let hidden = evidence.hidden_at_the_end(&states, expected).filter(|_| after == before);
    hidden.unwrap_or_else(|| {
        Evaluation::met((after > before) == grows, expected, observed).at(grew.map(|grew| grew.at_s))
    })
}
