//! Whether a node's pgbouncer serves its clients.
//!
//! A proxy asks only Patroni, so it keeps sending clients to a dead pgbouncer. A reader's own session can be on another node.

use std::time::Duration;

use super::work::STANDSTILL;
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{Event, PoolerState, Source, Trouble};

/// What netsplit has last seen of a pgbouncer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Seen {
    Serving,
    Silent,
    /// Some of its clients wait for a connection to PostgreSQL.
    Queueing,
    Nothing,
}

/// How a pgbouncer works that answered before the fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PoolerWork {
    /// `since` is the end of its last failure.
    Serves {
        since: Option<BootInstant>,
    },
    Silent,
    Queues {
        length: Duration,
    },
    Undecided,
}

impl PoolerWork {
    /// Returns `None` if the node had no pgbouncer that answered at `baseline`. `ordered` must be in order, and end at `now`.
    pub(super) fn of(
        ordered: &[&Event],
        node: &str,
        baseline: BootInstant,
        now: BootInstant,
    ) -> Option<Self> {
        let changes = changes(ordered, node, baseline);
        let (before, after) = changes.split_at(changes.partition_point(|(at, _)| *at <= baseline));
        if before.iter().rfind(|(_, seen)| *seen != Seen::Nothing)?.1 == Seen::Silent {
            return None;
        }
        let mut last = *before.last()?;
        let mut since = None;
        for &change in after {
            let (began, seen) = last;
            if seen == Seen::Silent || seen == Seen::Queueing && change.0.since(began) >= STANDSTILL {
                since = Some(change.0);
            }
            last = change;
        }
        let length = now.since(last.0);
        Some(match last.1 {
            Seen::Serving => Self::Serves { since },
            Seen::Silent => Self::Silent,
            Seen::Queueing if length >= STANDSTILL => Self::Queues { length },
            Seen::Queueing | Seen::Nothing => Self::Undecided,
        })
    }
}

/// A queue is no failure of a pgbouncer that had one before the fault.
fn changes(ordered: &[&Event], node: &str, baseline: BootInstant) -> Vec<(BootInstant, Seen)> {
    let mut changes = Vec::new();
    let mut is_queue_usual = false;
    for event in ordered {
        if event.source != Source::Pgbouncer || event.node.as_deref() != Some(node) {
            continue;
        }
        let seen = match event.after::<PoolerState>().map(|state| state.waiting) {
            Some(None) => Seen::Silent,
            Some(Some(0)) => Seen::Serving,
            Some(Some(_)) => {
                is_queue_usual |= event.boot_ns <= baseline;
                if is_queue_usual { Seen::Serving } else { Seen::Queueing }
            }
            None if event.after::<Trouble>().is_some() => Seen::Nothing,
            None => continue,
        };
        changes.push((event.boot_ns, seen));
    }
    changes.dedup_by_key(|(_, seen)| *seen);
    changes
}
