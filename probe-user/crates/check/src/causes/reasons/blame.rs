//! Finds the faults that a harm depends on.
//!
//! A fault can be one only if it took away a [`Need`] of the harm. Of those, the ones whose time fits best are chosen.

use std::{collections::BTreeSet, time::Duration};

use super::{
    HarmKind,
    cut::{Cut, FirstHit},
    faults::{Fault, FaultKind, Part},
    harms::Harm,
    needs::{Cluster, Need},
};
use crate::causes::{PhaseState, Run, phases::TO_NOTICE};
use netsplit_base::clock::BootInstant;
use netsplit_history::{
    RESOLUTION, TransitionKind,
    patroni::{Decision, Refusal, decision},
};
use netsplit_protocol::events::{EventKind, HeldAddresses, LogEntry};
use netsplit_spec::{cluster::SiteChange, system::SystemKind};

/// The first attempt that fails can have begun this long before the fault. A step also notes its own time a little early.
const SLACK: Duration = Duration::from_millis(1500);
const MOMENT: Duration = Duration::from_millis(100);

/// The faults that a harm depends on.
#[derive(Default)]
pub(crate) struct Blame<'f> {
    /// In the order of their steps.
    pub(super) faults: Vec<&'f Fault>,
    /// The hit with which the harm began, if its cut had been in force for a while.
    pub(super) hit: Option<&'f FirstHit>,
    /// The steps of those faults of which netsplit does not know that the harm needed what they took away.
    pub(super) doubted: BTreeSet<usize>,
}

/// How closely a harm follows from the loss of a need.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Weight {
    AtOnce,
    /// The cluster first has to notice the loss.
    Soon,
    /// The harm can follow from the loss or from its end, as when a voter leaves or joins.
    Possible,
    Unknown,
}

/// How the time of a fault fits, the best first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Fit {
    BeganWithIt,
    FollowedIt,
    MayHaveBegunWithIt,
    BeganWithItsEnd,
    FollowedItsEnd,
    HeldAllTheTime,
    MayHaveFollowedIt,
}

/// The search for the faults of one harm.
struct Search<'a, 'f> {
    run: &'a Run<'a>,
    faults: &'f [Fault],
    harm: &'a Harm<'a>,
}

impl<'f> Blame<'f> {
    /// For an outage, `run` must have the phases of that outage.
    pub(crate) fn find<'a>(run: &'a Run<'a>, faults: &'f [Fault], harm: &'a Harm<'a>) -> Self {
        let search = Search { run, faults, harm };
        let mut blame = match harm.kind {
            HarmKind::Outage | HarmKind::PartialOutage => search.for_writes(),
            HarmKind::ReadOutage => search.for_reads(),
            HarmKind::StaleReads => search.for_stale_reads(),
            HarmKind::Unreplicated => search.for_replication(),
            HarmKind::LostWrites => search.for_lost_writes(),
            HarmKind::SplitBrain => search.for_the_takeover(),
            HarmKind::TwoHolders => search.for_the_address(),
        };
        for fault in blame.faults.clone() {
            blame.faults.extend(search.ending_connections(fault));
        }
        blame.faults.sort_by_key(|fault| fault.step);
        blame.faults.dedup_by_key(|fault| fault.step);
        blame
    }
}

impl Blame<'_> {
    /// Returns whether one of the faults took a node's database away, so that its line says why the node did not answer.
    pub(crate) fn has_taken(&self, node: &str) -> bool {
        self.faults.iter().any(|fault| fault.takes(node, Part::Database))
    }

    pub(crate) fn has_a_cut(&self) -> bool {
        self.faults.iter().any(|fault| fault.cut().is_some())
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.faults.is_empty()
    }
}

