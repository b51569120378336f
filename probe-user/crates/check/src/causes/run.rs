//! The record in the form that causes need.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use crate::causes::{
    Cause, PhaseState, Witness,
    groups::Leaders,
    missing::{Absence, absences},
    phases::{LONG, Stretch, TO_NOTICE, Wait, divide},
};
use netsplit_base::clock::{BootInstant, in_seconds};
use netsplit_history::{
    ClientHistory, Group, History, Outage, Unseen, View, Write, Zero, app, before, in_order, longest_wait,
    patroni::{Decision, decision},
    setup, watched_by,
};
use netsplit_protocol::events::{Configured, Environment, Event, LeaderKey, OfKind, Standbys, Watched};
use netsplit_scenario::{Evidence, Scenario};
use netsplit_spec::{
    accept::Limit,
    clients::{ANY_SITE, APP},
    cluster::{HostRuns, PatroniSetup, Target, lab_setting},
    system::SystemKind,
};

/// The seconds that an election takes beyond one round of Patroni. Each standby waits 2 s for the old primary's answer.
pub(crate) const ELECTION: u64 = 5;

/// A run whose causes are looked for.
pub struct Run<'r> {
    pub scenario: &'r Scenario,
    pub evidence: &'r Evidence<'r>,
    pub environment: &'r Environment,
    pub history: &'r History,
    pub setup: PatroniSetup,
    pub zero: Zero,
    /// The times after the zero in which clients could not write.
    pub(crate) outages: Vec<Outage>,
    /// The wait that is the RTO. `None` if that is unknown.
    pub(crate) wait: Option<Wait<'r>>,
    /// The phases of that wait.
    pub phases: Vec<Stretch>,
    /// Whether an expectation, a step or the recovery failed.
    pub has_failed: bool,
    /// The leaders of all groups, if this is the record of one of several.
    pub(crate) leaders_of_groups: Vec<Leaders>,
    /// The times in which machines or their servers were away.
    pub(crate) absences: Vec<Absence>,
    pub(crate) leaders: Leaders,
}

/// A node took the leader key from another one.
pub(crate) struct Takeover<'r> {
    pub old: &'r str,
    pub new: &'r str,
    pub event: &'r Event,
}

impl<'r> Run<'r> {
    /// Returns `None` if the record does not describe the cluster.
    pub fn new(
        scenario: &'r Scenario,
        evidence: &'r Evidence<'r>,
        history: &'r History,
        rto: Option<f64>,
        has_failed: bool,
    ) -> Option<Self> {
        let (events, zero) = (&evidence.events, evidence.zero?);
        let environment = events.iter().find_map(|event| event.after())?;
        // No cause can account for an outage of which only a part was seen.
        let is_whole = |outage: &Outage| {
            let (from, to) =
                (evidence.coverage.earliest(&app(), outage.begin), outage.end.unwrap_or(evidence.end));
            evidence.coverage.hiding(&app(), from, to).is_none()
        };
        let stops = history.client(APP).into_iter().flat_map(ClientHistory::stops);
        let outages =
            stops.filter(|outage| outage.seen_until > history.start(zero) && is_whole(outage)).collect();
        let wait = rto.and(longest_wait(history, zero)).filter(|(.., outage)| !outage.length().is_zero());
        let wait = wait.map(|(client, session, outage)| Wait { client, session, outage });
        let run = Self {
            scenario,
            evidence,
            environment,
            history,
            setup: setup(events),
            zero,
            outages,
            wait,
            phases: Vec::new(),
            has_failed,
            leaders_of_groups: Vec::new(),
            absences: Vec::new(),
            leaders: Leaders::read(events),
        };
        let run = Self { absences: absences(&run), ..run };
        Some(Self { phases: wait.map_or_default(|wait| divide(&run, wait)), ..run })
    }

    /// Returns the same run, with this wait in the place of the RTO.
    pub(crate) fn about(&self, wait: Wait<'r>) -> Self {
        let run = Self {
            setup: self.setup.clone(),
            outages: self.outages.clone(),
            absences: self.absences.clone(),
            leaders: self.leaders.clone(),
            wait: Some(wait),
            phases: Vec::new(),
            leaders_of_groups: self.leaders_of_groups.clone(),
            ..*self
        };
        Self { phases: divide(&run, wait), ..run }
    }

