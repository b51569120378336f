//! Expectations about a client's writes.

use std::time::Duration;

use super::{Evaluation, Evidence, ExpectationVerdict, Window, uninterrupted};
use crate::Expression;
use netsplit_model::{
    clients::APP,
    clock::{BootInstant, in_seconds},
    events::{ClientWrite, EventKind, WriteOutcome},
};
use netsplit_record::{
    History, OutageEnd, Transition, TransitionKind, WRITE_PAUSE, app, at_most as hidden_outage, clean_up,
    put_back, stops,
};

/// How long the client can take to give up a write, if it tries several hosts.
const LAST_ATTEMPT: Duration = Duration::from_secs(10);

/// Checks that writes stopped within the window, and for at most this long. Each of the two conditions is optional.
pub(super) fn stop(
    evidence: &Evidence<'_>,
    window: Option<&Window>,
    at_most: Option<&Expression>,
) -> Evaluation {
    let stopped = window.map(|window| stop_within(evidence, window));
    let lasted = at_most.map(|at_most| at_most_for(evidence, at_most));
    match (stopped, lasted) {
        (Some(stopped), Some(lasted)) if stopped.verdict == ExpectationVerdict::Pass => Evaluation {
            expected: format!("{}, and {}", stopped.expected, lasted.expected),
            observed: format!("{}, {}", stopped.observed, lasted.observed),
            ..lasted
        },
        (Some(stopped), _) => stopped,
        (None, Some(lasted)) => lasted,
        (None, None) => Evaluation::unknown("writes stop", "the expectation has no bound"),
    }
}

/// Checks that writes stopped within the window. A short gap and a short wait beside it can be a stop together.
fn stop_within(evidence: &Evidence<'_>, window: &Window) -> Evaluation {
    let found = timed(evidence, window, "writes stop", TransitionKind::WritesStopped);
    let (ExpectationVerdict::Fail, Ok(bounds)) = (found.verdict, window.bounds("", evidence)) else {
        return found;
    };
    let Some(mut client) = evidence.history().client(APP).cloned() else { return found };
    client.gaps.retain(|gap| gap.since < bounds.to());
    match hidden_outage(&client, bounds.earliest()) {
        Some((most, gap)) if window.not_before.is_none() && most.is_none_or(|most| most >= WRITE_PAUSE) => {
            Evaluation::unknown(found.expected, format!("unknown: {}", evidence.in_words(gap)))
        }
        _ => found,
    }
}

/// Checks that the longest outage is no longer than this.
fn at_most_for(evidence: &Evidence<'_>, at_most: &Expression) -> Evaluation {
    let what = "writes stop for at most";
    let limit = match evidence.span(at_most) {
        Ok(span) => span,
        Err(why) => return Evaluation::unknown(format!("{what} {at_most}"), why),
    };
    let expected = format!("{what} {:.1} s", limit.as_secs_f64());
    if let Some(unknown) = no_writes(evidence, &expected) {
        return unknown;
    }
    let metrics = &evidence.metrics;
    let mut found = match metrics.write_outage_longest_s {
        None => Evaluation::met(true, expected, never_stopped()),
        Some(longest_s) => compare_longest_outage(evidence, longest_s, limit, expected)
            .at(metrics.writes_back_s.or(metrics.writes_stopped_s)),
    };
    if found.verdict == ExpectationVerdict::Pass
        && let Some(since) = waits_since(evidence)
    {
        found = found.open(evidence, since + limit + LAST_ATTEMPT);
    }
    unless_longer_hidden(evidence, limit, found)
}

/// Compares the longest outage with its limit. An outage within the limit proves nothing if one is not over, or if the clean-up ended one.
fn compare_longest_outage(
    evidence: &Evidence<'_>,
    longest_s: f64,
    limit: Duration,
    expected: String,
) -> Evaluation {
    let observed = format!("longest outage: {longest_s:.1} s");
    let is_within_limit = longest_s <= limit.as_secs_f64();
    let stops = stops(&evidence.events, &evidence.coverage);
    if stops.last().is_some_and(|stop| stop.end.is_none()) {
        let observed = format!("{observed}, and {}", OutageEnd::Nothing);
        if !is_within_limit {
            return Evaluation::met(false, expected, observed);
        }
        let stop = evidence.transitions.iter().rfind(|change| change.what == TransitionKind::WritesStopped);
        let began = stop.map(|stop| stop.at).unwrap_or_default();
        return Evaluation::unknown(expected, observed).open(evidence, began + limit + LAST_ATTEMPT);
    }
    if is_within_limit
        && let Some(clean_up) = clean_up(&evidence.events)
        && stops.iter().any(|stop| stop.lasts_at(clean_up))
    {
        return Evaluation::unknown(expected, format!("{observed}, but {}", OutageEnd::CleanUp));
    }
    Evaluation::met(is_within_limit, expected, observed)
}

