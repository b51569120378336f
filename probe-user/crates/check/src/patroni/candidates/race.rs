//! Checks the conditions of a takeover for one standby at one moment.

use std::collections::BTreeSet;

use crate::{
    causes::{ClosedPaths, ELECTION, Run, earlier, later},
    patroni::{LogLine, log},
};
use netsplit_base::clock::BootInstant;
use netsplit_history::{
    View,
    patroni::{Decision, Refusal, yields_to},
};
use netsplit_protocol::{
    events::{PathUse, SynchronousStandbys, Watched},
    takeover::{Condition, Quorum},
};

/// The first condition of a takeover that a standby has failed.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Unmet {
    Away(String),
    StoreCut(ClosedPaths),
    /// It has the paths between its members if they are the reason.
    StoreDown(Option<ClosedPaths>),
    StoreUnreached,
    DatabaseSilent,
    /// It still counts the primary that has called it in failsafe mode as its leader.
    Failsafe,
    Maintenance,
    Tagged,
    NotSynchronous(NotSynchronous),
    Lag(Option<ClosedPaths>),
    /// Another node has more WAL.
    Behind {
        /// That node, if the log names it.
        ahead: Option<String>,
        stream: Option<ClosedPaths>,
    },
    /// Another node has as much WAL, and a higher `failover_priority`.
    Outranked(String),
    VotesCut(ClosedPaths),
    VotersAway(Vec<String>),
    Logged(Refusal),
    Unknown,
}

/// A standby that synchronous mode does not allow to take over.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct NotSynchronous {
    /// The nodes that may lead: the old leader and its synchronous standbys.
    pub(super) allowed: BTreeSet<String>,
    /// When Patroni removed it from the synchronous standbys, if that was after the fault began.
    pub(super) since: Option<BootInstant>,
    /// The closed paths that kept the WAL from it at that moment.
    pub(super) stream: Option<ClosedPaths>,
}

/// The race for the leader key at one moment.
pub(super) struct Race<'r> {
    run: &'r Run<'r>,
    old_leader: &'r str,
    began: BootInstant,
    at: BootInstant,
    view: View,
}

impl<'r> Race<'r> {
    pub(super) fn new(run: &'r Run<'r>, old_leader: &'r str, began: BootInstant, at: BootInstant) -> Self {
        Self { run, old_leader, began, at, view: run.view(at) }
    }

    /// Returns whether a standby may take the key. No standby may take a key that a working store still has.
    pub(super) fn is_open(&self) -> bool {
        self.view.holder().is_none() || self.view.etcd == Some(false)
    }

    pub(super) fn is_tagged(&self, node: &str) -> bool {
        self.view.nofailover.contains(node)
    }

