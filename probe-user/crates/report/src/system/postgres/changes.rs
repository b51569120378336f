//! The changes of PostgreSQL and `HAProxy`: their words, their lanes, and the events behind them.

use super::lanes::{HAPROXY, SERVED};
use crate::{Tone, lane_input::MarkPlace};
use netsplit_history::TransitionKind;
use netsplit_protocol::events::{EventKind, InsideState, Payload, PortState};

/// What follows from two writable primaries.
pub(crate) const AFTER_SPLIT_BRAIN: &str =
    "Rows that a client writes to the old primary are discarded when it rejoins.";

/// Returns the words for a change, or `None` if the change is not of this family.
pub(crate) fn words(what: TransitionKind, from: &str, to: &str) -> Option<(Tone, String)> {
    Some(match what {
        TransitionKind::StreamingBegins => (Tone::Good, format!("streams from {to}")),
        TransitionKind::StreamingEnds => (Tone::Bad, format!("streams no longer from {from}")),
        TransitionKind::PortAccepts => (Tone::Good, "PostgreSQL's port serves clients".to_owned()),
        TransitionKind::PortFails => (Tone::Bad, format!("PostgreSQL's port: {to}")),
        TransitionKind::ServerUp => (Tone::Good, format!("HAProxy: {to}")),
        TransitionKind::ServerDown => (Tone::Bad, format!("HAProxy: {to}")),
        TransitionKind::NoPrimaryBegins => (Tone::Bad, format!("{to} leads, but HAProxy has no primary")),
        TransitionKind::NoPrimaryEnds => {
            (Tone::Change, format!("a node led for {to} while HAProxy had no primary"))
        }
        TransitionKind::PostgresWritable => (Tone::Change, format!("PostgreSQL is writable, was {from}")),
        TransitionKind::PostgresReadOnly => (Tone::Change, format!("PostgreSQL is read-only, was {from}")),
        TransitionKind::PostgresStopped => {
            (Tone::Bad, format!("PostgreSQL does not answer inside, was {from}"))
        }
        TransitionKind::TimelineGrew => (Tone::Change, format!("WAL timeline {to}, was {from}")),
        _ => return None,
    })
}

/// Returns the lane that has the mark for a change.
pub(crate) fn place(what: TransitionKind) -> Option<MarkPlace> {
    Some(match what {
        TransitionKind::NoPrimaryBegins | TransitionKind::NoPrimaryEnds => MarkPlace::Cluster(SERVED),
        TransitionKind::PortAccepts | TransitionKind::PortFails => MarkPlace::Node(PortState::LANE?),
        TransitionKind::PostgresWritable
        | TransitionKind::PostgresReadOnly
        | TransitionKind::PostgresStopped
        | TransitionKind::TimelineGrew
        | TransitionKind::StreamingBegins
        | TransitionKind::StreamingEnds => MarkPlace::Node(InsideState::LANE?),
        TransitionKind::ServerUp | TransitionKind::ServerDown => MarkPlace::Node(HAPROXY),
        _ => return None,
    })
}

/// Returns the kinds of event that can cause a change.
pub(crate) fn causes(what: TransitionKind) -> &'static [EventKind] {
    match what {
        TransitionKind::StreamingBegins | TransitionKind::StreamingEnds => &[EventKind::Replication],
        TransitionKind::PortAccepts | TransitionKind::PortFails => &[EventKind::Port],
        TransitionKind::ServerUp
        | TransitionKind::ServerDown
        | TransitionKind::NoPrimaryBegins
        | TransitionKind::NoPrimaryEnds => &[EventKind::Server],
        TransitionKind::PostgresWritable
        | TransitionKind::PostgresReadOnly
        | TransitionKind::PostgresStopped
        | TransitionKind::TimelineGrew
        | TransitionKind::TwoPrimariesBegin
        | TransitionKind::TwoPrimariesEnd => &[EventKind::Inside],
        _ => &[],
    }
}
