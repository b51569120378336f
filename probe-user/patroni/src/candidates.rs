//! Says for each standby why it did not take over.

use std::collections::BTreeSet;

use crate::{Said, election::lag_advice, log};
use netsplit_causes::{Cause, ClosedPaths, ELECTION, Run, StandbyReason, Subject, earlier, lasted, later};
use netsplit_model::{
    clock::BootInstant,
    document::in_a_row,
    events::{LeaderKey, PathUse, SynchronousStandbys, Watched},
    takeover::{Condition, Quorum},
};
use netsplit_record::{
    View,
    patroni::{Decision, Refusal, yields_to},
};

/// The number of moments in a phase at which each standby is examined. The most frequent result counts.
const LOOKS: u32 = 9;

/// The first condition of a takeover that a standby has failed.
#[derive(Clone, Debug, PartialEq)]
enum Unmet {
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
    NotSynchronous {
        allowed: BTreeSet<String>,
        since: Option<BootInstant>,
        stream: Option<ClosedPaths>,
    },
    Lag(Option<ClosedPaths>),
    /// Another node has more WAL.
    Behind(String, Option<ClosedPaths>),
    /// Another node has as much WAL, and a higher `failover_priority`.
    Outranked(String),
    VotesCut(ClosedPaths),
    VotersAway(Vec<String>),
    Logged(Refusal),
    Unknown,
}

/// The race for the leader key at one moment.
struct Race<'r> {
    run: &'r Run<'r>,
    old_leader: &'r str,
    began: BootInstant,
    at: BootInstant,
    view: View,
}

/// No standby took over for longer than an election takes.
pub(crate) fn not_elected(run: &Run<'_>) -> Option<Cause> {
    let part = run.late_takeover()?;
    let phase = &run.phases[part];
    let keys = run.all::<Option<LeaderKey>>().filter(|(event, _)| event.boot_ns <= phase.from);
    let (held, key) = keys.filter_map(|(event, key)| Some((event, key.as_ref()?))).next_back()?;
    let race = |look| {
        let at = phase.from + phase.length() * look / (LOOKS + 1);
        Race { run, old_leader: &key.holder, began: phase.from, at, view: run.view(at) }
    };
    // No standby may take a key that a working store still has.
    let is_open = |race: &Race<'_>| race.view.holder().is_none() || race.view.etcd == Some(false);
    let races: Vec<_> = (1..=LOOKS).map(race).filter(is_open).collect();
    let (mut all, mut lines, mut closed) = (Vec::new(), Vec::new(), None);
    let mut events = vec![run.witness(held, format!("{} is the last leader", key.holder))];
    for node in run.evidence.nodes.iter().filter(|node| **node != key.holder) {
        let seen: Vec<_> = races.iter().map(|race| race.unmet(node)).collect();
        let unmet = seen.iter().max_by_key(|unmet| seen.iter().filter(|other| other == unmet).count())?;
        let race = &races[seen.iter().position(|other| other == unmet)?];
        let refusal =
            race.entries(node).find(|said| matches!(said.decision(), Some(Decision::NotPromoted(_))));
        events.extend(refusal.map(|said| said.witness(run)));
        let mut because = unmet.in_words(run, node);
        if matches!(unmet, Unmet::StoreCut(_)) && race.view.nofailover.contains(node) {
            because += " A tag forbids its promotion anyway.";
        }
        lines.push(StandbyReason { node: node.clone(), because });
        all.push(unmet.clone());
        closed = closed.or_else(|| race.paths_to_open(node, unmet));
    }
    all.first()?;
    let has = |is: fn(&Unmet) -> bool| all.iter().any(is);
    let name = if has(|unmet| matches!(unmet, Unmet::Lag(_))) {
        "lag"
    } else if has(|unmet| matches!(unmet, Unmet::NotSynchronous { .. })) {
        "not-synchronous"
    } else {
        "not-promoted"
    };
    let change = match closed {
        Some(paths) if paths.are_only_slow() && has(|unmet| matches!(unmet, Unmet::Lag(_))) => {
            lag_advice(run)
        }
        Some(paths) => Some(paths.advice()),
        None if all.contains(&Unmet::Lag(None)) => lag_advice(run),
        None => None,
    };
    let what = format!("No standby took over for {}.", lasted(phase.from, phase.to));
    let because = lines.iter().map(|line| line.because.as_str()).collect::<Vec<_>>().join(" ");
    Some(
        Cause::new(name, Subject::Outage, what, because, events)
            .in_part(Some(part))
            .advising(change)
            .for_standbys(lines),
    )
}

