//! What only the reports of a Patroni cluster have. The frame reaches it through [`system`](crate::system).

pub(crate) mod changes;
pub(crate) mod lanes;
pub(crate) mod numbers;
pub(crate) mod screen;

use crate::{
    Tone,
    lanes::{DerivedState, MarkPlace},
    numbers::Row,
    postgres::{self, Postgres},
    screen::Column,
    system::Reported,
};
use netsplit_judge::{
    record::{TransitionKind, View},
    verdict::RunResult,
};
use netsplit_model::{cluster::Inventory, events::Event};

pub(crate) struct Patroni;

impl Reported for Patroni {
    fn words(&self, what: TransitionKind, from: &str, to: &str) -> Option<(Tone, String)> {
        changes::words(what, from, to).or_else(|| Postgres.words(what, from, to))
    }

    fn place(&self, what: TransitionKind) -> Option<MarkPlace> {
        changes::place(what).or_else(|| Postgres.place(what))
    }

    fn after_split_brain(&self) -> Option<&'static str> {
        Postgres.after_split_brain()
    }

    fn node_lane(&self, view: &View, event: &Event, node: &str) -> Option<DerivedState> {
        lanes::of_node(view, event, node).or_else(|| postgres::lanes::of_node(view, event, node))
    }

    fn shows_lost_of_app(&self) -> bool {
        false
    }

    fn numbers(&self, result: &RunResult) -> (Vec<Row>, Option<Row>) {
        let (mut rows, last) = Postgres.numbers(result);
        rows.push(numbers::row(result));
        (rows, last)
    }

    fn help(&self, metric: &str) -> Option<&'static str> {
        numbers::help(metric)
    }

    fn programs(&self) -> &'static [&'static str] {
        &["patroni", "postgresql"]
    }

    fn is_seen(&self, cluster: &Inventory, view: &View) -> bool {
        screen::is_seen(cluster, view)
    }

    fn columns(&self, _: &Inventory, is_wide: bool) -> Vec<Column> {
        screen::columns(is_wide)
    }
}
