//! Writes went on to the end of the cut, and stopped after it.

use super::witness_at;
use crate::causes::{Cause, Run, Subject, lasted, later};
use netsplit_base::clock::BootInstant;
use netsplit_history::Outage;

/// A stop of writes that begins within this many seconds after the revert is put down to the revert.
const SOON: u64 = 15;

pub(super) fn cause(run: &Run<'_>) -> Option<Cause> {
    let outage = OutageAfterRevert::find(run)?;
    Some(outage.describe(run).in_part(outage.phase(run)))
}

/// An outage that began with the revert or soon after it, and in which a node stopped leading.
struct OutageAfterRevert<'r> {
    revert: BootInstant,
    outage: Outage,
    /// The first node that stopped leading after the revert.
    leader: &'r str,
    /// When it stopped leading.
    changed_at: BootInstant,
    change: Change<'r>,
}

/// The way in which a node stopped leading.
enum Change<'r> {
    LostTheLead,
    /// It was the last of the peers that take writes.
    NoPeerLeft,
    /// The application moved to this other peer.
    MovedTo(&'r str),
}

impl<'r> OutageAfterRevert<'r> {
    fn find(run: &Run<'r>) -> Option<Self> {
        let revert = run.evidence.revert?;
        let outage = *run.outages.iter().find(|outage| {
            revert <= later(outage.begin, 1)
                && outage.begin <= later(revert, SOON)
                && outage.seen_until > revert
        })?;
        let transition = run.evidence.transitions.iter().find(|transition| {
            transition.what.ends_a_leadership() && (revert..=outage.seen_until).contains(&transition.at)
        })?;
        let change = match transition.to.as_deref() {
            _ if !transition.is_among_peers() => Change::LostTheLead,
            None => Change::NoPeerLeft,
            Some(peer) => Change::MovedTo(peer),
        };
        Some(Self { revert, outage, leader: transition.from.as_deref()?, changed_at: transition.at, change })
    }

    /// Returns the longest phase that overlaps this outage. There is none if another outage is the RTO.
    fn phase(&self, run: &Run<'_>) -> Option<usize> {
        run.longest_phase(|phase| phase.from < self.outage.seen_until && self.outage.begin < phase.to)
    }

    fn describe(&self, run: &Run<'_>) -> Cause {
        let Self { revert, outage, leader, changed_at, .. } = *self;
        let (happened, shows) = match self.change {
            Change::LostTheLead => (format!("{leader} lost the lead"), format!("{leader} no longer leads")),
            Change::NoPeerLeft => ("No peer was left".to_owned(), format!("{leader} is no longer a peer")),
            Change::MovedTo(new) => (
                format!("The application moved from {leader} to {new}"),
                format!("{new} acknowledges a write"),
            ),
        };
        let what = format!(
            "Clients could not write for {} after the revert.",
            lasted(outage.begin, outage.seen_until)
        );
        let because = format!(
            "{happened} {} after the nodes could reach each other again.",
            lasted(revert, changed_at)
        );
        let events = vec![witness_at(run, revert, "the cut is reverted"), witness_at(run, changed_at, shows)];
        Cause::new("after-the-revert", Subject::Outage, what, because, events)
            .holding(&[leader], revert..changed_at)
    }
}
