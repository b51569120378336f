//! The measures that PostgreSQL has under any manager.

use super::measure::{
    Measure,
    Unit::{Count, Seconds, SecondsUntil},
    known, known_count, measure, until,
};

pub(crate) const MEASURES: &[Measure] = &[
    measure("streaming_lost", "a standby's stream broke", SecondsUntil, |of| {
        until(of.course.streaming_lost_s)
    }),
    measure("session_hung", "an open session hung", Seconds, |of| known(of.course.clients.session_hung_s)),
    measure("sessions_ended", "open sessions ended", Count, |of| {
        known_count(of.course.clients.sessions_ended)
    }),
    measure("postgres_timeouts", "new connections timed out", Seconds, |of| {
        known(of.course.clients.postgres_timeouts_s)
    }),
    measure("postgres_refusals", "new connections refused", Seconds, |of| {
        known(of.course.clients.postgres_refusals_s)
    }),
    measure("postgres_resets", "new connections reset", Seconds, |of| {
        known(of.course.clients.postgres_resets_s)
    }),
];
