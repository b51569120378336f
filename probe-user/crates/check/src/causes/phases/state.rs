//! What kept a client from writing at one moment. The questions follow the way of a write, from the leader back to the client.

use std::time::Duration;

use super::{PhaseState, Wait};
use crate::causes::{Run, kubernetes, run::synchronous};
use netsplit_base::clock::BootInstant;
use netsplit_history::{ClientHistory, View, WRITE_PAUSE, Write, sources_of_lead};
use netsplit_protocol::events::{PathUse, PoolerState, PortState, Standbys, Watched, WriteOutcome};

/// A write that takes this long has waited for something.
const WAITING: Duration = Duration::from_secs(1);

/// A state, and what shows it.
#[derive(Clone, Debug)]
pub struct Seen {
    pub state: PhaseState,
    pub node: Option<String>,
    pub(super) by: By,
}

/// The evidence for a state, if its words depend on that.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum By {
    Nothing,
    /// What a connection to the leader met.
    Port(PortState),
    /// The nodes to which `HAProxy` sent writes.
    Proxy(Vec<String>),
    /// netsplit did not see who leads, for this reason.
    Gap(String),
    /// The client beside each of several peers failed, too.
    EveryPeer,
}

impl Seen {
    /// Returns whether an observer has seen that the cluster itself could not have taken the write.
    pub(super) fn is_about_the_cluster(&self) -> bool {
        match self.state {
            PhaseState::LeaderUnreachable => self.by != By::Nothing,
            PhaseState::Refused | PhaseState::Unknown => false,
            state => !state.is_of_the_client(),
        }
    }

    /// Returns whether all observers worked, and none of them had found anything yet.
    pub(super) fn is_quiet(&self) -> bool {
        self.state == PhaseState::Unknown && self.by == By::Nothing
    }
}

/// How a write went.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Went {
    Well,
    /// It ended with an error, before the client's time limit.
    Error,
    /// It had no answer for long.
    Waiting,
}

pub(super) struct Moment<'m> {
    pub(super) run: &'m Run<'m>,
    pub(super) wait: Wait<'m>,
    /// The writes of the session that waits.
    pub(super) writes: &'m [&'m Write],
    pub(super) view: &'m View,
    pub(super) at: BootInstant,
    /// The node that led when the outage began.
    pub(super) first_leader: Option<&'m str>,
    /// The node that leads now, or else the last one that did.
    pub(super) last_leader: Option<&'m str>,
    /// The end of the last phase in which the cluster could not have taken the write.
    pub(super) ready_since: Option<BootInstant>,
}

