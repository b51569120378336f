//! What the record shows of the leader key and of the Patroni that holds it. Several causes need these facts.

use crate::{
    causes::{ELECTION, Run, earlier, later},
    patroni::{LogLine, log, store_election::false_renewals_until},
};
use netsplit_base::clock::BootInstant;
use netsplit_history::{Outage, patroni::renews_the_key};
use netsplit_protocol::events::{Event, LeaderKey, RestState, ServerProcess, Watched};
use netsplit_spec::cluster::Server;

/// The node that had the leader key when the outage began.
pub(crate) struct OldLeader<'r> {
    pub(crate) name: String,
    /// The outage that is the RTO.
    pub(crate) outage: Outage,
    /// The event that shows the end of its key during the outage.
    pub(crate) key_gone: Option<&'r Event>,
}

impl<'r> OldLeader<'r> {
    pub(crate) fn find(run: &Run<'r>) -> Option<Self> {
        let outage = run.outage()?;
        let name = run.view(outage.begin).holder()?.to_owned();
        let mut keys = run
            .all::<Option<LeaderKey>>()
            .filter(|(event, _)| (outage.begin..=outage.seen_until).contains(&event.boot_ns));
        let gone = keys.find(|(_, key)| key.as_ref().is_none_or(|key| key.holder != name));
        Some(Self { name, outage, key_gone: gone.map(|(event, _)| event) })
    }

    /// Returns the end of its key, or the end of the outage if it had the key throughout.
    pub(crate) fn held_until(&self) -> BootInstant {
        self.key_gone.map_or(self.outage.seen_until, |event| event.boot_ns)
    }
}

/// Returns the entries that show a renewal after this moment. Patroni logs one at the end of its round, which can hang. So the first entry
/// can be about an earlier renewal.
pub(crate) fn renewals_since<'r>(
    run: &Run<'r>,
    node: &str,
    from: BootInstant,
) -> impl Iterator<Item = LogLine<'r>> {
    let from = false_renewals_until(run, node, from).unwrap_or(from);
    let hangs_until = later(from, 2 * run.environment.timings.retry_timeout);
    let mut all = log(run)
        .filter(move |line| line.node == node && line.at() >= later(from, 1) && renews_the_key(line.text))
        .peekable();
    all.next_if(|first| first.at() <= hangs_until);
    all
}

/// Returns whether a key that was gone at this moment had expired. Otherwise its Patroni has given it up, or may have.
pub(crate) fn has_expired(run: &Run<'_>, old: &str, gone: BootInstant) -> bool {
    let timings = run.environment.timings;
    // The last renewal was one `ttl` ago. Patroni has done nothing since then, except for ending that round.
    let silent_since = later(earlier(gone, timings.ttl), timings.loop_wait + 2);
    let fault = run.history.fault.map_or(run.zero.at, |(begin, _)| begin);
    let releases = log(run).filter(|line| line.node == old && line.text == "Leader key released");
    let mut signs_of_work = renewals_since(run, old, fault).chain(releases);
    let worked = signs_of_work.any(|line| silent_since < line.at() && line.at() <= later(gone, 1));
    // A Patroni that answers may have worked, unless its log shows the opposite.
    let is_known = has_log(run, old, silent_since, gone) || is_silent(run, old, gone);
    fault <= silent_since && !worked && !has_ended(run, old, gone) && is_known
}

/// Returns whether a node's Patroni ended at about this moment. A Patroni that is stopped deletes its key, and ends.
pub(crate) fn has_ended(run: &Run<'_>, node: &str, at: BootInstant) -> bool {
    run.of::<ServerProcess>(node).any(|(event, process)| {
        process.server == Server::Patroni
            && process.pid.is_none()
            && event.boot_ns.since(at).max(at.since(event.boot_ns)).as_secs() < 3
    })
}

/// Returns whether the record has all that a node's Patroni logged in this time.
pub(crate) fn has_log(run: &Run<'_>, node: &str, from: BootInstant, to: BootInstant) -> bool {
    log(run).any(|line| line.node == node)
        && run.evidence.coverage.hiding(&[Watched::Log(node.to_owned())], from, to).is_none()
}

/// Returns whether a node's Patroni did not answer shortly before this moment.
pub(crate) fn is_silent(run: &Run<'_>, node: &str, at: BootInstant) -> bool {
    run.last::<RestState>(node, earlier(at, ELECTION)).is_some_and(|(_, rest)| rest.status().is_none())
}

/// Returns whether the cluster was in maintenance mode just before this moment.
pub(crate) fn is_paused(run: &Run<'_>, at: BootInstant) -> bool {
    run.view(at).list.is_some_and(|list| list.paused)
}
