//! The results of the checks of `netsplit doctor`, and of those before a run.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use netsplit_base::consequence::Consequence;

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
    /// Why a check that is `lacking` changes the exit code of `netsplit doctor`. Missing if it only limits what a test can do or measure.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub risk: Option<Risk>,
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
    pub const WARNING: &str = "warning";

    /// The name of the check whether the user may delete a pod.
    pub const DELETE_POD: &str = "delete the pod";

    pub fn works(what: &str, seen: String) -> Self {
        Self {
            place: String::new(),
            what: what.to_owned(),
            verdict: Ability::Works,
            seen,
            fix: None,
            risk: None,
        }
    }

    /// Makes a result about something that does not work, with the fix.
    pub fn fails(what: &str, verdict: Ability, seen: String, fix: &str) -> Self {
        Self { verdict, fix: Some(fix.to_owned()), ..Self::works(what, seen) }
    }

    /// Says why a check that is lacking is more than a limit of the tests. A check that works has no risk.
    #[must_use]
    pub fn with_risk(self, risk: Risk) -> Self {
        Self { risk: (self.verdict == Ability::Lacking).then_some(risk), ..self }
    }

    /// Returns what it means for the exit code of `netsplit doctor`.
    pub fn consequence(&self) -> Consequence {
        match self.verdict {
            Ability::Works => Consequence::Note,
            Ability::Lacking => self.risk.map_or(Consequence::Note, Risk::consequence),
            Ability::Missing => Consequence::Unknown,
        }
    }

    /// Returns whether no cut can be made, or no useful run can begin.
    pub fn prevents_tests(&self) -> bool {
        self.verdict == Ability::Missing || self.risk == Some(Risk::FailedCommand)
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

/// What makes a check that is `lacking` more than a limit of the tests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Risk {
    /// A command of `[system]` fails, without which a run has no results or does not begin.
    FailedCommand,
    /// netsplit could not see whether the cluster is healthy, or whether a failover would work.
    Unseen,
    /// A failover would not work, or would lose a node or a logical slot.
    BreaksFailover,
    /// `warnings` of `[system]` has named a setting that makes a test unsafe or useless.
    SystemWarning,
}

impl Risk {
    pub const fn consequence(self) -> Consequence {
        match self {
            Self::FailedCommand | Self::Unseen => Consequence::Unknown,
            Self::BreaksFailover | Self::SystemWarning => Consequence::Harm,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_of_finding_has_its_consequence() {
        let with = |verdict| CheckResult::fails("check", verdict, String::new(), "fix");
        let lacking = |risk| with(Ability::Lacking).with_risk(risk);
        for (finding, consequence, prevents_tests) in [
            (with(Ability::Works).with_risk(Risk::FailedCommand), Consequence::Note, false),
            (with(Ability::Lacking), Consequence::Note, false),
            (with(Ability::Missing), Consequence::Unknown, true),
            (lacking(Risk::FailedCommand), Consequence::Unknown, true),
            (lacking(Risk::Unseen), Consequence::Unknown, false),
            (lacking(Risk::BreaksFailover), Consequence::Harm, false),
            (lacking(Risk::SystemWarning), Consequence::Harm, false),
        ] {
            assert_eq!(
                (finding.consequence(), finding.prevents_tests()),
                (consequence, prevents_tests),
                "{finding:?}"
            );
        }
    }
}
