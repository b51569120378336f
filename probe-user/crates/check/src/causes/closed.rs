//! The paths that the cuts of a run have closed.

use std::collections::BTreeSet;

use crate::causes::{Advice, Run};
use netsplit_base::clock::BootInstant;
use netsplit_history::{
    LinksCut, View,
    patroni::{Decision, Demotion, decision},
};
use netsplit_protocol::events::{CutLink, LogEntry, NeededPath, PathUse};
use netsplit_spec::{document::in_a_row, policy::Action};

/// Paths that are closed at one moment, or severely hindered.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClosedPaths(Vec<ClosedPath>);

#[derive(Clone, Debug, PartialEq, Eq)]
struct ClosedPath {
    path: NeededPath,
    /// Whether its cut hits all traffic between its ends, as a pulled cable does. A user has no port to open then.
    is_severed: bool,
}

/// Returns whether a cut hits all traffic between the ends of a path.
fn severs(cut: &LinksCut, path: &NeededPath) -> bool {
    // Only a firewall tells new connections from open ones.
    if path.spares_open {
        return false;
    }
    let ends = [&path.from, &path.to];
    let joins_the_ends = |from: &String, to: &String| ends == [from, to] || ends == [to, from];
    // A link also counts as fully cut if a rule spares a few ports.
    if cut.paths.iter().any(|other| joins_the_ends(&other.from, &other.to) && !other.is_hit()) {
        return false;
    }
    // A path within one machine has no link of its own.
    let carries_the_path = |link: &CutLink| {
        joins_the_ends(&link.from, &link.to) || path.from == path.to && ends.contains(&&link.from)
    };
    cut.links.iter().any(|link| link.traffic.is_none() && carries_the_path(link))
}

impl Run<'_> {
    /// Returns whether a cut hits all traffic between a machine and each other one at a moment.
    pub fn is_isolated(&self, machine: &str, at: BootInstant) -> bool {
        let layout = &self.history.layout;
        let mut lost = BTreeSet::new();
        for link in layout.links_at(at).into_iter().filter(|link| link.traffic.is_none() && !link.partly) {
            if link.from == machine {
                lost.insert(link.to.as_str());
            } else if link.to == machine {
                lost.insert(link.from.as_str());
            }
        }
        !lost.is_empty() && layout.hosts.iter().all(|host| host.name == machine || lost.contains(&*host.name))
    }

    /// Returns the paths with this use that are closed at a moment.
    pub fn closed(&self, used_for: PathUse, at: BootInstant) -> ClosedPaths {
        let layout = &self.history.layout;
        let mut closed = Vec::new();
        for cut in layout.cuts.iter().filter(|cut| (cut.from..cut.to).contains(&at)) {
            let is_new = match used_for {
                PathUse::Clients | PathUse::ProxyWrites | PathUse::ProxyChecks | PathUse::RestApi => true,
                PathUse::Replication => {
                    layout.leaders.iter().any(|(since, _)| (cut.from..=at).contains(since))
                }
                PathUse::Store | PathUse::StorePeer | PathUse::OwnPostgres | PathUse::Peer => false,
            };
            let own = cut.paths.iter().filter(|path| path.used_for == used_for && path.is_hit());
            for path in own.filter(|path| is_new || !path.spares_open) {
                closed.push(ClosedPath { path: path.clone(), is_severed: severs(cut, path) });
            }
        }
        ClosedPaths(closed)
    }

    /// Returns all paths with this use, open or not. A run without a cut has none.
    pub(crate) fn needed(&self, used_for: PathUse) -> impl Iterator<Item = &NeededPath> {
        self.history
            .layout
            .cuts
            .iter()
            .flat_map(|cut| &cut.paths)
            .filter(move |path| path.used_for == used_for)
    }

    /// Returns the closed paths that keep a node from each member of the store that has a quorum.
    pub(crate) fn closed_to_the_store(&self, node: &str, at: BootInstant) -> Option<ClosedPaths> {
        let (own, of_peers) =
            (self.closed(PathUse::Store, at).from(&[node]), self.closed(PathUse::StorePeer, at).fully());
        let (up, count) = self.store_members(at);
        let working = with_majority(&up, count, |one, other| of_peers.separates(one, other));
        if !working.is_empty() && working.iter().all(|member| own.has(node, member)) {
            own.some()
        } else {
            None
        }
    }

    /// Does the same, but takes a path that lets some packets pass only if the node has lost its member key, or has demoted itself.
    pub(crate) fn kept_from_the_store(
        &self,
        node: &str,
        view: &View,
        at: BootInstant,
    ) -> Option<ClosedPaths> {
        let paths = self.closed_to_the_store(node, at)?;
        let is_seen =
            || view.members.get(node) == Some(&None) || self.demoted_without_the_store(node, at).is_some();
        if !paths.are_partial() || is_seen() { Some(paths) } else { None }
    }

    /// Returns when a primary last gave up because the store did not answer.
    pub(crate) fn demoted_without_the_store(&self, node: &str, until: BootInstant) -> Option<BootInstant> {
        let entries = self.of::<LogEntry>(node).take_while(|(event, _)| event.boot_ns <= until);
        let (event, _) = entries
            .filter(|(_, entry)| decision(entry) == Some(Decision::Demoted(Demotion::NoStore)))
            .last()?;
        Some(event.boot_ns)
    }

    /// Returns the closed paths without which a standby would have reached a quorum, if the store has none. It leaves out the member on
    /// the old leader, unless that is needed. Returns `None` if open ports would not bring the quorum back.
    pub(crate) fn closed_within_the_store(
        &self,
        standby: &str,
        old_leader: &str,
        at: BootInstant,
    ) -> Option<ClosedPaths> {
        let (mut up, count) = self.store_members(at);
        let of_peers = self.closed(PathUse::StorePeer, at);
        let severed = of_peers.clone().severed();
        if with_majority(&up, count, |one, other| severed.separates(one, other)).is_empty()
            || !with_majority(&up, count, |one, other| of_peers.separates(one, other)).is_empty()
        {
            return None;
        }
        if 2 * (up.len() - 1) > count {
            up.retain(|member| *member != old_leader);
        }
        let (closed, own) =
            (of_peers.from(&up).to(&up), self.closed(PathUse::Store, at).from(&[standby]).to(&up));
        Some(if up.iter().all(|member| own.has(standby, member)) { closed.and(own) } else { closed })
    }

    /// Returns whether a cut keeps a member of the store from a majority of its members.
    pub(crate) fn is_cut_from_the_store(&self, member: &str, at: BootInstant) -> bool {
        let (closed, members) = (self.closed(PathUse::StorePeer, at), self.store_machines());
        let working = with_majority(&members, members.len(), |one, other| closed.separates(one, other));
        members.contains(&member) && !working.contains(&member)
    }

    /// Returns the members that are up, and the number of all.
    fn store_members(&self, at: BootInstant) -> (Vec<&str>, usize) {
        let all: BTreeSet<_> = self.needed(PathUse::Store).map(|path| path.to.as_str()).collect();
        (all.iter().copied().filter(|member| !self.is_store_away(member, at)).collect(), all.len())
    }
}

