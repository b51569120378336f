//! Expectations about Patroni's log.

use crate::{
    Logged,
    expectation::{Evaluation, Evidence, ExpectationVerdict, Window},
    node_condition::{LEVELS, entries},
};
use netsplit_base::{clock::BootInstant, visible::in_short};
use netsplit_history::{Traceback, traceback};
use netsplit_protocol::events::{Environment, Event, LogEntry, Watched};
use netsplit_spec::policy::Role;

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
pub(in crate::expectation) const BENIGN: [(&str, Benign); 3] =
    [("expected", Benign::Expected), ("none", Benign::None), ("allowed", Benign::Allowed)];

/// The values of `other`: whether there may be other tracebacks.
pub(in crate::expectation) const OTHER: [(&str, bool); 2] = [("none", false), ("allowed", true)];

/// Checks that one of the nodes logged such an entry, in the window or at any time after the zero.
pub(in crate::expectation) fn contains(
    evidence: &Evidence<'_>,
    logged: &Logged,
    window: Option<&Window>,
) -> Evaluation {
    let evaluation = search(evidence, logged, window);
    match hidden(evidence, logged.level).or_else(|| unread(evidence, &logged.node, &logged.text)) {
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
        return window.judge_first(&what, evidence, &logs_of(evidence, &logged.node), |from| {
            Some(logged.first(evidence, from)?.0.boot_ns)
        });
    }
    match logged.first(evidence, from) {
        Some((event, _)) => found(evidence, true, what, event, None),
        None => Evaluation::met(false, what, "the log has no such entry"),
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

/// Returns why a part of a node's log is not in the record, if one is not.
fn gap(evidence: &Evidence<'_>, node: &Role) -> Option<String> {
    let zero = evidence.zero?.at;
    let logs = logs_of(evidence, node);
    // The shortest gap can have had the line.
    if let Some(gap) = evidence.coverage.gaps(&logs).find(|gap| !gap.caught_up && gap.end() > zero) {
        return Some(format!("unknown: {} was not read completely: {}", gap.of, gap.why));
    }
    let node = evidence.nodes_of(node).into_iter().find(|node| has_new_reader(evidence, node, zero))?;
    Some(format!("unknown: the log of {node} was not read completely: its host had no agent for a time"))
}

/// Returns whether a second reader began after a moment, as after a reboot. Each begins at the log's end, and sends an empty entry.
fn has_new_reader(evidence: &Evidence<'_>, node: &str, after: BootInstant) -> bool {
    let log = [Watched::Log(node.to_owned())];
    let has_caught_up = |at| evidence.coverage.gaps(&log).any(|gap| gap.caught_up && gap.until == Some(at));
    let of_node = evidence.events.iter().filter(|event| event.node.as_deref() == Some(node));
    let empty = of_node.filter(|event| event.after() == Some(&LogEntry::default()));
    empty.skip(1).any(|event| event.boot_ns > after && !has_caught_up(event.boot_ns))
}

fn logs_of(evidence: &Evidence<'_>, node: &Role) -> Vec<Watched> {
    evidence.nodes_of(node).into_iter().map(Watched::Log).collect()
}

/// Returns why it is unknown whether Patroni wrote an entry with this text: a part of the log is missing, or a line has the text, but
/// netsplit does not know its level.
fn unread(evidence: &Evidence<'_>, node: &Role, text: &str) -> Option<String> {
    if let Some(why) = gap(evidence, node) {
        return Some(why);
    }
    let mut all = entries(evidence, node, evidence.zero?.at);
    let (event, _) = all.find(|(event, entry)| {
        let has_levels = || own(evidence, event.node.as_deref()).any(|entry| !entry.level.is_empty());
        entry.level.is_empty() && entry.text.contains(text) && (entry.has_unknown_format() || !has_levels())
    })?;
    Some(unknown_format(event.node.as_deref()?))
}

fn unknown_format(logs: &str) -> String {
    format!("unknown: netsplit does not understand the format of the log of {logs}")
}

/// Returns all entries of a node.
fn own<'e>(evidence: &'e Evidence<'_>, node: Option<&'e str>) -> impl Iterator<Item = &'e LogEntry> {
    evidence
        .events
        .iter()
        .filter(move |event| event.node.as_deref() == node)
        .filter_map(|event| event.after())
}

/// Returns the lowest level that Patroni logs, if it is above this one and above INFO.
fn lowest_above(evidence: &Evidence<'_>, level: &str) -> Option<String> {
    let environment = evidence.events.iter().find_map(|event| event.after::<Environment>())?;
    let lowest = environment.setup().log_level?;
    let rank = |level: &str| LEVELS.iter().position(|known| *known == level);
    (rank(&lowest)? > rank(level)?.max(rank(INFO)?)).then_some(lowest)
}

/// Checks that none of the nodes logged such an entry after the zero.
pub(in crate::expectation) fn lacks(evidence: &Evidence<'_>, logged: &Logged) -> Evaluation {
    let (nodes, from) = match watched(evidence, &logged.node) {
        Ok(watched) => watched,
        Err(why) => return Evaluation::unknown(logged.to_string(), why),
    };
    let expected = format!("the log of {} never has {}", nodes.join(" or "), logged.entry());
    match logged.first(evidence, from) {
        None => match hidden(evidence, logged.level).or_else(|| unread(evidence, &logged.node, &logged.text))
        {
            Some(why) => Evaluation::unknown(expected, why),
            None => Evaluation::met(true, expected, "the log has no such entry"),
        },
        Some((event, entry)) => found(evidence, false, expected, event, Some(&entry.text)),
    }
}

