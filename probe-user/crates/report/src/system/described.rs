//! What reports show of a system that commands describe.

use crate::lane_input::DerivedState;
use netsplit_protocol::events::{Event, EventKind, LaneState, Observation, State};
use netsplit_spec::{cluster::LabFacts, system::SystemFacts};

/// Shows whether a server of this node runs. Each server has a lane.
pub(super) fn process(event: &Event, node: &str) -> Option<DerivedState> {
    let Observation::Process(process) = &event.observation else { return None };
    let shown = match process.after.pid {
        Some(pid) => LaneState::new(State::Well, format!("runs as process {pid}")),
        None => LaneState::new(State::Gone, "does not run"),
    };
    let name = format!("{} process", process.after.server);
    (event.node.as_deref() == Some(node)).then(|| DerivedState::new(EventKind::Process, &name, shown))
}

/// Returns the facts of a system that `[system]` describes, or of an inventory with only nodes.
pub(super) fn facts(system: &SystemFacts, lab: Option<&LabFacts>) -> Vec<(&'static str, String)> {
    let mut rows = Vec::from_iter(system.name.clone().map(|name| ("system", name)));
    rows.push(("kind", system.kind.profile().word.to_owned()));
    rows.extend(system.failover.map(|span| ("failover", span.to_string())));
    rows.extend(lab.map(|lab| {
        ("lab", if lab.set.is_empty() { "as in the system's file".to_owned() } else { lab.set.join(", ") })
    }));
    rows
}