/// Returns the voters that reach a majority of all `count`, themselves included.
pub(crate) fn with_majority<'v>(
    up: &[&'v str],
    count: usize,
    are_apart: impl Fn(&str, &str) -> bool,
) -> Vec<&'v str> {
    up.iter()
        .copied()
        .filter(|one| 2 * up.iter().filter(|other| !are_apart(one, other)).count() > count)
        .collect()
}

fn is_partial(path: &NeededPath) -> bool {
    path.flaps || path.closed_by.is_none()
}

impl ClosedPaths {
    #[must_use]
    pub fn from(self, machines: &[impl AsRef<str>]) -> Self {
        self.only(|path| machines.iter().any(|machine| machine.as_ref() == path.from))
    }

    #[must_use]
    pub fn to(self, machines: &[impl AsRef<str>]) -> Self {
        self.only(|path| machines.iter().any(|machine| machine.as_ref() == path.to))
    }

    #[must_use]
    pub fn and(mut self, other: Self) -> Self {
        self.0.extend(other.0);
        self
    }

    pub(crate) fn only(mut self, is_kept: impl Fn(&NeededPath) -> bool) -> Self {
        self.0.retain(|closed| is_kept(&closed.path));
        self
    }

    fn paths(&self) -> impl Iterator<Item = &NeededPath> {
        self.0.iter().map(|closed| &closed.path)
    }

    /// Keeps the paths between machines whose whole traffic is cut.
    pub(crate) fn severed(mut self) -> Self {
        self.0.retain(|closed| closed.is_severed);
        self
    }

    /// Returns whether all traffic is cut between the ends of one of them.
    pub(crate) fn is_one_severed(&self) -> bool {
        self.0.iter().any(|closed| closed.is_severed)
    }

    /// Keeps the paths that a rule on some ports has closed, as a firewall can by mistake.
    pub(crate) fn by_port_rules(mut self) -> Self {
        self.0.retain(|closed| !closed.is_severed);
        self
    }

    /// Leaves out the paths that are only hindered.
    #[must_use]
    pub(crate) fn fully(self) -> Self {
        self.only(|path| path.closed_by.is_some())
    }

    /// Returns whether they only have a delay or a throttle, as the path to a distant site has.
    pub(crate) fn are_only_slow(&self) -> bool {
        self.paths().all(|path| matches!(path.hindered_by, Some(Action::Delay | Action::Throttle)))
    }

    /// Returns `None` if no path is closed.
    pub(crate) fn some(self) -> Option<Self> {
        if self.0.is_empty() { None } else { Some(self) }
    }

    pub fn has(&self, from: &str, to: &str) -> bool {
        self.paths().any(|path| path.from == from && path.to == to)
    }