    pub(super) fn first_refusal(&self, node: &str) -> Option<LogLine<'r>> {
        self.entries(node).find(|line| matches!(line.decision(), Some(Decision::NotPromoted(_))))
    }

    pub(super) fn unmet(&self, node: &str) -> Unmet {
        for condition in Condition::ALL {
            if let Err(unmet) = self.check(node, condition) {
                return unmet;
            }
        }
        self.has_not_refused(node, &[Refusal::KeyNotRenewed, Refusal::Script]).err().unwrap_or(Unmet::Unknown)
    }

    fn check(&self, node: &str, condition: Condition) -> Result<(), Unmet> {
        match condition {
            Condition::IsUp => self.is_up(node),
            Condition::ReachesStore => self.reaches_the_store(node),
            Condition::MayLead => self.may_lead(node),
            Condition::HasEnoughWal => self.has_enough_wal(node),
            Condition::HasPriority => self.has_priority(node),
            Condition::GetsVotes => self.gets_its_votes(node),
        }
    }

    /// Returns the closed paths without which a standby could have taken over.
    pub(super) fn paths_to_open(&self, node: &str, first: &Unmet) -> Option<ClosedPaths> {
        let mut paths = match first {
            Unmet::StoreCut(paths)
            | Unmet::StoreDown(Some(paths))
            | Unmet::VotesCut(paths)
            | Unmet::Lag(Some(paths))
            | Unmet::Behind { stream: Some(paths), .. } => paths.clone(),
            _ => return None,
        };
        self.may_lead(node).ok()?;
        match self.gets_its_votes(node) {
            Ok(()) => {}
            Err(Unmet::VotesCut(votes)) => paths = paths.and(votes),
            Err(_) => return None,
        }
        // With a store that works, another standby can take over, too.
        if matches!(first, Unmet::StoreDown(_)) {
            Some(paths)
        } else {
            Some(paths.and(self.closed_stream(node)))
        }
    }

    /// Returns the paths that had kept the last writes from a standby.
    fn closed_stream(&self, node: &str) -> ClosedPaths {
        let last_write = self.run.outage().map_or(self.began, |outage| outage.begin);
        self.run.closed(PathUse::Replication, earlier(last_write, 1)).from(&[node]).to(&[self.old_leader])
    }

    /// Returns what a node has logged in the race, up to the end of its present round.
    fn entries(&self, node: &str) -> impl DoubleEndedIterator<Item = LogLine<'r>> {
        let round = self.run.environment.timings.loop_wait + ELECTION;
        let time = earlier(self.began, 1)..later(self.began, round).max(self.at);
        log(self.run).filter(move |line| line.node == node && time.contains(&line.at()))
    }

    /// A refusal counts until a later round of the node has ended without it.
    fn has_not_refused(&self, node: &str, reasons: &[Refusal]) -> Result<(), Unmet> {
        let mut rounds = 0;
        for decision in self.entries(node).rev().filter_map(LogLine::decision) {
            match decision {
                Decision::NotPromoted(Refusal::NotTheBest) => rounds += 1,
                // After a failed script, a node stays out of the race for one `ttl`.
                Decision::NotPromoted(why)
                    if reasons.contains(&why) && (rounds < 2 || why == Refusal::Script) =>
                {
                    return Err(Unmet::Logged(why));
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn sees(&self, source: Watched) -> bool {
        self.run.gap_at(&[source], self.at).is_none()
    }

    fn is_up(&self, node: &str) -> Result<(), Unmet> {
        match self.run.why_away(node, self.at) {
            Some(why) => Err(Unmet::Away(why)),
            None if self.view.inside_now(node) == Some(&None)
                && self.sees(Watched::State(node.to_owned())) =>
            {
                Err(Unmet::DatabaseSilent)
            }
            None => Ok(()),
        }
    }

    fn reaches_the_store(&self, node: &str) -> Result<(), Unmet> {
        // Under a cut that flaps, a node that refuses the key has read the store.
        let round = earlier(self.at, self.run.environment.timings.loop_wait + ELECTION)..=self.at;
        let refuses = |line: LogLine<'_>| {
            round.contains(&line.at())
                && matches!(line.decision(), Some(Decision::NotPromoted(why)) if why != Refusal::KeyNotRenewed)
        };
        if self.entries(node).any(refuses) {
            Ok(())
        } else if let Some(paths) = self.run.kept_from_the_store(node, &self.view, self.at) {
            Err(Unmet::StoreCut(paths))
        } else if !self.sees(Watched::Outside) {
            Ok(())
        } else if self.view.etcd == Some(false) && self.run.is_isolated(node, self.at) {
            Err(Unmet::Away(format!("The cut had isolated {node}")))
        } else if self.view.etcd == Some(false) {
            Err(Unmet::StoreDown(self.run.closed_within_the_store(node, self.old_leader, self.at)))
        } else if self.view.members.get(node) == Some(&None) {
            Err(Unmet::StoreUnreached)
        } else {
            Ok(())
        }
    }

    fn may_lead(&self, node: &str) -> Result<(), Unmet> {
        if self.run.setup.failsafe == Some(true)
            && self.view.holder().is_none()
            && self.follows_a_leader(node)
        {
            return Err(Unmet::Failsafe);
        }
        if self.view.list.as_ref().is_some_and(|list| list.paused) {
            return Err(Unmet::Maintenance);
        }
        if self.is_tagged(node) {
            return Err(Unmet::Tagged);
        }
        self.has_not_refused(node, &[Refusal::Barred, Refusal::NoWatchdog])?;
        match self.synchronous() {
            Some(key) if !self.has_quorum_commit() && !key.has(node) => {
                Err(Unmet::NotSynchronous(self.not_synchronous(node, key)))
            }
            _ => Ok(()),
        }
    }

    /// Returns whether a node has logged that it follows a leader, in its last round or later.
    fn follows_a_leader(&self, node: &str) -> bool {
        let last_round = earlier(self.at, self.run.environment.timings.loop_wait + 1);
        self.entries(node).any(|line| last_round < line.at() && line.text.contains("and following a leader"))
    }

    fn not_synchronous(&self, node: &str, key: SynchronousStandbys) -> NotSynchronous {
        let mut allowed = key.standbys;
        allowed.insert(self.old_leader.to_owned());
        let since = self.not_synchronous_since(node).filter(|at| *at > self.run.zero.at);
        let stream = since.and_then(|at| {
            self.run.closed(PathUse::Replication, at).from(&[node]).to(&[self.old_leader]).some()
        });
        NotSynchronous { allowed, since, stream }
    }

    /// Returns the moment from which on each list of synchronous standbys has lacked a node.
    fn not_synchronous_since(&self, node: &str) -> Option<BootInstant> {
        let keys = self.run.all::<SynchronousStandbys>().rev().filter(|(event, _)| event.boot_ns <= self.at);
        let (event, _) = keys.take_while(|(_, key)| !key.has(node)).last()?;
        Some(event.boot_ns)
    }

    fn has_enough_wal(&self, node: &str) -> Result<(), Unmet> {
        if self.has_not_refused(node, &[Refusal::Lag]).is_err() {
            return Err(Unmet::Lag(self.closed_stream(node).some()));
        }
        self.has_not_refused(node, &[Refusal::OldTimeline, Refusal::PrimaryAlive])?;
        if self.has_not_refused(node, &[Refusal::Behind]).is_err() {
            return Err(Unmet::Behind {
                ahead: self.node_ahead_of(node),
                stream: self.closed_stream(node).some(),
            });
        }
        Ok(())
    }

    /// Returns the last node of which a standby has logged that it has more WAL.
    fn node_ahead_of(&self, node: &str) -> Option<String> {
        let mut latest_first = self.entries(node).rev();
        let (ahead, _) = latest_first
            .find_map(|line| line.text.strip_prefix("Wal position of ")?.split_once(" is ahead"))?;
        Some(ahead.to_owned())
    }

    fn has_priority(&self, node: &str) -> Result<(), Unmet> {
        let last_round = earlier(self.at, self.run.environment.timings.loop_wait + ELECTION);
        let mut recent = self.entries(node).rev().filter(|line| line.at() >= last_round);
        match recent.find_map(|line| yields_to(line.text)) {
            Some(other) => Err(Unmet::Outranked(other.to_owned())),
            None => Ok(()),
        }
    }

    /// The voters are the last leader and its synchronous standbys. A member with `nofailover` gives no vote.
    fn gets_its_votes(&self, node: &str) -> Result<(), Unmet> {
        let (Some(key), true) = (self.synchronous(), self.has_quorum_commit()) else { return Ok(()) };
        let confirming =
            self.run.setting("synchronous_node_count").and_then(|count| count.parse().ok()).unwrap_or(1);
        let quorum = key.quorum.map_or(Quorum::of(key.standbys.len(), confirming), Quorum);
        let needed = quorum.votes_needed(key.has(node));
        let voters = key
            .standbys
            .iter()
            .map(|name| self.as_in_the_inventory(name))
            .chain([self.old_leader])
            .filter(|voter| *voter != node);
        let (up, away): (Vec<_>, Vec<_>) =
            voters.partition(|voter| self.is_up(voter).is_ok() && !self.is_tagged(voter));
        let closed = self.run.closed(PathUse::RestApi, self.at).from(&[node]).to(&up);
        if up.len() < needed {
            Err(Unmet::VotersAway(away.into_iter().map(str::to_owned).collect()))
        } else if up.iter().filter(|voter| !closed.has(node, voter)).count() < needed {
            Err(Unmet::VotesCut(closed))
        } else {
            Ok(())
        }
    }

    fn as_in_the_inventory<'n>(&'n self, name: &'n str) -> &'n str {
        self.run
            .evidence
            .nodes
            .iter()
            .find(|node| node.eq_ignore_ascii_case(name))
            .map_or(name, String::as_str)
    }

    fn has_quorum_commit(&self) -> bool {
        let mut members = self.view.list.iter().flat_map(|list| list.members.values());
        self.run.setting("synchronous_mode").is_some_and(|mode| mode.eq_ignore_ascii_case("quorum"))
            || members.any(|member| member.role == "quorum_standby")
    }

    /// Returns `None` without synchronous mode. If the key in the DCS was not seen, the list of members decides.
    fn synchronous(&self) -> Option<SynchronousStandbys> {
        if let Some((_, key)) =
            self.run.all::<SynchronousStandbys>().rfind(|(event, _)| event.boot_ns <= self.at)
        {
            return key.is_on.then(|| key.clone());
        }
        let is_known = self.run.setup.synchronous == Some(true) && !self.view.standby_cluster;
        is_known.then(|| self.view.list.as_ref().map(SynchronousStandbys::listed))?
    }
}
