//! The outage lasted longer than a failover may take, and no other node took over.

use super::{takeovers, witness_at};
use crate::causes::{Cause, Run, Subject, news::is_refused_by_the_leader};
use netsplit_base::clock::BootInstant;
use netsplit_history::sources_of_lead;

pub(super) fn cause(run: &Run<'_>) -> Option<Cause> {
    let no_failover = NoFailover::find(run)?;
    Some(no_failover.describe(run).in_part(no_failover.phase))
}

/// A long outage in which a takeover was due, and netsplit would have seen one.
struct NoFailover {
    /// The node that led when the outage began.
    leader: String,
    /// When the outage began.
    begin: BootInstant,
    until: BootInstant,
    /// The place of the longest phase.
    phase: Option<usize>,
}

impl NoFailover {
    fn find(run: &Run<'_>) -> Option<Self> {
        let outage = run.outage()?;
        if outage.length() <= run.environment.failover() {
            return None;
        }
        let leader = run.view(outage.begin).holder()?.to_owned();
        let sources = sources_of_lead(run.environment.kind(), &run.evidence.nodes);
        let has_takeover = takeovers(run, outage.begin, outage.seen_until).next().is_some();
        let has_gap = run.evidence.coverage.hiding(&sources, outage.begin, outage.seen_until).is_some();
        // Peers have no lead that another one could take over.
        if has_takeover || has_gap || run.evidence.start.roles.has_peers() {
            return None;
        }
        let phase = run.longest_phase(|_| true);
        if phase.is_some_and(|place| is_refused_by_the_leader(run, &run.phases[place])) {
            return None;
        }
        Some(Self { leader, begin: outage.begin, until: outage.seen_until, phase })
    }

    fn describe(&self, run: &Run<'_>) -> Cause {
        let what = format!("No node took over from {}.", self.leader);
        let because =
            "No other node took over, although the outage was longer than a failover should take.".to_owned();
        let events = vec![witness_at(run, self.begin, "the outage begins")];
        Cause::new("no-failover", Subject::Outage, what, because, events)
            .holding(&[&self.leader], self.begin..self.until)
    }
}
