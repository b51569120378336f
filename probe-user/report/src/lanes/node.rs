//! The state of a node, as it says it and as others see it.

use super::{DerivedState, Lane, Record, track::Tracks};
use crate::{kubernetes, system};
use netsplit_judge::record::View;
use netsplit_model::{
    events::{CommandResult, Event, EventKind, LaneState, Observation, State},
    visible::in_short,
};

/// The number of letters of a command that fit into a lane's label.
const LABEL: usize = 18;

/// Returns the node's lanes, without those that were not watched.
pub(super) fn lanes(record: &Record<'_>, node: &str) -> Vec<Lane> {
    let mut view = View::default();
    let mut tracks = Tracks::new(record, node);
    for event in record.events {
        view.take(event);
        if event.node.as_deref() == Some(node) {
            tracks.take(event);
            tracks.derive(event, command(event));
            tracks.derive(event, kubernetes::unseen_pod(event));
        }
        tracks.derive(event, system::of(record.system).node_lane(&view, event, node));
    }
    tracks.lanes().collect()
}

/// Shows how a command has ended. Each command has a lane.
fn command(event: &Event) -> Option<DerivedState> {
    let result = event.after::<CommandResult>()?;
    let state = match result.exit {
        Some(0) => State::Well,
        Some(_) => State::Bad,
        None => State::Gone,
    };
    let (name, words) = match result.command.trim() {
        CommandResult::READY => ("ready".to_owned(), result.outcome()),
        command => {
            (format!("$ {}", in_short(command, LABEL)), format!("{}, from `{command}`", result.outcome()))
        }
    };
    let mut shown = DerivedState::new(EventKind::Command, &name, LaneState::new(state, words));
    shown.key.clone_from(&result.command);
    Some(shown)
}

/// Shows whether a server of this node runs. Each server has a lane.
pub(crate) fn process(event: &Event, node: &str) -> Option<DerivedState> {
    let Observation::Process(process) = &event.observation else { return None };
    let shown = match process.after.pid {
        Some(pid) => LaneState::new(State::Well, format!("runs as process {pid}")),
        None => LaneState::new(State::Gone, "does not run"),
    };
    let name = format!("{} process", process.after.server);
    (event.node.as_deref() == Some(node)).then(|| DerivedState::new(EventKind::Process, &name, shown))
}
