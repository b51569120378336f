//! The numbers of streams, sessions, connections and WAL timelines.

use crate::{
    exposition::Met,
    numbers::{Behind, NOTHING, Row, count, met, seconds, summed},
};
use netsplit_judge::{
    record::{Metrics, TransitionKind},
    verdict::RunResult,
};
use netsplit_model::events::EventKind;

const STREAM: &str = "a standby's stream broke";
const HUNG: &str = "an open session hung";
const ENDED: &str = "open sessions ended";
const CONNECTIONS: &str = "new connections met";
const TIMELINE: &str = "WAL timeline";

pub(crate) fn rows(result: &RunResult) -> Vec<Row> {
    let metrics = &result.metrics;
    vec![
        (STREAM, seconds(metrics.streaming_lost_s)),
        (HUNG, seconds(metrics.clients.session_hung_s)),
        (ENDED, summed(result, count(metrics.clients.sessions_ended))),
        (CONNECTIONS, summed(result, met(failures(metrics).1))),
    ]
}

pub(crate) fn timeline(metrics: &Metrics) -> Row {
    let both = metrics.timeline_before.zip(metrics.timeline_after);
    (TIMELINE, both.map_or(NOTHING.to_owned(), |(before, after)| format!("{before} → {after}")))
}

/// Returns how long new connections met each failure.
pub(crate) fn failures(metrics: &Metrics) -> Met {
    let of = &metrics.clients;
    ("postgres", [of.postgres_timeouts_s, of.postgres_refusals_s, of.postgres_resets_s])
}

pub(crate) fn behind(metrics: &Metrics, name: &str) -> Option<Behind> {
    Some(match name {
        STREAM => Behind::Moment(metrics.streaming_lost_s),
        HUNG if metrics.clients.session_hung_s.is_some() => Behind::Events(EventKind::OpenSession),
        ENDED if metrics.clients.sessions_ended.is_some() => Behind::Events(EventKind::OpenSession),
        CONNECTIONS => Behind::Events(EventKind::Port),
        TIMELINE => Behind::Changes(TransitionKind::TimelineGrew),
        _ => return None,
    })
}
