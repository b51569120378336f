//! The numbers of streams, sessions, connections and WAL timelines.

use crate::number_row::{Behind, Met, NOTHING, Row, count, met, seconds, summed};
use netsplit_check::verdict::RunResult;
use netsplit_history::FigureKind;
use netsplit_history::{Course, TransitionKind};
use netsplit_protocol::events::EventKind;

pub(crate) fn rows(result: &RunResult) -> Vec<Row> {
    let (course, sessions) = (&result.figures.course, Behind::Events(EventKind::OpenSession));
    vec![
        (
            "a standby's stream broke",
            seconds(course.streaming_lost_s),
            Behind::Moment(course.streaming_lost_s),
        ),
        (
            "writes reached no standby",
            seconds(result.figures.value(FigureKind::Unreplicated)),
            Behind::Events(EventKind::Lsn),
        ),
        ("an open session hung", seconds(course.clients.session_hung_s), sessions),
        ("open sessions ended", summed(result, count(course.clients.sessions_ended)), sessions),
        (
            "new connections that failed",
            summed(result, met(failures(course).1)),
            Behind::Events(EventKind::Port),
        ),
    ]
}

pub(crate) fn timeline(course: &Course) -> Row {
    let both = course.timelines.0.zip(course.timelines.1);
    let value = both.map_or(NOTHING.to_owned(), |(before, after)| format!("{before} → {after}"));
    ("WAL timeline", value, Behind::Changes(&[TransitionKind::TimelineGrew]))
}

/// Returns how long new connections met each failure.
pub(crate) fn failures(course: &Course) -> Met {
    let of = &course.clients;
    ("postgres", [of.postgres_timeouts_s, of.postgres_refusals_s, of.postgres_resets_s])
}
