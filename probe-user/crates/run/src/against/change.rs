//! The changes between two results.

use serde::Serialize;

use super::Noise;
use crate::suite::SuiteVerdict;
use netsplit_history::{Accepted, Figure, FigureKind};

/// All that differs between two runs, or two suites.
#[derive(Clone, Debug, Serialize)]
pub struct Changes {
    pub new: String,
    pub old: String,
    /// Whether anything is worse.
    pub worse: bool,
    /// Why the new suite ended early, if the old one did not.
    pub ended_early: Option<String>,
    pub settings: Vec<SettingChange>,
    pub rows: Vec<RowChanges>,
}

/// A version or a setting that differs. A value is `None` if the record does not have it.
#[derive(Clone, Debug, Serialize)]
pub struct SettingChange {
    pub name: String,
    pub old: Option<String>,
    pub new: Option<String>,
    pub scenarios: Vec<String>,
}

/// One scenario on both sides.
#[derive(Clone, Debug, Serialize)]
pub struct RowChanges {
    pub scenario: String,
    /// The new verdict.
    pub verdict: SuiteVerdict,
    /// `None` unless both sides have a run whose figures were compared.
    pub noise: Option<Noise>,
    pub changes: Vec<Change>,
}

impl RowChanges {
    pub fn has(&self, trend: Trend) -> bool {
        has(&self.changes, trend)
    }
}

pub(super) fn has(changes: &[Change], trend: Trend) -> bool {
    changes.iter().any(|change| change.trend == trend)
}

#[derive(Clone, Debug, Serialize)]
pub struct Change {
    pub trend: Trend,
    #[serde(flatten)]
    pub difference: Difference,
}

/// The direction of a change, from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Trend {
    Better,
    /// No change that a reader has to know. [`Changes`] has none of these.
    Same,
    /// Neither better nor worse.
    Changed,
    /// A limit was crossed, but within the noise.
    Noise,
    Worse,
}

/// What differs. `None` stands for a side that does not have it.
#[derive(Clone, Debug, Serialize)]
#[serde(tag = "of", rename_all = "kebab-case")]
pub enum Difference {
    Verdict {
        old: Option<SuiteVerdict>,
        new: SuiteVerdict,
        reason: Option<String>,
    },
    /// Some repetitions passed before, and none does now.
    NeverPasses {
        passed_before: usize,
    },
    ScenarioFile,
    Check {
        check: Check,
        old: Option<Accepted>,
        new: Option<Accepted>,
        observed: Option<String>,
    },
    Figure {
        measure: Quantity,
        old: Option<Figure>,
        new: Option<Figure>,
        margin: f64,
    },
    LoosenedLimit {
        measure: Quantity,
        old: f64,
        new: Option<f64>,
    },
}

/// A statement about a run that should hold.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(tag = "kind", content = "name", rename_all = "kebab-case")]
pub enum Check {
    Expectation(String),
    FaultLasts,
    Recovers,
    HealthyForNextRun,
    NothingLeftBehind,
    WritesReturnUnaided,
    ApplicationReturnsUnaided(String),
    ApplicationStaysUp(String),
}

/// What a figure measures.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(tag = "kind", content = "name", rename_all = "kebab-case")]
pub enum Quantity {
    ClusterOutage,
    GroupOutage(String),
    ApplicationOutage(String),
    UncountedLostWrites,
    SeenThenLost,
    #[serde(untagged)]
    Figure(FigureKind),
}

impl Quantity {
    /// Returns the figure that it is, or that it is a detail of.
    pub fn kind(&self) -> FigureKind {
        match self {
            Self::ClusterOutage | Self::GroupOutage(_) | Self::ApplicationOutage(_) => FigureKind::Outage,
            Self::UncountedLostWrites | Self::SeenThenLost => FigureKind::LostWrites,
            Self::Figure(kind) => *kind,
        }
    }

    pub(super) fn is_harm(&self) -> bool {
        self.kind().row().harm_name.is_some()
    }
}
