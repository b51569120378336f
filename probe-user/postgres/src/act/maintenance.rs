//! Maintenance mode: waits until every member has noticed it, and switches it off at the end of a run that switched it
//! on.

use std::time::{Duration, Instant};

use futures_util::future::join_all;
use reqwest::Method;
use serde_json::json;

use super::rest;
use crate::access::Access;
use netsplit_act::{ActError, ActionContext, Note, NotedChange, Undone};
use netsplit_host::{observer, revert_command};
use netsplit_model::{
    causes::in_a_line,
    cluster::{Inventory, Node},
    events::LeftBehind,
};

/// How much longer than `loop_wait` the members may take to notice, as in `patronictl pause --wait`.
const GRACE: Duration = Duration::from_secs(1);

/// How long one member may take to say whether maintenance mode is on, or to switch it off at the end of a run.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);

/// Registers that maintenance mode is switched off at the end of the run, unless it is on already.
pub(super) fn switch_off_at_end_of_run(nodes: &[&Node], context: &ActionContext<'_>) -> Result<(), ActError> {
    if rest::run_until_stopped(context, is_on(&Access::of(context.cluster), nodes, ANSWER_TIMEOUT))?
        != Some(true)
    {
        let cluster = context.cluster.clone();
        let note = Note::of(&NotedChange::of_maintenance(&cluster), &cluster);
        context.until_end.push(note, move || end_maintenance(&cluster, true));
    }
    Ok(())
}

/// Waits until every member that answers has noticed the change, and names those that have not.
pub(super) fn wait_until_noticed(
    access: &Access,
    nodes: &[&Node],
    on: bool,
    context: &ActionContext<'_>,
) -> Result<String, ActError> {
    let patience = (context.cluster.timings.loop_wait() + GRACE).min(context.timeout);
    let late = rest::run_until_stopped(context, unaware(access, nodes, on, patience))?;
    let word = if on { "on" } else { "off" };
    Ok(match late.as_slice() {
        [] => format!("maintenance mode is {word}, and every member says so"),
        late => format!("maintenance mode is {word}, but {} did not confirm it in time", late.join(", ")),
    })
}

/// Returns whether maintenance mode is on for any node, or `None` if no node answers. A node notices a change only in its next loop.
async fn is_on(access: &Access, nodes: &[&Node], timeout: Duration) -> Option<bool> {
    let answers = nodes.iter().map(|node| rest::get(access, node, "/config", timeout));
    let answers = join_all(answers).await.into_iter().flatten();
    answers.map(|answer| answer["pause"] == json!(true)).reduce(|one, other| one || other)
}