    /// Adds what the other groups of the system did.
    #[must_use]
    pub fn among(self, groups: &[Group<'_>]) -> Self {
        let named = groups.iter().filter(|group| group.name.is_some());
        Self {
            leaders_of_groups: named.map(|group| Leaders::read(&in_order(&group.events))).collect(),
            ..self
        }
    }

    /// Returns the wait that is the RTO, if writes had stopped, and no gap of the client hides a part of that time.
    pub fn outage(&self) -> Option<Outage> {
        let Wait { client, outage, .. } = self.wait?;
        let end = outage.end.unwrap_or(outage.seen_until);
        let is_whole =
            !client.gaps.iter().any(|gap| gap.is_long() && gap.overlaps(earlier(outage.begin, 1), end));
        (outage.is_stop() && is_whole).then_some(outage)
    }

    /// Returns the place of the longest such phase. A pause that is no outage has none.
    pub(crate) fn longest_phase(&self, wanted: impl Fn(&Stretch) -> bool) -> Option<usize> {
        self.wait.filter(|wait| wait.outage.is_stop())?;
        (0..self.phases.len())
            .filter(|place| wanted(&self.phases[*place]))
            .max_by_key(|place| self.phases[*place].length())
    }

    /// Returns the place of the phase in which a standby under Patroni should have taken over.
    pub(crate) fn late_takeover(&self) -> Option<usize> {
        if self.environment.kind() != SystemKind::Patroni {
            return None;
        }
        let timings = self.environment.timings;
        let election = Duration::from_secs(timings.loop_wait + ELECTION);
        self.longest_phase(|phase| match phase.seen.state {
            PhaseState::NoLeader => phase.length() > election,
            // A store without a quorum lets no key expire.
            PhaseState::LeaderDown | PhaseState::LeaderReadOnly | PhaseState::LeaderUnreachable => {
                phase.length() > Duration::from_secs(timings.ttl) + election
                    && self.view(phase.from + phase.length() / 2).etcd == Some(false)
            }
            _ => false,
        })
    }

    /// Returns whether Patroni's `failsafe_mode` keeps a node the primary.
    pub(crate) fn leads_by_failsafe(&self, node: &str, view: &View, at: BootInstant) -> bool {
        let events = &self.evidence.events;
        let timings = self.environment.timings;
        // A round without the store can wait for it twice.
        let since = earlier(at, timings.loop_wait + 2 * timings.retry_timeout + 2);
        let recent = events[..events.partition_point(|event| event.boot_ns <= at)]
            .iter()
            .rev()
            .take_while(|event| event.boot_ns > since);
        let mut decisions = recent
            .filter(|event| event.node.as_deref() == Some(node))
            .filter_map(|event| decision(event.after()?));
        view.writable().iter().any(|writable| writable == node)
            && !self.is_patroni_away(node, at)
            && decisions.any(|decided| decided == Decision::FailsafeHolds)
    }

    /// Returns whether a phase needs a reason. A summary has one line for all phases in the same state, so their lengths add up.
    pub(crate) fn is_long(&self, phase: &Stretch) -> bool {
        let same = self.phases.iter().filter(|other| other.is_like(phase));
        same.map(Stretch::length).sum::<Duration>() >= LONG
            || self.phases.iter().all(|other| other.length() <= phase.length())
    }

    /// Returns whether the outage ended because the lost leader came back. What had blocked a takeover can then still be there.
    pub(crate) fn has_its_leader_back(&self) -> bool {
        let Some(Outage { begin, end: Some(end), .. }) = self.wait.map(|wait| wait.outage) else {
            return false;
        };
        let mut states = self.phases.iter().map(|phase| phase.seen.state);
        states.any(|state| matches!(state, PhaseState::NoLeader | PhaseState::LeaderDown))
            && self.view(begin - TO_NOTICE).holder() == self.view(end + TO_NOTICE).holder()
    }

    /// Returns whether the client finds the leader itself, and not through a proxy or a Service.
    pub(crate) fn chooses_its_node(&self, client: &ClientHistory) -> bool {
        client.plan.as_ref().is_some_and(|plan| plan.route.contains("target_session_attrs"))
            || self.lab_value(lab_setting::ROUTE) == Some("hosts")
    }

    /// Returns whether the nodes are pods or containers.
    pub(crate) fn is_in_containers(&self) -> bool {
        self.is_in_pods() || self.places().any(|it| matches!(it, Target::Container(_)))
    }

    pub(crate) fn is_in_pods(&self) -> bool {
        !self.evidence.last.kubernetes.pods.is_empty() || self.places().any(|it| matches!(it, Target::Pod(_)))
    }

    /// Returns where the nodes are, as far as the record says.
    fn places(&self) -> impl Iterator<Item = Target> {
        let plans = self.history.clients.iter().filter(|it| it.is_beside()).filter_map(|it| it.plan.as_ref());
        let hosts = self.environment.hosts.keys().filter_map(|host| host.parse().ok());
        plans.map(|plan| plan.from.clone()).chain(hosts)
    }

    /// Returns the error with which most writes of a client have ended between two moments.
    pub(crate) fn usual_error(
        &self,
        client: &ClientHistory,
        from: BootInstant,
        to: BootInstant,
    ) -> Option<&'r str> {
        let writes = client.writes.iter().filter(|write| from < write.end && write.begin < to);
        most_frequent(writes.filter_map(|write| self.error_of(client, write)))
    }

