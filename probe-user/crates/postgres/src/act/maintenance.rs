//! Maintenance mode: waits until every member has noticed it, and switches it off at the end of a run that switched it on.
//!
//! **Invariant: netsplit ends only a pause that has its mark.** The mark is the value of `pause` itself, so `patronictl resume` removes
//! it. A second key would still be there when an operator has ended that pause and begun another.

use std::time::{Duration, Instant};

use futures_util::future::select_ok;
use reqwest::Method;
use serde_json::json;

use super::rest;
use crate::access::Access;
use netsplit_base::errors::in_a_line;
use netsplit_host::{is_here, observer, revert_command};
use netsplit_node::act::{ActError, ActionContext, Note, NotedChange, Undone};
use netsplit_protocol::events::{Answered, LeftBehind};
use netsplit_spec::cluster::{Inventory, Node, is_on};

/// How much longer than `loop_wait` the members may take to notice, as in `patronictl pause --wait`.
const GRACE: Duration = Duration::from_secs(1);

/// How long one member may take to say whether maintenance mode is on, or to switch it off at the end of a run.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);

/// The value of `pause` in a pause that netsplit has begun. Patroni reads this text as true, and `patronictl pause` writes a boolean.
const MARK: &str = "TRUE";

/// The state of maintenance mode in the DCS.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Pause {
    Off,
    Marked,
    Unmarked,
}

/// Switches maintenance mode on by `request`. Unless it is on already, marks the pause, and registers that it ends with the run.
pub(super) fn switch_on(
    access: &Access,
    nodes: &[&Node],
    context: &ActionContext<'_>,
    request: impl FnOnce() -> Result<Answered, ActError>,
) -> Result<Answered, ActError> {
    let before = rest::run_until_stopped(context, pause_now(access, nodes))?;
    if before == Some(Pause::Unmarked) {
        return request();
    }
    let cluster = context.cluster.clone();
    let note = Note::of(&NotedChange::of_maintenance(&cluster), &cluster);
    context.until_end.push(note, move || end_maintenance_of_run(&cluster));
    let answer = request();
    // Without an answer from before the request, the pause may be an operator's.
    if before.is_some() {
        let is_confirmed = answer.as_ref().is_ok_and(|answer| answer.status == Some(200));
        // An interrupted request can have arrived, so an interruption does not end this.
        rest::run(observer(context.cluster), async {
            if is_confirmed || pause_now(access, nodes).await == Some(Pause::Unmarked) {
                mark(access, nodes).await;
            }
        })?;
    }
    answer
}

