//! What clients, leaders and standbys need, and whether a set of faults takes that away.

use super::faults::{Fault, FaultKind, Part};
use crate::causes::{Run, closed::with_majority, phases::TO_NOTICE};
use netsplit_base::clock::BootInstant;
use netsplit_history::ClientHistory;
use netsplit_protocol::events::PathUse;
use netsplit_spec::{cluster::HostRuns, system::SystemKind};

#[derive(Clone, Debug)]
pub(super) enum Need {
    /// The database of this node runs.
    Database(String),
    /// The leader can stay the leader: its Patroni works and reaches the DCS, or it reaches most nodes.
    Lead,
    /// The client reaches the leader.
    Route,
    /// The proxy's check of the leader works.
    Check,
    /// The client reaches a standby that passes the proxy's check.
    StandbyForReads,
    /// This standby gets the leader's writes.
    Stream(String),
    /// Any standby does.
    AnyStream,
    /// This standby can learn which node leads.
    Following(String),
    /// A standby can take over. If `needs_wal`, that is only one which has received the leader's writes.
    Successor { needs_wal: bool },
    /// The machine that holds the client's virtual address can keep it.
    Holder,
    /// These machines can agree on who holds a virtual address.
    Address(Vec<String>),
    /// Each member of the DCS, or each node of a system that votes, runs and reaches the others.
    EachVoter,
    /// This node runs and reaches each other one, so that the cluster has no reason to fence it.
    Member(String),
    /// Nothing was done whose effect netsplit does not know.
    Unknown,
}

impl Need {
    /// Returns whether its loss can do harm after it is over, as the cluster reacts late, or to the return of a machine.
    pub(super) fn can_harm_after_its_end(&self) -> bool {
        !matches!(self, Self::Route | Self::Check | Self::StandbyForReads | Self::Holder | Self::Unknown)
    }
}

/// The roles at one moment, as one client has them.
pub(super) struct Cluster<'r> {
    run: &'r Run<'r>,
    pub(super) leader: String,
    pub(super) standbys: Vec<&'r str>,
    /// The standbys that may take over.
    candidates: Vec<&'r str>,
    /// The client's machine.
    client: &'r str,
    /// The proxies that the client can use. Empty if it connects to the nodes.
    proxies: Vec<String>,
    /// The machines that hold its virtual address.
    holders: Vec<String>,
}

/// Some of the faults that are in force.
#[derive(Clone, Copy)]
struct Faults<'f>(&'f [&'f Fault]);

impl Faults<'_> {
    fn take(self, machine: &str, part: Part) -> bool {
        self.0.iter().any(|fault| fault.takes(machine, part))
    }

    fn close(self, from: &str, to: &str, used_for: PathUse) -> bool {
        self.0.iter().filter_map(|fault| fault.cut()).any(|cut| cut.closes(from, to, used_for))
    }

    fn separate(self, one: &str, other: &str, used_for: PathUse) -> bool {
        one != other && (self.close(one, other, used_for) || self.close(other, one, used_for))
    }

    /// Returns the voters that run, and reach a majority of all.
    fn majority<'v>(self, voters: &[&'v str], part: Part, used_for: PathUse) -> Vec<&'v str> {
        let up: Vec<_> = voters.iter().copied().filter(|voter| !self.take(voter, part)).collect();
        with_majority(&up, voters.len(), |one, other| self.separate(one, other, used_for))
    }
}

