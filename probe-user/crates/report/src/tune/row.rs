//! A row of a tuning's table: one set of settings, and what its runs have measured.

use serde::Serialize;

use netsplit_base::clock::in_seconds;
use netsplit_run::tune::faults::{CaseOutcome, PrimaryFault};

/// One set of settings with its runs.
#[derive(Debug, Serialize)]
pub struct Row {
    /// Empty for today's settings.
    pub changes: Vec<String>,
    pub chosen: bool,
    pub model_outage_s: f64,
    pub model_survives_s: f64,
    pub runs: Vec<CaseOutcome>,
}

pub(crate) const COLUMNS: [&str; 7] =
    ["settings", "dead", "isolated", "model's worst", "interruptions survived", "lost writes", "goals met"];

pub(crate) const LEGEND: &str = "Outages and lost writes are those of the worst run. Lost writes include a client on the old primary itself.";

/// Names settings by what they change.
pub fn name_of(changes: &[String]) -> String {
    if changes.is_empty() { "today".to_owned() } else { changes.join(" ") }
}

impl Row {
    pub fn name(&self) -> String {
        name_of(&self.changes)
    }

    /// Returns the run with the longest outage among these faults.
    pub(crate) fn worst(&self, faults: &[PrimaryFault]) -> Option<&CaseOutcome> {
        let known = self
            .runs
            .iter()
            .filter(|run| faults.contains(&run.case.fault))
            .filter_map(|run| Some((run.outage_s?, run)));
        known.max_by(|one, other| one.0.total_cmp(&other.0)).map(|(_, run)| run)
    }

    pub(crate) fn worst_failover(&self) -> Option<&CaseOutcome> {
        self.worst(&[PrimaryFault::Dead, PrimaryFault::Isolated])
    }

    pub(crate) fn most(&self, figure: fn(&CaseOutcome) -> Option<f64>) -> Option<f64> {
        self.runs.iter().filter_map(figure).reduce(f64::max)
    }

    pub(crate) fn has_lost_writes(&self) -> bool {
        self.most(|run| run.lost_writes).is_some_and(|it| it > 0.0)
    }

    /// Says in how many runs these writes were lost. A run that decided nothing counts only if it lost some.
    pub fn losses(&self, figure: fn(&CaseOutcome) -> Option<f64>) -> String {
        let counts = |run: &&CaseOutcome| run.met.is_some() || run.lost_writes.is_some_and(|it| it > 0.0);
        let all: Vec<_> = self.runs.iter().filter(counts).map(figure).collect();
        let losing = all.iter().flatten().filter(|it| **it > 0.0).count();
        let unknown = all.iter().filter(|it| it.is_none()).count();
        let mut parts = vec![format!("{losing} of {} runs", all.len())];
        if losing > 0 {
            parts.extend(self.most(figure).map(|most| format!("at most {most} in one run")));
        }
        if unknown > 0 {
            parts.push(format!("unknown in {unknown}"));
        }
        parts.join(", ")
    }

    pub fn cells(&self) -> [String; 7] {
        [
            self.name(),
            outage(self.worst(&[PrimaryFault::Dead])),
            outage(self.worst(&[PrimaryFault::Isolated])),
            in_seconds(self.model_outage_s),
            share(self.runs.iter().filter(|run| run.case.fault == PrimaryFault::Interrupted)),
            self.most(|run| run.lost_writes).map_or_else(|| "unknown".to_owned(), |it| it.to_string()),
            share(self.runs.iter()),
        ]
    }
}

pub(crate) fn outage(run: Option<&CaseOutcome>) -> String {
    outage_in_words(run.and_then(|run| run.outage_s), run.is_some_and(|run| run.at_least))
}

pub fn outage_in_words(seconds: Option<f64>, at_least: bool) -> String {
    let bound = if at_least { "at least " } else { "" };
    seconds.map_or_else(|| "unknown".to_owned(), |it| format!("{bound}{}", in_seconds(it)))
}

/// Says how many of the decided runs met the goal.
fn share<'r>(runs: impl Iterator<Item = &'r CaseOutcome>) -> String {
    let decided: Vec<bool> = runs.filter_map(|run| run.met).collect();
    if decided.is_empty() {
        "unknown".to_owned()
    } else {
        format!("{} of {}", decided.iter().filter(|it| **it).count(), decided.len())
    }
}