impl Moment<'_> {
    pub(super) fn seen(&self) -> Seen {
        let lead = sources_of_lead(self.view.kind, &self.run.evidence.nodes);
        let ((state, by), node) = match (self.gap(&lead), self.view.holder(), self.last_leader) {
            // What the last leader itself does is still known, unless another one may have taken over.
            (Some(why), _, last) => match last.and_then(|last| self.inside(last)) {
                Some(state) if self.view.writable().is_empty() => ((state, By::Gap(why)), last),
                _ => ((PhaseState::Unknown, By::Gap(why)), None),
            },
            (None, Some(leader), _) => (self.under(leader), Some(leader)),
            (None, None, Some(last)) if self.run.leads_by_failsafe(last, self.view, self.at) => {
                (self.under(last), Some(last))
            }
            (None, None, Some(_)) => ((PhaseState::NoLeader, By::Nothing), None),
            (None, None, None) if self.attempt() == Some(Went::Error) => {
                ((PhaseState::Refused, By::Nothing), None)
            }
            (None, None, None) => ((PhaseState::Unknown, By::Nothing), None),
        };
        Seen { state, node: node.filter(|_| state != PhaseState::Unknown).map(str::to_owned), by }
    }

    /// Returns the reason if one of these things is not seen now.
    fn gap(&self, of: &[Watched]) -> Option<String> {
        self.run.gap_at(of, self.at).map(|gap| gap.why.clone())
    }

    /// Returns what the node's own server says against writes.
    fn inside(&self, node: &str) -> Option<PhaseState> {
        match self.view.inside_now(node).filter(|_| self.gap(&[Watched::State(node.to_owned())]).is_none())? {
            None => Some(PhaseState::LeaderDown),
            Some(inside) => (!inside.writable()).then_some(PhaseState::LeaderReadOnly),
        }
    }

    fn under(&self, leader: &str) -> (PhaseState, By) {
        if let Some(state) = self.inside(leader) {
            return (state, By::Nothing);
        }
        // A pooler can reach PostgreSQL by the Unix socket, so a closed port need not stop its clients.
        if self.has_a_working_pooler(leader) && self.by_the_writes(leader) == PhaseState::WaitsForStandby {
            return (PhaseState::WaitsForStandby, By::Nothing);
        }
        match self.view.ports.get(leader).filter(|_| self.gap(&[Watched::Outside]).is_none()) {
            Some(PortState::Accepts) | None => {}
            Some(port @ PortState::Answers(_)) => return (PhaseState::Refused, By::Port(port.clone())),
            Some(port) => return (PhaseState::LeaderUnreachable, By::Port(port.clone())),
        }
        if let Some(by) = self.astray(leader) {
            return (PhaseState::NoRoute, by);
        }
        let (state, peers) = (self.by_the_writes(leader), self.view.roles.peers());
        let fails = |node: &&str| self.beside(node).is_some_and(|went| went != Went::Well);
        let is_everywhere = state == PhaseState::LeaderStalled && peers.len() > 1 && peers.iter().all(fails);
        (state, if is_everywhere { By::EveryPeer } else { By::Nothing })
    }

    fn has_a_working_pooler(&self, node: &str) -> bool {
        self.run.last::<PoolerState>(node, self.at).is_some_and(|(_, pooler)| pooler.waiting.is_some())
    }

    /// Returns the evidence if the client's route does not lead to the leader.
    fn astray(&self, leader: &str) -> Option<By> {
        if self.run.chooses_its_node(self.wait.client) {
            return None;
        }
        let served = self.view.served_as_primary().filter(|_| self.gap(&[Watched::Proxy]).is_none());
        let by_proxy = served.filter(|nodes| !nodes.contains(&leader));
        let by_service = kubernetes::astray(self.view).filter(|_| self.gap(&[Watched::Service]).is_none());
        by_proxy
            .map(|nodes| By::Proxy(nodes.into_iter().map(str::to_owned).collect()))
            .or(by_service.map(|_| By::Nothing))
    }

    /// Compares the client's attempt with that of the client on the leader's own host.
    fn by_the_writes(&self, leader: &str) -> PhaseState {
        let (own, beside) = (self.attempt(), self.beside(leader));
        let is_writable = self.view.writable().iter().any(|node| node == leader)
            && self.gap(&[Watched::State(leader.to_owned()), Watched::Writable(leader.to_owned())]).is_none();
        let takes_writes = beside.map_or(is_writable, |beside| beside == Went::Well);
        let has_moved = self.first_leader != Some(leader);
        let is_old = self
            .write()
            .zip(self.ready_since)
            .is_some_and(|(write, ready)| write.begin + WAITING / 2 < ready && self.at < write.end);
        match (own, beside) {
            (Some(Went::Waiting), Some(Went::Waiting) | None) if self.lacks_standby(leader, beside) => {
                PhaseState::WaitsForStandby
            }
            (Some(Went::Waiting), Some(Went::Waiting | Went::Error)) => PhaseState::LeaderStalled,
            // The write that ends the outage can have waited for the same thing as the attempts before it.
            (Some(Went::Well), Some(Went::Waiting))
                if self.write().is_some_and(|write| self.at < write.end && write.took() >= WAITING / 2) =>
            {
                if self.lacks_standby(leader, beside) {
                    PhaseState::WaitsForStandby
                } else {
                    PhaseState::LeaderStalled
                }
            }
            (Some(Went::Waiting), Some(Went::Well))
                if !has_moved && !self.view.ports.contains_key(leader) =>
            {
                PhaseState::LeaderUnreachable
            }
            (Some(Went::Waiting), _) if takes_writes && is_old => PhaseState::OldConnection,
            (Some(Went::Error), _) if !(takes_writes && has_moved) => PhaseState::Refused,
            _ if takes_writes && (has_moved || self.ready_since.is_some()) => PhaseState::ClientSearches,
            (Some(Went::Waiting), Some(Went::Well)) => PhaseState::LeaderUnreachable,
            _ => PhaseState::Unknown,
        }
    }

    /// Returns whether a commit on the leader needs a standby, and something shows that none answers.
    fn lacks_standby(&self, leader: &str, beside: Option<Went>) -> bool {
        let Some(standbys) = self.view.replication.get(leader).and_then(Option::as_ref) else { return false };
        let needed = synchronous(Some(standbys));
        if needed.is_empty() {
            return self.run.setup.synchronous_strict == Some(true);
        }
        if needed.iter().any(|node| self.is_standby_away(node)) || self.gives_up_one_of(leader, &needed) {
            return true;
        }
        let is_cut = self.run.history.cuts.iter().any(|(from, to)| (*from..=*to).contains(&self.at));
        (is_cut || self.was_stream_cut(leader)) && beside.is_some()
    }

    fn is_standby_away(&self, node: &str) -> bool {
        self.view.inside_now(node) == Some(&None) || self.view.denies_streaming(node)
    }

    /// Returns whether one of these standbys ceases to be synchronous, between now and shortly after the outage.
    fn gives_up_one_of(&self, leader: &str, needed: &[&str]) -> bool {
        let rest = self.at..=self.wait.outage.seen_until + WRITE_PAUSE;
        for (event, standbys) in self.run.of::<Option<Standbys>>(leader) {
            if rest.contains(&event.boot_ns) && standbys.is_some() {
                let still_synchronous = synchronous(standbys.as_ref());
                if needed.iter().any(|node| !still_synchronous.contains(node)) {
                    return true;
                }
            }
        }
        false
    }

    /// Returns whether a cut of a stream from the leader has ended since the outage began. That stream stays silent until TCP sends again.
    fn was_stream_cut(&self, leader: &str) -> bool {
        let so_far = self.wait.outage.begin..=self.at;
        let ended = self.run.history.layout.cuts.iter().filter(|cut| so_far.contains(&cut.to));
        ended
            .flat_map(|cut| &cut.paths)
            .any(|path| path.used_for == PathUse::Replication && path.to == leader && path.is_hit())
    }

    /// Returns the client's last attempt that has begun.
    fn write(&self) -> Option<&Write> {
        self.writes[..self.writes.partition_point(|write| write.begin <= self.at)].last().copied()
    }

    fn attempt(&self) -> Option<Went> {
        Some(went(self.wait.client, self.write()?))
    }

    /// Returns how the present write of the client beside this node went. `None` if there is no such client, or if it does not work.
    fn beside(&self, node: &str) -> Option<Went> {
        let client = self.run.history.clients.iter().find(|client| is_beside(client, node))?;
        let write = client.writes[..client.writes.partition_point(|write| write.begin <= self.at)].last()?;
        let is_fresh = self.at.since(write.end) < WAITING + self.run.environment.extra_pause()
            && !client.gaps.iter().any(|gap| gap.overlaps(write.begin, write.end.max(self.at)));
        if !is_fresh {
            return None;
        }
        // A write that ends well can still have waited until then.
        let usual = client.acknowledged().take(5).map(Write::took).min().unwrap_or_default();
        let waits = self.at < write.end && write.took() >= WAITING / 2 + 2 * usual;
        Some(if waits { Went::Waiting } else { went(client, write) })
    }
}

pub(super) fn is_beside(client: &ClientHistory, node: &str) -> bool {
    client.is_beside() && client.plan.as_ref().is_some_and(|plan| plan.machine.as_deref() == Some(node))
}

fn went(client: &ClientHistory, write: &Write) -> Went {
    let limit = client.plan.as_ref().and_then(|plan| plan.timeout.0);
    let patience = limit.map_or(WRITE_PAUSE, |limit| WRITE_PAUSE.min(limit) * 9 / 10);
    match write.outcome {
        _ if write.took() >= patience => Went::Waiting,
        WriteOutcome::Acknowledged => Went::Well,
        WriteOutcome::Failed | WriteOutcome::Unknown => Went::Error,
    }
}
