//! Compares the limits that a run of a map has broken with those of the inventory.

use std::collections::BTreeSet;

use crate::policy_run::limits::set_in;
use netsplit_check::verdict::{Criterion, RunResult};
use netsplit_history::{Accepted, FigureKind};
use netsplit_spec::accept::{ANY, Accept, Limit};

/// Returns whether the inventory accepts what has broken a limit of the map.
pub(super) fn accepts(own: &Accept, broken: &Criterion<'_>) -> bool {
    let most = match broken {
        Criterion::Figure(row) if row.application.is_some() => None,
        Criterion::Figure(row) if matches!(row.kind, FigureKind::Outages | FigureKind::TotalOutage) => {
            set_in(own, row.kind).or(Limit::OUTAGE.set_in(own))
        }
        Criterion::Figure(row) => set_in(own, row.kind),
        Criterion::Recovery => Limit::RECOVERY.set_in(own),
        Criterion::FaultLasted | Criterion::NothingLeftBehind => None,
    };
    most == Some(ANY)
}

/// Returns the keys of the limits that the inventory has written, and that a run has broken.
pub(super) fn broken_of_inventory(own: &Accept, result: &RunResult) -> Vec<String> {
    let mut keys = BTreeSet::new();
    for criterion in result.assessment().judged(Accepted::No) {
        let limit = match criterion {
            Criterion::Figure(row) if row.application.is_some() => None,
            Criterion::Figure(row) if row.is_about_lost_writes() && own.lost_writes_anywhere.is_none() => {
                Some(Limit::LOST_WRITES)
            }
            Criterion::Figure(row) => row.kind.row().limit,
            Criterion::Recovery => Some(Limit::RECOVERY),
            Criterion::FaultLasted | Criterion::NothingLeftBehind => None,
        };
        if let Some(limit) = limit
            && limit.set_in(own).is_some_and(f64::is_finite)
        {
            keys.insert(limit.key);
        }
    }
    keys.into_iter().map(str::to_owned).collect()
}
