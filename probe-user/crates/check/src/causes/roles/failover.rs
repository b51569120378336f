//! Another node took over during the outage.

use super::{takeovers, witness_at};
use crate::causes::{Cause, PhaseState, Run, Subject, earlier, lasted, later, name};
use netsplit_base::clock::BootInstant;
use netsplit_history::{ClientHistory, Outage};

pub(super) fn cause(run: &Run<'_>) -> Option<Cause> {
    let failover = Failover::find(run)?;
    Some(failover.describe(run).in_part(failover.phase(run)))
}

/// The last change of the leader during an outage that has ended.
struct Failover<'r> {
    outage: Outage,
    old: &'r str,
    new: &'r str,
    /// When the new node took over.
    at: BootInstant,
    /// Whether each node takes writes. The application then moved, and no lead did.
    is_among_peers: bool,
}

impl<'r> Failover<'r> {
    fn find(run: &Run<'r>) -> Option<Self> {
        let outage = run.outage()?;
        let takeover = takeovers(run, outage.begin, outage.end?).last()?;
        let failover = Self {
            outage,
            old: takeover.from.as_deref()?,
            new: takeover.to.as_deref()?,
            at: takeover.at,
            is_among_peers: takeover.is_among_peers(),
        };
        if failover.is_among_peers && failover.has_old_peer_resumed(run) {
            return None;
        }
        Some(failover)
    }

    /// Returns whether the old peer had stalled, and took writes again at the time of the move. The application then only happened to ask
    /// another peer first.
    fn has_old_peer_resumed(&self, run: &Run<'_>) -> bool {
        let had_stalled = run.phases.iter().any(|phase| phase.seen.state == PhaseState::LeaderStalled);
        let around_the_move = earlier(self.at, 1).max(later(self.outage.begin, 1))..later(self.at, 2);
        let mut writes = run.history.clients.iter().flat_map(ClientHistory::acknowledged);
        had_stalled
            && writes
                .any(|write| write.node.as_deref() == Some(self.old) && around_the_move.contains(&write.end))
    }

    /// Returns the longest phase that began before the takeover, and in which the cluster was not ready.
    fn phase(&self, run: &Run<'_>) -> Option<usize> {
        run.longest_phase(|phase| phase.from < self.at && !phase.seen.state.is_of_the_client())
    }

    fn describe(&self, run: &Run<'_>) -> Cause {
        let Self { outage, old, new, at, .. } = *self;
        let (shows, did) = if self.is_among_peers {
            ("acknowledges a write", "took the application's writes")
        } else {
            ("says that it leads", "took over")
        };
        let what =
            format!("{new} {did} {} after the outage began.", lasted(outage.begin, at.max(outage.begin)));
        let because = format!("{new} {did} from {old} at {:+.1} s.", run.zero.seconds(at));
        let events = vec![
            witness_at(run, outage.begin, "the outage begins"),
            witness_at(run, at, format!("{new} {shows}")),
        ];
        Cause::new(name::FAILOVER, Subject::Outage, what, because, events)
            .holding(&[old, new], outage.begin..at)
    }
}