/// Patroni refuses a change that meets another one. If the mark stays away, the end of the run reports the pause as left behind.
async fn mark(access: &Access, nodes: &[&Node]) {
    const TRIES: usize = 3;
    for _ in 0..TRIES {
        if !matches!(set_pause(access, nodes, Some(MARK)).await.status, Some(409 | 503)) {
            return;
        }
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
}

async fn set_pause(access: &Access, nodes: &[&Node], value: Option<&str>) -> Answered {
    rest::ask_each(access, nodes, &Method::PATCH, "/config", &json!({"pause": value}), ANSWER_TIMEOUT).await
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

/// Asks the first Patroni that reaches the DCS. Returns `None` if none does.
async fn pause_now(access: &Access, nodes: &[&Node]) -> Option<Pause> {
    if nodes.is_empty() {
        return None;
    }
    let answers = nodes.iter().map(|node| {
        Box::pin(async move {
            // Patroni answers `/config` from its last reading of the DCS, and reads the DCS again for `/cluster`.
            rest::get(access, node, "/cluster", ANSWER_TIMEOUT).await?;
            rest::get(access, node, "/config", ANSWER_TIMEOUT).await
        })
    });
    let (config, _) = select_ok(answers).await.ok()?;
    let config = config.as_object()?;
    Some(match config.get("pause") {
        Some(value) if value == MARK => Pause::Marked,
        _ if is_on(config, "pause") => Pause::Unmarked,
        _ => Pause::Off,
    })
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

/// Why netsplit looks for its pause.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Occasion {
    /// It only says what is left to undo.
    Status,
    /// `revert --all` has found a note, which can be old.
    Revert,
    /// The run that has asked for a pause ends. A pause without the mark can be its own, so that is left behind.
    EndOfRun,
}

/// Ends the maintenance mode of a run that is gone, if it is still that one. Without `undo`, only says that it is on.
pub(crate) fn end_maintenance(cluster: &Inventory, undo: bool) -> Undone {
    end(cluster, if undo { Occasion::Revert } else { Occasion::Status })
}

/// Ends the maintenance mode that this run has switched on. Fails if a pause stays on. Each of two clusters has a mode of its own.
pub fn end_maintenance_of_run(cluster: &Inventory) -> Undone {
    let sites = cluster.site_clusters();
    if sites.is_empty() {
        return end(cluster, Occasion::EndOfRun);
    }
    let each: Vec<Undone> = sites.iter().map(|(_, site)| end(site, Occasion::EndOfRun)).collect();
    each.into_iter().try_fold(None, |done, undone| Ok(done.or(undone?)))
}

fn end(cluster: &Inventory, occasion: Occasion) -> Undone {
    let mut nodes: Vec<&Node> = cluster.nodes.iter().collect();
    nodes.sort_by_key(|node| !is_here(&node.transport));
    let (access, scope) = (&Access::of(cluster), &cluster.scope);
    let left = |what: String| LeftBehind::in_maintenance(what, scope);
    let work = async {
        match pause_now(access, &nodes).await {
            None => Err(left("maintenance mode may still be on: no Patroni answers".to_owned())),
            Some(Pause::Off) => Ok(None),
            Some(Pause::Unmarked) => {
                let stays = left(
                    "maintenance mode stays on, because netsplit cannot prove that it began this one"
                        .to_owned(),
                );
                match occasion {
                    Occasion::Status => Ok(None),
                    Occasion::Revert => Ok(Some(format!("{}; `{}` ends it", stays.what, stays.command))),
                    Occasion::EndOfRun => Err(stays),
                }
            }
            Some(Pause::Marked) if occasion != Occasion::Status => {
                let answer = set_pause(access, &nodes, None).await;
                if answer.status != Some(200) {
                    return Err(left(format!("maintenance mode is still on: {}", answer.body)));
                }
                unaware(access, &nodes, false, cluster.timings.loop_wait() + GRACE).await;
                Ok(Some("maintenance mode is off again".to_owned()))
            }
            Some(Pause::Marked) => {
                let what = format!(
                    "`{scope}` is in maintenance mode: netsplit switched it on, and could not switch it off again"
                );
                Err(LeftBehind { command: revert_command(), ..left(what) })
            }
        }
    };
    rest::run(observer(cluster), work)
        .map_err(|error| left(format!("maintenance mode may still be on: {}", in_a_line(&error))))?
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex};

    use serde_json::Value;

    use super::*;
    use crate::observe::fakes::patroni;
    use netsplit_base::threads::lock;
    use netsplit_fakes::host::INVENTORY;
    use netsplit_node::act::UntilEnd;
    use netsplit_spec::cluster::Target;

    /// Starts the only Patroni of a cluster. Returns the cluster, and the value of `pause` in its DCS.
    fn cluster(pause: Value) -> (Inventory, Arc<Mutex<Value>>) {
        let pause = Arc::new(Mutex::new(pause));
        let (in_dcs, mut last_read) = (Arc::clone(&pause), Value::Null);
        let at = patroni(move |request| {
            if let Some(body) = request.strip_prefix("PATCH /config ") {
                *lock(&in_dcs) = serde_json::from_str::<Value>(body).expect("JSON")["pause"].take();
            }
            if !request.starts_with("GET /config") {
                last_read = lock(&in_dcs).clone();
            }
            ("200 OK", json!({"pause": last_read}).to_string())
        });
        let node = Node { rest_port: at.port(), ..Node::new("pg1", Target::Local, at.ip()) };
        let made_up = Inventory::parse(INVENTORY, "x.toml").expect("an inventory");
        (Inventory { nodes: vec![node], ..made_up }, pause)
    }

    #[test]
    fn only_a_marked_pause_is_named_or_switched_off() {
        let stays = "maintenance mode stays on, because netsplit cannot prove that it began this one; \
                     `patronictl resume main` ends it";
        for (before, undo, words, after) in [
            (json!(MARK), false, Err("`main` is in maintenance mode: netsplit switched it on"), json!(MARK)),
            (json!(MARK), true, Ok(Some("maintenance mode is off again")), Value::Null),
            (Value::Null, false, Ok(None), Value::Null),
            (Value::Null, true, Ok(None), Value::Null),
            (json!(true), false, Ok(None), json!(true)),
            (json!(true), true, Ok(Some(stays)), json!(true)),
            (json!("on"), true, Ok(Some(stays)), json!("on")),
        ] {
            let (cluster, pause) = cluster(before);
            match (end_maintenance(&cluster, undo), words) {
                (Err(left), Err(words)) => {
                    assert!(left.what.starts_with(words), "{left}");
                    assert!(left.command.starts_with("netsplit revert --all"), "{left}");
                }
                (done, words) => assert_eq!(done.expect("it is off").as_deref(), words.expect("it is left")),
            }
            assert_eq!(*lock(&pause), after);
        }
        // No server listens on port 1.
        let (mut silent, _) = cluster(json!(MARK));
        silent.nodes[0].rest_port = 1;
        for undo in [false, true] {
            let left = end_maintenance(&silent, undo).expect_err("it is unknown");
            assert!(left.what.contains("may still be on") && left.is_maintenance(), "{left}");
        }
    }

    #[test]
    fn a_pause_without_the_mark_is_left_behind_at_the_end_of_a_run() {
        let (cluster, pause) = cluster(json!(true));
        let left = end_maintenance_of_run(&cluster).expect_err("it stays on");
        assert_eq!((left.command.as_str(), &*lock(&pause)), ("patronictl resume main", &json!(true)));
    }

    #[test]
    fn a_run_ends_its_own_pause_and_leaves_that_of_an_operator() {
        for (before, is_interrupted, is_replaced, after) in [
            (Value::Null, false, false, Value::Null),
            (Value::Null, true, false, Value::Null),
            (Value::Null, false, true, json!(true)),
            (json!(true), false, false, json!(true)),
        ] {
            let (cluster, pause) = cluster(before);
            let until_end = UntilEnd::default();
            let context = ActionContext {
                cluster: &cluster,
                services: None,
                node: None,
                timeout: ANSWER_TIMEOUT,
                stop: &|| false,
                until_end: &until_end,
            };
            let answer = switch_on(&Access::of(&cluster), &[&cluster.nodes[0]], &context, || {
                *lock(&pause) = json!(true);
                if is_interrupted {
                    return Err(ActError::Interrupted);
                }
                Ok(Answered { status: Some(200), ..Answered::default() })
            });
            assert_eq!(answer.is_err(), is_interrupted);
            if is_replaced {
                // An operator runs `patronictl resume`, and then `patronictl pause`.
                *lock(&pause) = json!(true);
            }
            let failed = until_end.undo().failed;
            assert_eq!(failed.iter().any(LeftBehind::is_maintenance), is_replaced, "{failed:?}");
            assert_eq!(*lock(&pause), after, "{is_interrupted} {is_replaced}");
        }
    }
}
