//! The matrix as programs get it.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Serialize;

use super::{Matrix, Party, Reachability};

/// Which host reaches which, for kinds of traffic with the same result.
#[derive(Debug, JsonSchema, Serialize)]
pub struct ReachTable {
    /// The kinds of traffic in words, such as `tcp 5432`.
    classes: Vec<String>,
    /// The result with the cuts in force on this machine, such as `ok` or `drop`: by the calling host, then by the called host.
    before: Rows,
    /// The result with the cuts in force and this policy, such as `ok` or `drop`: by the calling host, then by the called host.
    after: Rows,
}

/// The result by caller and by peer.
type Rows = BTreeMap<String, BTreeMap<String, String>>;

/// Returns the matrix before and after for JSON.
pub fn reach_tables(reached: &[Reachability], parties: &[Party]) -> Vec<ReachTable> {
    let rows = |matrix: &Matrix| -> Rows {
        let rows = parties.iter().zip(matrix).map(|(from, row)| {
            let met = parties.iter().zip(row).filter(|(to, _)| from.target.is_some() || to.target.is_some());
            (from.name.clone(), met.map(|(to, cell)| (to.name.clone(), cell.to_string())).collect())
        });
        rows.collect()
    };
    let one = |reach: &Reachability| ReachTable {
        classes: reach.classes.iter().map(ToString::to_string).collect(),
        before: rows(&reach.before),
        after: rows(&reach.after),
    };
    reached.iter().map(one).collect()
}
