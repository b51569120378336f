//! What the reports of PostgreSQL have under any manager, `HAProxy` included. The frame reaches it through [`system`](crate::system).

pub(crate) mod changes;
pub(crate) mod lanes;
pub(crate) mod numbers;
pub(crate) mod screen;
mod wal;

use crate::{
    numbers::Row,
    screen::{Column, roles},
    system::Reported,
};
use netsplit_judge::verdict::RunResult;
use netsplit_model::cluster::Inventory;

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

    fn columns(&self, cluster: &Inventory, _: bool) -> Vec<Column> {
        let mut own = screen::columns();
        own.extend(cluster.haproxy.is_some().then(screen::haproxy_column));
        roles::columns(cluster, own)
    }
}