impl<'a, 'f> Search<'a, 'f> {
    /// Returns the roles with which the harm began.
    fn cluster(&self) -> Cluster<'a> {
        let harm = self.harm;
        let at = harm.since - MOMENT;
        let leader = harm.leader.as_deref().or(self.run.leader_at(at)).unwrap_or_default();
        Cluster::at(self.run, leader, harm.client, at)
    }

    fn in_force(&self, at: BootInstant) -> Vec<&'f Fault> {
        self.faults.iter().filter(|fault| fault.is_in_force(at)).collect()
    }

    fn is_patroni(&self) -> bool {
        self.run.environment.kind() == SystemKind::Patroni
    }

    fn has_phase(&self, states: &[PhaseState]) -> bool {
        self.harm.kind != HarmKind::Outage
            || self.run.phases.iter().any(|phase| states.contains(&phase.seen.state))
    }

    /// Returns whether a virtual address moved, or was given up, shortly before the harm or as it began.
    fn has_address_moved(&self) -> bool {
        self.run.evidence.transitions.iter().any(|change| {
            matches!(change.what, TransitionKind::AddressTaken | TransitionKind::AddressGivenUp)
                && self.is_near(change.at)
        })
    }

    fn is_near(&self, at: BootInstant) -> bool {
        (self.harm.since - self.time_to_react()..=self.harm.since + 2 * TO_NOTICE).contains(&at)
    }

    /// Returns the needs that netsplit cannot be sure of. An address and the DCS count only if they were seen to change.
    fn possible_needs(&self) -> Vec<(Need, Weight)> {
        let run = self.run;
        let mut needs = vec![(Need::Unknown, Weight::Unknown)];
        if self.harm.client.is_some() && self.has_address_moved() {
            let machines = run.all::<Option<HeldAddresses>>().filter_map(|(event, _)| event.node.clone());
            needs.push((Need::Address(Vec::from_iter(machines.collect::<BTreeSet<_>>())), Weight::Possible));
            needs.push((Need::Holder, Weight::AtOnce));
        }
        for fencing in run.history.fencings.iter().filter(|fencing| self.is_near(fencing.at())) {
            let is_the_leader = fencing.node == self.cluster().leader;
            if is_the_leader || self.harm.kind == HarmKind::ReadOutage {
                needs.push((Need::Member(fencing.node.clone()), Weight::Soon));
            }
        }
        let has_store_changed = run.evidence.events.iter().any(|event| {
            matches!(event.kind(), EventKind::EtcdTerm | EventKind::EtcdReachable)
                && event.boot_ns > run.history.start(run.zero)
                && self.is_near(event.boot_ns)
        });
        let votes_on_each_write = !self.is_patroni() && !run.has_managers();
        if has_store_changed || votes_on_each_write {
            needs.push((Need::EachVoter, Weight::Possible));
        }
        needs
    }

    /// The phases show where the writes got stuck, and so which needs can have been missing.
    fn for_writes(&self) -> Blame<'f> {
        use PhaseState as State;
        let cluster = self.cluster();
        let mut needs =
            vec![(Need::Database(cluster.leader.clone()), Weight::AtOnce), (Need::Route, Weight::AtOnce)];
        let lost_the_lead = self.has_phase(&[State::NoLeader, State::LeaderDown, State::LeaderReadOnly]);
        let commits_waited = self.has_phase(&[State::WaitsForStandby, State::LeaderStalled]);
        let is_vague = self.has_phase(&[State::Refused, State::Unknown]);
        let is_patroni = self.is_patroni();
        if lost_the_lead || is_vague || commits_waited && !is_patroni {
            let votes_on_each_write = !is_patroni && !self.run.has_managers();
            needs.push((Need::Lead, if votes_on_each_write { Weight::AtOnce } else { Weight::Soon }));
        }
        if is_vague || self.has_phase(&[State::NoRoute]) {
            needs.push((Need::Check, Weight::Soon));
        }
        let view = self.run.view(self.harm.since);
        let awaited =
            crate::causes::synchronous(view.replication.get(&cluster.leader).and_then(Option::as_ref));
        // PostgreSQL can stall for other reasons, and waits for no asynchronous standby.
        let may_wait = self.run.environment.kind() == SystemKind::Commands || !awaited.is_empty();
        let commits_waited = commits_waited && may_wait || self.has_phase(&[State::WaitsForStandby]);
        if commits_waited {
            needs.extend(awaited.iter().map(|node| (Need::Stream((*node).to_owned()), Weight::AtOnce)));
        }
        if commits_waited || is_vague && may_wait && !is_patroni {
            // A system's file does not say whether its leader waits for a follower.
            let is_certain = commits_waited && self.run.environment.kind() != SystemKind::Commands;
            needs.push((Need::AnyStream, if is_certain { Weight::AtOnce } else { Weight::Possible }));
        }
        needs.extend(self.possible_needs());
        let mut blame = self.best(&cluster, &needs, self.harm.since);
        if blame.is_empty() {
            // A client can still write to the old site when the other one leads.
            let demotes = |fault: &&Fault| matches!(fault.kind, FaultKind::Site(SiteChange::Demote, _));
            blame.faults.extend(self.in_force(self.harm.since + MOMENT).into_iter().filter(demotes));
        }
        if self.harm.kind == HarmKind::Outage {
            blame.faults.extend(self.prolonging(&cluster, lost_the_lead || is_vague, commits_waited));
        }
        blame
    }

    /// Returns the faults that kept the cluster from ending an outage. Such a fault ended before the outage did, or neither ended.
    fn prolonging(&self, cluster: &Cluster<'a>, lost_the_lead: bool, commits_waited: bool) -> Vec<&'f Fault> {
        let (run, time) = (self.run, self.harm.time);
        let mut ends: Vec<_> = self.faults.iter().map(|fault| fault.until).collect();
        ends.retain(|end| (time.begin + RESOLUTION..time.seen_until).contains(end));
        if time.end.is_none() {
            ends.push(time.seen_until);
        }
        let needs_wal = run.all::<LogEntry>().any(|(event, entry)| {
            time.lasts_at(event.boot_ns) && decision(entry) == Some(Decision::NotPromoted(Refusal::Lag))
        });
        let mut found = Vec::new();
        for end in ends {
            let at = end - MOMENT;
            let in_force = self.in_force(at);
            let leader = run.leader_at(at).unwrap_or(&cluster.leader);
            if leader != cluster.leader {
                let later = Cluster::at(run, leader, self.harm.client, at);
                for need in [Need::Database(leader.to_owned()), Need::Route, Need::Check] {
                    found.extend(later.taking_away(&need, &in_force));
                }
                if commits_waited {
                    found.extend(later.taking_away(&Need::AnyStream, &in_force));
                }
                continue;
            }
            let is_gone = [Need::Database(leader.to_owned()), Need::Lead]
                .iter()
                .any(|need| !cluster.taking_away(need, &in_force).is_empty());
            if lost_the_lead && is_gone && self.was_takeover_due(at) {
                found.extend(cluster.taking_away(&Need::Successor { needs_wal }, &in_force));
            } else if commits_waited && run.environment.kind() != SystemKind::Commands {
                found.extend(cluster.taking_away(&Need::AnyStream, &in_force));
            }
        }
        found
    }

    /// Under Patroni, no standby may take over while the old leader has its key.
    fn was_takeover_due(&self, at: BootInstant) -> bool {
        let has_no_leader = self.run.view(at).holder().is_none();
        has_no_leader || at.since(self.harm.since) >= self.run.history.layout.failover / 2
    }

    /// Reads go to the standbys if a proxy has a port for that, and else to the leader.
    fn for_reads(&self) -> Blame<'f> {
        let cluster = self.cluster();
        let mut needs = Vec::new();
        let first_read = self.harm.client.and_then(|client| client.reads.first());
        if first_read
            .is_some_and(|read| read.node.is_some() && read.node.as_deref() == self.run.leader_at(read.end))
        {
            needs.push((Need::Database(cluster.leader.clone()), Weight::AtOnce));
            needs.push((Need::Route, Weight::AtOnce));
            needs.push((Need::Lead, Weight::Soon));
        } else {
            needs.push((Need::StandbyForReads, Weight::AtOnce));
            needs.extend(self.harm.node.clone().map(|node| (Need::Database(node), Weight::Possible)));
        }
        needs.extend(self.possible_needs());
        self.best(&cluster, &needs, self.harm.since)
    }

    fn for_stale_reads(&self) -> Blame<'f> {
        let cluster = self.cluster();
        let mut needs = vec![(Need::Unknown, Weight::Unknown)];
        let nodes = match &self.harm.node {
            Some(node) => vec![node.as_str()],
            None => cluster.standbys.clone(),
        };
        for node in nodes {
            needs.push((Need::Stream(node.to_owned()), Weight::AtOnce));
            needs.push((Need::Following(node.to_owned()), Weight::Possible));
        }
        self.best(&cluster, &needs, self.harm.since)
    }

    fn for_replication(&self) -> Blame<'f> {
        let cluster = self.cluster();
        let mut needs = vec![(Need::AnyStream, Weight::AtOnce), (Need::Unknown, Weight::Unknown)];
        for standby in &cluster.standbys {
            needs.push((Need::Stream((*standby).to_owned()), Weight::Possible));
            needs.push((Need::Following((*standby).to_owned()), Weight::Possible));
        }
        self.best(&cluster, &needs, self.harm.since)
    }

    /// Writes are lost if their node loses the lead, and more of them if no standby had received them.
    fn for_lost_writes(&self) -> Blame<'f> {
        let mut blame = self.for_the_takeover();
        let time = self.harm.time;
        let in_force = self.in_force(time.begin + time.length().min(2 * SLACK) / 2);
        let cluster = self.cluster();
        blame.faults.extend(cluster.taking_away(&Need::AnyStream, &in_force));
        // The standbys in the old site do not save a write.
        let promoted: Vec<_> = blame.faults.iter().filter(|fault| fault.is_a_promotion()).collect();
        for node in promoted.iter().flat_map(|fault| fault.machines.clone()).collect::<Vec<_>>() {
            blame.faults.extend(cluster.taking_away(&Need::Stream(node), &in_force));
        }
        blame
    }

    /// Returns the faults by which the harm's leader lost the lead.
    fn for_the_takeover(&self) -> Blame<'f> {
        let cluster = self.cluster();
        let mut needs =
            vec![(Need::Database(cluster.leader.clone()), Weight::AtOnce), (Need::Lead, Weight::Soon)];
        needs.extend(self.possible_needs());
        let lead_lost = self.harm.lead_lost.unwrap_or(self.harm.time.seen_until);
        let mut blame = self.best(&cluster, &needs, lead_lost);
        // A standby site takes over only after its promotion.
        let promotions = self.faults.iter().filter(|fault| fault.is_a_promotion());
        blame
            .faults
            .extend(promotions.filter(|fault| (fault.from - TO_NOTICE..fault.until).contains(&lead_lost)));
        blame
    }

    /// Without a proxy, the address follows the leader. A second machine then wants it only after a takeover.
    fn for_the_address(&self) -> Blame<'f> {
        let needs =
            [(Need::Address(self.harm.holders.clone()), Weight::AtOnce), (Need::Unknown, Weight::Unknown)];
        let mut blame = self.best(&self.cluster(), &needs, self.harm.since);
        if self.harm.lead_lost.is_some() && self.run.setup.haproxy != Some(true) {
            let takeover = self.for_the_takeover();
            blame.faults.extend(takeover.faults);
            blame.doubted.extend(takeover.doubted);
        }
        blame
    }

    /// A cut that spares open connections does harm only after another fault has ended them.
    fn ending_connections(&self, cut: &Fault) -> Vec<&'f Fault> {
        let leader = self.cluster().leader;
        let mut others: Vec<_> = self.faults.iter().collect();
        others.retain(|other| {
            let mut ends = cut.machines.iter().chain([&leader]);
            cut.cut().is_some_and(Cut::spares_open_connections)
                && (cut.from..=self.harm.since + SLACK).contains(&other.until.min(self.harm.since))
                && other.from <= self.harm.since + SLACK
                && ends.any(|end| other.takes(end, Part::Database))
        });
        others
    }

    /// Returns the faults that took these needs away, and whose time fits best to a moment.
    fn best(&self, cluster: &Cluster<'a>, needs: &[(Need, Weight)], begin: BootInstant) -> Blame<'f> {
        let mut all = Vec::new();
        for (need, weight) in needs {
            all.extend(self.by_faults_in_force(cluster, need, *weight, begin));
            if need.can_harm_after_its_end() {
                all.extend(self.by_ended_faults(cluster, need, *weight, begin));
            }
        }
        let best_fit = all.iter().map(|(fit, _)| *fit).min();
        let mut blame = Blame::default();
        let is_doubtful = matches!(best_fit, Some(Fit::MayHaveBegunWithIt | Fit::MayHaveFollowedIt));
        for (_, found) in all.into_iter().filter(|(fit, _)| Some(*fit) == best_fit) {
            blame.faults.extend(found.faults);
            blame.hit = blame.hit.or(found.hit);
        }
        if let Some(hit) = blame.hit {
            blame.faults.extend(self.behind(hit));
        } else if is_doubtful {
            self.weigh_unknown_faults(cluster, &mut blame, begin);
            blame.doubted = blame.faults.iter().map(|fault| fault.step).collect();
        }
        blame
    }

    /// A fault whose effect netsplit does not know can act at any time. So each one on a machine that the client needs is named. Beside
    /// those, one on another machine counts only if the harm began with it.
    fn weigh_unknown_faults(&self, cluster: &Cluster<'a>, blame: &mut Blame<'f>, begin: BootInstant) {
        let unknown = cluster.taking_away(&Need::Unknown, &self.in_force(begin + SLACK / 3));
        let (near, far): (Vec<_>, Vec<_>) =
            unknown.into_iter().partition(|fault| cluster.is_on_the_way(fault));
        if !near.is_empty() {
            let is_far = |fault: &Fault| far.iter().any(|other| other.step == fault.step);
            blame.faults.retain(|fault| !is_far(fault) || begin.since(fault.from) <= TO_NOTICE);
            blame.faults.extend(near);
        }
    }

    fn by_faults_in_force(
        &self,
        cluster: &Cluster<'a>,
        need: &Need,
        weight: Weight,
        begin: BootInstant,
    ) -> Vec<(Fit, Blame<'f>)> {
        let mut in_force: Vec<_> = self.faults.iter().collect();
        in_force.retain(|fault| {
            fault.from <= begin + SLACK && begin + SLACK / 3 < fault.until.max(fault.from + SLACK)
        });
        let faults = cluster.taking_away(need, &in_force);
        // Each fault on a possible need is a guess of its own.
        let sets = match weight {
            Weight::AtOnce | Weight::Soon => vec![faults],
            Weight::Possible | Weight::Unknown => faults.into_iter().map(|fault| vec![fault]).collect(),
        };
        sets.into_iter().filter_map(|faults| self.fit(faults, weight, begin)).collect()
    }

    /// A need is lost when the last of its faults begins, when real traffic first meets it, or when its node begins to lead.
    fn fit(&self, faults: Vec<&'f Fault>, weight: Weight, begin: BootInstant) -> Option<(Fit, Blame<'f>)> {
        let mut lost = faults.iter().map(|fault| fault.from).max()?;
        let hit = first_hit_just_before(&faults, begin).filter(|hit| hit.earliest > lost + RESOLUTION);
        if let Some(hit) = hit {
            lost = hit.at;
        } else if let Some(elected) = self.run.leaders.last_takeover(begin) {
            lost = lost.max(elected);
        }
        let (is_prompt, is_soon) =
            (begin.since(lost) <= TO_NOTICE, begin.since(lost) <= self.time_to_react());
        let ends_with_it = faults.iter().any(|fault| self.harm.has_ended_with(fault.until));
        let fit = match weight {
            Weight::AtOnce if is_prompt => Fit::BeganWithIt,
            Weight::AtOnce | Weight::Soon if is_soon => Fit::FollowedIt,
            Weight::AtOnce | Weight::Soon => Fit::HeldAllTheTime,
            _ if is_prompt => Fit::MayHaveBegunWithIt,
            _ if is_soon || ends_with_it => Fit::MayHaveFollowedIt,
            _ => return None,
        };
        Some((fit, Blame { faults, hit, doubted: BTreeSet::new() }))
    }

    /// The end of a fault can begin a harm, and a fault can have ended before the cluster reacts to it.
    fn by_ended_faults(
        &self,
        cluster: &Cluster<'a>,
        need: &Need,
        weight: Weight,
        begin: BootInstant,
    ) -> Vec<(Fit, Blame<'f>)> {
        let mut all = Vec::new();
        for ended in self.faults.iter().filter(|fault| fault.from < begin) {
            if !(begin - self.time_to_react()..=begin + SLACK / 3).contains(&ended.until) {
                continue;
            }
            let faults = cluster.taking_away(need, &self.in_force(ended.until - MOMENT));
            if faults.iter().any(|fault| fault.step == ended.step) {
                let is_prompt = begin.since(ended.until) <= TO_NOTICE;
                let fit = match weight {
                    // The DCS and an address were seen to change. Of the return of another voter, only the time is known.
                    _ if is_prompt && matches!(need, Need::EachVoter) && !self.is_patroni() => {
                        Fit::MayHaveBegunWithIt
                    }
                    _ if is_prompt => Fit::BeganWithItsEnd,
                    Weight::AtOnce | Weight::Soon => Fit::FollowedItsEnd,
                    Weight::Possible | Weight::Unknown => Fit::MayHaveFollowedIt,
                };
                all.push((fit, Blame { faults, ..Blame::default() }));
            }
        }
        all
    }

    /// Returns the fault whose end made a machine open the connection of a late hit, as a server does that starts.
    fn behind(&self, hit: &FirstHit) -> Option<&'f Fault> {
        let is_at_an_end = |fault: &&Fault| fault.is_on(&hit.from) || fault.is_on(&hit.to);
        let actions = self.faults.iter().filter(|fault| fault.cut().is_none()).filter(is_at_an_end);
        actions
            .filter(|fault| (hit.at - self.time_to_react()..=hit.at).contains(&fault.until))
            .max_by_key(|fault| fault.until)
    }

    fn time_to_react(&self) -> Duration {
        self.run.history.layout.failover + TO_NOTICE
    }
}

/// Returns the first hit of a port with which a harm can have begun.
fn first_hit_just_before<'f>(faults: &[&'f Fault], begin: BootInstant) -> Option<&'f FirstHit> {
    for hits in faults.iter().filter_map(|fault| Some(fault.cut()?.hits())) {
        for (place, hit) in hits.iter().enumerate() {
            let is_first_of_its_port =
                hit.port.is_some() && hits[..place].iter().all(|earlier| earlier.port != hit.port);
            if is_first_of_its_port && hit.earliest <= begin + SLACK && begin <= hit.at + TO_NOTICE {
                return Some(hit);
            }
        }
    }
    None
}
