//! Expectations about Patroni's log.

use super::{Evaluation, Evidence, ExpectationVerdict, Window};
use crate::{
    record::{Traceback, traceback},
    scenario::{
        Logged,
        node_condition::log::{LEVELS, entries},
    },
};
use netsplit_model::{
    clock::BootInstant,
    events::{Environment, Event, LogEntry},
    policy::Role,
    visible::in_short,
};

/// The longest part of an entry that is shown, in characters.
const LONGEST: usize = 160;

/// The level of the entries that a healthy Patroni writes in each round.
const INFO: &str = "INFO";

/// What is expected of benign tracebacks, which only show that a client closed its connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Benign {
    Expected,
    None,
    Allowed,
}

/// The values of `benign`.
pub(super) const BENIGN: [(&str, Benign); 3] =
    [("expected", Benign::Expected), ("none", Benign::None), ("allowed", Benign::Allowed)];

/// The values of `other`: whether there may be other tracebacks.
pub(super) const OTHER: [(&str, bool); 2] = [("none", false), ("allowed", true)];

/// Checks that one of the nodes logged such an entry, in the window or at any time after the zero.
pub(super) fn contains(evidence: &Evidence<'_>, logged: &Logged, window: Option<&Window>) -> Evaluation {
    let evaluation = search(evidence, logged, window);
    match hidden(evidence, logged.level) {
        Some(why) if evaluation.verdict == ExpectationVerdict::Fail => {
            Evaluation::unknown(evaluation.expected, why)
        }
        _ => evaluation,
    }
}

fn search(evidence: &Evidence<'_>, logged: &Logged, window: Option<&Window>) -> Evaluation {
    let (nodes, from) = match watched(evidence, &logged.node) {
        Ok(watched) => watched,
        Err(why) => return Evaluation::unknown(logged.to_string(), why),
    };
    let what = format!("the log of {} has {}", nodes.join(" or "), logged.entry());
    if let Some(window) = window {
        return window.judge_first(&what, evidence, |from| Some(logged.first(evidence, from)?.0.boot_ns));
    }
    match logged.first(evidence, from) {
        Some((event, _)) => found(evidence, true, what, event, None),
        None => Evaluation::met(false, what, "it has none"),
    }
}

/// Returns the evaluation for a log entry that decides the verdict, with the first line of `text`.
fn found(
    evidence: &Evidence<'_>,
    met: bool,
    expected: String,
    event: &Event,
    text: Option<&str>,
) -> Evaluation {
    let node = event.node.as_deref().unwrap_or_default();
    let mut evaluation = evidence.seen_at(met, expected, node, event.boot_ns);
    if let Some(text) = text {
        let line = text.lines().find(|line| !line.trim().is_empty()).unwrap_or_default();
        evaluation.observed = format!("{}: {}", evaluation.observed, in_short(line, LONGEST));
    }
    evaluation
}

/// Returns why it is unknown whether Patroni meant to write an entry that its log does not have.
fn hidden(evidence: &Evidence<'_>, level: Option<&str>) -> Option<String> {
    // Without a level, the entry may have any.
    let lowest = lowest_above(evidence, level.unwrap_or(INFO))?;
    Some(format!("unknown: Patroni's log has only entries from {lowest} on"))
}

/// Returns the lowest level that Patroni logs, if it is above this one and above INFO.
fn lowest_above(evidence: &Evidence<'_>, level: &str) -> Option<String> {
    let environment = evidence.events.iter().find_map(|event| event.after::<Environment>())?;
    let lowest = environment.setup().log_level?;
    let rank = |level: &str| LEVELS.iter().position(|known| *known == level);
    (rank(&lowest)? > rank(level)?.max(rank(INFO)?)).then_some(lowest)
}

/// Checks that none of the nodes logged such an entry after the zero.
pub(super) fn lacks(evidence: &Evidence<'_>, logged: &Logged) -> Evaluation {
    let (nodes, from) = match watched(evidence, &logged.node) {
        Ok(watched) => watched,
        Err(why) => return Evaluation::unknown(logged.to_string(), why),
    };
    let expected = format!("the log of {} never has {}", nodes.join(" or "), logged.entry());
    match logged.first(evidence, from) {
        None => match hidden(evidence, logged.level) {
            Some(why) => Evaluation::unknown(expected, why),
            None => Evaluation::met(true, expected, "it has none"),
        },
        Some((event, entry)) => found(evidence, false, expected, event, Some(&entry.text)),
    }
}

