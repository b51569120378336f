//! Promotes or demotes a site, by `standby_cluster` in Patroni's dynamic configuration.

use std::time::{Duration, Instant};

use reqwest::Method;
use serde_json::{Map, Value, json};

use super::{patronictl, rest};
use crate::{access::Access, examine::patroni::rewind};
use netsplit_base::{clock::sleep, errors::in_a_line};
use netsplit_host::{Process, ProcessError, Program, within};
use netsplit_node::act::{ActError, ActionContext};
use netsplit_protocol::{
    agent::{ActionOutcome, SiteRequest},
    events::Answered,
};
use netsplit_spec::cluster::{Node, Server, SiteChange, StandbySection, is_on, merge, replayed_hosts};

const FORMER: &str = StandbySection::FORMER;

const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
const BETWEEN_ATTEMPTS: Duration = Duration::from_millis(250);

/// Why an attempt has failed.
enum Failure {
    /// A later attempt can succeed, as when Patroni or its store is starting.
    NotYet(String),
    Final(ActError),
}

/// Changes the configuration from the context's node, which a partition of the sites does not keep from its own Patroni.
pub(super) fn change(request: &SiteRequest, context: &ActionContext<'_>) -> Result<ActionOutcome, ActError> {
    let node = context.node.ok_or_else(|| ActError::NoNode("the step names no site".to_owned()))?;
    let (access, deadline) = (Access::of(context.cluster), Instant::now() + context.timeout);
    loop {
        let mut done = rest::run(&node.transport, by_rest(request, node, &access, context))?;
        let is_stopped = matches!(Process::of(Server::Patroni, node), Err(ProcessError::NotRunning { .. }));
        if matches!(done, Err(Failure::NotYet(_))) && request.change == Some(SiteChange::Demote) && is_stopped
        {
            done = through_the_store(request, node, context);
        }
        match done {
            Ok(outcome) => return Ok(outcome),
            Err(Failure::Final(error)) => return Err(error),
            Err(Failure::NotYet(why)) if Instant::now() >= deadline || request.change.is_none() => {
                return Err(ActError::Impossible(why));
            }
            Err(Failure::NotYet(_)) => {}
        }
        if (context.stop)() {
            return Err(ActError::Interrupted);
        }
        sleep(BETWEEN_ATTEMPTS);
    }
}

/// Returns what has to change in this dynamic configuration. Patroni merges tables, and removes each key that is `null`.
fn patch(request: &SiteRequest, dynamic: &Map<String, Value>) -> Value {
    let table = |key: &str| dynamic.get(key).and_then(Value::as_object).cloned();
    let in_force = table("standby_cluster").filter(|_| replayed_hosts(dynamic).is_some());
    match (request.change, in_force) {
        (Some(SiteChange::Promote), Some(section)) => {
            let mut former = table(FORMER).unwrap_or_default();
            former.values_mut().for_each(|value| *value = Value::Null);
            former.extend(section);
            json!({"standby_cluster": null, FORMER: former})
        }
        (Some(SiteChange::Demote), Some(section)) => json!({"standby_cluster": section}),
        (Some(SiteChange::Demote), None) => {
            let mut section = table(FORMER).map_or_else(|| json!(request.first_section), Value::from);
            merge(&mut section, json!(request.written));
            json!({"standby_cluster": section, FORMER: null})
        }
        // Patroni checks the right to change its configuration, and then finds no change.
        (Some(SiteChange::Promote), None) | (None, _) => json!({"netsplit_rehearsal": null}),
    }
}

async fn by_rest(
    request: &SiteRequest,
    first: &Node,
    access: &Access,
    context: &ActionContext<'_>,
) -> Result<ActionOutcome, Failure> {
    let scope = &context.cluster.scope;
    let others = context.cluster.nodes.iter().filter(|node| node.name != first.name);
    let mut why = String::new();
    for node in [first].into_iter().chain(others) {
        let url = access.rest(node).url("/config");
        let dynamic = match rest::send(access, node, "/config", &Method::GET, &Value::Null, ANSWER_TIMEOUT)
            .await
        {
            Ok((200, text)) if let Ok(Value::Object(dynamic)) = serde_json::from_str(&text) => dynamic,
            failed => {
                why = failed
                    .map_or_else(|error| in_a_line(&error), |(status, _)| format!("{url} answers {status}"));
                continue;
            }
        };
        if is_on(&dynamic, "pause") {
            let why = format!(
                "`{scope}` is in maintenance mode, so Patroni would not follow: end it with `patronictl resume`"
            );
            return Err(Failure::Final(ActError::Impossible(why)));
        }
        let patch = patch(request, &dynamic);
        // The section can have a command with a password, and the answer has the whole configuration.
        let answer = Answered { request: format!("PATCH {url}"), ..Answered::default() };
        match rest::send(access, node, "/config", &Method::PATCH, &patch, ANSWER_TIMEOUT).await {
            Ok((200, _)) => {
                return Ok(outcome(
                    in_words(request.change, scope),
                    Answered { status: Some(200), ..answer },
                ));
            }
            Ok((status @ (401 | 403), text)) => {
                let why = format!("Patroni on {} refuses the change with {status}: {text}", node.name);
                return Err(Failure::Final(ActError::Impossible(why)));
            }
            Ok((status, _)) => why = format!("{url} answers {status}"),
            Err(error) => why = in_a_line(&error),
        }
    }
    Err(Failure::NotYet(format!("no Patroni of `{scope}` has taken the change: {why}")))
}

