//! The results of the checks of `netsplit doctor`, and of those before a run.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// One thing that was tried on a host.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct CheckResult {
    /// The node or host that it is about; missing if there is only one, or if it is about the cluster.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub place: String,
    /// What.
    pub what: String,
    /// Whether it works.
    pub verdict: Ability,
    /// What was seen.
    pub seen: String,
    /// The fix, where it does not work.
    #[serde(rename = "mend", default, skip_serializing_if = "Option::is_none")]
    pub fix: Option<String>,
}

impl CheckResult {
    /// The name of the check whether netsplit's client can write.
    pub const CLIENT: &str = "client";

    /// The name of the check whether the clients' table would reach something that depends on the database.
    pub const DEPENDENTS: &str = "dependents";

    /// The name of the check whether a machine's servers run.
    pub const PROCESSES: &str = "processes";

    /// The name of the check whether each node's Patroni answers requests.
    pub const REST: &str = "Patroni's REST API";

    /// The name of the check whether the inventory lacks settings of Patroni. If a scenario depends on them, a run takes them from Patroni.
    pub const UNNAMED_SETTINGS: &str = "unnamed settings";

    /// The name of the check whether a node leads.
    pub const LEADER_KEY: &str = "leader key";

    /// The name of the check whether a node says its role, in a system that Patroni does not manage.
    pub const ROLE: &str = "role";

    /// The name of the check whether Patroni is in maintenance mode.
    pub const MAINTENANCE: &str = "maintenance mode";

    /// The name of a line that `warnings` of `[system]` has printed, and of a similar finding of netsplit.
    #[doc(hidden)]
    pub const WARNING: &str = "warning";

    /// The name of the check whether the user may delete a pod.
    pub const DELETE_POD: &str = "delete the pod";

    pub fn works(what: &str, seen: String) -> Self {
        Self { place: String::new(), what: what.to_owned(), verdict: Ability::Works, seen, fix: None }
    }

    /// Makes a result about something that does not work, with the fix.
    pub fn fails(what: &str, verdict: Ability, seen: String, fix: &str) -> Self {
        Self { verdict, fix: Some(fix.to_owned()), ..Self::works(what, seen) }
    }

    /// Says which node or host it is about.
    #[must_use]
    pub fn of(self, place: &str) -> Self {
        Self { place: place.to_owned(), ..self }
    }
}

/// Writes the place, the check and what was seen, such as `pg1: processes: Patroni does not run on pg1`.
impl fmt::Display for CheckResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.place.is_empty() {
            write!(f, "{}: ", self.place)?;
        }
        write!(f, "{}: {}", self.what, self.seen)
    }
}

/// Whether a host can do something.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Ability {
    /// It does.
    Works,
    /// It does not, and cuts can be made without it.
    Lacking,
    /// It does not, and no cut can be made without it.
    Missing,
}
