//! Says which standbys could take over now, by their health and the answers of their Patroni.

use std::collections::BTreeSet;

use crate::{
    cluster::KnownCluster,
    need::{Need, Purpose},
    settings::Settings,
    warning::{Warning, WarningKind},
};
use netsplit_protocol::{
    paths::NodeStatus,
    takeover::{Condition, Quorum},
};

pub(crate) struct Takeover {
    /// The standbys that meet each condition.
    pub(crate) able: Vec<String>,
    pub(crate) warnings: Vec<Warning>,
}

/// The first condition that a standby does not meet.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Unmet {
    PatroniDown,
    NoAnswer,
    PostgresDown,
    NoStore,
    StoreUnhealthy,
    Maintenance,
    Tagged,
    NoWatchdog,
    NotSynchronous,
    Lag(u64),
    OldTimeline(u64),
    TimelineUnknown,
    TooFewVotes,
    Unhealthy,
    HealthUnseen,
}

struct Race<'c> {
    cluster: &'c KnownCluster,
    settings: &'c Settings,
    needs: &'c [Need],
    primary: &'c str,
    unfit: &'c BTreeSet<String>,
}

/// Returns `None` without Patroni, or without a single primary. `unfit` has the nodes that are not healthy.
pub(crate) fn takeover(
    cluster: &KnownCluster,
    settings: &Settings,
    needs: &[Need],
    unfit: &BTreeSet<String>,
) -> Option<Takeover> {
    let primary = settings.primary.as_deref().filter(|_| cluster.has_patroni())?;
    let race = Race { cluster, settings, needs, primary, unfit };
    let mut able = Vec::new();
    let mut unable = Vec::new();
    for node in race.standbys() {
        match race.check_all(node) {
            Ok(()) => able.push(node.clone()),
            Err(unmet) => unable.push((node, unmet)),
        }
    }

    let mut warnings = Vec::new();
    if unable.iter().any(|(_, unmet)| *unmet == Unmet::Maintenance) {
        let text = "Maintenance mode is on, in which no standby takes over. `patronictl resume` ends it.";
        warnings.push(Warning::new(WarningKind::Maintenance, text.to_owned()));
    }
    warnings.extend(race.without_store());
    if able.is_empty() && warnings.is_empty() && !unable.iter().any(|(_, unmet)| unmet.is_unseen()) {
        warnings.extend(race.without_successor());
    }
    for (node, unmet) in unable {
        warnings.extend(unmet.warning(node));
    }
    if !able.is_empty() {
        warnings.retain(|warning| warning.kind != WarningKind::Barred);
        warnings.extend(race.loss_of_quorum());
        warnings.extend(race.without_synchronous_standby());
    }
    for node in able.iter().map(String::as_str).chain([primary]) {
        warnings.extend(race.without_writes(node));
    }
    Some(Takeover { able, warnings })
}

