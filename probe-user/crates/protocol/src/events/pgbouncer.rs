//! What pgbouncer says of its clients.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{LaneState, Payload, State};

/// The state of the pgbouncer on a node.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct PoolerState {
    /// The number of clients that wait for a connection to PostgreSQL. `null` while pgbouncer does not answer.
    pub waiting: Option<u32>,
}

impl Payload for PoolerState {
    const LANE: Option<&'static str> = Some("pgbouncer");

    fn shown(&self) -> Option<LaneState> {
        let state = if self.waiting == Some(0) { State::Well } else { State::Bad };
        Some(LaneState::new(state, self.in_words()))
    }

    fn in_words(&self) -> String {
        match self.waiting {
            None => "does not answer".to_owned(),
            Some(0) => "no client waits".to_owned(),
            Some(1) => "1 client waits".to_owned(),
            Some(more) => format!("{more} clients wait"),
        }
    }
}