impl<'r> Cluster<'r> {
    pub(super) fn at(
        run: &'r Run<'r>,
        leader: &str,
        client: Option<&ClientHistory>,
        at: BootInstant,
    ) -> Self {
        let (view, hosts) = (run.view(at), &run.history.layout.hosts);
        let (without_data, synchronous) = (view.roles.without_data(), view.synchronous());
        let mut standbys: Vec<_> = run.evidence.nodes.iter().map(String::as_str).collect();
        standbys.retain(|node| *node != leader && !without_data.contains(*node));
        let mut candidates = standbys.clone();
        candidates.retain(|node| {
            !view.nofailover.contains(*node) && (synchronous.is_empty() || synchronous.contains(*node))
        });
        let holders_at = |at| Some(run.address_of(client?, at)?.1).filter(|holders| !holders.is_empty());
        // A holder that has lost its link can be gone a moment before its client notices.
        let holders = holders_at(at).or_else(|| holders_at(at - TO_NOTICE)).unwrap_or_default();
        let mut proxies = Vec::new();
        if client.is_some_and(|client| !client.is_beside() && !run.chooses_its_node(client)) {
            let own_machines = hosts.iter().filter(|host| host.runs == HostRuns::Haproxy);
            proxies = own_machines.map(|host| host.name.clone()).collect();
            if run.setup.haproxy == Some(true) && !holders.is_empty() {
                proxies.clone_from(&holders);
            }
        }
        let client = client.and_then(|client| run.host_of(client)).unwrap_or_default();
        Self { run, leader: leader.to_owned(), standbys, candidates, client, proxies, holders }
    }