impl Race<'_> {
    fn standbys(&self) -> impl Iterator<Item = &String> {
        self.settings.nodes.iter().filter(|node| *node != self.primary)
    }

    fn status(&self, node: &str) -> Option<&NodeStatus> {
        self.cluster.patroni(node)?.status.as_ref()
    }

    fn check_all(&self, node: &str) -> Result<(), Unmet> {
        // A standby with `nofailover` may lag, or be stopped, on purpose.
        if !self.settings.can_lead(node) {
            return Err(Unmet::Tagged);
        }
        let mut result = Ok(());
        for condition in Condition::ALL {
            match self.check(node, condition) {
                Ok(()) => {}
                // Patroni can make it synchronous at any moment, so its lag matters, too.
                Err(Unmet::NotSynchronous) => result = Err(Unmet::NotSynchronous),
                Err(unmet) => return Err(unmet),
            }
        }
        if self.unfit.contains(node) {
            return Err(Unmet::Unhealthy);
        }
        result?;
        if self.cluster.postgres(node).is_none() {
            return Err(Unmet::HealthUnseen);
        }
        Ok(())
    }

    fn check(&self, node: &str, condition: Condition) -> Result<(), Unmet> {
        match condition {
            Condition::IsUp => self.is_up(node),
            Condition::ReachesStore => self.reaches_the_store(node),
            Condition::MayLead => self.may_lead(node),
            Condition::HasEnoughWal => self.has_enough_wal(node),
            // A priority only chooses among the standbys that could take over.
            Condition::HasPriority => Ok(()),
            Condition::GetsVotes => self.gets_its_votes(node),
        }
    }

    fn is_up(&self, node: &str) -> Result<(), Unmet> {
        match self.status(node) {
            None if self.cluster.is_patroni_down(node) => Err(Unmet::PatroniDown),
            None => Err(Unmet::NoAnswer),
            Some(status) if !status.is_running => Err(Unmet::PostgresDown),
            Some(_) => Ok(()),
        }
    }

    fn reaches_the_store(&self, node: &str) -> Result<(), Unmet> {
        let status = self.status(node).ok_or(Unmet::NoAnswer)?;
        if !status.has_store || self.are_all_closed(Purpose::StoreClient, |need| need.from == node) {
            return Err(Unmet::NoStore);
        }
        if self.without_store().is_some() {
            return Err(Unmet::StoreUnhealthy);
        }
        Ok(())
    }

    fn may_lead(&self, node: &str) -> Result<(), Unmet> {
        let status = self.status(node).ok_or(Unmet::NoAnswer)?;
        if status.has_failed_watchdog {
            return Err(Unmet::NoWatchdog);
        }
        if status.is_paused {
            return Err(Unmet::Maintenance);
        }
        if self.settings.is_synchronous() && !self.has_quorum_commit() && !self.is_synchronous(node) {
            return Err(Unmet::NotSynchronous);
        }
        Ok(())
    }

    fn has_enough_wal(&self, node: &str) -> Result<(), Unmet> {
        if let Some(lag) = self.lag(node).filter(|lag| *lag > self.settings.maximum_lag) {
            return Err(Unmet::Lag(lag));
        }
        if !self.settings.checks_timeline {
            return Ok(());
        }
        match self.timeline(node).zip(self.timeline(self.primary)) {
            Some((own, newest)) if own < newest => Err(Unmet::OldTimeline(own)),
            Some(_) => Ok(()),
            None => Err(Unmet::TimelineUnknown),
        }
    }

    fn timeline(&self, node: &str) -> Option<u64> {
        self.status(node)?.timeline
    }

    fn gets_its_votes(&self, node: &str) -> Result<(), Unmet> {
        if !self.has_quorum_commit() {
            return Ok(());
        }
        let voters: Vec<_> = self.standbys().filter(|voter| self.is_synchronous(voter)).collect();
        let quorum = Quorum::of(voters.len(), self.settings.synchronous_node_count);
        let reached = voters.iter().filter(|voter| self.votes_for(voter, node)).count();
        if reached < quorum.votes_needed(self.is_synchronous(node)) {
            return Err(Unmet::TooFewVotes);
        }
        Ok(())
    }

    /// A member that could not lead itself gives no vote.
    fn votes_for(&self, voter: &str, candidate: &str) -> bool {
        let is_well =
            self.status(voter).is_some_and(|status| status.is_running && !status.has_failed_watchdog);
        voter != candidate
            && is_well
            && self.settings.can_lead(voter)
            && !self.are_all_closed(Purpose::LeaderRace, |need| need.from == candidate && need.to == voter)
    }

    fn has_quorum_commit(&self) -> bool {
        self.settings.is_synchronous() && self.settings.has_quorum_commit
    }

    fn are_all_closed(&self, purpose: Purpose, is_meant: impl Fn(&Need) -> bool) -> bool {
        let meant: Vec<_> =
            self.needs.iter().filter(|need| need.purpose == purpose && is_meant(need)).collect();
        !meant.is_empty() && meant.iter().all(|need| need.is_closed())
    }

    fn is_synchronous(&self, node: &str) -> bool {
        self.cluster.member(node).any(|member| member.is_synchronous)
    }

    /// The primary compares the positions of its own standbys at one moment. Two Patronis answer at different ones.
    fn lag(&self, node: &str) -> Option<u64> {
        let listed = self.cluster.postgres(self.primary).and_then(|postgres| postgres.lags.get(node));
        let by_positions =
            || Some(self.status(self.primary)?.position?.saturating_sub(self.status(node)?.position?));
        listed.copied().or_else(by_positions)
    }

    /// One node can reach only a member that is cut off. So the trouble counts only if each node has seen it.
    fn without_store(&self) -> Option<Warning> {
        let mut reason = None;
        for node in self.settings.nodes.iter().filter(|node| self.cluster.patroni(node).is_some()) {
            reason = Some(self.cluster.facts(node)?.store_trouble.as_ref()?);
        }
        let reason = if reason?.is_empty() { String::new() } else { format!(" ({})", reason?) };
        let text =
            format!("etcd says that it is not healthy{reason}, so no standby could take the leader key.");
        Some(Warning::new(WarningKind::Takeover, text))
    }

    fn without_writes(&self, node: &str) -> Option<Warning> {
        let text =
            format!("{node} has `default_transaction_read_only`, so it takes no writes as the primary.");
        self.cluster.postgres(node)?.is_read_only.then(|| Warning::new(WarningKind::Takeover, text))
    }

    fn loss_of_quorum(&self) -> Option<Warning> {
        let lists = self.cluster.all_facts().map(|facts| &facts.store_members);
        let members = lists.max_by_key(|members| members.len())?;
        let voters: Vec<_> = members.iter().filter(|member| !member.is_learner).collect();
        let mut left = 0;
        let mut has_own_member = false;
        for member in &voters {
            let peer = member.for_peers.iter().find(|endpoint| !endpoint.is_local())?;
            let machine = self.cluster.name_of(peer, "");
            if machine == self.primary {
                has_own_member = true;
            } else if !self
                .needs
                .iter()
                .any(|need| need.to == machine && need.port == peer.port && need.is_server_down())
            {
                left += 1;
            }
        }
        let text = format!(
            "If the machine of {} fails, the DCS loses its quorum, and no standby takes over.",
            self.primary
        );
        (has_own_member && 2 * left <= voters.len()).then(|| Warning::new(WarningKind::Takeover, text))
    }

    fn without_synchronous_standby(&self) -> Option<Warning> {
        let is_strict =
            self.settings.is_synchronous() && self.settings.setup.synchronous_strict == Some(true);
        let text = format!(
            "After a takeover, no standby is left, so `synchronous_mode_strict` lets commits wait until {} is back.",
            self.primary
        );
        (is_strict && self.standbys().count() == 1).then(|| Warning::new(WarningKind::Takeover, text))
    }

    /// A site of a pair needs no standby of its own.
    fn without_successor(&self) -> Option<Warning> {
        let text = match self.standbys().next() {
            Some(_) => format!("No standby could take over from {}.", self.primary),
            None if self.cluster.is_a_site() => return None,
            None => "The inventory has no standby.".to_owned(),
        };
        Some(Warning::new(WarningKind::Takeover, text))
    }
}