    /// Returns whether a path between two machines is closed, in either direction.
    pub(crate) fn separates(&self, one: &str, other: &str) -> bool {
        self.has(one, other) || self.has(other, one)
    }

    /// Returns the machines that these paths separate from all others of a group. The paths must lie within that group.
    pub(crate) fn isolated(&self, group_size: usize) -> Vec<&str> {
        self.ends().into_iter().filter(|machine| self.peers_lost_by(machine) + 1 == group_size).collect()
    }

    /// Returns the most machines of such a group that one of them still reaches, itself included.
    pub(crate) fn largest_side(&self, group_size: usize) -> usize {
        let ends = self.ends();
        if ends.len() < group_size {
            return group_size;
        }
        group_size - ends.iter().map(|machine| self.peers_lost_by(machine)).min().unwrap_or_default()
    }

    fn peers_lost_by(&self, machine: &str) -> usize {
        self.ends().into_iter().filter(|other| *other != machine && self.separates(machine, other)).count()
    }

    fn ends(&self) -> BTreeSet<&str> {
        self.paths().flat_map(|path| [path.from.as_str(), path.to.as_str()]).collect()
    }

    pub(crate) fn sources(&self) -> BTreeSet<&str> {
        self.paths().map(|path| path.from.as_str()).collect()
    }

    pub(crate) fn port_numbers(&self) -> BTreeSet<u16> {
        self.paths().map(|path| path.port).collect()
    }

    /// Names the machines that have the ports.
    pub fn servers(&self) -> String {
        in_a_row(self.paths().map(|path| path.to.as_str()).collect::<BTreeSet<_>>(), "and")
    }

    /// Returns words such as `pg2 and pg3 need`.
    pub(crate) fn who_needs(&self) -> String {
        let sources = self.sources();
        format!(
            "{} {}",
            in_a_row(sources.iter().copied(), "and"),
            if sources.len() == 1 { "needs" } else { "need" }
        )
    }

    pub(crate) fn ports(&self) -> String {
        let numbers: Vec<_> = self.port_numbers().iter().map(u16::to_string).collect();
        format!("{} {}", if numbers.len() == 1 { "port" } else { "ports" }, in_a_row(&numbers, "and"))
    }

    /// Returns words such as `on port 8008, which the cut drops`.
    pub(crate) fn on_ports(&self) -> String {
        format!("on {}, {}", self.ports(), self.under_the_cut())
    }

    /// Returns the same for those who need only some of the ports. A system's file does not say which ones its clients use.
    pub(crate) fn on_any_port(&self) -> String {
        let numbers = self.port_numbers().into_iter().map(|port| port.to_string());
        format!("on port {}, {}", in_a_row(numbers, "or"), self.under_the_cut())
    }

    fn under_the_cut(&self) -> String {
        let verb = |path: &NeededPath| match (path.closed_by, path.hindered_by) {
            (Some(Action::Drop), _) => "drops",
            (Some(Action::Reject), _) => "rejects",
            (Some(Action::Reset), _) => "resets",
            (_, Some(Action::Drop)) => "drops in part",
            (_, Some(Action::Delay)) => "delays",
            (_, Some(Action::Throttle)) => "throttles",
            _ => "hinders",
        };
        let verbs = Vec::from_iter(self.paths().map(verb).collect::<BTreeSet<_>>());
        let at_times = if self.paths().all(|path| path.flaps) { " at times" } else { "" };
        format!("which the cut {}{at_times}", in_a_row(verbs, "or"))
    }

    /// Returns whether each of them lets some packets pass. Such a path is a reason only if no other one is known.
    pub(crate) fn are_partial(&self) -> bool {
        !self.0.is_empty() && self.paths().all(is_partial)
    }

    /// Returns the advice that stands in the place of a setting which would give up safety. It names only the paths that a firewall could
    /// have closed, and is `None` without such a path.
    pub fn advice(&self) -> Option<Advice> {
        Some(self.clone().by_port_rules().some()?.advise_to_open())
    }

    fn advise_to_open(&self) -> Advice {
        let ports = self.port_numbers();
        let ends = ports.iter().map(|port| {
            let own = self.clone().only(|path| path.port == *port);
            let (from, to) = (in_a_row(own.sources(), "and"), own.servers());
            let ends = if from == to && own.sources().len() > 1 {
                format!("between {from}")
            } else {
                format!("from {from} to {to}")
            };
            if ports.len() == 1 { ends } else { format!("{ends} ({port})") }
        });
        let (verb, hint) = if self.paths().any(is_partial) {
            ("repair the path to", "")
        } else {
            ("open", " `netsplit paths` finds such a closed port before a failover needs it.")
        };
        let effect = format!("{}.{hint}", ends.collect::<Vec<_>>().join(", and "));
        Advice { setting: format!("{verb} {}", self.ports()), effect, command: None }
    }
}
