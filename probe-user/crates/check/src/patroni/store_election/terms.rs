//! The terms of etcd's leaders, and the election timeouts of its members.

use std::time::Duration;

use super::TO_NOTICE;
use crate::causes::{Run, later};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{EtcdTerm, EtcdTimeout, Event, RestState};

/// A term of etcd, with the first event that shows it.
#[derive(Clone, Copy)]
pub(crate) struct Term<'r> {
    pub(crate) event: &'r Event,
    pub(crate) number: u64,
    pub(crate) leader: Option<&'r str>,
}

/// The `election-timeout` of one member.
#[derive(Clone, Copy)]
pub(super) struct Timeout<'r> {
    pub(super) machine: &'r str,
    pub(super) length: Duration,
}

/// Returns until when a node that led etcd, and was cut off at `lost`, can have renewed its key only in its own member. That member
/// confirms renewals without a quorum until it steps down, after at most two election timeouts.
pub(crate) fn false_renewals_until(run: &Run<'_>, node: &str, lost: BootInstant) -> Option<BootInstant> {
    let terms = terms_until(run, later(lost, run.environment.timings.ttl));
    let (earlier_terms, later_terms) =
        terms.split_at(terms.partition_point(|term| term.event.boot_ns <= lost));
    let (before, after) = (earlier_terms.last()?, later_terms.first()?);
    if before.leader != Some(node) || after.leader == Some(node) {
        return None;
    }
    let elected = after.event.boot_ns;
    let (_, rest) = run.last::<RestState>(node, later(elected, TO_NOTICE))?;
    let length = timeout(run, Some(node)).map_or(elected.since(lost), |timeout| timeout.length);
    rest.status().is_none().then_some(lost + 2 * length)
}

/// Returns each term once. An agent that replaces another one reports the current term again.
pub(crate) fn terms_until<'r>(run: &Run<'r>, end: BootInstant) -> Vec<Term<'r>> {
    let mut terms: Vec<_> = run
        .all::<EtcdTerm>()
        .filter(|(event, _)| event.boot_ns < end)
        .map(|(event, seen)| Term { event, number: seen.term, leader: seen.leader.as_deref() })
        .collect();
    terms.dedup_by_key(|term| term.number);
    terms
}

/// Returns the timeout of the new leader, or else the longest one of the other members.
pub(super) fn timeout<'r>(run: &Run<'r>, leader: Option<&str>) -> Option<Timeout<'r>> {
    let all = run.all::<EtcdTimeout>().filter_map(|(event, seen)| {
        Some(Timeout { machine: event.node.as_deref()?, length: Duration::from_millis(seen.election_ms) })
    });
    all.max_by_key(|timeout| (Some(timeout.machine) == leader, timeout.length))
}
