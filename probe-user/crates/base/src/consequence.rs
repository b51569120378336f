//! What a finding means for the answer of a command.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// What a finding means for the verdict and the exit code. The gravest one decides.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Consequence {
    /// It cannot make the verdict or a figure untrue, or it lies outside the inventory or the command's question. Exit code 0.
    Note,
    /// netsplit could not see something that the command asks about. Exit code 3.
    Unknown,
    /// Something is not as expected, is not acceptable, or would break a failover. Exit code 1.
    Harm,
    /// The fault was not as written. Exit code 4.
    Invalid,
}
