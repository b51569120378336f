//! The paths that the cuts of a run have closed.

use std::collections::BTreeSet;

use crate::{Advice, Run};
use netsplit_model::{
    clock::BootInstant,
    document::in_a_row,
    events::{NeededPath, PathUse},
    policy::Action,
};

/// Paths that are closed at one moment.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClosedPaths(Vec<NeededPath>);

impl Run<'_> {
    /// Returns the paths with this use that are closed at a moment.
    #[doc(hidden)]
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
            let own = cut.paths.iter().filter(|path| path.used_for == used_for && path.closed_by.is_some());
            closed.extend(own.filter(|path| is_new || !path.spares_open).cloned());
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
    #[doc(hidden)]
    pub fn closed_to_the_store(&self, node: &str, at: BootInstant) -> Option<ClosedPaths> {
        let (own, of_peers) =
            (self.closed(PathUse::Store, at).from(&[node]), self.closed(PathUse::StorePeer, at));
        let members: BTreeSet<_> = self.needed(PathUse::Store).map(|path| path.to.as_str()).collect();
        let up = || members.iter().filter(|member| !self.is_store_away(member, at));
        let has_quorum = |member: &str| {
            2 * up().filter(|other| !of_peers.separates(member, other)).count() > members.len()
        };
        let mut working = up().filter(|member| has_quorum(member)).peekable();
        working.peek()?;
        if working.all(|member| own.has(node, member)) { own.some() } else { None }
    }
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
        self.0.retain(is_kept);
        self
    }

    /// Returns `None` if no path is closed.
    pub fn some(self) -> Option<Self> {
        if self.0.is_empty() { None } else { Some(self) }
    }

    pub fn has(&self, from: &str, to: &str) -> bool {
        self.0.iter().any(|path| path.from == from && path.to == to)
    }

    /// Returns whether a path between two machines is closed, in either direction.
    pub(crate) fn separates(&self, one: &str, other: &str) -> bool {
        self.has(one, other) || self.has(other, one)
    }

    pub(crate) fn sources(&self) -> BTreeSet<&str> {
        self.0.iter().map(|path| path.from.as_str()).collect()
    }

    pub(crate) fn port_numbers(&self) -> BTreeSet<u16> {
        self.0.iter().map(|path| path.port).collect()
    }

    /// Names the machines that have the ports.
    pub fn servers(&self) -> String {
        in_a_row(self.0.iter().map(|path| path.to.as_str()).collect::<BTreeSet<_>>(), "and")
    }

    /// Returns words such as `pg2 and pg3 need`.
    pub fn who_needs(&self) -> String {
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
    pub fn on_ports(&self) -> String {
        let verbs = [(Action::Drop, "drops"), (Action::Reject, "rejects"), (Action::Reset, "resets")];
        let verb = verbs.iter().find(|(action, _)| self.0.iter().all(|path| path.closed_by == Some(*action)));
        format!("on {}, which the cut {}", self.ports(), verb.map_or("closes", |(_, verb)| verb))
    }

    /// Returns the advice that stands in the place of a setting which would give up safety.
    pub fn advice(&self) -> Advice {
        let effect = format!(
            "from {} to {}. `netsplit paths` finds such a closed port before a failover needs it.",
            in_a_row(self.sources(), "and"),
            self.servers()
        );
        Advice { setting: format!("open {}", self.ports()), effect, command: None }
    }
}
