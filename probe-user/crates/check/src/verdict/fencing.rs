//! The fencings of a run, as its result lists them.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::recorded::RecordedRun;
use netsplit_history::fencings;

/// A node that the cluster has fenced, or says that it has.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct FencingRecord {
    /// The node that was fenced.
    pub node: String,
    /// The node that did it. `null` if no node has reported that.
    pub by: Option<String>,
    /// When it happened, in seconds from the start of the fault.
    pub at_s: f64,
    /// The last sign of life of its host, in seconds from the start of the fault. `null` if netsplit did not see it go down.
    pub down_s: Option<f64>,
    /// When a node first reported the fencing, in seconds from the start of the fault. `null` if none did.
    pub reported_s: Option<f64>,
    /// What netsplit saw, as a clause.
    pub what: String,
}

pub(super) fn records(run: &RecordedRun<'_>) -> Vec<FencingRecord> {
    let Some(zero) = run.zero else { return Vec::new() };
    let mut records = Vec::new();
    for fencing in fencings(&run.ordered) {
        records.push(FencingRecord {
            what: fencing.in_words(),
            at_s: zero.seconds(fencing.at()),
            down_s: fencing.down.map(|at| zero.seconds(at)),
            reported_s: fencing.report.as_ref().map(|report| zero.seconds(report.at)),
            by: fencing.report.and_then(|report| report.by),
            node: fencing.node,
        });
    }
    records
}
