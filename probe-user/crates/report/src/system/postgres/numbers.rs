//! The numbers of streams, sessions, connections and WAL timelines.

use crate::number_row::{Behind, Met, NOTHING, Row, count, met, seconds, summed};
use netsplit_check::verdict::RunResult;
use netsplit_history::{Metrics, TransitionKind};
use netsplit_protocol::events::EventKind;

pub(crate) fn rows(result: &RunResult) -> Vec<Row> {
    let (metrics, sessions) = (&result.metrics, Behind::Events(EventKind::OpenSession));
    vec![
        (
            "a standby's stream broke",
            seconds(metrics.streaming_lost_s),
            Behind::Moment(metrics.streaming_lost_s),
        ),
        ("writes reached no standby", seconds(metrics.unreplicated_s), Behind::Events(EventKind::Lsn)),
        ("an open session hung", seconds(metrics.clients.session_hung_s), sessions),
        ("open sessions ended", summed(result, count(metrics.clients.sessions_ended)), sessions),
        (
            "new connections that failed",
            summed(result, met(failures(metrics).1)),
            Behind::Events(EventKind::Port),
        ),
    ]
}

pub(crate) fn timeline(metrics: &Metrics) -> Row {
    let both = metrics.timeline_before.zip(metrics.timeline_after);
    let value = both.map_or(NOTHING.to_owned(), |(before, after)| format!("{before} → {after}"));
    ("WAL timeline", value, Behind::Changes(&[TransitionKind::TimelineGrew]))
}

/// Returns how long new connections met each failure.
pub(crate) fn failures(metrics: &Metrics) -> Met {
    let of = &metrics.clients;
    ("postgres", [of.postgres_timeouts_s, of.postgres_refusals_s, of.postgres_resets_s])
}
