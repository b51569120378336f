//! An election in etcd that made the leader key live longer.
//!
//! A new leader of etcd does not know how much of a lease is left. It gives each one its whole `ttl` again, plus one election timeout.

mod terms;
mod words;

pub(crate) use terms::{Term, false_renewals_until, terms_until};

use std::time::Duration;

use crate::{
    causes::{Advice, Cause, Run, earlier, later},
    patroni::{
        LogLine,
        leader_key::{OldLeader, has_expired, has_log, is_silent, renewals_since},
    },
};
use netsplit_base::clock::BootInstant;
use netsplit_history::patroni::renews_the_key;
use netsplit_protocol::events::{LogEntry, Watched};
use terms::{Timeout, timeout};

const DEFAULT_TIMEOUT: Duration = Duration::from_secs(1);

/// etcd removes expired keys twice a second. A key that is less late than this needs no explanation.
const LEAST_COST: Duration = Duration::from_secs(1);

/// The seconds by which netsplit can see an election, or the end of a key, too late.
pub(crate) const TO_NOTICE: u64 = 3;

/// etcd elected a leader, which started the lease of the leader key again.
pub(crate) fn restarted_the_lease(run: &Run<'_>) -> Option<Cause> {
    let election = StoreElection::find(run)?;
    Some(words::describe(&election, run).in_part(election.phase(run)).advising(election.advice()))
}

/// An election without which the leader key would have expired earlier.
pub(crate) struct StoreElection<'r> {
    /// The node that had the leader key.
    holder: OldLeader<'r>,
    terms: TermChange<'r>,
    timeout: Option<Timeout<'r>>,
    /// When the key would have expired without the election.
    due: BootInstant,
    /// When the key expired, was renewed after all, or no longer mattered.
    until: BootInstant,
    /// Whether the log shows the last renewal. Otherwise `due` is the latest possible moment.
    has_renewal: bool,
}

/// The last election in etcd while the old leader had its key.
#[derive(Clone, Copy)]
struct TermChange<'r> {
    /// The term at `lost`.
    before: Term<'r>,
    /// The term that the election began.
    after: Term<'r>,
    elected: BootInstant,
    /// The latest moment at which the holder of the key can have lost etcd.
    lost: BootInstant,
}

impl<'r> StoreElection<'r> {
    pub(crate) fn find(run: &Run<'r>) -> Option<Self> {
        let holder = OldLeader::find(run)?;
        let terms = TermChange::find(run, &holder)?;
        let renewals = renewals(run, &holder);
        let until = match renewals.iter().find(|at| **at > terms.elected) {
            Some(renewed_again) => holder.held_until().min(*renewed_again),
            None => holder.held_until(),
        };
        let renewed = terms.last_renewal(run, &holder, &renewals);
        let due = later(renewed.unwrap_or(terms.lost), run.environment.timings.ttl).max(holder.outage.begin);
        let timeout = timeout(run, terms.after.leader);
        let election = Self { holder, terms, timeout, due, until, has_renewal: renewed.is_some() };
        let is_a_cause = election.are_renewals_known(run)
            && election.ends_within_the_new_lease(run)
            && election.explains_the_end(run)
            && election.is_the_end_seen(run)
            && until.since(election.costs_from()) >= LEAST_COST;
        is_a_cause.then_some(election)
    }

    /// Returns whether the record would show a renewal. Without a log, the holder must have been silent, and the election within the outage.
    fn are_renewals_known(&self, run: &Run<'_>) -> bool {
        if has_log(run, &self.holder.name, self.terms.lost, self.until) {
            return true;
        }
        self.terms.elected >= self.holder.outage.begin && is_silent(run, &self.holder.name, self.until)
    }

    /// Returns whether the key stayed no longer than the lease that the new leader of etcd gave it.
    fn ends_within_the_new_lease(&self, run: &Run<'_>) -> bool {
        let TermChange { elected, lost, .. } = self.terms;
        let extension = match self.timeout {
            Some(timeout) => timeout.length,
            // The members wait for about one timeout, or longer, before they elect.
            None => elected.since(lost.min(run.zero.at)),
        };
        self.until <= later(later(elected, run.environment.timings.ttl) + extension, TO_NOTICE)
    }