/// Returns since when the client may be in an outage that the record does not show yet. A write that hangs has no event.
fn waits_since(evidence: &Evidence<'_>) -> Option<BootInstant> {
    let mut writes =
        evidence.events.iter().rev().filter_map(|it| Some((it.boot_ns, it.after::<ClientWrite>()?)));
    let (last, _) = writes.clone().next()?;
    let (acknowledged, _) = writes.find(|(_, write)| write.outcome == WriteOutcome::Acknowledged)?;
    let fault = evidence.first_cut.max(put_back(&evidence.events).filter(|at| Some(*at) != evidence.revert));
    let is_quiet = evidence.end.since(last) > WRITE_PAUSE / 2;
    (acknowledged < last || Some(acknowledged) < fault || is_quiet).then_some(acknowledged)
}

/// Takes back that no outage was longer than the limit, if a gap of the client can hide one.
fn unless_longer_hidden(evidence: &Evidence<'_>, limit: Duration, found: Evaluation) -> Evaluation {
    let has_gaps = evidence.coverage.gaps(&app()).next().is_some();
    let Some(zero) = evidence.zero.filter(|_| has_gaps && found.verdict == ExpectationVerdict::Pass) else {
        return found;
    };
    let history = History::of(&evidence.events, zero);
    match history.client(APP).and_then(|client| hidden_outage(client, history.start(zero))) {
        Some((most, gap)) if most.is_none_or(|most| most > limit.max(WRITE_PAUSE)) => {
            let short = || {
                Evaluation::unknown(
                    &found.expected,
                    format!("unknown: the client was not seen all the time: {}", gap.why),
                )
            };
            evidence
                .hidden(&app(), &found.expected, gap.since, gap.end().min(evidence.end))
                .unwrap_or_else(short)
        }
        _ => found,
    }
}

/// Checks that writes came back after they had stopped, or were never away.
pub(super) fn back(evidence: &Evidence<'_>, window: &Window) -> Evaluation {
    let found = timed(evidence, window, "writes are back", TransitionKind::WritesBack);
    let Ok(bounds) = window.bounds("", evidence) else { return found };
    if evidence.metrics.writes_stopped_s.is_none() {
        return back_without_outage(evidence, window, bounds.to(), found);
    }
    if found.verdict == ExpectationVerdict::Fail
        && let Some(back) = last_return(evidence)
        && back.at < evidence.first_effect(bounds.from)
    {
        let observed =
            format!("they were back earlier, after {}, and did not stop again", in_seconds(back.at_s));
        return Evaluation { observed, ..found };
    }
    found
}

/// Corrects the evaluation of `writes-back` for a record without an outage. Writes that went on until the window's end pass, unless the
/// window has `not_before`, which demands an outage.
fn back_without_outage(
    evidence: &Evidence<'_>,
    window: &Window,
    window_end: BootInstant,
    found: Evaluation,
) -> Evaluation {
    let has_failed = found.verdict == ExpectationVerdict::Fail;
    // A write that hangs has no event yet.
    let waits_since = waits_since(evidence);
    let went_on = has_failed && waits_since.is_none_or(|since| since + WRITE_PAUSE > window_end);
    if window.not_before.is_some() {
        return if went_on { Evaluation { observed: app_never_stopped(evidence), ..found } } else { found };
    }
    let lacks_a_return = has_failed || found.open_until.is_some();
    let should_pass = went_on || (lacks_a_return && uninterrupted(&evidence.events, &evidence.metrics));
    if !should_pass {
        return found;
    }
    let can_still_stop = evidence.first_cut > evidence.revert || waits_since.is_some();
    let passed = Evaluation {
        verdict: ExpectationVerdict::Pass,
        observed: app_never_stopped(evidence),
        open_until: if can_still_stop { found.open_until } else { None },
        ..found
    };
    evidence.unless_hidden(&app(), passed)
}

/// Says that the writes of `app` never stopped, and whether those of another client did.
fn app_never_stopped(evidence: &Evidence<'_>) -> String {
    match stopped_client(evidence) {
        Some(other) => format!(
            "those of `{APP}` never stopped, but those of `{other}` did; `client = \"*\"` judges them, too"
        ),
        None => format!("they never stopped (no pause reached {} s)", WRITE_PAUSE.as_secs()),
    }
}

/// Returns another client than `app` that counts, and whose writes stopped.
fn stopped_client(evidence: &Evidence<'_>) -> Option<String> {
    let zero = evidence.zero?;
    let history = History::of(&evidence.events, zero);
    let (client, _, wait) = netsplit_record::longest_wait(&history, zero)?;
    (wait.is_stop() && client.name != APP).then(|| client.name.clone())
}

/// Returns the end of the last outage, unless that is not over.
fn last_return<'e>(evidence: &'e Evidence<'_>) -> Option<&'e Transition> {
    let kinds = [TransitionKind::WritesStopped, TransitionKind::WritesBack];
    let last = evidence.transitions.iter().rfind(|change| kinds.contains(&change.what))?;
    (last.what == TransitionKind::WritesBack).then_some(last)
}

