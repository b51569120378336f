//! An election in etcd that made the leader key live longer.
//!
//! A new leader of etcd does not know how much of a lease is left. It gives each one its whole `ttl` again, plus one election timeout.

use std::time::Duration;

use crate::election::{has_expired, has_log, is_silent, old_leader, renewals_since};
use netsplit_causes::{Advice, Cause, Run, Subject, earlier, lasted, later};
use netsplit_model::{
    clock::{BootInstant, in_seconds},
    events::{EtcdTerm, EtcdTimeout, Event, LogEntry, RestState, Watched},
};
use netsplit_record::patroni::renews_the_key;

const DEFAULT_TIMEOUT: Duration = Duration::from_secs(1);

/// etcd removes expired keys twice a second. A key that is less late than this needs no explanation.
const LEAST_COST: Duration = Duration::from_secs(1);

/// The seconds by which netsplit can see an election, or the end of a key, too late.
const TO_NOTICE: u64 = 3;

/// An election without which the leader key would have expired earlier.
pub(crate) struct StoreElection<'r> {
    before: Term<'r>,
    after: Term<'r>,
    timeout: Option<Timeout<'r>>,
    /// The node that had the leader key.
    holder: String,
    /// When the key would have expired without the election.
    due: BootInstant,
    /// When the key expired, was renewed after all, or no longer mattered.
    until: BootInstant,
    /// Whether the log shows the last renewal. Otherwise `due` is the latest possible moment.
    has_renewal: bool,
}

#[derive(Clone, Copy)]
struct Term<'r> {
    event: &'r Event,
    number: u64,
    leader: Option<&'r str>,
}

#[derive(Clone, Copy)]
struct Timeout<'r> {
    machine: &'r str,
    length: Duration,
}

impl<'r> StoreElection<'r> {
    pub(crate) fn find(run: &Run<'r>) -> Option<Self> {
        let (outage, (holder, gone)) = run.outage().zip(old_leader(run))?;
        let timings = run.environment.timings;
        let end = gone.map_or(outage.seen_until, |event| event.boot_ns);
        let terms = terms_until(run, end);
        let (&after, previous) = terms.split_last()?;
        let elected = after.event.boot_ns;
        if elected <= run.zero.at {
            return None;
        }
        // A primary that loses only etcd takes writes for a while, so the election can come before the outage.
        let lost = outage.begin.min(elected);
        let before = *previous.iter().rfind(|term| term.event.boot_ns <= lost)?;

        let renewals = renewals(run, &holder, outage.begin);
        let until = renewals.iter().find(|at| **at > elected).map_or(end, |at| end.min(*at));
        let is_logged = has_log(run, &holder, lost, until);
        if !is_logged && (elected < outage.begin || !is_silent(run, &holder, until)) {
            return None;
        }
        let last_round = earlier(lost.min(run.zero.at), timings.loop_wait)..=elected;
        let mut renewed = renewals.iter().copied().rfind(|at| last_round.contains(at));
        // A log can lack the last renewals, for example if Patroni leaves out repeated entries.
        if elected >= outage.begin && renewed < Some(earlier(lost, timings.loop_wait)) {
            renewed = None;
        }
        let due = later(renewed.unwrap_or(lost), timings.ttl).max(outage.begin);

        let timeout = timeout(run, after.leader);
        // The members wait for about one timeout, or longer, before they elect.
        let extension = timeout.map_or(elected.since(lost.min(run.zero.at)), |timeout| timeout.length);
        let restarted = later(elected, timings.ttl);
        if until > later(restarted + extension, TO_NOTICE) {
            return None;
        }
        let explains_the_end = if gone.is_some() && until == end {
            earlier(restarted, TO_NOTICE) <= end && has_expired(run, &holder, end)
        } else {
            // The key never expired. Standbys have waited for it only if its holder was out of reach.
            elected < due && is_silent(run, &holder, until)
        };
        let election = Self { before, after, timeout, holder, due, until, has_renewal: renewed.is_some() };
        let is_seen = run.evidence.coverage.hiding(&[Watched::Store], earlier(until, 1), until).is_none();
        (explains_the_end && is_seen && until.since(election.costs_from()) >= LEAST_COST).then_some(election)
    }

    /// Returns whether it explains all the time beyond `ttl`. An etcd without a quorum lets no key expire, and elects only afterwards.
    pub(crate) fn explains_all(&self) -> bool {
        self.after.event.boot_ns <= self.due
    }

