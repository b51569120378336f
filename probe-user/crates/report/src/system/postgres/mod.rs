//! What the reports of PostgreSQL have under any manager, `HAProxy` included. The frame reaches it through [`system`](crate::system).

pub(crate) mod changes;
pub(crate) mod lanes;
pub(crate) mod numbers;

use crate::{
    Tone,
    number_row::Row,
    system::{Reported, patroni},
};
use netsplit_check::verdict::RunResult;
use netsplit_history::TransitionKind;

pub(crate) struct Postgres;

impl Reported for Postgres {
    /// A node can have Patroni's log, as those of a pair do. No leader key shows the lead of the whole.
    fn words(&self, what: TransitionKind, from: &str, to: &str) -> Option<(Tone, String)> {
        let is_of_the_lead = matches!(
            what,
            TransitionKind::LeaderLost | TransitionKind::LeaderMoved | TransitionKind::NoPrimaryBegins
        );
        changes::words(what, from, to)
            .or_else(|| patroni::changes::words(what, from, to).filter(|_| !is_of_the_lead))
    }

    fn after_split_brain(&self) -> Option<&'static str> {
        Some(changes::AFTER_SPLIT_BRAIN)
    }

    fn numbers(&self, result: &RunResult) -> (Vec<Row>, Option<Row>) {
        (numbers::rows(result), Some(numbers::timeline(&result.figures.course)))
    }

    fn programs(&self) -> &'static [&'static str] {
        &["postgresql"]
    }
}
