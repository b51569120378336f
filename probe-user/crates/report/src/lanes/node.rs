//! The state of a node, as it says it and as others see it.

use super::{Lane, Record, track::Tracks};
use crate::{kubernetes, lane_input::DerivedState, system};
use netsplit_base::visible::in_short;
use netsplit_history::View;
use netsplit_protocol::events::{CommandResult, Event, EventKind, LaneState, State};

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
            let command = netsplit_spec::secrets::outline(command);
            (format!("$ {}", in_short(&command, LABEL)), format!("{}, from `{command}`", result.outcome()))
        }
    };
    let mut shown = DerivedState::new(EventKind::Command, &name, LaneState::new(state, words));
    shown.key.clone_from(&result.command);
    Some(shown)
}
