//! What a system or Kubernetes adds to the picture of a run: states of lanes, and places for marks.

use netsplit_protocol::events::{EventKind, LaneState};

/// A state of a lane that no event shows by itself.
pub(crate) struct DerivedState {
    /// The kind of event that decides the lane's place among the others.
    pub(crate) about: EventKind,
    /// What sets the lane apart from others of that kind.
    pub(crate) key: String,
    pub(crate) name: String,
    pub(crate) shown: LaneState,
}

impl DerivedState {
    pub(crate) fn new(about: EventKind, name: &str, shown: LaneState) -> Self {
        Self { about, key: name.to_owned(), name: name.to_owned(), shown }
    }
}

/// The lane that has the marks for a kind of change, by its name.
#[derive(Clone, Copy, Debug)]
pub(crate) enum MarkPlace {
    Cluster(&'static str),
    Clients(&'static str),
    /// A lane of the node that the change is about.
    Node(&'static str),
    /// The lane of that node's cut.
    Cut,
}
