//! Expectations about PostgreSQL's own state, seen from inside.

use super::{Evaluation, Evidence};
use crate::Expression;
use netsplit_model::events::Watched;
use netsplit_record::{TransitionKind, unseen};

/// Checks how long more than one node would have accepted writes.
pub(super) fn two_writable(
    evidence: &Evidence<'_>,
    at_least: Option<&Expression>,
    at_most: Option<&Expression>,
) -> Evaluation {
    let what = "two nodes are writable";
    let span = |expression: Option<&Expression>| expression.map(|span| evidence.span(span)).transpose();
    let (at_least, at_most) = match (span(at_least), span(at_most)) {
        (Ok(at_least), Ok(at_most)) => (at_least, at_most),
        (Err(why), _) | (_, Err(why)) => return Evaluation::unknown(what, why),
    };
    let expected = match (at_least, at_most) {
        (Some(least), Some(most)) => {
            format!("{what} for {:.1} s to {:.1} s", least.as_secs_f64(), most.as_secs_f64())
        }
        (Some(least), None) => format!("{what} for at least {:.1} s", least.as_secs_f64()),
        (None, Some(most)) if most.is_zero() => "two nodes are never writable".to_owned(),
        (None, Some(most)) => format!("{what} for at most {:.1} s", most.as_secs_f64()),
        (None, None) => what.to_owned(),
    };
    let windows = evidence.metrics.two_writable_primaries.as_deref().unwrap_or_default();
    let seconds = evidence.metrics.two_writable_primaries_s;
    let met = at_least.is_none_or(|least| seconds.is_some_and(|seconds| seconds >= least.as_secs_f64()))
        && at_most.is_none_or(|most| seconds.is_none_or(|seconds| seconds <= most.as_secs_f64()));
    let observed = match (seconds, windows.first()) {
        (Some(seconds), Some(window)) => format!("{} for {seconds:.1} s", window.nodes.join(" and ")),
        _ => "two nodes were never writable at once".to_owned(),
    };
    let mut unseen =
        evidence.zero.map(|zero| unseen(&evidence.events, &evidence.coverage, zero)).unwrap_or_default();
    if !met && windows.iter().any(|window| window.open) {
        unseen.push("they were still writable when the run ended".to_owned());
    }
    // The real time can only be longer than what was seen.
    let is_too_long = at_most.zip(seconds).is_some_and(|(most, seconds)| seconds > most.as_secs_f64());
    let settled = if met { at_most.is_none() } else { is_too_long };
    if !unseen.is_empty() && !settled {
        let seen = if windows.is_empty() { String::new() } else { format!("; seen was {observed}") };
        return Evaluation::unknown(expected, format!("unknown: {}{seen}", unseen.join("; ")));
    }
    Evaluation::met(met, expected, observed).at(windows.first().map(|window| window.from_s))
}

/// Checks whether a primary began a new timeline.
pub(super) fn timeline(evidence: &Evidence<'_>, grows: bool) -> Evaluation {
    let expected = if grows { "the WAL timeline grows" } else { "the WAL timeline stays the same" };
    let (Some(before), Some(after)) = (evidence.metrics.timeline_before, evidence.metrics.timeline_after)
    else {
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
