//! What an operator does while netsplit only watches.

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Payload;
use netsplit_spec::policy::{PlannedRule, rule_in_words};

/// The settings of a recording by `netsplit watch --out`.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct Recording {
    /// Whether netsplit's clients were to write.
    pub writes: bool,
    /// How far the operator's time zone was ahead of UTC, in seconds.
    pub utc_offset_s: i32,
}

impl Payload for Recording {
    fn in_words(&self) -> String {
        format!("a recording {} writes", if self.writes { "with" } else { "without" })
    }
}

/// A cut that another command of netsplit has made.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct OtherCut {
    /// The cut's id.
    pub cut: String,
    /// The rules that the kernel enforces on this node.
    pub rules: Vec<PlannedRule>,
    /// For how long it had been in force when netsplit began to watch, in milliseconds. 0 if it began at the time of the event.
    pub age_ms: u64,
}

impl OtherCut {
    /// Returns when it began, from the time of its event.
    pub fn began(&self, seen: Timestamp) -> Timestamp {
        seen.checked_sub(std::time::Duration::from_millis(self.age_ms)).unwrap_or(seen)
    }
}

impl Payload for OtherCut {
    fn in_words(&self) -> String {
        let rules: Vec<String> = self.rules.iter().map(rule_in_words).collect();
        format!("cut {} of another command: {}", self.cut, rules.join("; "))
    }
}

/// The end of a cut that another command of netsplit has made.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct OtherCutEnded {
    /// The cut's id.
    pub cut: String,
    /// Why the cut ended: `revert`, `lease`, or `reset` if its network namespace is gone.
    pub why: String,
}

impl Payload for OtherCutEnded {
    fn in_words(&self) -> String {
        format!("cut {} of another command is gone: {}", self.cut, self.why)
    }
}