    /// Returns the faults that take a need away: each one that does so alone, and each one without which the others would not.
    pub(super) fn taking_away<'f>(&self, need: &Need, in_force: &[&'f Fault]) -> Vec<&'f Fault> {
        let is_met = |faults: &[&Fault]| self.is_met(need, Faults(faults));
        if is_met(in_force) || !is_met(&[]) {
            return Vec::new();
        }
        let mut found = Vec::new();
        for &fault in in_force {
            let others: Vec<_> = in_force.iter().copied().filter(|other| other.step != fault.step).collect();
            // Of three faults, any two can be enough.
            let completes = |other: &&Fault| is_met(&[*other]) && !is_met(&[*other, fault]);
            if !is_met(&[fault]) || is_met(&others) || others.iter().any(completes) {
                found.push(fault);
            }
        }
        found
    }

    fn is_met(&self, need: &Need, faults: Faults<'_>) -> bool {
        let leader = self.leader.as_str();
        match need {
            Need::Database(node) => !faults.take(node, Part::Database),
            Need::Lead => self.can_lead(leader, faults),
            Need::Route => self.reaches(leader, false, faults),
            Need::Check => {
                self.proxies.is_empty() || self.proxies.iter().any(|proxy| passes(proxy, leader, faults))
            }
            Need::StandbyForReads => self
                .standbys
                .iter()
                .any(|standby| !faults.take(standby, Part::Database) && self.reaches(standby, true, faults)),
            Need::Stream(standby) => self.streams(standby, faults),
            Need::AnyStream => self.standbys.iter().any(|standby| self.streams(standby, faults)),
            Need::Following(standby) => {
                !faults.take(standby, Part::Manager) && self.can_lead(standby, faults)
            }
            Need::Successor { needs_wal } => {
                self.candidates.iter().any(|node| self.can_take_over(node, *needs_wal, faults))
            }
            Need::Holder => !self.holders.iter().any(|holder| faults.take(holder, Part::Address)),
            Need::Address(machines) => machines.iter().all(|one| {
                let mut cuts = faults.0.iter().filter_map(|fault| fault.cut());
                let is_cut = cuts.any(|cut| {
                    machines.iter().any(|other| other != one && cut.stops_announcements(one, other))
                });
                !is_cut && !faults.take(one, Part::Address)
            }),
            Need::EachVoter => {
                let (voters, part, used_for) = self.voters();
                voters.iter().all(|one| {
                    !faults.take(one, part)
                        && voters.iter().all(|other| !faults.separate(one, other, used_for))
                })
            }
            Need::Member(node) => {
                let is_cut_from = |other: &String| faults.separate(node, other, PathUse::Peer);
                !faults.take(node, Part::Manager) && !self.run.evidence.nodes.iter().any(is_cut_from)
            }
            Need::Unknown => !faults.0.iter().any(|fault| match &fault.kind {
                FaultKind::Cut(cut) => cut.has_hit_unknown_traffic(),
                FaultKind::Other { .. } if fault.parts.is_empty() => true,
                _ => fault.machines.iter().any(|machine| !self.is_known(machine)),
            }),
        }
    }

    /// Returns whether a fault was made on the leader or on the client's way to it, or can have been.
    pub(super) fn is_on_the_way(&self, fault: &Fault) -> bool {
        let mut way =
            self.proxies.iter().chain(&self.holders).map(String::as_str).chain([&*self.leader, self.client]);
        fault.machines.is_empty() || way.any(|machine| fault.is_on(machine))
    }

    fn is_known(&self, machine: &String) -> bool {
        self.run.evidence.nodes.contains(machine)
            || self.run.history.layout.hosts.iter().any(|host| host.name == *machine)
    }

    fn is_patroni(&self) -> bool {
        self.run.environment.kind() == SystemKind::Patroni
    }

    /// Returns the machines that decide by majority, with the part that does so, and with the use of the paths between them.
    fn voters(&self) -> (Vec<&'r str>, Part, PathUse) {
        if self.is_patroni() {
            return (self.run.store_machines(), Part::Store, PathUse::StorePeer);
        }
        let part = if self.run.has_managers() { Part::Manager } else { Part::Database };
        (self.run.evidence.nodes.iter().map(String::as_str).collect(), part, PathUse::Peer)
    }

    fn can_lead(&self, node: &str, faults: Faults<'_>) -> bool {
        let (voters, part, used_for) = self.voters();
        // The sites of a pair do not vote on each other.
        if self.run.history.layout.is_pair {
            return !faults.take(node, Part::Manager);
        }
        if !self.is_patroni() {
            // A leader outlives the managers, as long as the others reach it.
            let part = if part == Part::Manager { Part::Machine } else { part };
            return faults.majority(&voters, part, used_for).contains(&node);
        }
        let members = faults.majority(&voters, part, used_for);
        let reaches_the_store =
            voters.is_empty() || members.iter().any(|member| !faults.close(node, member, PathUse::Store));
        let answers = |member: &&str| {
            !faults.take(member, Part::Manager) && !faults.close(node, member, PathUse::RestApi)
        };
        let stays_by_failsafe =
            self.run.setup.failsafe == Some(true) && node == self.leader && self.standbys.iter().all(answers);
        (reaches_the_store || stays_by_failsafe)
            && !faults.take(node, Part::Manager)
            && !faults.close(node, node, PathUse::OwnPostgres)
    }

    fn can_take_over(&self, node: &str, needs_wal: bool, faults: Faults<'_>) -> bool {
        let is_forbidden = faults.0.iter().any(|fault| matches!(fault.kind, FaultKind::Maintenance));
        if is_forbidden || faults.take(node, Part::Database) || needs_wal && !self.streams(node, faults) {
            return false;
        }
        if self.is_patroni() {
            return self.can_lead(node, faults);
        }
        let witnesses = self.run.environment.system.iter().flat_map(|system| &system.witnesses);
        let mut deciders: Vec<_> = witnesses.map(String::as_str).collect();
        let (voters, part, used_for) = self.voters();
        if deciders.is_empty() {
            deciders = faults.majority(&voters, part, used_for);
        }
        deciders
            .iter()
            .any(|decider| !faults.take(decider, part) && !faults.separate(node, decider, used_for))
    }

    fn streams(&self, standby: &str, faults: Faults<'_>) -> bool {
        !faults.take(standby, Part::Database)
            && !faults.close(standby, &self.leader, PathUse::Replication)
            && !faults.separate(standby, &self.leader, PathUse::Peer)
    }

    fn reaches(&self, node: &str, needs_check: bool, faults: Faults<'_>) -> bool {
        if faults.take(node, Part::Pooler) {
            return false;
        }
        if self.proxies.is_empty() {
            return !faults.close(self.client, node, PathUse::Clients);
        }
        self.proxies.iter().any(|proxy| {
            !faults.take(proxy, Part::Proxy)
                && !faults.close(self.client, proxy, PathUse::Clients)
                && !faults.close(proxy, node, PathUse::ProxyWrites)
                && (!needs_check || passes(proxy, node, faults))
        })
    }
}

/// Returns whether a node passes a proxy's check, which its Patroni answers.
fn passes(proxy: &str, node: &str, faults: Faults<'_>) -> bool {
    !faults.close(proxy, node, PathUse::ProxyChecks)
        && !faults.take(node, Part::Manager)
        && !faults.close(node, node, PathUse::OwnPostgres)
}