/// Returns the members that have not noticed the change within `patience`.
async fn unaware(access: &Access, nodes: &[&Node], on: bool, patience: Duration) -> Vec<String> {
    let deadline = Instant::now() + patience;
    let mut late = nodes.to_vec();
    loop {
        let mut still = Vec::new();
        for node in late {
            let left = deadline.saturating_duration_since(Instant::now());
            let state = rest::get(access, node, "/patroni", left.min(GRACE)).await.unwrap_or_default();
            let noticed = !state.is_null() && (state["pause"] == json!(true)) == on;
            if !noticed {
                still.push(node);
            }
        }
        late = still;
        if late.is_empty() || Instant::now() >= deadline {
            return late.iter().map(|node| node.name.clone()).collect();
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

/// Ends the maintenance mode that a run has switched on. Without `undo`, only says that it is on.
pub(crate) fn end_maintenance(cluster: &Inventory, undo: bool) -> Undone {
    let nodes: Vec<&Node> = cluster.nodes.iter().collect();
    let access = &Access::of(cluster);
    let left = |what: String| LeftBehind::in_maintenance(what, &cluster.scope);
    let work = async {
        let Some(was_on) = is_on(access, &nodes, ANSWER_TIMEOUT).await else {
            return Err(left("maintenance mode may still be on: no Patroni answers".to_owned()));
        };
        if !undo {
            let what = format!(
                "`{}` is in maintenance mode: netsplit switched it on, and could not switch it off again",
                cluster.scope
            );
            return if was_on {
                Err(LeftBehind { command: revert_command(), ..left(what) })
            } else {
                Ok(None)
            };
        }
        // The request is sent even if no node has noticed yet that maintenance mode is on.
        let answer = rest::ask_each(
            access,
            &nodes,
            &Method::PATCH,
            "/config",
            &json!({"pause": null}),
            ANSWER_TIMEOUT,
        )
        .await;
        if answer.status != Some(200) {
            return Err(left(format!("maintenance mode is still on: {}", answer.body)));
        }
        let patience = cluster.timings.loop_wait() + GRACE;
        unaware(access, &nodes, false, patience).await;
        Ok(was_on.then(|| "maintenance mode is off again".to_owned()))
    };
    rest::run(observer(cluster), work)
        .map_err(|error| left(format!("maintenance mode may still be on: {}", in_a_line(&error))))?
}

#[cfg(test)]
mod tests {
    use std::sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    };

    use super::*;
    use crate::observe::fakes::patroni;
    use netsplit_act::UntilEnd;
    use netsplit_fakes::host::INVENTORY;
    use netsplit_model::{agent::PutBack, cluster::Target};

    /// Starts the only Patroni of a cluster. Returns the cluster, and whether it is in maintenance mode.
    fn cluster(is_on: bool) -> (Inventory, Arc<AtomicBool>) {
        let paused = Arc::new(AtomicBool::new(is_on));
        let kept = Arc::clone(&paused);
        let at = patroni(move |request| {
            if request.starts_with("PATCH /config ") {
                kept.store(request.ends_with(r#"{"pause":true}"#), Ordering::Relaxed);
            }
            ("200 OK", json!({"pause": kept.load(Ordering::Relaxed)}).to_string())
        });
        let node = Node { rest_port: at.port(), ..Node::new("pg1", Target::Local, at.ip()) };
        let made_up = Inventory::parse(INVENTORY, "x.toml").expect("an inventory");
        (Inventory { nodes: vec![node], ..made_up }, paused)
    }

    #[test]
    fn maintenance_mode_is_named_or_switched_off() {
        for (was_on, undo, words, stays) in [
            (true, false, Err("`main` is in maintenance mode: netsplit switched it on"), true),
            (true, true, Ok(Some("maintenance mode is off again")), false),
            (false, false, Ok(None), false),
            (false, true, Ok(None), false),
        ] {
            let (cluster, paused) = cluster(was_on);
            match (end_maintenance(&cluster, undo), words) {
                (Err(left), Err(words)) => {
                    assert!(left.what.starts_with(words), "{left}");
                    assert!(left.command.starts_with("netsplit revert --all"), "{left}");
                }
                (done, words) => assert_eq!(done.expect("it is off").as_deref(), words.expect("it is left")),
            }
            assert_eq!(paused.load(Ordering::Relaxed), stays);
        }
        // No server listens on port 1.
        let (mut silent, _) = cluster(true);
        silent.nodes[0].rest_port = 1;
        for undo in [false, true] {
            let left = end_maintenance(&silent, undo).expect_err("it is unknown");
            assert!(left.what.contains("may still be on") && left.is_maintenance(), "{left}");
        }
    }

    #[test]
    fn a_run_leaves_the_maintenance_mode_of_an_operator_on() {
        for was_on in [false, true] {
            let (cluster, paused) = cluster(was_on);
            let until_end = UntilEnd::default();
            let context = ActionContext {
                cluster: &cluster,
                services: None,
                node: None,
                timeout: ANSWER_TIMEOUT,
                stop: &|| false,
                until_end: &until_end,
            };
            switch_off_at_end_of_run(&[&cluster.nodes[0]], &context).expect("Patroni answers");
            paused.store(true, Ordering::Relaxed);
            let PutBack { done, failed, .. } = until_end.undo();
            assert_eq!((done.is_empty(), failed), (was_on, Vec::new()), "{done:?}");
            assert_eq!(paused.load(Ordering::Relaxed), was_on);
        }
    }
}