    fn costs_from(&self) -> BootInstant {
        self.due.max(self.after.event.boot_ns)
    }

    /// Returns how much longer the key stayed, such as `about 12.3 s`.
    pub(crate) fn cost_in_words(&self) -> String {
        let bound = if self.has_renewal { "about" } else { "at least" };
        format!("{bound} {}", lasted(self.costs_from(), self.until))
    }

    fn leaders_in_words(&self) -> String {
        let elected = self.after.leader.unwrap_or("a leader");
        match self.before.leader {
            Some(old) if self.after.leader == Some(old) => format!("etcd elected its leader {old} again"),
            Some(old) if old == self.holder => format!("{old} also led etcd, which elected {elected}"),
            Some(old) => format!("{old} led etcd, which elected {elected}"),
            None => format!("etcd elected {elected}"),
        }
    }

    /// Returns the election timeout, if it was seen and is above etcd's default.
    pub(crate) fn raised_timeout(&self) -> Option<Duration> {
        self.timeout.map(|timeout| timeout.length).filter(|length| *length > DEFAULT_TIMEOUT)
    }

    fn advice(&self) -> Option<Advice> {
        self.raised_timeout()?;
        Some(Advice {
            setting: "election-timeout=1000".to_owned(),
            effect: "is etcd's default, with `heartbeat-interval=100`. Set both on every member. A disk or a network that stalls for 1 s \
                can then cause an election."
                .to_owned(),
            // A comparison does not choose which member leads etcd.
            command: None,
        })
    }
}

/// etcd elected a leader, which started the lease of the leader key again.
pub(crate) fn restarted_the_lease(run: &Run<'_>) -> Option<Cause> {
    let election = StoreElection::find(run)?;
    let StoreElection { before, after, holder, until, .. } = &election;
    let cost = election.cost_in_words();
    let what = format!("An election in etcd kept the leader key of {holder} for {cost} longer.");
    let value = match election.timeout {
        Some(Timeout { machine, length }) => format!("{} on {machine}", in_seconds(length.as_secs_f64())),
        None => "its value was not seen".to_owned(),
    };
    let because = format!(
        "{} at {}. That election started the key's `ttl` again, plus etcd's `election-timeout` ({value}), and cost {cost}.",
        election.leaders_in_words(),
        run.when(after.event.boot_ns)
    );
    let witness = |term: &Term<'_>| {
        let [_, shows] = term.event.observation.in_words();
        run.witness(term.event, shows)
    };
    let last_life = earlier(*until, run.environment.timings.ttl);
    let part = run.longest_phase(|phase| {
        phase.seen.node.as_ref() == Some(holder) && phase.from < *until && last_life < phase.to
    });
    let cause =
        Cause::new("etcd-election", Subject::Outage, what, because, vec![witness(before), witness(after)]);
    Some(cause.in_part(part).advising(election.advice()))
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
fn terms_until<'r>(run: &Run<'r>, end: BootInstant) -> Vec<Term<'r>> {
    let mut terms: Vec<_> = run
        .all::<EtcdTerm>()
        .filter(|(event, _)| event.boot_ns < end)
        .map(|(event, seen)| Term { event, number: seen.term, leader: seen.leader.as_deref() })
        .collect();
    terms.dedup_by_key(|term| term.number);
    terms
}

/// Returns when a node logged renewals of its key, without the late entry of a round that hung when the outage began.
fn renewals(run: &Run<'_>, node: &str, outage: BootInstant) -> Vec<BootInstant> {
    run.of::<LogEntry>(node)
        .filter(|(event, entry)| event.boot_ns < later(outage, 1) && renews_the_key(&entry.text))
        .map(|(event, _)| event.boot_ns)
        .chain(renewals_since(run, node, outage).map(|said| said.event.boot_ns))
        .collect()
}

/// Returns the timeout of the new leader, or else the longest one of the other members.
fn timeout<'r>(run: &Run<'r>, leader: Option<&str>) -> Option<Timeout<'r>> {
    let all = run.all::<EtcdTimeout>().filter_map(|(event, seen)| {
        Some(Timeout { machine: event.node.as_deref()?, length: Duration::from_millis(seen.election_ms) })
    });
    all.max_by_key(|timeout| (Some(timeout.machine) == leader, timeout.length))
}
