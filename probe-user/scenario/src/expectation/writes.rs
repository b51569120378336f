//! Expectations about a client's writes.

use std::time::Duration;

use super::{Evaluation, Evidence, ExpectationVerdict, Window, uninterrupted};
use crate::Expression;
use netsplit_model::{
    clients::{APP, BESIDE, client_in_words},
    clock::{BootInstant, in_seconds},
    events::{ClientWrite, EventKind, WriteOutcome},
    policy::{Namer, Role},
};
use netsplit_record::{
    ClientHistory, History, OutageEnd, Transition, TransitionKind, WRITE_PAUSE, app, as_app,
    at_most as hidden_outage, clean_up, put_back, stops,
};

/// Evaluates an expectation about writes for another client than `app`. In the name of a client beside a node, a role can stand for the node.
/// `*` stands for each client that has outages, and for the lost writes of all.
pub(super) fn of_client(
    evidence: &Evidence<'_>,
    name: &str,
    is_about_losses: bool,
    evaluate: impl Fn(&Evidence<'_>) -> Evaluation,
) -> Evaluation {
    let role = name.strip_prefix(BESIDE).and_then(|word| Role::known(word, Namer::Action));
    let node = role.and_then(|role| evidence.nodes_of(&role).pop());
    let name = node.map_or_else(|| name.to_owned(), |node| format!("{BESIDE}{node}"));
    let history = evidence.zero.map(|zero| History::of(&evidence.events, zero)).unwrap_or_default();
    let start = evidence.zero.map(|zero| history.start(zero)).unwrap_or_default();
    let writers: Vec<_> = history
        .clients
        .iter()
        .filter(|it| !it.writes.is_empty() && (name == "*" || it.name == name))
        .collect();
    let of = |client: &ClientHistory| {
        let mut events = as_app(&evidence.events, client);
        // The history knows which gaps can hide losses.
        events.retain(|event| !is_about_losses || event.kind() != EventKind::Gap);
        let mut own = Evidence::new(&events, evidence.scope.timings);
        if is_about_losses {
            own.metrics.writes_acknowledged =
                Some(writers.iter().map(|it| it.acknowledged().count() as u64).sum());
            own.metrics.writes_lost = writers.iter().map(|it| Some(history.lost_by(it)?.len() as u64)).sum();
            own.hidden_losses = writers.iter().find_map(|it| history.hides_losses(it, start));
        }
        evaluate(&own)
    };
    let with_outages = writers.iter().copied().filter(|it| name != "*" || history.has_outages(it, start));
    let longest = with_outages.clone().max_by_key(|client| {
        client.waits().iter().filter(|(_, wait)| wait.seen_until > start).map(|(_, wait)| wait.length()).max()
    });
    let found = match longest.or(writers.first().copied()) {
        None => Evaluation::unknown(evaluate(evidence).expected, "this client did not write"),
        Some(client) => {
            let mut found = (client, of(client));
            // A gap or a pause of another client can hide a longer outage.
            for other in with_outages.filter(|it| (it.unseen.is_some() || it.is_beside()) && !is_about_losses)
            {
                if found.1.verdict == ExpectationVerdict::Pass {
                    let evaluation = of(other);
                    found = if evaluation.verdict == ExpectationVerdict::Error {
                        (other, evaluation)
                    } else {
                        found
                    };
                }
            }
            let (client, found) = found;
            let is_named = name == "*" && !is_about_losses && found.verdict != ExpectationVerdict::Pass;
            let observed = if is_named {
                format!("for {}, {}", client_in_words(&client.name), found.observed)
            } else {
                found.observed
            };
            Evaluation { observed, ..found }
        }
    };
    let name = if name == "*" { "all clients" } else { &name };
    Evaluation { expected: format!("{name}: {}", found.expected), ..found }
}

/// How long the client can take to give up a write, if it tries several hosts.
const LAST_ATTEMPT: Duration = Duration::from_secs(10);

/// Checks that writes stopped within the window, and for at most this long. Each of the two conditions is optional.
pub(super) fn stop(
    evidence: &Evidence<'_>,
    window: Option<&Window>,
    at_most: Option<&Expression>,
) -> Evaluation {
    let stopped = window.map(|window| timed(evidence, window, "writes stop", TransitionKind::WritesStopped));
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

/// Checks that the longest outage is no longer than this.
fn at_most_for(evidence: &Evidence<'_>, at_most: &Expression) -> Evaluation {
    let what = "writes stop for at most";
    let limit = match evidence.span(at_most) {
        Ok(span) => span,
        Err(why) => return Evaluation::unknown(format!("{what} {at_most}"), why),
    };
    let at_most = limit.as_secs_f64();
    let expected = format!("{what} {at_most:.1} s");
    if let Some(unknown) = no_writes(evidence, &expected) {
        return unknown;
    }
    let stops = stops(&evidence.events, &evidence.coverage);
    let is_open = stops.last().is_some_and(|stop| stop.end.is_none());
    let was_cut_short =
        clean_up(&evidence.events).is_some_and(|at| stops.iter().any(|stop| stop.lasts_at(at)));
    let found = match evidence.metrics.write_outage_longest_s {
        None => Evaluation::met(true, expected, never_stopped()),
        Some(longest) => {
            let observed = format!("longest outage: {longest:.1} s");
            let open = format!("{observed}, and {}", OutageEnd::Nothing);
            match (is_open, longest <= at_most) {
                (false, true) if was_cut_short => {
                    Evaluation::unknown(expected, format!("{observed}, but {}", OutageEnd::CleanUp))
                }
                (false, is_short) => Evaluation::met(is_short, expected, observed),
                (true, false) => Evaluation::met(false, expected, open),
                (true, true) => {
                    let stop =
                        evidence.transitions.iter().rfind(|it| it.what == TransitionKind::WritesStopped);
                    let began = stop.map(|stop| stop.at).unwrap_or_default();
                    Evaluation::unknown(expected, open).open(evidence, began + limit + LAST_ATTEMPT)
                }
            }
            .at(evidence.metrics.writes_back_s.or(evidence.metrics.writes_stopped_s))
        }
    };
    let found = match waits_since(evidence).filter(|_| found.verdict == ExpectationVerdict::Pass) {
        Some(since) => found.open(evidence, since + limit + LAST_ATTEMPT),
        None => found,
    };
    unless_longer_hidden(evidence, limit, found)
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
    let has_failed = found.verdict == ExpectationVerdict::Fail;
    let Ok(bounds) = window.bounds("", evidence) else { return found };
    if evidence.metrics.writes_stopped_s.is_some() {
        return match last_return(evidence) {
            Some(back) if has_failed && back.at < evidence.first_effect(bounds.from) => {
                let observed = format!(
                    "they were back earlier, after {}, and did not stop again",
                    in_seconds(back.at_s)
                );
                Evaluation { observed, ..found }
            }
            _ => found,
        };
    }
    // A write that hangs has no event yet.
    let waits_since = waits_since(evidence);
    let went_on = has_failed && waits_since.is_none_or(|since| since + WRITE_PAUSE > bounds.to());
    let observed = match stopped_client(evidence) {
        Some(other) => format!(
            "those of `{APP}` never stopped, but those of `{other}` did; `client = \"*\"` judges them, too"
        ),
        None => format!("they never stopped (no pause reached {} s)", WRITE_PAUSE.as_secs()),
    };
    if window.not_before.is_some() {
        return if went_on { Evaluation { observed, ..found } } else { found };
    }
    let is_missing = has_failed || found.open_until.is_some();
    if !(went_on || is_missing && uninterrupted(&evidence.events, &evidence.metrics)) {
        return found;
    }
    let can_still_stop = evidence.first_cut > evidence.revert || waits_since.is_some();
    let open_until = if can_still_stop { found.open_until } else { None };
    evidence.unless_hidden(
        &app(),
        Evaluation { verdict: ExpectationVerdict::Pass, observed, open_until, ..found },
    )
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
        // An attempt that meets the cut began a moment before its packet did. So an outage that lasts beyond the window's
        // beginning belongs to the window.
        let stopped = |at_s: Option<f64>| {
            let zero = evidence.zero?;
            let found = evidence.transitions.iter().find(|t| t.what == what && Some(t.at_s) == at_s)?;
            (from <= zero.at || found.at >= from).then_some(found.at.max(from))
        };
        let later = || evidence.first_change(from, |change| change.what == what).map(|found| found.at);
        if what != TransitionKind::WritesStopped {
            return later();
        }
        let begun = || under_way(evidence, from).then_some(from);
        stopped(evidence.metrics.writes_stopped_s).or_else(begun).or_else(later)
    })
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
