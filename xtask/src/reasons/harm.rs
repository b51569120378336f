//! The kinds of harm, and the figure of `result.json` that measures each.

use serde_json::Value;

/// A kind of harm that the table has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Harm {
    Outage,
    ReadOutage,
    StaleReads,
    Unreplicated,
    LostWrites,
    SplitBrain,
    TwoHolders,
}

impl Harm {
    /// Returns its name in `reasons` of `result.json`.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Outage => "outage",
            Self::ReadOutage => "read-outage",
            Self::StaleReads => "stale-reads",
            Self::Unreplicated => "unreplicated",
            Self::LostWrites => "lost-writes",
            Self::SplitBrain => "split-brain",
            Self::TwoHolders => "two-holders",
        }
    }

    /// Returns the largest figure that is no harm, in seconds or writes.
    pub(super) fn threshold(self) -> f64 {
        match self {
            // Sentinel and Galera need 5 to 7 s to go on without a node.
            Self::Outage | Self::ReadOutage | Self::StaleReads | Self::Unreplicated => 10.0,
            // A crash alone can lose the last writes.
            Self::LostWrites => 3.0,
            Self::SplitBrain | Self::TwoHolders => 1.0,
        }
    }

    /// Returns its figure in a result, or `None` if the run does not show whether there was harm.
    pub(super) fn figure(self, result: &Value) -> Option<f64> {
        let figure = &result["figures"][self.name().replace('-', "_")];
        let value = figure["value"].as_f64()?;
        if figure["at_least"] == true && value <= self.threshold() {
            return None;
        }
        Some(value)
    }
}
