//! What only the reports of a Patroni cluster have. The frame reaches it through [`system`](crate::system).

pub(crate) mod changes;
pub(crate) mod lanes;
pub(crate) mod numbers;

use crate::{
    Tone,
    lane_input::{DerivedState, MarkPlace},
    number_row::Row,
    system::{
        Reported,
        postgres::{self, Postgres},
    },
};
use netsplit_check::verdict::RunResult;
use netsplit_history::{TransitionKind, View};
use netsplit_protocol::events::Event;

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
}
