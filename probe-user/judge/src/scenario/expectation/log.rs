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
    clock::{BootInstant, in_seconds},
    events::{Environment, LogEntry},
    policy::Role,
    visible,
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
    match hidden(evidence, logged) {
        Some(why) if evaluation.verdict == ExpectationVerdict::Fail => {
            Evaluation::new(ExpectationVerdict::Error, evaluation.expected, why)
        }
        _ => evaluation,
    }
}

fn search(evidence: &Evidence<'_>, logged: &Logged, window: Option<&Window>) -> Evaluation {
    let (nodes, from) = match watched(evidence, &logged.node) {
        Ok(watched) => watched,
        Err(why) => return Evaluation::new(ExpectationVerdict::Error, logged.to_string(), why),
    };
    let what = format!("the log of {} has {}", nodes.join(" or "), logged.entry());
    if let Some(window) = window {
        return window
            .judge_first(&what, evidence, |from| logged.first(evidence, from).map(|event| event.boot_ns));
    }
    match logged.first(evidence, from) {
        Some(event) => {
            let node = event.node.as_deref().unwrap_or_default();
            let at_s = evidence.seconds(event.boot_ns);
            Evaluation::met(true, what, format!("{node} after {}", in_seconds(at_s.unwrap_or_default())))
                .at(at_s)
        }
        None => Evaluation::met(false, what, "it has none"),
    }
}

/// Returns why it is unknown whether Patroni meant to write an entry that its log does not have.
fn hidden(evidence: &Evidence<'_>, logged: &Logged) -> Option<String> {
    // Without a level, the entry may have any.
    let lowest = lowest_above(evidence, logged.level.unwrap_or(INFO))?;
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
        Err(why) => return Evaluation::new(ExpectationVerdict::Error, logged.to_string(), why),
    };
    let expected = format!("the log of {} never has {}", nodes.join(" or "), logged.entry());
    let found = entries(evidence, &logged.node, from).find(|(_, entry)| logged.is(entry));
    match found {
        None => match hidden(evidence, logged) {
            Some(why) => Evaluation::new(ExpectationVerdict::Error, expected, why),
            None => Evaluation::met(true, expected, "it has none"),
        },
        Some((event, entry)) => {
            let at_s = evidence.seconds(event.boot_ns);
            let node = event.node.as_deref().unwrap_or_default();
            let words = in_short(&entry.text);
            Evaluation::met(
                false,
                expected,
                format!("{node} after {}: {words}", in_seconds(at_s.unwrap_or_default())),
            )
            .at(at_s)
        }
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
        Err(why) => return Evaluation::new(ExpectationVerdict::Error, "tracebacks", why),
    };
    // The shortest tracebacks are warnings.
    if let Some(lowest) = lowest_above(evidence, "WARNING") {
        let why = format!("unknown: Patroni's log has only entries from {lowest} on");
        return Evaluation::new(ExpectationVerdict::Error, "tracebacks", why);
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
    let found: Vec<(BootInstant, String, Traceback)> = entries(evidence, node, zero)
        .filter_map(|(event, entry)| {
            Some((event.boot_ns, event.node.clone().unwrap_or_default(), traceback(entry)?))
        })
        .collect();
    let of = |wanted: bool| found.iter().filter(move |(_, _, traceback)| traceback.benign == wanted);
    let evaluation = |met, (at, node, traceback): &(BootInstant, String, Traceback), expected| {
        let at_s = evidence.seconds(*at);
        let words = in_short(&traceback.exception);
        let observed = format!("{node} after {}: {words}", in_seconds(at_s.unwrap_or_default()));
        Evaluation::met(met, expected, observed).at(at_s)
    };
    if let Some(other) = of(false).next().filter(|_| !others) {
        return evaluation(false, other, expected);
    }
    let first = of(true).next();
    match (benign, first, window) {
        (Benign::Expected, _, Some(window)) => window
            .judge_first(&expected, evidence, |from| of(true).map(|(at, ..)| *at).find(|at| *at >= from)),
        (Benign::Expected, Some(first), None) => evaluation(true, first, expected),
        (Benign::None, Some(first), _) => evaluation(false, first, expected),
        (Benign::Expected, None, None) => Evaluation::met(false, expected, "there was none"),
        (Benign::None, None, _) => Evaluation::met(true, expected, "there was none"),
        (Benign::Allowed, _, _) => {
            let count = of(true).count();
            let observed = match count {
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

fn in_short(text: &str) -> String {
    let line = text.lines().find(|line| !line.trim().is_empty()).unwrap_or_default();
    visible::in_short(line, LONGEST)
}
