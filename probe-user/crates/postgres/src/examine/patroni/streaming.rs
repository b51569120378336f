//! Finds the standbys that do not stream, from what their Patronis say.

use serde_json::{Map, Value};

use netsplit_protocol::agent::{Ability, CheckResult};

const WHAT: &str = "replication";

const FIX: &str = "read PostgreSQL's log there; `patronictl reinit` copies the primary again. No run begins before all standbys stream";

/// Returns a finding for each standby that does not stream. `answers` has each node's answer to `GET /patroni`, if there was one.
pub(crate) fn streaming(answers: &[(&str, Option<Map<String, Value>>)]) -> Vec<CheckResult> {
    let all = answers.iter().filter_map(|(_, about)| about.as_ref());
    // Patroni before 3.0.4 does not say whether its own node streams. But the other end of the stream lists it.
    let served = all.filter_map(|about| about.get("replication")?.as_array()).flatten();
    let served = served.filter(|standby| standby["state"] == "streaming");
    let served: Vec<_> = served.filter_map(|standby| standby["application_name"].as_str()).collect();
    let all_answer = answers.iter().all(|(_, about)| about.is_some());
    let finding = |(node, about): &(&str, Option<Map<String, Value>>)| {
        let text = |key| about.as_ref()?.get(key)?.as_str();
        if text("role")? != "replica" || text("state")? != "running" {
            return None;
        }
        let seen = match text("replication_state") {
            Some("streaming") => return None,
            _ if served.contains(node) => return None,
            Some(state) => format!("{node} is a standby and does not stream: it is {state}"),
            None if all_answer => format!("{node} is a standby and does not stream"),
            None => return None,
        };
        Some(CheckResult::fails(WHAT, Ability::Lacking, seen, FIX))
    };
    answers.iter().filter_map(finding).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_standby_that_does_not_stream_is_named() {
        let serves = |state| json!({"role": "primary", "state": "running", "replication": [{"application_name": "pg2", "state": state}]});
        let standby =
            |state: Option<&str>| json!({"role": "replica", "state": "running", "replication_state": state});
        let not = "pg2 is a standby and does not stream";
        for (first, second, expected) in [
            (serves("streaming"), standby(Some("streaming")), None),
            (serves("streaming"), standby(None), None),
            (serves("catchup"), standby(None), Some(not.to_owned())),
            (json!({"role": "master", "state": "running"}), standby(None), Some(not.to_owned())),
            (Value::Null, standby(None), None),
            (
                Value::Null,
                standby(Some("in archive recovery")),
                Some(format!("{not}: it is in archive recovery")),
            ),
            (serves("catchup"), json!({"role": "standby_leader", "state": "running"}), None),
        ] {
            let answers = [("pg1", first.as_object().cloned()), ("pg2", second.as_object().cloned())];
            let seen: Vec<_> = streaming(&answers).into_iter().map(|finding| finding.seen).collect();
            assert_eq!(seen, Vec::from_iter(expected), "{first} {second}");
        }
    }
}
