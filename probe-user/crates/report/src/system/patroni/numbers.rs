//! The numbers of Patroni's REST API, and its words for the metrics of the leader.

use crate::number_row::{Behind, Met, Row, met, summed};
use netsplit_check::verdict::RunResult;
use netsplit_history::Course;
use netsplit_protocol::events::EventKind;

pub(crate) fn row(result: &RunResult) -> Row {
    (
        "REST API requests that failed",
        summed(result, met(failures(&result.figures.course).1)),
        Behind::Events(EventKind::Rest),
    )
}

/// Returns how long requests met each failure.
pub(crate) fn failures(course: &Course) -> Met {
    let of = &course.clients;
    ("rest", [of.rest_timeouts_s, of.rest_refusals_s, of.rest_resets_s])
}

/// Returns the help text of a metric for Prometheus, if Patroni has its own.
pub(crate) fn help(metric: &str) -> Option<&'static str> {
    match metric {
        "run_leader_lost" => Some("From the start of the fault until the leader key was gone or moved."),
        "run_new_leader" => Some("From the start of the fault until another node held the leader key."),
        _ => None,
    }
}
