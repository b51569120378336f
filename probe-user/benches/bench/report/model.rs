//! The shape of `bench.json`.

use serde::Serialize;

use crate::statistics::{Summary, median};

/// One run of the bench.
#[derive(Debug, Serialize)]
pub(crate) struct Report {
    /// Changes whenever a field here changes its meaning.
    pub(crate) schema: &'static str,
    /// Whether it was a short run, whose figures are rough.
    pub(crate) quick: bool,
    pub(crate) environment: Environment,
    /// The goals, and whether each is met.
    pub(crate) goals: Vec<Goal>,
    pub(crate) measurements: Vec<Measurement>,
}

impl Report {
    /// The schema of this version.
    pub(crate) const SCHEMA: &'static str = "netsplit/bench/1";
}

/// The machine.
#[derive(Debug, Serialize)]
pub(crate) struct Environment {
    pub(crate) began: jiff::Timestamp,
    /// `uname -r`.
    pub(crate) kernel: String,
    /// The processors' model.
    pub(crate) processor: String,
    pub(crate) processors: usize,
    /// How many processes wanted to run while it ran, on average over the last minute of it (`proc_loadavg(5)`).
    pub(crate) load: f64,
    /// The names and versions of the contenders.
    pub(crate) versions: Vec<String>,
}

/// Something that has to be true.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Goal {
    /// The goal, in words.
    pub(crate) what: String,
    /// The figure that decides, with its unit.
    pub(crate) figure: String,
    pub(crate) met: bool,
}

/// One measurement: many contenders in the same cases, side by side.
#[derive(Debug, Serialize)]
pub(crate) struct Measurement {
    /// A word for it.
    pub(crate) name: &'static str,
    /// A heading for it.
    pub(crate) title: &'static str,
    /// What the figures are in.
    pub(crate) unit: &'static str,
    pub(crate) better: Better,
    /// How it was measured.
    pub(crate) method: &'static str,
    pub(crate) rows: Vec<Row>,
    /// The figures that this machine does not give.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) missing: Vec<Missing>,
}

/// A figure that could not be measured.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Missing {
    /// The case, or empty if the contender has no figures at all.
    pub(crate) case: String,
    pub(crate) contender: String,
    /// The number of rules, peers or entries.
    pub(crate) size: String,
    /// Why there is no figure.
    pub(crate) reason: String,
}

impl Missing {
    /// Reports that a contender has no figures at all.
    pub(crate) fn everywhere(contender: impl Into<String>, reason: &impl ToString) -> Self {
        let (case, size) = (String::new(), String::new());
        Self { case, contender: contender.into(), size, reason: reason.to_string() }
    }
}

/// Which figures are good.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Better {
    Lower,
    Higher,
}

/// One contender in one case.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Row {
    pub(crate) case: String,
    pub(crate) contender: String,
    /// The number of rules, peers or entries.
    pub(crate) size: String,
    pub(crate) figures: Summary,
    /// The difference to the reference in the same round, at the median.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) above: Option<f64>,
    /// This figure divided by that of the reference, at the median, if there is a reference.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) ratio: Option<f64>,
}

impl Row {
    /// Makes a row without a reference. Returns `None` if there are no samples.
    pub(crate) fn of(case: &str, contender: &str, size: &str, samples: &[f64]) -> Option<Self> {
        let (case, contender, size) = (case.to_owned(), contender.to_owned(), size.to_owned());
        Some(Self { case, contender, size, figures: Summary::of(samples)?, above: None, ratio: None })
    }

    /// Adds the ratio to the samples of a reference.
    pub(crate) fn against(self, reference: &[f64]) -> Self {
        Self { ratio: median(reference).map(|reference| self.figures.median / reference), ..self }
    }
}