impl Unmet {
    fn is_unseen(self) -> bool {
        matches!(self, Self::NoAnswer | Self::TimelineUnknown | Self::HealthUnseen)
    }

    /// Returns `None` if another warning names the reason.
    fn warning(self, node: &str) -> Option<Warning> {
        let cannot = |kind, why: &str| Warning::new(kind, format!("{node} could not take over: {why}."));
        let unknown = |kind, why: &str| {
            Warning::new(kind, format!("netsplit does not know whether {node} could take over: {why}."))
        };
        Some(match self {
            Self::StoreUnhealthy | Self::Maintenance | Self::Unhealthy | Self::HealthUnseen => return None,
            Self::PatroniDown => cannot(WarningKind::Takeover, "its Patroni does not run"),
            Self::NoAnswer => unknown(WarningKind::TakeoverUnseen, "it has no answer of that Patroni"),
            Self::PostgresDown => {
                cannot(WarningKind::Takeover, "Patroni does not see its PostgreSQL running")
            }
            Self::NoStore => cannot(WarningKind::Takeover, "it does not reach the DCS"),
            Self::Tagged => cannot(WarningKind::Barred, "a tag forbids its promotion"),
            Self::NoWatchdog => {
                cannot(WarningKind::Watchdog, "Patroni requires a watchdog, and cannot use it")
            }
            Self::NotSynchronous => {
                cannot(WarningKind::Barred, "`synchronous_mode` is on, and it is not synchronous")
            }
            Self::Lag(bytes) => cannot(
                WarningKind::Lag,
                &format!(
                    "it lacks {} kB of WAL, more than `maximum_lag_on_failover` allows",
                    bytes.div_ceil(1024)
                ),
            ),
            Self::OldTimeline(own) => cannot(
                WarningKind::Timeline,
                &format!("it is on the old timeline {own}, and `check_timeline` is on"),
            ),
            Self::TimelineUnknown => {
                unknown(WarningKind::TimelineUnseen, "`check_timeline` is on, and a timeline is unknown")
            }
            Self::TooFewVotes => {
                cannot(WarningKind::Takeover, "with quorum commit, it would get too few votes")
            }
        })
    }
}