    /// Returns whether the key expired a whole `ttl` after the election, or stayed although its holder was out of reach.
    fn explains_the_end(&self, run: &Run<'_>) -> bool {
        let is_gone = self.holder.key_gone.is_some_and(|event| event.boot_ns == self.until);
        if is_gone {
            let new_expiry = later(self.terms.elected, run.environment.timings.ttl);
            earlier(new_expiry, TO_NOTICE) <= self.until && has_expired(run, &self.holder.name, self.until)
        } else {
            // The key never expired. Standbys have waited for it only if its holder was out of reach.
            self.terms.elected < self.due && is_silent(run, &self.holder.name, self.until)
        }
    }

    fn is_the_end_seen(&self, run: &Run<'_>) -> bool {
        run.evidence.coverage.hiding(&[Watched::Store], earlier(self.until, 1), self.until).is_none()
    }

    /// Returns whether it explains all the time beyond `ttl`. An etcd without a quorum lets no key expire, and elects only afterwards.
    pub(crate) fn explains_all(&self) -> bool {
        self.terms.elected <= self.due
    }

    fn costs_from(&self) -> BootInstant {
        self.due.max(self.terms.elected)
    }

    /// Returns the election timeout, if it was seen and is above etcd's default.
    pub(crate) fn raised_timeout(&self) -> Option<Duration> {
        self.timeout.map(|timeout| timeout.length).filter(|length| *length > DEFAULT_TIMEOUT)
    }
}

impl<'r> TermChange<'r> {
    /// Returns `None` if the last term began before the fault.
    fn find(run: &Run<'r>, holder: &OldLeader<'_>) -> Option<Self> {
        let terms = terms_until(run, holder.held_until());
        let (&after, previous) = terms.split_last()?;
        let elected = after.event.boot_ns;
        if elected <= run.zero.at {
            return None;
        }
        // A primary that loses only etcd takes writes for a while, so the election can come before the outage.
        let lost = holder.outage.begin.min(elected);
        let before = *previous.iter().rfind(|term| term.event.boot_ns <= lost)?;
        Some(Self { before, after, elected, lost })
    }

    /// Returns the holder's last renewal before the election, if the log shows it.
    fn last_renewal(
        self,
        run: &Run<'_>,
        holder: &OldLeader<'_>,
        renewals: &[BootInstant],
    ) -> Option<BootInstant> {
        let round = run.environment.timings.loop_wait;
        let since_the_last_round = earlier(self.lost.min(run.zero.at), round)..=self.elected;
        let renewed = *renewals.iter().rfind(|at| since_the_last_round.contains(*at))?;
        // A log can lack the last renewals, for example if Patroni leaves out repeated entries.
        if self.elected >= holder.outage.begin && renewed < earlier(self.lost, round) {
            return None;
        }
        Some(renewed)
    }
}

/// Returns when the holder logged renewals of its key, without the late entry of a round that hung when the outage began.
fn renewals(run: &Run<'_>, holder: &OldLeader<'_>) -> Vec<BootInstant> {
    let outage = holder.outage.begin;
    run.of::<LogEntry>(&holder.name)
        .filter(|(event, entry)| event.boot_ns < later(outage, 1) && renews_the_key(&entry.text))
        .map(|(event, _)| event.boot_ns)
        .chain(renewals_since(run, &holder.name, outage).map(LogLine::at))
        .collect()
}

impl StoreElection<'_> {
    /// Proposes etcd's default timeout if the cluster has a longer one.
    fn advice(&self) -> Option<Advice> {
        self.raised_timeout()?;
        Some(words::advise_the_default_timeout())
    }

    /// Returns the holder's longest phase that overlaps the last `ttl` of its key.
    fn phase(&self, run: &Run<'_>) -> Option<usize> {
        let last_lease = earlier(self.until, run.environment.timings.ttl);
        run.longest_phase(|phase| {
            phase.seen.node.as_ref() == Some(&self.holder.name)
                && phase.from < self.until
                && last_lease < phase.to
        })
    }
}
