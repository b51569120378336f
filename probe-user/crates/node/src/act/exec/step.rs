//! What a controller can ask: to rehearse the step, to run it, and to undo it.

use std::{path::Path, slice, sync::Arc};

use super::{
    due::{DueScript, Listener},
    orphans::Orphans,
    script::Script,
};
use crate::act::{
    ActError, ActionContext, UntilEnd, context::node_of, notes::notes_folder, said, undo::summary,
};
use netsplit_host::{Ended, NoResult, ServiceManager, pod::is_in_pod};
use netsplit_protocol::agent::{ActionOutcome, PutBack, Scripts, TO_THE_END, UndoScript};
use netsplit_spec::cluster::Inventory;

/// Fails if the machine lacks the user, the folder or a shell, or if a script has an error of syntax.
pub(crate) fn rehearse(scripts: &Scripts, context: &ActionContext<'_>) -> Result<ActionOutcome, ActError> {
    let check = |key: &str, text: &str| {
        let script = Script::new(text, context)?;
        script
            .check(context.stop)
            .map_err(|why| ActError::Impossible(format!("`{key}` on {} {why}", script.node)))
    };
    check("exec", &scripts.exec)?;
    if let Some(undo) = &scripts.undo {
        check("undo", undo)?;
    }
    Ok(ActionOutcome::default())
}

/// Runs `exec`, which must succeed. Notes `undo` before that.
pub(crate) fn run(scripts: &Scripts, context: &ActionContext<'_>) -> Result<ActionOutcome, ActError> {
    run_noting_in(notes_folder(), scripts, context)
}

pub(super) fn run_noting_in(
    folder: &Path,
    scripts: &Scripts,
    context: &ActionContext<'_>,
) -> Result<ActionOutcome, ActError> {
    let step = Script::new(&scripts.exec, context)?;
    let undo = scripts.undo.as_ref().map(|text| note(folder, text, context)).transpose()?;
    let ended = context.until_end.scripts.run_step(&step, undo, context.stop);
    if ended == Err(NoResult::Stopped) {
        return Err(ActError::Interrupted);
    }
    let command = format!("the command on {}", step.node);
    // The output can be the cluster's data.
    Ended::output(ended).map_err(|why| ActError::Impossible(format!("{command} {}", step.masked(&why))))?;
    Ok(said(format!("{command} succeeded")))
}

fn note(folder: &Path, text: &str, context: &ActionContext<'_>) -> Result<DueScript, ActError> {
    DueScript::note(folder, Script::new(text, context)?).map_err(|error| {
        ActError::Impossible(format!("`undo` cannot be noted in {}: {error}", folder.display()))
    })
}

/// Runs one `undo` ahead of the rest of the clean-up, unless it has run.
pub fn undo_script(
    wanted: &UndoScript,
    has_booted: bool,
    cluster: &Inventory,
    services: Option<&Arc<dyn ServiceManager>>,
    until_end: &UntilEnd,
) -> Result<PutBack, ActError> {
    let node = node_of(&wanted.node, cluster, services)?;
    let context = ActionContext {
        cluster,
        services,
        node: Some(&node),
        timeout: wanted.timeout,
        stop: TO_THE_END,
        until_end,
    };
    undo_noted_in(notes_folder(), wanted, has_booted, &context)
}

pub(super) fn undo_noted_in(
    folder: &Path,
    wanted: &UndoScript,
    has_booted: bool,
    context: &ActionContext<'_>,
) -> Result<PutBack, ActError> {
    let until_end = context.until_end;
    let places = slice::from_ref(context.place());
    let of_killed = || Orphans::in_folder(folder, Some(places)).take(wanted);
    let script = match until_end.scripts.take(wanted).or_else(of_killed) {
        Some(script) => script,
        None if has_booted => note(folder, &wanted.text, context)?,
        // The notes of a pod end with netsplit's container there.
        None if is_in_pod() => {
            return Err(ActError::Impossible("the agent that knew of it has ended".to_owned()));
        }
        // An earlier agent has run it when it ended.
        None => return Ok(PutBack::default()),
    };
    let mut all = until_end.bring_links_up();
    all.extend(until_end.resume_servers());
    match script.run(Listener::Operator) {
        Ok(undone) => all.push(undone),
        Err(script) => until_end.scripts.push(*script),
    }
    Ok(summary(all.into_iter()))
}
