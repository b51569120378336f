//! Reads the events that have words of a server, of the proxy, of the store, of a check or of a client.

use serde_json::Value;

use super::kind::without_header;
use netsplit_base::visible::without_colours;
use netsplit_protocol::events::{
    CommandResult, EtcdState, Event, InsideState, LEFT_OUT, LogEntry, NodeRole, Observation, WriteOutcome,
};

/// Returns who has said what in an event.
pub(super) fn words_in(event: &Event) -> Option<(&str, String)> {
    match &event.observation {
        Observation::Log(entry) => Some(("patroni", of_entry(&entry.after)?)),
        Observation::ServerLine(line) => Some((&line.after.server, of_line(&line.after.text))),
        Observation::Server(server) if server.after.proxy == "primary" => {
            Some(("HAProxy's check", of_check(&server.after.check)))
        }
        Observation::EtcdReachable(state) if let EtcdState::Unreachable(why) = &state.after => {
            Some(("a request to etcd", why.clone()))
        }
        Observation::Role(role) if let NodeRole::Down(why) = &role.after => {
            Some(("the role check", why.clone()))
        }
        Observation::Inside(state) if let InsideState::Refuses(why) = &state.after => {
            Some(("postgres", why.clone()))
        }
        Observation::Command(result) if has_failed(&result.after) => Some((READY, result.after.said.clone())),
        Observation::Write(write) => {
            let write = &write.after;
            // A client that gives up by itself has heard nothing.
            let has_waited = write.took_ms >= 900 && write.outcome == WriteOutcome::Unknown;
            if has_waited { None } else { Some(("a client", write.error.clone()?)) }
        }
        _ => None,
    }
}

pub(super) const READY: &str = "the command ready";

fn has_failed(result: &CommandResult) -> bool {
    result.command == CommandResult::READY && result.exit.is_some_and(|code| code != 0)
}

/// A traceback ends with its error.
fn of_entry(entry: &LogEntry) -> Option<String> {
    let mut lines = entry.text.lines();
    let first =
        lines.next().filter(|first| *first != LEFT_OUT && !first.starts_with(LogEntry::UNKNOWN_FORMAT))?;
    let error = lines.rfind(|line| line.contains(": ") && !line.starts_with([' ', '\t']));
    let line = of_line(error.filter(|_| entry.text.contains(LogEntry::TRACEBACK)).unwrap_or(first));
    Some(if ["", "INFO"].contains(&&*entry.level) { line } else { format!("{}: {line}", entry.level) })
}

/// Of a line in JSON, only the level, the message and the error count.
pub(super) fn of_line(line: &str) -> String {
    let Ok(Value::Object(fields)) = serde_json::from_str(line) else {
        return without_header(line).trim().to_owned();
    };
    let parts: Vec<_> =
        ["level", "msg", "message", "error"].iter().filter_map(|key| fields.get(*key)?.as_str()).collect();
    if parts.is_empty() { line.to_owned() } else { without_colours(&parts.join(": ")) }
}

/// The codes are those of `check_status` in `HAProxy`'s management guide.
pub(crate) fn of_check(check: &str) -> String {
    let meaning = match check.split('/').next().unwrap_or_default() {
        "L4TOUT" => ", the connection timed out",
        "L4CON" => ", the connection failed",
        "L6TOUT" | "L7TOUT" => ", the answer timed out",
        "L6RSP" | "L7RSP" => ", the answer was invalid",
        _ => "",
    };
    format!("{check}{meaning}")
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_message_in_json_loses_its_colours() {
        assert_eq!(
            super::of_line(r#"{"level":"error","msg":"\u001b[31mno leader\u001b[0m"}"#),
            "error: no leader"
        );
    }
}
