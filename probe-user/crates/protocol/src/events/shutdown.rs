//! What a PostgreSQL that is shutting down waits for.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Payload;

/// A shutdown of PostgreSQL that has begun, and has not ended.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct Stopping {
    /// What it waits for. Empty if its processes do not show that.
    pub waits_for: Vec<ShutdownWait>,
}

/// Something that has to end before a shutdown can go on.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ShutdownWait {
    /// The sessions of clients.
    Sessions,
    /// The startup process, which replays WAL.
    Replay,
    /// The WAL sender of a logical consumer at this address.
    LogicalSender(String),
    /// The last checkpoint, or the last restartpoint of a standby.
    Checkpoint,
    /// The WAL sender of a standby, or of another receiver at this address.
    Sender(String),
    /// The archiver.
    Archiver,
}

impl Payload for Option<Stopping> {}