    /// Returns the error with which a write has ended.
    pub(crate) fn error_of(&self, client: &ClientHistory, write: &Write) -> Option<&'r str> {
        self.writer_of(client, write)?.error_of(write)
    }

    /// Returns the client that has made a write. `client` can stand for the clients of all sites.
    pub(crate) fn writer_of(&self, client: &ClientHistory, write: &Write) -> Option<&'r ClientHistory> {
        if client.name != ANY_SITE {
            return self.history.client(&client.name);
        }
        let has_made_it = |writer: &&ClientHistory| {
            writer.writes.binary_search_by_key(&(write.end, write.id), |own| (own.end, own.id)).is_ok()
        };
        self.history.counted().find(has_made_it)
    }

    /// Returns all events of one kind, in order.
    pub fn all<T: OfKind + 'r>(&self) -> impl DoubleEndedIterator<Item = (&'r Event, &'r T)> + use<'r, T> {
        self.evidence.events.iter().filter_map(|event| Some((*event, event.after()?)))
    }

    /// Returns all events of one kind about one node, in order.
    pub fn of<T: OfKind + 'r>(&self, node: &str) -> impl DoubleEndedIterator<Item = (&'r Event, &'r T)> {
        self.all().filter(move |(event, _)| event.node.as_deref() == Some(node))
    }

    /// Returns the last such event at or before a moment.
    pub fn last<T: OfKind + 'r>(&self, node: &str, at: BootInstant) -> Option<(&'r Event, &'r T)> {
        self.of(node).rfind(|(event, _)| event.boot_ns <= at)
    }

    /// Returns the long gap that one of these things has at a moment.
    pub(crate) fn gap_at(&self, of: &[Watched], at: BootInstant) -> Option<&'r Unseen> {
        self.evidence.coverage.gaps(of).find(|gap| gap.is_long() && gap.since <= at && at < gap.end())
    }

    /// Returns the cluster's state just before a moment.
    pub fn view(&self, at: BootInstant) -> View {
        View::after(before(&self.evidence.events, at))
    }

    /// Returns the node that leads at a moment, or else the last one that did.
    pub(crate) fn leader_at(&self, at: BootInstant) -> Option<&str> {
        self.leaders.at(at)
    }

    /// Returns whether each node has another server beside its database, which can choose leaders.
    pub(crate) fn has_managers(&self) -> bool {
        let servers: BTreeSet<_> = self.evidence.start.processes.keys().map(|(_, server)| server).collect();
        servers.len() > 1
    }

    /// Returns the machines that have a member of etcd.
    pub(crate) fn store_machines(&self) -> Vec<&'r str> {
        let members =
            self.history.layout.hosts.iter().filter(|host| host.runs == HostRuns::Etcd || host.with_etcd);
        members.map(|host| host.name.as_str()).collect()
    }

    /// Returns each change of the leader after the zero, in order.
    pub(crate) fn takeovers(&self) -> Vec<Takeover<'r>> {
        let held: Vec<_> =
            self.all::<Option<LeaderKey>>().filter_map(|(event, key)| Some((event, key.as_ref()?))).collect();
        let pairs = held.iter().zip(held.iter().skip(1));
        let all =
            pairs.map(|((_, old), (event, new))| Takeover { old: &old.holder, new: &new.holder, event });
        all.filter(|one| one.old != one.new && one.event.boot_ns >= self.history.start(self.zero)).collect()
    }

    /// Returns the first outage that overlaps a time.
    pub(crate) fn outage_between(&self, from: BootInstant, to: BootInstant) -> Option<&Outage> {
        self.outages.iter().find(|outage| outage.begin <= to && from <= outage.seen_until)
    }

    /// Returns the value with which the lab was made. `None` if it has the default, or if the cluster is no lab.
    pub(crate) fn lab_value(&self, key: &str) -> Option<&'r str> {
        lab_setting::value(&self.environment.lab.as_ref()?.set, key)
    }

    /// Returns a setting as the cluster had it when the run began. `None` if it has the default, or is not known.
    pub fn setting(&self, key: &str) -> Option<&'r str> {
        match self.all::<Configured>().next() {
            Some((_, configured)) => configured.settings.get(key).map(String::as_str),
            None => self.lab_value(key),
        }
    }

    /// Returns whether a time is longer than the run's limit for it.
    pub(crate) fn breaks(&self, limit: Limit, length: Duration) -> bool {
        let most = self.environment.accept.as_ref().unwrap_or(&self.scenario.accept);
        limit.in_force(most).is_some_and(|most| length.as_secs_f64() > most)
    }

    /// Returns a moment in words, such as `9.3 s`.
    pub fn when(&self, at: BootInstant) -> String {
        in_seconds(self.zero.seconds(at))
    }

    /// Returns whether the times of a cause's events are known.
    pub(crate) fn is_in_time(&self, cause: &Cause) -> bool {
        !cause.events.iter().any(|witness| self.is_late(witness))
    }

    /// Returns whether the event was seen only after a gap.
    fn is_late(&self, witness: &Witness) -> bool {
        let event =
            self.evidence.events.iter().find(|event| event.line.is_some() && event.line == witness.line);
        event.is_some_and(|event| {
            self.evidence.coverage.late_since(watched_by(event).as_slice(), event.boot_ns).is_some()
        })
    }

    pub(crate) fn witness(&self, event: &Event, shows: impl Into<String>) -> Witness {
        Witness { line: event.line, at_s: self.zero.seconds(event.boot_ns), shows: shows.into() }
    }
}

/// Returns the synchronous ones of these standbys.
pub(crate) fn synchronous(standbys: Option<&Standbys>) -> Vec<&str> {
    let all = standbys.into_iter().flatten();
    all.filter(|(_, it)| it.is_synchronous()).map(|(name, _)| name.as_str()).collect()
}

/// Returns the error that comes most often. Of equally frequent ones, it returns the last in sorted order.
pub(crate) fn most_frequent<'e>(errors: impl Iterator<Item = &'e str>) -> Option<&'e str> {
    let mut counts = BTreeMap::<&str, usize>::new();
    for error in errors {
        *counts.entry(error).or_default() += 1;
    }
    counts.into_iter().max_by_key(|(_, count)| *count).map(|(error, _)| error)
}

/// Returns the time between two moments in words.
pub(crate) fn lasted(from: BootInstant, to: BootInstant) -> String {
    in_seconds(to.seconds_after(from))
}

/// Returns a moment some seconds earlier.
pub(crate) fn earlier(at: BootInstant, seconds: u64) -> BootInstant {
    at - Duration::from_secs(seconds)
}

/// Returns a moment some seconds later.
pub(crate) fn later(at: BootInstant, seconds: u64) -> BootInstant {
    at + Duration::from_secs(seconds)
}