/// Checks that benign tracebacks were logged or not, as expected, and no others unless they are allowed.
pub(in crate::expectation) fn tracebacks(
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
    if let Some(why) =
        hidden(evidence, Some("WARNING")).or_else(|| unread(evidence, node, LogEntry::TRACEBACK))
    {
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
        (Benign::Expected, _, Some(window)) => {
            window.judge_first(&expected, evidence, &logs_of(evidence, node), |from| {
                of(true).map(|(event, _)| event.boot_ns).find(|at| *at >= from)
            })
        }
        (Benign::Expected, Some(first), None) => evaluation(true, first, expected),
        (Benign::None, Some(first), _) => evaluation(false, first, expected),
        (Benign::Expected, None, None) => Evaluation::met(false, expected, "the log has no such traceback"),
        (Benign::None, None, _) => Evaluation::met(true, expected, "the log has no such traceback"),
        (Benign::Allowed, _, _) => {
            let observed = match of(true).count() {
                0 => "the log has no such traceback".to_owned(),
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
    let has_levels = |name: &str| own(evidence, Some(name)).any(|entry| !entry.level.is_empty());
    let is_foreign =
        |name: &&str| !has_levels(name) && own(evidence, Some(name)).any(LogEntry::has_unknown_format);
    let foreign: Vec<&str> = nodes.iter().map(String::as_str).filter(is_foreign).collect();
    if !foreign.is_empty() {
        return Err(unknown_format(&foreign.join(" and ")));
    }
    // An empty entry shows only that the log can be read. That is enough if a healthy Patroni writes nothing.
    let is_quiet = lowest_above(evidence, INFO).is_some();
    let logs = |name: &str| has_levels(name) || is_quiet && own(evidence, Some(name)).next().is_some();
    let unseen: Vec<&str> = nodes.iter().filter(|name| !logs(name)).map(String::as_str).collect();
    match evidence.zero {
        Some(zero) if unseen.is_empty() => Ok((nodes, zero.at)),
        _ if let Some(why) = gap(evidence, node) => Err(why),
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Scenario;
    use netsplit_protocol::events::{LogUnread, Source};
    use netsplit_stories::{FAST, NODES, Story};

    const EXPECTS: &str = "title = 't'\n[[step]]\nwait = '1s'\n\
        [[expect]]\nthat = 'log'\nlacks = 'Error communicating with DCS'\nlevel = 'ERROR'\n\
        [[expect]]\nthat = 'tracebacks'\nbenign = 'none'\nother = 'none'";

    /// Judges a log at level WARNING, in which each node has these lines.
    fn verdicts(lines: &[&str]) -> Vec<ExpectationVerdict> {
        let mut story =
            Story::healthy().set_up(|it| it.log_level = Some("WARNING".to_owned())).applied(0.0, "pg1");
        for node in NODES {
            story = story.tell(-9.0, node, Source::Log, LogEntry::default());
            for line in lines {
                story = story.tell(
                    5.0,
                    node,
                    Source::Log,
                    LogEntry::json(line).unwrap_or_else(|| LogEntry::foreign(line)),
                );
            }
        }
        let scenario = Scenario::parse("s.toml", "s", EXPECTS).expect("a good scenario");
        let evidence = Evidence::new(&story.events, FAST);
        scenario.expectations.iter().map(|one| one.judge(&evidence).verdict).collect()
    }

    #[test]
    fn a_log_that_was_not_read_completely_is_unknown() {
        let scenario = Scenario::parse("s.toml", "s", EXPECTS).expect("a good scenario");
        let verdicts = |story: &Story| -> Vec<_> {
            let evidence = Evidence::new(&story.events, FAST);
            scenario.expectations.iter().map(|one| one.judge(&evidence).verdict).collect()
        };
        let read = NODES.iter().fold(Story::healthy().applied(0.0, "pg1"), |story, node| {
            story.log(1.0, node, "INFO", "no action")
        });
        let broken = read.tell(2.0, "pg2", Source::Log, LogUnread::new("no answer"));
        assert_eq!(verdicts(&broken), [ExpectationVerdict::Error; 2]);
        let caught_up = broken.tell(3.0, "pg2", Source::Log, LogEntry::default());
        assert_eq!(verdicts(&caught_up), [ExpectationVerdict::Pass; 2]);
        let rebooted = caught_up.tell(9.0, "pg2", Source::Log, LogEntry::default());
        assert_eq!(verdicts(&rebooted), [ExpectationVerdict::Error; 2]);
    }

    #[test]
    fn errors_in_a_json_log_fail_the_expectations() {
        let lines = [
            r#"{"levelname": "ERROR", "message": "Error communicating with DCS"}"#,
            r#"{"levelname": "ERROR", "message": "x", "exc_info": "Traceback (most recent call last):\nKeyError: 1"}"#,
        ];
        assert_eq!(verdicts(&lines), [ExpectationVerdict::Fail; 2]);
    }

    #[test]
    fn a_log_that_is_not_understood_passes_nothing() {
        for lines in [
            &["[WARNING] 12:00:01 Loop time exceeded"][..],
            &[r#"{"asctime": "2026-12-25 23:40:50,793", "message": "Error communicating with DCS"}"#],
            &["12:00:01 Error communicating with DCS", "Traceback (most recent call last):\n  File x"],
        ] {
            assert_eq!(verdicts(lines), [ExpectationVerdict::Error; 2], "{lines:?}");
        }
        assert_eq!(verdicts(&["localhost:5432 - accepting connections"]), [ExpectationVerdict::Pass; 2]);
    }
}