impl<'r> Race<'r> {
    fn unmet(&self, node: &str) -> Unmet {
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
    fn paths_to_open(&self, node: &str, first: &Unmet) -> Option<ClosedPaths> {
        let mut paths = match first {
            Unmet::StoreCut(paths)
            | Unmet::StoreDown(Some(paths))
            | Unmet::VotesCut(paths)
            | Unmet::Lag(Some(paths))
            | Unmet::Behind(_, Some(paths)) => paths.clone(),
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
    fn entries(&self, node: &str) -> impl DoubleEndedIterator<Item = Said<'r>> {
        let round = self.run.environment.timings.loop_wait + ELECTION;
        let time = earlier(self.began, 1)..later(self.began, round).max(self.at);
        log(self.run).filter(move |said| said.node == node && time.contains(&said.event.boot_ns))
    }

    /// A refusal counts until a later round of the node has ended without it.
    fn has_not_refused(&self, node: &str, reasons: &[Refusal]) -> Result<(), Unmet> {
        let mut rounds = 0;
        for decision in self.entries(node).rev().filter_map(Said::decision) {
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
        let refuses = |said: Said<'_>| {
            round.contains(&said.event.boot_ns)
                && matches!(said.decision(), Some(Decision::NotPromoted(why)) if why != Refusal::KeyNotRenewed)
        };
        if self.entries(node).any(refuses) {
            Ok(())
        } else if let Some(paths) = self.run.kept_from_the_store(node, &self.view, self.at) {
            Err(Unmet::StoreCut(paths))
        } else if !self.sees(Watched::Outside) {
            Ok(())
        } else if self.view.etcd == Some(false) {
            Err(Unmet::StoreDown(self.run.closed_within_the_store(node, self.old_leader, self.at)))
        } else if self.view.members.get(node) == Some(&None) {
            Err(Unmet::StoreUnreached)
        } else {
            Ok(())
        }
    }

    fn may_lead(&self, node: &str) -> Result<(), Unmet> {
        let is_recent = |said: &Said<'_>| {
            earlier(self.at, self.run.environment.timings.loop_wait + 1) < said.event.boot_ns
        };
        let follows =
            self.entries(node).filter(is_recent).any(|said| said.text.contains("and following a leader"));
        if follows && self.view.holder().is_none() && self.run.setup.failsafe == Some(true) {
            return Err(Unmet::Failsafe);
        }
        if self.view.list.as_ref().is_some_and(|list| list.paused) {
            return Err(Unmet::Maintenance);
        }
        if self.view.nofailover.contains(node) {
            return Err(Unmet::Tagged);
        }
        self.has_not_refused(node, &[Refusal::Barred, Refusal::NoWatchdog])?;
        match self.synchronous() {
            Some(key) if !self.has_quorum_commit() && !key.has(node) => {
                let keys =
                    self.run.all::<SynchronousStandbys>().rev().filter(|(event, _)| event.boot_ns <= self.at);
                let since = keys.take_while(|(_, key)| !key.has(node)).last().map(|(event, _)| event.boot_ns);
                let allowed = key.standbys.into_iter().chain([self.old_leader.to_owned()]).collect();
                let since = since.filter(|at| *at > self.run.zero.at);
                let stream = since.and_then(|at| {
                    self.run.closed(PathUse::Replication, at).from(&[node]).to(&[self.old_leader]).some()
                });
                Err(Unmet::NotSynchronous { allowed, since, stream })
            }
            _ => Ok(()),
        }
    }

    fn has_enough_wal(&self, node: &str) -> Result<(), Unmet> {
        let closed = || self.closed_stream(node).some();
        self.has_not_refused(node, &[Refusal::Lag]).map_err(|_| Unmet::Lag(closed()))?;
        self.has_not_refused(node, &[Refusal::OldTimeline, Refusal::PrimaryAlive])?;
        self.has_not_refused(node, &[Refusal::Behind]).map_err(|_| {
            let ahead = self
                .entries(node)
                .rev()
                .find_map(|said| said.text.strip_prefix("Wal position of ")?.split_once(" is ahead"));
            Unmet::Behind(ahead.map_or("another node", |(name, _)| name).to_owned(), closed())
        })
    }

    fn has_priority(&self, node: &str) -> Result<(), Unmet> {
        let last_round = earlier(self.at, self.run.environment.timings.loop_wait + ELECTION);
        let mut recent = self.entries(node).rev().filter(|said| said.event.boot_ns >= last_round);
        match recent.find_map(|said| yields_to(said.text)) {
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
            voters.partition(|voter| self.is_up(voter).is_ok() && !self.view.nofailover.contains(*voter));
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

    /// Returns `None` without synchronous mode. An older record has only the members that were listed.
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

impl Unmet {
    fn in_words(&self, run: &Run<'_>, node: &str) -> String {
        let of_stream = |closed: &Option<ClosedPaths>| match closed {
            Some(paths) => format!(": it streams from {} {}", paths.servers(), paths.on_ports()),
            None => String::new(),
        };
        match self {
            Self::Away(why) => format!("{why}."),
            Self::DatabaseSilent => format!("PostgreSQL on {node} did not answer."),
            Self::StoreCut(paths) => format!("{node} needs the DCS {}.", paths.on_ports()),
            Self::StoreDown(_) => format!("{node} was up, but the DCS did not answer."),
            Self::StoreUnreached => format!("Patroni on {node} did not renew its member key in the DCS."),
            Self::Failsafe => format!(
                "{node} still followed the old primary: with `failsafe_mode`, it does so for `ttl` after the primary's last call."
            ),
            Self::Maintenance => format!("{node} may not take over in maintenance mode."),
            Self::Tagged | Self::Logged(Refusal::Barred) => {
                format!("{node} may not lead: a tag forbids a promotion.")
            }
            Self::NotSynchronous { allowed, since, stream } => {
                let cut = stream
                    .as_ref()
                    .map(|paths| format!(" It needs the WAL of {} {}.", paths.servers(), paths.on_ports()));
                let state = since.map_or_else(
                    || "it was no synchronous standby".to_owned(),
                    |at| format!("Patroni had removed it from the synchronous standbys at {}", run.when(at)),
                );
                format!(
                    "`synchronous_mode` did not allow {node} to take over: {state}, and only {} could lead.{}",
                    in_a_row(allowed, "or"),
                    cut.unwrap_or_default()
                )
            }
            Self::Lag(closed) => {
                format!("{node} lacked more WAL than `maximum_lag_on_failover` allows{}.", of_stream(closed))
            }
            Self::Behind(ahead, closed) => format!("{node} had less WAL than {ahead}{}.", of_stream(closed)),
            Self::Outranked(other) => {
                format!("{node} yielded to {other}, which had as much WAL and a higher `failover_priority`.")
            }
            Self::VotesCut(paths) => format!(
                "With quorum commit, {node} needs the vote of {} {}.",
                paths.servers(),
                paths.on_ports()
            ),
            Self::VotersAway(voters) => {
                format!("With quorum commit, {node} had too few votes without {}.", in_a_row(voters, "and"))
            }
            Self::Logged(why) => format!("Patroni did not promote {node}: {}.", why.in_words()),
            Self::Unknown => format!("netsplit does not know what kept {node} from taking over."),
        }
    }
}