/// Checks that writes never stopped.
pub(super) fn go_on(evidence: &Evidence<'_>) -> Evaluation {
    let expected = "writes go on throughout";
    if let Some(unknown) = no_writes(evidence, expected) {
        return unknown;
    }
    match evidence.metrics.write_outage_longest_s {
        None => unless_longer_hidden(evidence, WRITE_PAUSE, Evaluation::met(true, expected, never_stopped())),
        Some(longest) => {
            Evaluation::met(false, expected, format!("none was acknowledged for {longest:.1} s"))
                .at(evidence.metrics.writes_stopped_s)
        }
    }
}

/// Checks how many acknowledged writes were lost.
pub(super) fn lost(evidence: &Evidence<'_>, at_least: u64, at_most: Option<u64>) -> Evaluation {
    let expected = match (at_least, at_most) {
        (_, Some(0)) => "no acknowledged write is lost".to_owned(),
        (0, Some(most)) => format!("at most {most} acknowledged writes are lost"),
        (least, None) => format!("at least {least} acknowledged writes are lost"),
        (least, Some(most)) => format!("{least} to {most} acknowledged writes are lost"),
    };
    match evidence.metrics.writes_lost {
        None => Evaluation::unknown(expected, "the rows were not read back after the run"),
        // The real number can only be larger.
        Some(lost)
            if at_most.map_or(lost < at_least, |most| lost <= most)
                && let Some(why) = hidden_losses(evidence) =>
        {
            Evaluation::unknown(expected, format!("unknown: at least {lost} lost; {why}"))
        }
        Some(lost) => {
            let written = evidence.metrics.writes_acknowledged.unwrap_or_default();
            let read_back = evidence.events.iter().rev().find(|event| event.kind() == EventKind::RowsFound);
            Evaluation::met(
                (at_least..=at_most.unwrap_or(u64::MAX)).contains(&lost),
                expected,
                format!("{lost} of {written} lost"),
            )
            .at(read_back.and_then(|event| evidence.seconds(event.boot_ns)))
        }
    }
}

fn hidden_losses(evidence: &Evidence<'_>) -> Option<String> {
    evidence.hidden_losses.clone().or_else(|| {
        let zero = evidence.zero?;
        let history = History::of(&evidence.events, zero);
        history.hides_losses(history.client(APP)?, history.start(zero))
    })
}

fn timed(evidence: &Evidence<'_>, window: &Window, expected: &str, what: TransitionKind) -> Evaluation {
    if let Some(unknown) = no_writes(evidence, expected) {
        return unknown;
    }
    window.judge_first(expected, evidence, &app(), |from| {
        if what == TransitionKind::WritesStopped
            && let Some(at) = stop_in_window(evidence, from)
        {
            return Some(at);
        }
        Some(evidence.first_change(from, |change| change.what == what)?.at)
    })
}

/// Returns when the run's first outage began, if it belongs to a window that begins at `from`. Returns `from` for an outage that began
/// just before the window.
///
/// An attempt that meets the cut began a moment before its packet did. So an outage that lasts beyond the window's beginning belongs to
/// the window.
fn stop_in_window(evidence: &Evidence<'_>, from: BootInstant) -> Option<BootInstant> {
    let first_stop = evidence.transitions.iter().find(|change| {
        change.what == TransitionKind::WritesStopped && Some(change.at_s) == evidence.metrics.writes_stopped_s
    });
    if let (Some(zero), Some(stop)) = (evidence.zero, first_stop)
        && (from <= zero.at || stop.at >= from)
    {
        return Some(stop.at.max(from));
    }
    under_way(evidence, from).then_some(from)
}

/// Returns whether an outage was in progress at this moment that had begun with an attempt shortly before.
fn under_way(evidence: &Evidence<'_>, at: BootInstant) -> bool {
    let mut before = evidence.transitions.iter().filter(|t| t.at < at);
    let last = before.rfind(|t| matches!(t.what, TransitionKind::WritesStopped | TransitionKind::WritesBack));
    last.is_some_and(|last| last.what == TransitionKind::WritesStopped && at.since(last.at) < WRITE_PAUSE)
}

/// Describes writes without an outage. It names the shortest outage, because the RTO also counts shorter pauses.
fn never_stopped() -> String {
    format!("no pause of writes reached {} s", WRITE_PAUSE.as_secs())
}

/// Returns the evaluation for a client that never had an acknowledgement. Its writes can neither stop nor go on.
fn no_writes(evidence: &Evidence<'_>, expected: &str) -> Option<Evaluation> {
    match evidence.metrics.writes_acknowledged {
        None => Some(Evaluation::unknown(expected, "no client wrote")),
        Some(0) => Some(Evaluation::unknown(expected, "no write of the client was acknowledged")),
        Some(_) => None,
    }
}
