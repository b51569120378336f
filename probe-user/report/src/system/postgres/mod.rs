//! What the reports of PostgreSQL have under any manager, `HAProxy` included. The frame reaches it through [`system`](crate::system).

pub(crate) mod changes;
pub(crate) mod lanes;
pub(crate) mod numbers;

use crate::{number_row::Row, system::Reported};
use netsplit_judge::verdict::RunResult;

pub(crate) struct Postgres;

impl Reported for Postgres {
    fn after_split_brain(&self) -> Option<&'static str> {
        Some(changes::AFTER_SPLIT_BRAIN)
    }

    fn numbers(&self, result: &RunResult) -> (Vec<Row>, Option<Row>) {
        (numbers::rows(result), Some(numbers::timeline(&result.metrics)))
    }

    fn programs(&self) -> &'static [&'static str] {
        &["postgresql"]
    }
}
