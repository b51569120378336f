//! Expectations about a client's writes.

use std::time::Duration;

use super::{Evaluation, Evidence, ExpectationVerdict, Window, uninterrupted};
use crate::{
    record::{ClientHistory, History, TransitionKind, WRITE_PAUSE, as_app, ends_in_outage},
    scenario::Expression,
};
use netsplit_model::{
    clients::BESIDE,
    clock::BootInstant,
    events::EventKind,
    policy::{Namer, Role},
};

/// Evaluates an expectation about writes for another client than `app`. In the name of a client beside a node, a role can stand for the node.
/// `*` stands for the client with the longest outage, and for the lost writes of all.
pub(super) fn of_client(
    evidence: &Evidence<'_>,
    name: &str,
    evaluate: impl Fn(&Evidence<'_>) -> Evaluation,
) -> Evaluation {
    let role = name.strip_prefix(BESIDE).and_then(|word| Role::known(word, Namer::Action));
    let node = role.and_then(|role| evidence.nodes_of(&role).pop());
    let name = node.map_or_else(|| name.to_owned(), |node| format!("{BESIDE}{node}"));
    let history = evidence.zero.map(|zero| History::of(&evidence.events, zero)).unwrap_or_default();
    let writers =
        history.clients.iter().filter(|it| !it.writes.is_empty() && (name == "*" || it.name == name));
    let longest = |client: &&ClientHistory| {
        (!client.is_beside(), client.waits().iter().map(|(_, wait)| wait.length()).max())
    };
    let found = match writers.clone().max_by_key(longest) {
        Some(client) => {
            let events = as_app(&evidence.events, client);
            let mut own = Evidence::new(&events, evidence.scope.timings);
            own.metrics.writes_acknowledged =
                Some(writers.clone().map(|it| it.acknowledged().count() as u64).sum());
            own.metrics.writes_lost = writers.map(|it| Some(history.lost_by(it)?.len() as u64)).sum();
            evaluate(&own)
        }
        None => Evaluation::unknown(evaluate(evidence).expected, "this client did not write"),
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
    if evidence.metrics.writes_acknowledged.is_none() {
        return no_writes(&expected);
    }
    match evidence.metrics.write_outage_longest_s {
        None => Evaluation::met(true, expected, never_stopped()),
        Some(longest) => {
            let observed = format!("longest outage: {longest:.1} s");
            let open = format!("{observed}, and clients still could not write when the run ended");
            match (ends_in_outage(&evidence.events), longest <= at_most) {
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
    }
}

/// Checks that writes came back after they had stopped, or were never away.
pub(super) fn back(evidence: &Evidence<'_>, window: &Window) -> Evaluation {
    let found = timed(evidence, window, "writes are back", TransitionKind::WritesBack);
    if (found.verdict == ExpectationVerdict::Fail || found.open_until.is_some())
        && window.not_before.is_none()
        && uninterrupted(&evidence.events, &evidence.metrics)
    {
        // A cut that was not reverted can still stop them.
        let open_until = found.open_until.filter(|_| evidence.first_cut > evidence.revert);
        return Evaluation {
            verdict: ExpectationVerdict::Pass,
            observed: never_stopped(),
            open_until,
            ..found
        };
    }
    found
}

/// Checks that writes never stopped.
pub(super) fn go_on(evidence: &Evidence<'_>) -> Evaluation {
    let expected = "writes go on throughout";
    if evidence.metrics.writes_acknowledged.is_none() {
        return no_writes(expected);
    }
    match evidence.metrics.writes_stopped_s {
        None => Evaluation::met(true, expected, never_stopped()),
        Some(at_s) => {
            let longest = evidence.metrics.write_outage_longest_s.unwrap_or_default();
            Evaluation::met(false, expected, format!("none was acknowledged for {longest:.1} s"))
                .at(Some(at_s))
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

fn timed(evidence: &Evidence<'_>, window: &Window, expected: &str, what: TransitionKind) -> Evaluation {
    if evidence.metrics.writes_acknowledged.is_none() {
        return no_writes(expected);
    }
    window.judge_first(expected, evidence, |from| {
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

fn no_writes(expected: &str) -> Evaluation {
    Evaluation::unknown(expected, "no client wrote")
}
