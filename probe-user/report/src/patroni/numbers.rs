//! The numbers of Patroni's REST API, and its words for the metrics of the leader.

use crate::{
    exposition::Met,
    numbers::{Behind, Row, met, summed},
};
use netsplit_judge::{record::Metrics, verdict::RunResult};
use netsplit_model::events::EventKind;

const REQUESTS: &str = "REST API requests met";

pub(crate) fn row(result: &RunResult) -> Row {
    (REQUESTS, summed(result, met(failures(&result.metrics).1)))
}

/// Returns how long requests met each failure.
pub(crate) fn failures(metrics: &Metrics) -> Met {
    let of = &metrics.clients;
    ("rest", [of.rest_timeouts_s, of.rest_refusals_s, of.rest_resets_s])
}

pub(crate) fn behind(name: &str) -> Option<Behind> {
    (name == REQUESTS).then_some(Behind::Events(EventKind::Rest))
}

/// Returns the help text of a metric for Prometheus, if Patroni has its own.
pub(crate) fn help(metric: &str) -> Option<&'static str> {
    match metric {
        "run_leader_lost" => Some("From the zero until the leader key was gone or moved."),
        "run_new_leader" => Some("From the zero until another node held the leader key."),
        _ => None,
    }
}
