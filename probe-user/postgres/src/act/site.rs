//! Promotes or demotes a site, by `standby_cluster` in Patroni's dynamic configuration.

use std::time::{Duration, Instant};

use reqwest::Method;
use serde_json::{Map, Value, json};

use super::{patronictl, rest};
use crate::{access::Access, examine::patroni::rewind};
use netsplit_act::{ActError, ActionContext};
use netsplit_host::{Process, ProcessError, Program, within};
use netsplit_model::{
    agent::ActionOutcome,
    causes::in_a_line,
    clock::sleep,
    cluster::{Node, Server, SiteChange, StandbySection, replayed_hosts},
    events::Answered,
};

/// The key that keeps the section of a promoted site, which can have a `restore_command`. Patroni ignores keys that it does not know.
const FORMER: &str = "netsplit_former_standby_cluster";

const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
const BETWEEN_ATTEMPTS: Duration = Duration::from_millis(250);

/// Why an attempt has failed.
enum Failure {
    /// A later attempt can succeed, as when Patroni or its store is starting.
    NotYet(String),
    Final(ActError),
}

/// Changes the configuration from the context's node, which a partition of the sites does not keep from its own Patroni.
pub(super) fn change(
    change: SiteChange,
    section: &StandbySection,
    context: &ActionContext<'_>,
) -> Result<ActionOutcome, ActError> {
    let node = context.node.ok_or_else(|| ActError::NoNode("the step names no site".to_owned()))?;
    let (access, deadline) = (Access::of(context.cluster), Instant::now() + context.timeout);
    loop {
        let mut done = rest::run(&node.transport, by_rest(change, section, node, &access, context))?;
        let is_stopped = matches!(Process::of(Server::Patroni, node), Err(ProcessError::NotRunning { .. }));
        if matches!(done, Err(Failure::NotYet(_))) && change == SiteChange::Demote && is_stopped {
            done = through_the_store(section, node, context);
        }
        match done {
            Ok(outcome) => return Ok(outcome),
            Err(Failure::Final(error)) => return Err(error),
            Err(Failure::NotYet(why)) if Instant::now() >= deadline => return Err(ActError::Impossible(why)),
            Err(Failure::NotYet(_)) => {}
        }
        if (context.stop)() {
            return Err(ActError::Interrupted);
        }
        sleep(BETWEEN_ATTEMPTS);
    }
}

/// Returns what has to change in this dynamic configuration. It is empty if the site has the role already.
fn patch(change: SiteChange, section: &StandbySection, dynamic: &Map<String, Value>) -> Map<String, Value> {
    let (new, former) = match (change, replayed_hosts(dynamic).is_some()) {
        (SiteChange::Promote, true) => (Value::Null, dynamic["standby_cluster"].clone()),
        (SiteChange::Demote, false) => {
            (dynamic.get(FORMER).cloned().unwrap_or_else(|| json!(section)), Value::Null)
        }
        _ => return Map::new(),
    };
    Map::from_iter([("standby_cluster".to_owned(), new), (FORMER.to_owned(), former)])
}

async fn by_rest(
    change: SiteChange,
    section: &StandbySection,
    first: &Node,
    access: &Access,
    context: &ActionContext<'_>,
) -> Result<ActionOutcome, Failure> {
    let scope = &context.cluster.scope;
    let others = context.cluster.nodes.iter().filter(|node| node.name != first.name);
    let mut why = String::new();
    for node in [first].into_iter().chain(others) {
        let url = access.rest(node).url("/config");
        let dynamic = match rest::send(access, &url, &Method::GET, &Value::Null, ANSWER_TIMEOUT).await {
            Ok((200, text)) if let Ok(Value::Object(dynamic)) = serde_json::from_str(&text) => dynamic,
            failed => {
                why = failed
                    .map_or_else(|error| in_a_line(&error), |(status, _)| format!("{url} answers {status}"));
                continue;
            }
        };
        if dynamic.get("pause") == Some(&json!(true)) {
            let why = format!(
                "`{scope}` is in maintenance mode, so Patroni would not follow: end it with `patronictl resume`"
            );
            return Err(Failure::Final(ActError::Impossible(why)));
        }
        let patch = Value::from(patch(change, section, &dynamic));
        // The section can have a command with a password, and the answer has the whole configuration.
        let answer = Answered { request: format!("PATCH {url}"), ..Answered::default() };
        if patch == json!({}) {
            return Ok(outcome(
                format!("`{scope}` had that role already"),
                Answered { status: Some(200), ..answer },
            ));
        }
        match rest::send(access, &url, &Method::PATCH, &patch, ANSWER_TIMEOUT).await {
            Ok((200, _)) => {
                return Ok(outcome(in_words(change, scope), Answered { status: Some(200), ..answer }));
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
    section: &StandbySection,
    node: &Node,
    context: &ActionContext<'_>,
) -> Result<ActionOutcome, Failure> {
    let scope = &context.cluster.scope;
    let mut last = rewind::dynamic(node).and_then(|dynamic| dynamic.as_object().cloned()).unwrap_or_default();
    // That file can be out of date, so the section is written in any case.
    last.remove("standby_cluster");
    let mut arguments = ["edit-config", scope, "--force", "--quiet"].map(str::to_owned).to_vec();
    for (key, value) in patch(SiteChange::Demote, section, &last) {
        arguments.extend(["--set".to_owned(), format!("{key}={value}")]);
    }
    let (command, place) = patronictl::command(&arguments, &[node], context).map_err(Failure::Final)?;
    let request = format!("patronictl edit-config {scope}");
    let program = Program { command, words: request.clone() };
    let ended = within(&place, || program.succeed(context.timeout, context.stop));
    ended
        .map_err(|error| Failure::Final(error.into()))?
        .map_err(|error| Failure::NotYet(in_a_line(&error)))?;
    let said = format!("{}, which counts when its Patroni starts", in_words(SiteChange::Demote, scope));
    Ok(outcome(said, Answered { request, exit: Some(0), expected_exit: Some(0), ..Answered::default() }))
}

fn in_words(change: SiteChange, scope: &str) -> String {
    match change {
        SiteChange::Promote => format!("`{scope}` has no `standby_cluster` any more"),
        SiteChange::Demote => format!("`{scope}` has a `standby_cluster`"),
    }
}

fn outcome(said: String, answer: Answered) -> ActionOutcome {
    ActionOutcome { said, request: Some(answer) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_model::cluster::merge;

    #[test]
    fn a_site_that_was_promoted_gets_its_whole_section_back() {
        let section =
            StandbySection { host: Some("a1,a2".to_owned()), port: Some(5432), primary_slot_name: None };
        let changed = |change, mut dynamic: Value| {
            let patch = patch(change, &section, dynamic.as_object().unwrap());
            merge(&mut dynamic, patch.into());
            dynamic.as_object_mut().unwrap().retain(|_, value| !value.is_null());
            dynamic
        };
        let standby =
            json!({"ttl": 30, "standby_cluster": {"host": "vip", "restore_command": "fetch %f %p"}});
        let promoted = changed(SiteChange::Promote, standby.clone());
        assert_eq!(promoted.get("standby_cluster"), None);
        assert_eq!(changed(SiteChange::Promote, promoted.clone()), promoted);
        assert_eq!(changed(SiteChange::Demote, promoted), standby);
        assert_eq!(changed(SiteChange::Demote, standby.clone()), standby);
        assert_eq!(
            changed(SiteChange::Demote, json!({})),
            json!({"standby_cluster": {"host": "a1,a2", "port": 5432}})
        );
    }
}