/// A site that was stopped must be a standby cluster before it starts, or it would take writes.
fn through_the_store(
    request: &SiteRequest,
    node: &Node,
    context: &ActionContext<'_>,
) -> Result<ActionOutcome, Failure> {
    let scope = &context.cluster.scope;
    let last = rewind::dynamic(node).and_then(|dynamic| dynamic.as_object().cloned());
    let mut patch = patch(request, &last.clone().unwrap_or_default());
    let mut said = format!("{}, which counts when its Patroni starts", in_words(request.change, scope));
    if let (None, Some(SiteChange::Demote), Some(keys)) = (last, request.change, patch.as_object_mut()) {
        keys.remove(FORMER);
        said +=
            "; it has only the keys of the inventory, because netsplit cannot read `patroni.dynamic.json`";
    }
    // Every user can read the arguments of a program, so the section goes to its input.
    let input = patch.to_string();
    let arguments = ["edit-config", scope, "--force", "--quiet", "--apply", "-"].map(str::to_owned);
    let (command, place) = patronictl::command(&arguments, &[node], context).map_err(Failure::Final)?;
    let words = format!("patronictl edit-config {scope}");
    let program = Program { command, words: words.clone() };
    let ended = within(&place, || program.succeed_reading(&input, context.timeout, context.stop));
    ended
        .map_err(|error| Failure::Final(error.into()))?
        .map_err(|error| Failure::NotYet(in_a_line(&error)))?;
    Ok(outcome(
        said,
        Answered { request: words, exit: Some(0), expected_exit: Some(0), ..Answered::default() },
    ))
}

fn in_words(change: Option<SiteChange>, scope: &str) -> String {
    match change {
        Some(SiteChange::Promote) => format!("`{scope}` has no `standby_cluster`"),
        Some(SiteChange::Demote) => format!("`{scope}` has a `standby_cluster`"),
        None => format!("`{scope}` would take the change"),
    }
}

fn outcome(said: String, answer: Answered) -> ActionOutcome {
    ActionOutcome { said, request: Some(answer) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn without_nulls(value: &mut Value) {
        if let Value::Object(table) = value {
            table.retain(|_, value| !value.is_null());
            table.values_mut().for_each(without_nulls);
        }
    }

    /// Returns the configuration after a change, if the inventory names this slot.
    fn changed(change: Option<SiteChange>, slot: Option<&str>, mut dynamic: Value) -> Value {
        let first_section = StandbySection { host: Some("a1,a2".to_owned()), ..StandbySection::default() };
        let written =
            StandbySection { primary_slot_name: slot.map(str::to_owned), ..StandbySection::default() };
        let patch = patch(&SiteRequest { change, first_section, written }, dynamic.as_object().unwrap());
        merge(&mut dynamic, patch);
        without_nulls(&mut dynamic);
        dynamic
    }

    #[test]
    fn a_site_that_was_promoted_gets_its_whole_section_back() {
        let (promote, demote) = (Some(SiteChange::Promote), Some(SiteChange::Demote));
        let standby =
            json!({"ttl": 30, "standby_cluster": {"host": "vip", "restore_command": "fetch %f %p"}});
        let mut with_an_older_copy = standby.clone();
        with_an_older_copy[FORMER] = json!({"port": 6432});
        let promoted = changed(promote, None, with_an_older_copy);
        assert_eq!(promoted.get("standby_cluster"), None);
        assert_eq!(changed(promote, None, promoted.clone()), promoted);
        assert_eq!(changed(demote, None, promoted.clone()), standby);
        assert_eq!(changed(demote, Some("dr"), promoted)["standby_cluster"]["primary_slot_name"], "dr");
        for change in [demote, None] {
            assert_eq!(changed(change, None, standby.clone()), standby);
        }
        assert_eq!(changed(demote, None, json!({})), json!({"standby_cluster": {"host": "a1,a2"}}));
    }
}