/// Checks that benign tracebacks were logged or not, as expected, and no others unless they are allowed.
pub(super) fn tracebacks(
    evidence: &Evidence<'_>,
    node: &Role,
    benign: Benign,
    others: bool,
    window: Option<&Window>,
) -> Evaluation {
    let (nodes, zero) = match watched(evidence, node) {
        Ok(watched) => watched,
        Err(why) => return Evaluation::unknown("tracebacks", why),
    };
    // The shortest tracebacks are warnings.
    if let Some(why) = hidden(evidence, Some("WARNING")) {
        return Evaluation::unknown("tracebacks", why);
    }
    let logs = nodes.join(" or ");
    let mut expected = Vec::new();
    match benign {
        Benign::Expected => expected.push(format!("a benign traceback in the log of {logs}")),
        Benign::None => expected.push(format!("no benign traceback in the log of {logs}")),
        Benign::Allowed => {}
    }
    if !others {
        expected.push(format!("only benign tracebacks in the log of {logs}"));
    }
    let expected = if expected.is_empty() { "any traceback".to_owned() } else { expected.join("; ") };
    let all = entries(evidence, node, zero).filter_map(|(event, entry)| Some((event, traceback(entry)?)));
    let all: Vec<_> = all.collect();
    let of = |wanted: bool| all.iter().filter(move |(_, traceback)| traceback.benign == wanted);
    let evaluation = |met, (event, traceback): &(&Event, Traceback), expected| {
        found(evidence, met, expected, event, Some(&traceback.exception))
    };
    if let Some(other) = of(false).next().filter(|_| !others) {
        return evaluation(false, other, expected);
    }
    let first = of(true).next();
    match (benign, first, window) {
        (Benign::Expected, _, Some(window)) => window.judge_first(&expected, evidence, |from| {
            of(true).map(|(event, _)| event.boot_ns).find(|at| *at >= from)
        }),
        (Benign::Expected, Some(first), None) => evaluation(true, first, expected),
        (Benign::None, Some(first), _) => evaluation(false, first, expected),
        (Benign::Expected, None, None) => Evaluation::met(false, expected, "there was none"),
        (Benign::None, None, _) => Evaluation::met(true, expected, "there was none"),
        (Benign::Allowed, _, _) => {
            let observed = match of(true).count() {
                0 => "there was none".to_owned(),
                1 => "one benign traceback".to_owned(),
                many => format!("{many} benign tracebacks"),
            };
            Evaluation::met(true, expected, observed)
        }
    }
}

/// Returns the selected nodes and the zero, or why nothing is known about their logs.
fn watched(evidence: &Evidence<'_>, node: &Role) -> Result<(Vec<String>, BootInstant), String> {
    let nodes = evidence.nodes_of(node);
    if nodes.is_empty() {
        return Err(format!("no node was {node} in this run"));
    }
    // An empty entry shows only that the log can be read. Usually, a healthy Patroni soon writes more. If no entry has a level, netsplit does
    // not understand the log's format.
    let is_quiet = lowest_above(evidence, INFO).is_some();
    let logs = |name: &String| {
        let mut own = evidence.events.iter().filter(|event| event.node.as_ref() == Some(name));
        own.any(|event| event.after::<LogEntry>().is_some_and(|entry| is_quiet || !entry.level.is_empty()))
    };
    let unseen: Vec<&str> = nodes.iter().filter(|name| !logs(name)).map(String::as_str).collect();
    match evidence.zero {
        Some(zero) if unseen.is_empty() => Ok((nodes, zero.at)),
        _ => {
            let logs = unseen.join(" and ");
            Err(match lowest_above(evidence, INFO) {
                Some(lowest) => format!(
                    "unknown: no entry in the log of {logs} was seen, and Patroni writes only those from {lowest} on"
                ),
                None => format!("the log of {logs} was never seen, or has an unknown format"),
            })
        }
    }
}
